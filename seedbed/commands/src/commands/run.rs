//! `run`: one run of a scenario.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use clap::Args;
use seedbed_scenarios::failure::{Failure, FailureReport};
use seedbed_scenarios::format::{FileKind, Nanos, Scenario};
use seedbed_scenarios::load::Runner;
use seedbed_scenarios::run::{
    Interrupt, RUN_PANICKED, RunOptions, RunOutput, RunRecord, TraceLevel, Verdict,
};
use seedbed_scenarios::sweep::{Description, trace_failure, unclaimed_path, write_failure};
use seedbed_scenarios::util::canonical;
use seedbed_sim::control::NODE_PANICKED;
use serde_json::json;

use super::crash_points::CrashPointArgs;
use super::run_text;
use crate::files::write_file;
use crate::flags::{
    DESTINATIONS, NamedRun, OUTPUT, OneRunArgs, OutputFlags, SeriesFlags, TraceFlags, VerboseFlag,
    with_note,
};
use crate::pages::{draw_pages, has_outline, save_pages, write_outline, write_pages};
use crate::signals::{self, STOP};
use crate::text::{
    conclude_with_defaults, describe_defaults, describe_generated, failure_block, permissions,
    push_field, push_wrapped, shell_path,
};
use crate::{CommandError, Console, Exit, Format, Testbed, filters};

/// The arguments of `run`.
#[derive(Debug, Args)]
#[command(mut_arg("series", with_note("Needs --format json")))]
#[command(mut_arg(
    "out",
    with_note(
        "PATH is a folder for run.json, run.html, the timeline, trace.jsonl, history.jsonl, \
         failures/ and the output files"
    )
))]
pub struct RunArgs {
    #[command(flatten)]
    pub(super) run: OneRunArgs,
    /// Ends the run at this virtual time: `3.2s`.
    #[arg(long, value_name = "TIME", value_parser = Nanos::parse)]
    until: Option<Nanos>,
    /// Shows a host's state at the end of the run.
    #[arg(long, value_name = "HOST")]
    show: Vec<String>,
    /// Continues after the first violation.
    #[arg(long)]
    keep_going: bool,
    #[command(flatten)]
    verbose: VerboseFlag,
    #[command(flatten)]
    output: OutputFlags,
    #[command(flatten)]
    trace: TraceFlags,
    /// Writes the history of client operations to this file, as JSON Lines.
    #[arg(long, value_name = "FILE", group = DESTINATIONS, help_heading = OUTPUT)]
    history: Option<PathBuf>,
    #[command(flatten)]
    series: SeriesFlags,
    #[command(flatten)]
    crash_points: CrashPointArgs,
}

/// The places to which the run of one protocol writes.
struct RunFiles {
    folder: Option<PathBuf>,
    trace: Option<PathBuf>,
    history: Option<PathBuf>,
}

impl RunArgs {
    pub(super) fn execute(
        &self,
        testbed: &Testbed,
        console: &Console,
    ) -> Result<Exit, CommandError> {
        self.verbose.check(console)?;
        if self.series.is_requested && console.format != Format::Json {
            return Err(CommandError::usage("--series needs --format json"));
        }
        let runs = self.run.load_all(testbed, console, FileKind::Scenario)?;
        let has_several = runs.len() > 1;
        if let Some(folder) = &self.output.out {
            self.output.claim_folder(folder)?;
        }
        for run in &runs {
            self.check_shown(&run.unit.scenario)?;
            let RunFiles { trace, history, .. } = self.files_of(run, has_several);
            self.output.claim_files(trace.iter().chain(&history))?;
        }
        signals::catch_ctrl_c().map_err(CommandError::disk(Path::new("signal handlers")))?;
        let mut exit = Exit::Success;
        for run in &runs {
            if run.is_generated && self.verbose.is_set {
                console.print(&describe_generated(&run.unit.json));
            }
            exit = exit.or(if self.crash_points.is_requested {
                self.crash_points.execute(testbed, console, &run.unit, run.seed)?
            } else {
                self.run_one(testbed, console, run, has_several)?
            });
        }
        conclude_with_defaults(console, std::slice::from_ref(&runs[0].unit));
        Ok(exit)
    }

