//! Only the command line can start a program, and none outlives seedbed.

use std::fs;
use std::process::{Command, Stdio};
use std::time::Duration;

use serde_json::json;

use crate::programs::{ECHO, HANDLER, TestDir, assert_says, folder_with_node, script_scenario};

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_file_cannot_start_a_program() {
    let folder = folder_with_node(HANDLER, "reply['echo'] = 'wrong'");
    assert_says(&folder.run(ECHO), 100, &[]);
    let (scenario, failure) =
        ("store/latest/scenario.json", "store/latest/failures/maelstrom-echo-0.json");
    for line in [
        format!("run {scenario}"),
        format!("sweep {scenario}"),
        format!("sweep {scenario} --allow-run /bin/true"),
        format!("replay {failure}"),
        format!("shrink {failure}"),
    ] {
        assert_says(&folder.run(&line), 2, &["starts the program", "add `--allow-run"]);
    }
    // A trial run would fail without the program.
    fs::remove_file(folder.path("node")).unwrap();
    assert_says(&folder.run(&format!("validate {scenario}")), 0, &[]);
}

#[test]
fn the_refusal_shows_all_that_can_run_code() {
    let mut scenario = script_scenario(json!(["bash", "--rcfile=argument"]));
    scenario["params"]["files"] = json!({ "hook.sh": ["echo \u{1b}[2K"] });
    scenario["hosts"] = json!([{ "select": "n1", "params": { "environment": { "ENV": "a" } } }]);
    scenario["faults"] = json!([
        { "crash": { "at": "100ms", "select": "n1" } },
        { "restart": { "at": "1s", "select": "n1", "params": { "command": ["perl", "-e1"] } } },
    ]);
    let folder = TestDir::new();
    folder.write("scenario.json", scenario.to_string());
    let parts = [
        "--allow-run bash --allow-run perl",
        "--rcfile=argument",
        r#"params.files.hook.sh = ["echo \u001b[2K"]"#,
        r#"hosts[0].params.environment.ENV = "a""#,
        r#"faults[1].restart.params.command = ["perl","-e1"]"#,
    ];
    assert_says(&folder.run("run scenario.json"), 2, &parts);
}

/// The number of processes that run a script with this argument.
fn count_running(argument: &str) -> usize {
    let processes = fs::read_dir("/proc").unwrap().flatten();
    let lines = processes.filter_map(|entry| fs::read_to_string(entry.path().join("cmdline")).ok());
    lines.filter(|line| line.split('\0').nth(3) == Some(argument)).count()
}

fn wait_until(is_done: impl Fn() -> bool) {
    for _ in 0..6_000 {
        if is_done() {
            return;
        }
        std::thread::sleep(Duration::from_millis(10));
    }
    panic!("the number of processes does not change");
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn no_process_survives_a_kill_of_seedbed() {
    let endless = "import os; os.fork() or os.setsid(); sum(range(10**15))";
    let folder = folder_with_node(HANDLER, endless);
    // All tests have the same path of the node, so an argument tells this one apart.
    let mark = folder.path("mark").display().to_string();
    let mut seedbed = Command::new(env!("CARGO_BIN_EXE_seedbed"))
        .args(ECHO.split(' '))
        .arg(&mark)
        .args(["--set", "params.process.cpu_limit=1h"])
        .current_dir(folder.path(""))
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    wait_until(|| count_running(&mark) == 2);
    seedbed.kill().unwrap();
    seedbed.wait().unwrap();
    wait_until(|| count_running(&mark) == 0);
}
