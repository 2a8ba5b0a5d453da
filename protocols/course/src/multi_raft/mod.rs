//! Many Raft groups on the same hosts.
//!
//! A host keeps its replicas in [`Groups`]. Each replica is a complete [`Raft`] node with its own
//! directory, timers and [state machine](GroupMachine). All replicas of a host share its disk and
//! network, so a sync of one replica also delays the others.
//!
//! With three replicas, group 0 runs on the first three hosts, group 1 on the next three, and so on
//! around the list of hosts.
//!
//! A request travels to the leader of its group in an [`Envelope`]. Its sender repeats it at each
//! tick of a retry timer, for as long as its [`RetryClock`] allows.
//!
//! # Left out
//!
//! Groups keep their hosts. Each group sends its own heartbeats, even when it is idle.

mod groups;
mod invariants;
mod placement;
mod requests;

use std::fmt;

use seedbed_common::generate::RandomKind;
use seedbed_common::{
    Backlog, CLIENTS_FINISHED, Circumstance, Contract, NamedSelector, RoleKind, Status, Waiver,
};
use seedbed_sim::{Embeds, VecSet, View};
use serde::Serialize;

use seedbed_raft::Raft;

pub use groups::{GroupMachine, GroupReplica, Groups};
pub use invariants::raft_safety;
pub use placement::{GroupParams, LeaderPlacement, place_of};
pub use requests::{Envelope, REQUEST_TIMEOUT, RetryClock};

/// The number of a group, from 0.
pub type GroupId = u32;

/// A node that keeps its replicas in [`Groups`].
pub trait GroupHost: Embeds<Raft> {
    /// The state machine of every group.
    type Machine: GroupMachine;

    /// The replicas of this host.
    fn groups(&self) -> &Groups<Self::Machine>;

    /// The group of a Raft message.
    fn group_of(message: &Self::Message) -> Option<GroupId>;
}

/// Implements [`Embeds`] and [`GroupHost`] for a node with a field `groups`. Its messages and its
/// timers need a variant `Raft(GroupId, _)`.
macro_rules! group_host {
    ($node:ident, $machine:ident, $message:ident, $timer:ident) => {
        impl seedbed_sim::Embeds<seedbed_raft::Raft> for $node {
            fn message(message: seedbed_raft::Message) -> $message {
                $message::Raft(0, message)
            }

            fn timer(timer: seedbed_raft::Timer) -> $timer {
                $timer::Raft(0, timer)
            }

            fn inner(message: &$message) -> Option<&seedbed_raft::Message> {
                if let $message::Raft(_, message) = message { Some(message) } else { None }
            }

            fn instance_message(group: GroupId, message: seedbed_raft::Message) -> $message {
                $message::Raft(group, message)
            }

            fn instance_timer(group: GroupId, timer: seedbed_raft::Timer) -> $timer {
                $timer::Raft(group, timer)
            }
        }

        impl $crate::multi_raft::GroupHost for $node {
            type Machine = $machine;

            fn groups(&self) -> &Groups<$machine> {
                &self.groups
            }

            fn group_of(message: &$message) -> Option<GroupId> {
                if let $message::Raft(group, _) = message { Some(*group) } else { None }
            }
        }
    };
}
pub(crate) use group_host;

/// The timers of a host that only repeats its messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum GroupTimer {
    /// A timer of one replica.
    Raft(GroupId, seedbed_raft::Timer),
    /// The periodic timer for retries.
    Retry,
}

impl fmt::Display for GroupTimer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            GroupTimer::Raft(group, timer) => write!(f, "{timer} of group {group}"),
            GroupTimer::Retry => f.write_str("retry"),
        }
    }
}

/// The selector `leader`.
pub fn selectors<N: GroupHost>() -> Vec<NamedSelector<N>> {
    let about = "hosts that lead a group, in the order of the groups";
    vec![NamedSelector::<N>::new("leader", about, |world| {
        let mut by_first_group = VecSet::new();
        for (host, node) in world.nodes() {
            if let Some(&group) = node.groups().led_groups().first() {
                by_first_group.insert((group, host));
            }
        }
        by_first_group.iter().map(|(_, host)| *host).collect()
    })]
}

/// The waivers for a heal that reaches only a core. `raft` is the contract of a group's Raft.
pub fn core_waivers(raft: &Contract) -> Vec<Waiver> {
    let mut waivers = raft.waivers.clone();
    waivers.retain(|waiver| waiver.circumstances == [Circumstance::CoreOnly]);
    let reason =
        "no host relays replies, so a lasting cut can hide a leader that keeps its majority";
    let cuts = Circumstance::Faults(&[
        RandomKind::Partition,
        RandomKind::PartialPartition,
        RandomKind::Clog,
        RandomKind::SwizzleClog,
    ]);
    waivers.push(Waiver::new(CLIENTS_FINISHED, reason).when(Circumstance::CoreOnly).when(cuts));
    waivers
}

/// The entries and snapshot bytes that the followers of all groups lack.
pub fn backlogs<N: GroupHost>(world: &View<'_, N>) -> Vec<Backlog> {
    let replicas = world.all_nodes().flat_map(|(_, node)| node.groups().replicas.values());
    replicas.flat_map(|replica| replica.raft.follower_backlogs()).collect()
}

/// The status of a host that leads exactly one of the first groups. The names are literals, because
/// the kernel asks for the status before every message.
const LEADER_OF_GROUP: [&str; 8] = [
    "leader of group 0",
    "leader of group 1",
    "leader of group 2",
    "leader of group 3",
    "leader of group 4",
    "leader of group 5",
    "leader of group 6",
    "leader of group 7",
];

/// A host counts as a leader if it leads any group. In a system with several groups, the status
/// names the group.
pub fn status(node: &impl GroupHost) -> Status {
    let mut led =
        node.groups().replicas.values().filter(|replica| replica.leading_term().is_some());
    let Some(first) = led.next() else {
        return Status { name: "follower".into(), epoch: None, kind: RoleKind::Follower };
    };
    let name = match first.raft.params().group {
        None => "leader",
        Some(_) if led.next().is_some() => "leader of several groups",
        Some(group) => LEADER_OF_GROUP.get(group as usize).unwrap_or(&"leader of one group"),
    };
    Status { name: name.into(), epoch: None, kind: RoleKind::Leader }
}

fn directory(group: GroupId) -> String {
    format!("group-{group}")
}
