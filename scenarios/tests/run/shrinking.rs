//! Failures come down to a few lines that still fail in the same way.

use std::path::Path;

use seedbed_scenarios::Registry;
use seedbed_scenarios::explain::explain;
use seedbed_scenarios::failure::{Build, Failure, FailureReport};
use seedbed_scenarios::format::load;
use seedbed_scenarios::run::{RunOptions, TraceLevel, Verdict};
use seedbed_scenarios::shrink::{
    RegistryRunner, ScenarioLoader, ShrinkOptions, ShrinkOutcome, shrink, text_of,
};
use seedbed_scenarios::sweep::Runner;

/// The first failure of a planted bug's scenario.
fn failure(bench: &RegistryRunner, file: &str, protocol: &str) -> Failure {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("library").join(file);
    let loaded = load(&path, &[], &bench.catalog).expect("the library is valid");
    let unit = bench.prepare(loaded.document.value(), protocol).expect("it runs");
    let fails = |seed: &u64| {
        bench.run(&unit, *seed, &RunOptions::default()).record.verdict == Verdict::Fail
    };
    let seed = (0..500).find(fails).expect("a seed that fails");
    let options = RunOptions { trace: TraceLevel::Full, ..RunOptions::default() };
    let build = Build::current("0", "test").expect("an executable file");
    FailureReport::of(&unit, seed, &bench.run(&unit, seed, &options), &build).failure
}

fn shrunk(bench: &RegistryRunner, failure: &Failure, jobs: usize) -> ShrinkOutcome {
    let options = ShrinkOptions { seconds: f64::MAX, runs: 3000, jobs };
    let mut steps = 0;
    let shrunk = shrink(bench, failure, None, options, &mut |_| steps += 1).expect("it fails");
    assert!(steps > 0, "every step is shown");
    shrunk
}

/// Five hosts, a storm of drawn faults and many clients, of which next to nothing matters.
#[test]
fn a_failure_becomes_a_scenario_that_a_person_would_write() {
    let bench = RegistryRunner::new(Registry::from_iter(seedbed_protocols::standard()));
    let cases = [
        ("raft/bugs/vote-not-persisted.json", "raft", 15),
        ("crdt/bugs/answers-before-disk.json", "g-counter", 16),
        ("gossip/bugs/no-keepers.json", "epidemic", 16),
        ("plumtree/bugs/never-grafts.json", "plumtree", 16),
    ];
    for (file, protocol, lines_max) in cases {
        let failure = failure(&bench, file, protocol);
        let ShrinkOutcome { before, after, .. } = shrunk(&bench, &failure, 2);
        let text = text_of(&after.scenario);
        assert!(text.lines().count() <= lines_max, "{file}: {text}");
        let extent = after.extent();
        assert!(extent.events <= before.extent().events, "{file}");
        assert!(extent.faults <= 2, "{file}: {text}");
        // The text is a scenario, and fails like the run that it comes from.
        let again = serde_json::from_str(&text).expect("JSON");
        let unit = bench.prepare(&again, protocol).expect("it is valid");
        let record = bench.run(&unit, after.seed, &RunOptions::default()).record;
        assert_eq!(record.property.as_ref(), Some(&failure.property), "{file}");
    }
}

#[test]
fn the_result_does_not_depend_on_how_many_runs_are_made_at_once() {
    let bench = RegistryRunner::new(Registry::from_iter(seedbed_protocols::standard()));
    let failure = failure(&bench, "gossip/bugs/no-keepers.json", "epidemic");
    let [one, three] = [1, 3].map(|jobs| shrunk(&bench, &failure, jobs).after);
    assert_eq!((one.scenario, one.seed), (three.scenario, three.seed));
}

/// Resuming with a tiny time budget loses no progress.
#[test]
fn no_time_at_all_loses_no_step() {
    let bench = RegistryRunner::new(Registry::from_iter(seedbed_protocols::standard()));
    let failure = failure(&bench, "gossip/bugs/no-keepers.json", "epidemic");
    let ShrinkOutcome { after: step, .. } = shrunk(&bench, &failure, 2);
    let options = ShrinkOptions { seconds: 0.0, runs: u64::MAX, jobs: 1 };
    let from = Some((step.scenario.clone(), step.seed));
    let again = shrink(&bench, &failure, from, options, &mut |_| ()).expect("it fails");
    assert!(!again.is_done);
    assert_eq!((again.after.scenario, again.after.seed), (step.scenario, step.seed));
}

#[test]
fn what_does_not_fail_any_more_is_not_shrunk() {
    let bench = RegistryRunner::new(Registry::from_iter(seedbed_protocols::standard()));
    let mut failure = failure(&bench, "gossip/bugs/no-keepers.json", "epidemic");
    failure.scenario["params"]["bug"] = serde_json::Value::Null;
    let options = ShrinkOptions { seconds: 60.0, runs: 3000, jobs: 1 };
    assert!(shrink(&bench, &failure, None, options, &mut |_| ()).is_none());
}

/// Without the partition the value that was withdrawn would be gone everywhere.
#[test]
fn an_explanation_says_which_fault_it_takes() {
    let bench = RegistryRunner::new(Registry::from_iter(seedbed_protocols::standard()));
    let failure = failure(&bench, "gossip/bugs/no-keepers.json", "epidemic");
    let unit = bench.prepare(&failure.scenario, "epidemic").expect("it is valid");
    let explanation = explain(&bench, &unit, failure.seed).expect("it fails");
    assert!(!explanation.story.is_empty() && explanation.story.len() <= 40);
    let violated: Vec<_> = explanation.without.iter().map(|it| it.violated.clone()).collect();
    assert_eq!(violated, [None], "{:?}", explanation.without);
}
