//! Lists the properties that a finished run has checked, and those that it has skipped.

use seedbed_interface::{
    CLIENTS_FINISHED, OPERATIONS_RESUME, STABLE_LEADER, STEADY_TRAFFIC, Verdict,
};
use seedbed_sim::{TEST_COMPLETE, Violation};

use crate::format::Check;
use crate::run::CheckReport;
use crate::run::drive::{FinishedRun, RunEnd};

const ENDED_EARLY: &str = "the run ended early";
const NO_HEAL: &str = "the run has no final heal";

/// `results` has the verdict of each planned check. It is empty if the run ended before them.
pub(super) fn report(
    run: &FinishedRun<'_>,
    results: &[(String, Verdict)],
    violations: &[Violation],
) -> CheckReport {
    let plan = &run.world.check_plan;
    let mut report = CheckReport {
        invariants: plan.invariants.len() as u32,
        skipped: plan.skipped.clone(),
        ..CheckReport::default()
    };
    let mut list = |name: &str, why_skipped: Option<&str>| {
        let has_failed = violations.iter().any(|violation| violation.property == name);
        if let Some(why) = why_skipped.filter(|_| !has_failed) {
            let why = why.strip_prefix(&format!("{name}: ")).unwrap_or(why);
            report.skipped.insert(name.to_owned(), why.to_owned());
        } else {
            report.checked.insert(name.to_owned());
        }
    };

    for (index, planned) in plan.checks.iter().enumerate() {
        let name = planned.check.name.as_str();
        let why_skipped = match results.get(index) {
            None => Some(ENDED_EARLY),
            Some((_, Verdict::Vacuous(why) | Verdict::Unknown(why))) => {
                Some(why.lines().next().unwrap_or_default())
            }
            _ if name == STABLE_LEADER && !run.ending.has_watched_leader => {
                Some("no fault began while there was a leader")
            }
            _ if name == OPERATIONS_RESUME => run.ending.why_not_resumed,
            _ if name == STEADY_TRAFFIC && !run.injector.healed => Some(NO_HEAL),
            Some((_, Verdict::Pass | Verdict::Fail(..))) => None,
        };
        list(name, why_skipped);
    }

    // The driver checks these during the run.
    let scenario = run.request.scenario;
    let unless_complete = (run.end != RunEnd::End).then_some(ENDED_EARLY);
    if !scenario.workloads.is_empty() && !plan.skipped.contains_key(CLIENTS_FINISHED) {
        list(CLIENTS_FINISHED, unless_complete.or((!run.injector.healed).then_some(NO_HEAL)));
    }
    for check in scenario.named_checks() {
        if let Check::Milestone(milestone) = check {
            list(&milestone.name, unless_complete);
        }
    }
    if let Some(milestone) = scenario.end.as_ref().and_then(|end| end.when.as_ref()) {
        list(milestone, unless_complete);
    }
    if run.world.milestone_index(TEST_COMPLETE).is_some() {
        list(TEST_COMPLETE, unless_complete);
    }
    if !scenario.script.is_empty() && run.end == RunEnd::End {
        list("script", None);
    }
    if !scenario.search.is_empty() {
        list("search", unless_complete);
    }
    report
}
