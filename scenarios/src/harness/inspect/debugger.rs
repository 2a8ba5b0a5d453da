//! Runs one seed under gdb.
//!
//! This process becomes gdb, which starts the same command again. That second process sees
//! [`DEBUGGED`], and makes exactly one run. So each `run` in gdb is the same.

use std::env;
use std::ffi::OsString;
use std::process::Command;

use seedbed_sim::control::Inspector;

use super::InspectedRun;
use crate::format::programs::find_in_path;
use crate::harness::{CommandError, Exit};
use crate::load::Runner;
use crate::run::{InspectOptions, RunOptions};

/// Its value is the event after which gdb may stop.
const DEBUGGED: &str = "SEEDBED_DEBUGGED";
const SETTINGS: [&str; 3] = [
    // The runtime for tokio catches system calls and endless loops with these signals.
    "handle SIGSYS SIGPROF nostop noprint pass",
    "set print thread-events off",
    // Without debug information, the name of its crate has a hash.
    "break panic_fmt",
];

/// The two command lines of a session.
#[derive(Clone, Debug)]
pub struct Debugger {
    /// Further arguments for gdb.
    pub gdb_arguments: Vec<String>,
    /// The arguments with which this executable gets here again.
    pub own_arguments: Vec<OsString>,
}

impl Debugger {
    /// With `event`, gdb runs up to it at once. This returns only if gdb cannot start.
    pub(super) fn start(&self, event: Option<u64>) -> Result<(), CommandError> {
        let Some(plain) = find_in_path("gdb") else {
            return Err(CommandError::new(
                Exit::Internal,
                "gdb is missing: install it, for example with `apt install gdb`",
            ));
        };
        let mut gdb = Command::new(find_in_path("rust-gdb").unwrap_or(plain));
        gdb.env(DEBUGGED, event.unwrap_or(u64::MAX).to_string()).arg("--quiet");
        for setting in SETTINGS {
            gdb.args(["-ex", setting]);
        }
        match event {
            Some(_) => {
                gdb.args(["-ex", &format!("rbreak {}", Inspector::BREAKPOINT), "-ex", "run"])
            }
            None => gdb.args(["-ex", r"echo Set your breakpoints, and then type `run`.\n"]),
        };
        gdb.args(&self.gdb_arguments)
            .arg("--args")
            .arg(env::current_exe()?)
            .args(&self.own_arguments);
        #[cfg(unix)]
        let result = Err(std::os::unix::process::CommandExt::exec(&mut gdb));
        #[cfg(not(unix))]
        let result = gdb.status().map(drop);
        Ok(result?)
    }
}

/// Makes the run if this is the process that gdb has started. Returns whether it is.
pub(super) fn run_if_debugged(run: InspectedRun<'_>) -> bool {
    let breakpoint = env::var(DEBUGGED).ok().and_then(|event| event.parse().ok());
    if breakpoint.is_some() {
        let inspection =
            Some(InspectOptions { breakpoint, prints_log: true, ..InspectOptions::default() });
        run.testbed.run(run.unit, run.seed, &RunOptions { inspection, ..RunOptions::default() });
    }
    breakpoint.is_some()
}
