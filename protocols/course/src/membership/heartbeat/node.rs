//! A member: it gossips heartbeat counters, and times out those that stop growing. The rules are
//! from "The Basic Protocol" in the paper.

use std::time::Duration;

use seedbed_common::parts::detector::ArrivalWindow;
use seedbed_common::{Picture, planted};
use seedbed_services_extra::membership::{
    MemberList, MemberStatus, MemberUpdate, Membership, MembershipOp, member_digest,
};
use seedbed_sim::{Context, Node, NodeId, OpId, VecMap};
use serde::Serialize;

use super::{Beat, Bug, HeartbeatMessage, HeartbeatParams};
use crate::membership::requests::{self, GroupMember};

type HeartbeatCtx<'a> = Context<'a, Heartbeat>;

/// A group member that gossips heartbeats. It has no state on disk.
#[derive(Debug, Serialize)]
pub struct Heartbeat {
    #[serde(skip)]
    params: HeartbeatParams,
    /// This member's heartbeat counter.
    count: u64,
    peers: VecMap<NodeId, Peer>,
    /// A digest of the set of live members, including this one.
    #[serde(skip)]
    live_digest: u64,
    has_left: bool,
    /// Until this time, a newly listed peer may be a dead one that this host forgot in a restart.
    #[serde(skip)]
    doubts_until: Duration,
}

#[derive(Debug, Serialize)]
struct Peer {
    /// The highest count that this host has seen.
    count: u64,
    status: MemberStatus,
    /// When the peer got its present status, on the monotonic clock.
    status_since: Duration,
    /// The times at which `count` has grown.
    #[serde(skip)]
    arrivals: ArrivalWindow,
    /// Whether `count` may be the last one of a dead member. It must grow before it is passed on.
    #[serde(skip)]
    is_doubtful: bool,
}

/// The node's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum HeartbeatTimer {
    /// The next heartbeat is due.
    Beat,
    /// Contact a host that is not a live member.
    Reconnect,
}

impl Node for Heartbeat {
    type Service = Membership;
    type Message = HeartbeatMessage;
    type Timer = HeartbeatTimer;
    type Params = HeartbeatParams;

    fn boot(ctx: &mut HeartbeatCtx<'_>, params: &HeartbeatParams) -> Self {
        Heartbeat::start(ctx, params, 0)
    }

    fn on_message(&mut self, ctx: &mut HeartbeatCtx<'_>, from: NodeId, message: HeartbeatMessage) {
        if self.has_left {
            return self.repeat_leave(ctx, from, message.beats());
        }
        for &beat in message.beats() {
            if beat.member == ctx.me() {
                self.on_own_beat(ctx, beat.count);
            } else {
                self.on_peer_beat(ctx, beat);
            }
        }

        // The paper has no reply. With one, each member hears from a peer in every period.
        if matches!(message, HeartbeatMessage::Heartbeats(_)) {
            ctx.send(from, HeartbeatMessage::HeartbeatsReply(self.beats_for(ctx, from)));
        }
    }

    fn on_timer(&mut self, ctx: &mut HeartbeatCtx<'_>, timer: HeartbeatTimer) {
        if self.has_left {
            return;
        }
        match timer {
            // In each period, a member increments its own counter and sends its whole list to one
            // random peer.
            HeartbeatTimer::Beat => {
                self.count += 1;
                self.detect_failures(ctx);
                self.gossip_with_one_of(ctx, &self.live_peers());
                ctx.set_timer(HeartbeatTimer::Beat, self.params.period.duration());
            }
            HeartbeatTimer::Reconnect => {
                if let Some(every) = self.params.reconnect {
                    self.reconnect(ctx);
                    ctx.set_timer(HeartbeatTimer::Reconnect, every.duration());
                }
            }
        }
    }

    fn on_request(&mut self, ctx: &mut HeartbeatCtx<'_>, id: OpId, op: MembershipOp) {
        requests::serve(self, ctx, id, op);
    }

    fn describe_timer(timer: HeartbeatTimer) -> String {
        match timer {
            HeartbeatTimer::Beat => "heartbeat".to_owned(),
            HeartbeatTimer::Reconnect => "reconnect".to_owned(),
        }
    }
}

impl GroupMember for Heartbeat {
    fn has_left(&self) -> bool {
        self.has_left
    }

    fn live_digest(&self) -> u64 {
        self.live_digest
    }

    fn member_list(&self, me: NodeId) -> MemberList {
        let peers = self.peers.iter().map(|(member, peer)| (*member, peer.status));
        MemberList::new(me, peers.chain([(me, MemberStatus::Alive)]))
    }

