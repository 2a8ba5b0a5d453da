//! The invariants of SWIM, in addition to those of the membership service.

use std::time::Duration;

use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, NodeId, Observation, VecMap, VecSet, Watch, ensure,
    invariant, violation,
};

use super::members::Claim;
use super::message::{Body, SwimMessage, Update};
use super::node::Swim;
use super::params::SwimParams;
use seedbed_common::parts::host_map::HostMap;
use seedbed_common::parts::logarithm;
use seedbed_common::services::membership::{MemberStatus, MemberUpdate, no_resurrection};

pub(super) fn all(params: &SwimParams) -> Vec<Box<dyn Invariant<Swim>>> {
    let retransmit = params.retransmit.get().into();
    let mut all = vec![own_word(), evidence_kept(), no_resurrection(), news_ends(retransmit)];
    if let Some(patience) = params.suspicion {
        let period = params.period.duration();
        // Allow two extra periods for slow hosts.
        let times = params.lifeguard.suspicion.map_or(1, |beta| beta.get());
        let longest = move |hosts| patience.time(period, hosts) * times + period * 2;
        all.push(verdict_after_suspicion(patience.time(period, 1)));
        all.push(suspicion_ends(period, longest));
        if params.helpers > 0 {
            all.push(accusation_after_help());
        }
    }
    all
}

/// All claims in a message, including those about its sender and receiver.
fn updates<'a>(
    message: &'a SwimMessage,
    from: NodeId,
    to: NodeId,
) -> impl Iterator<Item = Update> + 'a {
    let own = Update { member: from, claim: Claim::alive(message.incarnation), by: from };
    let of_you = message.about_you.map(|claim| Update { member: to, claim, by: from });
    let table = match &message.body {
        Body::Compare { table, .. } => table.as_slice(),
        _ => &[],
    };
    [own].into_iter().chain(of_you).chain(message.news.iter().chain(table).copied())
}

/// Checks that only a member itself raises its incarnation or announces its leave (section 4.2).
///
/// Observes outgoing messages.
fn own_word() -> Box<dyn Invariant<Swim>> {
    // These maps hold the highest incarnation in which each member announced that it is alive or
    // that it has left.
    let mut alive: HostMap<u32> = HostMap::default();
    let mut left: HostMap<u32> = HostMap::default();
    let about = "only a member itself raises its incarnation or announces its leave";
    invariant::<Swim>("own-word", about, Watch::SENT, move |seen, _| {
        let Observation::Sent { from, to, message } = *seen else { return Ok(()) };
        for Update { member, claim, .. } in updates(message, from, to) {
            let (incarnation, leaves) = (claim.incarnation, claim.status == MemberStatus::Left);
            if member == from {
                let said = if leaves { &mut left } else { &mut alive };
                let greatest = said.get_or_insert_with(member, u32::default);
                *greatest = incarnation.max(*greatest);
                continue;
            }
            ensure(incarnation <= alive.get(member).copied().unwrap_or_default(), || {
                let message = format!(
                    "{from} reports incarnation {incarnation} of {member}, which {member} never \
                     announced"
                );
                InvariantError::new(message).hosts(&[from, member])
            })?;
            ensure(!leaves || left.get(member).is_some_and(|left| *left >= incarnation), || {
                let message = format!(
                    "{from} reports that {member} left in incarnation {incarnation}, which \
                     {member} never announced"
                );
                InvariantError::new(message).hosts(&[from, member])
            })?;
        }
        Ok(())
    })
}

/// Checks that a host keeps the strongest claim that it has received about each member (section
/// 4.2; al8n/memberlist#197). Claims in a full member list do not count, because a death in such a
/// list only starts a suspicion.
///
/// Observes incoming messages, and the receiver's member list after it handles them.
fn evidence_kept() -> Box<dyn Invariant<Swim>> {
    let mut evidence = Evidence::default();
    let watches = Watch::RECEIVED | Watch::HANDLED | Watch::BOOTED | Watch::DELIVERED;
    let about = "a host keeps the strongest claim that it has received about each member";
    invariant::<Swim>("evidence-kept", about, watches, move |seen, world| {
        match *seen {
            Observation::Booted { host, .. } => {
                evidence.heard.remove(host);
            }
            // A host that leaves and rejoins starts with empty state.
            Observation::Delivered { host, item }
                if item.member == host && item.status == MemberStatus::Left =>
            {
                evidence.heard.remove(host);
            }
            Observation::Delivered { host, item } if item.status == MemberStatus::Forgotten => {
                evidence.heard_by(host).remove(item.member);
            }
            // A host that has left ignores messages.
            Observation::Received { from, to, message }
                if world.node(to).is_some_and(|node| !node.is_gone) =>
            {
                evidence.on_update(to, from, Claim::alive(message.incarnation));
                for Update { member, claim, .. } in &message.news {
                    evidence.on_update(to, *member, *claim);
                }
            }
            Observation::Handled { host, node } if !evidence.spoken_of.is_empty() => {
                return evidence.judge(host, node);
            }
            _ => {}
        }
        Ok(())
    })
}

