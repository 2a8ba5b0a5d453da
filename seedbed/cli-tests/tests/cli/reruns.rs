//! The number of runs that a failure costs.

use serde_json::json;

use crate::TestDir;

const COMMANDS: [&str; 2] = ["run s.json --seed 1", "sweep s.json --seeds 1..2"];

/// Returns the output of a command whose only seed fails after three faults.
fn fail(command: &str, programs: &[&str]) -> String {
    let lab = TestDir::new();
    let faults = ["5ms", "15ms", "25ms"]
        .map(|at| json!({ "pause": { "at": at, "select": "n2", "for": "8ms" } }));
    let params = json!({ "say_99_in": 1, "announces_runs": true, "programs": programs });
    lab.scenario("s.json", "tiny", json!({ "params": params, "faults": faults }));
    let output = lab.expect(100, &format!("{command} --allow-run server"));
    assert!(lab.path("failures/s-1.html").is_file(), "{output}");
    output
}

fn count_runs(output: &str) -> usize {
    output.matches("a run begins").count()
}

#[test]
fn a_failure_of_a_program_and_its_page_cost_two_more_runs() {
    for command in COMMANDS {
        assert_eq!(count_runs(&fail(command, &["server"])), 3, "{command}");
    }
}

#[test]
fn run_shows_a_failure_of_a_node_before_it_tests_each_fault() {
    let output = fail(COMMANDS[0], &[]);
    let (before, after) = output.split_once("said 99").unwrap();
    assert_eq!([count_runs(before), count_runs(after)], [2, 4], "{output}");
}

#[test]
fn the_key_events_and_the_page_of_a_sweep_share_their_runs() {
    assert_eq!(count_runs(&fail(COMMANDS[1], &[])), 6);
}
