//! Runs the examples of the fault reference.

use std::path::Path;

use seedbed_extent::extent;
use seedbed_scenarios::Registry;
use seedbed_scenarios::format::{Area, FaultSpec, load_text};
use seedbed_scenarios::run::{RunOptions, RunRecord, Verdict};

use crate::format::placement::PLACEMENTS;

/// Runs Raft with a workload and the example's fault.
fn run(example: &str, needs: &str, seed: u64) -> RunRecord {
    let comma = if needs.is_empty() { "" } else { "," };
    run_fields(&format!(r#""faults": [ {example} ]{comma} {needs}"#), seed)
}

/// Runs Raft with a workload and extra scenario fields. Adds `end` if the fields omit it.
fn run_fields(fields: &str, seed: u64) -> RunRecord {
    let end = r#", "end": { "heal_at": "5s", "settle": "5s" }"#;
    let end = if fields.contains(r#""end""#) { "" } else { end };
    let text = format!(
        r#"{{ "format_version": 2, "name": "example", "protocol": "raft", "nodes": 5,
            "workloads": [ {{ "log": {{ "clients": 2, "rate": "40/s" }} }} ], {fields}{end} }}"#
    );
    let registry: Registry = seedbed_course::all_protocols().into_iter().collect();
    let loaded = match load_text(Path::new("example.json"), &text, &[], &registry.catalog()) {
        Ok(loaded) => loaded,
        Err(errors) => panic!("{errors}\n{text}"),
    };
    let plan = registry.plans(&loaded.scenario).expect("a plan").remove(0);
    plan.run(seed, &RunOptions::default()).record
}

#[test]
fn every_kind_of_fault_has_an_example_that_takes_effect() {
    let mut wrong = Vec::new();
    // The tests of programs run the other examples.
    for (name, manual) in
        FaultSpec::MANUALS.iter().filter(|(_, manual)| manual.area != Area::Sockets)
    {
        let records: Vec<RunRecord> =
            (0..extent(1, 3)).map(|seed| run(manual.example, manual.needs, seed)).collect();
        // Composite faults are counted under the kinds that they inject.
        let shown = ["sequence", "random"].contains(name)
            || manual.example.contains("\"optional\"")
            || records.iter().all(|record| record.faults.get(*name).is_some_and(|&took| took > 0));
        if !shown {
            wrong.push(format!("{name}: never took effect"));
        }
        for record in records.iter().filter(|record| record.verdict != Verdict::Pass) {
            wrong.push(format!("{name}: {:?} {:?}", record.verdict, record.message));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn every_example_of_a_placement_passes() {
    for section in PLACEMENTS {
        for seed in 0..3 {
            let record = run_fields(section.example, seed);
            let outcome = (record.verdict, &record.property, &record.message);
            assert_eq!(record.verdict, Verdict::Pass, "{} seed {seed}: {outcome:?}", section.title);
        }
    }
}
