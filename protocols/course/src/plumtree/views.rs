//! HyParView: a random overlay with a reserve of replacement neighbours.
//!
//! Leitao, Pereira, Rodrigues, "HyParView: a membership protocol for reliable gossip-based
//! broadcast", DSN 2007. The small, symmetric *active* view holds a host's neighbours. The larger
//! *passive* view holds replacements and is refreshed by periodic shuffles. It lets the overlay
//! recover even if most hosts fail at once.

use std::time::Duration;

use seedbed_common::planted;
use seedbed_sim::{NodeId, VecMap, VecSet};
use serde::Serialize;

use super::bugs::Bug;
use super::message::{PlumtreeMessage, ViewMessage};
use super::node::{PlumtreeCtx, PlumtreeTimer};
use super::params::HyParView;

/// A neighbour has failed if it is silent for more than this many keep-alive intervals.
const SILENT_INTERVALS_MAX: u32 = 3;

/// A host's active and passive views. Invariant: the two are disjoint, and neither has the host.
#[derive(Clone, Debug, Serialize)]
pub struct Views {
    #[serde(skip)]
    params: HyParView,
    #[serde(skip)]
    bug: Option<Bug>,
    /// The neighbours, each with the time of its last message.
    active: VecMap<NodeId, Duration>,
    passive: VecSet<NodeId>,
    /// The target of the pending neighbour request.
    candidate: Option<NodeId>,
    /// The target of the latest join request.
    contact: Option<NodeId>,
    /// Whether a join request was accepted. Having neighbours is not enough, because they may be
    /// isolated newcomers too.
    has_joined: bool,
}

impl Views {
    /// Creates empty views. The host joins at its first shuffle timer.
    pub fn new(ctx: &mut PlumtreeCtx<'_>, params: HyParView, bug: Option<Bug>) -> Views {
        let join_delay = match params.join_every {
            Some(interval) if ctx.incarnation() == 1 => interval.duration() * ctx.me().number(),
            Some(_) | None => ctx.rng().duration(Duration::ZERO, params.shuffle.duration()),
        };
        ctx.set_timer(PlumtreeTimer::Shuffle, join_delay);
        if let Some(every) = params.keepalive {
            ctx.set_timer(PlumtreeTimer::KeepAlive, join_delay + every.duration());
        }
        if let Some(every) = params.reconnect {
            let first_delay = ctx.rng().duration(every.duration() / 2, every.duration());
            ctx.set_timer(PlumtreeTimer::Reconnect, first_delay);
        }
        Views {
            params,
            bug,
            active: VecMap::new(),
            passive: VecSet::new(),
            candidate: None,
            contact: None,
            has_joined: false,
        }
    }

    /// The neighbours, in order.
    pub fn active(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.active.keys().copied()
    }

    pub fn active_count(&self) -> usize {
        self.active.len()
    }

    pub fn is_active(&self, host: NodeId) -> bool {
        self.active.contains_key(&host)
    }

    fn is_active_view_full(&self) -> bool {
        self.active.len() >= self.params.active.get() as usize
    }

    /// The passive view has room for at least one host.
    fn passive_capacity(&self) -> usize {
        self.params.passive.max(1) as usize
    }

    pub fn on_message(&mut self, ctx: &mut PlumtreeCtx<'_>, from: NodeId, message: ViewMessage) {
        match message {
            ViewMessage::Join => self.on_join(ctx, from),
            ViewMessage::ForwardJoin { newcomer, hops_left } => {
                self.on_forward_join(ctx, from, newcomer, hops_left);
            }
            ViewMessage::Neighbour { is_high_priority } => {
                self.on_neighbour_request(ctx, from, is_high_priority);
            }
            ViewMessage::Accepted => self.on_accepted(ctx, from),
            // All views may be full, so wait for the next shuffle before retrying.
            ViewMessage::Refused => self.candidate = None,
            ViewMessage::Disconnect => self.on_disconnect(ctx, from),
            ViewMessage::Shuffle { origin, hops_left, sample } => {
                self.on_shuffle(ctx, from, origin, hops_left, sample);
            }
            ViewMessage::ShuffleReply(sample) => {
                for host in sample {
                    self.add_passive(ctx, host);
                }
            }
            // A lost message can leave a link one-sided. Tell the sender to drop its end.
            ViewMessage::KeepAlive => {
                if !self.is_active(from) {
                    send(ctx, from, ViewMessage::Disconnect);
                }
            }
        }
    }

