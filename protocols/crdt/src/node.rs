//! A host that replicates a data type.

use std::collections::VecDeque;
use std::time::Duration;

use seedbed_sim::{Context, Node, NodeId, Op, OpId, VecMap, codec};
use serde::{Deserialize, Serialize};

use super::bugs::Bug;
use super::lattice::{Crdt, Replica};
use super::params::{Exchange, Params};
use seedbed_common::parts::journal;

/// The journal of updates that clients made at this host.
const CHANGES: &str = "changes";

/// The maximum number of buffered deltas. A peer that is further behind gets the full state.
const CHANGES_MAX: usize = 1000;

/// A node that replicates the data type `C`.
#[derive(Debug, Serialize)]
#[serde(bound = "")]
pub struct Replicated<C: Crdt> {
    #[serde(skip)]
    params: Params,
    me: Replica,
    pub(super) state: C,
    pub(super) digest: u64,
    /// The buffered deltas of this incarnation, each with its sequence number and the host that
    /// it came from.
    changes: VecDeque<(u64, NodeId, C)>,
    /// The sequence number of the latest delta.
    last: u64,
    /// The highest sequence number that each peer has acknowledged in this incarnation.
    acknowledged: VecMap<NodeId, u64>,
}

/// Messages between replicas.
#[derive(Clone, Debug, Serialize, Deserialize, seedbed_sim::Message)]
#[serde(bound = "")]
pub enum Message<C: Crdt> {
    /// A full state transfer.
    State {
        /// The sender's state.
        state: C,
        /// Whether the receiver should reply with its own state if the two differ.
        wants: bool,
        /// The sequence number of the latest delta included.
        last: u64,
        /// The sender's incarnation.
        incarnation: u32,
    },
    /// The deltas since the receiver's last acknowledgement.
    Changes {
        /// The deltas, merged into one.
        change: C,
        /// The sequence number of the latest delta included.
        last: u64,
        /// The sender's incarnation.
        incarnation: u32,
    },
    /// Acknowledges all deltas up to `last`.
    Acknowledged {
        /// The sequence number of the latest delta received.
        last: u64,
        /// The incarnation that sent the deltas.
        incarnation: u32,
    },
    /// The digest of the sender's state, sent when there are no new deltas.
    Digest(u64),
}

/// The timer for contacting a random peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Gossip;

impl<C: Crdt> Node for Replicated<C> {
    type Service = C::Service;
    type Message = Message<C>;
    type Timer = Gossip;
    type Params = Params;

