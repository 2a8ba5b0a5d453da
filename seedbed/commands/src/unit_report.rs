//! The name, the verdict and the commands of each unit. The terminal, JUnit and GitHub all show
//! these, for `sweep` and `merge` alike.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;
use std::time::Duration;

use seedbed_scenarios::sweep::{
    Job, MergeOutcome, SweepOutcome, SweepPlan, UnitInfo, UnitVerdict, UnmetCriterion,
};

use crate::Console;
use crate::text::{replay_command, run_command};

/// The result of one unit, ready to be shown.
#[derive(Debug)]
pub struct UnitReport {
    /// See [`unit_names`].
    pub name: String,
    pub verdict: UnitVerdict,
    /// For each finding, the command that repeats its seed, if there is one.
    pub commands: Vec<Option<String>>,
    /// The time of its runs, unless they ran on other machines.
    pub time: Option<Duration>,
    /// The signatures of the failures that are described elsewhere.
    omitted: Vec<String>,
}

impl UnitReport {
    /// One report for each unit of a sweep. A seed without a failure file gets a `run` command.
    pub fn of_sweep(
        console: &Console,
        plan: &SweepPlan,
        outcome: &SweepOutcome,
    ) -> Vec<UnitReport> {
        let files = outcome.written.iter().map(|written| (written.job, &*written.path));
        let run = |unit: usize, seed| run_command(console, &plan.units[unit], seed);
        let mut reports = reports_of(console, &outcome.verdicts, files, &run);
        for (report, seconds) in reports.iter_mut().zip(&outcome.seconds) {
            report.time = Some(Duration::from_secs_f64(*seconds));
        }
        reports
    }

    /// One report for each unit of merged shards, whose scenario files are not known.
    pub fn of_merge(console: &Console, merged: &MergeOutcome) -> Vec<UnitReport> {
        let files = merged.failures.iter().map(|(job, path)| (*job, path.as_path()));
        reports_of(console, &merged.verdicts, files, &|_, _| None)
    }

    /// Leaves out the finding about the failures with this signature.
    pub fn omit_failure(&mut self, signature: &str) {
        self.omitted.push(signature.to_owned());
    }

    /// Each finding with its command.
    pub fn findings(&self) -> impl Iterator<Item = (&UnmetCriterion, Option<&str>)> {
        let all = self.verdict.findings.iter().zip(self.commands.iter().map(Option::as_deref));
        all.filter(|(finding, _)| {
            finding.signature.as_ref().is_none_or(|own| !self.omitted.contains(own))
        })
    }
}

fn reports_of<'a>(
    console: &Console,
    verdicts: &[UnitVerdict],
    files: impl Iterator<Item = (Job, &'a Path)>,
    run: &dyn Fn(usize, u64) -> Option<String>,
) -> Vec<UnitReport> {
    let files = BTreeMap::from_iter(files.map(|(job, path)| ((job.unit, job.seed), path)));
    let mut reports = Vec::new();
    for (unit, (name, verdict)) in unit_names(verdicts).into_iter().zip(verdicts).enumerate() {
        let command = |seed: u64| match files.get(&(unit, seed)) {
            Some(path) => Some(replay_command(console, path)),
            None => run(unit, seed),
        };
        let commands = verdict.findings.iter().map(|finding| command(finding.seed?)).collect();
        reports.push(UnitReport {
            name,
            verdict: verdict.clone(),
            commands,
            time: None,
            omitted: Vec::new(),
        });
    }
    reports
}

/// The scenario's name, and the protocol and the settings in which units of that name differ.
pub fn unit_names(verdicts: &[UnitVerdict]) -> Vec<String> {
    let mut names = Vec::new();
    // The units are in the order of their scenarios.
    for group in verdicts.chunk_by(|one, next| one.unit.scenario == next.unit.scenario) {
        let others = || group.iter().map(|verdict| &verdict.unit);
        for UnitInfo { scenario, protocol, point, .. } in others() {
            let mut name = scenario.clone();
            if others().any(|other| other.protocol != *protocol) {
                let _ = write!(name, " {protocol}");
            }
            for (path, value) in point {
                if others().any(|other| other.point.get(path) != Some(value)) {
                    let _ = write!(name, " {path}={value}");
                }
            }
            names.push(name);
        }
    }
    names
}
