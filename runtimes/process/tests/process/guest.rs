//! Runs a function of a test as the program of a simulated host.

use std::io::Write as _;
use std::process::Command;
use std::sync::LazyLock;
use std::{env, io, process, thread};

use seedbed_process::probe_machine;

use crate::host::{Cluster, is_simulated, said_in};

/// This variable makes a test act as its program, on the real machine.
const FOR_REAL: &str = "SEEDBED_TEST_FOR_REAL";

/// The first statement of a test. Inside the simulation, it runs `program` and exits. Outside, it
/// returns `None` if the test must be skipped.
pub fn guest(program: fn()) -> Option<Cluster> {
    if is_simulated() || env::var_os(FOR_REAL).is_some() {
        program();
        process::exit(0);
    }
    let executable = env::current_exe().unwrap().display().to_string();
    let test = thread::current().name().unwrap().to_owned();
    let command = vec![executable, "--exact".to_owned(), test, "--nocapture".to_owned()];
    is_machine_ready().then(|| Cluster::new(command))
}

/// Checks that a program says the same in the simulation and on the real machine.
pub fn assert_as_on_linux(program: fn()) {
    let Some(cluster) = guest(program) else { return };
    let (folder, command) = (tempfile::tempdir().unwrap(), &cluster.spec.command);
    let mut real = Command::new(&command[0]);
    let real = real.args(&command[1..]).env(FOR_REAL, "1").current_dir(&folder).output().unwrap();
    assert!(real.status.success(), "{}", String::from_utf8_lossy(&real.stderr));
    let expected =
        Vec::from_iter(str::from_utf8(&real.stdout).unwrap().lines().filter_map(said_in));
    assert!(!expected.is_empty());
    assert_eq!(cluster.run(0).lines(), expected);
}

fn is_machine_ready() -> bool {
    static PROBLEM: LazyLock<Option<String>> = LazyLock::new(|| {
        let required = probe_machine().into_iter().filter(|probe| probe.is_required);
        required.filter_map(|probe| probe.problem).next()
    });
    let Some(problem) = &*PROBLEM else { return true };
    let is_required = env::var("SEEDBED_REQUIRE_TOOLS").is_ok_and(|value| value == "1");
    assert!(!is_required, "SEEDBED_REQUIRE_TOOLS is set, but this machine {problem}");
    // The test harness would hide the output of `eprintln!`.
    let notice = format!("SKIPPED a test of external programs: {problem}\n");
    io::stderr().write_all(notice.as_bytes()).unwrap();
    false
}
