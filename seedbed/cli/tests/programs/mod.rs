//! End-to-end tests of `maelstrom` and `server` with small Python programs.
//! `cargo test --test complete -- programs:: --include-ignored` runs them. `.ci/run` tries a
//! few, and `cargo xtask audit tests/programs` runs them all.
#![cfg(all(target_os = "linux", target_env = "gnu", target_arch = "x86_64"))]

mod applications;
mod assertions;
mod compose;
mod compose_keys;
mod crash_points;
mod field_reports;
mod first_boots;
mod go_labs;
mod inspection;
mod labs;
mod maelstrom_rules;
mod masking;
mod misbehaviour;
mod pasting;
mod races;
mod replay;
mod reports;
mod safety;
mod secrets;
mod serve;
mod servers;
mod shared_volumes;
mod socket_faults;
mod stacks;
mod travel;
mod upgrades;
mod workloads;

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::LazyLock;

use serde_json::{Value, json};

use crate::command::{CommandOutput, TestDir, repository};

/// A version manager's `python3` may be a slow shell script, so the tests use that of the system.
const PYTHON: &str = "/usr/bin/python3";
/// The options of a short test of `./node`.
const ECHO: &str = "maelstrom test -w echo --bin ./node --node-count 1 --time-limit 1 --seeds 1";

/// A node for `echo`. Tests replace parts of it.
const ECHO_NODE: &str = r#"
import json, sys
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "echo":
        reply["echo"] = body["echo"]
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
"#;
/// The statement of [`ECHO_NODE`] that handles a request.
const HANDLER: &str = r#"reply["echo"] = body["echo"]"#;

/// An empty folder. Panics if this machine cannot run the Python programs.
fn ready_folder() -> TestDir {
    static DOCTOR: LazyLock<CommandOutput> = LazyLock::new(|| TestDir::new().run("doctor"));
    assert!(Path::new(PYTHON).is_file(), "{PYTHON} is missing: run `.ci/install python3`");
    assert_eq!(DOCTOR.code, 0, "{}", DOCTOR.stdout);
    TestDir::new()
}

/// A folder with `./node`, which is [`ECHO_NODE`] with one part replaced.
fn folder_with_node(part: &str, replacement: &str) -> TestDir {
    let folder = ready_folder();
    write_node(&folder, part, replacement);
    folder
}

fn write_node(folder: &TestDir, part: &str, replacement: &str) {
    assert!(ECHO_NODE.contains(part));
    let source = format!("#!{PYTHON} -S{}", ECHO_NODE.replacen(part, replacement, 1));
    write_program(folder, "node", &source);
}

fn write_program(folder: &TestDir, name: &str, source: &str) {
    folder.write(name, source);
    fs::set_permissions(folder.path(name), Permissions::from_mode(0o755)).unwrap();
}

/// A scenario with one host and no clients. It fails if the command prints `BAD`.
fn script_scenario(command: Value) -> Value {
    json!({
        "format_version": 2, "name": "script", "protocol": "server", "nodes": 1,
        "params": { "command": command, "log": { "violation": "^BAD" } },
        "faults": [],
        "end": { "heal_at": "2s", "settle": "10s" },
        "checks": ["clean-log", "keeps-running"],
    })
}

/// Checks the exit code, and that the output has all `parts`. Line breaks count as spaces.
#[track_caller]
fn assert_says(output: &CommandOutput, code: i32, parts: &[&str]) {
    let whole = format!("{}{}", output.stdout, output.stderr);
    assert_eq!(output.code, code, "{whole}");
    let words = Vec::from_iter(whole.split_whitespace()).join(" ");
    for part in parts {
        assert!(words.contains(part), "`{part}` is missing from:\n{whole}");
    }
}