/// The claims about members that each host has received.
#[derive(Default)]
struct Evidence {
    /// The members mentioned in the current message.
    spoken_of: Vec<NodeId>,
    /// The strongest claim, indexed by receiving host and then by member.
    heard: HostMap<HostMap<Claim>>,
}

impl Evidence {
    fn heard_by(&mut self, host: NodeId) -> &mut HostMap<Claim> {
        self.heard.get_or_insert_with(host, HostMap::default)
    }

    fn on_update(&mut self, host: NodeId, member: NodeId, claim: Claim) {
        if member == host {
            return;
        }
        self.spoken_of.push(member);
        // Alive in incarnation 0 is the weakest claim and needs no entry.
        if claim != Claim::alive(0) {
            let strongest = self.heard_by(host).get_or_insert_with(member, || claim);
            *strongest = claim.max(*strongest);
        }
    }

    fn judge(&mut self, host: NodeId, node: &Swim) -> InvariantResult {
        for member in std::mem::take(&mut self.spoken_of) {
            let Some(claim) = self.heard.get(host).and_then(|heard| heard.get(member)) else {
                continue;
            };
            let known = node.table.get(member);
            ensure(known.is_some_and(|known| known >= *claim), || {
                let known = known.map_or("unknown".to_owned(), |known| known.to_string());
                let message =
                    format!("{host} was told that {member} is {claim}, but lists it as {known}");
                InvariantError::new(message).hosts(&[host, member])
            })?;
        }
        Ok(())
    }
}

/// Checks that each host sends an update a limited number of times (section 4.1), so that gossip
/// stops in a stable group (hashicorp/serf#606).
///
/// Observes outgoing messages.
fn news_ends(retransmit: u64) -> Box<dyn Invariant<Swim>> {
    // For each sender and member: the claim, its origin, and the number of transmissions.
    let mut told: HostMap<HostMap<(Claim, NodeId, u64)>> = HostMap::default();
    let watches = Watch::SENT | Watch::BOOTED | Watch::DELIVERED;
    let about = "a host gossips each update a limited number of times";
    invariant::<Swim>("news-ends", about, watches, move |seen, world| {
        match *seen {
            Observation::Sent { from, message, .. } => {
                let most = retransmit * logarithm::rounds(world.host_count());
                for Update { member, claim, by } in message.news.iter().copied() {
                    let told = told.get_or_insert_with(from, HostMap::default);
                    let told = told.get_or_insert_with(member, || (claim, by, 0));
                    if (told.0, told.1) != (claim, by) {
                        *told = (claim, by, 0);
                    }
                    told.2 += 1;
                    ensure(told.2 <= most, || {
                        let message = format!(
                            "{from} has gossiped {} times that {member} is {claim}",
                            told.2
                        );
                        InvariantError::new(message).hosts(&[from, member])
                    })?;
                }
            }
            Observation::Booted { host, .. } => {
                told.remove(host);
            }
            Observation::Delivered { host, item: &MemberUpdate { member, status, .. } } => {
                match status {
                    // A member that rejoins starts with empty state.
                    MemberStatus::Alive if member == host => {
                        told.remove(host);
                    }
                    // A host that has forgotten a member may hear of it again.
                    MemberStatus::Forgotten => {
                        told.get_or_insert_with(host, HostMap::default).remove(member);
                    }
                    _ => {}
                }
            }
            _ => {}
        }
        Ok(())
    })
}

/// Checks that a member is suspected before it is declared dead in the same incarnation (section
/// 4.2; daos-stack/daos#18635). `least` is the minimum duration of the suspicion.
///
/// Observes the membership changes that hosts deliver.
fn verdict_after_suspicion(least: Duration) -> Box<dyn Invariant<Swim>> {
    // When each incarnation was first suspected, by any host.
    let mut since: VecMap<(NodeId, u64), Duration> = VecMap::new();
    let about = "a member has time to refute a suspicion before it is declared dead";
    invariant::<Swim>("verdict-after-suspicion", about, Watch::DELIVERED, move |seen, world| {
        let Observation::Delivered { host, item: &MemberUpdate { member, status, version } } =
            *seen
        else {
            return Ok(());
        };
        let now = Duration::from_nanos(world.now().nanos());
        if status == MemberStatus::Suspect {
            since.entry((member, version)).or_insert(now);
        }
        if status != MemberStatus::Dead {
            return Ok(());
        }
        // The declaring host uses its own clock, which may run fast.
        let is_enough = |since: Duration| {
            let real = |host| world.real_span(host, least) * 9 / 10;
            since + least * 9 / 10 <= now
                || world.all_nodes().any(|(host, _)| since + real(host) <= now)
        };
        ensure(since.get(&(member, version)).is_some_and(|since| is_enough(*since)), || {
            let message = format!(
                "{member} was declared dead in incarnation {version} before it had time to \
                 refute a suspicion"
            );
            InvariantError::new(message).hosts(&[host, member])
        })
    })
}

