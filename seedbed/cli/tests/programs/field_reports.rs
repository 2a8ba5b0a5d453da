//! Commands and nodes like those in public reports about Maelstrom.

use std::fs;

use crate::command::TestDir;
use crate::programs::{ECHO, HANDLER, assert_says, folder_with_node};

pub(super) const TEST: &str = "maelstrom test --bin ./node --time-limit 2 --rate 40 --seeds 2";
/// With this setting, only the requests after the heal reach a restarted node.
const LATE_CRASH: &str = r#"--nemesis crash --set 'faults=[{"crash":
    {"select": "n1", "at": "1900ms", "lose": "nothing"}}]'"#;

/// A folder with a node that runs `setup` at its start, and `handler` for each request of a client.
pub(super) fn node(setup: &str, handler: &str) -> TestDir {
    let folder = folder_with_node(HANDLER, &handler.replace('\n', "\n        "));
    let source = fs::read_to_string(folder.path("node")).unwrap();
    let source = source.replace(r#"== "echo""#, r#"!= "init""#);
    folder.write("node", source.replace("for line", &format!("{setup}\nfor line")));
    folder
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_counter_in_memory_repeats_ids_after_a_crash() {
    let folder = node("count = 0", "count += 1; reply['id'] = count");
    let test = |faults| folder.run(&format!("{TEST} -w unique-ids --node-count 1 {faults}"));
    assert_says(&test("--nemesis crash"), 100, &["2 fail", "unique-ids"]);
    assert_says(&test(LATE_CRASH), 100, &["2 fail", "unique-ids"]);
    assert_says(&test("--nemesis partition"), 0, &["the test has no partitions", "2 pass"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_store_must_survive_a_crash_but_a_follower_may_refuse_all_requests() {
    let handler = "key = body['key']
if message['dest'] != sys.argv[1]: reply.update(type='error', code=11)
elif body['type'] == 'write': store[key] = body['value']
elif key not in store: reply.update(type='error', code=20)
elif body['type'] == 'read': reply['value'] = store[key]
elif store[key] == body['from']: store[key] = body['to']
else: reply.update(type='error', code=22)";
    let folder = node("store = {}", handler);
    let test = |leader| folder.run(&format!("{TEST} --nodes n1,n2 {LATE_CRASH} {leader}"));
    assert_says(&test("n1"), 100, &["2 fail", "linearizable"]);
    assert_says(&test("n2"), 0, &["2 pass"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_log_must_not_reuse_an_offset_after_a_crash() {
    let handler = "if body['type'] == 'send':
    log = logs.setdefault(body['key'], [])
    reply['offset'] = len(log)
    log.append([len(log), body['msg']])
elif body['type'] == 'poll':
    reply['msgs'] = {key: logs.get(key, [])[at:at + 1] for key, at in body['offsets'].items()}
elif body['type'] == 'commit_offsets': logs.setdefault('commits', {}).update(body['offsets'])
else: reply['offsets'] = logs.get('commits', {})
with open('new', 'w') as file: json.dump(logs, file)
os.rename('new', 'logs')";
    let test = format!("{TEST} -w kafka --nodes n1 --concurrency 3 {LATE_CRASH}");
    // The first node keeps all but its next offsets on disk.
    let load = "import os; logs = json.load(open('logs')) if os.path.exists('logs') else {}";
    let counter = "next(counters.setdefault(body['key'], iter(range(999))))";
    let forgetful =
        node(&format!("{load}; counters = {{}}"), &handler.replacen("len(log)", counter, 1));
    assert_says(&forgetful.run(&test), 100, &["2 fail", "was used again"]);
    assert_says(&node(load, handler).run(&test), 0, &["2 pass"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn nodes_start_at_different_times() {
    let setup = "import time; start = time.time_ns(); count = 0";
    let folder = node(setup, "count += 1; reply['id'] = [start, count]");
    assert_says(&folder.run(&format!("{TEST} -w unique-ids")), 0, &["2 pass"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_request_during_init_reaches_a_host_that_boots_later() {
    let ask = r#"
    if body["type"] == "init":
        ask = {"src": body["node_id"], "dest": "lin-tso", "body": {"type": "ts", "msg_id": 1}}
        print(json.dumps(ask), flush=True)
        sys.stdin.readline()
    reply ="#;
    let folder = folder_with_node("\n    reply =", ask);
    assert_says(&folder.run(&format!("{TEST} -w echo")), 0, &["2 pass"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_node_gets_only_the_variables_that_the_command_names() {
    // Cargo sets these variables for a test.
    let setup = "from os import environ
assert environ['CARGO_PKG_NAME'] == 'seedbed-cli' and environ['PAIR'] == 'a=b'
assert 'CARGO_PKG_VERSION' not in environ";
    let folder = node(setup, HANDLER);
    assert_says(&folder.run(ECHO), 100, &["keeps-running", "--env NAME"]);
    assert_says(&folder.run(&format!("{ECHO} --env CARGO_PKG_NAME --env PAIR=a=b")), 0, &[]);
    assert_says(&folder.run(&format!("{ECHO} --env NOT_SET")), 2, &["--env NOT_SET=VALUE"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn an_option_with_a_wrong_dash_does_not_become_an_argument() {
    let folder = node("assert sys.argv[1:] == ['a', 'b', '\u{2013}c', '-d']", HANDLER);
    for dashes in ["\u{2013}-", "\u{2014}", "\u{2212}\u{2212}", "\u{a0}--"] {
        let output = folder.run(&format!("{ECHO} {dashes}nemesis partition"));
        assert_says(&output, 2, &["write `--nemesis`"]);
    }
    assert_says(&folder.run(&format!("{ECHO} a --rate 9 b -- \u{2013}c -d")), 0, &["1 pass"]);
}
