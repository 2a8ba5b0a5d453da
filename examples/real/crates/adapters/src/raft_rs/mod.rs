//! The crate `raft` (raft-rs) as the service `log`.
//!
//! The adapter follows the crate's guide for asynchronous writes. It covers snapshots, reads with
//! ReadIndex or leases, joint consensus, learners, and transfers of leadership.

mod protocol;
mod storage;
mod wire;

use std::collections::VecDeque;

use protobuf::Message as _;
use raft::eraftpb::{self, ConfChangeType, ConfChangeV2, Entry, EntryType, MessageType, Snapshot};
use raft::{RawNode, SnapshotStatus, StateRole};
use seedbed::disk::SyncToken;
use seedbed::prelude::*;
use seedbed_services::log::{AppliedLog, Log, LogOp, LogRet};
use seedbed_sim::codec;

use self::protocol::{Bug, RaftParams};
use self::storage::{RaftStorage, Record};
use self::wire::Proto;
use crate::{host_of, id_of};

type RaftCtx<'a> = Context<'a, RaftRs>;

#[derive(Serialize)]
pub struct RaftRs {
    /// `None` if the disk failed during the boot.
    #[serde(serialize_with = "protocol::summary")]
    node: Option<RawNode<RaftStorage>>,
    log: AppliedLog,
    /// The reads that wait for their index, by a random number that is their context.
    reads: BTreeMap<u64, Read>,
    /// The request that waits until this host knows another as leader.
    transfer: Option<(OpId, NodeId)>,
    /// Decides the election timeout of each term.
    #[serde(skip)]
    timeout_seed: u64,
    #[serde(skip)]
    unsynced: VecDeque<UnsyncedReady>,
    #[serde(skip)]
    params: RaftParams,
}

#[derive(Serialize)]
struct Read {
    id: OpId,
    op: LogOp,
    index: Option<u64>,
}

/// A `Ready` whose writes are on their way to the disk, and the messages that wait for them.
struct UnsyncedReady {
    sync: SyncToken,
    number: u64,
    messages: Vec<eraftpb::Message>,
}

impl Node for RaftRs {
    type Service = Log;
    type Message = Proto<eraftpb::Message>;
    type Timer = ();
    type Params = RaftParams;

    fn boot(ctx: &mut RaftCtx, params: &RaftParams) -> RaftRs {
        let mut log = AppliedLog::default();
        let node = recover(ctx, params, &mut log).inspect_err(|_| ctx.reboot()).ok();
        ctx.set_timer((), params.tick());
        RaftRs {
            node,
            log,
            reads: BTreeMap::new(),
            transfer: None,
            timeout_seed: ctx.rng().next(),
            unsynced: VecDeque::new(),
            params: params.clone(),
        }
    }

    fn on_message(&mut self, ctx: &mut RaftCtx, _: NodeId, Proto(message): Self::Message) {
        // An error means that the crate has ignored the message.
        if message.msg_type != MessageType::MsgTimeoutNow || self.may_campaign() {
            let _ = self.node().step(message);
        }
        self.finish_step(ctx);
    }

    fn on_timer(&mut self, ctx: &mut RaftCtx, (): ()) {
        ctx.set_timer((), self.params.tick());
        // The crate draws its timeout from `thread_rng`, so no run would repeat. Overwrite it.
        let term = self.node().raft.term;
        let random = codec::digest_of(&(self.timeout_seed, term)) as usize;
        let raft = &mut self.node().raft;
        let shortest = raft.election_timeout();
        raft.set_randomized_election_timeout(shortest + random % shortest);
        if self.may_campaign() {
            self.node().tick();
        }
        self.finish_step(ctx);
    }

    fn describe_timer((): ()) -> String {
        "tick".to_owned()
    }

    fn on_synced(&mut self, ctx: &mut RaftCtx, token: SyncToken, result: DiskResult) {
        if result.is_err() {
            return ctx.reboot();
        }
        while let Some(ready) = self.unsynced.pop_front_if(|ready| ready.sync <= token) {
            self.node().on_persist_ready(ready.number);
            self.send(ctx, ready.messages);
        }
        self.finish_step(ctx);
    }

