//! The message of a failed test, and the `cargo test` commands in it.

use std::collections::BTreeMap;
use std::env;
use std::path::{Path, PathBuf};

use crate::failure::explain::{EventGraph, ExplainedRun, FaultSpan, explain};
use crate::failure::{FailureReport, TraceFile};
use crate::format::Nanos;
use crate::load::ScenarioLoader;
use crate::output::OutputFile;
use crate::util::text::{abridge_values, seconds};

use super::inspect::INSPECT;
use super::{LibraryBuild, REPLAY, SEEDS, cargo_options};
use crate::harness::text::{panic_help, push_field, shell_path, shell_word};
use crate::harness::{CommandError, Testbed};

/// A message has this many log lines of each host.
const LINES_PER_HOST: usize = 8;
/// The same for all hosts together.
const LOG_LINES_MAX: usize = 40;
/// A message lists this many of the latest faults.
const FAULTS_MAX: usize = 12;
/// A message lists the losses of this many of the latest power failures.
const POWER_FAILURES_MAX: usize = 4;
/// A longer list of thread switches would explain nothing.
const SWITCHES_PER_HOST: usize = 20;

/// The parts of the message about one failure. Each is empty or ends with a line break.
#[derive(Default)]
pub(super) struct FailureText {
    /// How the violation came about.
    pub(super) how: String,
    pub(super) steps: String,
    pub(super) faults: String,
    pub(super) losses: String,
    pub(super) switches: String,
    pub(super) log: String,
    /// The fields `replay`, `inspect`, `page` and `help`.
    pub(super) next_steps: String,
}

impl FailureText {
    /// Also writes the page or the trace of the failure.
    pub(super) fn new(
        testbed: &Testbed,
        library: LibraryBuild,
        path: &Path,
        report: &FailureReport,
    ) -> FailureText {
        let replay = test_command(&format!("{REPLAY}={}", shell_path(path)));
        let mut text = FailureText::default();
        push_field(&mut text.next_steps, "replay", &replay);
        let inspect = format!("{INSPECT}=--gdb {replay}");
        push_field(&mut text.next_steps, "inspect", &inspect);
        push_field(
            &mut text.next_steps,
            "",
            "or '--files DIR' to save the disks; RUST_LOG=debug with --nocapture logs",
        );
        if let Some(run) = explain_failure(testbed, report) {
            push_field(&mut text.how, "how", &run.explanation.how);
            text.steps = steps(&run);
            text.faults = latest_faults(&run.graph);
            text.losses = latest_losses(&run.graph);
            text.switches = remaining_switches(&run.graph);
            text.log = last_log_lines(&run.graph);
            let page = write_page_or_trace(library, path, TraceFile { replay, inspect, run });
            push_field(&mut text.next_steps, "page", &page.unwrap_or_else(|error| error.to_text()));
        }
        if env::var_os("RUST_BACKTRACE").is_none_or(|value| value == "0") {
            push_field(&mut text.next_steps, "help", panic_help(&report.failure));
        }
        text
    }
}

/// Describes a failure of a sweep over a scenario.
pub(super) fn describe(
    testbed: &Testbed,
    library: LibraryBuild,
    path: &Path,
    report: &FailureReport,
) -> String {
    let FailureText { how, steps, log, next_steps, .. } =
        FailureText::new(testbed, library, path, report);
    let (failure, seed) = (&report.failure, report.failure.seed);
    // The message of a checker begins with its name.
    let prefix = format!("{}: ", failure.property);
    let message = abridge_values(failure.message.strip_prefix(&prefix).unwrap_or(&failure.message));
    let mut text = format!("seed {seed} violates {prefix}{message}\n");
    text.extend([steps, log, how, next_steps]);
    let seeds = format!("{SEEDS}={seed}..{}", seed.saturating_add(1));
    push_field(&mut text, "retest", &test_command(&seeds));
    text
}

