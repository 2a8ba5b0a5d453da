//! `shrink`: finds the smallest scenario that still fails the same way.

use std::fs;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::Duration;

use clap::Args;
use indicatif::ProgressBar;
use seedbed_reports::align_columns;
use seedbed_scenarios::OutputFile;
use seedbed_scenarios::failure::Failure;
use seedbed_scenarios::failure::shrink::{
    Case, Extent, ShrinkOptions, ShrinkOutcome, ShrinkProgress, shrink, text_of,
};
use seedbed_scenarios::format::read_regular;
use seedbed_scenarios::load::Runner;
use seedbed_scenarios::run::RunOptions;
use seedbed_scenarios::util::text::count_of;
use serde_json::json;

use crate::flags::test_failure::TestErrand;
use crate::flags::{JobsFlag, OneRunArgs, OutputFlags, StoredFailure, TimeLimitFlag, with_note};
use crate::pages::{ShrunkRun, write_page};
use crate::pasteable::permissions;
use crate::progress::new_bar;
use crate::signals::{self, STOP};
use crate::text::{describe_other_result, shell_path};
use crate::{CommandError, Console, Exit, Testbed};

const DEFAULT_TIME_LIMIT: Duration = Duration::from_secs(60);
/// A run of external programs takes seconds.
const TIME_LIMIT_OF_PROGRAMS: Duration = Duration::from_secs(300);
/// Longer `params` would hide the faults in the terminal.
const PARAMS_LINES_MAX: usize = 20;

/// The arguments of `shrink`.
#[derive(Debug, Args)]
#[command(mut_arg(
    "for",
    with_note("Defaults to 60s, or 5min for external programs. Repeat the command to resume")
))]
#[command(mut_arg(
    "out",
    with_note(
        "PATH is the file for the shrunk scenario. By default, it overwrites FAILURE.shrunk.json"
    )
))]
pub struct ShrinkArgs {
    #[command(flatten)]
    pub(super) run: OneRunArgs,
    #[command(flatten)]
    time_limit: TimeLimitFlag,
    #[command(flatten)]
    jobs: JobsFlag,
    #[command(flatten)]
    output: OutputFlags,
}

impl ShrinkArgs {
    fn claim_output(&self) -> Result<(), CommandError> {
        let Some(out) = self.output.out.as_ref().filter(|out| !is_unfinished(out)) else {
            return Ok(());
        };
        self.output.claim_files([out])?;
        // Each step renames a new file to this name, which would replace a link, pipe or device.
        if fs::symlink_metadata(out).is_ok_and(|old| !old.is_file()) {
            return Err(CommandError::usage(format!("`{}` must be a regular file", out.display())));
        }
        Ok(())
    }

    fn options(&self, failure: &Failure) -> ShrinkOptions<'static> {
        let default =
            if failure.external.is_some() { TIME_LIMIT_OF_PROGRAMS } else { DEFAULT_TIME_LIMIT };
        let seconds = self.time_limit.get().unwrap_or(default).as_secs_f64();
        ShrinkOptions { seconds, runs: u64::MAX, jobs: self.jobs.get(), stop: Some(&STOP) }
    }

    pub fn execute(&self, testbed: &Testbed, console: &Console) -> Result<Exit, CommandError> {
        self.run.refer_to_test(testbed, TestErrand::Shrink)?;
        let run = self.run.load(testbed, console)?;
        self.claim_output()?;
        let (unit, is_new) = (run.unit.clone(), run.stored.is_none());
        let StoredFailure { path, failure } = run.into_failure(testbed, console)?;
        let output = self.output.out.clone().unwrap_or_else(|| path.with_extension("shrunk.json"));
        let options = self.options(&failure);
        // Save the progress after every step, so that `shrink` can resume if it is killed.
        let progress = output.with_extension("progress");
        let from = ShrunkRun::read(&progress, &failure, &testbed.runner.catalog)
            .map(|run| (run.scenario, run.seed));
        let save = |path: &Path, case: &Case| {
            let file = self.output.out.as_ref().map(|file| file.display().to_string());
            let of = failure.digest;
            let run = ShrunkRun { of, scenario: case.scenario.clone(), seed: case.seed, file };
            write(path, &run.to_text())
        };
        if from.is_some() {
            console.print_stderr(&format!("resuming from {}\n", output.display()));
        } else {
            // The unfinished work there may be that of another failure.
            self.output.claim_files(&self.output.out)?;
        }
        signals::catch().map_err(CommandError::disk(Path::new("signal handlers")))?;
        let (mut written, mut display) = (Ok(()), ProgressDisplay::new(console));
        let mut watch = |state: ShrinkProgress<'_>| {
            if let Some(case) = state.result {
                written =
                    write(&output, &text_of(&case.scenario)).and_then(|()| save(&progress, case));
            }
            display.show(state);
        };
        let shrunk = shrink(&testbed.runner, &failure, from, options, &mut watch);
        drop(display);
        let Some(shrunk) = shrunk else {
            let (name, property) = (path.display(), &failure.property);
            let record = testbed.run(&unit, failure.seed, &RunOptions::default()).record;
            let result = describe_other_result(&record);
            console.print(&format!(
                "nothing to shrink: {name} does not reproduce {property}\n{result}\n"
            ));
            return Ok(Exit::Unknown);
        };
        written?;
        write(&output, &text_of(&shrunk.after.scenario))?;
        if shrunk.is_done {
            // Ignore errors, because the file does not exist if shrinking made no progress.
            let _ = fs::remove_file(&progress);
        } else {
            save(&progress, &shrunk.after)?;
        }
        let to_json = || {
            json!({
                "scenario": shrunk.after.scenario, "seed": shrunk.after.seed,
                "before": shrunk.before.extent(), "after": shrunk.after.extent(),
                "runs": shrunk.runs, "done": shrunk.is_done,
            })
        };
        console
            .print_result(to_json, || describe(&shrunk, &output, &permissions(&failure), console));

        // The page takes more runs, so it follows the result.
        let (page, is_interrupted) = (path.with_extension("html"), STOP.load(Ordering::Relaxed));
        let drawn = save(&ShrunkRun::beside(&path), &shrunk.after).and_then(|()| {
            if (is_new || page.exists()) && !is_interrupted {
                write_page(testbed, console, &path, &failure)?;
                console.print_stderr(&format!("{} now shows the shrunk run\n", page.display()));
            }
            Ok(())
        });
        // This error is not fatal. The failure's folder may be read-only, and the shrunk scenario
        // is already saved.
        let _ = drawn.map_err(|error| console.report(error));
        Ok(if is_interrupted { Exit::Interrupted } else { Exit::Success })
    }
}

