//! The gallery of planted bugs: each scenario on it fails as the page says.

use seedbed_scenarios::Registry;
use seedbed_scenarios::run::{RunOptions, Verdict};
use seedbed_scenarios::shrink::{RegistryRunner, ScenarioLoader};
use seedbed_scenarios::sweep::Runner;
use serde_json::Value;

const PAGE: &str = include_str!("../../../docs/reference/gallery.md");

/// `With seed 7: two hosts lead term 3. ([3622 events ...`: the seed and what it shows.
fn told(section: &str) -> Option<(u64, &str)> {
    let (seed, rest) = section.split_once("With seed ")?.1.split_once(": ")?;
    Some((seed.parse().ok()?, rest.rsplit_once(" ([")?.0))
}

fn scenario(section: &str) -> Option<Value> {
    let (json, _) = section.split_once("```json\n")?.1.split_once("```")?;
    serde_json::from_str(json).ok()
}

#[test]
fn every_scenario_of_the_gallery_fails_as_it_says() {
    let bench = RegistryRunner::new(Registry::from_iter(seedbed_protocols::standard()));
    let mut odd = Vec::new();
    let mut count = 0;
    let mut updated = PAGE.to_owned();
    for section in PAGE.split("\n## ").skip(1) {
        let title = section.lines().next().unwrap_or_default();
        let (seed, message) = told(section).expect(title);
        let scenario = scenario(section).expect(title);
        let protocol = scenario["protocol"].as_str().expect(title);
        let unit = bench.prepare(&scenario, protocol).expect(title);
        let record = bench.run(&unit, seed, &RunOptions::default()).record;
        let found = record.message.as_deref().unwrap_or_default();
        assert_eq!(record.verdict, Verdict::Fail, "{title}: run `--example gallery -- NAME`");
        // The page shows only the first line.
        let first = found.lines().next().unwrap_or_default();
        if message.strip_suffix('.').unwrap_or(message) != first.trim_end_matches('.') {
            let sentence = format!("{}.", first.trim_end_matches('.'));
            updated = updated.replace(section, &section.replacen(message, &sentence, 1));
            let name = scenario["name"].as_str().unwrap_or_default();
            let name = name.trim_end_matches("-shrunk");
            odd.push(format!("{name} with seed {seed}: {found:?} instead of {message:?}"));
        }
        count += 1;
    }
    assert!(count > 100, "the page has {count}");
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/gallery.md");
        return std::fs::write(path, updated).expect("a writable page");
    }
    assert!(odd.is_empty(), "UPDATE_GOLDEN=1 updates these messages:\n{}", odd.join("\n"));
}
