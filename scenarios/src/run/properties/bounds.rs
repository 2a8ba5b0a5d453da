//! The bounds that a scenario's `checks` put on the measures of each run.

use seedbed_sim::SimTime;
use serde::Deserialize;

use crate::format::Band;
use crate::run::drive::{Claim, Driver, ENDED_EARLY, Finding, FinishedRun, Judgement, Property};
use crate::run::measure::Measurements;
use crate::run::measure::standard::CLIENTS_FINISHED_TIME;
use crate::run::world::World;
use crate::util::text::{format_measure, is_time_measure};

pub(super) struct Bound {
    measure: String,
    band: Band,
}

impl Bound {
    /// Among the entries of `checks`, only a bound has a band as its options.
    pub(super) fn of(world: &World) -> impl Iterator<Item = Bound> {
        world.check_plan.checks.iter().filter_map(|planned| {
            let band = Band::deserialize(&planned.check.options).ok()?;
            Some(Bound { measure: planned.check.name.clone(), band })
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

    /// The time by which the clients must have finished, if the bound says that.
    fn deadline_of_clients(&self, heal_at: Option<SimTime>) -> Option<SimTime> {
        let longest_ns = self.longest_ns().filter(|_| self.measure == CLIENTS_FINISHED_TIME)?;
        Some(heal_at?.saturating_add_nanos(longest_ns as u64))
    }

    /// The error describes a miss.
    fn judge(&self, run: &FinishedRun<'_>, measured: &Measurements) -> Result<Judgement, String> {
        let name = &self.measure;
        if let Some(deadline) = self.deadline_of_clients(run.injector.heal_at)
            && !run.world.clients_finished()
            && run.world.now() > deadline
        {
            let most = format_measure(name, self.longest_ns().unwrap_or_default());
            return Err(format!(
                "the clients must finish within {most} of the heal, but never did"
            ));
        }
        // The run may have ended just after the interval began, so this is not a violation.
        if measured.unfinished.contains(name) {
            return Ok(Judgement::Undecided(format!(
                "`{name}` had not finished when the run ended"
            )));
        }
        let Some(&value) = measured.measures.get(name) else {
            return Ok(Judgement::Undecided(format!("this run did not measure `{name}`")));
        };
        // A time that is too long even with the help of the fast world has missed its deadline.
        let is_late = self.longest_ns().is_some_and(|longest_ns| value > longest_ns);
        if run.progress.stall.is_some() && !is_late {
            return Ok(Judgement::skipped("the run went on in a fast world"));
        }
        if self.band.contains(value) {
            return Ok(Judgement::Held);
        }
        Err(describe_miss(name, value, self.band))
    }
}

impl Property for Bound {
    fn open_deadline(&self, run: &Driver<'_>) -> Option<SimTime> {
        self.deadline_of_clients(run.injector.heal_at).filter(|_| !run.world.clients_finished())
    }

    fn report(&self, run: &FinishedRun<'_>, measured: &Measurements) -> Vec<Finding> {
        let name = &self.measure;
        if !run.has_whole_history() {
            return vec![Finding::of_check(name, Judgement::skipped(ENDED_EARLY))];
        }
        vec![match self.judge(run, measured) {
            Ok(judgement) => Finding::of_check(name, judgement),
            Err(miss) => Finding::miss(Claim::Expectation, name, miss, (&run.world, &run.injector)),
        }]
    }
}

/// Describes a value of the measure `name` that lies outside its bounds.
pub(crate) fn describe_miss(name: &str, value: f64, band: Band) -> String {
    let rounded = |number: f64| format_measure(name, number);
    let (relation, bounds) = match band {
        Band::Between((low, high)) => ("between", vec![low.0, high.0]),
        Band::AtMost(high) => ("at most", vec![high.0]),
        Band::AtLeast(low) => ("at least", vec![low.0]),
    };
    // Rounding must not make the value look equal to a bound.
    let is_close = bounds.iter().any(|bound| rounded(*bound) == rounded(value));
    let unit = if is_time_measure(name) { "ns" } else { "" };
    let show = |number: f64| if is_close { format!("{number}{unit}") } else { rounded(number) };
    let bounds: Vec<String> = bounds.into_iter().map(show).collect();
    format!("`{name}` is {}, but must be {relation} {}", show(value), bounds.join(" and "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missed_bound_is_rounded_unless_that_hides_the_difference() {
        let band = Band::deserialize(serde_json::json!({ "at_most": 2e9 })).unwrap();
        let text = |value| describe_miss("a_ns", value, band);
        assert_eq!(text(2_852_980_745.0), "`a_ns` is 2.852s, but must be at most 2s");
        assert_eq!(text(2e9 + 1.0), "`a_ns` is 2000000001ns, but must be at most 2000000000ns");
    }
}