    /// The next hop of a random walk. It is neither the previous hop nor the walk's origin.
    fn next_hop(&self, ctx: &mut PlumtreeCtx<'_>, from: NodeId, origin: NodeId) -> Option<NodeId> {
        pick_one(ctx, self.active().filter(|peer| *peer != from && *peer != origin))
    }
}

/// Joining (section 4.2).
impl Views {
    /// Sends a join request to a configured host, the *contact*. The first request goes to a host
    /// with a lower id, so that the newcomers do not form separate overlays.
    fn join(&mut self, ctx: &mut PlumtreeCtx<'_>) {
        let me = ctx.me();
        let is_first_request = ctx.incarnation() == 1 && self.contact.is_none();
        let contacts: Vec<NodeId> =
            ctx.peers().filter(|peer| !is_first_request || *peer < me).collect();
        self.contact = ctx.rng().pick(&contacts).copied();
        match self.contact {
            Some(contact) => send(ctx, contact, ViewMessage::Join),
            // The first host waits for the others to join it.
            None => self.has_joined = true,
        }
    }

    /// The contact always takes the newcomer as a neighbour. It also starts a random walk at each
    /// of its other neighbours. These find the newcomer more neighbours, all over the overlay.
    fn on_join(&mut self, ctx: &mut PlumtreeCtx<'_>, newcomer: NodeId) {
        self.add_active(ctx, newcomer);
        send(ctx, newcomer, ViewMessage::Accepted);
        let hops_left = self.params.active_walk;
        for peer in self.active().filter(|peer| *peer != newcomer) {
            send(ctx, peer, ViewMessage::ForwardJoin { newcomer, hops_left });
        }
    }

    fn on_forward_join(
        &mut self,
        ctx: &mut PlumtreeCtx<'_>,
        from: NodeId,
        newcomer: NodeId,
        hops_left: u32,
    ) {
        let next_hop = self.next_hop(ctx, from, newcomer);
        if newcomer == ctx.me() || self.is_active(newcomer) {
            return;
        }
        match next_hop {
            Some(next_hop) if hops_left > 0 => {
                // One host on the way keeps the newcomer as a replacement.
                if hops_left == self.params.passive_walk {
                    self.add_passive(ctx, newcomer);
                }
                let hops_left = hops_left - 1;
                send(ctx, next_hop, ViewMessage::ForwardJoin { newcomer, hops_left });
            }
            // The host at the end of the walk becomes a neighbour of the newcomer.
            _ => send(ctx, newcomer, ViewMessage::Neighbour { is_high_priority: true }),
        }
    }
}

/// The active view (section 4.3). It changes only in reaction to joins and failures.
impl Views {
    /// Adds a neighbour. If the view is full, a random neighbour moves to the passive view. Links
    /// are symmetric, so that host is told to drop its end too.
    fn add_active(&mut self, ctx: &mut PlumtreeCtx<'_>, peer: NodeId) {
        if peer == ctx.me() || self.is_active(peer) {
            return;
        }
        if self.is_active_view_full()
            && let Some(evicted) = pick_one(ctx, self.active())
        {
            assert!(!self.passive.contains(&evicted), "the views are disjoint");
            self.active.remove(&evicted);
            self.add_passive(ctx, evicted);
            send(ctx, evicted, ViewMessage::Disconnect);
        }
        assert!(!self.is_active_view_full(), "the active view has room for {peer}");
        self.passive.remove(&peer);
        self.active.insert(peer, ctx.monotonic_clock());
    }

