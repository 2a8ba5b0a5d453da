//! `run`: one run of a scenario.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use clap::Args;
use seedbed_scenarios::format::Nanos;
use seedbed_scenarios::load::Runner;
use seedbed_scenarios::load::Unit;
use seedbed_scenarios::run::{
    Interrupt, RUN_PANICKED, RunOptions, RunOutput, RunRecord, SeriesOptions, TraceLevel, Verdict,
};
use seedbed_scenarios::sweep::{trace_failure, write_failure};
use seedbed_scenarios::util::canonical;
use seedbed_scenarios::util::text::format_measure;
use seedbed_sim::{NODE_PANICKED, VecMap};
use serde_json::json;

use super::crash_points::CrashPointArgs;
use crate::files::write_file;
use crate::pages::write_pages;
use crate::selection::{ScenarioOverrides, Selection};
use crate::signals::{self, STOP};
use crate::text::{
    describe_generated, failure_block, glossary_hint, indented, push_field, seconds,
};
use crate::{CommandError, Console, Exit, Format, Testbed};

/// The arguments of `run`.
#[derive(Debug, Args)]
pub struct RunArgs {
    /// A scenario file, or a built-in name such as `raft/quickstart`.
    #[arg(required_unless_present = "protocol")]
    scenario: Option<PathBuf>,
    /// The seed. Defaults to the scenario's `default_seed`, or 0.
    #[arg(long)]
    seed: Option<u64>,
    #[command(flatten)]
    pub(super) overrides: ScenarioOverrides,
    /// Ends the run at this virtual time: `3.2s`.
    #[arg(long, value_name = "TIME", value_parser = Nanos::parse)]
    until: Option<Nanos>,
    /// Shows a host's state at the end of the run.
    #[arg(long, value_name = "HOST")]
    show: Vec<String>,
    /// Continues after the first violation.
    #[arg(long)]
    keep_going: bool,
    /// Adds time series to the output of --format json.
    #[arg(long)]
    series: bool,
    /// The bin width for --series: `100ms`.
    #[arg(long, value_name = "TIME", value_parser = Nanos::parse, requires = "series")]
    bin: Option<Nanos>,
    /// Writes every event to this file, as JSON Lines.
    #[arg(long, value_name = "FILE")]
    trace: Option<PathBuf>,
    /// Adds the system calls of external programs to the trace.
    #[arg(long, requires = "trace")]
    calls: bool,
    /// Writes the history of client operations to this file, as JSON Lines.
    #[arg(long, value_name = "FILE")]
    history: Option<PathBuf>,
    /// Writes run.json, trace.jsonl, history.jsonl, failures/ and the run's output files to this
    /// folder.
    #[arg(long = "out", alias = "output", value_name = "DIR")]
    output: Option<PathBuf>,
    #[command(flatten)]
    crash_points: CrashPointArgs,
}

impl RunArgs {
    pub(super) fn execute(
        &self,
        testbed: &Testbed,
        console: &Console,
    ) -> Result<Exit, CommandError> {
        if self.series && console.format != Format::Json {
            return Err(CommandError::new(Exit::CommandLine, "--series needs --format json"));
        }
        let Selection { paths, settings } = self.overrides.select(self.scenario.as_slice());
        let templates = testbed.load_units(console, &paths[0], &settings)?;
        let units: Vec<Unit> =
            templates.iter().map(|unit| unit.for_seed(self.seed_of(unit))).collect();
        self.check_shown(&units)?;
        signals::catch_ctrl_c().map_err(CommandError::disk(Path::new("signal handlers")))?;
        let mut exit = Exit::Success;
        for (template, unit) in templates.iter().zip(&units) {
            if template.scenario.template.is_some() {
                console.print_aside(&describe_generated(&unit.json));
            }
            exit = exit.or(if self.crash_points.is_requested {
                self.crash_points.execute(testbed, console, unit, self.seed_of(unit))?
            } else {
                self.run_unit(testbed, console, unit, units.len() > 1)?
            });
        }
        Ok(exit)
    }

    fn seed_of(&self, unit: &Unit) -> u64 {
        self.seed.or(unit.scenario.default_seed).unwrap_or(0)
    }

    fn check_shown(&self, units: &[Unit]) -> Result<(), CommandError> {
        let Some(Unit { scenario, .. }) = units.first() else { return Ok(()) };
        let members = scenario.nodes.hosts().into_iter().map(|host| host.number);
        let numbers = members.chain(scenario.spare_hosts());
        let hosts: Vec<String> = numbers.map(|number| format!("n{number}")).collect();
        let unknown = self.show.iter().find(|name| !hosts.contains(name));
        let ends = hosts.first().zip(hosts.last());
        let Some((name, (first, last))) = unknown.zip(ends) else { return Ok(()) };
        let message = format!("--show {name}: unknown host; use {first} to {last}");
        Err(CommandError::new(Exit::CommandLine, message))
    }

