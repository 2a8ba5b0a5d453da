//! Membership and failure detection (Dynamo, section 4.8).
//!
//! The two are separate. The *ring* changes only when a host joins or leaves on purpose, and gossip
//! spreads that change to all hosts. Being *down* is one host's opinion of another. It moves no
//! keys, because most outages are short.

use std::time::Duration;

use seedbed_common::parts::causality::VersionVector;
use seedbed_common::parts::detector::{ArrivalWindow, Detector};
use seedbed_common::parts::journal;
use seedbed_common::{planted, words};
use seedbed_sim::rng::mix;
use seedbed_sim::{Context, DiskResult, NodeId, VecMap, VecSet};

use super::{Member, PROXY, RingMessage, RingStore, Storage, send};
use crate::dynamo::Bug;

/// Each record of this journal lists all members.
const RING_JOURNAL: &str = "ring";

/// The heartbeat counter of each host.
pub(super) type Heartbeats = VersionVector<NodeId>;

/// The input of Cassandra's failure detector for one peer.
#[derive(Debug)]
pub(super) struct PeerHeartbeat {
    /// The highest heartbeat counter that this host has seen of the peer.
    counter: u64,
    /// The times at which that counter has grown.
    arrivals: ArrivalWindow,
}

/// The entry that every host can derive from the scenario.
fn configured_entry<S: RingStore>(ctx: &Context<'_, S>, host: NodeId) -> Member {
    Member {
        has_left: false,
        version: 0,
        seed: mix(0, host.index() as u64),
        zone: ctx.zone_of(host),
    }
}

/// Changes of the ring.
impl<S: RingStore> Storage<S> {
    /// Builds this host's view of the ring at its boot.
    pub(super) fn join(&mut self, ctx: &mut Context<'_, S>) -> DiskResult {
        // Section 4.8.2: every host knows the configured hosts, the *seeds*. A host that is added
        // later enters itself, and its gossip with the seeds announces it.
        let me = ctx.me();
        let hosts = ctx.members().iter().copied().chain([me]);
        let owners = hosts.filter(|host| ctx.role_of(*host) != PROXY);
        self.ring.merge(owners.map(|host| (host, configured_entry(ctx, host))));

        let stored_views = journal::open::<VecMap<NodeId, Member>>(&mut ctx.disk(), RING_JOURNAL)?;
        self.ring.merge(stored_views.into_iter().flatten());
        self.find_moving_rows(me);

        // Section 4.8.1: a host chooses its tokens when it starts for the first time.
        let is_first_boot = ctx.incarnation() == 1;
        if self.options.random_tokens && is_first_boot && ctx.role() != PROXY {
            let entry = Member { version: 1, seed: ctx.rng().next(), ..configured_entry(ctx, me) };
            self.update_ring(ctx, VecMap::from([(me, entry)]))?;
        }
        Ok(())
    }

    /// Section 4.9: gives up this host's tokens, so that all of its rows move to other hosts. The
    /// host still coordinates requests.
    pub(super) fn leave(&mut self, ctx: &mut Context<'_, S>) -> DiskResult {
        let me = ctx.me();
        let Some(&entry) = self.ring.members.get(&me) else { return Ok(()) };

        // The last owner has no host to take its rows.
        if self.ring.owners() == [me] {
            return Ok(());
        }
        self.update_ring(ctx, VecMap::from([(me, Member { has_left: true, ..entry })]))?;
        assert!(self.ring.members[&me].has_left, "a leave overrides every earlier entry");
        Ok(())
    }

    /// Section 4.8.1: merges entries into this host's view, and stores the view if it has changed.
    /// There is no vote. Each host uses a new view as soon as it learns of it.
    fn update_ring(
        &mut self,
        ctx: &mut Context<'_, S>,
        entries: VecMap<NodeId, Member>,
    ) -> DiskResult {
        assert!(self.is_loaded, "a host needs its rows to find those that move");
        let has_changed = self.ring.merge(entries);
        if !has_changed {
            return Ok(());
        }
        ctx.reached("ring-changed");
        ctx.note(|| format!("has the ring {}", words::bracketed(self.ring.owners())));
        self.find_moving_rows(ctx.me());
        journal::append(&mut ctx.disk(), RING_JOURNAL, &self.ring.members)
    }

    /// Section 4.9: the rows of which this host is no longer a home host must move. `handoff.rs`
    /// sends them. Confirmations under an earlier ring no longer count.
    fn find_moving_rows(&mut self, me: NodeId) {
        let keys = self.rows.entries().keys().filter(|key| !self.ring.homes(key).contains(&me));
        self.moving = keys.map(|key| (key.clone(), VecSet::new())).collect();
    }
}