    fn check_shown(&self, scenario: &Scenario) -> Result<(), CommandError> {
        let members = scenario.nodes.hosts().into_iter().map(|host| host.number);
        let numbers = members.chain(scenario.spare_hosts());
        let hosts: Vec<String> = numbers.map(|number| format!("n{number}")).collect();
        let unknown = self.show.iter().find(|name| !hosts.contains(name));
        let ends = hosts.first().zip(hosts.last());
        let Some((name, (first, last))) = unknown.zip(ends) else { return Ok(()) };
        let message = format!("--show {name}: unknown host; use {first} to {last}");
        Err(CommandError::usage(message))
    }

    /// If the scenario has several protocols, each path includes the name of the protocol.
    fn files_of(&self, run: &NamedRun, is_one_of_several: bool) -> RunFiles {
        let protocol = &run.unit.protocol;
        let folder = self.output.out.as_ref().map(|folder| match is_one_of_several {
            true => folder.join(protocol),
            false => folder.clone(),
        });
        let place = |named: &Option<PathBuf>, name: &str| match named {
            Some(path) if is_one_of_several => Some(with_protocol(path, protocol)),
            Some(path) => Some(path.clone()),
            None => folder.as_ref().map(|folder| folder.join(name)),
        };
        let trace = place(&self.trace.file, "trace.jsonl");
        let history = place(&self.history, "history.jsonl");
        RunFiles { folder, trace, history }
    }

    fn options(&self, RunFiles { folder, trace, history }: &RunFiles) -> RunOptions {
        RunOptions {
            checks_growing_history: false,
            trace: if trace.is_some() { TraceLevel::Full } else { TraceLevel::Off },
            states: if trace.is_some() { 0..u64::MAX } else { 0..0 },
            omitted: 0..0,
            expected_events: 0,
            calls: self.trace.calls,
            keep_going: self.keep_going,
            until_ns: self.until.map(|until| until.0),
            history: history.is_some(),
            series: self.series.options(),
            show: self.show.clone(),
            files: folder.is_some(),
            interrupt: Some(Interrupt(Arc::new(|| STOP.load(Ordering::Relaxed)))),
            constructor: None,
        }
    }

    fn next_command(
        &self,
        testbed: &Testbed,
        console: &Console,
        run: &NamedRun,
        kept: Option<&(PathBuf, FailureReport)>,
        exit: Exit,
    ) -> String {
        match kept {
            Some((path, report)) => {
                format!(
                    "{} explain {}{}",
                    console.program,
                    shell_path(path),
                    permissions(&report.failure)
                )
            }
            // One passing run does not prove a fix, and `replay` tries other seeds.
            None if run.stored.is_some() => self.run.suggest(testbed, console, "replay"),
            None if exit == Exit::Success => self.run.suggest(testbed, console, "sweep"),
            // The message of an unknown or vacuous run says what to change.
            None => String::new(),
        }
    }

    /// Runs one protocol, and prints its result. The files come later, so that an error in writing
    /// them cannot hide the result.
    fn run_one(
        &self,
        testbed: &Testbed,
        console: &Console,
        run: &NamedRun,
        is_one_of_several: bool,
    ) -> Result<Exit, CommandError> {
        let files = self.files_of(run, is_one_of_several);
        let options = self.options(&files);
        let output = testbed.run(&run.unit, run.seed, &options);
        let record = &output.record;
        filters::reject_failed(record)?;
        let mut exit =
            if record.is_interrupted() { Exit::Interrupted } else { exit_of(record.verdict) };
        let mut kept = None;
        if record.is_kept() {
            let (again, report) = trace_failure(testbed, &run.unit, run.seed, &testbed.build()?);
            exit = exit.or(compare_runs(console, &options, record, &again.record));
            // A failure that occurs only with the options of this command gets no file.
            if again.record.is_kept() {
                kept = Some((files.failure_path(run, &report.failure), report));
            }
        }

        // The page takes more runs, so the verdict comes first unless it quotes a program's log.
        let failures = Vec::from_iter(kept.iter().map(|(path, report)| (path.as_path(), report)));
        let needs_log = !output.programs.is_empty();
        let early_pages = needs_log.then(|| draw_pages(testbed, console, &failures, 1));
        let mut text = match &kept {
            Some((path, report)) => failure_block(console, report, &record.scenario, None, path),
            None => run_text::headline(console, record),
        };
        if is_one_of_several {
            push_field(&mut text, "protocol", &run.unit.protocol);
        }
        text += &describe_defaults(&Description::of(&[&run.unit], &[]));
        text += &run_text::facts(&output, self.verbose.is_set);
        if let Some(stored) = &run.stored
            && is_plain(&options)
            && stored.failure.digest != record.digest
        {
            push_field(&mut text, "warning", "this run differs from the one in the failure file");
        }
        console.print_result(|| json!(record), || text);
        console.conclude(run_text::conclusion(record, is_one_of_several));

        // A failure file that has named this run stays as it is.
        if let Some((path, report)) = &kept
            && run
                .stored
                .as_ref()
                .is_none_or(|stored| stored.path != *path || files.folder.is_some())
        {
            write_failure(path, &report.failure)
                .map_err(|error| CommandError::new(Exit::Internal, error))?;
        }
        let mut written = files.write(&output)?;
        let page = files.prepare_page(&output);
        if let Some(page) = &page {
            written.extend([shell_path(page), shell_path(&page.with_file_name("timeline.svg"))]);
        }
        let next = self.next_command(testbed, console, run, kept.as_ref(), exit);
        self.print_next_steps(console, run, &written, &next);
        console.print_aside(&run_text::shown_states(&output));
        match early_pages {
            Some(pages) => save_pages(console, pages),
            None => write_pages(testbed, console, &failures, 1),
        }
        if let Some(page) = page {
            write_outline(testbed, &page, &run.unit, output, options.until_ns)?;
        }
        Ok(exit)
    }

