//! When the hosts of a run have converged.

use seedbed_format::Scenario;
use seedbed_interface::Circumstance;
use seedbed_sim::SimTime;

use super::MeasuredRun;
use super::latency::Demand;
use crate::faults::FaultInjector;
use crate::world::World;

/// The interval that the convergence time of a run measures. It begins when the last fault ends, or
/// at the start of a run without faults.
#[derive(Clone, Copy)]
pub(crate) struct ConvergenceInterval {
    start: SimTime,
}

impl ConvergenceInterval {
    /// `None` if the heal is still to come, or if the protocol has no milestone of convergence that
    /// describes a state. An event that has happened once says nothing about the end of a fault.
    pub(crate) fn of(world: &World, injector: &FaultInjector) -> Option<Self> {
        let awaits_heal = injector.heal_at().is_some() && !injector.has_healed();
        let is_known = !awaits_heal && !world.vocabulary.convergence_after_heal.is_empty();
        is_known.then(|| ConvergenceInterval { start: world.milestones().convergence().since })
    }

    /// The time from which a deadline counts. Hosts that have caught up with the last fault get the
    /// same time again to agree on the last writes of the load.
    pub(crate) fn start(self, world: &World) -> SimTime {
        let has_caught_up = world.milestones().convergence().until.is_some();
        world.finals.begun_at.filter(|_| has_caught_up).unwrap_or(self.start)
    }

    /// Whether the hosts must still converge. Those outside a healed core need not.
    pub(crate) fn is_open(world: &World, scenario: &Scenario) -> bool {
        end_of_convergence(world).is_none() && !scenario.has_circumstance(Circumstance::CoreOnly)
    }
}

/// Hosts that have caught up once have not converged if they never agree after the heal.
fn end_of_convergence(world: &World) -> Option<SimTime> {
    let names = &world.vocabulary.convergence_after_heal;
    let mut milestones = world.milestones().times().filter(|times| names.contains(&times.name));
    let agree = world.finals.begun_at.is_none() || milestones.all(|one| one.after_heal.is_some());
    world.milestones().convergence().until.filter(|_| agree)
}

/// The convergence time in nanoseconds. It is infinite if the hosts never converged.
pub(super) fn convergence_time(
    run: &MeasuredRun<'_>,
    demand: &Demand,
) -> Result<f64, &'static str> {
    let world = run.world;
    let start = match ConvergenceInterval::of(world, run.injector) {
        Some(interval) => interval.start,
        None if world.vocabulary.convergence_after_heal.is_empty() => {
            return Err("the protocol has no state in which its hosts agree");
        }
        None => return Err("the run ended before its faults did"),
    };
    let (times, writes) = (world.milestones().convergence(), demand.period_of_writes());
    let Some(end) = end_of_convergence(world) else {
        if times.awaits_only_data && writes.is_none() {
            return Err("no client wrote anything for the hosts to agree on");
        }
        if !ConvergenceInterval::is_open(world, run.scenario) {
            return Err("the hosts outside the healed core need not agree");
        }
        return Ok(f64::INFINITY);
    };
    if let Some((first_write, last_write)) = writes.filter(|_| times.needed_equality) {
        if start == SimTime::ZERO && end <= first_write {
            return Err("no fault happened, and the hosts agreed before the first write");
        }
        // Most of the time would then be the length of the load.
        let has_waited_for_heal = world.finals.begun_at.is_some_and(|heal| heal <= end);
        let last_write = last_write.clamp(start, end);
        if has_waited_for_heal && last_write - start > end - last_write {
            return Err(
                "the hosts never agreed while clients wrote; heal when the last fault ends",
            );
        }
    }
    Ok((end - start).as_nanos() as f64)
}

/// Whether the hosts have converged, or need not.
pub(super) fn has_converged(run: &MeasuredRun<'_>) -> bool {
    ConvergenceInterval::of(run.world, run.injector).is_none()
        || !ConvergenceInterval::is_open(run.world, run.scenario)
}
