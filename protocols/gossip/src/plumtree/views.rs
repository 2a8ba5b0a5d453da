//! HyParView: a random overlay with a reserve of replacement neighbours.
//!
//! Leitao, Pereira, Rodrigues, "HyParView: a membership protocol for reliable gossip-based
//! broadcast", DSN 2007. The small, symmetric *active* view holds a host's neighbours. The larger
//! *passive* view holds replacements and is refreshed by periodic shuffles. It lets the overlay
//! recover even if most hosts fail at once.

use std::time::Duration;

use seedbed_sim::{Context, NodeId, VecMap, VecSet};
use serde::Serialize;

use super::message::{PlumtreeMessage, ViewMessage};
use super::node::{Plumtree, PlumtreeTimer};
use super::params::HyParView;

/// A host's active and passive views.
#[derive(Clone, Debug, Serialize)]
pub struct Views {
    #[serde(skip)]
    params: HyParView,
    /// The neighbours, each with the time of its last message.
    active: VecMap<NodeId, Duration>,
    passive: VecSet<NodeId>,
    /// The target of the pending neighbour request.
    asked: Option<NodeId>,
    /// The target of the latest join request.
    contact: Option<NodeId>,
    /// Whether a join request was accepted. Having neighbours is not enough, because they may be
    /// isolated newcomers too.
    is_in: bool,
}

impl Views {
    /// Creates empty views and schedules the join.
    pub fn new(ctx: &mut Context<'_, Plumtree>, params: HyParView) -> Views {
        let first = match params.join_every {
            Some(apart) if ctx.incarnation() == 1 => apart.duration() * ctx.me().number(),
            Some(_) | None => ctx.rng().duration(Duration::ZERO, params.shuffle.duration()),
        };
        ctx.set_timer(PlumtreeTimer::Shuffle, first);
        if let Some(every) = params.keepalive {
            ctx.set_timer(PlumtreeTimer::KeepAlive, first + every.duration());
        }
        if let Some(every) = params.reconnect {
            let first = ctx.rng().duration(every.duration() / 2, every.duration());
            ctx.set_timer(PlumtreeTimer::Reconnect, first);
        }
        let (active, passive) = (VecMap::new(), VecSet::new());
        Views { params, active, passive, asked: None, contact: None, is_in: false }
    }

    /// The neighbours, in order.
    pub fn active(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.active.keys().copied()
    }

    /// Records the arrival of a message from a neighbour.
    pub fn mark_alive(&mut self, from: NodeId, now: Duration) {
        if let Some(heard) = self.active.get_mut(&from) {
            *heard = now;
        }
    }

    pub fn on_message(
        &mut self,
        ctx: &mut Context<'_, Plumtree>,
        from: NodeId,
        message: ViewMessage,
    ) {
        match message {
            ViewMessage::Join => self.on_join(ctx, from),
            ViewMessage::ForwardJoin { newcomer, steps } => {
                self.on_forward_join(ctx, from, newcomer, steps);
            }
            ViewMessage::Neighbour { is_urgent } => {
                let has_room = self.active.len() < self.params.active.get() as usize;
                if is_urgent || has_room || self.active.contains_key(&from) {
                    self.add_active(ctx, from);
                    send(ctx, from, ViewMessage::Accepted);
                } else {
                    send(ctx, from, ViewMessage::Refused);
                }
            }
            ViewMessage::Accepted => {
                self.asked = None;
                self.is_in |= self.contact == Some(from);
                self.add_active(ctx, from);
            }
            // All views may be full, so wait for the next shuffle before retrying.
            ViewMessage::Refused => self.asked = None,
            ViewMessage::Disconnect => {
                if self.active.remove(&from).is_some() {
                    self.add_passive(ctx, from);
                    self.fill_active(ctx, Some(from));
                }
            }
            ViewMessage::Shuffle { origin, steps, names } => {
                self.on_shuffle(ctx, from, (origin, steps), names);
            }
            ViewMessage::ShuffleReply(names) => {
                names.into_iter().for_each(|name| self.add_passive(ctx, name));
            }
            // The sender wrongly lists this host as a neighbour.
            ViewMessage::KeepAlive if !self.active.contains_key(&from) => {
                send(ctx, from, ViewMessage::Disconnect);
            }
            ViewMessage::KeepAlive => {}
        }
    }

