//! Each scenario in the gallery of planted bugs fails with the documented message.

use std::path::Path;

use seedbed_scenarios::Registry;
use seedbed_scenarios::load::{RegistryRunner, Runner, ScenarioLoader};
use seedbed_scenarios::run::{RunOptions, Verdict};
use serde_json::Value;

const PAGE: &str = include_str!("../../../docs/reference/gallery.md");

/// Parses the seed and the message from `With seed 7: MESSAGE ([3622 events ...`.
fn seed_and_message(section: &str) -> Option<(u64, &str)> {
    let (seed, rest) = section.split_once("With seed ")?.1.split_once(": ")?;
    Some((seed.parse().ok()?, rest.rsplit_once(" ([")?.0))
}

fn scenario(section: &str) -> Option<Value> {
    let (json, _) = section.split_once("```json\n")?.1.split_once("```")?;
    serde_json::from_str(json).ok()
}

#[test]
fn every_gallery_scenario_fails_as_documented() {
    let runner = RegistryRunner::new(Registry::from_iter(seedbed_protocols::standard()));
    let mut count = 0;
    let mut updated = PAGE.to_owned();
    for section in PAGE.split("\n## ").skip(1) {
        let title = section.lines().next().unwrap_or_default();
        let (seed, message) = seed_and_message(section).expect(title);
        let scenario = scenario(section).expect(title);
        let protocol = scenario["protocol"].as_str().expect(title);
        let unit = runner.prepare(&scenario, protocol).expect(title);
        let record = runner.run(&unit, seed, &RunOptions::default()).record;
        let found = record.message.as_deref().unwrap_or_default();
        assert_eq!(record.verdict, Verdict::Fail, "{title}: run `cargo xtask gallery NAME`");
        // The page shows only the first line.
        let first = found.lines().next().unwrap_or_default();
        if message.strip_suffix('.').unwrap_or(message) != first.trim_end_matches('.') {
            let sentence = format!("{}.", first.trim_end_matches('.'));
            updated = updated.replace(section, &section.replacen(message, &sentence, 1));
        }
        count += 1;
    }
    assert!(count > 100, "the page has only {count} scenarios");
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference/gallery.md");
    snapbox::assert_data_eq!(updated, snapbox::Data::read_from(&path, None).raw());
}
