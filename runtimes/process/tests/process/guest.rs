//! Runs a function of a test as the program of a simulated host.

use std::sync::LazyLock;
use std::{env, process, thread};

use seedbed_process::probe_machine;

use crate::host::{Cluster, is_simulated};

/// The first statement of a test. Inside the simulation, it runs `program` and exits. Outside, it
/// returns a cluster that runs this test as its program.
pub fn guest(program: fn()) -> Cluster {
    if is_simulated() {
        program();
        process::exit(0);
    }
    let executable = env::current_exe().unwrap().display().to_string();
    let test = thread::current().name().unwrap().to_owned();
    let command = [&executable, "--exact", &test, "--include-ignored", "--nocapture"];
    assert_machine_is_ready();
    Cluster::new(command.map(str::to_owned).into())
}

fn assert_machine_is_ready() {
    static PROBLEM: LazyLock<Option<String>> = LazyLock::new(|| {
        let required = probe_machine().into_iter().filter(|probe| probe.is_required);
        required.filter_map(|probe| probe.problem).next()
    });
    assert_eq!(*PROBLEM, None, "this machine cannot run external programs: see `seedbed doctor`");
}
