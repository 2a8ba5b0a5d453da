//! The safety invariants of Paxos, for single-decree Paxos and for Multi-Paxos.
//!
//! A protocol translates the messages that its hosts send into [`Fact`]s, and the invariants read
//! only those. Together they follow the proof in section 2.2 of the paper:
//!
//! | invariant | step of the proof |
//! |---|---|
//! | `acceptor-monotone` | Acceptors keep their promises (P1a). |
//! | `one-value-per-ballot` | A ballot has one value. |
//! | `safe-proposal` | A ballot adopts the highest vote of a majority (P2c). |
//! | `one-value-chosen` | Therefore all ballots that choose a value choose the same one (P2). |
//! | `learned-is-chosen` | A host learns only that value (section 2.3). |

mod history;
mod rules;

use std::fmt;

use seedbed_sim::{
    Invariant, InvariantError, Node, NodeId, Observation, OpId, View, Watch, invariant,
};

use self::rules::Rule;
use crate::paxos::Ballot;

/// Identifies a proposed value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Value {
    /// A number.
    Number(u64),
    /// A command that changes nothing.
    NoOp,
    /// The command of a client request.
    Request(OpId),
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Number(number) => write!(f, "{number}"),
            Value::NoOp => f.write_str("a no-op"),
            Value::Request(id) => write!(f, "{id}"),
        }
    }
}

/// A statement that a host has made.
#[derive(Clone, Copy, Debug)]
pub struct Fact<'a> {
    /// The host.
    pub host: NodeId,
    /// The statement.
    pub claim: Claim<'a>,
}

/// The kinds of [`Fact`]. In Multi-Paxos, `instance` is the slot.
#[expect(missing_docs, reason = "the variants describe their fields")]
#[derive(Clone, Copy, Debug)]
pub enum Claim<'a> {
    /// Phase 1b. A promise without an instance covers all of them.
    Promised { instance: Option<u64>, ballot: Ballot },
    /// Phase 2a. A majority of `acceptors` can choose the value.
    Proposed { instance: u64, ballot: Ballot, value: Value, acceptors: &'a [NodeId] },
    /// Phase 2b.
    Voted { instance: u64, ballot: Ballot },
    /// The host has learned that the value is chosen.
    Learned { instance: u64, value: Value },
}

impl Claim<'_> {
    fn instance(&self) -> Option<u64> {
        match *self {
            Claim::Promised { instance, .. } => instance,
            Claim::Proposed { instance, .. }
            | Claim::Voted { instance, .. }
            | Claim::Learned { instance, .. } => Some(instance),
        }
    }
}

/// A protocol whose messages the invariants can read. Lamport calls single-decree Paxos the *synod*
/// protocol.
pub trait Synod: Node {
    /// Whether one promise covers all instances. They are then called slots.
    const HAS_SLOTS: bool;

    /// Translates a sent message or a delivered item.
    fn fact<'a>(seen: &Observation<'_, Self>, world: &View<'a, Self>) -> Option<Fact<'a>>;
}

/// Returns the invariants. Those that fail soonest after a mistake come first.
pub fn invariants<N: Synod>() -> Vec<Box<dyn Invariant<N>>> {
    rules::all(N::HAS_SLOTS).into_iter().map(into_invariant).collect()
}

fn into_invariant<N: Synod>(mut rule: Rule) -> Box<dyn Invariant<N>> {
    invariant(rule.name, rule.about, Watch::SENT | Watch::DELIVERED, move |seen, world| {
        let Some(fact) = N::fact(seen, world) else { return Ok(()) };
        (rule.check)(&fact).map_err(|error| Box::new(locate(*error, &fact, N::HAS_SLOTS)))
    })
}

/// Adds the host and the instance of a fact to the violation that it caused.
fn locate(error: InvariantError, fact: &Fact<'_>, has_slots: bool) -> InvariantError {
    let mut hosts = vec![fact.host];
    hosts.extend(&error.subject.hosts);
    let Some(instance) = fact.claim.instance() else { return error.hosts(&hosts) };
    let noun = if has_slots { "slot" } else { "instance" };
    let item = format!("{noun} {instance}");
    InvariantError::new(format!("in {item}, {}", error.message)).hosts(&hosts).item(item)
}
