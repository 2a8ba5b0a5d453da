//! When a run converged, and how many messages it needed until it became idle.
//!
//! A scenario must allow for its slowest seed, so most runs end with a long idle part. That part
//! says nothing about the cost of the work.

use seedbed_format::Scenario;
use seedbed_interface::{Circumstance, Vocabulary};
use seedbed_sim::control::{LatestActivity, MilestoneTimes};
use seedbed_sim::{HistoryEvent, SimTime, VecMap};

use super::MeasuredRun;
use super::standard::count_by_kind;
use crate::faults::{FaultInjector, Span};
use crate::outcome::RunEnd;
use crate::world::World;

pub(crate) const CONVERGENCE_AFTER_HEAL: &str = "time_to_converge_after_heal_ns";
pub(crate) const CONVERGENCE_FROM_START: &str = "time_to_converge_ns";
pub(crate) const TIME_UNTIL_IDLE: &str = "time_until_idle_ns";
pub(crate) const MESSAGES_UNTIL_IDLE: &str = "messages_until_idle";
pub(crate) const MESSAGES_PER_OPERATION: &str = "messages_per_operation";
pub(crate) const IDLE_MESSAGE_RATE: &str = "idle_messages_per_second";

/// The interval that the convergence time of a run measures.
#[derive(Clone, Copy)]
pub(crate) enum ConvergenceInterval {
    FromStart,
    AfterHeal(SimTime),
}

impl ConvergenceInterval {
    /// `None` if the protocol has no milestones of convergence, or the heal is still to come.
    pub(crate) fn of(world: &World, injector: &FaultInjector) -> Option<Self> {
        let Vocabulary { convergence, convergence_after_heal, .. } = &world.vocabulary;
        match injector.heal_at.filter(|_| !convergence_after_heal.is_empty()) {
            Some(_) if !injector.healed => None,
            Some(heal_at) => Some(Self::AfterHeal(heal_at)),
            None if convergence.is_empty() => None,
            None => Some(Self::FromStart),
        }
    }

    pub(crate) fn measure(self) -> &'static str {
        match self {
            Self::FromStart => CONVERGENCE_FROM_START,
            Self::AfterHeal(_) => CONVERGENCE_AFTER_HEAL,
        }
    }

    pub(crate) fn start(self) -> SimTime {
        match self {
            Self::FromStart => SimTime::ZERO,
            Self::AfterHeal(heal_at) => heal_at,
        }
    }

    /// Whether the hosts must still converge.
    pub(crate) fn is_open(self, world: &World, scenario: &Scenario) -> bool {
        self.length_ns(world, scenario).is_some_and(f64::is_infinite)
    }

    /// Its length in nanoseconds. That is infinite until the run has reached each milestone.
    fn length_ns(self, world: &World, scenario: &Scenario) -> Option<f64> {
        let Vocabulary { convergence, convergence_after_heal, .. } = &world.vocabulary;
        let latest = |names: &[&str], time_of: fn(MilestoneTimes) -> Option<SimTime>| {
            let times =
                world.milestones().times().filter(|times| names.contains(&times.name)).map(time_of);
            times
                .map(|time| time.map_or(f64::INFINITY, |time| time.nanos() as f64))
                .reduce(f64::max)
        };
        if let Self::FromStart = self {
            return latest(convergence, |times| times.first);
        }
        let end_ns = latest(convergence_after_heal, |times| times.after_heal)?;
        // The hosts outside a healed core need not converge.
        if end_ns.is_infinite() && scenario.has_circumstance(Circumstance::CoreOnly) {
            return None;
        }
        Some(end_ns - self.start().nanos() as f64)
    }
}

/// The name and the value of the run's convergence time.
pub(super) fn convergence_time(run: &MeasuredRun<'_>) -> Option<(&'static str, f64)> {
    let interval = ConvergenceInterval::of(run.world, run.injector)?;
    Some((interval.measure(), interval.length_ns(run.world, run.scenario)?))
}

/// Whether the run was cut short, or did not converge in its own world after the heal.
fn ends_busy(run: &MeasuredRun<'_>) -> bool {
    let has_converged = convergence_time(run).is_none_or(|(_, time)| time.is_finite());
    let has_settled = has_converged && run.world.clients().have_finished() && !run.has_stalled;
    *run.end != RunEnd::End || (run.injector.healed && !has_settled)
}

/// The activity after which the run was idle. Only a run that has healed and converged has an idle
/// end.
pub(super) fn last_activity<'a>(run: &'a MeasuredRun<'_>) -> Option<&'a LatestActivity> {
    // The clients repeat their final operations only if the hosts were still converging.
    let has_idle_end =
        run.injector.healed && !ends_busy(run) && run.world.finals.last_round.is_none();
    run.world.latest_activity().filter(|_| has_idle_end)
}

/// The end of the time series, if the run has an idle end. The series show the start of each
/// fault, and enough of the idle part to see its traffic.
pub(crate) fn series_end(run: &MeasuredRun<'_>) -> Option<SimTime> {
    let onsets = run.injector.spans.iter().filter_map(Span::onset);
    let busy_ns = onsets.fold(last_activity(run)?.time, SimTime::max).nanos();
    Some(SimTime::from_nanos(busy_ns.saturating_add(busy_ns / 10)))
}

/// The messages after the last activity, by kind.
pub(super) fn idle_messages(world: &World, last: &LatestActivity) -> VecMap<String, u64> {
    let all = world.counts();
    count_by_kind(
        world.kinds(),
        all.by_kind.iter().zip(&last.by_kind).map(|(all, active)| all - active),
        all.client_requests - last.client_requests,
        all.client_replies - last.client_replies,
    )
}

/// The measures of traffic between hosts. Without a last activity, the whole run counts.
pub(super) fn costs(run: &MeasuredRun<'_>) -> Vec<(&'static str, f64)> {
    let (world, last) = (run.world, last_activity(run));
    let all: u64 = world.counts().by_kind.iter().sum();
    let active = last.map_or(all, |last| last.by_kind.iter().sum());
    let until = last.map_or(world.now(), |last| last.time);
    let records = world.records().iter().take_while(|record| record.time <= until);
    let successes = records
        .filter(|record| !record.last && matches!(record.event, HistoryEvent::Ok(_)))
        .count();

    let mut costs = if ends_busy(run) {
        vec![(TIME_UNTIL_IDLE, f64::INFINITY), (MESSAGES_UNTIL_IDLE, f64::INFINITY)]
    } else {
        vec![(TIME_UNTIL_IDLE, until.nanos() as f64), (MESSAGES_UNTIL_IDLE, active as f64)]
    };
    if successes > 0 {
        costs.push((MESSAGES_PER_OPERATION, active as f64 / successes as f64));
    }
    if until < world.now() {
        costs
            .push((IDLE_MESSAGE_RATE, (all - active) as f64 / (world.now() - until).as_secs_f64()));
    }
    costs
}