    /// Tells all live peers. The leave has a new count, so it overrides all earlier heartbeats.
    fn leave(&mut self, ctx: &mut HeartbeatCtx<'_>) {
        assert!(!self.has_left, "only a member of the group can leave it");
        self.has_left = true;
        self.count += 1;
        for peer in self.live_peers() {
            ctx.send(peer, HeartbeatMessage::HeartbeatsReply(self.beats_for(ctx, peer)));
        }
        self.report_own_status(ctx, MemberStatus::Left);
    }

    /// Starts with an empty list, because all old entries would time out at once.
    fn rejoin(&mut self, ctx: &mut HeartbeatCtx<'_>) {
        assert!(self.has_left, "only a member that has left can rejoin");
        *self = Heartbeat::start(ctx, &self.params, self.count + 1);
        self.report_own_status(ctx, MemberStatus::Alive);
    }
}

/// Joining and leaving.
impl Heartbeat {
    /// Creates a member with no known peers and starts its timers.
    fn start(ctx: &mut HeartbeatCtx<'_>, params: &HeartbeatParams, count: u64) -> Heartbeat {
        let period = params.period.duration();
        let first_beat = ctx.rng().duration(Duration::ZERO, period);
        ctx.set_timer(HeartbeatTimer::Beat, first_beat);

        // The first reconnect is the join, so it comes within one period.
        if let Some(every) = params.reconnect {
            let first_reconnect = ctx.rng().duration(Duration::ZERO, every.duration().min(period));
            ctx.set_timer(HeartbeatTimer::Reconnect, first_reconnect);
        }
        let has_forgotten_peers = ctx.incarnation() > 1 || count > 0;
        let doubts_until = if has_forgotten_peers {
            ctx.monotonic_clock() + params.forget_after.duration()
        } else {
            Duration::ZERO
        };
        Heartbeat {
            params: params.clone(),
            count,
            peers: VecMap::new(),
            live_digest: member_digest(ctx.me(), MemberStatus::Alive),
            has_left: false,
            doubts_until,
        }
    }

    /// Contacts a configured host that is not a live member. Hosts that left are included, because
    /// they may have restarted since.
    fn reconnect(&self, ctx: &mut HeartbeatCtx<'_>) {
        let is_live =
            |host: &NodeId| self.peers.get(host).is_some_and(|peer| peer.status.is_live());
        let missing: Vec<NodeId> = ctx.peers().filter(|host| !is_live(host)).collect();
        self.gossip_with_one_of(ctx, &missing);
    }

    /// Announces the leave again if a peer still lists this member as alive or dead. The first
    /// announcement may have been lost, or may have reached only members that also left.
    fn repeat_leave(&self, ctx: &mut HeartbeatCtx<'_>, peer: NodeId, their_beats: &[Beat]) {
        let me = ctx.me();
        if let Some(listed) = their_beats.iter().find(|beat| beat.member == me && !beat.has_left) {
            // The peer may know a higher count from before a restart.
            let count = self.count.max(listed.count.saturating_add(1));
            let leave = Beat { member: me, count, has_left: true };
            ctx.send(peer, HeartbeatMessage::HeartbeatsReply(vec![leave]));
        }
    }

    fn report_own_status(&self, ctx: &mut HeartbeatCtx<'_>, status: MemberStatus) {
        ctx.deliver(MemberUpdate { member: ctx.me(), status, version: self.count });
    }

    pub(super) fn draw(&self, picture: &mut Picture) {
        let tiles =
            self.peers.iter().map(|(host, peer)| (host, peer.status.tile().note(peer.count)));
        picture.table("peers: status and heartbeat count", tiles);
    }
}

/// Gossip and failure detection.
impl Heartbeat {
    fn live_peers(&self) -> Vec<NodeId> {
        let live = self.peers.iter().filter(|(_, peer)| peer.status.is_live());
        live.map(|(member, _)| *member).collect()
    }

    fn gossip_with_one_of(&self, ctx: &mut HeartbeatCtx<'_>, hosts: &[NodeId]) {
        if let Some(&host) = ctx.rng().pick(hosts) {
            ctx.send(host, HeartbeatMessage::Heartbeats(self.beats_for(ctx, host)));
        }
    }

