//! Group membership and failure detection: SWIM and gossiped heartbeats.

pub mod heartbeat;
mod requests;
pub mod swim;

pub use heartbeat::Heartbeat;
pub use swim::Swim;

use std::time::Duration;

use seedbed_common::generate::{Declaration, RandomKind, between, one_of};
use seedbed_common::units::Nanos;
use seedbed_common::{AnyProtocol, entry};
use seedbed_common::{Circumstance, Protocol, Waiver};
use seedbed_services_extra::membership::{MemberStatus, member_digest};
use seedbed_sim::{HostValue, Milestone, NodeId, View};

use requests::GroupMember;

/// The protocols of this module, for the registry.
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

/// The most hosts of a generated scenario.
const GENERATED_HOSTS_MAX: usize = 9;

/// The faults that can keep a message from arriving for a long time.
const DELAYS: &[RandomKind] = &[
    RandomKind::Reorder,
    RandomKind::Delay,
    RandomKind::Pause,
    RandomKind::Clog,
    RandomKind::SwizzleClog,
    RandomKind::Bandwidth,
];

/// The faults that can revive a dead member after the others have forgotten it. `recovery_time` is
/// that of [`GENERATED_HOSTS_MAX`] hosts: no generated fault delays a message by more.
fn waivers(period: Nanos, forget_after: Nanos, recovery_time: Duration) -> Vec<Waiver> {
    let waiver =
        |kinds, reason| Waiver::new("no-resurrection", reason).when(Circumstance::Faults(kinds));
    let periods = forget_after.0 / period.0;
    let reason = "a slow host has a backlog, which can outlast `forget_after`";
    let mut all = vec![waiver(&[RandomKind::Slow][..], reason)];
    if periods < 300 || forget_after.duration() < recovery_time {
        all.push(waiver(DELAYS, "a delayed message can outlast this `forget_after`"));
    }
    if periods < 60 {
        let reason = "with this `forget_after`, a peer may notice a crash too late";
        all.push(waiver(&[RandomKind::Crash], reason));
    }
    all
}

/// The clusters of generated scenarios. They omit the faults that would waive an invariant.
fn generated_fields<P: Protocol>(params: &P::Params) -> Declaration {
    let mut fields = Declaration::new()
        .nodes(between(2, 8))
        .spare(one_of([0, 0, 1]))
        .checks(["promised", "membership-agrees"]);
    for waiver in P::contract(params, GENERATED_HOSTS_MAX).waivers {
        if let [Circumstance::Faults(kinds)] = waiver.circumstances[..] {
            fields = fields.without_faults(kinds, waiver.reason);
        }
    }
    fields
}
