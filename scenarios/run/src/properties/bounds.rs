//! The bounds that a scenario's `checks` put on the measures of each run.

use std::time::Duration;

use seedbed_format::{Band, measure_name};
use seedbed_sim::SimTime;
use serde::Deserialize;

use crate::drive::{Claim, ENDED_EARLY, Finding, Judgement, Property, Run};
use crate::faults::FaultInjector;
use crate::measure::Measurements;
use crate::measure::convergence::ConvergenceInterval;
use crate::measure::standard::{CLIENTS_FINISHED_TIME, StandardMeasure, TIME_TO_CONVERGE};
use crate::outcome::RunEnd;
use crate::util::text::{format_measure, is_time_measure};
use crate::world::World;

pub(super) struct MeasureBound {
    measure: String,
    band: Band,
}

impl MeasureBound {
    /// Among the entries of `checks`, only a bound has a band as its options.
    pub(super) fn of(world: &World) -> impl Iterator<Item = MeasureBound> {
        world.check_plan.checks.iter().filter_map(|planned| {
            let band = Band::deserialize(&planned.check.options).ok()?;
            Some(MeasureBound { measure: planned.check.name.clone(), band })
        })
    }

    /// The longest time that the bound allows, in nanoseconds. Such a bound is a deadline.
    fn longest_ns(&self) -> Option<f64> {
        match self.band {
            Band::AtMost(most) | Band::Between((_, most)) => {
                is_time_measure(&self.measure).then_some(most.0)
            }
            Band::AtLeast(_) => None,
        }
    }

    /// The first moment at which an interval that begins at `start` is too long.
    fn missed_at(&self, start: SimTime) -> Option<SimTime> {
        Some(start.saturating_add_nanos(self.longest_ns()? as u64).saturating_add_nanos(1))
    }

    /// Present if this bounds the convergence time. The runner does not know when others start.
    fn interval(&self, world: &World, injector: &FaultInjector) -> Option<ConvergenceInterval> {
        ConvergenceInterval::of(world, injector).filter(|_| self.measure == TIME_TO_CONVERGE)
    }

    /// The time that a measure without a value has already taken, if the runner knows its start.
    fn elapsed_ns(&self, run: &Run<'_>) -> Option<f64> {
        let interval = self.interval(&run.world, &run.injector)?;
        Some((run.world.now() - interval.start_of_deadline(&run.world)).as_nanos() as f64)
    }

    /// The error describes a miss.
    fn judge(&self, run: &Run<'_>, measured: &Measurements) -> Result<Judgement, String> {
        let (key, name) = (&self.measure, measure_name(&self.measure));
        if measured.unfinished.contains(key) {
            if let (Some(longest_ns), Some(elapsed_ns)) = (self.longest_ns(), self.elapsed_ns(run))
                && elapsed_ns > longest_ns
            {
                let most = format_measure(key, longest_ns);
                return Err(format!(
                    "`{name}` must be at most {most}, but the hosts never converged"
                ));
            }
            // Only a time can miss its bound before it has finished.
            if run.progress.stall.is_some() && !is_time_measure(key) {
                return Ok(Judgement::skipped("seedbed had to speed up the network and hosts"));
            }
            // The run may have ended just after the interval began, so this is not a violation.
            return Ok(Judgement::Undecided(format!(
                "`{name}` had not finished when the run ended"
            )));
        }
        let Some(&value) = measured.measures.get(key) else {
            let mut why = format!("this run did not measure `{name}`");
            why.extend(measured.absent.get(key).map(|reason| format!(", because {reason}")));
            return Ok(Judgement::Untested(why));
        };
        // A time that is too long even with the help of the fast world has missed its deadline.
        let is_late = self.longest_ns().is_some_and(|longest_ns| value > longest_ns);
        if run.progress.stall.is_some() && !is_late {
            return Ok(Judgement::skipped("seedbed had to speed up the network and hosts"));
        }
        // Clients that give up hide the true latency, which may lie anywhere above the value.
        if let Some(timeouts) = self.describe_timeouts(measured) {
            let is_decided = match self.band {
                Band::AtLeast(_) => self.band.contains(value),
                Band::AtMost(_) | Band::Between(_) => is_late,
            };
            if !is_decided {
                return Ok(Judgement::Untested(format!(
                    "{timeouts}\nraise the clients' `timeout` above the bound"
                )));
            }
        }
        if self.band.contains(value) {
            return Ok(Judgement::Held);
        }
        Err(describe_miss(key, value, self.band))
    }

    fn describe_timeouts(&self, measured: &Measurements) -> Option<String> {
        StandardMeasure::find(&self.measure)?.describe_timeouts(&measured.demand)
    }
}

impl Property for MeasureBound {
    /// An unfinished time of the protocol gets all of its bound in the scenario's own world.
    fn open_deadline(&self, run: &Run<'_>) -> Option<SimTime> {
        let deadline = self.missed_at(run.injector.heal_at()?)?;
        let measures = run.world.simulation.measures();
        let own = measures.iter().find(|own| own.key == self.measure)?;
        own.value.is_ok_and(f64::is_infinite).then_some(deadline)
    }