    /// A neighbour has evicted this host. It is still alive, so it stays in the passive view.
    fn on_disconnect(&mut self, ctx: &mut PlumtreeCtx<'_>, peer: NodeId) {
        if self.active.remove(&peer).is_some() {
            assert!(!self.passive.contains(&peer), "the views are disjoint");
            self.add_passive(ctx, peer);
            self.request_neighbour(ctx, Some(peer));
        }
    }

    /// A neighbour or candidate has stopped responding. It leaves both views, and is replaced.
    pub fn on_peer_failure(&mut self, ctx: &mut PlumtreeCtx<'_>, peer: NodeId) {
        self.passive.remove(&peer);
        let was_neighbour = self.active.remove(&peer).is_some();
        let was_candidate = self.candidate == Some(peer);
        if was_candidate {
            self.candidate = None;
        }
        if was_neighbour || was_candidate {
            self.request_neighbour(ctx, Some(peer));
        }
    }

    /// Asks a random host of the passive view to fill a free place in the active view. `just_lost`
    /// is the peer whose place that was.
    fn request_neighbour(&mut self, ctx: &mut PlumtreeCtx<'_>, just_lost: Option<NodeId>) {
        if self.is_active_view_full() || self.candidate.is_some() {
            return;
        }
        let others = self.passive.iter().copied().filter(|host| Some(*host) != just_lost);
        self.candidate = pick_one(ctx, others);

        // As a last resort, an isolated host asks the peer that it has just lost. Otherwise the
        // host would stay isolated, along with any newcomers that join through it.
        let is_isolated = self.active.is_empty();
        if self.candidate.is_none() && is_isolated {
            self.candidate = just_lost;
        }
        if let Some(candidate) = self.candidate {
            assert!(!self.is_active(candidate), "a candidate is not a neighbour yet");
            send(ctx, candidate, ViewMessage::Neighbour { is_high_priority: is_isolated });
        }
    }

    /// A request with high priority is always accepted, even if that evicts another neighbour. A
    /// request with low priority needs a free place.
    fn on_neighbour_request(
        &mut self,
        ctx: &mut PlumtreeCtx<'_>,
        from: NodeId,
        is_high_priority: bool,
    ) {
        if is_high_priority || !self.is_active_view_full() || self.is_active(from) {
            self.add_active(ctx, from);
            send(ctx, from, ViewMessage::Accepted);
        } else {
            send(ctx, from, ViewMessage::Refused);
        }
    }

    fn on_accepted(&mut self, ctx: &mut PlumtreeCtx<'_>, from: NodeId) {
        self.candidate = None;
        if self.contact == Some(from) {
            self.has_joined = true;
        }
        self.add_active(ctx, from);
    }
}

/// The passive view (section 4.4). Periodic shuffles keep it a fresh random sample of the hosts.
impl Views {
    /// Sends a sample of both views on a random walk. A host without an overlay joins instead.
    pub fn shuffle(&mut self, ctx: &mut PlumtreeCtx<'_>) {
        ctx.set_timer(PlumtreeTimer::Shuffle, self.params.shuffle.duration());

        // A candidate that has not replied by now is presumed dead.
        if let Some(candidate) = self.candidate.take() {
            self.passive.remove(&candidate);
        }
        if !self.has_joined {
            return self.join(ctx);
        }
        self.request_neighbour(ctx, None);
        let Some(first_hop) = pick_one(ctx, self.active()) else { return self.join(ctx) };

        // The host and its neighbours are known to be alive. They gradually replace the failed
        // hosts in the passive views.
        let origin = ctx.me();
        let mut sample = vec![origin];
        sample.extend(pick_several(ctx, self.active(), self.params.shuffle_active as usize));
        sample.extend(self.sample_passive(ctx, self.params.shuffle_passive as usize));
        sample.retain(|host| *host != first_hop);
        let hops_left = self.params.active_walk;
        send(ctx, first_hop, ViewMessage::Shuffle { origin, hops_left, sample });
    }