/// Shows the progress on stderr: one changing line on a terminal, and in a log one line for each
/// smaller scenario.
struct ProgressDisplay<'a> {
    console: &'a Console,
    bar: ProgressBar,
    /// The lines and the faults of the last scenario in the log.
    logged: (usize, u64),
}

impl<'a> ProgressDisplay<'a> {
    fn new(console: &'a Console) -> ProgressDisplay<'a> {
        let bar = new_bar(console, None, "shrinking for {elapsed}: {wide_msg}");
        ProgressDisplay { console, bar, logged: (usize::MAX, u64::MAX) }
    }

    fn show(&mut self, ShrinkProgress { runs, pass, passes, smallest, .. }: ShrinkProgress<'_>) {
        let Extent { hosts, faults, lines, .. } = smallest.extent();
        let text = format!(
            "pass {pass} of {passes}, {}; down to {}, {} and {}",
            count_of(runs, "run"),
            count_of(lines as u64, "line"),
            count_of(hosts, "host"),
            count_of(faults, "fault")
        );
        if self.console.bars {
            self.bar.set_message(text);
        } else if lines < self.logged.0 || faults < self.logged.1 {
            self.logged = (lines, faults);
            self.console.print_stderr(&format!("shrink: {text}\n"));
        }
    }
}

/// Whether a file is exactly as an interrupted `shrink` has left it.
fn is_unfinished(output: &Path) -> bool {
    let Some(saved) = ShrunkRun::read_any(&output.with_extension("progress")) else { return false };
    read_regular(output).is_ok_and(|text| text == text_of(&saved.scenario).as_bytes())
}

/// Writes a file atomically.
fn write(path: &Path, text: &str) -> Result<(), CommandError> {
    Ok(OutputFile::in_typed_folder(path).write(text)?)
}

fn describe(shrunk: &ShrinkOutcome, output: &Path, permissions: &str, console: &Console) -> String {
    type Row = (&'static str, fn(&Extent) -> String);
    let rows: [Row; 6] = [
        ("events", |extent| extent.events.to_string()),
        ("virtual time", |extent| format!("{:.3}s", extent.virtual_time_ns as f64 / 1e9)),
        ("hosts", |extent| extent.hosts.to_string()),
        ("faults", |extent| extent.faults.to_string()),
        ("client operations", |extent| extent.operations.to_string()),
        ("lines of scenario", |extent| extent.lines.to_string()),
    ];
    let (before, after) = (shrunk.before.extent(), shrunk.after.extent());
    let mut table = vec![["", "before", "after"].map(str::to_owned).to_vec()];
    table.extend(rows.map(|(name, of)| vec![name.to_owned(), of(&before), of(&after)]));
    if shrunk.after.seed != shrunk.before.seed {
        let seeds = [shrunk.before.seed, shrunk.after.seed].map(|seed| seed.to_string());
        table.push([&["seed".to_owned()], &seeds[..]].concat());
    }
    let mut text = align_columns(&table).join("\n") + "\n";
    if !shrunk.is_done {
        let reason =
            if STOP.load(Ordering::Relaxed) { "Interrupted" } else { "Time limit reached" };
        text +=
            &format!("{reason}. This is the best result so far; repeat the command to resume.\n");
    }
    let (program, file) = (&console.program, shell_path(output));
    let scenario = &shrunk.after.scenario;
    if text_of(&scenario["params"]).lines().count() <= PARAMS_LINES_MAX {
        text += &format!("\n{}\n", text_of(scenario));
    } else {
        let mut fields = scenario.as_object().cloned().unwrap_or_default();
        fields.remove("params");
        text +=
            &format!("\nWithout its `params`, which are unchanged:\n{}\n", text_of(&fields.into()));
    }
    if shrunk.after.scenario.get("expect").is_some() {
        text += "`sweep` expects this file to fail, so remove `expect` once you fix the bug.\n";
    }
    text + &format!("{program} run {file}{permissions}\n")
}