    /// The list to send to `receiver`. It leaves out dead members: each host times them out itself.
    fn beats_for(&self, ctx: &HeartbeatCtx<'_>, receiver: NodeId) -> Vec<Beat> {
        // The gossip about a leave ends long before its tombstone expires. Otherwise peers would
        // keep restoring each other's expired tombstones.
        let now = ctx.monotonic_clock();
        let leave_gossip_time = self.params.forget_after.duration() / 2;

        let mut beats = vec![Beat { member: ctx.me(), count: self.count, has_left: self.has_left }];
        for (&member, peer) in &self.peers {
            let has_left = peer.status == MemberStatus::Left;
            let has_left_recently = has_left && now < peer.status_since + leave_gossip_time;
            let is_known_live = peer.status.is_live() && !peer.is_doubtful;
            // The receiver always gets its own count, which it may have lost in a restart.
            if is_known_live || has_left_recently || member == receiver {
                beats.push(Beat { member, count: peer.count, has_left });
            }
        }
        beats
    }

    /// A peer has sent this member's own count. A higher one is from before a restart. The member
    /// must overtake it, or the others would ignore its heartbeats as stale.
    fn on_own_beat(&mut self, ctx: &mut HeartbeatCtx<'_>, listed_count: u64) {
        if listed_count <= self.count {
            return;
        }
        let me = ctx.me();
        ctx.note(|| format!("finds {me} listed at count {listed_count}, above its {}", self.count));
        planted!(self, CountsFromZero => return);
        self.count = listed_count.saturating_add(1);
    }

    /// The receiver of a list adopts the higher count of each member. A higher count shows that the
    /// member was recently alive, even if a third host has relayed it.
    fn on_peer_beat(&mut self, ctx: &mut HeartbeatCtx<'_>, beat: Beat) {
        let Beat { member, count, has_left } = beat;
        assert_ne!(member, ctx.me(), "a member is not its own peer");
        let status = if has_left { MemberStatus::Left } else { MemberStatus::Alive };
        let now = ctx.monotonic_clock();
        let expected_interval = self.params.period.duration() * 2;

        let Some(peer) = self.peers.get_mut(&member) else {
            // A new member starts like one that was forgotten, and then changes its status.
            let arrivals = ArrivalWindow::new(now, expected_interval);
            let is_doubtful = now < self.doubts_until;
            let peer = Peer {
                count,
                status: MemberStatus::Forgotten,
                status_since: now,
                arrivals,
                is_doubtful,
            };
            self.peers.insert(member, peer);
            return self.change_status(ctx, member, status);
        };
        if count <= peer.count {
            planted!(self, StaleCountRenews => peer.arrivals.on_heartbeat(now));
            return;
        }
        peer.count = count;
        peer.is_doubtful = false;
        if peer.status.is_live() {
            peer.arrivals.on_heartbeat(now);
        } else {
            // An outage says nothing about the usual interval between heartbeats.
            peer.arrivals = ArrivalWindow::new(now, expected_interval);
        }
        if peer.status != status {
            self.change_status(ctx, member, status);
        }
    }

    /// A member is dead if its count has not grown for too long (T_fail in the paper).
    ///
    /// Its entry stays for a while longer (T_cleanup). Peers that have not timed it out yet still
    /// gossip its last count. Without the entry, that count would look like a new member.
    fn detect_failures(&mut self, ctx: &mut HeartbeatCtx<'_>) {
        let now = ctx.monotonic_clock();
        assert!(!self.has_left, "a member that has left judges no peers");
        let cleanup_after = self.params.forget_after.duration();
        planted!(self, ForgetsAtOnce => let cleanup_after = Duration::ZERO);

        let mut changes = Vec::new();
        for (&member, peer) in &self.peers {
            if peer.status.is_live() {
                if peer.arrivals.has_timed_out(now, self.params.detector) {
                    ctx.reached("declared-dead");
                    changes.push((member, MemberStatus::Dead));
                }
            } else if now >= peer.status_since + cleanup_after {
                changes.push((member, MemberStatus::Forgotten));
            }
        }
        for (member, status) in changes {
            self.change_status(ctx, member, status);
        }
    }

    /// Changes the status of a listed peer, and tells the application.
    fn change_status(&mut self, ctx: &mut HeartbeatCtx<'_>, member: NodeId, status: MemberStatus) {
        let peer = self.peers.get_mut(&member).expect("only a listed peer changes its status");
        assert_ne!(peer.status, status, "{member} already has this status");
        let is_live_forgotten = peer.status.is_live() && status == MemberStatus::Forgotten;
        assert!(!is_live_forgotten, "only a former member is forgotten");
        if peer.status.is_live() != status.is_live() {
            self.live_digest ^= member_digest(member, MemberStatus::Alive);
        }
        peer.status = status;
        peer.status_since = ctx.monotonic_clock();
        ctx.deliver(MemberUpdate { member, status, version: peer.count });
        if status == MemberStatus::Forgotten {
            self.peers.remove(&member);
        }
    }
}
