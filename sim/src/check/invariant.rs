//! Invariants and the observations that they check.

use std::any::Any;

use bitflags::bitflags;
use serde::{Deserialize, Serialize};

use crate::check::premise::Premise;
use crate::check::view::View;
use crate::node::effects::InnerOutput;
use crate::node::{Answer, Item, Node, Ret};
use crate::util::id::{NodeId, OpId};

/// A property that must hold at every moment, checked incrementally.
///
/// To check a host's *promises* to other hosts, use [`Observation::Sent`] and the durable disk. To
/// check a host's *beliefs*, read its node's state. Document which of the two your invariant
/// checks. Do not rely on the protocol's own checks. See [`invariant()`] for an example.
pub trait Invariant<N: Node> {
    /// The invariant's name in kebab-case, such as `election-safety`.
    fn name(&self) -> &'static str;

    /// The property in one line: `at most one leader in a term`.
    fn about(&self) -> &'static str;

    /// The kinds of observations that the invariant receives.
    fn watches(&self) -> Watch;

    /// Checks one observation and returns the violation, if any.
    fn observe(&mut self, seen: &Observation<'_, N>, world: &View<'_, N>) -> InvariantResult;

    /// The event without which the invariant has nothing to compare. Set it with `given`; see
    /// [`Premise`].
    fn premise(&self) -> Option<Premise> {
        None
    }

    /// Merges the next invariant into this one if both belong to the same embedded protocol. Each
    /// observation then needs only one conversion to that protocol's types. See [`crate::lift`].
    #[doc(hidden)]
    fn join(&mut self, _next: &mut dyn Invariant<N>) -> bool {
        false
    }

    /// Lets [`Invariant::join`] downcast an invariant that can be merged.
    #[doc(hidden)]
    fn as_joinable(&mut self) -> Option<&mut dyn Any> {
        None
    }
}

/// The name of an invariant and its violation.
pub(crate) type NamedViolation = (&'static str, InvariantError);

/// The result of a check. The error is boxed to keep the result pointer-sized.
/// See [`View`] for an example.
pub type InvariantResult = Result<(), Box<InvariantError>>;

/// Why a property does not hold, in one sentence. See [`state_invariant`] for an example.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InvariantError {
    /// One sentence that names hosts, terms, indices.
    pub message: String,
    /// The hosts, items and fields involved.
    #[doc(hidden)]
    pub subject: Subject,
    /// The violations of the invariants that [`Invariant::join`] merged, in declared order.
    pub(crate) lifted: Vec<NamedViolation>,
}

/// What a check has looked at. `explain` shows these fields, and the events that wrote them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subject {
    /// The hosts, starting with the one that violated the property.
    pub hosts: Vec<NodeId>,
    /// Identifiers as they appear in traces, such as `chunk 1` or `c1#3`. Punctuation is ignored.
    pub items: Vec<String>,
    /// The parts of the hosts' state that the check has read. See [`InvariantError::field`].
    pub fields: Vec<String>,
    /// The client operation whose result a check of the history has rejected, if it names one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub culprit: Option<crate::util::id::OpId>,
    /// The cited operations of a history that a hosted program has recorded itself.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub calls: Vec<crate::node::hosted::CitedCall>,
}

impl InvariantError {
    /// Creates a violation with an empty subject.
    #[cold]
    pub fn new(message: String) -> InvariantError {
        InvariantError { message, subject: Subject::default(), lifted: Vec::new() }
    }

