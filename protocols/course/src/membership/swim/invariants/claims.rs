//! The invariants about how claims arise, and how hosts keep them.

use seedbed_common::parts::host_map::HostMap;
use seedbed_services_extra::membership::MemberStatus;
use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, NodeId, Observation, Watch, ensure, invariant,
};

use crate::membership::swim::{Body, Claim, Swim, SwimMessage, Update};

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
/// only starts a suspicion. A host may also ignore claims about a member that it does not list.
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
            // A host that rejoins starts with an empty list.
            Observation::Delivered { host, item }
                if item.member == host && item.status == MemberStatus::Left =>
            {
                received.strongest.remove(host);
            }
            Observation::Delivered { host, item } if item.status == MemberStatus::Forgotten => {
                received.at_host(host).remove(item.member);
            }
            Observation::Received { from, to, message } => {
                // A host that has left ignores messages.
                let Some(node) = world.node(to).filter(|node| !node.has_left) else {
                    return Ok(());
                };
                // The message is a sign of life, which must not override a stronger claim.
                received.unchecked.push(from);
                for update in &message.updates {
                    if node.members.get(update.member).is_some() {
                        received.record(to, update.member, update.claim);
                    }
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
