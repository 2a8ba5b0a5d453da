//! The node and its messages.

use std::fmt;
use std::time::Duration;

use seedbed_sim::{Context, Node, NodeId, OpId, VecMap};
use serde::{Deserialize, Serialize};

use super::bugs::Bug;
use super::params::HeartbeatParams;
use crate::requests::{self, GroupMember};
use seedbed_common::parts::detector::ArrivalWindow;
use seedbed_common::services::membership::{
    MemberList, MemberStatus, MemberUpdate, Membership, MembershipOp, member_digest,
};

/// A group member that gossips heartbeats.
#[derive(Debug, Serialize)]
pub struct Heartbeat {
    #[serde(skip)]
    params: HeartbeatParams,
    /// This member's heartbeat counter.
    count: u64,
    others: VecMap<NodeId, Peer>,
    /// A digest of the set of live members, including this one.
    pub(super) digest: u64,
    pub(super) is_gone: bool,
}

#[derive(Debug, Serialize)]
struct Peer {
    count: u64,
    status: MemberStatus,
    #[serde(skip)]
    arrivals: ArrivalWindow,
    /// When the member left or was declared dead.
    gone: Duration,
}

/// A member's heartbeat counter, and whether the member has left.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Beat {
    member: NodeId,
    count: u64,
    has_left: bool,
}

/// The format in traces: `n2 at count 7`.
impl fmt::Debug for Beat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at count {}", self.member, self.count)?;
        if self.has_left { f.write_str(" (left)") } else { Ok(()) }
    }
}

/// Messages between members.
#[derive(Clone, Debug, Serialize, Deserialize, seedbed_sim::Message)]
pub enum HeartbeatMessage {
    /// The counters that the sender knows. The receiver replies with `Answer`.
    Beats(Vec<Beat>),
    /// The counters that the sender knows. Needs no reply.
    Answer(Vec<Beat>),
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

