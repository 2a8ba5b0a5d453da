//! Counts over the runs of a sweep: all that judgement and summary need, in little memory.

use seedbed_sim::VecMap;
use serde::{Deserialize, Serialize};

use super::judge::Standard;
use super::outcome::SignatureSummary;
use super::plan::{Job, Slot};
use super::spread::Spread;
use super::store::Row;
use crate::format::Expect;
use crate::histogram::Histogram;
use crate::run::{OPERATIONS_COMMITTED, RUN_PANICKED, RunRecord, Verdict};

/// Counts over the runs of one unit.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct UnitTally {
    /// How many runs.
    pub runs: u64,
    /// Of which passed.
    pub pass: u64,
    /// Of which were vacuous.
    pub vacuous: u64,
    /// Of which were unknown.
    pub unknown: u64,
    /// Of which failed.
    pub fail: u64,
    /// How many of the seeds in which an expected violation must be found ran.
    pub early: u64,
    /// The first of those that showed it: its position, and its seed.
    pub shown: Option<(u64, u64)>,
    /// How many of those showed it.
    pub shown_count: u64,
    /// The first run without a verdict.
    pub first_unknown: Option<Unproven>,
    /// The first run that panicked outside a handler.
    pub first_panic: Option<Unproven>,
    /// The first run that proved nothing.
    pub first_vacuous: Option<Unproven>,
    /// What they did, in all.
    pub totals: Totals,
    /// How widely what was measured is spread.
    pub spread: Spread,
    /// The values of each measure that is judged.
    pub values: VecMap<String, Vec<f64>>,
}

/// What runs did, in all: of a single run, what it did.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Totals {
    /// How much virtual time passed.
    pub virtual_time_ns: u64,
    /// How many messages were sent, client traffic included.
    pub messages: u64,
    /// The bytes of those.
    pub bytes: u64,
    /// How many operations hosts agreed on for a script, or else ended `ok` for clients.
    pub operations: u64,
}

/// A run that says nothing, and why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unproven {
    /// Its place among the unit's runs.
    pub position: u64,
    /// Its seed.
    pub seed: u64,
    /// What it says about itself.
    pub why: String,
}

/// Notes a run that says nothing, if it is the first of its sort.
fn keep_first(first: &mut Option<Unproven>, position: u64, record: &RunRecord) {
    if first.as_ref().is_none_or(|first| position < first.position) {
        let property = record.property.as_deref().unwrap_or_default();
        let message = record.message.as_ref().map(|message| format!(": {message}"));
        let why = property.to_owned() + &message.unwrap_or_default();
        *first = Some(Unproven { position, seed: record.seed, why });
    }
}

/// Counts over all runs.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Tally {
    /// By the place of the unit in the plan.
    pub units: Vec<UnitTally>,
    /// Events of all runs.
    pub events: u64,
    /// What each kind of fault did.
    pub faults: VecMap<String, FaultTally>,
    /// Failures by signature.
    pub signatures: VecMap<String, SignatureSummary>,
}

/// In how many runs a kind of fault took effect, and how often in all.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FaultTally {
    /// In how many runs at least once.
    pub seeds: u64,
    /// How often in all of them.
    pub times: u64,
}

impl UnitTally {
    /// In how many runs a milestone was reached.
    #[must_use]
    pub fn reached(&self, milestone: &str) -> u64 {
        self.spread.milestones.get(milestone).map_or(0, Histogram::count)
    }

    fn add(&mut self, standard: &Standard, position: u64, record: &RunRecord) {
        self.runs += 1;
        self.totals.virtual_time_ns =
            self.totals.virtual_time_ns.saturating_add(record.virtual_time_ns);
        self.totals.messages = self.totals.messages.saturating_add(record.messages.sent);
        self.totals.bytes = self.totals.bytes.saturating_add(record.messages.bytes);
        let committed = record.measures.get(OPERATIONS_COMMITTED);
        self.totals.operations = self
            .totals
            .operations
            .saturating_add(committed.map_or(record.operations.ok, |count| *count as u64));
        self.spread.add(position, record);
        match record.verdict {
            Verdict::Pass => self.pass += 1,
            Verdict::Vacuous => {
                self.vacuous += 1;
                keep_first(&mut self.first_vacuous, position, record);
            }
            Verdict::Unknown => {
                self.unknown += 1;
                keep_first(&mut self.first_unknown, position, record);
            }
            Verdict::Fail => self.fail += 1,
        }
        if record.violates(RUN_PANICKED) {
            keep_first(&mut self.first_panic, position, record);
        }
        if let Expect::Violation(expected) = &standard.expect
            && position < expected.within_seeds
        {
            self.early += 1;
            let named = record.property.as_ref() == Some(&expected.property);
            if named && record.verdict == Verdict::Fail {
                self.shown_count += 1;
                let here = (position, record.seed);
                self.shown = Some(self.shown.map_or(here, |other| other.min(here)));
            }
        }
        for measure in &standard.measures {
            if let Some(value) = record.number(&measure.name) {
                self.values.entry(measure.name.clone()).or_default().push(value);
            }
        }
    }
}

impl Tally {
    /// Nothing yet, of these units.
    #[must_use]
    pub fn new(slots: &[Slot]) -> Tally {
        let tally_of = |slot: &Slot| {
            let Slot { scenario, protocol, point, .. } = slot.clone();
            let spread = Spread { scenario, protocol, point, ..Spread::default() };
            UnitTally { spread, ..UnitTally::default() }
        };
        Tally { units: slots.iter().map(tally_of).collect(), ..Tally::default() }
    }

    /// Takes in a run.
    pub fn add(&mut self, standard: &Standard, job: Job, row: &Row) {
        let record = &row.record;
        self.units[job.unit].add(standard, job.position, record);
        self.events = self.events.saturating_add(record.events);
        for (kind, count) in &record.faults {
            let tally = self.faults.entry(kind.clone()).or_default();
            tally.seeds += u64::from(*count > 0);
            tally.times = tally.times.saturating_add(*count);
        }
        let Some(signature) = &row.signature else { return };
        let entry = self.signatures.entry(signature.clone()).or_insert_with(|| SignatureSummary {
            property: record.property.clone().unwrap_or_default(),
            signature: signature.clone(),
            seeds: 0,
            first_seed: record.seed,
        });
        entry.seeds += 1;
        entry.first_seed = entry.first_seed.min(record.seed);
    }

    /// How many runs there are in all.
    #[must_use]
    pub fn runs(&self) -> u64 {
        self.units.iter().map(|unit| unit.runs).sum()
    }
}
