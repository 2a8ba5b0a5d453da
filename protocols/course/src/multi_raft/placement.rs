//! The hosts of each group, and the group of each key.

use seedbed_common::generate::{Declaration, between, json, one_of};
use seedbed_common::parts::journal;
use seedbed_common::units::Nanos;
use seedbed_common::{options, random_hosts};
use seedbed_raft::{RaftParams, Reads};
use seedbed_sim::rng::mix;
use seedbed_sim::{NodeId, Rng};
use serde::{Deserialize, Serialize};

use crate::multi_raft::GroupId;

options! {
    /// The number and placement of the groups.
    pub struct GroupParams {
        /// The number of Raft groups.
        #[range("1..10000", usual = "1..1000")]
        pub count: u32 = 3,
        /// The number of replicas of each group. It is limited to the number of hosts.
        #[range("1..9", usual = "1..5")]
        pub replicas: u32 = 3,
        /// Which replica of a group times out first, and so usually leads: `spread` varies it by
        /// group, and `first` is the replica on the group's first host.
        pub leaders: LeaderPlacement = LeaderPlacement::Spread,
        /// The options of each group's Raft, including its planted bugs. `noop` and `reads` have no
        /// effect, and each replica uses a part of `election_timeout`.
        #[nested(RaftParams::schema)]
        pub raft: RaftParams = RaftParams::default(),
        /// The hosts that run replicas, if not all members do.
        #[serde(skip)]
        pub hosts: Option<Vec<NodeId>> = None,
    }
}

/// The replica that a group prefers as its leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LeaderPlacement {
    /// The preferred leader rotates among the hosts.
    Spread,
    /// The replica on the group's first host.
    First,
}

impl GroupParams {
    /// The hosts of a group, starting with its preferred leader.
    pub fn hosts_of(&self, group: GroupId, members: &[NodeId]) -> Vec<NodeId> {
        let members = self.hosts.as_deref().unwrap_or(members);
        // The groups take consecutive hosts, and wrap around at the end of the list.
        let size = members.len().min(self.replicas as usize);
        let start = group as usize * size;
        // After each wrap, the preferred leader moves on by one replica. Otherwise three groups on
        // three hosts would all prefer the same host.
        let leader_offset = match self.leaders {
            LeaderPlacement::Spread => start / members.len(),
            LeaderPlacement::First => 0,
        };
        let host_at =
            |rank: usize| members[(start + (leader_offset + rank) % size) % members.len()];
        (0..size).map(host_at).collect()
    }

    /// The number of hosts that may crash, in any combination, without stopping a group.
    pub fn minority(&self, hosts: usize) -> usize {
        hosts.min(self.replicas as usize).saturating_sub(1) / 2
    }

    /// Picks random hosts that have a majority of every group.
    pub fn liveness_core(&self, hosts: &[(NodeId, &str)], rng: &mut Rng) -> Vec<NodeId> {
        random_hosts(hosts, hosts.len() - self.minority(hosts.len()), rng)
    }

    /// The clusters of generated scenarios, for a protocol that has these options as `groups`.
    pub fn generated_fields(&self) -> Declaration {
        Declaration::new()
            // Each group has its own heartbeats.
            .params(json!({ "groups": {
                "count": between(2, 4),
                "replicas": one_of([1, 3, 3, 3]),
                "raft": {
                    // Without it, reads may wait for ever.
                    "noop": true,
                    // With smaller batches, retries can fill the log faster than it commits.
                    "batch_max": between(8, 1000),
                },
            }}))
            .nodes(between(self.replicas, self.replicas + 2))
    }

    /// The options of the replica of `group` on the host `me`.
    pub(crate) fn raft_of(&self, group: GroupId, me: NodeId, hosts: Vec<NodeId>) -> RaftParams {
        // The preferred leader draws its election timeouts from the first quarter of their range.
        // The other replicas use the second half, so it usually wins.
        let [shortest, longest] = self.raft.election_timeout;
        let quarter = (longest.0 - shortest.0) / 4;
        let election_timeout = if hosts[0] == me {
            [shortest, Nanos(shortest.0 + quarter)]
        } else {
            [Nanos(shortest.0 + 2 * quarter), longest]
        };
        RaftParams {
            election_timeout,
            members: Some(hosts),
            group: (self.count > 1).then_some(group),
            embedded: true,
            // The no-op tells a new leader when it has applied all earlier entries.
            noop: true,
            reads: Reads::Index,
            ..self.raft.clone()
        }
    }
}

/// Assigns a key to one of `count` places: `k1` to place 0, `k2` to place 1, and so on. Other keys
/// are hashed.
pub fn place_of(key: &str, count: u32) -> u32 {
    let number = key.strip_prefix('k').and_then(|digits| digits.parse::<u64>().ok());
    let position = match number {
        Some(number) if number > 0 => number - 1,
        _ => mix(journal::checksum_of(key.as_bytes(), 0), 0),
    };
    (position % u64::from(count)) as u32
}
