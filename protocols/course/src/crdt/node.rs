//! A host that replicates a data type, by the anti-entropy of Almeida et al. 2018, algorithm 2.

use std::collections::VecDeque;
use std::time::Duration;

use seedbed_common::parts::journal;
use seedbed_common::parts::pacing::Pacer;
use seedbed_common::{planted, words};
use seedbed_sim::{Context, Node, NodeId, Op, OpId, VecMap, codec};
use serde::Serialize;

use crate::crdt::lattice::describe_replica;
use crate::crdt::{Bug, Crdt, DeltaId, Exchange, Message, Outcome, Params, Replica};

/// The journal of the deltas that clients have made at this host.
const JOURNAL: &str = "changes";

/// The maximum number of buffered deltas. A peer that is further behind gets the full state.
const BUFFERED_DELTAS_MAX: usize = 1000;

/// A node that replicates the data type `C`.
#[derive(Debug, Serialize)]
#[serde(bound = "")]
pub struct Replicated<C: Crdt> {
    #[serde(skip)]
    params: Params,
    /// The name under which this host makes its updates.
    pub(crate) me: Replica,
    /// The join of all updates that this host knows.
    pub(crate) state: C,
    /// The digest of `state`.
    #[serde(skip)]
    pub(crate) digest: u64,
    /// The deltas that some peer may still lack. Invariant: their sequence numbers are consecutive,
    /// and end with `last_sequence`.
    deltas: VecDeque<BufferedDelta<C>>,
    pub(crate) last_sequence: u64,
    /// The highest sequence number that each peer has acknowledged in this incarnation.
    acknowledged: VecMap<NodeId, u64>,
    /// The deltas or the state in flight to each peer, by their last sequence number.
    #[serde(skip)]
    pacer: Pacer<u64>,
}

#[derive(Debug, Serialize)]
struct BufferedDelta<C> {
    sequence: u64,
    /// The peer that sent the delta, or this host if a client made it here.
    from: NodeId,
    delta: C,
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
        // A peer may have an update that this host lost in its crash. Under its old name, the host
        // would give the number of that update to a new one. Each incarnation has a new name.
        let me = Replica { host: ctx.me(), incarnation: ctx.incarnation() };
        planted!(in params.bug, OneNameForAllLives => let me = Replica { incarnation: 0, ..me });

        // Crash if the journal is unreadable: it may hold the only copy of an update.
        let own_deltas: Vec<C> = journal::open(&mut ctx.disk(), JOURNAL).unwrap_or_else(|_| {
            ctx.crash();
            Vec::new()
        });
        let mut state = C::default();
        for delta in &own_deltas {
            state.merge(delta);
        }
        if ctx.incarnation() > 1 {
            ctx.note(|| {
                let updates = words::count(own_deltas.len(), "update", "updates");
                format!("recovers {updates} from its disk")
            });
            ctx.note(|| format!("uses the replica id {}", describe_replica(me)));
        }

        let first_delay = ctx.rng().duration(Duration::ZERO, params.every.duration());
        ctx.set_timer(Gossip, first_delay);
        Replicated {
            params: params.clone(),
            me,
            digest: codec::digest_of(&state),
            state,
            deltas: VecDeque::new(),
            last_sequence: 0,
            acknowledged: VecMap::new(),
            pacer: Pacer::default(),
        }
    }

    /// Every host executes operations on its own state, without asking any other host.
    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: Op<Self>) {
        let Some(Outcome { reply, delta }) = self.state.prepare(self.me, &op) else {
            return ctx.reject(id);
        };
        let Some(delta) = delta else { return ctx.reply(id, reply) };
        let size_before = ctx.disk().len(JOURNAL).unwrap_or(0);
        if journal::append(&mut ctx.disk(), JOURNAL, &delta).is_err() {
            // A partial record would hide all later ones, and only recovery can remove it.
            if ctx.disk().len(JOURNAL).unwrap_or(0) != size_before {
                return ctx.crash();
            }
            return ctx.try_elsewhere(id, None);
        }
        self.merge_delta(ctx, ctx.me(), delta);

        // No other host has the update yet, so it must be on disk before the reply leaves.
        planted!(self, AnswersBeforeDisk => return ctx.reply(id, reply));
        ctx.sync();
        ctx.reply(id, reply);
    }

    /// In each period, a host brings one random peer up to date.
    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, _: Gossip) {
        self.pacer.tick();
        let peers: Vec<NodeId> = ctx.peers().collect();
        if let Some(&peer) = ctx.rng().pick(&peers) {
            match self.params.exchange {
                Exchange::States => self.send_state(ctx, peer, true),
                Exchange::Deltas => self.send_deltas(ctx, peer),
            }
        }
        ctx.set_timer(Gossip, self.params.every.duration());
    }

    /// A state and a delta are merged in the same way. Neither needs a check for duplicates or for
    /// order, because merging an old message changes nothing.
    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: Message<C>) {
        match message {
            Message::State { state, wants_reply, upto } => {
                let states_differ = state != self.state;
                self.merge_delta(ctx, from, state);
                ctx.send(from, Message::Ack { upto });
                if wants_reply && states_differ {
                    self.send_state(ctx, from, false);
                }
            }
            Message::Changes { delta, upto } => {
                self.merge_delta(ctx, from, delta);
                ctx.send(from, Message::Ack { upto });
            }
            Message::Ack { upto } => self.on_acknowledged(ctx, from, upto),
            // The sender believes that this host has all its deltas. One of the two hosts has
            // either newer updates, or has lost some in a crash.
            Message::Digest(digest) => {
                if digest != self.digest {
                    self.send_state(ctx, from, true);
                }
            }
        }
    }

    fn describe_timer(_: Gossip) -> String {
        "gossip".to_owned()
    }
}

