//! The counts, verdicts and failure groups of a sweep, for its page.

use std::cmp::Reverse;
use std::path::{Path, PathBuf};

use seedbed_sim::VecMap;

use super::failures::failure_name;
use super::plan::UnitInfo;
use super::remarks::{always_idle_faults, notable_warnings, workload_gaps};
use super::tally::{FailureGroup, UnitTally, WarningTally};
use super::verdict::UnitVerdict;
use crate::format::Measure;
use crate::load::file_stem;
use crate::run::Warning;
use crate::util::text::count_of;

/// The counts and verdicts of each unit. Invariant: both lists are in plan order.
#[derive(Clone, Copy, Debug)]
pub struct Overview<'a> {
    /// The counts.
    pub tallies: &'a [UnitTally],
    /// The verdicts.
    pub verdicts: &'a [UnitVerdict],
}

impl Overview<'_> {
    /// Groups failures by signature, the most frequent first. `expected` selects the expected or
    /// the unexpected failures. Each group includes the unit index of its shortest run.
    #[must_use]
    pub fn failure_groups(&self, expected: bool) -> Vec<(usize, FailureGroup)> {
        let mut groups: VecMap<&str, (usize, FailureGroup)> = VecMap::new();
        for (unit, (tally, verdict)) in self.tallies.iter().zip(self.verdicts).enumerate() {
            for (signature, new) in &tally.failures {
                if verdict.unit.criteria.tolerates(signature) == expected {
                    let (shortest, group) = groups.entry(signature).or_default();
                    if group.merge(new) {
                        *shortest = unit;
                    }
                }
            }
        }
        let mut groups: Vec<(usize, FailureGroup)> = groups.into_values().collect();
        groups.sort_by_key(|(_, group)| Reverse(group.runs));
        groups
    }

    /// One line for each kind of warning, over all units. Its example is from the unit in which it
    /// is most frequent.
    #[must_use]
    pub fn describe_warnings(&self) -> Vec<String> {
        let mut by_kind: VecMap<Warning, Vec<&WarningTally>> = VecMap::new();
        for (tally, verdict) in self.tallies.iter().zip(self.verdicts) {
            for (warning, found) in notable_warnings(&verdict.unit.criteria, tally) {
                by_kind.entry(*warning).or_default().push(found);
            }
            for idle in always_idle_faults(tally).take(1) {
                by_kind.entry(Warning::IdleFault).or_default().push(idle);
            }
        }
        let all = count_of(self.tallies.iter().map(|tally| tally.runs).sum(), "run");
        let describe = |(warning, found): (Warning, Vec<&WarningTally>)| {
            let runs: u64 = found.iter().map(|one| one.runs).sum();
            let example = &found.iter().max_by_key(|one| one.runs)?.message;
            Some(format!("{warning} in {runs} of {all}; in one of them, {example}"))
        };
        let mut lines = Vec::from_iter(by_kind.into_iter().filter_map(describe));
        lines.extend(self.describe_untested_runs(&all));
        lines.extend(self.describe_missing_values());
        lines.extend(self.describe_workload_gaps());
        lines
    }

    /// Generated scenarios may have a few runs that test nothing. A question's figures include
    /// them.
    fn describe_untested_runs(&self, all: &str) -> Option<String> {
        let units = self.tallies.iter().zip(self.verdicts);
        let accepted = units.filter(|(_, verdict)| {
            verdict.unit.criteria.is_question && verdict.findings.is_empty()
        });
        let untested = accepted.map(|(tally, _)| &tally.untested);
        let runs: u64 = untested.clone().map(|runs| runs.count).sum();
        let why = &untested.filter_map(|runs| runs.first.as_ref()).next()?.why;
        Some(format!("{runs} of {all} tested nothing; in one of them, {}", why.lines().next()?))
    }

    /// One line for each named measure that has no value at any point. A baseline alone may well
    /// lack one.
    fn describe_missing_values(&self) -> Vec<String> {
        let Some(first) = self.verdicts.first() else { return Vec::new() };
        if self.tallies.iter().all(|tally| tally.pass == 0) {
            return Vec::new();
        }
        let describe = |measure: &Measure| {
            let key = &measure.name;
            let is_missing = self.tallies.iter().all(|tally| tally.spread.occurrences(key) == 0);
            let reason = self.tallies.iter().find_map(|tally| tally.describe_no_value(key));
            reason.filter(|_| is_missing)
        };
        first.unit.criteria.measures.iter().filter_map(describe).collect()
    }

    /// One line for each workload of a scenario that has never succeeded, in all or in part.
    pub(super) fn describe_workload_gaps(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for (tally, verdict) in self.tallies.iter().zip(self.verdicts) {
            for gap in workload_gaps(tally) {
                let line = format!("{}: {gap}", verdict.unit.scenario);
                if !lines.contains(&line) {
                    lines.push(line);
                }
            }
        }
        lines
    }

    /// The path of a run's failure file in the output folder `out`. The sweep may not have kept
    /// that file.
    #[must_use]
    pub fn failure_file(&self, out: &Path, unit: usize, seed: u64) -> PathBuf {
        let UnitInfo { scenario, protocol, point, .. } = &self.verdicts[unit].unit;
        let same = self
            .verdicts
            .iter()
            .map(|verdict| &verdict.unit)
            .filter(|other| other.scenario == *scenario);
        let protocol =
            same.clone().any(|other| other.protocol != *protocol).then_some(protocol.as_str());
        let point = same.clone().any(|other| other.point != *point).then_some(point);
        out.join("failures").join(failure_name(&file_stem(scenario, protocol, point), seed))
    }
}