    fn report(&self, run: &Run<'_>, measured: &Measurements) -> Vec<Finding> {
        let name = measure_name(&self.measure);
        if !run.has_whole_history() {
            return vec![Finding::of_check(name, Judgement::skipped(ENDED_EARLY))];
        }
        vec![match self.judge(run, measured) {
            Ok(judgement) => Finding::of_check(name, judgement),
            Err(miss) => Finding::miss(Claim::Expectation, name, miss, &run.world),
        }]
    }
}

/// A bound on the convergence time. Its deadline may lie after the end of the scenario, so the run
/// goes on until then.
pub(super) struct ConvergenceDeadline(MeasureBound);

impl ConvergenceDeadline {
    pub(super) fn of(world: &World) -> impl Iterator<Item = ConvergenceDeadline> {
        MeasureBound::of(world).map(ConvergenceDeadline)
    }
}

impl Property for ConvergenceDeadline {
    fn open_deadline(&self, run: &Run<'_>) -> Option<SimTime> {
        let interval = self.0.interval(&run.world, &run.injector)?;
        let is_open = interval.is_open(&run.world, run.scenario);
        self.0.missed_at(interval.start_of_deadline(&run.world)).filter(|_| is_open)
    }

    fn conclude(&self, run: &mut Run<'_>) -> Result<(), RunEnd> {
        let Some(interval) = self.0.interval(&run.world, &run.injector) else { return Ok(()) };
        let Some(deadline) = self.open_deadline(run) else { return Ok(()) };
        let scenario = run.scenario;
        run.extend_while(deadline, |world| interval.is_open(world, scenario))
    }

    /// [`MeasureBound`] judges the time.
    fn report(&self, _: &Run<'_>, _: &Measurements) -> Vec<Finding> {
        Vec::new()
    }
}

/// A bound on the time in which the clients finish. Unlike other bounds, it is a deadline that the
/// run can miss before the measure has a value.
pub(super) struct ClientsDeadline {
    longest: Duration,
}

impl ClientsDeadline {
    pub(super) fn of(world: &World) -> impl Iterator<Item = ClientsDeadline> {
        let bounds = MeasureBound::of(world).filter(|bound| bound.measure == CLIENTS_FINISHED_TIME);
        let times = bounds.filter_map(|bound| bound.longest_ns());
        times.map(|longest_ns| ClientsDeadline { longest: Duration::from_nanos(longest_ns as u64) })
    }

    /// The first moment at which the deadline is missed. `None` once the clients have finished.
    fn missed_at(&self, world: &World, injector: &FaultInjector) -> Option<SimTime> {
        let is_open = injector.has_healed()
            && world.finals.last_round.is_none()
            && !world.clients().have_finished();
        let heal_at = injector.heal_at().filter(|_| is_open)?;
        Some(heal_at.saturating_add(self.longest).saturating_add_nanos(1))
    }
}

impl Property for ClientsDeadline {
    fn open_deadline(&self, run: &Run<'_>) -> Option<SimTime> {
        self.missed_at(&run.world, &run.injector)
    }

    /// No other property waits for the clients if the protocol does not promise that they finish.
    fn conclude(&self, run: &mut Run<'_>) -> Result<(), RunEnd> {
        let Some(deadline) = self.open_deadline(run) else { return Ok(()) };
        run.extend_while(deadline, |world| !world.clients().have_finished())
    }

    /// Even a run that is cut off can have missed the deadline.
    fn report(&self, run: &Run<'_>, _: &Measurements) -> Vec<Finding> {
        let missed_at = self.missed_at(&run.world, &run.injector);
        let is_judged = !run.has_failed_while_running() || run.request.options.keep_going;
        if !is_judged || missed_at.is_none_or(|missed_at| run.world.now() < missed_at) {
            return Vec::new();
        }
        let most = format_measure(CLIENTS_FINISHED_TIME, self.longest.as_nanos() as f64);
        let message = format!("the clients must finish within {most} of the heal, but never did");
        vec![Finding::miss(
            Claim::Expectation,
            measure_name(CLIENTS_FINISHED_TIME),
            message,
            &run.world,
        )]
    }
}

/// Describes a value of the measure `key` that lies outside its bounds.
pub fn describe_miss(key: &str, value: f64, band: Band) -> String {
    let rounded = |number: f64| format_measure(key, number);
    let (relation, bounds) = match band {
        Band::Between((low, high)) => ("between", vec![low.0, high.0]),
        Band::AtMost(high) => ("at most", vec![high.0]),
        Band::AtLeast(low) => ("at least", vec![low.0]),
    };
    // Rounding must not make the value look equal to a bound.
    let is_close = bounds.iter().any(|bound| rounded(*bound) == rounded(value));
    let unit = if is_time_measure(key) { "ns" } else { "" };
    let show = |number: f64| if is_close { format!("{number}{unit}") } else { rounded(number) };
    let bounds: Vec<String> = bounds.into_iter().map(show).collect();
    let name = measure_name(key);
    format!("`{name}` is {}, but must be {relation} {}", show(value), bounds.join(" and "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missed_bound_is_rounded_unless_that_hides_the_difference() {
        let band = Band::deserialize(serde_json::json!({ "at_most": 2e9 })).unwrap();
        let text = |value| describe_miss("a_ns", value, band);
        assert_eq!(text(2_852_980_745.0), "`a` is 2.853s, but must be at most 2s");
        assert_eq!(text(2e9 + 1.0), "`a` is 2000000001ns, but must be at most 2000000000ns");
    }
}
