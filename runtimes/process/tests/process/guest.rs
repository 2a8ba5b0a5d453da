//! Runs a function of a test as the program of a simulated host.

use std::process::Command;
use std::sync::LazyLock;
use std::{env, process, thread};

use seedbed_process::probe_machine;

use crate::host::{Cluster, is_simulated, said_in};

/// This variable makes a test act as its program, on the real machine.
const FOR_REAL: &str = "SEEDBED_TEST_FOR_REAL";

/// The first statement of a test. Inside the simulation, it runs `program` and exits. Outside, it
/// returns a cluster that runs this test as its program.
pub fn guest(program: fn()) -> Cluster {
    if is_simulated() || env::var_os(FOR_REAL).is_some() {
        program();
        process::exit(0);
    }
    let executable = env::current_exe().unwrap().display().to_string();
    let test = thread::current().name().unwrap().to_owned();
    let command = [&executable, "--exact", &test, "--include-ignored", "--nocapture"];
    assert_machine_is_ready();
    Cluster::new(command.map(str::to_owned).into())
}

/// Checks that a program says the same in the simulation and on the real machine.
pub fn assert_as_on_linux(program: fn()) {
    let cluster = guest(program);
    let (folder, command) = (tempfile::tempdir().unwrap(), &cluster.spec.command);
    let mut real = Command::new(&command[0]);
    let real = real.args(&command[1..]).env(FOR_REAL, "1").current_dir(&folder).output().unwrap();
    assert!(real.status.success(), "{}", String::from_utf8_lossy(&real.stderr));
    let expected =
        Vec::from_iter(str::from_utf8(&real.stdout).unwrap().lines().filter_map(said_in));
    assert!(!expected.is_empty());
    assert_eq!(cluster.run(0).lines(), expected);
}

fn assert_machine_is_ready() {
    static PROBLEM: LazyLock<Option<String>> = LazyLock::new(|| {
        let required = probe_machine().into_iter().filter(|probe| probe.is_required);
        required.filter_map(|probe| probe.problem).next()
    });
    assert_eq!(*PROBLEM, None, "this machine cannot run external programs: see `seedbed doctor`");
}
