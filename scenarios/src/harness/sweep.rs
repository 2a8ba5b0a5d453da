//! A sweep as a value. Every command and every test that runs many seeds fills in a [`Sweep`], runs
//! it, and then only presents the report.

use std::io;
use std::process::Command;
use std::sync::{Mutex, PoisonError};

use serde_json::Value;

use crate::failure::Build;
use crate::format::{Errors, Study};
use crate::harness::campaign::CampaignRecord;
use crate::harness::{CommandError, Exit, Testbed};
use crate::load::{Reachable, Runner, Unit};
use crate::run::{RunOptions, RunOutput, TraceLevel};
use crate::sweep::{
    Header, Problem, SweepEnd, SweepObserver, SweepOptions, SweepPlan, SweepReport, SweepSettings,
    TimeLimit, determinism, header_of, run_plan,
};

/// The share of the time that the recorded failures may use, so that fresh seeds get their turn.
const RECORD_SHARE: f64 = 0.5;
/// The share of the remaining time that a campaign keeps for shrinking its new failures.
const SHRINKING_SHARE: f64 = 0.1;
/// A check of determinism repeats each run, so the first runs get a little less than half the time.
const FIRST_RUNS_SHARE: f64 = 0.45;

/// All that a sweep is asked to do.
#[derive(Debug)]
pub struct Sweep<'a> {
    /// The protocols.
    pub testbed: &'a Testbed,
    /// The units and their seeds.
    pub plan: SweepPlan,
    /// The threads, the limits and the folders.
    pub options: SweepOptions<'a>,
    /// The values of `--set`.
    pub set: Vec<(String, Value)>,
    /// The grid and the plots, if the sweep asks a question.
    pub study: Option<Study>,
    /// The errors of the files that should have been a part of the plan.
    pub invalid_files: Vec<Errors>,
    /// Whether each milestone, message kind and operation must be reached.
    pub requires_reached: bool,
    /// The entries of `seedbed-regressions` that are tried first.
    pub record: RecordUse,
    /// The name of the campaign. Only a sweep with a name changes the record.
    pub campaign: Option<String>,
    /// Starts this program again, to repeat every run in a second process.
    pub second_process: Option<fn(&Testbed) -> io::Result<Command>>,
    /// A run of the only unit that the caller has already made. It counts as the run of its seed.
    pub finished_run: Option<Box<RunOutput>>,
}

/// What a sweep does with the entries of `seedbed-regressions`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordUse {
    /// It tries none.
    Ignored,
    /// It tries all, as a command does.
    All,
    /// It tries those of its only unit, as a test does.
    Own,
    /// Like `Own`, but runs no fresh seed if an entry already fails the test.
    OwnOrStop,
}