    /// Runs one protocol. If the scenario has several, output paths include the protocol name.
    fn run_unit(
        &self,
        testbed: &Testbed,
        console: &Console,
        unit: &Unit,
        is_one_of_several: bool,
    ) -> Result<Exit, CommandError> {
        let folder = self.output.as_ref().map(|folder| match is_one_of_several {
            true => folder.join(&unit.protocol),
            false => folder.clone(),
        });
        let place = |named: &Option<PathBuf>, name: &str| match named {
            Some(path) if is_one_of_several => Some(with_protocol(path, &unit.protocol)),
            Some(path) => Some(path.clone()),
            None => folder.as_ref().map(|folder| folder.join(name)),
        };
        let trace = place(&self.trace, "trace.jsonl");
        let history = place(&self.history, "history.jsonl");
        let bin_ns = self.bin.map(|bin| bin.0);
        let options = RunOptions {
            trace: if trace.is_some() { TraceLevel::Full } else { TraceLevel::Off },
            states: if trace.is_some() { 0..u64::MAX } else { 0..0 },
            omitted: 0..0,
            calls: self.calls,
            keep_going: self.keep_going,
            until_ns: self.until.map(|until| until.0),
            history: history.is_some(),
            series: self.series.then_some(SeriesOptions { bin_ns }),
            show: self.show.clone(),
            files: folder.is_some(),
            interrupt: Some(Interrupt(Arc::new(|| STOP.load(Ordering::Relaxed)))),
        };
        let output = testbed.run(unit, self.seed_of(unit), &options);
        let record = &output.record;
        if let (Some(path), Some(recording)) = (trace, &output.recording) {
            write_file(&path, recording.to_json_lines().as_bytes())?;
        }
        if let (Some(path), Some(history)) = (history, &output.history) {
            write_file(&path, history.as_bytes())?;
        }
        if let Some(folder) = &folder {
            let line = format!("{}\n", canonical::line(&json!(record)));
            write_file(&folder.join("run.json"), line.as_bytes())?;
            for (name, bytes) in &output.files {
                write_file(&folder.join(name), bytes)?;
            }
        }
        let mut exit =
            if record.is_interrupted() { Exit::Interrupted } else { exit_of(record.verdict) };
        let mut kept = None;
        if record.verdict == Verdict::Fail {
            let failures = folder.unwrap_or_default().join("failures");
            let (again, report) = trace_failure(testbed, unit, record.seed, &testbed.build()?);
            exit = exit.or(compare_runs(console, &options, record, &again.record));
            // A failure that occurs only with the options of this command gets no file.
            if again.record.verdict == Verdict::Fail {
                let path = write_failure(&failures, &unit.file_stem, &report.failure)
                    .map_err(|error| CommandError::new(Exit::Internal, error))?;
                kept = Some((path, report));
            }
        }
        let mut text = match &kept {
            Some((path, report)) => failure_block(console, report, &unit.scenario.name, None, path),
            None => describe_verdict(console, record),
        };
        if is_one_of_several {
            push_field(&mut text, "protocol", &unit.protocol);
        }
        console.print_result(|| json!(record), || text + &details(&output));
        for (host, state) in &output.shown {
            let text = match state.is_null() {
                true => format!("{host} is down, or has not booted yet\n"),
                false => format!("{host}: {state:#}\n"),
            };
            console.print_aside(&text);
        }
        console.conclude(conclusion(record, is_one_of_several));
        // The page takes several more runs, so the verdict comes first.
        if let Some((path, report)) = &kept {
            write_pages(testbed, console, &[(path, report)], 1);
        }
        Ok(exit)
    }
}

/// Reports a difference between a failing run with `options`, and a second run without them.
fn compare_runs(
    console: &Console,
    options: &RunOptions,
    first: &RunRecord,
    second: &RunRecord,
) -> Exit {
    let is_same_run = options.until_ns.is_none() && !options.keep_going;
    if !is_same_run || first.digest == second.digest {
        return Exit::Success;
    }
    // Only the first run formats messages, states and histories, and that code can panic.
    let has_panicked = first.violates(RUN_PANICKED) || first.violates(NODE_PANICKED);
    let has_output =
        options.trace != TraceLevel::Off || options.history || !options.show.is_empty();
    if has_panicked && has_output {
        console.print_stderr(&format!(
            "error: the run panics only with --trace, --history, --out or --show; check the \
             protocol's `Display`, `Debug` and `Serialize` code: {}\n",
            first.message.as_deref().unwrap_or_default()
        ));
        return Exit::Violated;
    }
    console.print_stderr("error: non-deterministic: a second run gave a different digest\n");
    Exit::Nondeterministic
}

