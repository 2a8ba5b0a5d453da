//! `run`: one run of a scenario.
//!
//! 1. `execute` loads the scenario, and checks the flags.
//! 2. `run_one` passes a *unit*, which is a scenario with one of its protocols, and a seed to the
//!    [`Testbed`]. That knows the protocols of this program, and calls `seedbed_run::simulate`.
//! 3. `failure.rs` repeats the run if it has failed.
//! 4. `result.rs` prints the verdict, and writes the files.

mod failure;
mod files;
mod result;
mod summary;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use clap::Args;
use seedbed_scenarios::format::{FileKind, Nanos, Scenario};
use seedbed_scenarios::load::Runner;
use seedbed_scenarios::run::{Interrupt, RunOptions, TraceLevel, Verdict};

use self::failure::confirm_failure;
use self::files::RunFiles;
use self::result::RunResult;
use super::crash_points::CrashPointArgs;
use crate::flags::{
    DESTINATIONS, NamedRun, OUTPUT, OneRunArgs, OutputFlags, SeriesFlags, TraceFlags, VerboseFlag,
    with_note,
};
use crate::signals::{self, STOP};
use crate::text::{conclude_with_defaults, describe_generated};
use crate::{CommandError, Console, Exit, Format, Testbed, filters};

/// The arguments of `run`.
#[derive(Debug, Args)]
#[command(mut_arg("series", with_note("Needs --format json")))]
#[command(mut_arg(
    "out",
    with_note(
        "PATH is a folder for run.json, run.html, the timeline, trace.jsonl, history.jsonl, \
         failures/ and any output files"
    )
))]
pub struct RunArgs {
    #[command(flatten)]
    pub(super) run: OneRunArgs,
    /// Ends the run at this virtual time, such as `3.2s`.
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

impl RunArgs {
    pub(super) fn execute(
        &self,
        testbed: &Testbed,
        console: &Console,
    ) -> Result<Exit, CommandError> {
        self.check_flags(console)?;
        // A scenario that lists several protocols gives one run for each.
        let runs = self.run.load_all(testbed, console, FileKind::Scenario)?;
        let has_several = runs.len() > 1;
        self.claim_outputs(&runs)?;
        let _lock = self.output.lock_folder()?;

        signals::catch_ctrl_c().map_err(CommandError::disk(Path::new("signal handlers")))?;
        let mut exit = Exit::Success;
        for run in &runs {
            if run.is_generated && self.verbose.is_set {
                console.print(&describe_generated(&run.unit.json));
            }
            exit = exit.or(if self.crash_points.is_requested {
                // `--crash-points` repeats the seed, with a crash at another place each time.
                self.crash_points.execute(testbed, console, &run.unit, run.seed)?
            } else {
                self.run_one(testbed, console, run, has_several)?
            });
        }
        // Tell the user if the scenario has got a default workload.
        conclude_with_defaults(console, std::slice::from_ref(&runs[0].unit));
        Ok(exit)
    }

    /// Runs one protocol with one seed.
    fn run_one(
        &self,
        testbed: &Testbed,
        console: &Console,
        run: &NamedRun,
        has_several: bool,
    ) -> Result<Exit, CommandError> {
        let files = self.files_of(run, has_several);
        let options = self.options(&files);

        // This call is the whole simulation.
        let output = testbed.run(&run.unit, run.seed, &options);
        let record = &output.record;
        // A filter is a command that a MapReduce job calls. A broken one is an error, not a FAIL.
        filters::require_working_filters(record)?;

        // A failing seed runs again, to prove that it replays.
        let (failure, rerun_exit) =
            confirm_failure(testbed, console, run, &files, &options, record)?;
        let own_exit =
            if record.is_interrupted() { Exit::Interrupted } else { exit_of(record.verdict) };
        // `or` takes the graver of two exit codes.
        let exit = own_exit.or(rerun_exit);

        let result = RunResult { run, options, output, failure, exit, has_several };
        self.present(testbed, console, result, &files)?;
        Ok(exit)
    }

    fn check_flags(&self, console: &Console) -> Result<(), CommandError> {
        self.verbose.check(console)?;
        if self.series.is_requested && console.format != Format::Json {
            return Err(CommandError::usage("--series needs --format json"));
        }
        Ok(())
    }

    /// Rejects existing files and unknown hosts before the first run, so that no run is wasted.
    fn claim_outputs(&self, runs: &[NamedRun]) -> Result<(), CommandError> {
        if let Some(folder) = &self.output.out {
            self.output.claim_folder(folder)?;
        }
        for run in runs {
            self.check_shown(&run.unit.scenario)?;
            let RunFiles { trace, history, .. } = self.files_of(run, runs.len() > 1);
            self.output.claim_files(trace.iter().chain(&history))?;
        }
        Ok(())
    }

    /// Rejects a `--show` that names no host.
    fn check_shown(&self, scenario: &Scenario) -> Result<(), CommandError> {
        let members = scenario.nodes.hosts().into_iter().map(|host| host.number);
        let numbers = members.chain(scenario.spare_hosts());
        let hosts: Vec<String> = numbers.map(|number| format!("n{number}")).collect();
        let names = scenario.host_names();
        for name in self.show.iter().filter(|name| names.find(name).is_none()) {
            if !hosts.contains(name) {
                // A valid scenario has at least one host.
                let range = format!("{} to {}", hosts[0], hosts[hosts.len() - 1]);
                let known =
                    if names.is_empty() { range } else { names.substitute(&hosts.join(", ")) };
                return Err(CommandError::usage(format!(
                    "--show {name}: unknown host; use {known}"
                )));
            }
        }
        Ok(())
    }

    fn options(&self, RunFiles { folder, trace, history, .. }: &RunFiles) -> RunOptions {
        RunOptions {
            trace: if trace.is_some() { TraceLevel::Full } else { TraceLevel::Off },
            // The events after which the trace shows a node's state: all or none.
            states: if trace.is_some() { 0..u64::MAX } else { 0..0 },
            calls: self.trace.calls,
            keep_going: self.keep_going,
            until_ns: self.until.map(|until| until.0),
            history: history.is_some(),
            series: self.series.options(),
            show: self.show.clone(),
            files: folder.is_some(),
            interrupt: Some(Interrupt(Arc::new(|| STOP.load(Ordering::Relaxed)))),
            ..RunOptions::default()
        }
    }
}

/// The exit code for a verdict.
pub fn exit_of(verdict: Verdict) -> Exit {
    match verdict {
        Verdict::Pass => Exit::Success,
        Verdict::Unknown => Exit::Unknown,
        Verdict::Fail => Exit::Violated,
    }
}
