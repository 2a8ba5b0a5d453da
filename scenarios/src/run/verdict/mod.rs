//! The third stage of a run: decides its verdict.

mod conditions;
mod evidence;
pub(super) mod limits;

use seedbed_interface::Verdict as CheckVerdict;
use seedbed_sim::{ASSERTIONS, CLIENTS_DONE, NODE_PANICKED, VecMap, Violation};

pub(super) use self::conditions::FailedRun;
use super::checks::growing::earliest_violation;
use super::checks::{CheckResult, check_history};
use super::drive::{FinishedRun, RunEnd};
use super::measure::Measurements;
use super::search::SEARCH;
use super::{CheckReport, IDLE_WORKLOADS, Reason, Verdict, Warning, panics};

/// A verdict and its evidence.
pub(super) struct Conclusion {
    pub(super) verdict: Verdict,
    /// Invariant: only a pass has no reason.
    pub(super) reason: Option<Reason>,
    /// In order. Invariant: only a failure has any.
    pub(super) violations: Vec<Violation>,
    pub(super) checks: CheckReport,
    pub(super) warnings: VecMap<Warning, String>,
}

pub(super) fn decide(run: &FinishedRun<'_>, measured: &Measurements) -> Conclusion {
    let mut violations = violations_during(run);
    assert!(run.end != RunEnd::Violation || !violations.is_empty(), "a violation was lost");
    let mut unknown = why_incomplete(run).or_else(|| run.excused.clone());
    if let Some(problem) = run.world.assertion_problem() {
        unknown.get_or_insert(Reason::new(ASSERTIONS, problem));
    }
    if run.request.options.checks_growing_history
        && let Some(found) = earliest_violation(&run.world)
    {
        violations.insert(violations.partition_point(|other| other.time <= found.time), found);
    }

    // In a history that stops abruptly, checkers and bounds could report false violations.
    let is_cut_off = matches!(
        run.end,
        RunEnd::Limit(_)
            | RunEnd::ScriptLimit(_)
            | RunEnd::Early
            | RunEnd::NeverReady(_)
            | RunEnd::Unreached(_)
            | RunEnd::ClientsBlocked(_)
    );
    let mut results = Vec::new();
    if !is_cut_off && (violations.is_empty() || run.request.options.keep_going) {
        let (time, event) = (run.world.now(), run.world.events());
        results = results_of_checks(run, measured);
        for (property, verdict) in results.iter().cloned() {
            match verdict {
                CheckVerdict::Pass | CheckVerdict::Vacuous(_) => {}
                CheckVerdict::Fail(message, subject) => {
                    violations.push(Violation { property, message, subject, time, event });
                }
                CheckVerdict::Unknown(message) => {
                    unknown.get_or_insert(Reason { property, message });
                }
            }
        }
    }

    // A violation counts even in an incomplete run. Only a complete run shows that a fault never
    // took effect.
    let (verdict, reason) = if let Some(first) = violations.first() {
        (Verdict::Fail, Some(Reason::new(&first.property, first.message.clone())))
    } else if unknown.is_some() {
        (Verdict::Unknown, unknown)
    } else if let Some(idle) = run.injector.vacuous().or_else(|| idle_workloads(run, measured)) {
        (Verdict::Vacuous, Some(idle))
    } else {
        assert_eq!(run.end, RunEnd::End, "only a complete run can pass");
        (Verdict::Pass, None)
    };
    let mut warnings = run.warnings.clone();
    if let (Verdict::Pass, Some(message)) = (verdict, measured.demand.describe_few_successes()) {
        warnings.insert(Warning::FewSuccesses, message);
    }
    let checks = evidence::report(run, &results, &violations);
    Conclusion { verdict, reason, violations, checks, warnings }
}

/// Every safety property holds in a system that does nothing, so such a run proves none.
fn idle_workloads(run: &FinishedRun<'_>, measured: &Measurements) -> Option<Reason> {
    let scenario = run.request.scenario;
    let expects_work = !scenario.workloads.is_empty() && scenario.optional_workloads.is_none();
    if !expects_work || measured.demand.has_success() {
        return None;
    }
    let message = "workloads completed no operation, apart from the final ones: lighten the \
                   faults, heal later, or give a reason in `optional_workloads`";
    Some(Reason::new(IDLE_WORKLOADS, message.to_owned()))
}

/// The violations that the kernel and the driver have found, in order.
fn violations_during(run: &FinishedRun<'_>) -> Vec<Violation> {
    let mut violations = [run.world.violations(), &run.violations].concat();
    // The sort is stable, so within an event the kernel's violations come first.
    violations.sort_by_key(|violation| violation.event);
    for panic in violations.iter_mut().filter(|found| found.property == NODE_PANICKED) {
        panic.message = panics::with_location(&panic.message);
    }
    violations
}

/// The reason why the run did not reach its end, unless that was a violation.
fn why_incomplete(run: &FinishedRun<'_>) -> Option<Reason> {
    let time = run.world.now();
    Some(match &run.end {
        RunEnd::End | RunEnd::Violation => return None,
        RunEnd::Limit(limit) => {
            let mut message = limits::describe(*limit, &run.request.scenario.limits, &run.world);
            if let Some(suspicion) = &run.suspicion {
                message += &format!("\nthe run went on because {suspicion}");
            }
            Reason::new(limits::property_of(*limit, &run.world), message)
        }
        RunEnd::ScriptLimit(limit) => {
            Reason::new(limits::LIMITS, format!("the run reached a limit at {time}: {limit}"))
        }
        RunEnd::Early => Reason::new("until", format!("the run was stopped at {time}")),
        RunEnd::InScript(at) => {
            Reason::new("script", format!("the run ended at {time}, when the script was at {at}"))
        }
        RunEnd::Unreached(name) => {
            Reason::new(name, format!("the run ended at {time}, before the milestone `{name}`"))
        }
        RunEnd::NeverReady(why) => Reason::new("never-ready", why.clone()),
        RunEnd::ClientsBlocked(why) => Reason::new(CLIENTS_DONE, why.clone()),
        RunEnd::InSearch(why) => Reason::new(SEARCH, why.clone()),
    })
}

/// The property and the result of each entry of `checks`.
fn results_of_checks(
    run: &FinishedRun<'_>,
    measured: &Measurements,
) -> Vec<(String, CheckVerdict)> {
    let results = match &run.ending.checked {
        Some(results) => results,
        None => &check_history(&run.world),
    };
    let is_unfinished = run.injector.healed && !run.world.clients_finished();
    let unfinished_since = run.injector.heal_at.filter(|_| is_unfinished);
    let unfinished_for = unfinished_since.map(|heal_at| run.world.now() - heal_at);
    let has_interfered = run.injector.manual.has_interfered;
    let conclude = |result: &CheckResult| match result.conclude(measured, unfinished_for) {
        (name, CheckVerdict::Fail(miss, _)) if has_interfered && result.is_bound() => {
            let Reason { property, message } = Reason::excused(&name, &miss);
            (property, CheckVerdict::Unknown(message))
        }
        concluded => concluded,
    };
    results.iter().map(conclude).collect()
}