/// Checks that a host starts a suspicion only after an indirect probe (section 3.1;
/// daos-stack/daos#10435).
///
/// Observes membership changes and outgoing ping requests.
fn accusation_after_help() -> Box<dyn Invariant<Swim>> {
    // The target of each host's latest indirect probe.
    let mut asked: VecMap<NodeId, NodeId> = VecMap::new();
    // Hosts that had no helper available at some point during their latest probe.
    let mut alone: VecSet<NodeId> = VecSet::new();
    // The suspicions already checked, as (accuser, member, incarnation). A restarted host may learn
    // its own earlier suspicion from a peer, which needs no new probe.
    let mut accused: VecSet<(NodeId, NodeId, u64)> = VecSet::new();
    let watches = Watch::DELIVERED | Watch::SENT | Watch::HANDLED;
    let about = "a member is suspected only after others have tried to reach it";
    invariant::<Swim>("accusation-after-help", about, watches, move |seen, world| {
        match *seen {
            Observation::Sent { from, message: SwimMessage { body, .. }, .. } => {
                let has_others = || world.node(from).is_some_and(|node| node.table.present() > 2);
                match body {
                    Body::PingRequest { target, .. } => {
                        asked.insert(from, *target);
                    }
                    // A ping with sequence number 0 is not a probe.
                    Body::Ping { relay: None, sequence: 1.. } if has_others() => {
                        alone.remove(&from);
                    }
                    _ => {}
                }
            }
            Observation::Handled { host, node } if node.table.present() <= 2 => {
                alone.insert(host);
            }
            Observation::Delivered { host, item } if item.status == MemberStatus::Suspect => {
                let Some(node) = world.node(host) else { return Ok(()) };
                let member = item.member;
                let is_own = node.witness(member) == Some(host);
                if is_own && accused.insert((host, member, item.version)) && !alone.contains(&host)
                {
                    ensure(asked.get(&host) == Some(&member), || {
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

/// Checks that each suspicion is resolved by its deadline (section 4.2).
///
/// Observes membership changes. The time during which a host is paused does not count.
fn suspicion_ends(
    period: Duration,
    longest: impl Fn(usize) -> Duration + 'static,
) -> Box<dyn Invariant<Swim>> {
    let mut hosts: HostMap<Deadlines> = HostMap::default();
    let watches = Watch::DELIVERED | Watch::HANDLED | Watch::BOOTED;
    let about = "a suspect is found alive or declared dead in time";
    invariant::<Swim>("suspicion-ends", about, watches, move |seen, world| {
        match *seen {
            Observation::Booted { host, .. } => {
                hosts.remove(host);
            }
            // A host that leaves and rejoins starts without suspicions.
            Observation::Delivered { host, item }
                if item.member == host && item.status == MemberStatus::Left =>
            {
                hosts.remove(host);
            }
            Observation::Delivered { host, item } => {
                let longest = longest(world.host_count());
                let it = hosts.get_or_insert_with(host, Deadlines::default);
                it.ends.retain(|(_, member)| *member != item.member);
                if item.status == MemberStatus::Suspect {
                    it.last = world.monotonic_clock(host);
                    it.ends.insert((it.awake + longest, item.member));
                }
            }
            Observation::Handled { host, node } => {
                let Some(it) = hosts.get_mut(host).filter(|it| !it.ends.is_empty()) else {
                    return Ok(());
                };
                let now = world.monotonic_clock(host);
                let passed = now.saturating_sub(std::mem::replace(&mut it.last, now));
                it.awake += passed.min(period);
                let late = it.ends.first().filter(|(end, _)| *end < it.awake && !node.is_gone);
                if let Some((_, member)) = late {
                    return violation(
                        InvariantError::new(format!(
                            "{host} still suspects {member} after the timeout"
                        ))
                        .hosts(&[host, *member]),
                    );
                }
            }
            _ => {}
        }
        Ok(())
    })
}

/// The suspicion deadlines of one host.
#[derive(Debug, Default)]
struct Deadlines {
    /// The host's monotonic clock at its last step.
    last: Duration,
    /// The host's running time, without pauses.
    awake: Duration,
    /// The deadline of each suspicion, on the same clock as the field `awake`.
    ends: VecSet<(Duration, NodeId)>,
}
