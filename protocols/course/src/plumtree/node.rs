//! A host: it forwards values, and builds and repairs the tree while it does so.
//!
//! The tree is not stored anywhere. It consists of the links that hosts list in `eager`.

use std::collections::VecDeque;
use std::time::Duration;

use seedbed_common::planted;
use seedbed_services::broadcast::{Broadcast, BroadcastOp, BroadcastRet, Publication};
use seedbed_sim::{Context, Node, NodeId, OpId, VecMap, VecSet, codec};
use serde::Serialize;

use super::views::Views;
use super::{Bug, Overlay, PlumtreeMessage, PlumtreeParams, Spread, topology};

pub(super) type PlumtreeCtx<'a> = Context<'a, Plumtree>;

/// A Plumtree node. It has no state on disk.
#[derive(Debug, Serialize)]
pub struct Plumtree {
    #[serde(skip)]
    params: PlumtreeParams,
    /// The known values, each with the size of its payload.
    pub(super) known: VecMap<u64, u32>,
    /// Values that this host learned through a comparison. The tree may still deliver such a value
    /// once. That delivery does not count as a duplicate, so it must not prune the link.
    repaired: VecSet<u64>,
    /// An order-independent digest of the known values.
    #[serde(skip)]
    pub(super) digest: u64,
    /// The neighbours that receive values. Invariant: no host is in both `eager` and `lazy`.
    eager: VecSet<NodeId>,
    /// The neighbours that receive only announcements.
    lazy: VecSet<NodeId>,
    /// For each value that has not arrived yet, the peers that announced it, earliest first.
    /// Invariant: none of these values is in `known`.
    missing: VecMap<u64, VecDeque<NodeId>>,
    /// The values that wait to be forwarded.
    batch: Vec<NewValue>,
    /// `None` if the overlay is fixed.
    views: Option<Views>,
}

#[derive(Clone, Debug, Serialize)]
struct NewValue {
    publication: Publication,
    /// `None` if a client published the value at this host.
    sender: Option<NodeId>,
}

/// The node's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum PlumtreeTimer {
    /// Forward the current batch.
    Batch,
    /// This announced value has not arrived in time.
    Missing(u64),
    /// Compare values with a neighbour.
    Compare,
    /// Start a shuffle.
    Shuffle,
    /// Send keep-alives to the neighbours.
    KeepAlive,
    /// Ask a random configured host to become a neighbour.
    Reconnect,
}

impl Node for Plumtree {
    type Service = Broadcast;
    type Message = PlumtreeMessage;
    type Timer = PlumtreeTimer;
    type Params = PlumtreeParams;

    fn boot(ctx: &mut PlumtreeCtx<'_>, params: &PlumtreeParams) -> Self {
        let views = match params.overlay {
            Overlay::Hyparview(options) => Some(Views::new(ctx, options, params.bug)),
            Overlay::Total | Overlay::Line | Overlay::Grid | Overlay::Tree(_) => None,
        };
        if let Some(every) = params.repair {
            let first_delay = ctx.rng().duration(Duration::ZERO, every.duration());
            ctx.set_timer(PlumtreeTimer::Compare, first_delay);
        }
        let mut neighbours = topology::neighbours(params.overlay, ctx.members(), ctx.me());
        assert!(!neighbours.contains(&ctx.me()), "a host is not its own neighbour");
        planted!(in params.bug, OneWayLinks => neighbours.retain(|peer| *peer > ctx.me()));
        Plumtree {
            params: params.clone(),
            known: VecMap::new(),
            repaired: VecSet::new(),
            digest: 0,
            // All links start eager, so the first value floods the overlay.
            eager: neighbours.into_iter().collect(),
            lazy: VecSet::new(),
            missing: VecMap::new(),
            batch: Vec::new(),
            views,
        }
    }

