//! A broken node gets a clear error.

use crate::programs::{ECHO, HANDLER, assert_says, folder_with_node, ready_folder};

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
fn wrong_options_name_the_nearest_value() {
    let folder = ready_folder();
    assert_says(&folder.run("maelstrom test -w brodcast --bin cat"), 2, &["broadcast"]);
    assert_says(&folder.run("maelstrom glomers 3f --bin cat"), 2, &["unknown challenge `3f`"]);
    assert_says(&folder.run("maelstrom test --nodes a,b --bin cat"), 2, &["count from n0"]);
    assert_says(&folder.run(ECHO), 2, &["--bin ./node: no such file"]);
    assert!(!folder.path("store").exists());
}