/// Gossip.
impl<S: RingStore> Storage<S> {
    /// A gossip period has passed.
    pub(super) fn gossip(&mut self, ctx: &mut Context<'_, S>) {
        self.heartbeat += 1;
        let me = ctx.me();
        let peers: Vec<NodeId> =
            self.ring.members.keys().copied().filter(|host| *host != me).collect();
        if let Some(detector) = self.policy.detector {
            self.detect_failures(ctx, &peers, detector);
        }

        // Section 4.8.1: in each period, a host reconciles its view with a random peer.
        let (up, down): (Vec<NodeId>, Vec<NodeId>) =
            peers.iter().partition(|peer| self.is_up(**peer));
        self.gossip_with_one_of(ctx, &up);

        // Section 4.8.3: it also tries a host that seems down, to notice when that host is back.
        self.gossip_with_one_of(ctx, &down);
    }

    fn gossip_with_one_of(&self, ctx: &mut Context<'_, S>, peers: &[NodeId]) {
        if let Some(&peer) = ctx.rng().pick(peers) {
            let message = self.gossip_message(ctx.me(), true);
            send(ctx, peer, message);
        }
    }

    pub(super) fn gossip_message(&self, me: NodeId, wants_reply: bool) -> RingMessage<S::Row> {
        let mut heartbeats = Heartbeats::default();
        if self.policy.detector.is_some() {
            let peers = self.peer_heartbeats.iter().map(|(host, peer)| (*host, peer.counter));
            heartbeats = VersionVector(peers.chain([(me, self.heartbeat)]).collect());
        }
        RingMessage::RingGossip { members: self.ring.members.clone(), heartbeats, wants_reply }
    }

    pub(super) fn on_gossip(
        &mut self,
        ctx: &mut Context<'_, S>,
        members: VecMap<NodeId, Member>,
        heartbeats: Heartbeats,
    ) -> DiskResult {
        for (host, counter) in heartbeats.0 {
            if host != ctx.me() {
                self.on_heartbeat(ctx, host, counter);
            }
        }
        self.update_ring(ctx, members)
    }
}

/// Failure detection. Dynamo marks a host down when a request times out (section 4.8.3). Cassandra
/// watches the gossiped heartbeats instead (its paper, section 5.3.1).
impl<S: RingStore> Storage<S> {
    /// Whether `host` seems up to this host.
    pub(crate) fn is_up(&self, host: NodeId) -> bool {
        !self.down.contains_key(&host)
    }

    pub(crate) fn mark_up(&mut self, host: NodeId) {
        planted!(in self.policy.bug, StaysDown => return);
        self.down.remove(&host);
    }

    /// Requests and handoffs avoid this host until it is heard from again.
    pub(crate) fn mark_down(&mut self, ctx: &mut Context<'_, S>, host: NodeId) {
        if host != ctx.me() && self.is_up(host) {
            ctx.note(|| format!("considers {host} down"));
            self.down.insert(host, ctx.monotonic_clock());
        }
    }

    /// The *phi accrual* detector: a peer is down if its silence is improbably long, given the
    /// earlier intervals between its heartbeats.
    fn detect_failures(&mut self, ctx: &mut Context<'_, S>, peers: &[NodeId], detector: Detector) {
        let now = ctx.monotonic_clock();
        for &host in peers {
            if self.peer_heartbeat(host, now).arrivals.has_timed_out(now, detector) {
                self.mark_down(ctx, host);
            }
        }
    }

    /// Only `host` raises its counter. A higher counter therefore shows that it was recently
    /// alive, even if a third host has relayed the counter.
    fn on_heartbeat(&mut self, ctx: &Context<'_, S>, host: NodeId, counter: u64) {
        assert!(host != ctx.me(), "a host does not monitor itself");
        let now = ctx.monotonic_clock();
        let longest_interval = self.longest_heartbeat_interval();
        let peer = self.peer_heartbeat(host, now);
        if counter > peer.counter {
            peer.counter = counter;
            peer.arrivals.on_heartbeat_within(now, longest_interval);
            self.mark_up(host);
        }
    }

    /// As in Cassandra, a longer silence is an outage. It must not raise the expected interval.
    fn longest_heartbeat_interval(&self) -> Duration {
        self.options.gossip.duration() * 2
    }

    fn peer_heartbeat(&mut self, host: NodeId, now: Duration) -> &mut PeerHeartbeat {
        let expected_interval = self.longest_heartbeat_interval();
        self.peer_heartbeats.entry(host).or_insert_with(|| PeerHeartbeat {
            counter: 0,
            arrivals: ArrivalWindow::new(now, expected_interval),
        })
    }
}
