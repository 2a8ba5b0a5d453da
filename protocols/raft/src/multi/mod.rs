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

mod invariants;
mod requests;

use std::fmt::Debug;

use seedbed_common::parts::journal;
use seedbed_common::services::log::{Command, Committed, LogOp};
use seedbed_common::units::Nanos;
use seedbed_common::{RoleKind, Selector, Status, options};
use seedbed_sim::rng::mix;
use seedbed_sim::{
    Context, Embedded, EmbeddedOutput, Embeds, Node, NodeId, OpId, VecMap, VecSet, codec,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::{Content, Index, Raft, RaftParams, Term};
pub use invariants::raft_safety;
pub use requests::{Envelope, REQUEST_TIMEOUT, RetryClock};

/// The number of a group, from 0.
pub type GroupId = u32;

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
        let size = members.len().min(self.replicas as usize);
        let first = group as usize * size;
        let turn = if self.leaders == LeaderPlacement::Spread { first / members.len() } else { 0 };
        (0..size).map(|place| members[(first + (turn + place) % size) % members.len()]).collect()
    }

    /// The number of hosts that may crash, in any combination, without stopping a group.
    pub fn minority(&self, hosts: usize) -> usize {
        hosts.min(self.replicas as usize).saturating_sub(1) / 2
    }

    /// The preferred leader draws its election timeouts from the first quarter of their range. The
    /// other replicas use the second half.
    fn raft_of(&self, me: NodeId, hosts: Vec<NodeId>) -> RaftParams {
        let [low, high] = self.raft.election_timeout;
        let quarters = |count: u64| Nanos(low.0 + (high.0 - low.0) / 4 * count);
        let election_timeout =
            if hosts[0] == me { [low, quarters(1)] } else { [quarters(2), high] };
        let members = Some(hosts);
        RaftParams {
            election_timeout,
            members,
            embedded: true,
            noop: true,
            reads: crate::Reads::Index,
            ..self.raft.clone()
        }
    }
}

/// The replicated state of a group. Snapshots serialise it.
pub trait GroupMachine: Default + Serialize + DeserializeOwned + 'static {
    /// An entry of the log.
    type Command: Serialize + DeserializeOwned;
    /// The result of a command.
    type Effect: Debug;
    /// Options that are equal on all replicas, such as a planted bug.
    type Options: Debug;

    /// Executes a committed command. It must be deterministic.
    fn apply(&mut self, command: Self::Command, options: &Self::Options) -> Option<Self::Effect>;
}

/// A node that keeps its replicas in [`Groups`].
pub trait GroupHost: Embeds<Raft> {
    /// The state machine of every group.
    type Machine: GroupMachine;

    /// The replicas of this host.
    fn groups(&self) -> &Groups<Self::Machine>;

    /// The group of a Raft message.
    fn group_of(message: &Self::Message) -> Option<GroupId>;
}

/// One host's replica of a group.
#[derive(Debug, Serialize)]
pub struct GroupReplica<M> {
    /// The Raft node.
    pub raft: Embedded<Raft>,
    /// The state after all applied entries.
    pub machine: M,
    /// The index and term of the last applied entry.
    applied: (Index, Term),
}

/// The replicas of one host.
#[derive(Debug, Serialize)]
pub struct Groups<M: GroupMachine> {
    #[serde(skip)]
    params: GroupParams,
    #[serde(skip)]
    options: M::Options,
    /// The host that has last answered for each group.
    #[serde(skip)]
    hints: VecMap<GroupId, NodeId>,
    /// Boxed, so that a search touches few cache lines.
    replicas: VecMap<GroupId, Box<GroupReplica<M>>>,
    /// The groups whose Raft has run in this step.
    #[serde(skip)]
    active: VecSet<GroupId>,
    /// The effects of the commands that this step has applied.
    #[serde(skip)]
    effects: Vec<(GroupId, M::Effect)>,
}

