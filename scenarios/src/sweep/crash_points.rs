//! Repeats a run with a crash at each of its crash points.
//!
//! A first run numbers the points of all hosts. Each further run is an ordinary scenario with one
//! more `crash`, which names its point. If the host then recovers, a second round crashes it again
//! at each point of that recovery.

use std::sync::{Mutex, PoisonError};

use seedbed_interface::{FaultClass, STABLE_LEADER};
use seedbed_sim::NodeId;
use seedbed_sim::control::PassedPoint;
use seedbed_sim::rng::{Purpose, Streams};

use crate::failure::edit::edited;
use crate::format::{Crash, CrashLoss, FaultSpec, Nanos, Targets};
use crate::generate;
use crate::load::{RegistryRunner, Runner, ScenarioLoader, Unit};
use crate::run::{RunOptions, RunOutput, RunRecord, Verdict};
use crate::util::threads::parallel_for;

/// The time for which a crashed host stays down.
const DOWNTIME: Nanos = Nanos::from_millis(100);
/// A point that no run reaches. A crash that waits for it only makes the kernel number the points.
const UNREACHABLE_POINT: u64 = 1_000_000_000_000;
/// A point gets a case for each subset of this many latest unsynced operations.
const SUBSET_OPERATIONS: u32 = 4;

/// One crash at a numbered point.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PointCrash {
    /// The host.
    pub host: NodeId,
    /// The number of the host's point.
    pub point: u64,
    /// The fate of its unsynced writes.
    pub lose: CrashLoss,
    /// For reordered writes: the lost operations. The latest has the number 0.
    pub only: Option<Vec<u32>>,
}

/// The crashes of one run, in order: one, or a second one during the recovery from the first.
pub type CrashCase = Vec<PointCrash>;

/// The cases of one round.
#[derive(Clone, Debug, Default)]
pub struct CrashRound {
    /// The cases, in a fixed random order. Any prefix is therefore a fair sample.
    pub cases: Vec<CrashCase>,
    /// The number of points that were left out, because each equals the point before it.
    pub skipped: u64,
}

/// The result of a round.
#[derive(Clone, Debug, Default)]
pub struct RoundResult {
    /// The number of cases that ran.
    pub tried: u64,
    /// The number of cases that passed.
    pub passed: u64,
    /// The cases with an unknown result, earliest point first.
    pub unknown: Vec<(CrashCase, RunRecord)>,
    /// The failing cases, earliest point first.
    pub failures: Vec<(CrashCase, RunRecord)>,
    /// The cases that crash the hosts of the passing cases again, while they recover.
    pub recoveries: CrashRound,
}

/// The crash points of one run.
#[derive(Debug)]
pub struct CrashPoints<'a> {
    runner: &'a RegistryRunner,
    unit: Unit,
    seed: u64,
    /// The time of the heal, after which no host crashes.
    heal_ns: u64,
}

