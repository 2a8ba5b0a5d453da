//! One host: its state, its disk, and the dispatch of events to its three roles.

use seedbed_common::parts::journal;
use seedbed_services_extra::consensus::{Consensus, Propose};
use seedbed_sim::{Context, DiskResult, Node, NodeId, OpId, VecMap};
use serde::{Deserialize, Serialize};

use crate::paxos::message::PaxosMessage::{
    self, Accept, Accepted, Decided, Nack, Prepare, Promise,
};
use crate::paxos::proposer::Proposer;
use crate::paxos::{Acceptor, Params};

/// The file that holds the host's [`Record`]s.
pub(crate) const JOURNAL: &str = "paxos";

pub(crate) type Ctx<'a> = Context<'a, Paxos>;

/// A host that runs single-decree Paxos as proposer, acceptor and learner.
#[derive(Clone, Debug, Serialize)]
pub struct Paxos {
    #[serde(skip)]
    pub(crate) params: Params,
    /// The state that survives a crash, by instance.
    pub(crate) durable: VecMap<u64, DurableState>,
    /// A proposer for each instance in which a client waits at this host.
    pub(crate) proposers: VecMap<u64, Proposer>,
    /// The chosen value of each instance, if this host has learned it since its last restart.
    pub(crate) learned: VecMap<u64, u64>,
}

/// Section 2.5: the state of one instance that a host must keep in stable storage.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct DurableState {
    /// The highest round that this host's proposer has used.
    pub(crate) round: u64,
    pub(crate) acceptor: Acceptor<u64>,
}

/// A record in the journal. It replaces the earlier records of its instance.
#[derive(Serialize, Deserialize)]
pub(crate) struct Record {
    pub(crate) instance: u64,
    pub(crate) state: DurableState,
}

impl DurableState {
    /// Appends this state to the journal. The caller syncs it.
    pub(crate) fn save(&self, ctx: &mut Ctx<'_>, instance: u64) -> DiskResult {
        journal::append(&mut ctx.disk(), JOURNAL, &Record { instance, state: self.clone() })
    }
}

impl Node for Paxos {
    type Service = Consensus;
    type Message = PaxosMessage;
    /// The instance in which the proposer starts its next ballot.
    type Timer = u64;
    type Params = Params;

    fn boot(ctx: &mut Ctx<'_>, params: &Params) -> Self {
        let mut node = Paxos {
            params: params.clone(),
            durable: VecMap::new(),
            proposers: VecMap::new(),
            learned: VecMap::new(),
        };
        let result = node.load(ctx);
        crash_on_error(ctx, result);
        node
    }

    fn on_request(&mut self, ctx: &mut Ctx<'_>, id: OpId, Propose { instance, value }: Propose) {
        let result = self.on_propose(ctx, id, instance, value);
        crash_on_error(ctx, result);
    }

    fn on_message(&mut self, ctx: &mut Ctx<'_>, from: NodeId, message: PaxosMessage) {
        let result = self.dispatch(ctx, from, message);
        crash_on_error(ctx, result);
    }

    /// The last ballot has timed out, or the back-off after a `nack` has ended.
    fn on_timer(&mut self, ctx: &mut Ctx<'_>, instance: u64) {
        let result = self.start_ballot(ctx, instance);
        crash_on_error(ctx, result);
    }

    fn describe_timer(instance: u64) -> String {
        format!("next ballot in instance {instance}")
    }

    fn try_clone(&self) -> Option<Self> {
        Some(self.clone())
    }
}

impl Paxos {
    fn load(&mut self, ctx: &mut Ctx<'_>) -> DiskResult {
        for Record { instance, state } in journal::open(&mut ctx.disk(), JOURNAL)? {
            self.durable.insert(instance, state);
        }
        Ok(())
    }

    fn dispatch(&mut self, ctx: &mut Ctx<'_>, from: NodeId, message: PaxosMessage) -> DiskResult {
        match message {
            // To the acceptor.
            Prepare { instance, ballot } => self.on_prepare(ctx, instance, ballot)?,
            Accept { instance, ballot, value } => self.on_accept(ctx, instance, ballot, value)?,

            // To the proposer.
            Promise { instance, ballot, last_vote } => {
                self.on_promise(ctx, from, instance, ballot, last_vote);
            }
            Nack { instance, promised } => self.on_nack(ctx, instance, promised),

            // To the learner.
            Accepted { instance, ballot, value } => {
                self.on_accepted(ctx, from, instance, ballot, value);
            }
            Decided { instance, value } => self.learn(ctx, instance, value),
        }
        Ok(())
    }
}

/// A handler stops at a failed write, so it never acknowledges one. The host then crashes, because
/// its memory is ahead of its disk.
fn crash_on_error(ctx: &mut Ctx<'_>, result: DiskResult) {
    if result.is_err() {
        ctx.crash();
    }
}

/// Whether `count` acceptors are a majority. Any two majorities share an acceptor.
pub(crate) fn is_majority(ctx: &Ctx<'_>, count: usize) -> bool {
    count > ctx.members().len() / 2
}
