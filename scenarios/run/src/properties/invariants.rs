//! The invariants, which the kernel checks after every event.

use seedbed_sim::Premise;
use seedbed_sim::control::NODE_PANICKED;
use seedbed_sim::runtime::ASSERTIONS;

use crate::drive::{Finding, Judgement, Property, Run, Scope};
use crate::measure::Measurements;
use crate::panics;
use crate::world::World;

/// One reason for all invariants keeps the report short.
const NOTHING_TO_COMPARE: &str = "nothing to compare";

pub(super) struct Invariants;

impl Property for Invariants {
    fn report(&self, run: &Run<'_>, _: &Measurements) -> Vec<Finding> {
        let (world, plan) = (&run.world, &run.world.check_plan);
        let mut findings = Vec::new();
        for violation in world.violations() {
            let mut violation = Box::new(violation.clone());
            if violation.property == NODE_PANICKED {
                violation.message = panics::with_location(&violation.message);
            }
            let name = violation.property.clone();
            findings.push(Finding::of_run(&name, Judgement::Violated(violation)));
        }
        if let Some(problem) = world.programs().assertion_problem() {
            findings.push(Finding::of_run(ASSERTIONS, Judgement::Undecided(problem)));
        }

        for name in &plan.invariants {
            let judgement = judge(run, name);
            if run.scenario.has_check(name) {
                findings.push(Finding::of_check(name, run.if_complete(judgement.clone())));
            }
            findings.push(Finding { property: name.clone(), scope: Scope::Invariant, judgement });
        }
        findings
    }
}

/// Judges an invariant that no event has violated.
fn judge(run: &Run<'_>, name: &str) -> Judgement {
    let (world, scenario) = (&run.world, run.scenario);
    let premise = world.simulation.premises().iter().find(|(invariant, _)| *invariant == name);
    let Some(&(_, premise)) = premise else { return Judgement::Held };
    let Some(missing) = describe_if_missing(premise, world) else { return Judgement::Held };

    let why = format!("{NOTHING_TO_COMPARE}, because {missing}");
    let is_about_work = matches!(premise, Premise::Result(_)) && scenario.expects_work();
    if scenario.has_check(name) || is_about_work {
        Judgement::Untested(why)
    } else {
        Judgement::skipped(NOTHING_TO_COMPARE)
    }
}

/// A protocol that embeds another one need not offer its milestones. A premise that the run cannot
/// observe therefore counts as met.
fn describe_if_missing(premise: Premise, world: &World) -> Option<String> {
    match premise {
        Premise::Milestone(name) | Premise::Result(name) => {
            let times = world.milestones().times().find(|times| times.name == name)?;
            times.first.is_none().then(|| format!("the run never reached `{name}`"))
        }
        Premise::Message(name) => {
            // The kinds of an embedded protocol have a prefix.
            let is_meant = |kind: &str| kind.rsplit('/').next() == Some(name) || kind == name;
            let kinds = world.kinds().iter().zip(&world.counts().by_kind);
            let sent = kinds.filter(|(kind, _)| is_meant(kind)).map(|(_, sent)| *sent).max()?;
            (sent == 0).then(|| format!("no host sent `{name}`"))
        }
    }
}
