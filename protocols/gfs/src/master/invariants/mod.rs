//! The rules of the master and of the hosts that talk to it. The option `check_rules` enables them.
//!
//! Retries and replicas hide most broken mechanisms from clients. A broken one still costs
//! availability or copies during a fault, so each has a rule of its own.
//!
//! A *round* is one run of the master's background work.

mod clones;
mod duties;
mod leases;
mod locations;
mod shadows;
mod waits;

use seedbed_common::parts::host_rule::{RuleHost, of_each_host};
use seedbed_sim::Invariant;

pub(crate) use self::locations::is_garbage_collected;
use super::Master;
use crate::node::Gfs;

pub(crate) type GfsHost<'a> = RuleHost<'a, Gfs>;

pub(crate) fn all() -> Vec<Box<dyn Invariant<Gfs>>> {
    vec![
        of_each_host::<Gfs, waits::Waits>(
            "timeouts-kept",
            "a master or a primary ends a wait at its reply or at its timeout, and not earlier",
        ),
        of_each_host::<Gfs, duties::Duties>(
            "work-started",
            "the master starts each lease, clone and deletion within a round of its being due",
        ),
        of_each_host::<Gfs, clones::Clones>(
            "clones-limited",
            "each clone has a reason, and clones keep to `clones` and `clone_rate`",
        ),
        of_each_host::<Gfs, locations::Locations>(
            "replicas-known",
            "heartbeats report each durable replica, and the master lists those of live hosts",
        ),
        of_each_host::<Gfs, leases::Leases>(
            "lease-rule",
            "the master knows and extends each valid lease; no shared or sealed chunk has one",
        ),
        of_each_host::<Gfs, shadows::Shadows>(
            "shadow-rule",
            "live shadows have each acknowledged change, and get the reads of a silent master",
        ),
    ]
}

/// Tells a rule which steps of one master are rounds.
#[derive(Default)]
struct RoundWatch {
    /// The master's number of rounds after its previous step. `None` before the end of its boot.
    rounds: Option<u64>,
}

impl RoundWatch {
    /// Whether the step that has just ended was a complete round. Call it once in each step.
    fn has_ended_round(&mut self, master: &Master) -> bool {
        self.rounds.replace(master.rounds).is_some_and(|before| before < master.rounds)
    }
}