    fn on_request(&mut self, ctx: &mut RaftCtx, id: OpId, op: LogOp) {
        let raft = &self.node().raft;
        let leader = (raft.leader_id != raft::INVALID_ID).then(|| host_of(raft.leader_id));
        match op {
            LogOp::Read | LogOp::Barrier if leader.is_some() => {
                let context = ctx.rng().next() >> 32;
                self.reads.retain(|_, read| read.id.client != id.client || read.id == id);
                self.reads.insert(context, Read { id, op, index: None });
                self.node().read_index(codec::encode(&context));
            }
            _ if leader != Some(ctx.me()) => ctx.try_elsewhere(id, leader),
            LogOp::Lead(heir) => {
                self.transfer = Some((id, heir));
                self.node().transfer_leader(id_of(heir));
            }
            LogOp::Members { voters, learners } => self.change_members(ctx, id, &voters, &learners),
            _ => {
                let proposal = codec::encode(&self.log.wait_for(id, op));
                match self.node().propose(Vec::new(), proposal) {
                    Ok(()) => ctx.accepted(id, self.node().raft.raft_log.last_index()),
                    Err(_) => ctx.try_elsewhere(id, None),
                }
            }
        }
        self.finish_step(ctx);
    }
}

fn recover(
    ctx: &mut RaftCtx,
    params: &RaftParams,
    log: &mut AppliedLog,
) -> DiskResult<RawNode<RaftStorage>> {
    let first_voters = ctx.members().iter().copied().map(id_of).collect();
    let storage = RaftStorage::open(&ctx.file_system(), first_voters)?;
    log.install(ctx, codec::decode(&storage.snapshot.data).unwrap_or_default());
    let config = raft::Config { applied: log.index(), ..params.config(id_of(ctx.me())) };
    // Lines of the crate `log` appear on the page of a failure.
    let drain = slog::Drain::fuse(slog::LevelFilter(slog_stdlog::StdLog, slog::Level::Info));
    let logger = slog::Logger::root(drain, slog::o!());
    Ok(RawNode::new(&config, storage, &logger).expect("`check_params` has validated the options"))
}

impl RaftRs {
    fn node(&mut self) -> &mut RawNode<RaftStorage> {
        self.node.as_mut().expect("a host that failed to boot gets no events")
    }

    /// The crate panics if an election begins while a snapshot is not yet durable. It also panics
    /// if the only voter wins while an entry is not yet durable.
    fn may_campaign(&mut self) -> bool {
        planted!(self, CampaignsWhileWriting => return true);
        let raft = &self.node().raft;
        let log = &raft.raft_log;
        let is_installing = log.applied < log.store.snapshot_index();
        let wins_at_once =
            raft.state != StateRole::Leader && raft.prs().conf().voters().ids().len() == 1;
        !is_installing && (!wins_at_once || log.persisted == log.last_index())
    }

    fn change_members(
        &mut self,
        ctx: &mut RaftCtx,
        id: OpId,
        voters: &[NodeId],
        learners: &[NodeId],
    ) {
        let raft = &self.node().raft;
        if raft.has_pending_conf() {
            return ctx.try_elsewhere(id, None);
        }
        let mut change = ConfChangeV2::default();
        for host in ctx.members() {
            let change_type = match (voters.contains(host), learners.contains(host)) {
                (true, _) => ConfChangeType::AddNode,
                (_, true) => ConfChangeType::AddLearnerNode,
                _ => ConfChangeType::RemoveNode,
            };
            let single = eraftpb::ConfChangeSingle {
                change_type,
                node_id: id_of(*host),
                ..Default::default()
            };
            change.changes.push(single);
        }
        // The operator gets its reply when the joint configuration is committed.
        let proposal = codec::encode(&self.log.wait_for(id, LogOp::Barrier));
        if self.node().propose_conf_change(proposal, change).is_err() {
            ctx.try_elsewhere(id, None);
        }
    }

    /// Does all that the crate asks for, and then answers the clients that need not wait longer.
    fn finish_step(&mut self, ctx: &mut RaftCtx) {
        loop {
            // A snapshot counts as applied only when it is durable.
            let applied = self.log.index();
            if applied <= self.node().raft.raft_log.persisted {
                self.node().advance_apply_to(applied);
            }
            if !self.node().has_ready() {
                break;
            }
            if self.handle_ready(ctx).is_err() {
                return ctx.reboot();
            }
        }
        let is_due = |read: &Read| read.index.is_some_and(|index| index <= self.log.index());
        for (_, read) in self.reads.extract_if(.., |_, read| is_due(read)) {
            ctx.reply(read.id, self.log.result_of(&read.op));
        }
        let leader = self.node().raft.leader_id;
        if let Some((id, _)) = self.transfer.take_if(|(_, heir)| id_of(*heir) == leader) {
            ctx.reply(id, LogRet::Done);
        }
    }

