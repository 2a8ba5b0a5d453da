//! The timestamps that order the writes of a key. The write with the highest stamp wins.

use std::fmt;

use seedbed_sim::{Context, Node, NodeId};
use serde::{Deserialize, Serialize, Serializer};

/// The unique timestamp of a transaction, written `1500.n2`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub struct Stamp {
    time_us: i64,
    /// The coordinator. It orders stamps with the same time.
    host: NodeId,
    /// Keeps stamps unique if the clock is behind after a restart.
    incarnation: u32,
}

impl fmt::Display for Stamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.time_us, self.host)
    }
}

impl fmt::Debug for Stamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A host's state shows the stamp as text. Messages and disks carry all fields.
impl Serialize for Stamp {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            return serializer.collect_str(self);
        }
        (self.time_us, self.host, self.incarnation).serialize(serializer)
    }
}

/// A hybrid logical clock: it follows the wall clock, but stays above all stamps that it has seen.
/// A transaction thus gets a higher stamp than the writes that it has read, even on a slow clock.
#[derive(Debug, Default, Serialize)]
pub(crate) struct StampClock {
    last_us: i64,
}

impl StampClock {
    pub(crate) fn observe(&mut self, stamp: Stamp) {
        self.last_us = self.last_us.max(stamp.time_us);
    }

    pub(crate) fn next<N: Node>(&mut self, ctx: &Context<'_, N>) -> Stamp {
        let wall_clock_us = ctx.wall_clock().nanos() / 1000;
        let time_us = wall_clock_us.max(self.last_us + 1);
        assert!(time_us > self.last_us, "a new stamp is above all stamps that the host has seen");
        self.last_us = time_us;
        Stamp { time_us, host: ctx.me(), incarnation: ctx.incarnation() }
    }
}
