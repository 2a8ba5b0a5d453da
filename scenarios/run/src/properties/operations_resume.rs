//! `operations-resume`: after the heal, each kind of operation succeeds again.
//!
//! Most final operations are reads, so a system that can no longer write would pass them. This
//! check therefore resumes the workloads after the history checks, in rounds. It ends as soon as
//! each kind of operation that the clients have tried again has also succeeded.

use std::cell::RefCell;
use std::time::Duration;

use seedbed_format::Scenario;
use seedbed_interface::{OPERATIONS_RESUME, OperationTally};

use super::unwatched;
use crate::drive::progress::{Awaited, approximate};
use crate::drive::{Claim, ENDED_EARLY, Finding, Judgement, Property, Run};
use crate::measure::Measurements;
use crate::outcome::RunEnd;

/// The operations of the first round, summed over all clients.
const STEPS_PER_ROUND: u32 = 16;
/// Some operations only follow others, so each client takes at least this many steps in a round.
const STEPS_MIN: u32 = 4;
/// Each round is twice as long as the previous one, up to this factor. The clients pause between
/// rounds, and a server may abort a transaction that pauses. So whole ones must fit into a round.
const GROWTH_MAX: u32 = 8;
/// Fewer failures of one kind can be chance.
const FAILURES_MIN: u64 = 10;
/// After this many rounds, the check gives up on kinds that are too rare to fail that often.
const ROUNDS_MAX: u32 = 40;

pub(super) struct OperationsResume {
    judgement: RefCell<Judgement>,
}

impl OperationsResume {
    pub(super) fn of(scenario: &Scenario) -> Option<OperationsResume> {
        let judgement = RefCell::new(Judgement::skipped(ENDED_EARLY));
        scenario.has_check(OPERATIONS_RESUME).then_some(OperationsResume { judgement })
    }
}

impl Property for OperationsResume {
    fn conclude(&self, run: &mut Run<'_>) -> Result<(), RunEnd> {
        self.judgement.replace(resume_workloads(run)?);
        Ok(())
    }

    fn report(&self, _: &Run<'_>, _: &Measurements) -> Vec<Finding> {
        vec![Finding::of_check(OPERATIONS_RESUME, self.judgement.borrow().clone())]
    }
}

fn resume_workloads(run: &mut Run<'_>) -> Result<Judgement, RunEnd> {
    let scenario = run.scenario;
    let unjudged = |why| unwatched(scenario, OPERATIONS_RESUME, why);
    if !run.world.finals.reach_all(run.world.members()) || !run.world.clients().have_finished() {
        return Ok(unjudged("the run has no final heal that brings back all hosts"));
    }
    if !run.scenario.actions.is_empty() || run.world.operator.has_acted_after_heal {
        return Ok(unjudged("the run has actions"));
    }

    let start = run.world.records().len();
    let estimate = run.estimate_for_clients();
    let mut timeout = estimate / 32;
    let mut growth = 1;
    for round in 1.. {
        run_round(run, growth, timeout)?;
        let service = run.world.service;
        let mut tallies = service.tally_operations(&mut run.world.records()[start..].iter());
        tallies.retain(|tally| !service.refusable_operations().contains(&tally.kind));
        if tallies.is_empty() {
            return Ok(unjudged("the workloads have no further operations"));
        }
        tallies.retain(|tally| tally.ok == 0);
        if tallies.is_empty() {
            return Ok(Judgement::Held);
        }

        // The system may only be slow.
        let mut pause = timeout / 2;
        let frequent = tallies.iter().filter(|tally| tally.fail + tally.info >= FAILURES_MIN);
        if let Some(tally) = frequent.min_by_key(|tally| tally.first) {
            let Some(longest) = longest_pause(run, tally, estimate)? else {
                return Ok(Judgement::Held);
            };
            // The rounds would take too many events for a long wait, so the pauses grow then.
            if run.progress.stall.is_some() || round >= ROUNDS_MAX {
                pause = ((run.world.now() - tally.first) / 2).min(longest);
            }
        } else if round >= ROUNDS_MAX {
            break;
        }
        run.extend(run.world.now().saturating_add(pause))?;
        timeout = timeout.saturating_mul(2).min(estimate);
        growth = (2 * growth).min(GROWTH_MAX);
    }
    Ok(unjudged("a kind of operation that failed was too rare to judge"))
}

fn run_round(run: &mut Run<'_>, growth: u32, timeout: Duration) -> Result<(), RunEnd> {
    let clients = run.world.finals.clients_without_cleanup();
    for &client in &clients {
        let steps = (STEPS_PER_ROUND / clients.len() as u32).max(STEPS_MIN);
        run.world.clients_mut().resume(client, steps * growth, timeout);
    }
    while run.world.clients().are_resuming() {
        run.extend(run.world.now().saturating_add(timeout.max(Duration::from_millis(1))))?;
    }
    Ok(())
}

/// The time that is left for a kind of operation that keeps failing. If there is none, reports the
/// miss.
fn longest_pause(
    run: &mut Run<'_>,
    tally: &OperationTally,
    estimate: Duration,
) -> Result<Option<Duration>, RunEnd> {
    let OperationTally { kind, first, fail, info, .. } = *tally;
    let now = run.world.now();
    let description = format!(
        "no `{kind}` succeeded for {}: {fail} refused, {info} with unknown outcome",
        approximate(now - first)
    );
    run.progress.suspicion = None;
    let wait = Awaited {
        property: OPERATIONS_RESUME,
        description: &description,
        since: first,
        missing_at: now,
        estimate,
    };
    if let Some(deadline) = run.deadline_for(&wait)? {
        return Ok(Some(deadline - now));
    }
    let mut message = format!("after the heal, {description}");
    message.extend(run.describe_fast_world());
    run.miss(Claim::Recovery, OPERATIONS_RESUME, message).map(|()| None)
}