impl<'a> Sweep<'a> {
    /// A sweep that only runs the seeds of a plan.
    pub fn new(testbed: &'a Testbed, plan: SweepPlan, options: SweepOptions<'a>) -> Sweep<'a> {
        Sweep {
            testbed,
            plan,
            options,
            set: Vec::new(),
            study: None,
            invalid_files: Vec::new(),
            requires_reached: false,
            record: RecordUse::Ignored,
            campaign: None,
            second_process: None,
            finished_run: None,
        }
    }

    /// Runs the sweep, and saves its results. It prints nothing, but `observer` hears what happens.
    pub fn run(&self, observer: &dyn SweepObserver) -> Result<SweepReport, CommandError> {
        // Hashing an unoptimised executable takes longer than most tests, and only files need it.
        let writes_files = self.options.failures.is_some();
        let build = if writes_files { self.testbed.build()? } else { Build::default() };
        let mut header = self.header(&build);
        let mut options = self.options.clone();

        // 1. Try the failures of earlier sweeps.
        let record = self.open_record();
        let mut record_errors = Vec::new();
        if let Some(record) = &record {
            let limit = options.limit.share(RECORD_SHARE);
            let retried = record.retry_entries(&self.plan.unit_infos(), limit, observer)?;
            let has_failed = retried.regressions.iter().any(|entry| entry.problem().is_some());
            if has_failed && self.record == RecordUse::OwnOrStop {
                options.fail_fast = Some(0);
            }
            header.circumstances.regressions = retried.regressions;
            record_errors = retried.write_errors;
        }

        // 2. Run the seeds. From here on, the results are on the disk.
        let shrinking_share = if self.campaign.is_some() { SHRINKING_SHARE } else { 0.0 };
        let running = options.limit.share(1.0 - shrinking_share);
        options.keeps_digests = self.second_process.is_some();
        options.limit = running.share(if options.keeps_digests { FIRST_RUNS_SHARE } else { 1.0 });
        let finished = Mutex::new(self.finished_run.as_deref().cloned());
        let runner = ReusingRunner { testbed: self.testbed, finished };
        let mut report = run_plan(&self.plan, &header, &build, &runner, &options, observer)?;

        // 3. Record the new failures for later sweeps.
        for error in record_errors {
            report.add_write_error(error);
        }
        if let Some(record) = &record {
            record.add_failures(&mut report, observer);
        }

        // 4. Repeat the runs.
        if let Some(command) = self.second_process
            && report.header.circumstances.ended != SweepEnd::Interrupted
        {
            self.check_determinism(&mut report, command, running)?;
        }
        report.save_changes();
        Ok(report)
    }

    /// The record as this sweep sees it. `None` if it ignores the record.
    pub fn open_record(&self) -> Option<CampaignRecord<'_>> {
        let is_campaign = self.campaign.is_some();
        match self.record {
            RecordUse::Ignored => None,
            RecordUse::All => Some(CampaignRecord::of_command(
                self.testbed,
                &self.plan.units,
                &self.options,
                is_campaign,
            )),
            RecordUse::Own | RecordUse::OwnOrStop => Some(CampaignRecord::of_test(
                self.testbed,
                &self.plan.units[0],
                &self.options,
                is_campaign,
            )),
        }
    }

    /// Shrinks the entries that have failed in a campaign. That takes time, so it is a step of its
    /// own, which a command takes after it has shown the report.
    pub fn shrink_entries(&self, report: &mut SweepReport) {
        if self.campaign.is_some()
            && let Some(record) = self.open_record()
        {
            record.shrink_entries(report, self.options.limit);
        }
    }

    /// The first line of the results, as far as it is known before any run.
    fn header(&self, build: &Build) -> Header {
        let settings = SweepSettings {
            set: &self.set,
            series: self.options.series,
            study: self.study.as_ref(),
        };
        let mut header = header_of(&self.plan, build, &settings);
        if !self.invalid_files.is_empty() {
            header.invalid_files = Some(self.invalid_files.len() as u64);
        }
        header.circumstances.campaign.clone_from(&self.campaign);
        header.circumstances.requires_reached = self.requires_reached;
        header
    }

    fn check_determinism(
        &self,
        report: &mut SweepReport,
        command: fn(&Testbed) -> io::Result<Command>,
        limit: TimeLimit<'_>,
    ) -> Result<(), CommandError> {
        let digests = report.execution.digests.take().unwrap_or_default();
        let start = || command(self.testbed);
        let jobs = self.options.jobs;
        let repetition =
            determinism::check(&self.plan, &digests, self.testbed, jobs, limit, &start)
                .map_err(|error| CommandError::new(Exit::Internal, error))?;
        report.execution.unrepeated = repetition.omitted as u64;
        if let Some(mismatch) = repetition.mismatch {
            report.execution.broken.push(mismatch);
            report.add_problem(Problem::NonDeterministic);
        }
        if repetition.omitted > 0 && limit.is_stopped() {
            report.add_problem(Problem::Interrupted);
        } else if repetition.omitted > 0 && repetition.omitted == digests.len() {
            report.add_problem(Problem::NotRepeated);
        }
        Ok(())
    }
}

/// A testbed that answers the first request for one seed with a run that has already ended.
struct ReusingRunner<'a> {
    testbed: &'a Testbed,
    finished: Mutex<Option<RunOutput>>,
}

impl Runner for ReusingRunner<'_> {
    fn run(&self, unit: &Unit, seed: u64, options: &RunOptions) -> RunOutput {
        let is_wanted = |output: &mut RunOutput| {
            output.record.seed == seed && options.trace == TraceLevel::default()
        };
        let reused =
            self.finished.lock().unwrap_or_else(PoisonError::into_inner).take_if(is_wanted);
        reused.unwrap_or_else(|| self.testbed.run(unit, seed, options))
    }

    fn reachable(&self, protocol: &str) -> Option<Reachable> {
        self.testbed.reachable(protocol)
    }
}