    /// Combines the violations of invariants that [`Invariant::join`] merged. Panics if there are
    /// none. The merged invariant must stop checking the violated ones itself.
    #[cold]
    pub(crate) fn of_joined(violations: Vec<(&'static str, InvariantError)>) -> InvariantError {
        let first = violations[0].1.clone();
        InvariantError { lifted: violations, ..first }
    }

    /// Names the hosts at fault, whose state an explanation then shows.
    #[cold]
    #[must_use]
    pub fn hosts(mut self, hosts: &[NodeId]) -> InvariantError {
        self.subject.hosts = hosts.to_vec();
        self
    }

    /// Names an operation, entry or other item at fault. An explanation starts from its events.
    #[cold]
    #[must_use]
    pub fn item(mut self, item: impl ToString) -> InvariantError {
        self.subject.items.push(item.to_string());
        self
    }

    /// Names a part of the hosts' state that the check has read, such as `log.entries.18`.
    ///
    /// `path` follows the node's `Serialize` output. It may start at any depth, and `*` stands for
    /// any key, as in `progress.*.matched`. Two more names are known: `status` is the role and term
    /// that the protocol reports, and `disk` stands for the host's files. If a violation names no
    /// field, its explanation looks for fields that its message and its items mention.
    #[cold]
    #[must_use]
    pub fn field(mut self, path: impl ToString) -> InvariantError {
        self.subject.fields.push(path.to_string());
        self
    }
}

impl<T: Into<String>> From<T> for InvariantError {
    fn from(message: T) -> InvariantError {
        InvariantError::new(message.into())
    }
}

/// Reports a violation: `return violation(format!(..))`.
/// See [`state_invariant`] for an example.
#[cold]
pub fn violation(message: impl Into<InvariantError>) -> InvariantResult {
    Err(Box::new(message.into()))
}

/// Returns a violation with this message unless `holds` is true.
///
/// Use `ensure(..)?;` to check several conditions. The closure returns a `String`, or an
/// [`InvariantError`] that names its subject. See [`invariant()`] for an example.
#[inline]
pub fn ensure<B: Into<InvariantError>>(
    holds: bool,
    message: impl FnOnce() -> B,
) -> InvariantResult {
    if holds { Ok(()) } else { violation(message()) }
}

/// Creates an invariant from a closure, which owns the invariant's state. For the other arguments,
/// see [`Invariant::name`], [`Invariant::about`] and [`Invariant::watches`].
///
/// ```
/// use std::collections::BTreeSet;
///
/// # use seedbed_sim::{Invariant, Node, Observation, Watch, ensure, invariant};
///
/// fn crash_once<N: Node>() -> Box<dyn Invariant<N>> {
///     let mut crashed = BTreeSet::new();
///     invariant("crash-once", "no host crashes twice", Watch::CRASHED, move |seen, _| {
///         let Observation::Crashed { host } = *seen else { return Ok(()) };
///         ensure(crashed.insert(host), || format!("{host} has crashed a second time"))
///     })
/// }
/// ```
pub fn invariant<N: Node>(
    name: &'static str,
    about: &'static str,
    watches: Watch,
    check: impl FnMut(&Observation<'_, N>, &View<'_, N>) -> InvariantResult + 'static,
) -> Box<dyn Invariant<N>> {
    Box::new(FromClosure { name, about, watches, check })
}

/// Creates an invariant from a closure that checks a node's state after each call of its handlers.
///
/// ```
/// # use seedbed_sim::*;
/// fn one_owner<N: Node>(has_lock: fn(&N) -> bool) -> Box<dyn Invariant<N>> {
///     state_invariant("one-owner", "at most one host has the lock", move |host, node, world| {
///         let rival = world.nodes().find(|&(id, other)| id != host && has_lock(other));
///         let Some((rival, _)) = rival.filter(|_| has_lock(node)) else { return Ok(()) };
///         let error = InvariantError::new(format!("{host} and {rival} have the lock"));
///         violation(error.hosts(&[host, rival]))
///     })
/// }
/// ```
pub fn state_invariant<N: Node>(
    name: &'static str,
    about: &'static str,
    mut check: impl FnMut(NodeId, &N, &View<'_, N>) -> InvariantResult + 'static,
) -> Box<dyn Invariant<N>> {
    invariant(name, about, Watch::HANDLED, move |seen, world| match *seen {
        Observation::Handled { host, node } => check(host, node, world),
        _ => Ok(()),
    })
}

/// The result of [`invariant`].
struct FromClosure<C> {
    name: &'static str,
    about: &'static str,
    watches: Watch,
    check: C,
}

impl<N, C> Invariant<N> for FromClosure<C>
where
    N: Node,
    C: FnMut(&Observation<'_, N>, &View<'_, N>) -> InvariantResult,
{
    fn name(&self) -> &'static str {
        self.name
    }

    fn about(&self) -> &'static str {
        self.about
    }

