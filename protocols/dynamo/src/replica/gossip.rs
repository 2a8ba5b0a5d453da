//! Membership and failure detection by gossip (Dynamo, section 4.8).

use seedbed_common::parts::causality::VersionVector;
use seedbed_common::parts::detector::ArrivalWindow;
use seedbed_common::parts::journal;
use seedbed_sim::rng::mix;
use seedbed_sim::{Context, DiskResult, NodeId, VecMap, VecSet};

use super::{Member, PROXY, RingMessage, RingStore, Storage};

/// The journal of the ring. Each record lists all members.
const RING: &str = "ring";

/// The heartbeat counter of each host.
pub(super) type Heartbeats = VersionVector<NodeId>;

#[derive(Debug)]
pub(super) struct Peer {
    beat: u64,
    arrivals: ArrivalWindow,
}

/// The entry that every host can derive from the scenario.
fn configured<S: RingStore>(ctx: &Context<'_, S>, host: NodeId) -> Member {
    Member {
        has_left: false,
        version: 0,
        seed: mix(0, host.index() as u64),
        zone: ctx.zone_of(host),
    }
}

impl<S: RingStore> Storage<S> {
    /// Loads the ring. A spare adds itself.
    pub(super) fn join(&mut self, ctx: &mut Context<'_, S>) -> DiskResult {
        let me = ctx.me();
        let hosts = ctx.members().iter().copied().chain([me]);
        let owners = hosts.filter(|host| ctx.role_of(*host) != PROXY);
        self.ring.merge(owners.map(|host| (host, configured(ctx, host))));
        let stored = journal::open::<VecMap<NodeId, Member>>(&mut ctx.disk(), RING)?;
        self.ring.merge(stored.into_iter().flatten());
        self.find_strays(me);
        if self.options.random_tokens && ctx.incarnation() == 1 && ctx.role() != PROXY {
            let entry = Member { version: 1, seed: ctx.rng().next(), ..configured(ctx, me) };
            self.change_ring(ctx, VecMap::from([(me, entry)]))?;
        }
        Ok(())
    }

    /// Gives up this host's tokens. It still coordinates requests.
    pub(super) fn leave(&mut self, ctx: &mut Context<'_, S>) -> DiskResult {
        let Some(&entry) = self.ring.members.get(&ctx.me()) else { return Ok(()) };
        if self.ring.owners() == [ctx.me()] {
            return Ok(());
        }
        self.change_ring(ctx, VecMap::from([(ctx.me(), Member { has_left: true, ..entry })]))
    }

    fn change_ring(
        &mut self,
        ctx: &mut Context<'_, S>,
        entries: VecMap<NodeId, Member>,
    ) -> DiskResult {
        if !self.ring.merge(entries) {
            return Ok(());
        }
        ctx.reached("ring-changed");
        ctx.note(|| format!("has the ring {:?}", self.ring.owners()));
        self.find_strays(ctx.me());
        journal::append(&mut ctx.disk(), RING, &self.ring.members)
    }

    fn find_strays(&mut self, me: NodeId) {
        let strays = self.rows.entries().keys().filter(|key| !self.ring.homes(key).contains(&me));
        self.strays = strays.map(|key| (key.clone(), VecSet::new())).collect();
    }

    /// Gossips with one host that seems up, and with one that seems down.
    pub(super) fn gossip(&mut self, ctx: &mut Context<'_, S>) {
        self.beat += 1;
        let me = ctx.me();
        let others: Vec<NodeId> =
            self.ring.members.keys().copied().filter(|it| *it != me).collect();
        if let Some(detector) = self.policy.detector {
            for &host in &others {
                let now = ctx.monotonic_clock();
                if self.peer(ctx, host).arrivals.has_timed_out(now, detector) {
                    self.suspect(ctx, host);
                }
            }
        }
        let (up, down): (Vec<NodeId>, Vec<NodeId>) = others.iter().partition(|it| self.is_up(**it));
        for hosts in [up, down] {
            if let Some(&host) = ctx.rng().pick(&hosts) {
                ctx.send(host, S::wrap(self.gossip_message(me, true)));
            }
        }
    }

    fn peer(&mut self, ctx: &Context<'_, S>, host: NodeId) -> &mut Peer {
        let arrivals =
            || ArrivalWindow::new(ctx.monotonic_clock(), self.options.gossip.duration() * 2);
        self.peers.entry(host).or_insert_with(|| Peer { beat: 0, arrivals: arrivals() })
    }

    pub(super) fn gossip_message(&self, me: NodeId, wants_reply: bool) -> RingMessage<S::Row> {
        let beats =
            self.peers.iter().map(|(host, peer)| (*host, peer.beat)).chain([(me, self.beat)]);
        let beats = VersionVector(beats.filter(|_| self.policy.detector.is_some()).collect());
        RingMessage::RingGossip { members: self.ring.members.clone(), beats, wants_reply }
    }

    pub(super) fn on_gossip(
        &mut self,
        ctx: &mut Context<'_, S>,
        members: VecMap<NodeId, Member>,
        beats: Heartbeats,
    ) -> DiskResult {
        for (host, beat) in beats.0 {
            if host == ctx.me() || beat <= self.peer(ctx, host).beat {
                continue;
            }
            self.down.remove(&host);
            // As in Cassandra, a long silence is an outage, not an interval between heartbeats.
            let (now, longest) = (ctx.monotonic_clock(), self.options.gossip.duration() * 2);
            let peer = self.peer(ctx, host);
            peer.arrivals.on_heartbeat_within(now, longest);
            peer.beat = beat;
        }
        self.change_ring(ctx, members)
    }

    /// Treats a host as down until it is heard again.
    pub(crate) fn suspect(&mut self, ctx: &mut Context<'_, S>, host: NodeId) {
        if host != ctx.me() && self.is_up(host) {
            ctx.note(|| format!("considers {host} down"));
            self.down.insert(host, ctx.monotonic_clock());
        }
    }
}
