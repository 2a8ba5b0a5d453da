//! Finished results survive full disks, hangs, signals and invalid files.
#![cfg(unix)]

use std::fs::File;
use std::process::{Command, Stdio};
use std::time::Duration;

use serde_json::json;

use crate::sweeps::contents;
use crate::{TestDir, said};

/// Simulates a full disk with a file size limit.
#[test]
fn a_full_disk_leaves_whole_rows_and_resume_completes_them() {
    let lab = TestDir::new();
    lab.failing("fails.json");
    let program = env!("CARGO_BIN_EXE_seedbed-cli-tests");
    let sweep = "sweep fails.json --seeds 600 --jobs 2 --out";
    let line = format!("trap '' XFSZ; ulimit -f 100; exec {program} {sweep} out");
    let mut shell = Command::new("sh");
    let full = said(shell.args(["-c", &line]).current_dir(lab.path("")).output().unwrap());
    assert_eq!(full.code, 1, "{}", full.stderr);
    assert!(full.stderr.contains("results.part.jsonl: File too large"), "{}", full.stderr);
    let rows = lab.read("out/results.part.jsonl").lines().count();
    assert!((20..590).contains(&rows), "{rows} rows");
    lab.expect(100, &format!("{sweep} out --resume"));
    lab.expect(100, &format!("{sweep} whole"));
    // A run may fail after the disk is full. It then has no row, but keeps its failure file.
    let (mut resumed, whole) = (contents(&lab, "out"), contents(&lab, "whole"));
    resumed.retain(|name, _| whole.contains_key(name) || !name.starts_with("fails-"));
    assert_eq!(resumed, whole);
}

#[test]
fn a_folder_that_cannot_be_written_is_refused_before_anything_runs() {
    let lab = TestDir::new();
    lab.scenario("fine.json", "tiny", json!({}));
    // Even root cannot create a folder in `/proc`.
    let refused = lab.run("sweep fine.json --out /proc/results");
    assert!([1, 3].contains(&refused.code), "{refused:?}");
    assert!(refused.stderr.contains("/proc/results"), "{refused:?}");
    assert_eq!(refused.stdout, "");
}

#[test]
fn two_sweeps_in_one_folder_are_refused() {
    let lab = TestDir::new();
    lab.scenario("hangs.json", "tiny", json!({ "params": { "hang_in": 1 } }));
    lab.scenario("fine.json", "tiny", json!({}));
    let mut first = lab.command("sweep hangs.json --seeds 1 --out out").spawn().unwrap();
    wait_for(&lab, "out/results.part.jsonl");
    let second = lab.run("sweep fine.json --seeds 1 --out out --resume");
    first.kill().unwrap();
    first.wait().unwrap();
    assert_eq!(second.code, 2, "{}", second.stderr);
    assert!(second.stderr.contains("another command is writing to `out`"), "{}", second.stderr);
}

fn wait_for(lab: &TestDir, file: &str) {
    for _ in 0..2000 {
        if lab.path(file).exists() {
            return;
        }
        std::thread::sleep(Duration::from_millis(5));
    }
    panic!("timed out waiting for {file}");
}

/// The other results are kept, and `--resume` skips the seed that hung.
#[test]
fn a_handler_that_never_returns_costs_its_seed() {
    let lab = TestDir::new();
    lab.scenario("hangs.json", "tiny", json!({ "params": { "hang_in": 300 } }));
    let mut stuck = Vec::new();
    let line = "sweep hangs.json --seeds 40 --jobs 2 --stuck-after 1s --out out --resume";
    let last = loop {
        let said = lab.run(line);
        if said.code != 1 {
            break said;
        }
        let told = said.stderr.lines().find(|line| line.starts_with("error: hangs seed"));
        stuck.push(told.unwrap_or_else(|| panic!("{}", said.stderr)).to_owned());
        assert!(stuck.len() <= 40, "the sweep makes no progress: {stuck:?}");
    };
    assert!(!stuck.is_empty(), "no seed has hung");
    assert_eq!(last.code, 5, "{}", last.stderr);
    let results = lab.read("out/results.jsonl");
    assert_eq!(results.lines().count(), 41);
    assert!(results.matches("never-ends").count() >= stuck.len(), "{stuck:?}");
}

