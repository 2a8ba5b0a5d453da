//! All commands for one run accept the same names for it.

use serde_json::json;

use crate::TestDir;
use crate::replays::forge;

/// Each command with its required flags, and its exit code for a failing run.
const COMMANDS: [(&str, i32); 6] = [
    ("run", 100),
    ("replay", 100),
    ("explain", 100),
    ("shrink", 0),
    ("export --to jsonl", 0),
    ("report --out page.html --overwrite", 0),
];

/// A folder with the passing scenario `a.json`, and the failure `failures/a-3.json`.
fn with_failure() -> TestDir {
    let lab = TestDir::new();
    lab.scenario("a.json", "tiny", json!({}));
    lab.expect(100, "run a.json --seed 3 --set params.say_99_in=1");
    lab
}

#[test]
fn each_command_takes_each_name_of_a_run() {
    let lab = with_failure();
    for name in [
        "failures/a-3.json",
        "a.json --set params.say_99_in=1",
        "a.json --seed 3 --protocol tiny --set params.say_99_in=1",
        "--protocol tiny --seed 3 --set params.say_99_in=1 --set end.settle=1s",
    ] {
        for (command, code) in COMMANDS {
            lab.expect(code, &format!("{command} {name}"));
        }
    }
}

#[test]
fn a_failure_file_and_its_arguments_name_the_same_run() {
    let lab = with_failure();
    for command in ["run --format json", "replay --format json", "explain", "export --to jsonl"] {
        let of_file = lab.run(&format!("{command} failures/a-3.json"));
        let of_seed = lab.run(&format!("{command} a.json --seed 3 --set params.say_99_in=1"));
        assert_eq!(of_file.stdout, of_seed.stdout, "{command}");
    }
}

#[test]
fn no_flag_changes_a_failure_file() {
    let lab = with_failure();
    for (command, _) in COMMANDS {
        for flag in ["--seed 1", "--set nodes=2", "--protocol tiny", "--program sh"] {
            lab.expect_words(2, &format!("{command} failures/a-3.json {flag}"), "its own seed");
        }
    }
}

#[test]
fn a_passing_run_has_nothing_to_explain_or_shrink() {
    let lab = with_failure();
    for command in ["explain", "shrink"] {
        lab.expect_words(5, &format!("{command} a.json"), "a seed 0 violates no property");
    }
}

#[test]
fn run_keeps_a_failure_file_of_another_build() {
    let lab = with_failure();
    forge(&lab, "failures/a-3.json", |failure| failure["digest"] = json!("0123456789abcdef"));
    let failure = lab.read_json("forged.json");
    lab.write("failures/a-3.json", &failure.to_string());
    lab.expect_words(100, "run failures/a-3.json", "this run differs");
    assert_eq!(lab.read_json("failures/a-3.json"), failure);
}

/// docs/reference/compatibility.md promises this. Never write the sample again.
#[test]
fn a_failure_file_of_the_first_release_still_fails() {
    let sample = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/failure-0.1.0.json");
    let lab = TestDir::new();
    lab.write("old.json", &std::fs::read_to_string(sample).unwrap());
    lab.expect(100, "replay old.json");
}

#[test]
fn a_flag_without_effect_is_refused() {
    let lab = with_failure();
    lab.expect(0, "sweep a.json --out results");
    for (line, words) in [
        ("run a.json --jobs 1", "--crash-points"),
        ("run a.json --jobs 1 -v", "cannot be used with"),
        ("run a.json --crash-points --calls", "cannot be used with"),
        ("run a.json --for 1s", "--crash-points"),
        ("run a.json --overwrite", "--out"),
        ("run a.json --bin-width 1s", "--series"),
        ("run a.json -v --format json", "omit -v"),
        ("sweep a.json -v --format json", "omit -v"),
        ("report results --plots plots --seed 1", "need a scenario"),
        ("report results --out a.html --html b.html", "cannot be used with"),
        ("report results", "--out"),
        ("report a.json failures/a-3.json --html a.html", "exactly one"),
    ] {
        lab.expect_words(2, line, words);
    }
}
