//! One invariant for each mechanism of the paper.

mod anti_entropy;
mod certificates;
mod contacts;
mod partners;
mod rumors;

use seedbed_sim::{Invariant, InvariantResult};

use super::{Epidemic, EpidemicMessage, Exchange, Update};
use crate::invariants::Step;

type EpidemicStep<'a> = Step<'a, Epidemic>;

pub(super) fn all() -> Vec<Box<dyn Invariant<Epidemic>>> {
    vec![
        certificates::withdrawn_not_known(),
        certificates::certificate_lifetime(),
        anti_entropy::differences_resolved(),
        contacts::contacts_follow_options(),
        rumors::rumor_lifetime(),
        partners::partners_random(),
    ]
}

/// Whether the message starts a contact of rumor mongering, and is not a reply.
fn starts_contact(node: &Epidemic, message: &EpidemicMessage) -> bool {
    if let EpidemicMessage::Rumors { wants_reply, .. } = message {
        return *wants_reply || node.rumor_options().exchange == Exchange::Push;
    }
    matches!(message, EpidemicMessage::Ask)
}

fn updates_in(message: &EpidemicMessage) -> &[Update] {
    match message {
        EpidemicMessage::Mail(update) => std::slice::from_ref(update),
        EpidemicMessage::Rumors { updates, .. }
        | EpidemicMessage::Everything { updates, .. }
        | EpidemicMessage::Recent { updates, .. } => updates,
        EpidemicMessage::Feedback(_)
        | EpidemicMessage::Ask
        | EpidemicMessage::Refused
        | EpidemicMessage::Busy
        | EpidemicMessage::Checksum(_) => &[],
    }
}

impl EpidemicStep<'_> {
    /// The number of the cycle on the host's wall clock.
    fn cycle(&self) -> u64 {
        let (earliest, latest) = self.world.wall_clock_interval(self.host);
        earliest.nanos().midpoint(latest.nanos()).max(0) as u64 / self.node.params.cycle.0
    }

    /// The updates of a message that is about to be handled, unless the host may refuse it.
    fn accepted_updates<'m>(&self, message: &'m EpidemicMessage) -> &'m [Update] {
        let contacts = self.node.incoming_contacts;
        let limit = self.node.rumor_options().connections;
        let is_busy = limit
            .is_some_and(|limit| contacts.count >= limit.get() && contacts.cycle == self.cycle());
        if is_busy && starts_contact(self.node, message) { &[] } else { updates_in(message) }
    }

    /// Whether the host has neither the update, nor a death certificate that cancels it.
    fn lacks(&self, update: Update) -> bool {
        let has_value =
            update.withdrawn_ns.is_none() && self.node.known.contains_key(&update.value);
        !has_value && !self.node.certificates.has(update.value)
    }

    fn is_hot(&self, value: u64) -> bool {
        self.node.hot_rumors.iter().any(|rumor| rumor.value == value)
    }

    /// Section 1.4: news becomes a hot rumor.
    fn ensure_spreads(&self, value: u64) -> InvariantResult {
        let spreads = self.node.is_cycle_scheduled && self.is_hot(value);
        self.ensure(spreads || self.node.params.rumors.is_none(), || {
            format!("does not spread its news about {value}")
        })
    }
}