/// The run counts as not run, so `--resume` would repeat it.
#[test]
fn the_time_limit_ends_a_single_long_run() {
    let lab = TestDir::new();
    let end = json!({ "heal_at": "10000h", "settle": "1s" });
    let crash = json!({ "every": { "period": "100ms" }, "select": "n1", "for": "10ms" });
    lab.scenario("long.json", "tiny", json!({ "end": end, "faults": [{ "crash": crash }] }));
    let said = lab.run("sweep long.json --seeds 1 --for 2s --out out");
    assert!(said.stderr.contains("long seed 0: the run was interrupted at "), "{said:?}");
    assert!(said.stdout.contains("1 of 1 seeds did not run"), "{said:?}");
    assert_eq!(lab.read_json("out/summary.json")["seeds"], 0);
}

#[test]
fn sigusr1_shows_what_is_running() {
    let lab = TestDir::new();
    lab.scenario("hangs.json", "tiny", json!({ "params": { "hang_in": 1 } }));
    let mut command = lab.command("sweep hangs.json --seeds 1 --stuck-after 4s --out out");
    let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    wait_for(&lab, "out/results.part.jsonl");
    let pid = child.id().to_string();
    // Send several signals, because the first may arrive before the run starts.
    for _ in 0..5 {
        assert!(Command::new("kill").args(["-USR1", &pid]).status().unwrap().success());
        std::thread::sleep(Duration::from_millis(300));
    }
    let said = said(child.wait_with_output().unwrap());
    assert!(said.stderr.contains("running hangs seed 0 for "), "{}", said.stderr);
}

#[test]
#[ignore = "slow: run `cargo xtask audit tests/commands`"]
fn sigterm_ends_a_sweep_whose_handler_never_returns() {
    let lab = TestDir::new();
    lab.scenario("hangs.json", "tiny", json!({ "params": { "hang_in": 1 } }));
    let mut command = lab.command("sweep hangs.json --seeds 1 --out out");
    let stderr = File::create(lab.path("stderr")).unwrap();
    let mut child = command.stdout(Stdio::null()).stderr(stderr).spawn().unwrap();
    wait_for(&lab, "out/results.part.jsonl");
    let pid = child.id().to_string();
    let send = |signal: &str| {
        assert!(Command::new("kill").args([signal, &pid]).status().unwrap().success());
    };

    // The answer to SIGUSR1 shows that the run has begun.
    while !lab.read("stderr").contains("running hangs") {
        assert!(child.try_wait().unwrap().is_none(), "{}", lab.read("stderr"));
        send("-USR1");
        std::thread::sleep(Duration::from_millis(100));
    }

    send("-TERM");
    let code = child.wait().unwrap().code();
    let stderr = lab.read("stderr");
    assert_eq!(code, Some(130), "{stderr}");
    assert!(stderr.contains("this run does not stop"), "{stderr}");
}

#[test]
fn shrink_resumes_from_its_progress_file() {
    let lab = TestDir::new();
    lab.failing("fails.json");
    lab.expect(100, "sweep fails.json");
    let file = format!("failures/{}", crate::first_failure(&lab.path("failures")));
    let failure = lab.read_json(&file);
    let progress = file.replace(".json", ".shrunk.progress");
    let mut step = json!({ "of": "another", "seed": failure["seed"] });
    step["scenario"] = failure["scenario"].clone();
    for (of, goes_on) in [(json!("another"), false), (failure["digest"].clone(), true)] {
        step["of"] = of;
        lab.write(&progress, &step.to_string());
        let said = lab.run(&format!("shrink {file}"));
        assert_eq!(said.code, 0, "{}", said.stderr);
        assert_eq!(said.stderr.contains("resuming from"), goes_on, "{}", said.stderr);
        assert!(!lab.path(&progress).exists(), "the progress file must be removed");
    }
}

