//! The invariants about when a suspicion may start, and when it must end.

use std::time::Duration;

use seedbed_common::parts::host_map::HostMap;
use seedbed_services_extra::membership::{MemberStatus, MemberUpdate};
use seedbed_sim::{
    Invariant, InvariantError, NodeId, Observation, VecMap, VecSet, View, Watch, ensure, invariant,
    violation,
};

use super::is_own_leave;
use crate::swim::message::NOT_A_PROBE;
use crate::swim::suspicion::Deadline;
use crate::swim::{Body, Swim, SwimParams};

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

/// Section 4.2: a member is suspected for at least `timeout` before it is declared dead in the same
/// incarnation (daos-stack/daos#18635).
pub(super) fn verdict_after_suspicion(timeout: Duration) -> Box<dyn Invariant<Swim>> {
    // The first suspicion, by any host.
    let mut suspected_since: VecMap<Suspect, Duration> = VecMap::new();
    let about = "a member has time to refute a suspicion before it is declared dead";
    invariant::<Swim>("verdict-after-suspicion", about, Watch::DELIVERED, move |seen, world| {
        let Observation::Delivered { host, item } = *seen else { return Ok(()) };
        let suspect = Suspect::of(item);
        let now = Duration::from_nanos(world.now().nanos());
        match item.status {
            MemberStatus::Suspect => {
                suspected_since.entry(suspect).or_insert(now);
                Ok(())
            }
            MemberStatus::Dead => {
                let had_time = suspected_since
                    .get(&suspect)
                    .is_some_and(|since| may_have_expired(timeout, now - *since, world));
                ensure(had_time, || {
                    let Suspect { member, incarnation } = suspect;
                    let message = format!(
                        "{member} was declared dead in incarnation {incarnation} before it had \
                         time to refute a suspicion"
                    );
                    InvariantError::new(message).hosts(&[host, member])
                })
            }
            _ => Ok(()),
        }
    })
}

/// Whether a timeout can have expired on some host within `elapsed` of real time. Any host may have
/// declared the death, by its own clock. That clock may run fast, and 10 % are allowed on top.
fn may_have_expired(timeout: Duration, elapsed: Duration, world: &View<'_, Swim>) -> bool {
    let has_passed = |span: Duration| span * 9 / 10 <= elapsed;
    has_passed(timeout)
        || world.all_nodes().any(|(host, _)| has_passed(world.real_span(host, timeout)))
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
    let has_helpers = |node: &Swim| node.members.live_count() > 2;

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

/// Section 4.2: each suspicion is resolved by its deadline. The time during which a host is paused
/// does not count.
pub(super) fn suspicion_ends(params: SwimParams) -> Box<dyn Invariant<Swim>> {
    let period = params.period.duration();
    let mut hosts: HostMap<OpenSuspicions> = HostMap::default();
    let watches = Watch::DELIVERED | Watch::HANDLED | Watch::BOOTED;
    let about = "a suspect is found alive or declared dead in time";
    invariant::<Swim>("suspicion-ends", about, watches, move |seen, world| {
        match *seen {
            Observation::Booted { host, .. } => {
                hosts.remove(host);
            }
            Observation::Delivered { host, item } if is_own_leave(host, item) => {
                hosts.remove(host);
            }
            Observation::Delivered { host, item } => {
                let open = hosts.get_or_insert_with(host, OpenSuspicions::default);
                open.deadlines.retain(|deadline| deadline.member != item.member);
                if item.status == MemberStatus::Suspect {
                    // Allow two extra periods for slow hosts.
                    let shortest = params.shortest_suspicion(world.host_count());
                    let allowed = shortest * params.suspicion_factor() + period * 2;
                    open.last_step = world.monotonic_clock(host);
                    let at = open.running_time + allowed;
                    open.deadlines.insert(Deadline { at, member: item.member });
                }
            }
            Observation::Handled { host, node } => {
                let Some(open) = hosts.get_mut(host) else { return Ok(()) };
                let Some(&Deadline { at, member }) = open.deadlines.first() else { return Ok(()) };

                // A running host takes a step in every period. A longer gap was a pause.
                let now = world.monotonic_clock(host);
                open.running_time += now.saturating_sub(open.last_step).min(period);
                open.last_step = now;
                if at < open.running_time && !node.has_left {
                    let message = format!("{host} still suspects {member} after the timeout");
                    return violation(InvariantError::new(message).hosts(&[host, member]));
                }
            }
            _ => {}
        }
        Ok(())
    })
}

/// The unresolved suspicions of one host.
#[derive(Debug, Default)]
struct OpenSuspicions {
    /// The host's monotonic clock at its last step.
    last_step: Duration,
    /// The time for which the host has had suspicions, without pauses.
    running_time: Duration,
    /// The deadlines, measured in `running_time`.
    deadlines: VecSet<Deadline>,
}
