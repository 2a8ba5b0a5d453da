//! `steady-progress`: in a quiet period, no operation starves and a healthy leader stays.
//!
//! The load ends at the heal, so the other checks of progress miss a bug that needs it. But an
//! overloaded system also keeps its clients waiting, through no fault of its own. The two differ in
//! what happens when the load stops:
//!
//! ```text
//!              | an operation waits for all of `settle` | the load stops
//! starved      |----------------------------------------|-| all is answered, nothing lags
//! overloaded   |----------------------------------------|--- works off its queues ---|
//! ```

use std::cell::{Cell, RefCell};
use std::time::Duration;

use seedbed_format::Scenario;
use seedbed_interface::STEADY_PROGRESS;
use seedbed_sim::{HistoryEvent, SimTime};

use super::stable_leader::Leadership;
use super::unwatched;
use crate::drive::progress::{approximate, slowest_exchange};
use crate::drive::{Alarm, Claim, Finding, Judgement, Property, Run};
use crate::measure::Measurements;
use crate::outcome::RunEnd;
use crate::world::World;

/// After this many exchanges, every host has heard from a new leader, and the leader has heard from
/// each rival that began to campaign before that.
const EXCHANGES_UNTIL_ESTABLISHED: u32 = 4;
/// The check looks at the leader this often within the protocol's estimate.
const LOOKS_PER_ESTIMATE: u32 = 16;
/// A system without a queue completes a pending operation within this many exchanges.
const EXCHANGES_TO_COMPLETE: u32 = 8;
/// The wait counts as starvation only if it is this many times as long as that.
const WAIT_PER_COMPLETION: u32 = 10;
/// A waiting operation starves only if this many others succeed meanwhile. With fewer, the load is
/// hardly what keeps it waiting.
const OVERTAKING_OPERATIONS_MIN: usize = 10;

const NO_QUIET_PERIOD: &str = "the run has no quiet period";
const OVERLOADED: &str = "an operation waited for long, but the system may have been overloaded";
const DISTURBED: &str = "an operation waited for long, but its messages may have been lost";
const DECLINED: &str = "an operation waited for long, but the hosts declined it";
const NEW_LEADER: &str = "an operation waited for long, but the leader kept changing";

#[derive(Default)]
pub(super) struct SteadyProgress {
    leader: Cell<Option<WatchedLeader>>,
    /// The latest look that has found a leader gone.
    leader_lost_at: Cell<SimTime>,
    /// The alarm of the next look at the leader.
    next_look: Cell<Option<Alarm>>,
    /// The counts at the start of the latest quiet period.
    period: Cell<Option<PeriodStart>>,
    wait: RefCell<Option<LongWait>>,
    /// Why the run could not judge a long wait or a change of the leader.
    doubt: RefCell<Option<String>>,
}

#[derive(Clone, Copy)]
struct WatchedLeader {
    leadership: Leadership,
    since: SimTime,
    /// Whether it has lasted so long that only a bug can end it.
    is_established: bool,
}

#[derive(Clone, Copy)]
struct PeriodStart {
    time: SimTime,
    missing_messages: u64,
}

/// An operation for which a quiet period has waited in vain.
struct LongWait {
    /// Rings when a system without a queue has completed the operation.
    alarm: Alarm,
    message: String,
}

impl SteadyProgress {
    pub(super) fn of(scenario: &Scenario) -> Option<SteadyProgress> {
        scenario.has_check(STEADY_PROGRESS).then(SteadyProgress::default)
    }

    /// Notes the start of a quiet period. Returns whether it is the run's first.
    fn note_period(&self, start: SimTime, world: &World) -> bool {
        let previous = self.period.get();
        if previous.is_none_or(|period| period.time != start) {
            let missing_messages = missing_messages(world);
            self.period.set(Some(PeriodStart { time: start, missing_messages }));
        }
        previous.is_none()
    }

    /// Follows the leader until it is established. From then on, it must stay.
    fn look_at_leader(&self, run: &mut Run<'_>) -> Result<(), RunEnd> {
        let (world, now) = (&run.world, run.world.now());
        let trial = slowest_exchange(world).saturating_mul(EXCHANGES_UNTIL_ESTABLISHED);
        let watched = self.leader.take();
        let end = watched.and_then(|leader| leader.leadership.describe_end(world));
        if end.is_some() {
            self.leader_lost_at.set(now);
        }
        self.leader.set(match (watched, end) {
            (Some(leader), None) => {
                Some(WatchedLeader { is_established: now - leader.since >= trial, ..leader })
            }
            (Some(leader), Some(change))
                if leader.is_established && !has_reason_for_new_leader(run) =>
            {
                return self.judge_lost_leader(leader, &change, run);
            }
            _ => Leadership::of(world).map(|leadership| WatchedLeader {
                leadership,
                since: now,
                is_established: false,
            }),
        });
        if !run.injector.has_healed() {
            let is_on_trial = self.leader.get().is_some_and(|leader| !leader.is_established);
            let usual = run.progress.estimate / LOOKS_PER_ESTIMATE;
            let pause = if is_on_trial { trial } else { usual };
            let at = now.saturating_add(pause.max(Duration::from_micros(1)));
            self.next_look.set(Some(run.set_alarm(at)));
        }
        Ok(())
    }