    fn boot(ctx: &mut Context<'_, Self>, params: &Params) -> Self {
        let is_nameless = params.bug == Some(Bug::OneNameForAllLives);
        let incarnation = if is_nameless { 0 } else { ctx.incarnation() };
        let me = Replica { host: ctx.me(), incarnation };
        // Crash if the journal is unreadable: it may hold the only copy of an update.
        let changes = journal::open(&mut ctx.disk(), CHANGES).unwrap_or_else(|_| {
            ctx.crash();
            Vec::new()
        });
        let mut state = C::default();
        changes.iter().for_each(|change| state.merge(change));
        if ctx.incarnation() > 1 {
            ctx.note(|| format!("recovers {} updates from its disk", changes.len()));
            ctx.note(|| format!("uses the replica id {me:?}"));
        }
        let first = ctx.rng().duration(Duration::ZERO, params.every.duration());
        ctx.set_timer(Gossip, first);
        let digest = codec::digest_of(&state);
        let (changes, acknowledged) = (VecDeque::new(), VecMap::new());
        Replicated { params: params.clone(), me, state, digest, changes, last: 0, acknowledged }
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: Message<C>) {
        match message {
            Message::State { state, wants, last, incarnation } => {
                let is_same = state == self.state;
                self.learn(ctx, from, state);
                ctx.send(from, Message::Acknowledged { last, incarnation });
                if wants && !is_same {
                    self.send_state(ctx, from, false);
                }
            }
            Message::Changes { change, last, incarnation } => {
                self.learn(ctx, from, change);
                ctx.send(from, Message::Acknowledged { last, incarnation });
            }
            Message::Acknowledged { last, incarnation } if incarnation == ctx.incarnation() => {
                let known = self.acknowledged.entry(from).or_default();
                *known = last.max(*known);
                self.trim_deltas(ctx.members().len() - 1);
            }
            Message::Acknowledged { .. } => {}
            Message::Digest(digest) if digest == self.digest => {}
            Message::Digest(_) => self.send_state(ctx, from, true),
        }
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, _: Gossip) {
        let peers: Vec<NodeId> = ctx.peers().collect();
        if let Some(peer) = ctx.rng().pick(&peers).copied() {
            match self.params.exchange {
                Exchange::States => self.send_state(ctx, peer, true),
                Exchange::Deltas => self.send_changes(ctx, peer),
            }
        }
        ctx.set_timer(Gossip, self.params.every.duration());
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: Op<Self>) {
        let Some((answer, change)) = self.state.prepare(self.me, &op) else {
            return ctx.reject(id);
        };
        if let Some(change) = change {
            if journal::append(&mut ctx.disk(), CHANGES, &change).is_err() {
                return ctx.try_elsewhere(id, None);
            }
            self.learn(ctx, ctx.me(), change);
            if self.params.bug != Some(Bug::AnswersBeforeDisk) {
                ctx.sync();
            }
        }
        ctx.reply(id, answer);
    }
}

impl<C: Crdt> Replicated<C> {
    /// The number of buffered deltas.
    pub(super) fn buffered_deltas(&self) -> usize {
        self.changes.len()
    }

    /// Merges a delta. If the state changes, buffers the delta for peers.
    fn learn(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, change: C) {
        let mut joined = self.state.clone();
        joined.merge(&change);
        if joined == self.state {
            return;
        }
        self.state = if self.params.bug == Some(Bug::TakesOver) { change.clone() } else { joined };
        self.digest = codec::digest_of(&self.state);
        if self.params.exchange == Exchange::Deltas {
            self.last += 1;
            self.changes.push_back((self.last, from, change));
            if self.changes.len() > CHANGES_MAX {
                self.changes.pop_front();
            }
        }
        if let Some(item) = self.state.item() {
            ctx.deliver(item);
        }
    }

    fn send_state(&self, ctx: &mut Context<'_, Self>, to: NodeId, wants: bool) {
        let (state, last, incarnation) = (self.state.clone(), self.last, ctx.incarnation());
        ctx.send(to, Message::State { state, wants, last, incarnation });
    }

    /// Sends the unacknowledged deltas, or the full state if some are no longer buffered.
    fn send_changes(&self, ctx: &mut Context<'_, Self>, to: NodeId) {
        let known = self.acknowledged.get(&to).copied();
        match known {
            Some(known) if known == self.last => ctx.send(to, Message::Digest(self.digest)),
            Some(known) if self.changes.front().is_some_and(|(first, ..)| *first <= known + 1) => {
                let mut change = C::default();
                // Deltas that return to their sender would grow with every round (Enes et al. 2019,
                // section IV).
                let news = self.changes.iter().filter(|(at, from, _)| *at > known && *from != to);
                news.for_each(|(.., more)| change.merge(more));
                let (last, incarnation) = (self.last, ctx.incarnation());
                ctx.send(to, Message::Changes { change, last, incarnation });
            }
            Some(_) | None => self.send_state(ctx, to, false),
        }
    }

    /// Drops the deltas that all peers have acknowledged.
    fn trim_deltas(&mut self, others: usize) {
        if self.acknowledged.len() == others {
            let known = self.acknowledged.values().copied().min().unwrap_or_default();
            while self.changes.front().is_some_and(|(number, ..)| *number <= known) {
                self.changes.pop_front();
            }
        }
    }
}
