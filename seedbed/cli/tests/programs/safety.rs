//! Only the command line can start a program, and none outlives seedbed.

use std::fs;
use std::process::{Command, Stdio};
use std::time::Duration;

use crate::{ECHO, HANDLER, assert_says, folder_with_node};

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

/// The number of processes whose command line is that of a script at `path`.
fn count_running(path: &str) -> usize {
    let processes = fs::read_dir("/proc").unwrap().flatten();
    let lines = processes.filter_map(|entry| fs::read_to_string(entry.path().join("cmdline")).ok());
    lines.filter(|line| line.split('\0').skip(2).any(|word| word == path)).count()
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
    let mut seedbed = Command::new(env!("CARGO_BIN_EXE_seedbed"))
        .args(ECHO.split(' '))
        .args(["--set", "params.process.cpu_limit=1h"])
        .current_dir(folder.path(""))
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let node = folder.path("node").canonicalize().unwrap().display().to_string();
    wait_until(|| count_running(&node) == 2);
    seedbed.kill().unwrap();
    seedbed.wait().unwrap();
    wait_until(|| count_running(&node) == 0);
}