    fn handle_ready(&mut self, ctx: &mut RaftCtx) -> DiskResult {
        let mut ready = self.node().ready();
        let snapshot = Some(ready.snapshot()).filter(|snapshot| !snapshot.is_empty());
        if ready.must_sync() || ready.hs().is_some() {
            self.node().mut_store().write(Record::Ready {
                snapshot: snapshot.cloned().map(Proto),
                entries: ready.entries().iter().cloned().map(Proto).collect(),
                hard_state: ready.hs().cloned().map(Proto),
            })?;
        }
        if let Some(snapshot) = snapshot {
            self.log.install(ctx, codec::decode(&snapshot.data).expect("the applied entries"));
        }
        for state in ready.take_read_states() {
            let context = codec::decode(&state.request_ctx).expect("a number");
            if let Some(read) = self.reads.get_mut(&context) {
                read.index = Some(state.index);
            }
        }

        // A leader sends while it writes. The messages of other hosts wait for all earlier writes.
        let mut messages = ready.take_messages();
        let committed = ready.take_committed_entries();
        let last_sync = match ready.must_sync() {
            true => Some(self.node().store().journal.start_sync()?),
            false => self.unsynced.back().map(|earlier| earlier.sync),
        };
        let number = ready.number();
        let mut waiting = ready.take_persisted_messages();
        self.node().advance_append_async(ready);
        if let Some(sync) = last_sync {
            self.unsynced.push_back(UnsyncedReady { sync, number, messages: waiting });
        } else {
            self.node().on_persist_ready(number);
            messages.append(&mut waiting);
        }
        self.send(ctx, messages);
        committed.iter().try_for_each(|entry| self.apply(ctx, entry))
    }

    fn send(&mut self, ctx: &mut RaftCtx, messages: Vec<eraftpb::Message>) {
        for message in messages {
            if message.msg_type == MessageType::MsgSnapshot {
                self.node().report_snapshot(message.to, SnapshotStatus::Finish);
            }
            ctx.send(host_of(message.to), Proto(message));
        }
    }

    fn apply(&mut self, ctx: &mut RaftCtx, entry: &Entry) -> DiskResult {
        let is_change = entry.entry_type != EntryType::EntryNormal;
        let proposal = if is_change { &entry.context } else { &entry.data };
        self.log.apply(ctx, codec::decode(proposal).unwrap_or(None));
        if is_change {
            self.sync_commit_index()?;
            let change = ConfChangeV2::parse_from_bytes(&entry.data).expect("a change");
            self.node().apply_conf_change(&change).expect("a valid change");
            self.step_down_if_removed();
        }

        // A new member accepts only a snapshot that names it.
        let compacted = self.node().store().snapshot_index();
        let is_long =
            self.params.snapshot_entries.is_some_and(|most| entry.index - compacted >= most);
        if is_long || (is_change && compacted > 0) {
            let mut snapshot =
                Snapshot { data: codec::encode(self.log.entries()).into(), ..Snapshot::default() };
            let metadata = snapshot.mut_metadata();
            metadata.index = entry.index;
            metadata.term = entry.term;
            metadata.set_conf_state(self.node().raft.prs().conf().to_conf_state());
            self.node().mut_store().write(Record::Compacted(Proto(snapshot)))?;
        }
        Ok(())
    }

    /// Without this, a crash could undo an applied change of members.
    fn sync_commit_index(&mut self) -> DiskResult {
        planted!(self, CampaignsWhileWriting => return Ok(()));
        self.node().store().journal.sync()
    }

    /// The crate leaves this to the application (tikv/raft-rs#373).
    fn step_down_if_removed(&mut self) {
        planted!(self, RemovedLeaderStays => return);
        let raft = &mut self.node().raft;
        if raft.state == StateRole::Leader && !raft.promotable() {
            raft.become_follower(raft.term, raft::INVALID_ID);
        }
    }
}