    fn judge_lost_leader(
        &self,
        leader: WatchedLeader,
        change: &str,
        run: &mut Run<'_>,
    ) -> Result<(), RunEnd> {
        let loss = (missing_messages(&run.world) > 0).then(|| "messages were lost".to_owned());
        if let Some(excuse) = loss.or_else(|| run.excuse_for_timeout()) {
            self.note_doubt(&format!("a leader lost its term, but {excuse}"));
            return Ok(());
        }
        let WatchedLeader { leadership, since, .. } = leader;
        let message = format!(
            "a healthy leader did not last\n{} at {since}, and no message was lost, but {change}",
            leadership.describe()
        );
        run.miss(Claim::Expectation, STEADY_PROGRESS, message)
    }

    fn note_doubt(&self, why: &str) {
        self.doubt.borrow_mut().get_or_insert_with(|| why.to_owned());
    }

    fn judge_wait(&self, run: &mut Run<'_>, alarm: Alarm) -> Result<(), RunEnd> {
        let Some(wait) = self.wait.borrow_mut().take_if(|wait| wait.alarm == alarm) else {
            return Ok(());
        };
        let has_lag = run.world.simulation.backlogs().iter().any(|backlog| backlog.remaining > 0);
        if has_lag || run.world.clients().have_pending_work() {
            self.note_doubt(OVERLOADED);
            return Ok(());
        }
        run.miss(Claim::Expectation, STEADY_PROGRESS, wait.message)
    }
}

impl Property for SteadyProgress {
    fn on_wake(&self, run: &mut Run<'_>, alarm: Alarm) -> Result<(), RunEnd> {
        let quiet_since = run.injector.quiet_since();
        let is_first = quiet_since.is_some_and(|start| self.note_period(start, &run.world));
        if is_first || self.next_look.get() == Some(alarm) {
            self.look_at_leader(run)?;
        }
        self.judge_wait(run, alarm)
    }

    /// A client that still needs an answer has outlasted the patience of its quiet period.
    fn on_heal(&self, run: &mut Run<'_>) {
        let (Some(period), Some(client)) =
            (self.period.get(), run.world.clients().longest_unanswered())
        else {
            return;
        };
        let world = &run.world;
        let waited = world.now() - client.since;
        let completion = slowest_exchange(world).saturating_mul(EXCHANGES_TO_COMPLETE);
        let completion = completion.min(waited / WAIT_PER_COMPLETION).max(Duration::from_nanos(1));
        let meanwhile =
            world.records().iter().rev().take_while(|record| record.time > client.since);
        let overtaking =
            meanwhile.filter(|record| matches!(record.event, HistoryEvent::Ok(_))).count();
        if missing_messages(world) > period.missing_messages {
            return self.note_doubt(DISTURBED);
        }
        // A host may decline an operation for good, or lose track of it. Its client then asks in
        // vain until its own timeout, however light the load is.
        if client.was_refused || client.was_undecided {
            return self.note_doubt(DECLINED);
        }
        // An operator may move the leadership faster than a client can follow it.
        if self.leader_lost_at.get() > client.since + waited / 2 {
            return self.note_doubt(NEW_LEADER);
        }
        if overtaking < OVERTAKING_OPERATIONS_MIN {
            return self.note_doubt(OVERLOADED);
        }
        let message = format!(
            "an operation starved under load, and completed as soon as the load stopped\n\
             after {} without faults, {}\n\
             {overtaking} other operations succeeded in that time",
            approximate(waited),
            client.description,
        );
        let alarm = run.stay_until(run.world.now().saturating_add(completion));
        self.wait.replace(Some(LongWait { alarm, message }));
    }

    fn report(&self, run: &Run<'_>, _: &Measurements) -> Vec<Finding> {
        if self.period.get().is_none() {
            self.note_doubt(NO_QUIET_PERIOD);
        }
        let judgement = match &*self.doubt.borrow() {
            Some(why) => unwatched(run.scenario, STEADY_PROGRESS, why),
            None => Judgement::Held,
        };
        vec![Finding::of_check(STEADY_PROGRESS, run.if_complete(judgement))]
    }
}

/// Whether the scenario itself may depose a leader: by a fault, or through an operator.
fn has_reason_for_new_leader(run: &Run<'_>) -> bool {
    let (scenario, world) = (run.scenario, &run.world);
    let has_faults = !scenario.faults.is_empty() || !scenario.buggify.is_off();
    has_faults || world.operator.has_interfered || world.finals.has_operator(world.members())
}

/// The number of messages that will never arrive.
fn missing_messages(world: &World) -> u64 {
    let counts = world.counts();
    counts.lost + counts.cut + counts.queue_dropped + counts.undecodable
}