    fn boot(ctx: &mut Context<'_, Self>, params: &HeartbeatParams) -> Self {
        Heartbeat::start(ctx, params, 0)
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: HeartbeatMessage) {
        if self.is_gone {
            return self.repeat_leave(ctx, from, &message);
        }
        match message {
            HeartbeatMessage::Beats(beats) => {
                beats.into_iter().for_each(|beat| self.on_heartbeat(ctx, beat));
                ctx.send(from, HeartbeatMessage::Answer(self.beats(ctx, from)));
            }
            HeartbeatMessage::Answer(beats) => {
                beats.into_iter().for_each(|beat| self.on_heartbeat(ctx, beat))
            }
        }
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, timer: HeartbeatTimer) {
        if self.is_gone {
            return;
        }
        match timer {
            HeartbeatTimer::Beat => {
                self.count += 1;
                self.detect_failures(ctx);
                if let Some(other) = ctx.rng().pick(&self.live_peers()).copied() {
                    ctx.send(other, HeartbeatMessage::Beats(self.beats(ctx, other)));
                }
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

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: MembershipOp) {
        requests::serve(self, ctx, id, op);
    }
}

impl GroupMember for Heartbeat {
    fn has_left(&self) -> bool {
        self.is_gone
    }

    fn member_list(&self, me: NodeId) -> MemberList {
        let others = self.others.iter().map(|(member, other)| (*member, other.status));
        MemberList::new(me, others.chain([(me, MemberStatus::Alive)]))
    }

    /// Tells all known live members that this member is leaving, and stops the heartbeats.
    fn leave(&mut self, ctx: &mut Context<'_, Self>) {
        self.is_gone = true;
        self.count += 1;
        for other in self.live_peers() {
            ctx.send(other, HeartbeatMessage::Answer(self.beats(ctx, other)));
        }
        self.deliver_own_status(ctx, MemberStatus::Left);
    }

    /// Resets the state, or all peers would time out immediately.
    fn rejoin(&mut self, ctx: &mut Context<'_, Self>) {
        *self = Heartbeat::start(ctx, &self.params, self.count + 1);
        self.deliver_own_status(ctx, MemberStatus::Alive);
    }
}

impl Heartbeat {
    /// Creates a member with no known peers and starts its timers.
    fn start(ctx: &mut Context<'_, Self>, params: &HeartbeatParams, count: u64) -> Heartbeat {
        let period = params.period.duration();
        let first = ctx.rng().duration(Duration::ZERO, period);
        ctx.set_timer(HeartbeatTimer::Beat, first);
        if let Some(every) = params.reconnect {
            let first = ctx.rng().duration(Duration::ZERO, every.duration().min(period));
            ctx.set_timer(HeartbeatTimer::Reconnect, first);
        }
        let digest = member_digest(ctx.me(), MemberStatus::Alive);
        let others = VecMap::new();
        Heartbeat { params: params.clone(), count, others, digest, is_gone: false }
    }

    /// Announces the leave again if a peer still lists this member as alive or dead. The first
    /// announcement may have been lost, or may have reached only members that also left.
    fn repeat_leave(&self, ctx: &mut Context<'_, Self>, to: NodeId, message: &HeartbeatMessage) {
        let (HeartbeatMessage::Beats(beats) | HeartbeatMessage::Answer(beats)) = message;
        let member = ctx.me();
        if let Some(listed) = beats.iter().find(|beat| beat.member == member && !beat.has_left) {
            // The sender may know a higher count from before a restart.
            let count = self.count.max(listed.count.saturating_add(1));
            ctx.send(to, HeartbeatMessage::Answer(vec![Beat { member, count, has_left: true }]));
        }
    }

    fn deliver_own_status(&self, ctx: &mut Context<'_, Self>, status: MemberStatus) {
        ctx.deliver(MemberUpdate { member: ctx.me(), status, version: self.count });
    }

    pub(super) fn live_peers(&self) -> Vec<NodeId> {
        let living = self.others.iter().filter(|(_, other)| other.status.is_live());
        living.map(|(member, _)| *member).collect()
    }

    /// The counters of live members and of members that left recently. Also includes the receiver's
    /// own counter, which the receiver may have lost in a restart.
    fn beats(&self, ctx: &Context<'_, Self>, to: NodeId) -> Vec<Beat> {
        let own = Beat { member: ctx.me(), count: self.count, has_left: self.is_gone };
        // Stop gossiping about a member that left long before its tombstone expires. Otherwise
        // peers would keep restoring each other's expired tombstones.
        let (now, told_for) = (ctx.monotonic_clock(), self.params.forget_after.duration() / 2);
        let is_told = |member: NodeId, other: &Peer| match other.status {
            _ if member == to => true,
            MemberStatus::Left => now < other.gone + told_for,
            status => status.is_live(),
        };
        let others = self.others.iter().filter(|(member, other)| is_told(**member, other));
        let others = others.map(|(member, other)| Beat {
            member: *member,
            count: other.count,
            has_left: other.status == MemberStatus::Left,
        });
        [own].into_iter().chain(others).collect()
    }

    fn on_heartbeat(&mut self, ctx: &mut Context<'_, Self>, beat: Beat) {
        let Beat { member, count, has_left } = beat;
        if member == ctx.me() {
            // Skip past the count from before the restart.
            if count > self.count {
                ctx.note(|| {
                    format!("finds {member} listed at count {count}, above its {}", self.count)
                });
            }
            if count > self.count && self.params.bug != Some(Bug::CountsFromZero) {
                self.count = count.saturating_add(1);
            }
            return;
        }
        let (now, usual) = (ctx.monotonic_clock(), self.params.period.duration() * 2);
        let status = if has_left { MemberStatus::Left } else { MemberStatus::Alive };
        let before = match self.others.get_mut(&member) {
            Some(other) if other.count >= count => return,
            Some(other) => {
                other.count = count;
                if other.status.is_live() {
                    other.arrivals.on_heartbeat(now);
                } else {
                    other.arrivals = ArrivalWindow::new(now, usual);
                }
                Some(std::mem::replace(&mut other.status, status))
            }
            None => {
                let arrivals = ArrivalWindow::new(now, usual);
                self.others.insert(member, Peer { count, status, arrivals, gone: now });
                None
            }
        };
        if before != Some(status) {
            self.record(ctx, member, before, status, count);
        }
    }

    /// Declares silent members dead and removes expired tombstones.
    fn detect_failures(&mut self, ctx: &mut Context<'_, Self>) {
        let (now, detector) = (ctx.monotonic_clock(), self.params.detector);
        let forget_after = match self.params.bug {
            Some(Bug::ForgetsAtOnce) => Duration::ZERO,
            Some(Bug::CountsFromZero) | None => self.params.forget_after.duration(),
        };
        let mut changed = Vec::new();
        self.others.retain(|member, other| {
            let before = other.status;
            if before.is_live() && other.arrivals.has_timed_out(now, detector) {
                other.status = MemberStatus::Dead;
                other.gone = now;
                changed.push((*member, before, MemberStatus::Dead, other.count));
            } else if !before.is_live() && now >= other.gone + forget_after {
                changed.push((*member, before, MemberStatus::Forgotten, other.count));
                return false;
            }
            true
        });
        for (member, before, status, count) in changed {
            self.record(ctx, member, Some(before), status, count);
        }
    }

    fn record(
        &mut self,
        ctx: &mut Context<'_, Self>,
        member: NodeId,
        before: Option<MemberStatus>,
        status: MemberStatus,
        version: u64,
    ) {
        let share = |status: MemberStatus| match status.is_live() {
            true => member_digest(member, status),
            false => 0,
        };
        self.digest ^= before.map_or(0, share) ^ share(status);
        if status == MemberStatus::Left
            && let Some(other) = self.others.get_mut(&member)
        {
            other.gone = ctx.monotonic_clock();
        }
        ctx.deliver(MemberUpdate { member, status, version });
    }

    /// Contacts a configured host that is not a live member. This is also how members join.
    /// Hosts that left are included, because they may have restarted since.
    fn reconnect(&self, ctx: &mut Context<'_, Self>) {
        let is_absent = |peer: &NodeId| match self.others.get(peer) {
            Some(other) => !other.status.is_live(),
            None => true,
        };
        let absent: Vec<NodeId> = ctx.peers().filter(is_absent).collect();
        if let Some(host) = ctx.rng().pick(&absent).copied() {
            ctx.send(host, HeartbeatMessage::Beats(self.beats(ctx, host)));
        }
    }
}
