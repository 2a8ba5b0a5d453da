//! The node: forwards values and maintains the tree.

use std::collections::VecDeque;
use std::time::Duration;

use seedbed_sim::{Context, Node, NodeId, OpId, VecMap, VecSet, codec};
use serde::Serialize;

use super::bugs::Bug;
use super::message::{PlumtreeMessage, ViewMessage};
use super::params::{Overlay, PlumtreeParams, Spread};
use super::topology;
use super::views::Views;
use seedbed_common::services::broadcast::{Broadcast, BroadcastOp, BroadcastRet};

/// A Plumtree node.
#[derive(Debug, Serialize)]
pub struct Plumtree {
    #[serde(skip)]
    params: PlumtreeParams,
    known: VecSet<u64>,
    /// Values that this host learned through repair. The tree may still deliver such a value once.
    /// That delivery does not count as a duplicate, so it must not prune the link.
    repaired: VecSet<u64>,
    /// An order-independent digest of the known values.
    pub(super) digest: u64,
    /// Neighbours that receive values.
    pub(super) eager: VecSet<NodeId>,
    /// Neighbours that receive only announcements.
    pub(super) lazy: VecSet<NodeId>,
    /// For each missing value, the peers that announced it, oldest first.
    missing: VecMap<u64, VecDeque<NodeId>>,
    /// The batch of values to forward, each with the peer that sent it.
    gathered: Vec<(u64, Option<NodeId>)>,
    /// `None` if the overlay is fixed.
    views: Option<Views>,
}

/// The node's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum PlumtreeTimer {
    /// Forward the current batch.
    Gathered,
    /// This announced value has not arrived in time.
    Missing(u64),
    /// Compare with a neighbour.
    Repair,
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

    fn boot(ctx: &mut Context<'_, Self>, params: &PlumtreeParams) -> Self {
        let views = match params.overlay {
            Overlay::Hyparview(views) => Some(Views::new(ctx, views)),
            Overlay::Total | Overlay::Line | Overlay::Grid | Overlay::Tree(_) => None,
        };
        if let Some(every) = params.repair {
            let first = ctx.rng().duration(Duration::ZERO, every.duration());
            ctx.set_timer(PlumtreeTimer::Repair, first);
        }
        let neighbours = topology::neighbours(params.overlay, ctx.members(), ctx.me());
        Plumtree {
            params: params.clone(),
            known: VecSet::new(),
            repaired: VecSet::new(),
            digest: 0,
            eager: neighbours.into_iter().collect(),
            lazy: VecSet::new(),
            missing: VecMap::new(),
            gathered: Vec::new(),
            views,
        }
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: PlumtreeMessage) {
        if let Some(views) = &mut self.views {
            views.mark_alive(from, ctx.monotonic_clock());
        }
        match message {
            PlumtreeMessage::Values(values) => self.on_values(ctx, from, &values),
            PlumtreeMessage::Announce(values) => self.on_announce(ctx, from, &values),
            PlumtreeMessage::Graft(value) => {
                self.graft(from);
                if self.known.contains(&value) {
                    ctx.send(from, PlumtreeMessage::Values(vec![value]));
                }
            }
            PlumtreeMessage::Prune => self.prune(from),
            PlumtreeMessage::Compare(digest) if digest == self.digest => {}
            PlumtreeMessage::Compare(_) => ctx.send(from, self.full_state(true)),
            PlumtreeMessage::Everything(values, wants) => {
                for value in values {
                    if !self.known.contains(&value) {
                        self.repaired.insert(value);
                        self.learn(ctx, value, Some(from));
                    }
                }
                if wants {
                    ctx.send(from, self.full_state(false));
                }
            }
            PlumtreeMessage::View(message) => self.on_view(ctx, from, message),
        }
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, timer: PlumtreeTimer) {
        match timer {
            PlumtreeTimer::Gathered => self.forward(ctx),
            PlumtreeTimer::Missing(value) => self.request_missing(ctx, value),
            PlumtreeTimer::Repair => {
                if let Some(every) = self.params.repair {
                    let neighbours: Vec<NodeId> =
                        self.eager.iter().chain(&self.lazy).copied().collect();
                    if let Some(neighbour) = ctx.rng().pick(&neighbours) {
                        ctx.send(*neighbour, PlumtreeMessage::Compare(self.digest));
                    }
                    ctx.set_timer(PlumtreeTimer::Repair, every.duration());
                }
            }
            PlumtreeTimer::Shuffle => self.with_views(ctx, Views::shuffle),
            PlumtreeTimer::KeepAlive => self.with_views(ctx, Views::keep_alive),
            PlumtreeTimer::Reconnect => self.with_views(ctx, Views::reconnect),
        }
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: BroadcastOp) {
        match op {
            BroadcastOp::Publish(value) => {
                self.learn(ctx, value, None);
                ctx.reply(id, BroadcastRet::Published);
            }
            BroadcastOp::Withdraw(_) => ctx.reject(id),
            BroadcastOp::Read => ctx.reply(id, BroadcastRet::Values(self.known.clone())),
        }
    }

    fn on_disconnect(&mut self, ctx: &mut Context<'_, Self>, peer: NodeId) {
        self.with_views(ctx, |views, ctx| views.on_peer_failure(ctx, peer));
    }
}

