//! Operator requests to a sharded store, and the workload `reshard`.

use std::fmt;

use seedbed_common::units::Nanos;
use seedbed_common::words::bracketed;
use seedbed_common::{WorkloadKind, WorkloadPlan, client_config, eight_attempts, options};
use seedbed_sim::{ClientView, Next, Outcome, Rng, Target, Workload};
use serde::{Deserialize, Serialize};

use super::{Kv, KvOp, KvRet};

/// An operator's request. In scripts: `{"configure": {"join": [1, 2]}}`. Groups count from 1, and
/// shards from 0. A request with an unknown group or shard is rejected. Any other impossible
/// change returns [`KvRet::Refused`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ShardOp {
    /// Adds groups, and gives them their share of the shards.
    Join(Vec<u32>),
    /// Removes groups, and gives their shards to the others.
    Leave(Vec<u32>),
    /// Gives one shard to one group.
    Move(u32, u32),
    /// Returns the configuration with this number, or the latest one for `null` or a higher number.
    Query(Option<u64>),
    /// Returns once all groups have completed the moves of the latest configuration.
    Settle,
}

/// An assignment of shards to groups.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ShardConfig {
    /// Each change raises the number by one.
    pub number: u64,
    /// The groups that have joined, in ascending order.
    pub groups: Vec<u32>,
    /// The group of each shard, or 0 before the first group joins.
    pub owners: Vec<u32>,
}

impl fmt::Display for ShardOp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ShardOp::Join(groups) => write!(f, "add groups {}", bracketed(groups)),
            ShardOp::Leave(groups) => write!(f, "remove groups {}", bracketed(groups)),
            ShardOp::Move(shard, group) => write!(f, "move shard {shard} to group {group}"),
            ShardOp::Query(Some(number)) => write!(f, "get configuration {number}"),
            ShardOp::Query(None) => f.write_str("get the latest configuration"),
            ShardOp::Settle => f.write_str("wait for all shard moves"),
        }
    }
}

impl fmt::Display for ShardConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "configuration {} with shard owners {}", self.number, bracketed(&self.owners))
    }
}

/// Operators ask for the numbers below this one. In a short run, some of them do not exist yet.
const QUERIED_CONFIGS: u64 = 8;

options! {
    /// The options of the workload `reshard`.
    struct ReshardOptions {
        /// The number of operators.
        #[range("1..1000", usual = "1..10")]
        clients: u32 = 1,
        /// The operators choose among the groups from 1 to this number. Set it to the store's
        /// `groups.count` minus 1: the store rejects requests for other groups.
        #[range("1..10000", usual = "1..10")]
        groups: u32 = 2,
        /// The operators move the shards from 0 up to, but excluding, this number.
        #[range("1..1000", usual = "1..100")]
        shards: u32 = 10,
        /// The mean pause of an operator between two requests.
        #[range("1ns..1000h", usual = "10ms..10s")]
        pause: Nanos = Nanos::from_millis(500),
        /// Whether the operators also ask for configurations by number, and move a shard that does
        /// not exist.
        rare_requests: bool = false,
    }
}

pub(super) fn workload() -> WorkloadKind<Kv> {
    let about = "operators let groups join and leave, move shards, and wait for the moves";
    WorkloadKind::new("reshard", about, |options: ReshardOptions| {
        let config = eight_attempts(client_config(options.clients, None, Nanos::from_secs(2)));
        Ok(WorkloadPlan::new(options.clients, config, move |_| {
            Box::new(Resharder { options: options.clone(), has_paused: false })
        }))
    })
}

struct Resharder {
    options: ReshardOptions,
    has_paused: bool,
}

impl Workload<Kv> for Resharder {
    fn next(
        &mut self,
        _: &ClientView<'_>,
        _: Option<(&KvOp, &Outcome<KvRet>)>,
        rng: &mut Rng,
    ) -> Next<KvOp> {
        self.has_paused = !self.has_paused;
        if self.has_paused {
            let pause = self.options.pause.duration();
            return Next::Wait(rng.duration(pause / 2, pause + pause / 2));
        }
        let group = 1 + rng.below(self.options.groups.into()) as u32;
        let other = 1 + rng.below(self.options.groups.into()) as u32;
        let kinds = if self.options.rare_requests { 15 } else { 12 };
        let op = match rng.below(kinds) {
            0..3 => ShardOp::Join(vec![group]),
            3 => ShardOp::Join(vec![group, other]),
            4..8 => ShardOp::Leave(vec![group]),
            8..10 => ShardOp::Move(rng.below(self.options.shards.into()) as u32, group),
            10 => ShardOp::Query(None),
            11 => ShardOp::Settle,
            12..14 => ShardOp::Query(Some(rng.below(QUERIED_CONFIGS))),
            _ => ShardOp::Move(self.options.shards, group),
        };
        Next::Invoke(KvOp::Configure(Box::new(op)), Target::Any)
    }
}
