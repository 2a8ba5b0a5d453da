//! The history checks of a scenario, and its bounds on measures.

pub(super) mod growing;
pub(super) mod plan;
pub(super) mod report;
pub(crate) mod terms;

use std::time::Duration;

use seedbed_interface::{ClientHistory, Verdict};
use seedbed_sim::{ClientRecord, HistoryEvent, Subject, Value};
use serde::Deserialize;

use self::plan::{Origin, PlannedCheck};
use crate::format::{Band, Named};
use crate::run::Reason;
use crate::run::measure::Measurements;
use crate::run::measure::standard::CLIENTS_FINISHED_TIME;
use crate::run::world::World;
use crate::util::text::{format_measure, is_time_measure};

/// The result of one entry of `checks`.
pub(crate) struct CheckResult {
    check: Named,
    origin: Origin,
    /// `None` for an invariant, or for a bound on a measure.
    verdict: Option<Verdict>,
    /// Whether a violation may go away if the final operations run later.
    pub(crate) is_eventual: bool,
}

impl CheckResult {
    pub(crate) fn has_failed(&self) -> bool {
        matches!(self.verdict, Some(Verdict::Fail(..)))
    }

    pub(super) fn is_bound(&self) -> bool {
        self.verdict.is_none() && !self.check.options.is_null()
    }

    pub(crate) fn name(&self) -> &str {
        &self.check.name
    }

    /// The property and its verdict. `unfinished_for` is the time since the heal, if a client has
    /// not finished. [`Verdict::Vacuous`] means that the check is skipped.
    pub(super) fn conclude(
        &self,
        measured: &Measurements,
        unfinished_for: Option<Duration>,
    ) -> (String, Verdict) {
        let is_default = matches!(self.origin, Origin::Default | Origin::WithoutCrashes);
        let verdict = match &self.verdict {
            Some(Verdict::Vacuous(why)) if !is_default => Verdict::Unknown(why.clone()),
            Some(Verdict::Unknown(why)) if is_default => {
                Verdict::Unknown(format!("{why}\nthis check runs by default; `checks` replaces it"))
            }
            Some(verdict) => verdict.clone(),
            // A bound always has options, so this is an invariant. The kernel has checked it.
            None if self.check.options.is_null() => Verdict::Pass,
            None => check_bound(&self.check, measured, unfinished_for),
        };
        (self.check.name.clone(), verdict)
    }
}

/// One result per property, in the order of `checks`. Only the skipped checks have a verdict.
fn planned_results(world: &World) -> Vec<CheckResult> {
    let mut results = Vec::new();
    for PlannedCheck { check, origin } in world.check_plan.checks.iter().cloned() {
        let skipped = |why: &str| Some(Verdict::Vacuous(why.to_owned()));
        let verdict = match origin {
            Origin::Requested => None,
            Origin::Impossible(why) => Some(Verdict::Unknown(why.to_owned())),
            _ if world.check_plan.needs_sticky_clients && world.asked_hosts.len() > 1 => {
                skipped("promised only to sticky clients, but the script asks several hosts")
            }
            Origin::Promised => None,
            _ if world.records().is_empty() => skipped("the run has no client operations"),
            Origin::WithoutCrashes if has_lost_a_host(world) => {
                skipped("promised only if no host goes down")
            }
            Origin::WithoutCrashes | Origin::Default => None,
        };
        results.push(CheckResult { check, origin, verdict, is_eventual: false });
    }
    if results.is_empty() {
        return results;
    }

    let eventual = world.service.eventual_checks();
    for result in &mut results {
        result.is_eventual = eventual.contains(&result.check.name.as_str());
    }
    results
}

/// A history in which the final operations count as ordinary ones.
fn without_finals(history: &ClientHistory) -> Vec<ClientRecord<Value, Value>> {
    history.iter().map(|record| ClientRecord { last: false, ..record.clone() }).collect()
}

