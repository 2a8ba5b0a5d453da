//! The timestamps that order the writes of a key.

use std::fmt;

use seedbed_sim::{Context, Node, NodeId};
use serde::{Deserialize, Serialize};

/// The unique timestamp of a transaction, written `1500.n2`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Stamp {
    pub(crate) time_us: i64,
    pub(crate) host: NodeId,
    /// Keeps stamps unique if the clock is behind after a restart.
    incarnation: u32,
}

impl fmt::Debug for Stamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.time_us, self.host)
    }
}

/// A hybrid logical clock: it follows the wall clock, but stays above all stamps that it has seen.
#[derive(Debug, Default, Serialize)]
pub(crate) struct StampClock {
    last_us: i64,
}

impl StampClock {
    pub(crate) fn observe(&mut self, stamp: Stamp) {
        self.last_us = self.last_us.max(stamp.time_us);
    }

    pub(crate) fn next<N: Node>(&mut self, ctx: &Context<'_, N>) -> Stamp {
        self.last_us = (ctx.wall_clock().nanos() / 1000).max(self.last_us + 1);
        Stamp { time_us: self.last_us, host: ctx.me(), incarnation: ctx.incarnation() }
    }
}