    /// Replaces a neighbour or candidate that has stopped responding.
    pub fn on_peer_failure(&mut self, ctx: &mut Context<'_, Plumtree>, peer: NodeId) {
        self.passive.remove(&peer);
        let was_asked = self.asked == Some(peer);
        if was_asked {
            self.asked = None;
        }
        if self.active.remove(&peer).is_some() || was_asked {
            self.fill_active(ctx, Some(peer));
        }
    }

    /// Drops silent neighbours and sends keep-alives to the rest.
    pub fn keep_alive(&mut self, ctx: &mut Context<'_, Plumtree>) {
        let Some(every) = self.params.keepalive else { return };
        ctx.set_timer(PlumtreeTimer::KeepAlive, every.duration());
        let since = ctx.monotonic_clock().checked_sub(every.duration() * 3);
        let silent: Vec<NodeId> = self
            .active
            .iter()
            .filter(|(_, heard)| Some(**heard) < since)
            .map(|(peer, _)| *peer)
            .collect();
        for peer in silent {
            self.on_peer_failure(ctx, peer);
        }
        for peer in self.active.keys() {
            send(ctx, *peer, ViewMessage::KeepAlive);
        }
    }

    /// Connects to a random configured host, so that a partitioned overlay merges again.
    pub fn reconnect(&mut self, ctx: &mut Context<'_, Plumtree>) {
        if let Some(every) = self.params.reconnect {
            ctx.set_timer(PlumtreeTimer::Reconnect, every.duration());
            let others: Vec<NodeId> =
                ctx.peers().filter(|peer| !self.active.contains_key(peer)).collect();
            if let Some(host) = ctx.rng().pick(&others).copied() {
                send(ctx, host, ViewMessage::Neighbour { is_urgent: true });
            }
        }
    }

    /// Starts a shuffle. Joins instead if this host has not joined yet or has no neighbours.
    pub fn shuffle(&mut self, ctx: &mut Context<'_, Plumtree>) {
        ctx.set_timer(PlumtreeTimer::Shuffle, self.params.shuffle.duration());
        // A candidate that has not replied by now is presumed dead.
        if let Some(asked) = self.asked.take() {
            self.passive.remove(&asked);
        }
        if !self.is_in {
            return self.join(ctx);
        }
        self.fill_active(ctx, None);
        let Some(peer) = random(ctx, self.active.keys()) else { return self.join(ctx) };
        let mut names = vec![ctx.me()];
        names.extend(sample(ctx, self.active.keys(), self.params.shuffle_active));
        names.extend(sample(ctx, self.passive.iter(), self.params.shuffle_passive));
        names.retain(|name| *name != peer);
        let (origin, steps) = (ctx.me(), self.params.active_walk);
        send(ctx, peer, ViewMessage::Shuffle { origin, steps, names });
    }

    /// Sends a join request to a configured host. The first request goes to a host with a lower id,
    /// which keeps the overlay connected.
    fn join(&mut self, ctx: &mut Context<'_, Plumtree>) {
        let me = ctx.me();
        let is_first = ctx.incarnation() == 1 && self.contact.is_none();
        let contacts: Vec<NodeId> = ctx.peers().filter(|peer| !is_first || *peer < me).collect();
        self.contact = random(ctx, contacts.iter());
        match self.contact {
            Some(contact) => send(ctx, contact, ViewMessage::Join),
            // The first host waits for the others to join it.
            None => self.is_in = true,
        }
    }

    fn on_join(&mut self, ctx: &mut Context<'_, Plumtree>, newcomer: NodeId) {
        self.add_active(ctx, newcomer);
        send(ctx, newcomer, ViewMessage::Accepted);
        let steps = self.params.active_walk;
        for peer in self.active.keys().filter(|peer| **peer != newcomer) {
            send(ctx, *peer, ViewMessage::ForwardJoin { newcomer, steps });
        }
    }