/// Checks the history. Returns one result per property, in the order of `checks`.
pub(crate) fn check_history(world: &World) -> Vec<CheckResult> {
    let mut results = planned_results(world);
    if results.is_empty() {
        return results;
    }
    if world.is_disturbed {
        for result in results.iter_mut().filter(|result| result.is_eventual) {
            result.verdict = Some(Verdict::Vacuous("an action followed the final heal".to_owned()));
        }
        run_checkers(world, &without_finals(world.records()), results.iter_mut().collect());
        return results;
    }
    let Some(last_round) = world.last_round else {
        run_checkers(world, world.records(), results.iter_mut().collect());
        return results;
    };
    // An eventual check must not see the final reads that came too early.
    let (earlier, latest) = world.records().split_at(last_round);
    let kept = earlier.iter().filter(|record| !record.last).chain(latest);
    let (eventual, others) = results.iter_mut().partition(|result| result.is_eventual);
    run_checkers(world, &kept.cloned().collect::<Vec<_>>(), eventual);
    run_checkers(world, world.records(), others);
    results
}

/// Whether a host that has booted is down, or has restarted.
fn has_lost_a_host(world: &World) -> bool {
    world.hosts.iter().any(|host| match world.incarnation(*host) {
        0 => false,
        1 => !world.is_up(*host),
        _ => true,
    })
}

/// Fills in the verdicts of the history checkers among `results`.
fn run_checkers(world: &World, history: &ClientHistory, mut results: Vec<&mut CheckResult>) {
    results.retain(|result| result.verdict.is_none());
    let names: Vec<&str> = results.iter().map(|result| result.check.name.as_str()).collect();
    let verdicts = world.service.check_history(history, &names);
    assert_eq!(verdicts.len(), results.len(), "a service answers each check, or it would pass");
    for (result, verdict) in results.into_iter().zip(verdicts) {
        result.verdict = verdict;
        if result.has_failed() && !world.submissions.is_empty() {
            recheck_with_submissions(world, history, result);
        }
        if let Some(Verdict::Fail(message, subject)) = &result.verdict
            && is_excused(world, history, subject)
        {
            result.verdict =
                Some(Verdict::Unknown(Reason::excused(result.name(), message).message));
        }
    }
}

/// Whether a violation cites a successful operation. If not, the check may only miss a reply.
fn cites_result(history: &ClientHistory, subject: &Subject) -> bool {
    let mut successes = history.iter().filter(|record| matches!(record.event, HistoryEvent::Ok(_)));
    successes.any(|record| subject.items.contains(&record.op.to_string()))
}

/// Whether a check may have failed only because an action has left an operation without a result.
fn is_excused(world: &World, history: &ClientHistory, subject: &Subject) -> bool {
    let mut by_hand = history.iter().filter(|record| record.op.client.is_operator());
    let cites_request = world.has_manual_requests
        && by_hand.any(|record| subject.items.contains(&record.op.to_string()));
    (world.is_disturbed || cites_request) && !cites_result(history, subject)
}

/// A client may have read a value that the script has submitted. So a violation counts only if it
/// remains when each submission is an operation with an unknown outcome.
fn recheck_with_submissions(world: &World, history: &ClientHistory, result: &mut CheckResult) {
    let mut complete = [&world.submissions[..], history].concat();
    complete.sort_by_key(|record| record.time);
    match world.service.check_history(&complete, &[result.name()]).pop().flatten() {
        Some(Verdict::Fail(..)) | None => {}
        Some(Verdict::Vacuous(why)) => result.verdict = Some(Verdict::Unknown(why)),
        verdict => result.verdict = verdict,
    }
}

fn check_bound(
    named: &Named,
    measured: &Measurements,
    unfinished_for: Option<Duration>,
) -> Verdict {
    let band = match Band::deserialize(&named.options) {
        Ok(band) => band,
        // Validation rejects such a scenario.
        Err(error) => return Verdict::Unknown(error.to_string()),
    };
    if let (Some(time), Band::AtMost(most) | Band::Between((_, most))) = (unfinished_for, band)
        && named.name == CLIENTS_FINISHED_TIME
        && time.as_nanos() as f64 > most.0
    {
        let most = format_measure(&named.name, most.0);
        let message = format!("the clients must finish within {most} of the heal, but never did");
        return Verdict::Fail(message, Subject::default());
    }
    // The run may have ended just after the interval began, so this is not a violation.
    if measured.unfinished.contains(&named.name) {
        return Verdict::Unknown(format!("`{}` had not finished when the run ended", named.name));
    }
    let Some(number) = measured.measures.get(&named.name) else {
        return Verdict::Unknown(format!("this run did not measure `{}`", named.name));
    };
    if band.contains(*number) {
        return Verdict::Pass;
    }
    Verdict::Fail(describe_miss(&named.name, *number, band), Subject::default())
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
