//! The patterns whose faults begin at times that the seed chooses.

use seedbed_sim::Rng;

use super::{CRASH_MODELS, FaultDraft, host_list, percent, random_faults, targets, up_to};
use crate::format::generate::draw_between;
use crate::format::{
    ClockStep, Crash, CrashLoss, Delay, Direction, DiskSlow, DiskStuck, Duplicate, Every,
    FaultSpec, Loss, Nanos, Partition, Pause, RandomFaults, RandomKind, Reorder, RollingRestart,
    Selector, SignedNanos, Targets, Throttle,
};
use crate::generate::hardware::{bandwidth_for, with_any_sign};
use crate::generate::pace::{LongPeriod, Pace};
use crate::generate::{Draft, chance, pick};

/// In nanoseconds.
const YEAR: u64 = 365 * 24 * 60 * 60 * 1_000_000_000;

pub(super) fn storm(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    let thinning = pick(rng, &[1, 1, 2]);
    limits.random(rng, thinning).map(FaultSpec::Random).into_iter().collect()
}

/// Faults of few kinds that hit the same host, or the same selector, again and again.
pub(super) fn aimed_storm(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    let select = Some(limits.any_target(rng));
    limits.random(rng, 4).map(|storm| RandomFaults { select, ..storm }.into()).into_iter().collect()
}

/// Faults that hit only followers, so that one leader sees them fall behind and return many times.
pub(super) fn follower_storm(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    let select = Some(targets("follower"));
    limits.random(rng, 2).map(|storm| RandomFaults { select, ..storm }.into()).into_iter().collect()
}

/// Restarts that are faster than any timeout. In a burst, a crash follows right after a restart.
pub(super) fn quick_restarts(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    if !limits.allows(RandomKind::Crash) {
        return Vec::new();
    }
    let Pace { shortest, faults_from, heal_at, .. } = limits.pace;
    let is_burst = chance(rng, 1, 3);
    let from = if is_burst { limits.any_time(rng).0 } else { faults_from };
    let until = if is_burst { (from + 2 * shortest).min(heal_at) } else { heal_at };
    let times = if is_burst { rng.range(2..7) } else { draw_between(rng, 5, 60) };
    let longest = draw_between(rng, shortest / 20, shortest);
    let mut random = random_faults(vec![RandomKind::Crash], from..until, times, longest, rng);
    if is_burst || chance(rng, 1, 3) {
        random.select = Some(limits.any_target(rng));
    }
    vec![random.into()]
}

/// Crashes of most or all hosts at once.
pub(super) fn outage(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    if !limits.survives_outage {
        return Vec::new();
    }
    let crash = |_| {
        FaultSpec::Crash(Crash {
            at: Some(limits.any_time(rng)),
            select: Targets(vec![pick(rng, &[Selector::All, Selector::Majority])]),
            lose: pick(rng, &CRASH_MODELS),
            duration: Some(Nanos(limits.near_scale(rng))),
            ..Crash::default()
        })
    };
    (0..3).map(crash).collect()
}

/// A host comes back with an empty disk.
pub(super) fn blank_disks(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    let Draft { hosts, roles, .. } = limits.draft;
    let replaceable =
        hosts.iter().zip(roles).filter(|(_, role)| limits.tolerance.can_replace(role));
    let replaceable = Vec::from_iter(replaceable.map(|(host, _)| host.as_str()));
    if replaceable.is_empty() || !limits.allows(RandomKind::Crash) {
        return Vec::new();
    }
    let select = if limits.tolerance.amnesia {
        Targets(vec![Selector::Random])
    } else {
        targets(pick(rng, &replaceable))
    };
    vec![FaultSpec::Crash(Crash {
        at: Some(limits.any_time(rng)),
        select,
        lose: CrashLoss::Everything,
        duration: Some(Nanos(limits.near_scale(rng))),
        ..Crash::default()
    })]
}

/// A host restarts right after bit rot, because many protocols read their files only at boot.
pub(super) fn damaged_restart(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    if !limits.allows(RandomKind::BitRot) || !limits.allows(RandomKind::Crash) {
        return Vec::new();
    }
    let (at, host) = (limits.any_time(rng), pick(rng, &limits.draft.hosts));
    let down = limits.pace.shortest;
    // Unlike an explicit crash, a random one stays within the tolerance.
    let fault = |kind: RandomKind, at: Nanos, lasts: u64| {
        FaultSpec::Random(RandomFaults {
            from: at,
            until: Nanos(at.0 + 1),
            select: Some(targets(&host)),
            kinds: vec![kind],
            times: (1, 1),
            duration: (Nanos(lasts), Nanos(lasts)),
            ..RandomFaults::default()
        })
    };
    let damaged = 2 * down + limits.near_scale(rng);
    let mut faults = vec![fault(RandomKind::BitRot, at, damaged)];
    // Further crashes interrupt the repair, and the next recovery meets what that has left.
    let mut crash_at = at.0;
    for _ in 0..rng.range(1..5) {
        if crash_at < limits.pace.heal_at {
            faults.push(fault(RandomKind::Crash, Nanos(crash_at), down));
        }
        crash_at += down + draw_between(rng, down / 100, down);
    }
    faults
}

