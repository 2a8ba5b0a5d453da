//! Grades a folder of MIT's course 6.824 or 6.5840, without a change to its files.
//!
//! | module | role |
//! |---|---|
//! | `folder` | finds the lab and the year's layout |
//! | `build` | calls `go` with an overlay |
//! | `shim` | turns a Raft into a program of our lab; its Go code is in the folder `go` |
//! | `own_tests` | turns the folder's `go test` into a lab |

mod build;
mod folder;
mod own_tests;
mod shim;

use std::path::Path;

use seedbed_commands::{CommandError, Console, Testbed};
use seedbed_scenarios::load::Runner;
use seedbed_scenarios::run::{RunOptions, TraceLevel};
use serde_json::{Value, json};

pub(crate) use self::folder::{CourseFolder, unknown_layout};
use crate::lab::{Lab, LabName};
use crate::runner::Solution;

/// The protocol of [`command_scenario`].
const PROTOCOL: &str = "server";
/// The place at which such a command sees its folder. The tests of 2026 look for the name `src`.
const MOUNT_POINT: &str = "/lab/src";

/// Builds the solution, and returns it with its tests.
pub(crate) fn prepare(
    course: &CourseFolder,
    lab: Option<LabName>,
    wants_own_tests: bool,
    testbed: &Testbed,
    console: &Console,
) -> Result<(Solution, Lab), CommandError> {
    let (lab, package) = course.choose(lab)?;
    console.print_stderr(&format!("building `{package}`, in the layout of {}\n", course.years()));
    // The student also writes the client of the store, so only the folder's tests can call it.
    if wants_own_tests || lab == LabName::Kv {
        own_tests::prepare(course, lab, &package, testbed)
    } else {
        shim::prepare(course, &package, testbed, console)
    }
}

/// A scenario in which one command must exit with 0, in virtual time and without faults.
fn command_scenario(folder: &Path, working_dir: &str, command: &[&str], limit: &str) -> Value {
    let service = json!({
        "command": command, "driver": true, "init": true, "working_dir": working_dir,
        "mounts": [{ "bind": folder, "target": MOUNT_POINT }, { "tmpfs": true, "target": "/tmp" }],
    });
    json!({
        "format_version": 2, "name": "go", "protocol": PROTOCOL, "nodes": 1, "names": ["go"],
        "params": {
            "services": { "go": service },
            "driver_timeout": limit,
            // A check for linearizability computes for long.
            "process": { "cpu_limit": "1min" },
        },
        "end": { "heal_at": "1s", "heal_when": "drivers-done", "settle": "0s" },
    })
}

/// Runs a command once. Returns the texts of the trace, which include its output, and the message
/// of its failure or an empty one.
fn output_of(
    testbed: &Testbed,
    folder: &Path,
    command: &[&str],
    seed: u64,
) -> Result<(Vec<String>, String), CommandError> {
    let mut scenario = command_scenario(folder, MOUNT_POINT, command, "2min");
    scenario["params"]["process"] = json!({ "cpus": 1, "stall_max": "0s" });
    let testbed = testbed.allowing_programs([command[0].to_owned()]);
    let unit = testbed.units_of_value(Path::new(command[0]), &scenario, &[])?.remove(0);
    let output =
        testbed.run(&unit, seed, &RunOptions { trace: TraceLevel::Full, ..RunOptions::default() });
    let lines = output.recording.into_iter().flat_map(|recording| recording.lines);
    Ok((lines.map(|line| line.text).collect(), output.record.message.unwrap_or_default()))
}