impl<C: Crdt> Replicated<C> {
    /// Merges a delta or a full state into this host's state.
    fn merge_delta(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, delta: C) {
        let mut joined = self.state.clone();
        joined.merge(&delta);

        // A delta is passed on only if it was new here. Otherwise it would circulate forever.
        if joined == self.state {
            return;
        }
        planted!(self, TakesOver => let joined = delta.clone());
        self.state = joined;
        self.digest = codec::digest_of(&self.state);
        if self.params.exchange == Exchange::Deltas {
            self.buffer_delta(from, delta);
        }
        if let Some(item) = self.state.item() {
            ctx.deliver(item);
        }
    }

    fn buffer_delta(&mut self, from: NodeId, delta: C) {
        if let Some(newest) = self.deltas.back() {
            assert_eq!(newest.sequence, self.last_sequence, "the buffer ends with the last delta");
        }
        self.last_sequence += 1;
        self.deltas.push_back(BufferedDelta { sequence: self.last_sequence, from, delta });
        if self.deltas.len() > BUFFERED_DELTAS_MAX {
            self.deltas.pop_front();
        }
        assert!(self.deltas.len() <= BUFFERED_DELTAS_MAX, "the buffer of deltas is bounded");
    }

    fn latest_delta(&self, ctx: &Context<'_, Self>) -> DeltaId {
        DeltaId { sequence: self.last_sequence, incarnation: ctx.incarnation() }
    }

    /// The exchange of full states is the naive baseline, and ignores how slow the link is.
    fn send_state(&mut self, ctx: &mut Context<'_, Self>, to: NodeId, wants_reply: bool) {
        if self.params.exchange == Exchange::Deltas {
            if !self.pacer.is_ready(to) {
                return;
            }
            self.pacer.start_transfer(to, self.last_sequence, &self.state);
        }
        let upto = self.latest_delta(ctx);
        ctx.send(to, Message::State { state: self.state.clone(), wants_reply, upto });
    }

    /// Algorithm 2: a peer gets all deltas after its last acknowledgement, without a gap. If the
    /// buffer does not reach back that far, the peer gets the full state.
    fn send_deltas(&mut self, ctx: &mut Context<'_, Self>, peer: NodeId) {
        // On a slow link, a second copy would only queue behind the first.
        if !self.pacer.is_ready(peer) {
            return;
        }
        let Some(&acknowledged) = self.acknowledged.get(&peer) else {
            return self.send_state(ctx, peer, false);
        };
        if acknowledged == self.last_sequence {
            return ctx.send(peer, Message::Digest(self.digest));
        }
        let has_next_delta =
            self.deltas.front().is_some_and(|oldest| oldest.sequence <= acknowledged + 1);
        if !has_next_delta {
            return self.send_state(ctx, peer, false);
        }

        // A delta does not go back to the peer that sent it. Otherwise the deltas would grow with
        // every round (Enes et al. 2019, section IV).
        planted!(self, SkipsDelta => let acknowledged = acknowledged + 1);
        let mut delta = C::default();
        for buffered in &self.deltas {
            if buffered.sequence > acknowledged && buffered.from != peer {
                delta.merge(&buffered.delta);
            }
        }
        let upto = self.latest_delta(ctx);
        self.pacer.start_transfer(peer, upto.sequence, &delta);
        ctx.send(peer, Message::Changes { delta, upto });
    }

    fn on_acknowledged(&mut self, ctx: &Context<'_, Self>, peer: NodeId, upto: DeltaId) {
        // Sequence numbers start again after a restart, so an older acknowledgement means nothing.
        if upto.incarnation != ctx.incarnation() {
            return;
        }
        self.pacer.acknowledge(peer, |sequence| *sequence <= upto.sequence);
        let acknowledged = self.acknowledged.entry(peer).or_default();
        *acknowledged = upto.sequence.max(*acknowledged);

        // Algorithm 2, garbage collection: drop the deltas that all peers have acknowledged.
        let peer_count = ctx.members().len() - 1;
        if self.acknowledged.len() == peer_count {
            let known_to_all = self.acknowledged.values().copied().min().unwrap_or_default();
            while self.deltas.front().is_some_and(|oldest| oldest.sequence <= known_to_all) {
                self.deltas.pop_front();
            }
        }
    }
}
