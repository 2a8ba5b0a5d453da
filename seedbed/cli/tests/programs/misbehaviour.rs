//! A broken node gets a clear error.

use std::fs::{self, File};
use std::process::{Command, Stdio};
use std::time::Duration;

use crate::programs::{
    ECHO, HANDLER, assert_says, folder_with_node, ready_folder, script_scenario,
};

#[test]
#[ignore = "needs python3 and user namespaces"]
fn garbage_is_quoted() {
    let folder = folder_with_node(HANDLER, "print('got one', flush=True)");
    assert_says(&folder.run(ECHO), 100, &["well-formed", "line: got one", "standard error"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn an_exit_shows_the_last_lines() {
    let folder = folder_with_node(HANDLER, "body['missing']");
    let parts = ["keeps-running", "exited with code 1: KeyError: 'missing'"];
    assert_says(&folder.run(ECHO), 100, &parts);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_missing_flush_is_explained() {
    let folder = folder_with_node(", flush=True", "");
    assert_says(&folder.run(ECHO), 100, &["has not answered 'init'", "Flush standard output"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_reply_of_the_wrong_type_is_malformed() {
    let folder = folder_with_node(HANDLER, "reply['type'] = 'echo'");
    assert_says(&folder.run(ECHO), 100, &["malformed reply", "echo_ok"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn swapped_addresses_are_explained() {
    let addresses = r#""src": message["dest"], "dest": message["src"], "body": reply"#;
    let swapped = r#""src": message["src"], "dest": message["dest"], "body": reply"#;
    let folder = folder_with_node(addresses, swapped);
    assert_says(&folder.run(ECHO), 100, &["initializes", r#"the reply needs "dest": "c0""#]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_reply_to_an_unknown_client_is_malformed() {
    let handler = format!("{HANDLER}; message['src'] = 'c77'");
    let folder = folder_with_node(HANDLER, &handler);
    assert_says(&folder.run(ECHO), 100, &["the client c77 does not exist"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_node_that_never_answers_fails() {
    let folder = folder_with_node(HANDLER, "continue");
    assert_says(&folder.run(ECHO), 100, &["each-type-succeeds"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn sigterm_ends_the_run_of_a_program_that_never_waits() {
    let folder = ready_folder();
    let command = serde_json::json!(["sh", "-c", "while :; do test -e file; done"]);
    folder.write("busy.json", script_scenario(command).to_string());
    let mut child = Command::new(env!("CARGO_BIN_EXE_seedbed"))
        .args("sweep busy.json --allow-run sh --seeds 1 --out out".split(' '))
        .current_dir(folder.path(""))
        .stdout(Stdio::null())
        .stderr(File::create(folder.path("log")).unwrap())
        .spawn()
        .unwrap();
    let pid = child.id().to_string();
    let send = |signal: &str| {
        assert!(Command::new("kill").args([signal, &pid]).status().unwrap().success())
    };
    let log = || fs::read_to_string(folder.path("log")).unwrap();

    // The handlers exist before that file, and the answer to SIGUSR1 shows that the run has begun.
    while !log().contains("running script") {
        assert!(child.try_wait().unwrap().is_none(), "{}", log());
        if folder.path("out/results.part.jsonl").exists() {
            send("-USR1");
        }
        std::thread::sleep(Duration::from_millis(100));
    }
    send("-TERM");
    assert_eq!(child.wait().unwrap().code(), Some(130), "{}", log());
    assert!(!log().contains("does not stop"), "{}", log());
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn wrong_options_name_the_nearest_value() {
    let folder = ready_folder();
    assert_says(&folder.run("maelstrom test -w brodcast --bin cat"), 2, &["broadcast"]);
    assert_says(&folder.run("maelstrom glomers 3f --bin cat"), 2, &["unknown challenge `3f`"]);
    assert_says(&folder.run("maelstrom test --nodes a,b --bin cat"), 2, &["count from n0"]);
    assert_says(&folder.run(ECHO), 2, &["--bin ./node: no such file"]);
    assert!(!folder.path("store").exists());
}
