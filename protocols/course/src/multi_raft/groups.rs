//! The replicas of one host, and their state machines.

use std::fmt::Debug;

use seedbed_raft::{Content, EntryId, Message, Raft, RaftParams, Term, Timer};
use seedbed_services::log::{Command, Committed, LogOp};
use seedbed_sim::{
    Context, Embedded, EmbeddedOutput, Embeds, Node, NodeId, OpId, VecMap, VecSet, codec,
};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::multi_raft::{GroupId, GroupParams, directory};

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

/// One host's replica of a group.
#[derive(Debug, Serialize)]
pub struct GroupReplica<M> {
    /// The Raft node.
    pub raft: Embedded<Raft>,
    /// The state after all applied entries.
    pub machine: M,
    /// The last applied entry.
    applied: EntryId,
}

impl<M: GroupMachine> GroupReplica<M> {
    /// The term in which this replica leads, once it has applied all entries of earlier leaders.
    pub fn leading_term(&self) -> Option<Term> {
        // Section 8: a new leader's state may be behind until it has applied its own no-op.
        self.raft.leading_term().filter(|term| self.applied.term == *term)
    }

    /// Loads Raft's snapshot if it is ahead, as after a restart or InstallSnapshot.
    fn load_snapshot(&mut self) {
        let snapshot = self.raft.snapshot();
        if let Content::Embedded(state) = &snapshot.content
            && snapshot.index > self.applied.index
        {
            self.machine = codec::decode(state).expect("Raft has verified the snapshot");
            self.applied = snapshot.last_entry();
        }
    }

    fn apply(&mut self, entry: Committed, options: &M::Options) -> Option<M::Effect> {
        let Committed { index, term, command } = entry;
        // A snapshot that was loaded in this step may already include the entry.
        if index <= self.applied.index {
            return None;
        }
        self.applied = EntryId { index, term };
        // A no-op has no command.
        let Command::Bytes(bytes) = command? else { unreachable!("groups append only bytes") };
        let command = codec::decode(&bytes).expect("entries hold encoded commands");
        self.machine.apply(command, options)
    }
}

/// The replicas of one host.
#[derive(Debug, Serialize)]
pub struct Groups<M: GroupMachine> {
    #[serde(skip)]
    pub(crate) params: GroupParams,
    #[serde(skip)]
    options: M::Options,
    /// The host that has last answered for each group.
    #[serde(skip)]
    pub(crate) hints: VecMap<GroupId, NodeId>,
    /// Boxed, so that a search touches few cache lines.
    pub(crate) replicas: VecMap<GroupId, Box<GroupReplica<M>>>,
    /// The groups whose Raft has run in this step. Invariants check only these.
    #[serde(skip)]
    pub(crate) active: VecSet<GroupId>,
    /// The effects of the commands that this step has applied.
    #[serde(skip)]
    effects: Vec<(GroupId, M::Effect)>,
}

/// Booting.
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
                let raft = params.raft_of(group, ctx.me(), hosts);
                groups.boot_replica(ctx, group, &raft);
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
            groups.boot_replica(
                ctx,
                0,
                &RaftParams { members, embedded: true, noop: true, ..raft },
            );
        }
        groups
    }

    fn empty(params: GroupParams, options: M::Options) -> Self {
        Groups {
            params,
            options,
            hints: VecMap::new(),
            replicas: VecMap::new(),
            active: VecSet::new(),
            effects: Vec::new(),
        }
    }

    fn boot_replica<N: Embeds<Raft>>(
        &mut self,
        ctx: &mut Context<'_, N>,
        group: GroupId,
        params: &RaftParams,
    ) {
        let (raft, outputs) = Embedded::boot_instance(ctx, &directory(group), group, params);
        let replica = GroupReplica { raft, machine: M::default(), applied: EntryId::default() };
        let previous = self.replicas.insert(group, Box::new(replica));
        assert!(previous.is_none(), "a host has one replica of a group");
        self.process_outputs(ctx, group, outputs);
    }
}

/// Reading.
impl<M: GroupMachine> Groups<M> {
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
}

/// Running the replicas.
impl<M: GroupMachine> Groups<M> {
    /// Forgets the previous step. Call it first in every step, and never later: the invariants
    /// would miss the changes that the step has already made.
    pub fn begin_step(&mut self) {
        self.active.clear();
        self.effects.clear();
    }

    /// Handles a Raft message, and applies the entries that it commits.
    pub fn on_message<N: Embeds<Raft>>(
        &mut self,
        ctx: &mut Context<'_, N>,
        (group, from): (GroupId, NodeId),
        message: Message,
    ) {
        self.run(ctx, group, |raft, ctx| raft.on_message(ctx, from, message));
    }

    /// Handles a Raft timer.
    pub fn on_timer<N: Embeds<Raft>>(
        &mut self,
        ctx: &mut Context<'_, N>,
        group: GroupId,
        timer: Timer,
    ) {
        self.run(ctx, group, |raft, ctx| raft.on_timer(ctx, timer));
    }

    /// Makes a leader step down if a failed transfer has ended its lease for good. Call it after
    /// each timer if the protocol cannot work without [`Raft::lease_until`].
    pub fn resign_if_lease_is_lost<N: Embeds<Raft>>(
        &mut self,
        ctx: &mut Context<'_, N>,
        group: GroupId,
    ) {
        self.run(ctx, group, Raft::resign_if_lease_is_lost);
    }

    /// Appends a command to the log. Returns false if this replica cannot append. An appended
    /// command is applied in a later step, unless the leader changes first.
    pub fn propose<N: Embeds<Raft>>(
        &mut self,
        ctx: &mut Context<'_, N>,
        group: GroupId,
        command: &M::Command,
    ) -> bool {
        // The caller learns the result from the command's effect, so no client waits for Raft.
        let no_client = OpId { client: NodeId::client(0), number: 0 };
        let append = LogOp::Append(Command::Bytes(codec::encode(command).into()));
        self.run(ctx, group, |raft, ctx| raft.on_request(ctx, no_client, append))
    }

    /// Runs a handler of the group's Raft, if this host has a replica. Returns whether Raft has
    /// accepted an append.
    fn run<N: Embeds<Raft>>(
        &mut self,
        ctx: &mut Context<'_, N>,
        group: GroupId,
        handle: impl FnOnce(&mut Raft, &mut Context<'_, Raft>),
    ) -> bool {
        let Some(replica) = self.replicas.get_mut(&group) else { return false };
        let ((), outputs) = replica.raft.run(ctx, handle);
        let is_accepted =
            outputs.iter().any(|output| matches!(output, EmbeddedOutput::Accepted(..)));
        self.process_outputs(ctx, group, outputs);
        is_accepted
    }

    /// Brings the state machine up to Raft's commit index, and compacts the log if that is due.
    fn process_outputs<N: Embeds<Raft>>(
        &mut self,
        ctx: &mut Context<'_, N>,
        group: GroupId,
        outputs: Vec<EmbeddedOutput<Raft>>,
    ) {
        let Some(replica) = self.replicas.get_mut(&group) else { return };
        self.active.insert(group);
        // The snapshot comes first, because Raft delivers only the entries after it.
        replica.load_snapshot();
        for output in outputs {
            if let EmbeddedOutput::Delivered(entry) = output
                && let Some(effect) = replica.apply(entry, &self.options)
            {
                self.effects.push((group, effect));
            }
        }
        if replica.raft.is_snapshot_due() {
            let state = codec::encode(&replica.machine);
            replica.raft.run(ctx, |raft, ctx| raft.take_embedded_snapshot(ctx, state));
        }
    }
}