    fn on_forward_join(
        &mut self,
        ctx: &mut Context<'_, Plumtree>,
        from: NodeId,
        newcomer: NodeId,
        steps: u32,
    ) {
        let others = self.active.keys().filter(|peer| **peer != from && **peer != newcomer);
        let next = random(ctx, others);
        if newcomer == ctx.me() || self.active.contains_key(&newcomer) {
            return;
        }
        let Some(next) = next.filter(|_| steps > 0) else {
            // The walk ends here. The request is urgent so that the newcomer must accept.
            return send(ctx, newcomer, ViewMessage::Neighbour { is_urgent: true });
        };
        if steps == self.params.passive_walk {
            self.add_passive(ctx, newcomer);
        }
        send(ctx, next, ViewMessage::ForwardJoin { newcomer, steps: steps - 1 });
    }

    fn on_shuffle(
        &mut self,
        ctx: &mut Context<'_, Plumtree>,
        from: NodeId,
        (origin, steps): (NodeId, u32),
        names: Vec<NodeId>,
    ) {
        let others = self.active.keys().filter(|peer| **peer != from && **peer != origin);
        let next = random(ctx, others).filter(|_| steps > 1);
        if let Some(next) = next {
            let steps = steps - 1;
            return send(ctx, next, ViewMessage::Shuffle { origin, steps, names });
        }
        let mine = sample(ctx, self.passive.iter(), names.len() as u32);
        if origin != ctx.me() {
            send(ctx, origin, ViewMessage::ShuffleReply(mine));
        }
        names.into_iter().for_each(|name| self.add_passive(ctx, name));
    }

    /// Adds a neighbour, evicting a random one if the view is full.
    fn add_active(&mut self, ctx: &mut Context<'_, Plumtree>, peer: NodeId) {
        if peer == ctx.me() || self.active.contains_key(&peer) {
            return;
        }
        while self.active.len() >= self.params.active.get() as usize {
            let Some(dropped) = random(ctx, self.active.keys()) else { break };
            self.active.remove(&dropped);
            self.add_passive(ctx, dropped);
            send(ctx, dropped, ViewMessage::Disconnect);
        }
        self.passive.remove(&peer);
        self.active.insert(peer, ctx.monotonic_clock());
    }

    fn add_passive(&mut self, ctx: &mut Context<'_, Plumtree>, name: NodeId) {
        if name == ctx.me() || self.active.contains_key(&name) || self.passive.contains(&name) {
            return;
        }
        while self.passive.len() >= self.params.passive.max(1) as usize {
            let Some(dropped) = random(ctx, self.passive.iter()) else { break };
            self.passive.remove(&dropped);
        }
        self.passive.insert(name);
    }

    /// Sends a neighbour request to a host from the passive view if the active view has room.
    fn fill_active(&mut self, ctx: &mut Context<'_, Plumtree>, but: Option<NodeId>) {
        if self.active.len() >= self.params.active.get() as usize || self.asked.is_some() {
            return;
        }
        let is_urgent = self.active.is_empty();
        let names = self.passive.iter().filter(|name| Some(**name) != but);
        // As a last resort, an isolated host asks the peer that just dropped it. Otherwise the host
        // would stay isolated, along with any newcomers that join through it.
        if let Some(name) = random(ctx, names).or(but.filter(|_| is_urgent)) {
            self.asked = Some(name);
            send(ctx, name, ViewMessage::Neighbour { is_urgent });
        }
    }
}

fn send(ctx: &mut Context<'_, Plumtree>, to: NodeId, message: ViewMessage) {
    ctx.send(to, PlumtreeMessage::View(message));
}

fn random<'a>(
    ctx: &mut Context<'_, Plumtree>,
    from: impl Iterator<Item = &'a NodeId>,
) -> Option<NodeId> {
    let from: Vec<NodeId> = from.copied().collect();
    ctx.rng().pick(&from).copied()
}

fn sample<'a>(
    ctx: &mut Context<'_, Plumtree>,
    from: impl Iterator<Item = &'a NodeId>,
    count: u32,
) -> Vec<NodeId> {
    let mut from: Vec<NodeId> = from.copied().collect();
    ctx.rng().shuffle(&mut from);
    from.truncate(count as usize);
    from
}