/// Returns `None` if the run has no trace, or does not fail in the same way again.
fn explain_failure(testbed: &Testbed, report: &FailureReport) -> Option<ExplainedRun> {
    if !report.is_cheap_to_explain() {
        return None;
    }
    let failure = &report.failure;
    let unit = testbed.prepare(&failure.scenario, &failure.protocol)?;
    let run = explain(testbed, &unit, failure.seed)?;
    run.output.record.reproduces(&failure.property).then_some(run)
}

/// Writes beside the failure file. Returns the path of the page, or the command that draws it.
fn write_page_or_trace(
    library: LibraryBuild,
    failure_path: &Path,
    trace: TraceFile,
) -> Result<String, CommandError> {
    let failure_path = OutputFile::in_typed_folder(failure_path);
    let page = failure_path.with_extension("html");
    if let Some(draw_page) = library.draw_page {
        page.write(draw_page(trace))?;
        return Ok(shell_path(&page));
    }
    let path = failure_path.with_extension("trace");
    path.write(trace.to_bytes())?;
    let page = shell_path(Path::new(page.file_name().unwrap_or_default()));
    Ok(format!("seedbed report {} --html {page}", shell_path(&path)))
}

fn steps(ExplainedRun { explanation, .. }: &ExplainedRun) -> String {
    let mut lines = Vec::new();
    for step in &explanation.steps {
        lines.push(format!("{} {}", seconds(step.time_ns), step.text));
    }
    section("key events", &lines)
}

fn latest_faults(graph: &EventGraph) -> String {
    let omitted = graph.faults.len().saturating_sub(FAULTS_MAX);
    let latest = graph.faults[omitted..].iter();
    let lines = latest.map(|fault| describe_fault(fault, graph.end_ns));
    section(if omitted == 0 { "faults" } else { "last faults" }, &lines.collect::<Vec<_>>())
}

/// The key events cannot follow a value through a program's files, so they miss a forgotten sync.
fn latest_losses(graph: &EventGraph) -> String {
    let mut lines = Vec::new();
    for event in &graph.events {
        if let Some(losses) = event.describe_losses() {
            let (time, host) = (seconds(event.time_ns), &graph.lanes[event.lane].name);
            lines.push(format!("{time} on {host}, {losses}"));
        }
    }
    let omitted = lines.len().saturating_sub(POWER_FAILURES_MAX);
    section("changes that were not synced", &lines[omitted..])
}

/// The switches that shrinking has left. It cannot remove those within a real program.
fn remaining_switches(graph: &EventGraph) -> String {
    let mut all = Vec::new();
    for lane in &graph.lanes {
        let mut lines = Vec::new();
        for event in lane.events.iter().map(|index| &graph.events[*index]) {
            let start = format!("{} {}", seconds(event.time_ns), lane.name);
            lines.extend(event.stalls.iter().map(|text| format!("{start} {text}")));
        }
        if lines.len() > SWITCHES_PER_HOST {
            lines = vec![format!("{} has {}; the page shows them", lane.name, lines.len())];
        }
        all.extend(lines);
    }
    section("thread switches", &all)
}

fn describe_fault(fault: &FaultSpan, end_ns: u64) -> String {
    let FaultSpan { from_ns, until_ns, ref text, .. } = *fault;
    let line = format!("{} {text}", seconds(from_ns));
    let has_ended = from_ns < until_ns && until_ns < end_ns;
    if has_ended && !text.ends_with(&format!(" for {}", Nanos(until_ns - from_ns).approximate())) {
        return format!("{line}, ended at {}", seconds(until_ns));
    }
    line
}

