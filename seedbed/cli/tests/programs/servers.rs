//! The protocol `server`, with a tiny HTTP server. `cargo xtask audit servers` tests real ones.

use serde_json::{Value, json};

use crate::programs::{CommandOutput, PYTHON, assert_says, ready_folder};

/// Keeps a set in a file. Its argument plants a bug.
const SERVER: &str = r#"
import os, signal, socket, sys
bug = sys.argv[1]
signal.signal(signal.SIGTERM, lambda *_: os.abort() if bug == "abort" else sys.exit("stopping"))
file = open("numbers", "a+", buffering=1)
os.fsync(os.open(".", os.O_RDONLY))
listener = socket.create_server(("0.0.0.0", 80))
print("listening", flush=True)
if socket.gethostname() == "n1":
    print("leads in term 7", flush=True)

def reply(body):
    connection.sendall(f"HTTP/1.1 200 OK\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())

while True:
    connection = listener.accept()[0]
    path = connection.recv(1000).split()[1].decode()
    if path == "/":
        file.seek(0)
        reply(f"[{','.join(file.read().split())}]")
        continue
    if bug == "exit":
        sys.exit("tired")
    if bug == "log":
        print("checksum mismatch", flush=True)
    if bug == "early-reply":
        reply("")
    file.write(path[1:] + "\n")
    if bug != "no-sync":
        os.sync()
    if bug != "early-reply":
        reply("")
"#;

fn scenario() -> Value {
    let outcomes = |fields| json!([{ "if": "status == 200", "ok": fields }]);
    json!({
        "format_version": 2, "name": "tiny", "protocol": "server", "nodes": 1,
        "params": {
            "command": [PYTHON, "-S", "server.py", "{{ vars.bug }}"],
            "vars": { "bug": "none" },
            "files": { "server.py": [SERVER] },
            "log": {
                "ready": "listening",
                "leader": "leads in term (?<term>\\d+)",
                "violation": "mismatch",
            },
            "workload": "g-set",
            "recovery": "0s",
            "client": { "http": "localhost:80", "requests": {
                "add": { "path": "/{{ element }}", "outcomes": outcomes(json!({})) },
                "read": { "path": "/", "outcomes": outcomes(json!({ "value": "{{ json }}" })) },
            }},
        },
        "workloads": [{ "g-set": { "clients": 1, "rate": "20/s", "timeout": "200ms" } }],
        "faults": [
            { "crash": { "at": "1s", "select": "leader", "lose": "strict", "for": "100ms" } },
        ],
        "end": { "heal_at": "2s", "settle": "2s" },
        "checks": ["promised"],
    })
}

/// Runs the scenario after a change. Returns `None` if the test must be skipped.
fn run_with(change: impl FnOnce(&mut Value)) -> CommandOutput {
    run_with_options("", change)
}

fn run_with_options(options: &str, change: impl FnOnce(&mut Value)) -> CommandOutput {
    let (folder, mut scenario) = (ready_folder(), scenario());
    change(&mut scenario);
    folder.write("tiny.json", scenario.to_string());
    folder.run(&format!("run tiny.json --allow-run {PYTHON} --allow-run missing {options}"))
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_correct_server_survives_a_power_failure_of_the_leader() {
    let output = run_with_options("-v", |_| {});
    assert_says(&output, 0, &["leader-elected", "faults crash (1 time)"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_failure_says_if_ext4_would_have_kept_the_file() {
    let without_sync_of_folder = |sync_of_file: &str| {
        let server = SERVER.replace("os.fsync(os.open(\".\", os.O_RDONLY))", "");
        let server = server.replace("os.sync()", sync_of_file);
        run_with(|tiny| tiny["params"]["files"]["server.py"] = json!([server]))
    };
    let output = without_sync_of_folder("os.fsync(file)");
    assert_says(&output, 100, &["ext4 would have kept the creation of numbers"]);
    let output = without_sync_of_folder("pass");
    assert_says(&output, 100, &[]);
    assert!(!output.stdout.contains("ext4"), "{}", output.stdout);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_trace_of_the_calls_names_the_file_of_a_write() {
    let folder = ready_folder();
    folder.write("tiny.json", scenario().to_string());
    folder.run(&format!("run tiny.json --allow-run {PYTHON} --trace trace.jsonl --calls"));
    let trace = std::fs::read_to_string(folder.path("trace.jsonl")).unwrap();
    assert!(trace.lines().any(|line| line.contains("write(") && line.contains("./numbers")));
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_trace_of_the_calls_names_the_file_of_a_long_write_too() {
    let folder = ready_folder();
    let mut tiny = scenario();
    let program = format!("open('long', 'w', buffering=1).write('x' * 50000 + '\\n'){SERVER}");
    tiny["params"]["files"]["server.py"] = json!([program]);
    folder.write("tiny.json", tiny.to_string());
    folder.run(&format!("run tiny.json --allow-run {PYTHON} --trace trace.jsonl --calls"));
    let trace = std::fs::read_to_string(folder.path("trace.jsonl")).unwrap();
    assert!(trace.lines().any(|line| line.contains("xxx...") && line.contains("./long")));
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn the_explanation_of_a_lost_write_shows_the_next_power_failure() {
    let folder = ready_folder();
    let mut tiny = scenario();
    tiny["params"]["vars"]["bug"] = json!("no-sync");
    // Each crash loses writes, so the failure needs none of them alone.
    let crash =
        |at| json!({ "crash": { "at": at, "select": "n1", "lose": "strict", "for": "1ms" } });
    tiny["faults"] = json!([crash("600ms"), crash("1200ms"), crash("1800ms")]);
    folder.write("tiny.json", tiny.to_string());
    let output = folder.run(&format!("explain tiny.json --seed 0 --allow-run {PYTHON}"));
    assert!(output.stdout.contains("0.600s  fault: crash n1"), "{}", output.stdout);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn each_planted_bug_violates_its_property() {
    for (bug, parts) in [
        ("no-sync", ["nothing-lost", "missing from a final read"]),
        ("exit", ["keeps-running", "tired"]),
        ("log", ["clean-log", "checksum mismatch"]),
    ] {
        let output = run_with(|tiny| tiny["params"]["vars"]["bug"] = json!(bug));
        assert_says(&output, 100, &parts);
    }
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_rolling_restart_sends_sigterm_and_changes_the_command() {
    let restart = json!({
        "at": "1s", "select": "n1", "down": "10ms", "params": { "vars": { "bug": "log" } },
    });
    let output = run_with(|tiny| tiny["faults"] = json!([{ "rolling_restart": restart }]));
    assert_says(&output, 100, &["clean-log t=1."]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_crash_during_the_shutdown_is_a_violation() {
    let abort = |tiny: &mut Value| {
        tiny["params"]["vars"]["bug"] = json!("abort");
        tiny["faults"] = json!([{ "rolling_restart": { "at": "1s", "select": "n1" } }]);
    };
    let output = run_with(abort);
    assert_says(&output, 100, &["keeps-running", "SIGABRT"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_crash_can_fall_between_a_reply_and_a_later_write() {
    let early = |tiny: &mut Value| {
        tiny["params"]["vars"]["bug"] = json!("early-reply");
        tiny["faults"] = json!([]);
        tiny["workloads"][0]["g-set"]["rate"] = json!("100/s");
        tiny["end"]["heal_at"] = json!("60ms");
    };
    let output = run_with_options("--crash-points", early);
    assert_says(&output, 100, &["nothing-lost"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn an_unknown_crash_point_names_its_reason() {
    // After an early crash, this run has no time for a write. The later crashes pass.
    let short = |tiny: &mut Value| {
        tiny["faults"] = json!([]);
        tiny["workloads"][0]["g-set"]["rate"] = json!("100/s");
        tiny["end"]["heal_at"] = json!("60ms");
    };
    let output = run_with_options("--crash-points", short);
    assert_says(&output, 0, &["an unknown run crashes n1 at point 0", "no value was added"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_mapping_under_which_no_write_succeeds_is_unknown() {
    let never = |tiny: &mut Value| {
        tiny["params"]["client"]["requests"]["add"]["outcomes"][0]["if"] = json!("status == 201")
    };
    let output = run_with(never);
    assert_says(&output, 5, &["no 'add' succeeded"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_server_that_is_never_ready_is_unknown() {
    let typo = |tiny: &mut Value| {
        tiny["params"]["log"]["ready"] = json!("lisening");
        tiny["params"]["recovery"] = json!("3s");
        tiny["end"]["settle"] = json!("5s");
        tiny["faults"] = json!([]);
    };
    let output = run_with(typo);
    assert_says(&output, 5, &["no line has matched log.ready", "listening"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_client_program_must_print_only_replies() {
    let client = json!({ "program": [PYTHON, "-Sc", "print(input(), flush=True); input()"] });
    let output = run_with(|tiny| tiny["params"]["client"] = client);
    assert_says(&output, 100, &["well-formed", "in_reply_to must be"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_missing_program_gets_the_command_that_installs_it() {
    let missing = |tiny: &mut Value| {
        tiny["params"]["command"] = json!(["missing"]);
        tiny["params"]["install"] = json!("apt install missing");
    };
    let output = run_with(missing);
    assert_says(&output, 5, &["cannot-start", "to install it: apt install missing"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn mistakes_in_the_description_are_located() {
    for (pointer, value, problem) in [
        ("/command/3", "{{ hots }}", "params.command[3]: unknown variable `hots`"),
        ("/log/ready", "(", "params.log.ready: invalid regular expression"),
        ("/workload", "lin-kv", "params.client.requests: `write` is missing"),
        ("/client/requests/add/outcomes/0/if", "reply == 1", "unknown variable `reply`"),
    ] {
        let mistake =
            |tiny: &mut Value| *tiny["params"].pointer_mut(pointer).unwrap() = json!(value);
        let output = run_with(mistake);
        assert_says(&output, 3, &[problem, "tiny.json:1:"]);
    }
}
