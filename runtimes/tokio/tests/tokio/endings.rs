//! Programs that panic, crash, hang, or try to leave the simulation.

use std::hint::black_box;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use seedbed::prelude::*;
use seedbed::tokio::Result;
use seedbed_extent::is_full;
use seedbed_scenarios::run::{Interrupt, RunOptions, Verdict};
use seedbed_tokio::Host;

use crate::probe::{Probe, Trial, cases, lines, output_of_test, run};

cases![
    panic_in_task,
    panic_under_own_hook,
    abort,
    system_file,
    stack_overflow,
    null_pointer,
    endless_loop,
    busy_waits,
    exit_twice,
    message_queue,
    child_process,
    real_address,
    real_name,
    real_files,
    allowed_panics,
    failed_assertion,
];

#[track_caller]
pub fn assert_ends(trial: Trial, verdict: Verdict, property: &str, parts: &[&str]) {
    let record = trial.output().record;
    let message = record.message.unwrap_or_default();
    assert_eq!(
        (record.verdict, record.property.as_deref()),
        (verdict, Some(property)),
        "{message}"
    );
    for part in parts {
        assert!(message.contains(part), "`{part}` is missing in: {message}");
    }
}

#[test]
fn panics_and_faults_fail_the_run() {
    let expected: [(&str, &[&str]); 5] = [
        (
            "panic_in_task",
            &["n1 panicked: in a task", "\nat runtimes/tokio/tests/tokio/endings.rs"],
        ),
        ("panic_under_own_hook", &["n1 panicked: in a task"]),
        ("abort", &["has aborted"]),
        ("stack_overflow", &["overflowed its stack", "recurse"]),
        ("null_pointer", &["invalid memory"]),
    ];
    for (case, parts) in expected {
        assert_ends(Trial::of(case), Verdict::Fail, "node-panicked", parts);
    }
}

async fn panic_in_task(_: Host<Probe>) -> Result<String> {
    Ok(format!("{:?}", tokio::spawn(async { panic!("in a task") }).await))
}

async fn panic_under_own_hook(host: Host<Probe>) -> Result<String> {
    std::panic::set_hook(Box::new(|_| {}));
    panic_in_task(host).await
}

#[test]
fn only_an_allowed_panic_unwinds() {
    let trial = Trial::of("allowed_panics");
    assert_ends(trial, Verdict::Fail, "node-panicked", &["n1 panicked: after both"]);
}

async fn allowed_panics(host: Host<Probe>) -> Result<String> {
    host.allow_panic("a task");
    assert!(panic_in_task(host.clone()).await?.starts_with("Err"));
    assert!(panic_under_own_hook(host).await?.starts_with("Err"));
    assert!(!std::thread::panicking());
    panic!("after both")
}

#[test]
fn a_failed_assertion_keeps_its_values_and_its_line() {
    let record = Trial::of("failed_assertion").output().record;
    let message = record.message.unwrap();
    assert!(message.contains("left: 1\n right: 2\nat runtimes/tokio/tests/tokio/endings.rs:"));
    let signature = seedbed_scenarios::failure::signature("node-panicked", &message);
    println!("<{:?} {signature}>{message}", record.digest);
}

#[test]
fn a_backtrace_changes_neither_the_digest_nor_the_signature() {
    let test = "endings::a_failed_assertion_keeps_its_values_and_its_line";
    let [plain, detailed] = ["0", "1"].map(|value| output_of_test(test, "RUST_BACKTRACE", value));
    assert_eq!(plain.split(['<', '>']).nth(1), detailed.split(['<', '>']).nth(1));
    assert!(detailed.contains("::compare\n"), "{detailed}");
    assert!(!plain.contains("compare"), "{plain}");
}

async fn failed_assertion(_: Host<Probe>) -> Result<String> {
    #[inline(never)]
    fn compare(number: u8) {
        assert_eq!(number, 2);
    }
    // Error types do this. If the variable reached the host, the run would depend on it.
    let backtrace = std::backtrace::Backtrace::capture();
    assert_eq!(backtrace.status(), std::backtrace::BacktraceStatus::Disabled);
    compare(black_box(1));
    Ok(String::new())
}

async fn abort(_: Host<Probe>) -> Result<String> {
    std::process::abort()
}

async fn stack_overflow(_: Host<Probe>) -> Result<String> {
    #[inline(never)]
    fn recurse(depth: u64) -> u64 {
        if depth == u64::MAX { 0 } else { black_box([recurse(black_box(depth + 1)); 32])[0] }
    }
    Ok(recurse(0).to_string())
}

async fn null_pointer(_: Host<Probe>) -> Result<String> {
    Ok(unsafe { black_box(std::ptr::dangling::<u64>()).read_volatile() }.to_string())
}