impl<'a> CrashPoints<'a> {
    /// Prepares the runs of a unit with this seed.
    ///
    /// # Errors
    /// Says why an extra crash would make the scenario unfair to its protocol.
    pub fn new(runner: &'a RegistryRunner, unit: &Unit, seed: u64) -> Result<Self, String> {
        let is_generated = unit.scenario.template.is_some();
        let mut unit = unit.for_seed(seed);
        // A quiet period would cancel the crash that waits for its point.
        if !unit.scenario.quiet_periods.is_empty() {
            let json =
                edited(&unit.json, &unit.scenario, &|scenario| scenario.quiet_periods.clear());
            let changed = runner.prepare(&json, &unit.protocol);
            let Unit { scenario, json, .. } = changed.ok_or("remove `quiet_periods`")?;
            unit = Unit { scenario, json, ..unit };
        }
        let scenario = &unit.scenario;
        let heal_at = scenario.end.as_ref().and_then(|end| end.heal_at);
        let is_plain = scenario.script.is_empty() && scenario.search.is_empty();
        if !is_plain {
            return Err("crash points need a scenario without a script or a search, whose steps \
                        do not expect another crash"
                .to_owned());
        }
        let heals_early = scenario.end.as_ref().is_some_and(|end| end.heal_when.is_some());
        if scenario.faults_after.is_some() || heals_early {
            return Err("crash points need fixed times: remove `faults_after` and `end.heal_when`"
                .to_owned());
        }
        let Some(heal_at) = heal_at.filter(|heal_at| heal_at.0 > 0) else {
            return Err("crash points need a scenario with `heal_at` after 0s".to_owned());
        };
        if scenario.has_check(STABLE_LEADER) {
            return Err(format!("a crash of the leader would violate the check `{STABLE_LEADER}`"));
        }

        let plans = runner.registry.plans(scenario).map_err(|error| error.to_string())?;
        let index = scenario.protocol.names().position(|name| name == unit.protocol);
        let params = plans[index.unwrap_or(0)].params();
        let contract = params.contract(scenario.nodes.count() as usize);
        let tolerance = contract.tolerance;
        let survives_all = !tolerance.amnesia && contract.recovers_from_any_crashes();
        let has_crashes = scenario.fault_classes().contains(&FaultClass::Crashes);
        let protocol = &unit.protocol;
        let excludes_crashes = is_generated && generate::excludes_crashes(&*params, seed);
        if excludes_crashes || tolerance.lacks_recovery || (tolerance.crashes == 0 && !survives_all)
        {
            return Err(format!("`{protocol}` tolerates no crash in this scenario"));
        }
        if has_crashes && !survives_all {
            return Err(format!(
                "another crash could exceed the tolerance of `{protocol}`: remove the scenario's \
                 crashes, for example with --set faults=[]"
            ));
        }
        Ok(CrashPoints { runner, heal_ns: heal_at.0, unit, seed })
    }

    /// Runs the scenario without a further crash, and lists its points.
    ///
    /// # Errors
    /// Returns the record of that run if it fails or has no verdict.
    pub fn first_round(&self) -> Result<CrashRound, Box<RunRecord>> {
        let number = self.unit.scenario.nodes.hosts()[0].number;
        let host = NodeId::host(number - 1);
        let output = self.run(&[PointCrash {
            host,
            point: UNREACHABLE_POINT,
            lose: CrashLoss::Torn,
            only: None,
        }]);
        if output.record.verdict == Verdict::Fail || output.record.is_cut_short() {
            return Err(Box::new(output.record));
        }
        let mut round = CrashRound::default();
        self.add_points(&mut round, &[], &output.crash_points);
        Ok(self.shuffled(round))
    }

    /// Runs the cases on `jobs` threads. It calls `goes_on` after each, and stops if that is false.
    pub fn run_round(
        &self,
        round: &CrashRound,
        jobs: usize,
        goes_on: &(dyn Fn() -> bool + Sync),
    ) -> RoundResult {
        let result = Mutex::new(RoundResult::default());
        parallel_for(jobs, round.cases.len(), &|index| {
            let case = &round.cases[index];
            let output = self.run(case);
            let mut result = result.lock().unwrap_or_else(PoisonError::into_inner);
            result.tried += 1;
            result.passed += u64::from(output.record.verdict == Verdict::Pass);
            let is_complete =
                output.record.verdict == Verdict::Pass || output.record.tested_nothing;
            if let (true, [first]) = (is_complete, &case[..]) {
                let later = output.crash_points.iter();
                let later =
                    later.filter(|point| point.host == first.host && point.number > first.point);
                let recovery = later.take_while(|point| point.is_recovery);
                self.add_points(&mut result.recoveries, case, recovery);
            }
            match output.record.verdict {
                Verdict::Pass => {}
                Verdict::Fail => result.failures.push((case.clone(), output.record)),
                Verdict::Unknown => result.unknown.push((case.clone(), output.record)),
            }
            goes_on()
        });
        let mut result = result.into_inner().unwrap_or_else(PoisonError::into_inner);
        result.failures.sort_by_key(|(case, _)| order_of(case));
        result.unknown.sort_by_key(|(case, _)| order_of(case));
        result.recoveries = self.shuffled(result.recoveries);
        result
    }