    fn on_message(&mut self, ctx: &mut PlumtreeCtx<'_>, from: NodeId, message: PlumtreeMessage) {
        if let Some(views) = &mut self.views {
            views.mark_alive(from, ctx.monotonic_clock());
        }
        match message {
            PlumtreeMessage::Values(values) => self.on_values(ctx, from, &values),
            PlumtreeMessage::Prune => self.make_lazy(from),
            PlumtreeMessage::Announce(values) => self.on_announce(ctx, from, &values),
            PlumtreeMessage::Graft(value) => self.on_graft(ctx, from, value),
            PlumtreeMessage::Compare(digest) => {
                if digest != self.digest {
                    self.send_inventory(ctx, from, true);
                }
            }
            PlumtreeMessage::Inventory { values, wants_reply } => {
                self.on_inventory(ctx, from, &values.into_iter().collect(), wants_reply);
            }
            PlumtreeMessage::Repair(values) => self.on_repair(ctx, from, &values),
            PlumtreeMessage::View(message) => {
                self.change_views(ctx, |views, ctx| views.on_message(ctx, from, message));
            }
        }
    }

    fn on_timer(&mut self, ctx: &mut PlumtreeCtx<'_>, timer: PlumtreeTimer) {
        match timer {
            PlumtreeTimer::Batch => self.forward_batch(ctx),
            PlumtreeTimer::Missing(value) => self.request_missing(ctx, value),
            PlumtreeTimer::Compare => self.start_comparison(ctx),
            PlumtreeTimer::Shuffle => self.change_views(ctx, Views::shuffle),
            PlumtreeTimer::KeepAlive => self.change_views(ctx, Views::keep_alive),
            PlumtreeTimer::Reconnect => self.change_views(ctx, Views::reconnect),
        }
    }

    fn on_request(&mut self, ctx: &mut PlumtreeCtx<'_>, id: OpId, op: BroadcastOp) {
        match op {
            BroadcastOp::Publish(publication) => {
                self.learn(ctx, publication, None);
                let is_stored = self.known.contains_key(&publication.value);
                assert!(is_stored, "a value is stored before it is acknowledged");
                ctx.reply(id, BroadcastRet::Published);
            }
            BroadcastOp::Withdraw(_) => ctx.reject(id),
            BroadcastOp::Read => {
                ctx.reply(id, BroadcastRet::Values(self.known.keys().copied().collect()))
            }
        }
    }

    /// HyParView uses a broken connection as its failure detector.
    fn on_disconnect(&mut self, ctx: &mut PlumtreeCtx<'_>, peer: NodeId) {
        self.change_views(ctx, |views, ctx| views.on_peer_failure(ctx, peer));
    }

    fn describe_timer(timer: PlumtreeTimer) -> String {
        let name = match timer {
            PlumtreeTimer::Batch => "batch",
            PlumtreeTimer::Missing(value) => return format!("missing value {value}"),
            PlumtreeTimer::Compare => "comparison of values",
            PlumtreeTimer::Shuffle => "shuffle",
            PlumtreeTimer::KeepAlive => "keep-alive",
            PlumtreeTimer::Reconnect => "reconnect",
        };
        name.to_owned()
    }
}

/// Gossip and tree construction (Plumtree, algorithm 1).
impl Plumtree {
    fn on_values(&mut self, ctx: &mut PlumtreeCtx<'_>, from: NodeId, values: &[Publication]) {
        let mut has_new_value = false;
        for Publication { value, .. } in values {
            let was_repaired = self.repaired.remove(value);
            if was_repaired || !self.known.contains_key(value) {
                has_new_value = true;
            }
        }

        // The link over which a value arrives first belongs to the tree. A duplicate shows that
        // there is a faster path, so both ends take its link out of the tree.
        if self.params.spread == Spread::Plumtree {
            if has_new_value {
                self.make_eager(from);
            } else {
                self.make_lazy(from);
                ctx.send(from, PlumtreeMessage::Prune);
            }
        }
        for &publication in values {
            self.learn(ctx, publication, Some(from));
        }
    }

