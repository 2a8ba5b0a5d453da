//! Runs a function of a test as the program of a simulated host.

use std::io::Write as _;
use std::sync::LazyLock;
use std::{env, io, process, thread};

use seedbed_process::{ProcessOptions, probe_machine};

use crate::host::{Run, is_simulated};

/// A program that is ready to run.
pub struct Guest {
    command: Vec<String>,
    pub options: ProcessOptions,
}

impl Guest {
    /// The first statement of a test. Inside the simulation, it runs `program` and exits. Outside,
    /// it returns `None` if the test must be skipped.
    pub fn new(program: fn()) -> Option<Guest> {
        if is_simulated() {
            program();
            process::exit(0);
        }
        let executable = env::current_exe().unwrap().display().to_string();
        let test = thread::current().name().unwrap().to_owned();
        let command = vec![executable, "--exact".to_owned(), test, "--nocapture".to_owned()];
        is_machine_ready().then(|| Guest { command, options: ProcessOptions::default() })
    }

    pub fn start(&self, seed: u64) -> Run {
        Run::new(seed, &self.command, &self.options)
    }

    /// Runs the program for a simulated day, or until it ends.
    pub fn run(&self, seed: u64) -> Run {
        let mut run = self.start(seed);
        run.until_ms(86_400_000);
        run
    }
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
    writeln!(io::stderr(), "SKIPPED a test of external programs: {problem}").unwrap();
    false
}