/// Implements [`Embeds`] and [`GroupHost`] for a node with a field `groups`. Its messages and its
/// timers need a variant `Raft(GroupId, _)`.
#[doc(hidden)]
#[macro_export]
macro_rules! group_host {
    ($node:ident, $machine:ident, $message:ident, $timer:ident) => {
        impl seedbed_sim::Embeds<$crate::Raft> for $node {
            fn message(message: $crate::Message) -> $message {
                $message::Raft(0, message)
            }

            fn timer(timer: $crate::Timer) -> $timer {
                $timer::Raft(0, timer)
            }

            fn inner(message: &$message) -> Option<&$crate::Message> {
                if let $message::Raft(_, message) = message { Some(message) } else { None }
            }

            fn instance_message(group: GroupId, message: $crate::Message) -> $message {
                $message::Raft(group, message)
            }

            fn instance_timer(group: GroupId, timer: $crate::Timer) -> $timer {
                $timer::Raft(group, timer)
            }
        }

        impl $crate::multi::GroupHost for $node {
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
#[doc(inline)]
pub use group_host;

/// The timers of a host that only repeats its messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum GroupTimer {
    /// A timer of one replica.
    Raft(GroupId, crate::Timer),
    /// The periodic timer for retries.
    Retry,
}

/// Assigns a key to one of `count` places: `k1` to place 0, `k2` to place 1, and so on. Other keys
/// are hashed.
pub fn place_of(key: &str, count: u32) -> u32 {
    let number = key.strip_prefix('k').and_then(|it| it.parse::<u64>().ok()?.checked_sub(1));
    let hash = || mix(journal::checksum_of(key.as_bytes(), 0), 0);
    (number.unwrap_or_else(hash) % u64::from(count)) as u32
}

/// The selector `leader`.
pub fn selectors<N: GroupHost>() -> Vec<Selector<N>> {
    let about = "hosts that lead a group, in the order of the groups";
    vec![Selector::<N>::new("leader", about, |world| {
        let first = |(host, node): (_, &N)| Some((*node.groups().led_groups().first()?, host));
        let leaders: VecSet<_> = world.nodes().filter_map(first).collect();
        leaders.iter().map(|(_, host)| *host).collect()
    })]
}

/// A host counts as a leader if it leads any group.
pub fn status(node: &impl GroupHost) -> Status {
    let leads = node.groups().replicas.values().any(|replica| replica.leading_term().is_some());
    let (name, kind) =
        if leads { ("leader", RoleKind::Leader) } else { ("follower", RoleKind::Follower) };
    Status { name: name.into(), epoch: None, kind }
}

fn directory(group: GroupId) -> String {
    format!("group-{group}")
}

impl<M: GroupMachine> GroupReplica<M> {
    /// The term in which this replica leads, once it has applied all entries of earlier leaders.
    pub fn leading_term(&self) -> Option<Term> {
        Some(self.raft.term()).filter(|term| self.raft.is_leader() && self.applied.1 == *term)
    }

    /// Loads Raft's snapshot if it is ahead, as after a restart or InstallSnapshot.
    fn load_snapshot(&mut self) {
        let snapshot = self.raft.snapshot();
        if let Content::Embedded(state) = &snapshot.content
            && snapshot.index > self.applied.0
        {
            self.machine = codec::decode(state).expect("Raft has verified the snapshot");
            self.applied = (snapshot.index, snapshot.term);
        }
    }

    fn apply(&mut self, entry: Committed, options: &M::Options) -> Option<M::Effect> {
        let Committed { index, term, command } = entry;
        if index <= self.applied.0 {
            return None;
        }
        self.applied = (index, term);
        let Command::Bytes(bytes) = command? else { unreachable!("groups append only bytes") };
        self.machine.apply(codec::decode(&bytes).expect("entries hold encoded commands"), options)
    }
}

impl<M: GroupMachine> Groups<M> {
    /// Boots the replicas that belong on this host.
    pub fn boot<N: Embeds<Raft>>(
        ctx: &mut Context<'_, N>,
        params: &GroupParams,
        options: M::Options,
    ) -> Self {
        let mut groups = Groups::empty(params.clone(), options);
        for group in 0..params.count {
            let hosts = params.hosts_of(group, ctx.members());
            if hosts.contains(&ctx.me()) {
                groups.add(ctx, group, &params.raft_of(ctx.me(), hosts));
            }
        }
        groups
    }

    /// Boots only group 0, on the given hosts. `raft.reads` applies, but [`Groups::route`] does
    /// not.
    pub fn boot_single<N: Embeds<Raft>>(
        ctx: &mut Context<'_, N>,
        hosts: &[NodeId],
        raft: RaftParams,
        options: M::Options,
    ) -> Self {
        let mut groups = Groups::empty(GroupParams::default(), options);
        if hosts.contains(&ctx.me()) {
            let members = Some(hosts.to_vec());
            groups.add(ctx, 0, &RaftParams { members, embedded: true, noop: true, ..raft });
        }
        groups
    }

    fn empty(params: GroupParams, options: M::Options) -> Self {
        let (hints, replicas, active, effects) = Default::default();
        Groups { params, options, hints, replicas, active, effects }
    }

    fn add<N: Embeds<Raft>>(
        &mut self,
        ctx: &mut Context<'_, N>,
        group: GroupId,
        raft: &RaftParams,
    ) {
        let (raft, outputs) = Embedded::boot_instance(ctx, &directory(group), group, raft);
        let replica = GroupReplica { raft, machine: M::default(), applied: (0, 0) };
        self.replicas.insert(group, Box::new(replica));
        self.absorb(ctx, group, outputs);
    }

    /// The replicas by group.
    pub fn replicas(&self) -> &VecMap<GroupId, Box<GroupReplica<M>>> {
        &self.replicas
    }

    /// The effects of the commands that this step has applied, in order.
    pub fn effects(&self) -> &[(GroupId, M::Effect)] {
        &self.effects
    }

    /// The state of a group, if this host leads it and has applied all entries of earlier leaders.
    pub fn led(&self, group: GroupId) -> Option<&M> {
        let replica = self.replicas.get(&group)?;
        replica.leading_term().map(|_| &replica.machine)
    }

    /// The groups for which [`Groups::led`] has a state.
    pub fn led_groups(&self) -> Vec<GroupId> {
        self.replicas.keys().copied().filter(|group| self.led(*group).is_some()).collect()
    }

    /// Forgets the previous step. Call it first in every handler.
    pub fn begin_step(&mut self) {
        self.active.clear();
        self.effects.clear();
    }

    /// Handles a Raft message, and applies the entries that it commits.
    pub fn on_message<N: Embeds<Raft>>(
        &mut self,
        ctx: &mut Context<'_, N>,
        (group, from): (GroupId, NodeId),
        message: crate::Message,
    ) {
        self.run(ctx, group, |raft, ctx| raft.on_message(ctx, from, message));
    }

    /// Handles a Raft timer.
    pub fn on_timer<N: Embeds<Raft>>(
        &mut self,
        ctx: &mut Context<'_, N>,
        group: GroupId,
        timer: crate::Timer,
    ) {
        self.run(ctx, group, |raft, ctx| raft.on_timer(ctx, timer));
    }

    /// Appends a command to the log. Returns false if this replica cannot append. An appended
    /// command is applied in a later step, unless the leader changes first.
    pub fn propose<N: Embeds<Raft>>(
        &mut self,
        ctx: &mut Context<'_, N>,
        group: GroupId,
        command: &M::Command,
    ) -> bool {
        let unused = OpId { client: NodeId::client(0), number: 0 };
        let append = LogOp::Append(Command::Bytes(codec::encode(command).into()));
        self.run(ctx, group, |raft, ctx| raft.on_request(ctx, unused, append))
    }

    /// Returns whether Raft has accepted an append.
    fn run<N: Embeds<Raft>>(
        &mut self,
        ctx: &mut Context<'_, N>,
        group: GroupId,
        handle: impl FnOnce(&mut Raft, &mut Context<'_, Raft>),
    ) -> bool {
        let Some(replica) = self.replicas.get_mut(&group) else { return false };
        let ((), outputs) = replica.raft.run(ctx, handle);
        let is_accepted = outputs.iter().any(|it| matches!(it, EmbeddedOutput::Accepted(..)));
        self.absorb(ctx, group, outputs);
        is_accepted
    }

    fn absorb<N: Embeds<Raft>>(
        &mut self,
        ctx: &mut Context<'_, N>,
        group: GroupId,
        outputs: Vec<EmbeddedOutput<Raft>>,
    ) {
        let Some(replica) = self.replicas.get_mut(&group) else { return };
        self.active.insert(group);
        replica.load_snapshot();
        for output in outputs {
            if let EmbeddedOutput::Delivered(entry) = output {
                self.effects
                    .extend(replica.apply(entry, &self.options).map(|effect| (group, effect)));
            }
        }
        if replica.raft.is_snapshot_due() {
            let state = codec::encode(&replica.machine);
            replica.raft.run(ctx, |raft, ctx| raft.take_embedded_snapshot(ctx, state));
        }
    }
}
