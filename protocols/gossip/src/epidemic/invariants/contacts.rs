//! The invariant of the contacts in rumor mongering (section 1.4).

use std::time::Duration;

use seedbed_common::message_classes;
use seedbed_common::parts::monitor::{HostMonitor, NamedMonitor};
use seedbed_sim::{InvariantResult, NodeId};

use super::{
    Epidemic, EpidemicMessage, EpidemicStep, Exchange, cycle_of, lacks, starts_contact, updates_in,
    wall_clock_ns,
};

message_classes!(EpidemicMessage {
    RUMORS = "its rumors": EpidemicMessage::Rumors { wants_reply: false, .. },
    PUSH_PULL = "its rumors and a request": EpidemicMessage::Rumors { wants_reply: true, .. },
    ASK = "a request for rumors": EpidemicMessage::Ask,
    FEEDBACK = "feedback": EpidemicMessage::Feedback(_),
    REFUSAL = "a refusal": EpidemicMessage::Refused | EpidemicMessage::Busy,
});

/// The paper's figures for residue and traffic rest on these rules.
pub(super) fn contacts_follow_options() -> NamedMonitor<impl HostMonitor<Epidemic>> {
    let about = "a host makes one contact per cycle, and answers truthfully up to its limit";
    NamedMonitor { name: "contacts-follow-options", about, initial: ContactMonitor::default() }
}

#[derive(Clone, Default)]
struct ContactMonitor {
    cycles_begun: u64,
    /// The start of a synchronous cycle that has sent nothing yet, on the monotonic clock.
    began_at: Option<Duration>,
    /// The refusals that the host has received since it began its last cycle.
    refusals: u32,
    /// The cycle of the last incoming contact.
    incoming_cycle: u64,
    /// The number of incoming contacts in that cycle.
    incoming: u32,
    /// The number of rumors that the current step may send.
    ready_rumors: usize,
    /// For each rumor of the current message, whether the host needed it.
    needed: Vec<bool>,
}

impl ContactMonitor {
    /// Counts the rumors that the host may send now, and returns whether there are any.
    fn count_ready_rumors(&mut self, step: &EpidemicStep<'_>) -> bool {
        let rumors = step.node.hot_rumors.iter();
        self.ready_rumors = rumors.filter(|rumor| !awaits_next_cycle(step, rumor.value)).count();
        self.ready_rumors > 0
    }

    fn expect_contact(&mut self, step: &mut EpidemicStep<'_>, is_due: bool) {
        let is_due = is_due && step.world.members().len() > 1;
        let exchange = step.node.rumor_options.exchange;
        let pushes = exchange != Exchange::Pull && self.count_ready_rumors(step);
        let pulls = exchange != Exchange::Push;
        step.expect(RUMORS, is_due && pushes && !pulls);
        step.expect(PUSH_PULL, is_due && pushes && pulls);
        step.expect(ASK, is_due && !pushes && pulls);
    }

    /// Counts an incoming contact, and returns whether it exceeds the connection limit.
    fn exceeds_limit(&mut self, step: &EpidemicStep<'_>) -> bool {
        let Some(limit) = step.node.rumor_options.connections else { return false };
        let cycle = cycle_of(step);
        self.incoming = if cycle == self.incoming_cycle { self.incoming + 1 } else { 1 };
        self.incoming_cycle = cycle;
        self.incoming > limit.get()
    }
}

/// In lockstep, a value takes effect only in the cycle after its arrival.
fn awaits_next_cycle(step: &EpidemicStep<'_>, value: u64) -> bool {
    step.node.params.synchronous && step.node.known.get(&value) == Some(&cycle_of(step))
}

/// In lockstep, all hosts begin their cycles at the multiples of `cycle` on their wall clocks.
fn check_lockstep(step: &EpidemicStep<'_>, began_at: Duration) -> InvariantResult {
    // Faults delay timers, and so does a host whose steps take time. A wall clock may also start
    // below 0, and then has no cycles at first.
    if step.now() != began_at || step.world.was_disturbed(step.host) || cycle_of(step) < 2 {
        return Ok(());
    }
    // A time server corrects an uncertain wall clock, but not the timers.
    let (earliest, latest) = step.world.wall_clock_interval(step.host);
    if earliest != latest {
        return Ok(());
    }
    let cycle_ns = step.node.params.cycle.0;
    let phase_ns = wall_clock_ns(step) % cycle_ns;
    // A drifting clock rounds a deadline in either direction.
    let error_ns = phase_ns.min(cycle_ns - phase_ns);
    step.ensure(error_ns <= cycle_ns.div_ceil(100), || {
        "began a cycle out of step with the other hosts".to_owned()
    })
}

impl HostMonitor<Epidemic> for ContactMonitor {
    #[inline(always)]
    fn on_received(
        &mut self,
        step: &mut EpidemicStep<'_>,
        from: NodeId,
        message: &EpidemicMessage,
    ) {
        let options = step.node.rumor_options;
        let wants_rumors = match *message {
            EpidemicMessage::Ask => true,
            EpidemicMessage::Rumors { wants_reply, .. } => wants_reply,
            EpidemicMessage::Refused | EpidemicMessage::Busy => {
                self.refusals += 1;
                let may_hunt = self.cycles_begun > 0 && self.refusals <= options.hunt;
                return self.expect_contact(step, may_hunt);
            }
            _ => return,
        };
        let is_refused = starts_contact(step.node, message) && self.exceeds_limit(step);
        let returns_rumors = !is_refused && wants_rumors && self.count_ready_rumors(step);
        let updates = updates_in(message);
        step.expect_to(from, REFUSAL, is_refused);
        step.expect_to(from, RUMORS, returns_rumors);
        step.expect_to(from, FEEDBACK, !is_refused && options.feedback && !updates.is_empty());
        self.needed.clear();
        for &update in updates {
            self.needed.push(lacks(step, update) || awaits_next_cycle(step, update.value));
        }
    }

    #[inline(always)]
    fn on_handled(&mut self, step: &mut EpidemicStep<'_>) -> InvariantResult {
        let node = step.node;
        if node.cycles_begun != self.cycles_begun {
            self.cycles_begun = node.cycles_begun;
            self.began_at = node.params.synchronous.then(|| step.now());
            self.refusals = 0;
            self.expect_contact(step, true);
        }
        let pulls = node.params.rumors.is_some_and(|rumors| rumors.exchange != Exchange::Push);
        let needs_cycles = pulls || !node.hot_rumors.is_empty();
        step.ensure(node.is_cycle_scheduled || !needs_cycles, || "has stopped its cycles".into())
    }

    #[inline(always)]
    fn on_sent(
        &mut self,
        step: &EpidemicStep<'_>,
        to: NodeId,
        message: &EpidemicMessage,
    ) -> InvariantResult {
        if let Some(began_at) = self.began_at.take() {
            check_lockstep(step, began_at)?;
        }
        match message {
            EpidemicMessage::Rumors { updates, .. } => step
                .ensure(updates.len() == self.ready_rumors, || {
                    format!("sent {} rumors instead of {}", updates.len(), self.ready_rumors)
                }),
            EpidemicMessage::Feedback(verdicts) => {
                let is_true = verdicts.iter().map(|verdict| &verdict.was_new).eq(&self.needed);
                step.ensure(is_true, || format!("gave {to} wrong feedback"))
            }
            _ => Ok(()),
        }
    }
}
