//! One invariant for each mechanism of the paper.
//!
//! The monitors see every step and ignore most, so their methods are inlined into their group.

mod anti_entropy;
mod certificates;
mod contacts;
mod partners;
mod rumors;

use seedbed_common::parts::monitor::{MonitorGroup, Step};
use seedbed_sim::{Invariant, InvariantResult};

use super::{Epidemic, EpidemicMessage, Exchange, Update};

type EpidemicStep<'a> = Step<'a, Epidemic>;

pub(super) fn all() -> Vec<Box<dyn Invariant<Epidemic>>> {
    let monitors = MonitorGroup::new()
        .with(certificates::certificate_lifetime())
        .with(anti_entropy::differences_resolved())
        .with(contacts::contacts_follow_options())
        .with(rumors::rumor_lifetime());
    let mut invariants = vec![certificates::withdrawn_not_known()];
    invariants.extend(monitors.into_invariants());
    invariants.push(partners::partners_random());
    invariants
}

/// Whether the message starts a contact of rumor mongering, and is not a reply.
fn starts_contact(node: &Epidemic, message: &EpidemicMessage) -> bool {
    if let EpidemicMessage::Rumors { wants_reply, .. } = message {
        return *wants_reply || node.rumor_options.exchange == Exchange::Push;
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

/// The number of the cycle on the host's wall clock.
fn cycle_of(step: &EpidemicStep<'_>) -> u64 {
    wall_clock_ns(step) / step.node.params.cycle.0
}

fn wall_clock_ns(step: &EpidemicStep<'_>) -> u64 {
    let (earliest, latest) = step.world.wall_clock_interval(step.host);
    earliest.nanos().midpoint(latest.nanos()).max(0) as u64
}

/// The updates of a message that is about to be handled, unless the host may refuse it.
#[inline(always)]
fn accepted_updates<'m>(step: &EpidemicStep<'_>, message: &'m EpidemicMessage) -> &'m [Update] {
    let contacts = step.node.incoming_contacts;
    let limit = step.node.rumor_options.connections;
    let is_busy = limit
        .is_some_and(|limit| contacts.count >= limit.get() && contacts.cycle == cycle_of(step));
    if is_busy && starts_contact(step.node, message) { &[] } else { updates_in(message) }
}

/// Whether the host has neither the update, nor a death certificate that cancels it.
fn lacks(step: &EpidemicStep<'_>, update: Update) -> bool {
    let has_value = update.withdrawn_ns.is_none() && step.node.known.contains_key(&update.value);
    !has_value && !step.node.certificates.has(update.value)
}

fn is_hot(step: &EpidemicStep<'_>, value: u64) -> bool {
    step.node.hot_rumors.iter().any(|rumor| rumor.value == value)
}

/// Section 1.4: news becomes a hot rumor.
fn ensure_spreads(step: &EpidemicStep<'_>, value: u64) -> InvariantResult {
    let spreads = step.node.is_cycle_scheduled && is_hot(step, value);
    step.ensure(spreads || step.node.params.rumors.is_none(), || {
        format!("does not spread its news about {value}")
    })
}
