//! When the hosts of a run have converged.

use seedbed_format::Scenario;
use seedbed_interface::Circumstance;
use seedbed_sim::{HistoryEvent, SimTime};

use super::MeasuredRun;
use super::standard::TIME_TO_CONVERGE;
use crate::faults::FaultInjector;
use crate::world::World;

const NO_FAULT: &str = "no fault happened";

/// The interval that the convergence time of a run measures.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ConvergenceInterval {
    /// It begins when the last fault ends.
    AfterFaults,
    /// Without faults, it begins at this heal, which has stopped the clients' writes.
    AfterLoad(SimTime),
    /// Without either, it begins with the run.
    FromStart,
}

impl ConvergenceInterval {
    /// `None` if the heal is still to come, or if the protocol has no milestone of convergence that
    /// describes a state. An event that has happened once says nothing about the end of a fault.
    pub(crate) fn of(world: &World, injector: &FaultInjector) -> Option<Self> {
        let awaits_heal = injector.heal_at().is_some() && !injector.has_healed();
        if awaits_heal || world.vocabulary.convergence_after_heal.is_empty() {
            return None;
        }
        if injector.active.log.spans.iter().any(|span| span.onset().is_some()) {
            return Some(Self::AfterFaults);
        }
        let heal = injector.heal_at().filter(|_| last_write(world).is_some());
        Some(heal.map_or(Self::FromStart, Self::AfterLoad))
    }

    /// The time from which a deadline counts. Hosts that have caught up before the heal get the
    /// same time again to agree after it.
    pub(crate) fn start_of_deadline(self, world: &World) -> SimTime {
        let times = world.milestones().convergence();
        match (self, world.finals.begun_at) {
            (Self::AfterLoad(heal), _) => heal,
            (_, Some(heal)) if times.until.is_some() => heal,
            _ => times.since,
        }
    }

    /// Whether the hosts must still converge. Those outside a healed core need not.
    pub(crate) fn is_open(self, world: &World, scenario: &Scenario) -> bool {
        self.end(world).is_none() && !scenario.has_circumstance(Circumstance::CoreOnly)
    }

    /// Hosts that have caught up once have not converged if they never agree after the heal.
    fn end(self, world: &World) -> Option<SimTime> {
        let names = &world.vocabulary.convergence_after_heal;
        let mut agreed_at = SimTime::ZERO;
        if world.finals.begun_at.is_some() {
            for times in world.milestones().times().filter(|times| names.contains(&times.name)) {
                agreed_at = agreed_at.max(times.after_heal?);
            }
        }
        match self {
            Self::AfterLoad(_) => Some(agreed_at),
            Self::AfterFaults | Self::FromStart => world.milestones().convergence().until,
        }
    }
}

/// When the workloads or the script last sent an operation that is not a read.
fn last_write(world: &World) -> Option<SimTime> {
    let write = world.records().iter().rfind(|record| match &record.event {
        HistoryEvent::Invoke { op, .. } => !record.last && !world.service.is_read(op),
        HistoryEvent::Ok(_) | HistoryEvent::Fail | HistoryEvent::Info => false,
    });
    write.map(|record| record.time)
}

/// The convergence time in nanoseconds. It is infinite if the hosts never converged.
pub(super) fn convergence_time(run: &MeasuredRun<'_>) -> Result<f64, &'static str> {
    let (world, scenario) = (run.world, run.scenario);
    let interval = ConvergenceInterval::of(world, run.injector);
    let interval = interval.ok_or("the run ended before its faults did")?;
    let times = world.milestones().convergence();
    // A time of another kind must not appear beside those after a fault, or where nobody asked.
    let is_baseline = interval != ConvergenceInterval::AfterFaults && !scenario.faults.is_empty();
    // This time also tells whether a missing milestone could still have come.
    let times_milestone = scenario.measures.iter().any(|one| one.name.starts_with("milestones"));
    let is_asked = scenario.wants_measure(TIME_TO_CONVERGE) || times_milestone;
    let is_unasked = run.injector.has_healed() && !is_asked;
    let start = match interval {
        _ if is_baseline && !scenario.has_check(TIME_TO_CONVERGE) => return Err(NO_FAULT),
        ConvergenceInterval::AfterLoad(heal) if !is_unasked => heal,
        ConvergenceInterval::AfterFaults => times.since,
        _ if is_unasked => return Err(NO_FAULT),
        _ => times.since,
    };
    let Some(end) = interval.end(world) else {
        if times.lacks_data && times.until.is_none() && last_write(world).is_none() {
            return Err("no client wrote anything for the hosts to agree on");
        }
        if !interval.is_open(world, scenario) {
            return Err("the hosts outside the healed core need not agree");
        }
        return Ok(f64::INFINITY);
    };
    let has_waited_for_heal = world.finals.begun_at.is_some_and(|heal| heal <= end);
    if times.needed_equality
        && has_waited_for_heal
        && let Some(write) = last_write(world).map(|write| write.clamp(start, end))
        && write - start > end - write
    {
        // Most of the time would be the length of the load.
        return Err("the hosts never agreed while clients wrote; heal when the last fault ends");
    }
    Ok((end - start).as_nanos() as f64)
}

/// Whether the hosts have converged, or need not.
pub(super) fn has_converged(run: &MeasuredRun<'_>) -> bool {
    let interval = ConvergenceInterval::of(run.world, run.injector);
    interval.is_none_or(|interval| !interval.is_open(run.world, run.scenario))
}
