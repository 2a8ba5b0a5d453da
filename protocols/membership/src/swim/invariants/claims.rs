//! The invariants about how claims arise, are kept, and spread.

use seedbed_common::parts::host_map::HostMap;
use seedbed_common::parts::logarithm;
use seedbed_services_extra::membership::MemberStatus;
use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, NodeId, Observation, Watch, ensure, invariant,
};

use super::is_own_leave;
use crate::swim::{Body, Claim, Swim, SwimMessage, Update};

/// Section 4.2: only a member itself raises its incarnation or announces its leave. Otherwise it
/// could not override a false claim.
pub(super) fn own_word() -> Box<dyn Invariant<Swim>> {
    let mut announced = Announcements::default();
    let about = "only a member itself raises its incarnation or announces its leave";
    invariant::<Swim>("own-word", about, Watch::SENT, move |seen, _| {
        let Observation::Sent { from, to, message } = *seen else { return Ok(()) };
        for update in all_updates(message, from, to) {
            if update.member == from {
                announced.record(from, update.claim);
            } else {
                announced.check(from, update)?;
            }
        }
        Ok(())
    })
}

/// All claims in a message, including those about its sender and receiver.
fn all_updates(message: &SwimMessage, from: NodeId, to: NodeId) -> impl Iterator<Item = Update> {
    let about_sender =
        Update { member: from, claim: Claim::alive(message.incarnation), origin: from };
    let about_receiver =
        message.about_receiver.map(|claim| Update { member: to, claim, origin: from });
    let member_list = match &message.body {
        Body::Compare { members, .. } => members.as_slice(),
        _ => &[],
    };
    let others = message.updates.iter().chain(member_list).copied();
    [about_sender].into_iter().chain(about_receiver).chain(others)
}

/// The highest incarnation in which each member has said that it is alive, or that it has left.
#[derive(Default)]
struct Announcements {
    alive: HostMap<u32>,
    left: HostMap<u32>,
}

impl Announcements {
    fn record(&mut self, member: NodeId, claim: Claim) {
        let by_member =
            if claim.status == MemberStatus::Left { &mut self.left } else { &mut self.alive };
        let highest = by_member.get_or_insert_with(member, u32::default);
        *highest = claim.incarnation.max(*highest);
    }

    fn check(&self, sender: NodeId, update: Update) -> InvariantResult {
        let member = update.member;
        let incarnation = update.claim.incarnation;
        let error = |report: String| {
            let message = format!("{sender} reports {report}, which {member} never announced");
            InvariantError::new(message).hosts(&[sender, member])
        };
        let highest_alive = self.alive.get(member).copied().unwrap_or_default();
        ensure(incarnation <= highest_alive, || {
            error(format!("incarnation {incarnation} of {member}"))
        })?;
        if update.claim.status == MemberStatus::Left {
            let has_announced = self.left.get(member).is_some_and(|left| *left >= incarnation);
            ensure(has_announced, || {
                error(format!("that {member} left in incarnation {incarnation}"))
            })?;
        }
        Ok(())
    }
}

/// Section 4.2: a host keeps the strongest claim that it has received about each member
/// (al8n/memberlist#197). Claims in a full member list do not count, because a death in such a list
/// only starts a suspicion.
///
/// The invariant records each incoming message, and checks the receiver's list after its step.
pub(super) fn evidence_kept() -> Box<dyn Invariant<Swim>> {
    let mut received = ReceivedClaims::default();
    let watches = Watch::RECEIVED | Watch::HANDLED | Watch::BOOTED | Watch::DELIVERED;
    let about = "a host keeps the strongest claim that it has received about each member";
    invariant::<Swim>("evidence-kept", about, watches, move |seen, world| {
        match *seen {
            Observation::Booted { host, .. } => {
                received.strongest.remove(host);
            }
            Observation::Delivered { host, item } if is_own_leave(host, item) => {
                received.strongest.remove(host);
            }
            Observation::Delivered { host, item } if item.status == MemberStatus::Forgotten => {
                received.at_host(host).remove(item.member);
            }
            // A host that has left ignores messages.
            Observation::Received { from, to, message }
                if world.node(to).is_some_and(|node| !node.has_left) =>
            {
                received.record(to, from, Claim::alive(message.incarnation));
                for update in &message.updates {
                    received.record(to, update.member, update.claim);
                }
            }
            Observation::Handled { host, node } => received.check(host, node)?,
            _ => {}
        }
        Ok(())
    })
}

