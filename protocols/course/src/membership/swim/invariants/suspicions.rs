//! The invariants about the steps from a failed probe to a declared death.

use seedbed_services_extra::membership::{MemberStatus, MemberUpdate};
use seedbed_sim::{
    Invariant, InvariantError, NodeId, Observation, VecMap, VecSet, Watch, ensure, invariant,
};

use crate::membership::swim::message::NOT_A_PROBE;
use crate::membership::swim::{Body, Swim};

/// A member in one incarnation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Suspect {
    member: NodeId,
    incarnation: u64,
}

impl Suspect {
    fn of(change: &MemberUpdate) -> Suspect {
        Suspect { member: change.member, incarnation: change.version }
    }
}

/// Section 4.2: some host suspects a member before any declares it dead in the same incarnation
/// (daos-stack/daos#18635).
pub(super) fn verdict_after_suspicion() -> Box<dyn Invariant<Swim>> {
    let mut suspects: VecSet<Suspect> = VecSet::new();
    // A scenario can turn suspicions off for single hosts. Their verdicts spread to all others.
    let mut do_all_suspect = true;
    let about = "a member is suspected before it is declared dead";
    let watches = Watch::DELIVERED | Watch::BOOTED;
    invariant::<Swim>("verdict-after-suspicion", about, watches, move |seen, _| {
        match *seen {
            Observation::Booted { node, .. } if node.params.suspicion.is_none() => {
                do_all_suspect = false;
            }
            Observation::Delivered { item, .. } if item.status == MemberStatus::Suspect => {
                suspects.insert(Suspect::of(item));
            }
            Observation::Delivered { host, item } if item.status == MemberStatus::Dead => {
                let suspect = Suspect::of(item);
                ensure(suspects.contains(&suspect) || !do_all_suspect, || {
                    let Suspect { member, incarnation } = suspect;
                    let message = format!(
                        "{member} was declared dead in incarnation {incarnation} before it had \
                         time to refute a suspicion"
                    );
                    InvariantError::new(message)
                        .hosts(&[host, member])
                        .field(format!("claims.{member}"))
                        .field("probe")
                })?;
            }
            _ => {}
        }
        Ok(())
    })
}

/// Section 3.1: a host starts a suspicion only after an indirect probe (daos-stack/daos#10435).
pub(super) fn accusation_after_help() -> Box<dyn Invariant<Swim>> {
    // The target of each host's latest indirect probe.
    let mut indirect_targets: VecMap<NodeId, NodeId> = VecMap::new();
    // The hosts that had no helper available at some point during their latest probe.
    let mut without_helpers: VecSet<NodeId> = VecSet::new();
    // The suspicions of each accuser that were already checked. A restarted host may learn its own
    // earlier suspicion from a peer, which needs no new probe.
    let mut checked: VecMap<NodeId, VecSet<Suspect>> = VecMap::new();
    // Whether the next and the current step handle a message. Only a timer starts a suspicion.
    let (mut next_has_message, mut has_message) = (false, false);
    // A helper is a live member other than the prober and its target.
    let has_helpers = |node: &Swim| node.params.helpers > 0 && node.members.live_count() > 2;

    let watches = Watch::DELIVERED | Watch::SENT | Watch::RECEIVED | Watch::HANDLED;
    let about = "a member is suspected only after others have tried to reach it";
    invariant::<Swim>("accusation-after-help", about, watches, move |seen, world| {
        match *seen {
            Observation::Sent { from, message, .. } => match message.body {
                Body::PingRequest { target, .. } => {
                    indirect_targets.insert(from, target);
                }
                Body::Ping { requester: None, sequence }
                    if sequence != NOT_A_PROBE && world.node(from).is_some_and(has_helpers) =>
                {
                    without_helpers.remove(&from);
                }
                _ => {}
            },
            Observation::Received { .. } => next_has_message = true,
            Observation::Handled { host, node } => {
                has_message = std::mem::take(&mut next_has_message);
                if !has_helpers(node) {
                    without_helpers.insert(host);
                }
            }
            Observation::Delivered { host, item } if item.status == MemberStatus::Suspect => {
                let Some(node) = world.node(host) else { return Ok(()) };
                let member = item.member;
                if node.suspicions.latest_accuser(member) != Some(host) {
                    return Ok(());
                }
                let is_new = checked.entry(host).or_default().insert(Suspect::of(item));
                if is_new && !has_message && !without_helpers.contains(&host) {
                    ensure(indirect_targets.get(&host) == Some(&member), || {
                        let message = format!("{host} suspects {member} without an indirect probe");
                        InvariantError::new(message).hosts(&[host, member])
                    })?;
                }
            }
            _ => {}
        }
        Ok(())
    })
}
