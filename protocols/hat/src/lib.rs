//! Transactions that never wait for other transactions.
//!
//! | | data | during a partition | strongest level |
//! |---|---|---|---|
//! | [`hat`] | one copy in each region | every region goes on | monotonic atomic view |
//! | [`ramp`] | one copy | needs the hosts of its keys | read atomic |
//!
//! Both order the writes of a key by [`Stamp`], and the last one wins. Neither can prevent lost
//! updates or write skew: that needs coordination (Bailis et al., VLDB 2014, section 5.2).

mod bugs;
pub mod hat;
mod invariants;
pub mod ramp;

use std::fmt;

use seedbed_common::kv::Text;
use seedbed_common::{AnyProtocol, entry, journal};
use seedbed_sim::rng::mix;
use seedbed_sim::{Context, Node, NodeId};
use serde::{Deserialize, Serialize};

/// The protocols of this package, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<hat::Hat>(), entry::<ramp::Ramp>()]
}

/// The unique timestamp of a transaction, written `1500.n2`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Stamp {
    time_us: i64,
    host: NodeId,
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
struct StampClock {
    last_us: i64,
}

impl StampClock {
    fn observe(&mut self, stamp: Stamp) {
        self.last_us = self.last_us.max(stamp.time_us);
    }

    fn next<N: Node>(&mut self, ctx: &Context<'_, N>) -> Stamp {
        self.last_us = (ctx.wall_clock().nanos() / 1000).max(self.last_us + 1);
        Stamp { time_us: self.last_us, host: ctx.me(), incarnation: ctx.incarnation() }
    }
}

/// A hash of a key. Different salts give independent hashes.
fn hash(key: &Text, salt: u64) -> u64 {
    mix(journal::checksum_of(key.as_bytes(), 0), salt)
}

/// The element that is responsible for a key.
fn pick<'a, T>(items: &'a [T], key: &Text, salt: u64) -> &'a T {
    &items[(hash(key, salt) % items.len() as u64) as usize]
}
