//! Builds a Raft with our shim, and lets a calm run find its fields.

use std::path::Path;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use seedbed_commands::{CommandError, Console, Exit, Testbed};
use serde::Deserialize;
use serde_json::{Value, json};

use super::build::{GoBuild, build_folder};
use super::folder::{CourseFolder, IMPLIED_MODULE, sources_in};
use super::{MOUNT_POINT, output_of};
use crate::lab::{Lab, LabName};
use crate::runner::Solution;

const SOURCES: [(&str, &str); 8] = [
    ("cluster.go", include_str!("../../go/shim/cluster.go")),
    ("course.go", include_str!("../../go/shim/course.go")),
    ("disk.go", include_str!("../../go/shim/disk.go")),
    ("fields.go", include_str!("../../go/shim/fields.go")),
    ("main.go", include_str!("../../go/shim/main.go")),
    ("output.go", include_str!("../../go/shim/output.go")),
    ("probe.go", include_str!("../../go/shim/probe.go")),
    ("server.go", include_str!("../../go/shim/server.go")),
];
/// The probe usually takes a second or two.
const PATIENCE: Duration = Duration::from_secs(20);
/// An election that the probe has not planned can spoil it.
const PROBE_SEEDS: u64 = 3;
const PROGRAM: &str = "raft";
const NAMING_HELP: &str = "\n  help: add this method, which reads the state under your lock:\n    \
    func (rf *Raft) SeedbedReport() (votedFor, commitIndex, snapshotIndex int, logTerms []int)";

/// The last result that `go/shim/probe.go` has printed.
#[derive(Deserialize)]
struct ProbeResult {
    has_snapshots: bool,
    is_named: bool,
    /// Only the shim interprets them.
    fields: Value,
    /// Their names. It is empty if the probe has confirmed none.
    summary: String,
    covers_snapshots: bool,
}

pub(super) fn prepare(
    course: &CourseFolder,
    package: &str,
    testbed: &Testbed,
    console: &Console,
) -> Result<(Solution, Lab), CommandError> {
    let program = build_folder()?.folder("shim").file(PROGRAM);
    overlay(course, package).run(&["build"], "seedbedshim", &program)?;
    let found = warning_if_slow(console, || probe(testbed, program.folder()))?;
    console.print_stderr(&format!("note: {}\n", found.describe()));

    let mut lab = LabName::Raft.load();
    for test in lab.parts.iter_mut().flat_map(|part| &mut part.tests) {
        if test.has_snapshots() && !found.has_snapshots {
            test.not_judged = Some("this Raft has no method `Snapshot`");
        }
    }
    let path = format!("./{}", program.display());
    let params = json!({
        "command": [path, found.fields.to_string()],
        "takes_snapshots": true,
        // A stall of Go's one thread could outlast the time in which `Start` must return.
        "process": { "cpus": 1, "stall_max": "0s" },
    });
    let protocol = LabName::Raft.program_protocol().map_err(CommandError::usage)?;
    Ok((Solution { lab: LabName::Raft, protocol, program: Some(path), params }, lab))
}

fn overlay<'a>(course: &'a CourseFolder, package: &str) -> GoBuild<'a> {
    let mut build = GoBuild::new(course);
    let module = course.module.as_deref().unwrap_or(IMPLIED_MODULE);
    for (name, text) in SOURCES {
        build.add(
            &format!("seedbedshim/{name}"),
            text.replace("/RAFT", &format!("/{package}")).replace("COURSE/", &format!("{module}/")),
        );
    }
    if !build.replace_call(include_str!("../../go/patches/network.go")) {
        build.add("labrpc/seedbedend.go", "package labrpc\n\ntype ClientEnd struct{}\n");
    }
    let sources = sources_in(&course.root.join(package));
    // That package has seeds of another type.
    let has_standard_seeds = !sources.iter().any(|(_, text)| text.contains("x/exp/rand"));
    for call in ["rand.Seed(", "rand.NewSource("] {
        if has_standard_seeds && build.replace(package, call, &format!("{call}seedbedSalt+")) {
            build.add(
                &format!("{package}/seedbedsalt.go"),
                include_str!("../../go/patches/salt.go"),
            );
        }
    }
    watch_saves(&mut build, course, package);
    if build.replace("tester1", "func Annotate(", "func courseAnnotate(") {
        build.add("tester1/seedbed.go", include_str!("../../go/patches/annotate.go"));
    }
    build
}

/// Lets the shim see the persister around each save of a snapshot.
fn watch_saves(build: &mut GoBuild<'_>, course: &CourseFolder, package: &str) {
    let module = course.module.as_deref().unwrap_or(IMPLIED_MODULE);
    for (folder, name) in [(package, "raft"), ("tester1", "tester")] {
        for method in ["SaveStateAndSnapshot", "Save"] {
            if build.replace(folder, &format!("*Persister) {method}("), "*Persister) courseSave(") {
                let patch = include_str!("../../go/patches/saves.go")
                    .replace("PACKAGE", name)
                    .replace("SAVE", method)
                    .replace("COURSE", module);
                return build.add(&format!("{folder}/seedbedsaves.go"), patch);
            }
        }
    }
}

fn warning_if_slow<T>(console: &Console, work: impl FnOnce() -> T) -> T {
    thread::scope(|scope| {
        let (_working, ended) = mpsc::channel::<()>();
        scope.spawn(move || {
            if ended.recv_timeout(PATIENCE) == Err(RecvTimeoutError::Timeout) {
                console.print_stderr(
                    "warning: a calm run is very slow, so a goroutine may loop without a pause\n  \
                     help: give each loop a `time.Sleep`, a channel or a `sync.Cond`\n",
                );
            }
        });
        work()
    })
}

/// The probe runs in the simulator, so a solution always gets the same result.
fn probe(testbed: &Testbed, folder: &Path) -> Result<ProbeResult, CommandError> {
    let mut found = probe_once(testbed, folder, 0)?;
    for seed in 1..PROBE_SEEDS {
        if found.summary.is_empty() && !found.is_named {
            found = probe_once(testbed, folder, seed)?;
        }
    }
    Ok(found)
}

fn probe_once(testbed: &Testbed, folder: &Path, seed: u64) -> Result<ProbeResult, CommandError> {
    let (lines, problem) =
        output_of(testbed, folder, &[&format!("{MOUNT_POINT}/{PROGRAM}"), "probe"], seed)?;
    let mut results = lines.iter().filter_map(|line| line.strip_prefix("seedbed-probe: "));
    results.next_back().and_then(|text| serde_json::from_str(text).ok()).ok_or_else(|| {
        CommandError::new(
            Exit::BadFile,
            format!("`Make` does not return a Raft with the course's interface: {problem}"),
        )
    })
}

impl ProbeResult {
    fn describe(&self) -> String {
        let summary = &self.summary;
        if self.is_named {
            "the checks read the state with your method `SeedbedReport`".to_owned()
        } else if summary.is_empty() {
            format!(
                "a calm run has not confirmed the fields of figure 2, so the tests skip some \
                 rules{NAMING_HELP}"
            )
        } else if self.has_snapshots && !self.covers_snapshots {
            format!(
                "a calm run has confirmed {summary}\n  It has not confirmed them with snapshots, \
                 so those tests skip some rules{NAMING_HELP}"
            )
        } else {
            format!("a calm run has confirmed {summary}")
        }
    }
}
