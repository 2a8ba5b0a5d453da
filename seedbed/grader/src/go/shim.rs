//! Builds a Raft with our shim, and lets a calm run find its fields.

use std::collections::BTreeMap;
use std::path::Path;

use seedbed_commands::{CommandError, Console, Exit, Testbed};
use seedbed_labs::raft::StateField;
use serde::Deserialize;
use serde_json::{Value, json};

use super::build::{GoBuild, build_folder};
use super::folder::{CourseFolder, IMPLIED_MODULE, sources_in};
use super::{MOUNT_POINT, output_of};
use crate::lab::{Lab, LabName};
use crate::runner::Solution;

const SOURCES: [(&str, &str); 9] = [
    ("cluster.go", include_str!("../../go/shim/cluster.go")),
    ("course.go", include_str!("../../go/shim/course.go")),
    ("disk.go", include_str!("../../go/shim/disk.go")),
    ("fields.go", include_str!("../../go/shim/fields.go")),
    ("main.go", include_str!("../../go/shim/main.go")),
    ("output.go", include_str!("../../go/shim/output.go")),
    ("probe.go", include_str!("../../go/shim/probe.go")),
    ("server.go", include_str!("../../go/shim/server.go")),
    ("votes.go", include_str!("../../go/shim/votes.go")),
];
/// An election that the probe has not planned can spoil it.
const PROBE_SEEDS: u64 = 3;
const PROGRAM: &str = "raft";
const REPORT_HELP: &str = "\
Add this method, so that the checks need not guess which field is which.
  func (rf *Raft) SeedbedReport() (votedFor, commitIndex, snapshotIndex int, logTerms []int)
It reads the state under your lock, so no goroutine may hold that while it waits for a call.";

/// The last result that `go/shim/probe.go` has printed.
#[derive(Deserialize)]
struct ProbeResult {
    has_snapshots: bool,
    is_named: bool,
    /// Only the shim interprets them.
    fields: Value,
    /// The student's names for each confirmed field. Several may have behaved alike.
    names: BTreeMap<StateField, Vec<String>>,
    /// The same for those that have also been confirmed with snapshots.
    names_with_snapshots: BTreeMap<StateField, Vec<String>>,
    /// The observation that has ruled out the most likely candidate for each field.
    doubts: BTreeMap<StateField, String>,
}

pub(super) fn prepare(
    course: &CourseFolder,
    package: &str,
    testbed: &Testbed,
    console: &Console,
) -> Result<(Solution, Lab), CommandError> {
    let program = build_folder()?.folder("shim").file(PROGRAM);
    overlay(course, package).run(&["build"], "seedbedshim", &program)?;
    let found = probe(testbed, program.folder())?;
    console.print_stderr(&format!("note: {}\n", found.describe()));

    let mut lab = LabName::Raft.load();
    for test in lab.parts.iter_mut().flat_map(|part| &mut part.tests) {
        if test.has_snapshots() && !found.has_snapshots {
            test.unsuitable = Some("this Raft has no method `Snapshot`");
        }
    }
    let path = format!("./{}", program.display());
    let params = json!({
        "command": [path, found.fields.to_string()],
        "takes_snapshots": true,
        // A stall of Go's one thread could outlast the time in which `Start` must return.
        "process": { "cpus": 1, "stall_max": "0s" },
    });
    let how_to_show_state =
        [found.describe_doubts(), found.describe_rivals(), vec![REPORT_HELP.to_owned()]]
            .concat()
            .join("\n");
    let protocol = LabName::Raft.program_protocol().map_err(CommandError::usage)?;
    Ok((
        Solution { lab: LabName::Raft, protocol, program: Some(path), params, how_to_show_state },
        lab,
    ))
}

fn overlay<'a>(course: &'a CourseFolder, package: &str) -> GoBuild<'a> {
    let mut build = GoBuild::new(course);
    let module = course.module.as_deref().unwrap_or(IMPLIED_MODULE);
    let is_lenient = course.ignores_overtaken_commands().to_string();
    for (name, text) in SOURCES {
        let text = text.replace("IGNORES_OVERTAKEN_COMMANDS", &is_lenient);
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

/// The probe runs in the simulator, so a solution always gets the same result.
fn probe(testbed: &Testbed, folder: &Path) -> Result<ProbeResult, CommandError> {
    let mut found = probe_once(testbed, folder, 0)?;
    for seed in 1..PROBE_SEEDS {
        if found.describe_doubts().is_empty() {
            break;
        }
        let other = probe_once(testbed, folder, seed)?;
        if other.confirmed() > found.confirmed() {
            found = other;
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
    fn confirmed(&self) -> usize {
        self.names.len() + self.names_with_snapshots.len()
    }

    fn describe(&self) -> String {
        if self.is_named {
            return "the checks read the state with your method `SeedbedReport`".to_owned();
        }
        let found = Vec::from_iter(
            self.names.iter().map(|(field, names)| format!("{field} in {}", names.join(" or "))),
        );
        let mut lines = vec![match found.is_empty() {
            true => "a calm run of your Raft has not shown where it keeps its state".to_owned(),
            false => format!("your Raft keeps {}", found.join(", ")),
        }];
        lines.extend(self.describe_doubts());
        lines.join("\n  ")
    }

    /// One sentence for each field that the checks can read only while its candidates agree.
    fn describe_rivals(&self) -> Vec<String> {
        let rivals = self.names.iter().filter(|(_, names)| names.len() > 1);
        let describe = |(field, names): (&StateField, &Vec<String>)| {
            format!(
                "While {} differ, we cannot tell which of them is {field}.",
                names.join(" and ")
            )
        };
        rivals.map(describe).collect()
    }

    /// One sentence for each field that the checks cannot read. The reason is often a bug.
    fn describe_doubts(&self) -> Vec<String> {
        let mut sentences = Vec::new();
        for field in StateField::ALL.into_iter().filter(|_| !self.is_named) {
            let when = if !self.names.contains_key(&field) {
                ""
            } else if self.has_snapshots && !self.names_with_snapshots.contains_key(&field) {
                " once it takes snapshots"
            } else {
                continue;
            };
            let reason = self.doubts.get(&field).map_or("the calm run ended early", String::as_str);
            sentences
                .push(format!("We cannot tell where your Raft keeps {field}{when}: {reason}."));
        }
        sentences
    }
}