    fn print_next_steps(&self, console: &Console, run: &NamedRun, written: &[String], next: &str) {
        let mut text = String::new();
        push_wrapped(&mut text, "wrote", &written.join(", "));
        push_field(&mut text, "next", next);
        if !self.verbose.is_set {
            push_field(&mut text, "details", run_text::verbose_hint(run.is_generated));
        }
        if console.format == Format::Human {
            console.print(&text);
        }
    }
}

impl RunFiles {
    /// Writes the files, and returns their paths. A folder of output files counts once.
    fn write(&self, output: &RunOutput) -> Result<Vec<String>, CommandError> {
        let mut written = BTreeSet::new();
        if let (Some(path), Some(recording)) = (&self.trace, &output.recording) {
            write_file(path, recording.to_json_lines().as_bytes())?;
            written.insert(path.clone());
        }
        if let (Some(path), Some(history)) = (&self.history, &output.history) {
            write_file(path, history.as_bytes())?;
            written.insert(path.clone());
        }
        if let Some(folder) = &self.folder {
            let path = folder.join("run.json");
            write_file(&path, format!("{}\n", canonical::line(&json!(output.record))).as_bytes())?;
            written.insert(path);
            for (name, bytes) in &output.files {
                write_file(&folder.join(name), bytes)?;
                written.insert(folder.join(name.split_inclusive('/').next().unwrap_or(name)));
            }
        }
        Ok(written.iter().map(|path| shell_path(path)).collect())
    }

    /// The file for the page of a run without a violation. Removes the page of an earlier run,
    /// because its verdict is stale.
    fn prepare_page(&self, output: &RunOutput) -> Option<PathBuf> {
        let file = self.folder.as_ref()?.join("run.html");
        for name in ["run.html", "timeline.svg", "timeline.png", "timeline.csv"] {
            let _ = std::fs::remove_file(file.with_file_name(name));
        }
        (!output.record.is_kept() && has_outline(output)).then_some(file)
    }

    /// The file for this failure. Without `--out`, another failure never replaces the file that
    /// named the run.
    fn failure_path(&self, run: &NamedRun, failure: &Failure) -> PathBuf {
        let stem = match run.stored.as_ref().filter(|_| self.folder.is_none()) {
            Some(stored) if stored.failure.digest == failure.digest => {
                return stored.path.clone();
            }
            Some(stored) => {
                format!("{}-again", stored.path.file_stem().unwrap_or_default().display())
            }
            None => run.unit.file_stem.clone(),
        };
        unclaimed_path(&self.folder.clone().unwrap_or_default().join("failures"), &stem, failure)
    }
}

/// Whether these options leave the events of a run as they are.
fn is_plain(options: &RunOptions) -> bool {
    options.until_ns.is_none() && !options.keep_going
}

/// Reports a difference between a failing run with `options`, and a second run without them.
fn compare_runs(
    console: &Console,
    options: &RunOptions,
    first: &RunRecord,
    second: &RunRecord,
) -> Exit {
    if !is_plain(options) || first.digest == second.digest {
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