#[derive(Default)]
struct ReceivedClaims {
    /// The members that the current message mentions.
    unchecked: Vec<NodeId>,
    /// The strongest claim, by receiving host and then by member.
    strongest: HostMap<HostMap<Claim>>,
}

impl ReceivedClaims {
    fn at_host(&mut self, host: NodeId) -> &mut HostMap<Claim> {
        self.strongest.get_or_insert_with(host, HostMap::default)
    }

    fn record(&mut self, host: NodeId, member: NodeId, claim: Claim) {
        if member == host {
            return;
        }
        self.unchecked.push(member);
        // Alive in incarnation 0 is the weakest claim and needs no entry.
        if claim != Claim::alive(0) {
            let strongest = self.at_host(host).get_or_insert_with(member, || claim);
            *strongest = claim.max(*strongest);
        }
    }

    fn check(&mut self, host: NodeId, node: &Swim) -> InvariantResult {
        for member in self.unchecked.drain(..) {
            let Some(claim) = self.strongest.get(host).and_then(|claims| claims.get(member)) else {
                continue;
            };
            let listed = node.members.get(member);
            ensure(listed.is_some_and(|listed| listed >= *claim), || {
                let listed = listed.map_or("unknown".to_owned(), |listed| listed.to_string());
                let message =
                    format!("{host} was told that {member} is {claim}, but lists it as {listed}");
                InvariantError::new(message).hosts(&[host, member])
            })?;
        }
        Ok(())
    }
}

/// The latest update that a host has sent about a member.
struct SentUpdate {
    update: Update,
    times: u64,
}

/// Section 4.1: a host sends each update a limited number of times, so that gossip stops in a
/// stable group (hashicorp/serf#606).
pub(super) fn news_ends(retransmit: u64) -> Box<dyn Invariant<Swim>> {
    // By sender, and then by member.
    let mut sent: HostMap<HostMap<SentUpdate>> = HostMap::default();
    let watches = Watch::SENT | Watch::BOOTED | Watch::DELIVERED;
    let about = "a host gossips each update a limited number of times";
    invariant::<Swim>("news-ends", about, watches, move |seen, world| {
        match *seen {
            Observation::Sent { from, message, .. } if !message.updates.is_empty() => {
                let limit = retransmit * logarithm::rounds(world.host_count());
                let by_member = sent.get_or_insert_with(from, HostMap::default);
                for &update in &message.updates {
                    let Update { member, claim, .. } = update;
                    let latest =
                        by_member.get_or_insert_with(member, || SentUpdate { update, times: 0 });
                    if latest.update != update {
                        *latest = SentUpdate { update, times: 0 };
                    }
                    latest.times += 1;
                    let times = latest.times;
                    ensure(times <= limit, || {
                        let text =
                            format!("{from} has gossiped {times} times that {member} is {claim}");
                        InvariantError::new(text).hosts(&[from, member])
                    })?;
                }
            }
            // A member that restarts or rejoins starts with empty state.
            Observation::Booted { host, .. } => {
                sent.remove(host);
            }
            Observation::Delivered { host, item }
                if item.member == host && item.status == MemberStatus::Alive =>
            {
                sent.remove(host);
            }
            // A host that has forgotten a member may hear of it again.
            Observation::Delivered { host, item } if item.status == MemberStatus::Forgotten => {
                if let Some(by_member) = sent.get_mut(host) {
                    by_member.remove(item.member);
                }
            }
            _ => {}
        }
        Ok(())
    })
}