/// A talkative host must not displace the lines of the others.
fn last_log_lines(graph: &EventGraph) -> String {
    let mut counts: BTreeMap<usize, usize> = BTreeMap::new();
    let mut lines = Vec::new();
    for event in graph.events.iter().rev() {
        for line in event.log.iter().rev() {
            let count = counts.entry(event.lane).or_default();
            *count += 1;
            if *count <= LINES_PER_HOST && lines.len() < LOG_LINES_MAX {
                let (time, host) = (seconds(event.time_ns), &graph.lanes[event.lane].name);
                lines.push(format!("{time} {host} {}: {}", line.level, line.text));
            }
        }
    }
    lines.reverse();
    section("last log lines", &lines)
}

fn section(title: &str, lines: &[String]) -> String {
    if lines.is_empty() { String::new() } else { format!("{title}:\n  {}\n\n", lines.join("\n  ")) }
}

/// The test harness gives each test's thread the name of the test.
#[expect(clippy::disallowed_methods, reason = "it only names files; no run sees it")]
pub(super) fn test_name() -> String {
    std::thread::current().name().unwrap_or("test").to_owned()
}

/// The command that runs only this test, with a variable.
fn test_command(assignment: &str) -> String {
    let is_ignored = env::args().any(|word| word == "--ignored" || word == "--include-ignored");
    let ignored = if is_ignored { " --include-ignored" } else { "" };
    let name = shell_word(&test_name());
    let mut command = cargo_test();
    let package = env::var("CARGO_PKG_NAME").unwrap_or_default();
    for word in cargo_options::of_parent(&package).unwrap_or_default() {
        command += &format!(" {}", shell_word(&word));
    }
    format!("{assignment} {command}{} -- --exact {name}{ignored}", target_option())
}

/// Selects this executable if it belongs to a file in `tests/`. Without the option, cargo looks for
/// the test in all targets of the package.
fn target_option() -> String {
    let program = env::current_exe().unwrap_or_default();
    let file = program.file_stem().unwrap_or_default().to_string_lossy();
    let Some((name, _hash)) = file.rsplit_once('-') else { return String::new() };
    // The unit tests of a library could have the same name.
    if env::var("CARGO_PKG_NAME").is_ok_and(|package| package.replace('-', "_") == name) {
        return String::new();
    }
    let exists = |name: &String| {
        [".rs", "/main.rs"].iter().any(|end| Path::new(&format!("tests/{name}{end}")).exists())
    };
    let target = [name.to_owned(), name.replace('_', "-")].into_iter().find(exists);
    target.map(|name| format!(" --test {name}")).unwrap_or_default()
}

/// A cargo command that selects this test's package and profile, to avoid a rebuild.
fn cargo_test() -> String {
    let package = env::var("CARGO_PKG_NAME").map(|name| format!(" -p {name}")).unwrap_or_default();
    let profile = profile_folder().map(|folder| profile_option(&folder)).unwrap_or_default();
    format!("cargo test{package}{profile}")
}

/// The option, after a space, that makes cargo build in `folder`. The default profile needs none.
fn profile_option(folder: &Path) -> String {
    match folder.file_name().and_then(|name| name.to_str()) {
        None | Some("debug") => String::new(),
        Some("release") => " --release".to_owned(),
        Some(profile) => format!(" --profile {profile}"),
    }
}

/// The folder of this test's profile, such as `target/debug`. Cargo puts the executable into
/// `build/PACKAGE/HASH/out` below it. `None` if the executable has been moved.
pub(super) fn profile_folder() -> Option<PathBuf> {
    let program = env::current_exe().ok()?;
    let build = program.ancestors().nth(4).filter(|folder| folder.ends_with("build"))?;
    Some(build.parent()?.to_owned())
}

/// Cargo does not promise its layout, and has changed it before.
#[test]
fn a_test_finds_the_folder_of_its_profile() {
    assert!(profile_folder().is_some(), "{:?}", env::current_exe());
}

#[test]
fn a_replay_keeps_the_profile_of_the_test() {
    assert_eq!(profile_option(Path::new("target/debug")), "");
    assert_eq!(profile_option(Path::new("target/release")), " --release");
    assert_eq!(profile_option(Path::new("target/fast")), " --profile fast");
}