/// Graceful restarts of all hosts in turn. Most hosts have their turn before the heal.
pub(super) fn rolling_restart(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    if !limits.has_rolling_restart {
        return Vec::new();
    }
    let at = limits.any_time(rng).min(limits.any_time(rng));
    let mut hosts = limits.draft.hosts.clone();
    rng.shuffle(&mut hosts);
    let turn = ((limits.pace.heal_at - at.0) / hosts.len() as u64).max(1);
    vec![FaultSpec::RollingRestart(RollingRestart {
        at: Some(at),
        select: host_list(&hosts),
        params: limits.draft.other_options.clone(),
        down: Nanos(limits.near_scale(rng).min(turn)),
        gap: Nanos(limits.near_scale(rng).min(turn)),
        ..RollingRestart::default()
    })]
}

/// Latencies that come close to the protocol's timeouts, or exceed them.
pub(super) fn slow_network(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    if !limits.allows(RandomKind::Delay) {
        return Vec::new();
    }
    let longest = draw_between(rng, limits.pace.scale / 10, 2 * limits.pace.scale).max(1);
    let delay = Delay { by: up_to(longest), ..Delay::default() };
    vec![limits.for_a_period(delay.into(), rng)]
}

pub(super) fn lossy_network(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    if !limits.allows(RandomKind::Loss) {
        return Vec::new();
    }
    let loss = Loss { chance: percent(draw_between(rng, 5, 40)), ..Loss::default() };
    vec![limits.for_a_period(loss.into(), rng)]
}

/// Single messages arrive after a restart or an election. Some are copies of messages that came in
/// time, because `reorder` holds back only one of the two.
pub(super) fn late_copies(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    if !limits.allows(RandomKind::Reorder) {
        return Vec::new();
    }
    let at = Nanos(limits.pace.faults_from);
    // All of them arrive before the heal. A later write could fall between two final reads.
    let span = limits.pace.heal_at - at.0;
    let longest = draw_between(rng, limits.pace.scale.min(span / 2), span / 2);
    let mut faults = vec![FaultSpec::Reorder(Reorder {
        at: Some(at),
        duration: Some(Nanos((span - longest).max(1))),
        chance: percent(draw_between(rng, 3, 30)),
        by: Some(up_to(longest)),
        ..Reorder::default()
    })];
    if limits.allows(RandomKind::Duplicate) && chance(rng, 2, 3) {
        let chance = percent(draw_between(rng, 20, 80));
        faults.push(Duplicate { at: Some(at), chance, ..Duplicate::default() }.into());
    }
    faults
}

/// Delays or loses the messages of one kind, or those in one direction.
pub(super) fn some_messages(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    let fault = if chance(rng, 2, 3) && limits.allows(RandomKind::Delay) {
        Delay { by: up_to(limits.near_scale(rng)), ..Delay::default() }.into()
    } else if limits.allows(RandomKind::Loss) {
        Loss { chance: percent(draw_between(rng, 30, 100)), ..Loss::default() }.into()
    } else {
        return Vec::new();
    };
    let mut fault = limits.for_a_period(fault, rng);
    if let FaultSpec::Delay(Delay { kinds, from, to, .. })
    | FaultSpec::Loss(Loss { kinds, from, to, .. }) = &mut fault
    {
        let kind = rng.pick(&limits.draft.generator.words.kinds).filter(|_| chance(rng, 2, 3));
        *kinds = kind.map(|kind| vec![kind.clone()]);
        if kind.is_none() || chance(rng, 1, 3) {
            let end = if pick(rng, &[true, false]) { from } else { to };
            *end = Some(limits.any_target(rng));
        }
    }
    vec![fault]
}

/// Syncs that take longer than a round trip, so that crashes and messages overtake them.
pub(super) fn slow_disks(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    if !limits.allows(RandomKind::DiskSlow) {
        return Vec::new();
    }
    let by = draw_between(rng, limits.pace.shortest / 5, 2 * limits.pace.scale).max(1);
    let select = Targets(vec![pick(rng, &[Selector::All, Selector::Random])]);
    let slow = DiskSlow { select, by: Some(Nanos(by)), ..DiskSlow::default() };
    vec![limits.for_a_period(slow.into(), rng)]
}

/// One value takes up to a period, so that heartbeats wait behind batches and snapshots.
pub(super) fn thin_links(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    if !limits.allows(RandomKind::Bandwidth) {
        return Vec::new();
    }
    let time = draw_between(rng, limits.pace.shortest / 10, 2 * limits.pace.shortest);
    let all = Targets(vec![Selector::All]);
    let to = if chance(rng, 1, 2) { all.clone() } else { limits.any_target(rng) };
    let rate = bandwidth_for(limits.value_bytes, time);
    let throttle = Throttle { rate, from: Some(all), to: Some(to), ..Throttle::default() };
    vec![limits.for_a_period(throttle.into(), rng)]
}

