//! Group membership and failure detection: SWIM and gossiped heartbeats.

pub mod heartbeat;
mod requests;
pub mod swim;

pub use heartbeat::Heartbeat;
pub use swim::Swim;

use seedbed_common::Protocol;
use seedbed_common::generate::{Declaration, RandomKind, between, one_of};
use seedbed_common::units::Nanos;
use seedbed_common::{AnyProtocol, entry};
use seedbed_services_extra::membership::{MemberStatus, member_digest};
use seedbed_sim::{HostValue, Milestone, NodeId, View};

use requests::GroupMember;

/// The protocols of this package, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<Swim>(), entry::<Heartbeat>()]
}

/// The digest of a list with exactly these live members. It does not depend on their order.
fn digest_of_live(members: impl Iterator<Item = NodeId>) -> u64 {
    members.fold(0, |digest, member| digest ^ member_digest(member, MemberStatus::Alive))
}

/// The milestone at which all lists are equal, and also true.
fn membership_agrees<N: GroupMember>() -> Milestone<N> {
    let listed_members = |node: &N| {
        if node.has_left() { HostValue::Absent } else { HostValue::Digest(node.live_digest()) }
    };
    let is_true_list = |world: &View<'_, N>, digest: u64| {
        let live = world.all_nodes().filter(|(_, node)| !node.has_left());
        digest == digest_of_live(live.map(|(host, _)| host))
    };
    let about = "every live member lists exactly the live members";
    Milestone::converged("membership-agrees", about, listed_members, is_true_list)
}

/// The milestone that shows the failure detector at work.
fn declared_dead<N: GroupMember>() -> Milestone<N> {
    Milestone::reported("declared-dead", "a member has declared another one dead")
}

/// The clusters of generated scenarios, for members with these options.
fn generated_fields<P: Protocol>(
    params: &P::Params,
    period: Nanos,
    forget_after: Nanos,
) -> Declaration {
    // No generated fault delays a message by more than the time in which the largest cluster
    // recovers.
    let longest_delay =
        P::contract(params, 9).convergence_time + P::contract(params, 9).completion_time;
    let periods = forget_after.0 / period.0;
    // A slow host has a backlog, which also delays its timeouts.
    let mut without = vec![RandomKind::Slow];
    // A message that outlasts `forget_after` revives a dead member.
    if periods < 300 || forget_after.duration() < longest_delay {
        without.extend([
            RandomKind::Reorder,
            RandomKind::Delay,
            RandomKind::Pause,
            RandomKind::Clog,
            RandomKind::SwizzleClog,
            RandomKind::Bandwidth,
        ]);
    }
    // So does a peer that has not yet noticed the crash.
    if periods < 60 {
        without.push(RandomKind::Crash);
    }
    Declaration::new()
        .nodes(between(2, 8))
        .spare(one_of([0, 0, 1]))
        .without_faults(without)
        .checks(["promised", "membership-agrees"])
}
