//! `inspect` for services: files, commands, a terminal, and core files. Also gdb for a node.

use std::process::Command;

use super::*;
use crate::command::said;
use crate::programs::compose::folder_with;

const INSPECT: &str = "inspect run.json --trust";

/// A web server whose disk changes after 3 s, and a driver that fails later.
fn project() -> TestDir {
    let folder = folder_with(&format!(
        "x-seedbed: {{root: host, faults: {{kinds: []}}}}
volumes: {{data: , both: }}
services:
  web:
    command: sh /site/start
    volumes: [data:/data, both:/both, ./site:/site]
    working_dir: /data
  test:
    command: '{PYTHON} -c \"import os, time; time.sleep(5); os.abort()\"'
    volumes: [both:/in]
    x-seedbed: {{driver: true}}"
    ));
    fs::create_dir(folder.path("site")).unwrap();
    folder.write("site/unread", "original");
    let start = format!(
        "echo old >page; ln -s /data/page link; echo shared >/both/note; sync
        (sleep 3; echo new >>page; echo changed >/etc/own) & exec {PYTHON} -m http.server 80"
    );
    folder.write("site/start", start);
    folder.write("run.json", folder.run("test --trust --dry-run").stdout);
    folder
}

fn shell(folder: &TestDir, line: &str) -> CommandOutput {
    let mut shell = Command::new("sh");
    said(shell.args(["-c", line]).current_dir(folder.path("")).output().unwrap())
}

#[test]
#[ignore = "needs python3"]
fn the_files_are_those_of_the_moment_under_the_paths_of_the_service() {
    let folder = project();
    for options in [
        "--files all",
        "--host web --files synced --power-failure",
        "--host web --at -4s --files early",
    ] {
        assert_says(&folder.run(&format!("{INSPECT} {options}")), 0, &["wrote"]);
    }
    let expected = [
        ("all/web/data/link", "old\nnew\n"),
        ("all/web/etc/own", "changed\n"),
        ("all/web/site/unread", "original"),
        ("all/test/in/note", "shared\n"),
        ("synced/data/page", "old\n"),
        ("early/data/page", "old\n"),
    ];
    for (path, text) in expected {
        assert_eq!(fs::read_to_string(folder.path(path)).expect(path), text);
    }
    assert_says(&folder.run(&format!("{INSPECT} --files all")), 2, &["not an empty folder"]);
    assert_says(&folder.run(&format!("{INSPECT} --host wep")), 2, &["`web`"]);
    assert_says(&folder.run(&format!("{INSPECT} --at 1h")), 2, &["the run ends at"]);
}

#[test]
#[ignore = "needs python3"]
fn a_command_in_an_ended_service_reads_its_input_and_reaches_the_others() {
    let folder = project();
    let script = "import urllib.request as r; print(r.urlopen('http://web/page').read())";
    let output = folder.run_with(&format!("{INSPECT} --host test -- {PYTHON}"), script);
    assert_eq!(output.stdout, "b'old\\nnew\\n'\n", "{}", output.stderr);
    assert_says(
        &folder.run(&format!("{INSPECT} --host web -- sh -c 'rm /site/*; exit 7'")),
        1,
        &["code 7"],
    );
    assert!(folder.path("site/unread").exists());
    assert_says(&folder.run("inspect run.json --host web -- true"), 2, &["--allow-run"]);
}

#[test]
#[ignore = "needs python3"]
fn a_shell_has_a_terminal_and_time_stands_still_between_its_keys() {
    let folder = project();
    let dialogue = json!([
        ["# $", "start=${EPOCHREALTIME/.}; tty\r"],
        ["pts/0", "cat pa\t\r"],
        ["old\r\n", "echo took $((${EPOCHREALTIME/.} - start)) us\r"],
        [r"took \d{1,4} us", "read -t 0.1; echo $((6 * 7)); cat\r"],
        ["42", "\u{3}"],
        ["# $", "echo code $?; sleep 3; cat page\r"],
        ["(?s)code 130.*new", "exit\r"],
    ]);
    folder.write("keys.json", dialogue.to_string());
    folder.write("terminal.py", include_str!("terminal.py"));
    let seedbed = env!("CARGO_BIN_EXE_seedbed");
    let line = format!(
        "{PYTHON} terminal.py {seedbed} {INSPECT} --at 1s --host web -- bash --norc <keys.json"
    );
    assert_says(&shell(&folder, &line), 0, &[]);
}

#[test]
#[ignore = "needs python3 and gdb"]
fn gdb_opens_the_core_of_a_crash_and_of_a_running_program() {
    let folder = project();
    for (options, place) in
        [("--cores crash", "abort"), ("--cores live --host web --at 4s", "poll")]
    {
        let output = folder.run(&format!("{INSPECT} {options}"));
        let command = output.stderr.lines().find_map(|line| line.strip_prefix("  open "));
        let stacks =
            shell(&folder, &format!("{} -batch -ex backtrace", command.expect(&output.stderr)));
        assert_says(&stacks, 0, &[place, "Py_RunMain"]);
    }
}

#[test]
#[ignore = "needs gdb"]
fn gdb_stops_a_node_at_the_moment() {
    let output = TestDir::new()
        .run("inspect raft/quickstart --at 1s --gdb -- -batch -ex backtrace -ex continue");
    assert_says(&output, 0, &["moment_reached", "Breakpoint 2, ", "exited normally"]);
}

#[test]
fn a_node_has_its_state_and_its_files_at_a_step() {
    let folder = TestDir::new();
    let inspect =
        |options: &str| folder.run(&format!("inspect raft/bugs/commit-by-half {options}"));
    assert_says(&inspect("--at key:2 --host n1"), 0, &["state of n1", "term"]);
    assert_says(&inspect("--files out"), 0, &["failure"]);
    assert_ne!(fs::read_dir(folder.path("out/n1")).unwrap().count(), 0);
    assert_says(&inspect("--at key:999"), 2, &["the explanation has only"]);
    assert_says(&inspect("-- sh"), 2, &["not external programs"]);
}