/// Values (Plumtree, algorithm 1).
impl Plumtree {
    pub(super) fn known(&self) -> usize {
        self.known.len()
    }

    pub(super) fn missing(&self) -> usize {
        self.missing.len()
    }

    fn learn(&mut self, ctx: &mut Context<'_, Self>, value: u64, from: Option<NodeId>) {
        if !self.known.insert(value) {
            if self.params.bug == Some(Bug::CopiesAreNews) {
                ctx.deliver(value);
            }
            return;
        }
        self.digest ^= codec::digest_of(&value);
        ctx.deliver(value);
        if self.missing.remove(&value).is_some() {
            ctx.cancel_timer(PlumtreeTimer::Missing(value));
        }
        self.gathered.push((value, from));
        match self.params.gather {
            None => self.forward(ctx),
            Some(time) if self.gathered.len() == 1 => {
                ctx.set_timer(PlumtreeTimer::Gathered, time.duration());
            }
            Some(_) => {}
        }
    }

    /// Sends the batch to eager neighbours and announces it to lazy ones.
    fn forward(&mut self, ctx: &mut Context<'_, Self>) {
        let gathered = std::mem::take(&mut self.gathered);
        let news_for = |peer: &NodeId| -> Vec<u64> {
            let news = gathered.iter().filter(|(_, from)| *from != Some(*peer));
            news.map(|(value, _)| *value).collect()
        };
        for peer in &self.eager {
            let values = news_for(peer);
            if !values.is_empty() {
                ctx.send(*peer, PlumtreeMessage::Values(values));
            }
        }
        for peer in &self.lazy {
            let values = news_for(peer);
            if !values.is_empty() {
                ctx.send(*peer, PlumtreeMessage::Announce(values));
            }
        }
    }

    fn on_values(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, values: &[u64]) {
        let mut is_news = false;
        for value in values {
            is_news |= self.repaired.remove(value) || !self.known.contains(value);
        }
        if self.params.spread == Spread::Plumtree {
            if is_news {
                self.graft(from);
            } else {
                // The values already arrived over a faster path.
                self.prune(from);
                ctx.send(from, PlumtreeMessage::Prune);
            }
        }
        for value in values {
            self.learn(ctx, *value, Some(from));
        }
    }

    fn on_announce(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, values: &[u64]) {
        for value in values.iter().filter(|value| !self.known.contains(value)) {
            let announced_by = self.missing.entry(*value).or_default();
            if announced_by.is_empty() {
                ctx.set_timer(PlumtreeTimer::Missing(*value), self.params.graft_after.duration());
            }
            announced_by.push_back(from);
        }
    }

    /// Requests a missing value from the earliest peer that announced it, and grafts that link.
    fn request_missing(&mut self, ctx: &mut Context<'_, Self>, value: u64) {
        let Some(announced_by) = self.missing.get_mut(&value) else { return };
        ctx.note(|| format!("still lacks the announced value {value}"));
        if self.params.bug == Some(Bug::NeverGrafts) {
            return;
        }
        let Some(peer) = announced_by.pop_front() else {
            self.missing.remove(&value);
            return;
        };
        self.graft(peer);
        ctx.send(peer, PlumtreeMessage::Graft(value));
        ctx.set_timer(PlumtreeTimer::Missing(value), self.params.graft_after.duration());
    }

    fn graft(&mut self, peer: NodeId) {
        if self.lazy.remove(&peer) {
            self.eager.insert(peer);
        }
    }

    fn prune(&mut self, peer: NodeId) {
        if self.eager.remove(&peer) {
            self.lazy.insert(peer);
        }
    }

    fn full_state(&self, wants: bool) -> PlumtreeMessage {
        PlumtreeMessage::Everything(self.known.iter().copied().collect(), wants)
    }
}

/// Neighbours.
impl Plumtree {
    fn on_view(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: ViewMessage) {
        self.with_views(ctx, |views, ctx| views.on_message(ctx, from, message));
    }

    /// Applies `change` to the views and updates the tree. New neighbours start as eager.
    fn with_views(
        &mut self,
        ctx: &mut Context<'_, Self>,
        change: impl FnOnce(&mut Views, &mut Context<'_, Self>),
    ) {
        let Some(views) = &mut self.views else { return };
        change(views, ctx);
        let active: VecSet<NodeId> = views.active().collect();
        self.eager.retain(|peer| active.contains(peer));
        self.lazy.retain(|peer| active.contains(peer));
        self.eager.extend(active.difference(&self.lazy).copied().collect::<Vec<_>>());
    }

    pub(super) fn neighbours(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.eager.iter().chain(&self.lazy).copied()
    }

    pub(super) fn knows_anything(&self) -> bool {
        !self.known.is_empty()
    }
}