    fn watches(&self) -> Watch {
        self.watches
    }

    fn observe(&mut self, seen: &Observation<'_, N>, world: &View<'_, N>) -> InvariantResult {
        (self.check)(seen, world)
    }
}

bitflags! {
    /// A set of observation kinds: `Watch::SENT | Watch::CRASHED`. See [`invariant()`] for an
    /// example.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub struct Watch: u16 {
        /// A handler has returned.
        const HANDLED = 1 << 0;
        /// A message leaves its host.
        const SENT = 1 << 1;
        /// A message has arrived and is about to be handled.
        const RECEIVED = 1 << 2;
        /// A client's operation is answered.
        const REPLIED = 1 << 3;
        /// An item is delivered upward.
        const DELIVERED = 1 << 4;
        /// A sync completed.
        const DURABLE = 1 << 5;
        /// A host booted.
        const BOOTED = 1 << 6;
        /// A host crashed.
        const CRASHED = 1 << 7;
        /// Outputs of an embedded protocol, used by [`crate::lift`].
        #[doc(hidden)]
        const INNER = 1 << 8;
    }
}

impl Watch {
    /// How many kinds there are.
    pub(crate) const COUNT: usize = Watch::all().bits().count_ones() as usize;

    /// Returns the index of a kind. The set must contain exactly that one kind.
    pub(crate) const fn index(self) -> usize {
        self.bits().trailing_zeros() as usize
    }
}

/// An event at one host that invariants can check. See [`invariant()`] for an example.
#[derive(Debug)]
#[non_exhaustive]
pub enum Observation<'a, N: Node> {
    /// A handler has returned, and has not crashed its host.
    Handled {
        /// The host that ran the handler.
        host: NodeId,
        /// The node's state after the handler call.
        node: &'a N,
    },
    /// A message leaves its host, after any preceding sync. Other hosts may now rely on it.
    Sent {
        /// The sender.
        from: NodeId,
        /// The receiver, which may be the sender.
        to: NodeId,
        /// The message.
        message: &'a N::Message,
    },
    /// A host is about to handle a message. The node's state has not changed yet.
    Received {
        /// The sender.
        from: NodeId,
        /// The receiver, which may be the sender.
        to: NodeId,
        /// The message.
        message: &'a N::Message,
    },
    /// A reply to a client leaves its host, after any preceding sync.
    Replied {
        /// The replying host.
        host: NodeId,
        /// The operation's id.
        op: OpId,
        /// The answer.
        answer: &'a Answer<Ret<N>>,
    },
    /// A node delivered an item upward.
    Delivered {
        /// The delivering host.
        host: NodeId,
        /// The item.
        item: &'a Item<N>,
    },
    /// A disk has completed a sync.
    Durable {
        /// The disk's host.
        host: NodeId,
    },
    /// A host has booted, and has not crashed while doing so. A boot that crashes may still have
    /// delivered or sent something, so forget a host's volatile state at [`Observation::Crashed`].
    Booted {
        /// The host.
        host: NodeId,
        /// The node's state after the boot.
        node: &'a N,
    },
    /// A host has crashed or stopped. The crash model has already been applied to its disk. This
    /// occurs a second time if the power fails while the process is down.
    Crashed {
        /// The host.
        host: NodeId,
    },
    /// A protocol nested in this one delivered or replied; see [`crate::lift`].
    #[doc(hidden)]
    Inner {
        /// The host.
        host: NodeId,
        /// The reply or delivery.
        inner: &'a InnerOutput,
    },
}

impl<N: Node> Observation<'_, N> {
    #[inline(always)]
    pub(crate) fn watch(&self) -> Watch {
        match self {
            Observation::Handled { .. } => Watch::HANDLED,
            Observation::Sent { .. } => Watch::SENT,
            Observation::Received { .. } => Watch::RECEIVED,
            Observation::Replied { .. } => Watch::REPLIED,
            Observation::Delivered { .. } => Watch::DELIVERED,
            Observation::Durable { .. } => Watch::DURABLE,
            Observation::Booted { .. } => Watch::BOOTED,
            Observation::Crashed { .. } => Watch::CRASHED,
            Observation::Inner { .. } => Watch::INNER,
        }
    }
}