    /// A host delivers and forwards each value only the first time. That ends the flood.
    fn learn(
        &mut self,
        ctx: &mut PlumtreeCtx<'_>,
        publication: Publication,
        sender: Option<NodeId>,
    ) {
        let Publication { value, payload } = publication;
        let is_new = self.known.insert(value, payload).is_none();
        planted!(self, CopiesAreNews if !is_new => ctx.deliver(value));
        if !is_new {
            return;
        }
        self.digest ^= codec::digest_of(&value);
        ctx.deliver(value);

        // The value was announced, and has now arrived in time. The tree needs no repair.
        if self.missing.remove(&value).is_some() {
            ctx.cancel_timer(PlumtreeTimer::Missing(value));
        }

        let starts_batch = self.batch.is_empty();
        self.batch.push(NewValue { publication, sender });
        match self.params.gather {
            None => self.forward_batch(ctx),
            Some(delay) if starts_batch => ctx.set_timer(PlumtreeTimer::Batch, delay.duration()),
            Some(_) => {}
        }
    }

    /// *Eager push* sends the values along the tree. *Lazy push* announces them on all other links.
    /// No value goes back to its sender.
    fn forward_batch(&mut self, ctx: &mut PlumtreeCtx<'_>) {
        let batch = std::mem::take(&mut self.batch);
        for new in &batch {
            let is_known = self.known.contains_key(&new.publication.value);
            assert!(is_known, "a host forwards only values that it has");
        }
        let values_for = |peer: NodeId| -> Vec<Publication> {
            batch.iter().filter(|new| new.sender != Some(peer)).map(|new| new.publication).collect()
        };
        for &peer in &self.eager {
            let values = values_for(peer);
            if !values.is_empty() {
                ctx.send(peer, PlumtreeMessage::Values(values));
            }
        }
        planted!(self, NeverAnnounces => return);
        for &peer in &self.lazy {
            let numbers = Vec::from_iter(values_for(peer).iter().map(|new| new.value));
            if !numbers.is_empty() {
                ctx.send(peer, PlumtreeMessage::Announce(numbers));
            }
        }
    }

    /// Does nothing if `peer` is not a neighbour.
    fn make_eager(&mut self, peer: NodeId) {
        planted!(self, StaysLazy => return);
        if self.lazy.remove(&peer) {
            let was_absent = self.eager.insert(peer);
            assert!(was_absent, "the link to {peer} was both eager and lazy");
        }
    }

    /// Does nothing if `peer` is not a neighbour.
    fn make_lazy(&mut self, peer: NodeId) {
        if self.eager.remove(&peer) {
            let was_absent = self.lazy.insert(peer);
            assert!(was_absent, "the link to {peer} was both eager and lazy");
        }
    }
}

/// Tree repair (Plumtree, algorithm 2).
impl Plumtree {
    /// An announcement can be faster than the tree, so the host waits before it requests the value.
    fn on_announce(&mut self, ctx: &mut PlumtreeCtx<'_>, from: NodeId, values: &[u64]) {
        for &value in values {
            if self.known.contains_key(&value) {
                continue;
            }
            let announcers = self.missing.entry(value).or_default();
            if announcers.is_empty() {
                ctx.set_timer(PlumtreeTimer::Missing(value), self.params.graft_after.duration());
            }
            announcers.push_back(from);
        }
    }