    /// The unit whose scenario has the crashes of a case.
    ///
    /// # Panics
    /// Never: [`CrashPoints::new`] has checked that the scenario allows them.
    #[must_use]
    pub fn unit_of(&self, case: &[PointCrash]) -> Unit {
        let fault = |crash: &PointCrash| {
            FaultSpec::Crash(Crash {
                at: Some(Nanos::ZERO),
                select: Targets::of_hosts(&[crash.host]),
                point: Some(crash.point),
                lose: crash.lose,
                only: crash.only.clone(),
                duration: Some(DOWNTIME),
                ..Crash::default()
            })
        };
        let scenario = edited(&self.unit.json, &self.unit.scenario, &|scenario| {
            scenario.faults.extend(case.iter().map(fault));
        });
        let unit = self.runner.prepare(&scenario, &self.unit.protocol).expect("a valid scenario");
        let points = case.iter().map(|crash| {
            let lost = crash.only.iter().flatten().map(|number| format!("-lost{number}"));
            // Two models can fail at one point in different ways, and each needs its own file.
            let model = match crash.lose {
                CrashLoss::Nothing => "-kept",
                CrashLoss::Torn => "-torn",
                _ => "",
            };
            format!("-{}-{}{model}{}", crash.host, crash.point, String::from_iter(lost))
        });
        Unit { file_stem: self.unit.file_stem.clone() + &points.collect::<String>(), ..unit }
    }

    fn run(&self, case: &[PointCrash]) -> RunOutput {
        self.runner.run(&self.unit_of(case), self.seed, &RunOptions::default())
    }

    /// Adds the cases that crash a host at each of the `points`, after the `earlier` crashes.
    fn add_points<'p>(
        &self,
        round: &mut CrashRound,
        earlier: &[PointCrash],
        points: impl IntoIterator<Item = &'p PassedPoint>,
    ) {
        let mut previous = None;
        for point in points.into_iter().filter(|point| point.time.nanos() < self.heal_ns) {
            if point.is_distinct {
                for crash in crashes_at(point, previous) {
                    round.cases.push([earlier, &[crash]].concat());
                }
            } else {
                round.skipped += 1;
            }
            previous = Some(point);
        }
    }

    fn shuffled(&self, mut round: CrashRound) -> CrashRound {
        // Threads add the cases in any order.
        round.cases.sort_by_cached_key(|case| order_of(case));
        Streams::new(self.seed).open(Purpose::Scenario, 0).shuffle(&mut round.cases);
        round
    }
}

/// The crashes that lose the unsynced writes, keep them in the page cache, tear and reorder them.
fn crashes_at(point: &PassedPoint, previous: Option<&PassedPoint>) -> Vec<PointCrash> {
    let crash = |lose, only| PointCrash { host: point.host, point: point.number, lose, only };
    let mut crashes = vec![crash(CrashLoss::Strict, None)];
    if point.unsynced_operations > 0 {
        crashes.extend([crash(CrashLoss::Nothing, None), crash(CrashLoss::Torn, None)]);
    }
    let follows_operation = previous.is_some_and(|previous| {
        previous.host == point.host && previous.unsynced_operations + 1 == point.unsynced_operations
    });
    for lost in reordered_losses(point.unsynced_operations as u32) {
        // Without its latest operation, this point equals the previous one, which loses the rest.
        let is_covered = follows_operation && matches!(lost[..], [0, _, ..]);
        if !is_covered {
            crashes.push(crash(CrashLoss::Reorder, Some(lost)));
        }
    }
    crashes
}

/// The sets of operations that reordering loses in turn: each subset of the latest ones, and each
/// older one alone. Even the loss of all differs from `strict`: a file may keep its new length.
fn reordered_losses(unsynced: u32) -> Vec<Vec<u32>> {
    let latest = unsynced.min(SUBSET_OPERATIONS);
    let subset = |mask: u32| Vec::from_iter((0..latest).filter(|bit| mask & (1 << bit) != 0));
    (1..1 << latest).map(subset).chain((latest..unsynced).map(|older| vec![older])).collect()
}

fn order_of(case: &[PointCrash]) -> Vec<(u64, NodeId, u8, Option<Vec<u32>>)> {
    case.iter()
        .map(|crash| (crash.point, crash.host, crash.lose as u8, crash.only.clone()))
        .collect()
}