#[test]
fn an_endless_loop_is_unknown() {
    // The default limit would make this test spin for ten seconds.
    if !is_full() && std::env::var_os("SEEDBED_STEP_SECONDS").is_none() {
        let name = "endings::an_endless_loop_is_unknown";
        crate::probe::output_of_test(name, "SEEDBED_STEP_SECONDS", "1");
        return;
    }
    assert_ends(Trial::of("endless_loop"), Verdict::Unknown, "endless-loop", &["spin_for_ever"]);
}

#[test]
fn an_interrupt_ends_an_endless_loop() {
    let end = json!({ "heal_at": "1s", "settle": "1s" });
    let scenario = json!({ "nodes": 1, "params": { "case": "endless_loop" }, "end": end });
    let options =
        RunOptions { interrupt: Some(Interrupt(Arc::new(|| true))), ..Default::default() };
    assert!(run::<Probe>(scenario, 0, &options).record.is_interrupted());
}

async fn endless_loop(_: Host<Probe>) -> Result<String> {
    #[inline(never)]
    fn spin_for_ever() {
        while black_box(true) {}
    }
    spin_for_ever();
    Ok(String::new())
}

#[test]
fn time_passes_while_a_thread_busy_waits() {
    assert_eq!(Trial::of("busy_waits").result(), "done");
}

async fn busy_waits(_: Host<Probe>) -> Result<String> {
    let end = Instant::now() + Duration::from_millis(3);
    while Instant::now() < end {}

    let flag = Arc::new(AtomicBool::new(false));
    let setter = flag.clone();
    std::thread::spawn(move || {
        std::thread::sleep(Duration::from_millis(3));
        setter.store(true, Ordering::SeqCst);
    });
    while !flag.load(Ordering::SeqCst) {
        tokio::task::yield_now().await;
    }
    Ok("done".to_owned())
}

#[test]
fn an_exit_fails_the_run_unless_the_scenario_allows_restarts() {
    assert_ends(Trial::of("exit_twice"), Verdict::Fail, "keeps-running", &["exited with code 3"]);
    let checks = json!([{ "without": ["keeps-running"] }]);
    let output = Trial::of("exit_twice").with("checks", checks).traced().output();
    let notes = ["finds that its program exited with code 3"; 2];
    assert_eq!(lines(&output, "note"), notes);
    assert_eq!(output.shown[0].1["result"], "boot 3");
}

async fn exit_twice(host: Host<Probe>) -> Result<String> {
    if host.incarnation() < 3 {
        std::process::exit(3);
    }
    Ok(format!("boot {}", host.incarnation()))
}

#[test]
fn a_call_that_is_not_simulated_is_unknown() {
    let expected: [(&str, &[&str]); 5] = [
        ("message_queue", &["n1 uses the system call `msgget`", "  in tokio::endings::"]),
        ("child_process", &["a child process"]),
        ("real_address", &["the address 192.0.2.1:80"]),
        ("real_name", &["the host name `example.com`"]),
        ("system_file", &["`/etc/seedbed-tokio` for writing"]),
    ];
    for (case, parts) in expected {
        assert_ends(Trial::of(case), Verdict::Unknown, "not-simulated", parts);
    }
}

/// Makes the call without the C library, as `rustix` does.
async fn message_queue(_: Host<Probe>) -> Result<String> {
    Ok(unsafe { syscalls::raw::syscall2(libc::SYS_msgget as usize, 8, 0) }.to_string())
}

async fn child_process(_: Host<Probe>) -> Result<String> {
    Ok(std::process::Command::new("true").status()?.to_string())
}

async fn real_address(_: Host<Probe>) -> Result<String> {
    Ok(format!("{:?}", std::net::TcpStream::connect("192.0.2.1:80")))
}

async fn real_name(_: Host<Probe>) -> Result<String> {
    Ok(format!("{:?}", tokio::net::TcpStream::connect("example.com:80").await.unwrap()))
}

async fn system_file(_: Host<Probe>) -> Result<String> {
    Ok(format!("{:?}", std::fs::write("/etc/seedbed-tokio", "")))
}

const PATH_IN_TMP: &str = "/tmp/seedbed-tokio-must-not-create-this";

#[test]
fn a_program_reads_system_files_but_writes_no_real_file() {
    let passwords = std::fs::read("/etc/passwd").unwrap().len();
    let expected = format!("{passwords} bytes, NotFound");
    assert_eq!(Trial::of("real_files").result(), expected);
    assert!(!std::fs::exists(PATH_IN_TMP).unwrap());
}

async fn real_files(_: Host<Probe>) -> Result<String> {
    std::fs::write(PATH_IN_TMP, "simulated")?;
    let status = std::fs::read("/proc/self/environ").unwrap_err().kind();
    Ok(format!("{} bytes, {status:?}", std::fs::read("/etc/passwd")?.len()))
}