    /// An announced value has not arrived, so the tree is broken above this host. The host requests
    /// the value from the earliest announcer, and *grafts* that link onto the tree. If the timer
    /// fires again, it tries the next announcer.
    fn request_missing(&mut self, ctx: &mut PlumtreeCtx<'_>, value: u64) {
        let Some(announcers) = self.missing.get_mut(&value) else { return };
        assert!(!self.known.contains_key(&value), "a host requests only values that it lacks");
        ctx.note(|| format!("still lacks the announced value {value}"));
        planted!(self, NeverGrafts => return);
        let Some(peer) = announcers.pop_front() else {
            self.missing.remove(&value);
            return;
        };
        self.make_eager(peer);
        ctx.send(peer, PlumtreeMessage::Graft(value));
        ctx.reached("grafted");
        ctx.set_timer(PlumtreeTimer::Missing(value), self.params.graft_after.duration());
    }

    /// A graft may close a cycle. The next value then causes a duplicate, which prunes the cycle.
    fn on_graft(&mut self, ctx: &mut PlumtreeCtx<'_>, from: NodeId, value: u64) {
        self.make_eager(from);
        if let Some(&payload) = self.known.get(&value) {
            ctx.send(from, PlumtreeMessage::Values(vec![Publication { value, payload }]));
        }
    }
}

/// Comparisons. The paper has none, because its connections lose no messages. Here a host can miss
/// both a value and all its announcements, or lose its values in a crash.
impl Plumtree {
    fn start_comparison(&mut self, ctx: &mut PlumtreeCtx<'_>) {
        let Some(every) = self.params.repair else { return };
        let neighbours: Vec<NodeId> = self.neighbours().collect();
        if let Some(&neighbour) = ctx.rng().pick(&neighbours) {
            ctx.send(neighbour, PlumtreeMessage::Compare(self.digest));
        }
        ctx.set_timer(PlumtreeTimer::Compare, every.duration());
    }

    fn send_inventory(&self, ctx: &mut PlumtreeCtx<'_>, to: NodeId, wants_reply: bool) {
        let values = self.known.keys().copied().collect();
        ctx.send(to, PlumtreeMessage::Inventory { values, wants_reply });
    }

    /// Digests differ whenever a value is still spreading. Sending all values each time would cost
    /// more than the tree saves, so each host sends only those that the other one lacks.
    fn on_inventory(
        &self,
        ctx: &mut PlumtreeCtx<'_>,
        from: NodeId,
        theirs: &VecSet<u64>,
        wants_reply: bool,
    ) {
        let lacking = self.known.iter().filter(|(value, _)| !theirs.contains(*value));
        let values =
            Vec::from_iter(lacking.map(|(&value, &payload)| Publication { value, payload }));
        if !values.is_empty() {
            ctx.send(from, PlumtreeMessage::Repair(values));
        }
        if wants_reply && theirs.iter().any(|value| !self.known.contains_key(value)) {
            self.send_inventory(ctx, from, false);
        }
    }

    fn on_repair(&mut self, ctx: &mut PlumtreeCtx<'_>, from: NodeId, values: &[Publication]) {
        for &publication in values {
            if !self.known.contains_key(&publication.value) {
                self.repaired.insert(publication.value);
                self.learn(ctx, publication, Some(from));
            }
        }
    }
}

/// Changes of the overlay (Plumtree, algorithm 3).
impl Plumtree {
    pub(super) fn neighbours(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.eager.iter().chain(&self.lazy).copied()
    }

    /// Runs a step of HyParView. Afterwards the links of this host are those of its active view.
    /// A new neighbour starts eager, because it may have no other link to the tree.
    fn change_views(
        &mut self,
        ctx: &mut PlumtreeCtx<'_>,
        step: impl FnOnce(&mut Views, &mut PlumtreeCtx<'_>),
    ) {
        let Some(views) = &mut self.views else { return };
        step(views, ctx);
        self.eager.retain(|peer| views.is_active(*peer));
        self.lazy.retain(|peer| views.is_active(*peer));
        for peer in views.active() {
            if !self.lazy.contains(&peer) {
                self.eager.insert(peer);
            }
        }
        let link_count = self.eager.len() + self.lazy.len();
        assert_eq!(link_count, views.active_count(), "each neighbour is either eager or lazy");
    }
}