    /// The host at the end of the walk takes the sample, and returns one of the same size.
    fn on_shuffle(
        &mut self,
        ctx: &mut PlumtreeCtx<'_>,
        from: NodeId,
        origin: NodeId,
        hops_left: u32,
        sample: Vec<NodeId>,
    ) {
        if let Some(next_hop) = self.next_hop(ctx, from, origin)
            && hops_left > 1
        {
            let hops_left = hops_left - 1;
            planted!(in self.bug, EndlessWalk => let hops_left = self.params.active_walk);
            return send(ctx, next_hop, ViewMessage::Shuffle { origin, hops_left, sample });
        }
        let own_sample = self.sample_passive(ctx, sample.len());
        if origin != ctx.me() {
            send(ctx, origin, ViewMessage::ShuffleReply(own_sample));
        }
        for host in sample {
            self.add_passive(ctx, host);
        }
    }

    fn sample_passive(&self, ctx: &mut PlumtreeCtx<'_>, count: usize) -> Vec<NodeId> {
        pick_several(ctx, self.passive.iter().copied(), count)
    }

    /// Adds a host. If the view is full, a random entry makes room.
    fn add_passive(&mut self, ctx: &mut PlumtreeCtx<'_>, host: NodeId) {
        if host == ctx.me() || self.is_active(host) || self.passive.contains(&host) {
            return;
        }
        let is_full = self.passive.len() >= self.passive_capacity();
        if is_full && let Some(evicted) = pick_one(ctx, self.passive.iter().copied()) {
            self.passive.remove(&evicted);
        }
        self.passive.insert(host);
        assert!(self.passive.len() <= self.passive_capacity(), "the passive view is bounded");
    }
}

/// Additions to the paper, for networks without connections and for partitions.
impl Views {
    /// Records the arrival of a message from a neighbour.
    pub fn mark_alive(&mut self, from: NodeId, now: Duration) {
        planted!(in self.bug, IgnoresKeepAlives => return);
        if let Some(last_heard) = self.active.get_mut(&from) {
            *last_heard = now;
        }
    }

    /// Drops silent neighbours and sends keep-alives to the rest.
    pub fn keep_alive(&mut self, ctx: &mut PlumtreeCtx<'_>) {
        let Some(every) = self.params.keepalive else { return };
        ctx.set_timer(PlumtreeTimer::KeepAlive, every.duration());
        let now = ctx.monotonic_clock();
        let timeout = every.duration() * SILENT_INTERVALS_MAX;
        let silent = self.active.iter().filter(|(_, last_heard)| **last_heard + timeout < now);
        let silent_peers: Vec<NodeId> = silent.map(|(peer, _)| *peer).collect();
        for peer in silent_peers {
            self.on_peer_failure(ctx, peer);
        }
        for peer in self.active() {
            send(ctx, peer, ViewMessage::KeepAlive);
        }
    }

    /// After a long partition, the views on each side have only hosts of that side. A link to a
    /// random configured host merges the two overlays again.
    pub fn reconnect(&mut self, ctx: &mut PlumtreeCtx<'_>) {
        let Some(every) = self.params.reconnect else { return };
        ctx.set_timer(PlumtreeTimer::Reconnect, every.duration());
        let others: Vec<NodeId> = ctx.peers().filter(|peer| !self.is_active(*peer)).collect();
        if let Some(&host) = ctx.rng().pick(&others) {
            send(ctx, host, ViewMessage::Neighbour { is_high_priority: true });
        }
    }
}

fn send(ctx: &mut PlumtreeCtx<'_>, to: NodeId, message: ViewMessage) {
    ctx.send(to, PlumtreeMessage::View(message));
}

fn pick_one(ctx: &mut PlumtreeCtx<'_>, hosts: impl Iterator<Item = NodeId>) -> Option<NodeId> {
    let hosts: Vec<NodeId> = hosts.collect();
    ctx.rng().pick(&hosts).copied()
}

/// Picks up to `count` distinct hosts at random.
fn pick_several(
    ctx: &mut PlumtreeCtx<'_>,
    hosts: impl Iterator<Item = NodeId>,
    count: usize,
) -> Vec<NodeId> {
    let mut hosts: Vec<NodeId> = hosts.collect();
    ctx.rng().shuffle(&mut hosts);
    hosts.truncate(count);
    hosts
}