/// Describes a run for the last line of the output.
fn conclusion(record: &RunRecord, is_one_of_several: bool) -> String {
    let name = if is_one_of_several { &record.protocol } else { &record.scenario };
    let run = format!("{name} seed {}", record.seed);
    match (record.verdict, &record.property) {
        (Verdict::Pass, _) if is_one_of_several => format!("{run} passes"),
        (Verdict::Pass, _) => run,
        (Verdict::Fail, Some(property)) => format!("{run} violates {property}"),
        (Verdict::Fail, None) => format!("{run} fails"),
        (Verdict::Unknown, _) => format!("{run} has an unknown result"),
        (Verdict::Vacuous, _) => format!("{run} is vacuous"),
    }
}

/// The exit code for a verdict.
pub fn exit_of(verdict: Verdict) -> Exit {
    match verdict {
        Verdict::Pass => Exit::Success,
        Verdict::Unknown | Verdict::Vacuous => Exit::Unproven,
        Verdict::Fail => Exit::Violated,
    }
}

/// Adds the protocol to a file name: `trace.jsonl` becomes `trace-raft.jsonl`.
fn with_protocol(path: &Path, protocol: &str) -> PathBuf {
    let stem = path.file_stem().unwrap_or_default().to_string_lossy();
    let ending = path.extension().map(|ending| format!(".{}", ending.to_string_lossy()));
    path.with_file_name(format!("{stem}-{protocol}{}", ending.unwrap_or_default()))
}

/// The headline for a run that has no failure file.
fn describe_verdict(console: &Console, record: &RunRecord) -> String {
    let (verdict, time) = (console.verdict(record.verdict), seconds(record.virtual_time_ns));
    let property = record.property.as_ref().map(|property| format!("   {property}"));
    let (property, message) = (property.unwrap_or_default(), record.message.as_deref());
    let RunRecord { scenario, seed, events, .. } = record;
    let headline =
        format!("{verdict} {scenario} seed {seed}{property}   t={time}  {events} events\n");
    headline
        + &indented(message.unwrap_or_default(), 5)
        + &glossary_hint(record.verdict == Verdict::Vacuous)
}

fn pairs<T: Copy>(numbers: &VecMap<String, T>, show: fn(&str, T) -> String) -> String {
    let pairs = numbers.iter().map(|(name, number)| show(name, *number));
    pairs.collect::<Vec<String>>().join(", ")
}

/// Omits the suffix `_ns`, because a duration is shown with its own unit.
fn describe_measure(name: &str, value: f64) -> String {
    format!("{} {}", name.strip_suffix("_ns").unwrap_or(name), format_measure(name, value))
}

fn details(output: &RunOutput) -> String {
    let record = &output.record;
    let mut text = String::new();
    let mut line = |name: &str, content: String| push_field(&mut text, name, &content);
    line("also", record.also.join(", "));
    line("digest", record.digest.clone());
    let reached = record.milestones.iter().map(|(name, time)| format!("{name} {}", seconds(*time)));
    line("milestones", reached.collect::<Vec<String>>().join(", "));
    let messages = &record.messages;
    let (sent, delivered) = (messages.sent, messages.delivered);
    let lost = messages.lost + messages.cut + messages.queue_dropped;
    let mut counts = format!("{sent} sent, {delivered} delivered, {lost} lost or cut");
    if messages.host_down > 0 {
        counts += &format!(", {} to a host that was down", messages.host_down);
    }
    line("messages", counts);
    let operations = &record.operations;
    let (ok, fail, info) = (operations.ok, operations.fail, operations.info);
    if ok + fail + info > 0 {
        line("operations", format!("{ok} ok, {fail} fail, {info} info"));
    }
    line("faults", pairs(&record.faults, |name, count| format!("{name} {count}")));
    line("swarm off", record.swarm_off.join(", "));
    if record.verdict != Verdict::Fail {
        line("refused", record.refused_calls.join(", "));
    }
    line("measures", pairs(&record.measures, describe_measure));
    line("latency", output.backlog.clone().unwrap_or_default());
    for (warning, message) in &record.warnings {
        line("warning", format!("{warning}: {message}"));
    }
    for drawn in output.drawn.iter() {
        line("random", drawn.clone());
    }
    for (index, text) in output.searched.iter().enumerate() {
        line(if index == 0 { "search" } else { "" }, text.clone());
    }
    text
}