/// Wall clocks jump by about a timeout, or by up to a year. A storm's steps are at most 16 s.
pub(super) fn clock_steps(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    if !limits.allows(RandomKind::ClockStep) {
        return Vec::new();
    }
    let mut faults = Vec::new();
    for _ in 0..rng.range(1..7) {
        let is_far = chance(rng, 1, 2);
        let by = if is_far {
            draw_between(rng, limits.pace.bound, YEAR)
        } else {
            limits.near_scale(rng)
        };
        faults.push(FaultSpec::ClockStep(ClockStep {
            at: Some(limits.any_time(rng)),
            select: limits.any_target(rng),
            by: SignedNanos(with_any_sign(by, rng)),
            ..ClockStep::default()
        }));
    }
    faults
}

/// Wall clocks jump all the time. That masks no other fault, and meets each of them.
pub(super) fn restless_clocks(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    if !limits.allows(RandomKind::ClockStep) {
        return Vec::new();
    }
    let Pace { bound, faults_from, heal_at, .. } = limits.pace;
    let period = Nanos((heal_at / draw_between(rng, 15, 40)).max(1));
    vec![FaultSpec::ClockStep(ClockStep {
        every: Some(Every { period, from: Some(Nanos(faults_from)), until: None, times: None }),
        select: Targets(vec![pick(rng, &[Selector::Majority, Selector::All])]),
        by: SignedNanos(with_any_sign(draw_between(rng, bound / 10, bound), rng)),
        ..ClockStep::default()
    })]
}

/// The leader's disk hangs for a large part of the run. A leader waits several timeouts for its
/// disk, and the faults of a storm seldom last that long.
pub(super) fn hung_disk(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    if !limits.allows(RandomKind::DiskStuck) || !limits.draft.has_selector("leader") {
        return Vec::new();
    }
    let at = limits.any_time(rng).min(limits.any_time(rng));
    let remaining = limits.pace.heal_at - at.0;
    let length = Nanos(draw_between(rng, remaining / 2, remaining).max(1));
    let (at, duration) = (Some(at), Some(length));
    vec![DiskStuck { at, duration, select: targets("leader"), ..DiskStuck::default() }.into()]
}

/// A host sleeps while the others move on, and is still cut off when it wakes up. It then acts on
/// old leases and caches.
pub(super) fn frozen_host(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    if !limits.allows(RandomKind::Pause) || !limits.allows(RandomKind::Partition) {
        return Vec::new();
    }
    let Pace { scale, heal_at, .. } = limits.pace;
    let mut faults = Vec::new();
    for _ in 0..2 {
        let (at, host) = (limits.any_time(rng), pick(rng, &limits.draft.hosts));
        let asleep = draw_between(rng, scale, 8 * scale).min(heal_at / 3).max(1);
        let cut_off = asleep + limits.near_scale(rng);
        faults.push(FaultSpec::Pause(Pause {
            at: Some(at),
            select: targets(&host),
            duration: Some(Nanos(asleep)),
            ..Pause::default()
        }));
        faults.push(FaultSpec::Partition(Partition {
            at: Some(at),
            isolate: Some(targets(&host)),
            duration: Some(Nanos(cut_off)),
            ..Partition::default()
        }));
    }
    faults
}

/// A host is away until the others have dropped its session, its lease or their tombstones.
pub(super) fn long_outage(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    let Some(LongPeriod { at, duration }) = limits.pace.long_outage else { return Vec::new() };
    let (at, duration, select) = (Some(at), Some(duration), limits.any_target(rng));
    if limits.allows(RandomKind::Partition) && chance(rng, 3, 4) {
        vec![Partition { at, duration, isolate: Some(select), ..Partition::default() }.into()]
    } else if limits.allows(RandomKind::Pause) {
        vec![Pause { at, duration, select, ..Pause::default() }.into()]
    } else {
        Vec::new()
    }
}

/// Faults shortly before a heal that reaches only a core. Outside of it, they last for ever.
pub(super) fn lasting_faults(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    let mut faults = Vec::new();
    let count = if limits.is_core_only { rng.range(1..4) } else { 0 };
    for number in 0..count {
        let target = limits.any_target(rng);
        let others = Targets(vec![pick(rng, &[Selector::Rest, Selector::Rest, Selector::Random])]);
        let at =
            Some(Nanos(limits.pace.heal_at - limits.near_scale(rng))).max(limits.last_quiet_period);
        let mut choices: Vec<FaultSpec> = Vec::new();
        // A second crash could exceed the tolerance.
        if limits.allows(RandomKind::Crash) && number == 0 {
            choices.push(Crash { at, select: target.clone(), ..Crash::default() }.into());
        }
        if limits.allows(RandomKind::DiskStuck) {
            choices.push(DiskStuck { at, select: target.clone(), ..DiskStuck::default() }.into());
        }
        if limits.allows(RandomKind::Partition) {
            let isolate = Some(target.clone());
            choices.push(Partition { at, isolate, ..Partition::default() }.into());
            for (from, to) in [(&target, &others), (&others, &target)] {
                let one_way = Some(Direction { from: from.clone(), to: to.clone() });
                choices.push(Partition { at, one_way, ..Partition::default() }.into());
            }
        }
        faults.extend(rng.pick(&choices).cloned());
    }
    faults
}
