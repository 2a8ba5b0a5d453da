//! The invariant of gossiped heartbeats, in addition to those of the membership service.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use seedbed_common::message_classes;
use seedbed_common::parts::detector::ArrivalWindow;
use seedbed_common::parts::monitor::{HostMonitor, Step, monitor_hosts};
use seedbed_services_extra::membership::MemberStatus;
use seedbed_sim::{Invariant, InvariantResult, NodeId, VecMap, VecSet};

use super::{Beat, Heartbeat, HeartbeatMessage};
use crate::requests::GroupMember;
use crate::watched_members;

message_classes!(HeartbeatMessage {
    ANSWER = "an answer": HeartbeatMessage::Answer(_),
});

/// Completeness and accuracy. The final lists show neither, because all hosts run again by then.
pub(super) fn counts_decide() -> Box<dyn Invariant<Heartbeat>> {
    let about = "a host lists and gossips a member as alive exactly while its count keeps growing";
    monitor_hosts("counts-decide", about, CountMonitor::default())
}

#[derive(Clone, Default)]
struct CountMonitor {
    evidence: VecMap<NodeId, Evidence>,
    /// The host's own count after its previous step. `None` after a leave.
    own_count: Option<u64>,
    /// The highest count under which peers have listed the host.
    listed_count: u64,
    /// A time no later than the host's last restart or rejoin, in which it forgot its peers.
    forgot_at: Option<Duration>,
    /// Whether this incarnation has taken a step.
    has_started: bool,
    /// The hosts that have taken a step in any incarnation. All monitors share it.
    started_hosts: Rc<RefCell<VecSet<NodeId>>>,
    handled_at: Duration,
}

/// The conclusion that the received beats allow about a watched member.
#[derive(Clone)]
struct Evidence {
    count: u64,
    has_grown: bool,
    /// Whether this is the first count after a restart or a rejoin. The member may be long dead.
    is_doubtful: bool,
    status: MemberStatus,
    status_since: Duration,
    arrivals: ArrivalWindow,
}

impl CountMonitor {
    fn detect_restart(&mut self, host: NodeId) {
        if !self.has_started && !self.started_hosts.borrow_mut().insert(host) {
            self.forgot_at = Some(Duration::ZERO);
        }
        self.has_started = true;
    }

    fn record(&mut self, step: &Step<'_, Heartbeat>, beat: Beat) {
        if self.evidence.get(&beat.member).is_some_and(|earlier| earlier.count >= beat.count) {
            return;
        }
        let now = step.now();
        let status = if beat.has_left { MemberStatus::Left } else { MemberStatus::Alive };
        let earlier = self.evidence.remove(&beat.member);
        let has_grown = earlier.is_some();
        let doubts_at_least =
            self.forgot_at.map(|at| at + step.node.params.forget_after.duration());
        let doubts_until = doubts_at_least.unwrap_or_default().max(step.node.doubts_until);
        let is_doubtful = !has_grown && now < doubts_until;
        let evidence = match earlier {
            Some(mut earlier) if earlier.status == status => {
                earlier.arrivals.on_heartbeat(now);
                Evidence { count: beat.count, has_grown, is_doubtful, ..earlier }
            }
            Some(_) | None => {
                let arrivals = ArrivalWindow::new(now, 2 * step.node.params.period.duration());
                Evidence {
                    count: beat.count,
                    has_grown,
                    is_doubtful,
                    status,
                    status_since: now,
                    arrivals,
                }
            }
        };
        self.evidence.insert(beat.member, evidence);
    }

    /// Applies T_fail and T_cleanup.
    fn expire(&mut self, step: &Step<'_, Heartbeat>) {
        let now = step.now();
        let params = &step.node.params;
        self.evidence.retain(|_, peer| {
            if peer.status.is_live() && peer.arrivals.has_timed_out(now, params.detector) {
                peer.status = MemberStatus::Dead;
                peer.status_since = now;
            }
            peer.status.is_live() || now < peer.status_since + params.forget_after.duration()
        });
    }
}

impl HostMonitor<Heartbeat> for CountMonitor {
    fn on_received(
        &mut self,
        step: &mut Step<'_, Heartbeat>,
        from: NodeId,
        message: &HeartbeatMessage,
    ) {
        self.detect_restart(step.host);
        let own_beat = message.beats().iter().find(|beat| beat.member == step.host);
        if step.node.has_left() {
            return step.expect_to(from, ANSWER, own_beat.is_some_and(|beat| !beat.has_left));
        }
        step.expect_to(from, ANSWER, matches!(message, HeartbeatMessage::Beats(_)));
        self.listed_count = own_beat.map_or(0, |beat| beat.count).max(self.listed_count);
        for member in watched_members(step) {
            if let Some(beat) = message.beats().iter().find(|beat| beat.member == member) {
                self.record(step, *beat);
            }
        }
    }

    fn on_handled(&mut self, step: &mut Step<'_, Heartbeat>) -> InvariantResult {
        let node = step.node;
        self.detect_restart(step.host);
        self.handled_at = step.now();
        if node.has_left() {
            let is_news = self.own_count < Some(node.count);
            let forgot_at = Some(step.now());
            *self = CountMonitor { forgot_at, has_started: true, ..CountMonitor::default() };
            return step.ensure(is_news, || "left without a new count".to_owned());
        }
        step.ensure(node.count >= self.listed_count, || {
            format!("counts {}, but knows that it is listed at {}", node.count, self.listed_count)
        })?;
        let has_counted = self.own_count.replace(node.count) != Some(node.count);
        if has_counted && step.sender.is_none() {
            self.expire(step);
        }
        for member in watched_members(step) {
            let expected =
                self.evidence.get(&member).map_or(MemberStatus::Forgotten, |peer| peer.status);
            let actual =
                node.peers.get(&member).map_or(MemberStatus::Forgotten, |peer| peer.status);
            step.ensure(actual == expected, || {
                format!("lists {member} as {actual}, but by its counts it is {expected}")
            })?;
        }
        Ok(())
    }

    fn on_sent(
        &mut self,
        step: &Step<'_, Heartbeat>,
        to: NodeId,
        message: &HeartbeatMessage,
    ) -> InvariantResult {
        for (&member, peer) in &self.evidence {
            let has_left = peer.status == MemberStatus::Left;
            let leave_gossip_end = peer.status_since + step.node.params.forget_after.duration() / 2;
            let is_withheld = match peer.status {
                MemberStatus::Dead => true,
                MemberStatus::Left => self.handled_at >= leave_gossip_end,
                _ => peer.is_doubtful,
            };
            let is_right = match message.beats().iter().find(|beat| beat.member == member) {
                Some(_) if is_withheld && member != to => false,
                Some(_) if peer.status == MemberStatus::Dead => true,
                Some(beat) => beat.count == peer.count && beat.has_left == has_left,
                None if member == to => false,
                None if has_left => step.now() >= leave_gossip_end,
                None => !(peer.status.is_live() && peer.has_grown),
            };
            step.ensure(is_right, || format!("sent {to} a list that is wrong about {member}"))?;
        }
        Ok(())
    }
}
