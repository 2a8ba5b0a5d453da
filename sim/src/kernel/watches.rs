//! The conditions for which the caller of the kernel waits.

use std::fmt::Debug;

use crate::kernel::Stop;
use crate::kernel::counters::MessageCounts;
use crate::network::{CLIENT_REPLY_KIND, CLIENT_REQUEST_KIND};

/// A condition for [`crate::control::Kernel::watch`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    /// The milestone with this index is reached.
    Milestone(usize),
    /// This many operations have ended `ok`.
    Operations(u64),
    /// At least `count` messages have been sent. If `kind` is `None`, all kinds count.
    Sent {
        /// Index into the protocol's kinds, [`crate::control::CLIENT_REQUEST_KIND`] or
        /// [`crate::control::CLIENT_REPLY_KIND`].
        kind: Option<u16>,
        /// The number of messages.
        count: u64,
    },
}

/// The conditions that do not hold yet, with their ids. Each fires once.
#[derive(Default)]
pub(crate) struct Watches {
    waiting: Vec<(u64, Condition)>,
    made: u64,
}

impl Watches {
    /// Returns the id of the new watch.
    pub(crate) fn add(&mut self, condition: Condition) -> u64 {
        self.made += 1;
        self.waiting.push((self.made, condition));
        self.made
    }

    pub(crate) fn remove(&mut self, id: u64) {
        self.waiting.retain(|(known, _)| *known != id);
    }

    #[inline(always)]
    pub(crate) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Fires the watches on message counts.
    #[cold]
    pub(crate) fn on_sent(&mut self, counts: &MessageCounts, stops: &mut Vec<Stop>) {
        self.fire(stops, |condition| match condition {
            Condition::Sent { kind, count } => match kind {
                None => counts.sent >= count,
                Some(CLIENT_REQUEST_KIND) => counts.client_requests >= count,
                Some(CLIENT_REPLY_KIND) => counts.client_replies >= count,
                Some(kind) => counts.by_kind[usize::from(kind)] >= count,
            },
            Condition::Milestone(_) | Condition::Operations(_) => false,
        });
    }

    /// Fires the watches on operation counts. `ok` is the number of successful operations so far.
    #[inline]
    pub(crate) fn on_operation(&mut self, ok: u64, stops: &mut Vec<Stop>) {
        if !self.is_empty() {
            self.fire(
                stops,
                |watched| matches!(watched, Condition::Operations(count) if count <= ok),
            );
        }
    }

    /// Fires all watches on this condition.
    pub(crate) fn on_condition(&mut self, held: Condition, stops: &mut Vec<Stop>) {
        self.fire(stops, |condition| condition == held);
    }

    fn fire(&mut self, stops: &mut Vec<Stop>, holds: impl Fn(Condition) -> bool) {
        self.waiting.retain(|&(id, condition)| {
            let fires = holds(condition);
            if fires {
                stops.push(Stop::Condition(id));
            }
            !fires
        });
    }
}
