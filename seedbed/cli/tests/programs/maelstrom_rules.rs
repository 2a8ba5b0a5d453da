//! Nodes get the verdict that follows from Maelstrom's source, or from its documents.

use crate::programs::field_reports::{TEST, node};
use crate::programs::{ECHO, HANDLER, assert_says, folder_with_node};

/// A function that sends a body from `src` to `dest`.
const SEND: &str = "def send(src, dest, body):
    print(json.dumps({'src': src, 'dest': dest, 'body': body}), flush=True)";

#[test]
#[ignore = "needs python3 and user namespaces"]
fn init_ok_may_have_further_fields_and_a_message_may_keep_its_id() {
    let addresses = r#"print(json.dumps({"src""#;
    let changed = r#"if body["type"] == "init": reply["node_id"] = body["node_id"]
    print(json.dumps({"id": message["id"], "src""#;
    assert_says(&folder_with_node(addresses, changed).run(ECHO), 0, &["1 pass"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn what_maelstrom_cannot_read_is_malformed() {
    for (part, replacement, problem) in [
        (HANDLER, "print()", "empty line"),
        (HANDLER, "reply.update(echo=body['echo'], msg_id=None)", "make it an integer"),
        (r#""src": message["dest"]"#, r#""src": """#, "sent a message with an unknown"),
        (r#""body": reply"#, r#""body": reply, "time": 1"#, "unknown field"),
    ] {
        assert_says(&folder_with_node(part, replacement).run(ECHO), 100, &["well-formed", problem]);
    }
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_client_ignores_a_second_reply() {
    let handler = format!(
        "{HANDLER}
send(message['dest'], message['src'], reply)
reply['type'] = 'done'"
    );
    assert_says(&node(SEND, &handler).run(ECHO), 0, &["1 pass"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn an_error_needs_no_code_but_each_echo_must_come_back() {
    let handler = "if body['msg_id'] == 3: reply['type'] = 'error'
elif body['type'] == 'echo': reply['echo'] = body['echo']
else: reply['id'] = body['msg_id']";
    let folder = node("", handler);
    let test = |workload| folder.run(&format!("{TEST} --nodes n1 -w {workload}"));
    assert_says(&test("unique-ids"), 0, &["2 pass"]);
    assert_says(&test("echo"), 100, &["2 fail", "totally-available"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_service_answers_the_client_of_a_forwarded_request() {
    let folder = node(SEND, "send(message['src'], 'lin-kv', body); continue");
    let test = format!("{TEST} -w lin-kv --nodes n1,n2 --availability total");
    assert_says(&folder.run(&test), 0, &["2 pass"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_kill_loses_memory_but_no_unsynced_write() {
    let test = format!("{TEST} -w unique-ids --nodes n1 --nemesis kill");
    let in_memory = node("count = 0", "count += 1; reply['id'] = count");
    assert_says(&in_memory.run(&test), 100, &["2 fail", "unique-ids"]);
    let in_file =
        node("file = open('ids', 'ab', 0)", "file.write(b'.'); reply['id'] = file.tell()");
    assert_says(&in_file.run(&test.replace("--seeds 2", "--seeds 6")), 0, &["6 pass"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_log_may_list_stale_offsets_but_not_for_ever() {
    // The node lists no offsets until it has been asked for the same keys so many times in a row.
    let handler = "repeats = repeats + 1 if body.get('keys') == asked else 0
asked = body.get('keys')
if body['type'] == 'send':
    log = logs.setdefault(body['key'], [])
    reply['offset'] = len(log)
    log.append([len(log), body['msg']])
elif body['type'] == 'poll':
    reply['msgs'] = {key: logs.get(key, [])[at:] for key, at in body['offsets'].items()}
elif body['type'] == 'commit_offsets': commits.update(body['offsets'])
else: reply['offsets'] = commits if repeats >= int(sys.argv[1]) else {}";
    let folder = node("logs, commits, asked, repeats = {}, {}, None, 0", handler);
    let test = |repeats| folder.run(&format!("{TEST} -w kafka --nodes n1 {repeats}"));
    assert_says(&test(10), 0, &["2 pass"]);
    assert_says(&test(1000), 100, &["2 fail", "still not listed", "commit_offsets"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_store_that_refuses_all_writes_passes_no_sweep() {
    let folder = node("", "reply.update(type='error', code=20 if body['type'] == 'read' else 11)");
    let sweep = "sweep --protocol maelstrom --program ./node --seeds 2";
    assert_says(&folder.run(sweep), 5, &["'write' has succeeded in any seed"]);
    assert_says(&folder.run(&format!("{TEST} --nodes n1")), 100, &["each-type-succeeds"]);
}