#[test]
fn a_shrunk_scenario_carries_its_seed() {
    let lab = TestDir::new();
    lab.failing("fails.json");
    lab.expect(100, "sweep fails.json");
    let file = format!("failures/{}", crate::first_failure(&lab.path("failures")));
    lab.expect(0, &format!("shrink {file} --out small.json"));
    lab.expect(100, "run small.json");
    lab.expect(100, "explain small.json");
    let said = lab.run("run small.json --set default_seed=7");
    assert!(said.stdout.contains(" seed 7"), "{}", said.stdout);
}

#[test]
fn torn_rows_are_run_again() {
    let lab = TestDir::new();
    lab.failing("fails.json");
    lab.expect(100, "sweep fails.json --out whole");
    let whole = lab.read("whole/results.jsonl");
    let lines: Vec<&[u8]> = whole.split_inclusive('\n').map(str::as_bytes).collect();
    let half_a_letter = &"é".as_bytes()[..1];
    let torn = [lines[0], lines[1], &lines[2][..50], lines[3], lines[4], half_a_letter].concat();
    lab.write("out/results.part.jsonl", "");
    std::fs::write(lab.path("out/results.part.jsonl"), torn).unwrap();
    lab.expect(100, "sweep fails.json --out out --resume");
    assert_eq!(contents(&lab, "out"), contents(&lab, "whole"));
}

#[test]
fn results_survive_the_removal_of_their_folder_and_sigterm() {
    let lab = TestDir::new();
    lab.scenario("fails.json", "tiny", json!({ "params": { "say_99_in": 1 } }));
    let mut command = lab.command("sweep fails.json --for 60s --jobs 1 --out out");
    let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    wait_for(&lab, "out/results.part.jsonl");
    while lab.read("out/results.part.jsonl").lines().count() < 2 {
        std::thread::yield_now();
    }
    std::fs::rename(lab.path("out"), lab.path("gone")).unwrap();
    std::fs::remove_dir_all(lab.path("gone")).unwrap();
    wait_for(&lab, "out/results.part.jsonl");
    assert!(Command::new("kill").arg(child.id().to_string()).status().unwrap().success());
    assert_eq!(said(child.wait_with_output().unwrap()).code, 130);
    let results = lab.read("out/results.jsonl");
    assert!(results.contains(r#""seed":0,"#));
    assert_eq!(lab.read_json("out/summary.json")["seeds"], results.lines().count() - 1);
    crate::first_failure(&lab.path("out/failures"));
}

#[test]
fn a_bad_scenario_does_not_stop_the_others() {
    let lab = TestDir::new();
    let expect = json!({ "violation": { "property": "no-99", "within_seeds": 30 } });
    lab.scenario(
        "s/a.json",
        "tiny",
        json!({ "params": { "panic_outside": true }, "expect": expect }),
    );
    lab.scenario("s/z.json", "tiny", json!({}));
    let text = lab.expect_words(100, "sweep s --seeds 5", "FAIL s/a seed 0   run-panicked");
    assert!(text.contains("replay failures/s-a-0.json") && text.contains("5 pass"), "{text}");
    lab.expect_words(100, "replay failures/s-a-0.json", "told to panic");
    lab.expect_words(100, "explain failures/s-a-0.json", "told to panic");
    lab.expect(0, "shrink failures/s-a-0.json");
    lab.scenario("s/b.json", "tiny", json!({ "params": { "panic_in_check": true } }));
    lab.write("s/c.json", "{");
    lab.write("s/zz.json", &lab.read("s/z.json"));
    lab.write("seedbed-regressions/damaged.json", "{");
    lab.expect_words(3, "sweep s --seeds 5 --junit junit.xml --out out", "5 pass");
    lab.expect_words(3, "merge out --out all", "invalid files (3)");
    assert!(lab.read("junit.xml").contains(r#"failures="1" errors="4""#));
}
