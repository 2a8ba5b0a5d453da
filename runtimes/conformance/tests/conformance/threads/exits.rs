//! The verdicts on programs that end, or that do not become ready.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::process::{self, Command};
use std::time::Duration;
use std::{io, thread};

use serde_json::{Value, json};
use tokio::signal::unix::{SignalKind, signal};

use crate::harness::{Runtime, Subject, Trial, Verdict};

verdict_subjects![
    an_exit_without_a_fault_fails,
    an_end_after_a_failed_sync_keeps_the_page_cache,
    a_disk_error_excuses_no_late_exit_and_no_invalid_access,
    a_graceful_stop_signals_only_its_host,
    a_program_that_ignores_sigterm_is_killed,
    a_child_that_crashes_fails,
    a_child_that_its_parent_aborts_passes,
];

#[track_caller]
fn assert_ends(trial: &Trial, verdict: Verdict, property: &str) {
    let run = trial.run(0);
    let found = (run.verdict(), run.output.record.property.as_deref());
    assert_eq!(found, (verdict, Some(property)), "{}", run.describe());
}

fn an_exit_without_a_fault_fails(runtime: Runtime) {
    let exits: [Subject; 2] = [|_, _| process::exit(0), |_, _| process::exit(3)];
    for exit in exits {
        assert_ends(&Trial::new(runtime, exit), Verdict::Fail, "keeps-running");
    }
}

fn with_failing_sync(runtime: Runtime, subject: Subject) -> Trial {
    let fault = json!({ "at": "1s", "select": "n1", "chance": "100%", "times": 1 });
    Trial::new(runtime, subject).faults(json!([{ "failed_sync": fault }])).after_restart(
        |log, _| {
            log.text(fs::read_to_string("file")?);
            Ok(())
        },
    )
}

/// Overwrites durable data, and syncs it while the fault is active.
fn overwrite() -> io::Result<()> {
    let file = File::create("file")?;
    file.write_all_at(b"old", 0)?;
    file.sync_all()?;
    File::open(".")?.sync_all()?;
    thread::sleep(Duration::from_secs(2));
    file.write_all_at(b"new", 0)?;
    file.sync_all()
}

fn an_end_after_a_failed_sync_keeps_the_page_cache(runtime: Runtime) {
    let reactions: [Subject; 3] = [
        |_, _| overwrite().map_err(|_| process::exit(1)),
        |_, _| overwrite().map_err(|_| process::abort()),
        |_, _| overwrite().map_err(|error| panic!("{error}")),
    ];
    for reaction in reactions {
        assert_eq!(with_failing_sync(runtime, reaction).run(0).texts(), ["new"]);
    }
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn an_option_reboots_the_machine_after_a_failed_sync() {
    let params = json!({ "process": { "reboots_after_failed_sync": true } });
    let trial = with_failing_sync(Runtime::Process, |_, _| overwrite()).with("params", params);
    assert_eq!(trial.run(0).texts(), ["old"]);
}

#[test]
fn a_disk_error_excuses_no_other_panic_of_hosted_code() {
    let trial = with_failing_sync(Runtime::Tokio, |_, _| overwrite().map_err(|_| unreachable!()));
    assert_ends(&trial, Verdict::Fail, "node-panicked");
}

fn a_disk_error_excuses_no_late_exit_and_no_invalid_access(runtime: Runtime) {
    let late = with_failing_sync(runtime, |_, _| {
        overwrite().unwrap_err();
        thread::sleep(Duration::from_secs(6));
        process::exit(1)
    });
    assert_ends(&late, Verdict::Fail, "keeps-running");
    let invalid = with_failing_sync(runtime, |_, _| {
        overwrite().unwrap_err();
        unsafe { std::ptr::dangling_mut::<u8>().write_volatile(0) };
        Ok(())
    });
    invalid.assert_verdict(Verdict::Fail);
}

fn restart_of_n1() -> Value {
    json!([{ "rolling_restart": { "at": "2s", "select": "n1" } }])
}

fn a_graceful_stop_signals_only_its_host(runtime: Runtime) {
    let trial = Trial::new(runtime, |log, _| {
        let tokio = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        tokio.block_on(async { signal(SignalKind::terminate()).unwrap().recv().await });
        log.text("shuts down");
        process::exit(0)
    });
    let trial = trial.after_restart(|_, _| Ok(())).with("nodes", json!(3));
    assert_eq!(trial.faults(restart_of_n1()).run(0).texts(), ["shuts down"]);
}

fn a_program_that_ignores_sigterm_is_killed(runtime: Runtime) {
    let trial = Trial::new(runtime, |log, _| {
        unsafe { libc::signal(libc::SIGTERM, libc::SIG_IGN) };
        loop {
            thread::sleep(Duration::from_secs(5));
            log.text("runs");
        }
    });
    let trial = trial.after_restart(|_, _| Ok(())).faults(restart_of_n1());
    assert_eq!(trial.run(0).texts(), ["runs", "runs"]);
}

fn a_child_that_crashes_fails(runtime: Runtime) {
    let trial = Trial::new(runtime, |_, _| {
        Command::new("sh").args(["-c", "kill -SEGV $$"]).status().map(drop)
    });
    if !trial.check_gap() {
        assert_ends(&trial, Verdict::Fail, "no-child-crashes");
        let checks = json!([{ "without": ["no-child-crashes"] }]);
        trial.with("checks", checks).assert_verdict(Verdict::Pass);
    }
}

fn a_child_that_its_parent_aborts_passes(runtime: Runtime) {
    let trial = Trial::new(runtime, |_, _| {
        let mut child = Command::new("sleep").arg("60").spawn()?;
        unsafe { libc::kill(child.id() as i32, libc::SIGABRT) };
        child.wait().map(drop)
    });
    trial.assert_verdict(Verdict::Pass);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_server_must_be_ready_after_the_heal() {
    let hangs: Subject = |_, _| Ok(());
    let starts_slowly: Subject = |log, _| {
        thread::sleep(Duration::from_secs(5));
        log.text("listening");
        Ok(())
    };
    let exceeds_startup: Subject = |log, _| {
        thread::sleep(Duration::from_secs(10 * 60));
        log.text("listening");
        Ok(())
    };
    let server = |first_boot, later_boots| {
        Trial::new(Runtime::Process, first_boot)
            .after_restart(later_boots)
            .with("params", json!({ "log": { "ready": "listening" }, "recovery": "0s" }))
            .with("faults", json!([{ "crash": { "at": "6s", "select": "n1", "for": "1s" } }]))
            .with("end", json!({ "heal_at": "8s", "settle": "2s" }))
    };
    assert_ends(&server(starts_slowly, hangs), Verdict::Fail, "recovers");
    assert_ends(&server(starts_slowly, exceeds_startup), Verdict::Unknown, "too-slow");
    assert_ends(&server(hangs, hangs), Verdict::Unknown, "never-ready");
    server(starts_slowly, starts_slowly).assert_verdict(Verdict::Pass);
}
