//! Tests the program of `cargo run`: it does the main job, and says how to get the rest.

use std::fs;
use std::path::Path;
use std::process::Command;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

/// Runs the program, checks its exit code, and returns all that it printed.
#[track_caller]
fn run(folder: &Path, arguments: &str, code: i32) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_seedbed-core"));
    let output = command.current_dir(folder).args(arguments.split(' ')).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(code), "{arguments}:\n{text}");
    text
}

#[test]
fn each_core_protocol_gets_a_page_with_plots() {
    let folder = tempfile::tempdir().unwrap();
    for name in ["raft", "kv", "gossip", "mapreduce"] {
        let text =
            run(folder.path(), &format!("sweep {name}/quickstart --seeds 3 --out {name}"), 0);
        assert!(text.contains("page of the sweep: "), "{text}");
        let page = fs::read_to_string(folder.path().join(name).join("index.html")).unwrap();
        assert!(page.contains("<svg"), "the page of {name} has no plot");
    }
}

#[test]
fn a_planted_bug_fails_replays_and_shrinks() {
    let folder = tempfile::tempdir().unwrap();
    run(folder.path(), "run raft/calm --set params.bug=vote-not-persisted", 100);
    let text = run(folder.path(), "replay failures/raft-calm-0.json", 100);
    assert!(text.contains("replayed exactly"), "{text}");
    run(folder.path(), "shrink failures/raft-calm-0.json", 0);
}

#[test]
fn a_request_for_the_rest_gets_the_command_that_builds_it() {
    for (arguments, code) in [
        ("run paxos/quickstart", 3),
        ("check mapreduce/on-gfs", 3),
        ("sweep --protocol kafka", 2),
        ("list protocols", 0),
        ("list bugs kafka", 2),
        ("new my-protocol", 2),
        ("help judge", 2),
        ("grade", 2),
        ("maelstrom test --help", 2),
        ("doctor", 2),
    ] {
        let text = run(Path::new(ROOT), arguments, code);
        assert!(text.contains(&format!("cargo run --bin seedbed -- {arguments}\n")), "{text}");
    }
}

#[test]
fn outside_the_clone_that_command_names_the_manifest() {
    let text = run(tempfile::tempdir().unwrap().path(), "judge", 2);
    assert!(text.contains("cargo run --bin seedbed --manifest-path "), "{text}");
}
