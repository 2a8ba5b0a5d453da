//! Generates the faults of a scenario.
//!
//! Each seed uses only some kinds of faults, and only some of the patterns below. With all of them
//! at once, frequent faults would mask the rare combinations (Groce et al., *Swarm testing*, ISSTA
//! 2012).

mod triggered;

use std::ops::Range;

use seedbed_interface::{FaultClass, Tolerance};
use seedbed_sim::Rng;
use serde_json::Value;

use super::pace::Pace;
use super::{Draft, chance, pick};
use crate::format::generate::draw_between;
use crate::format::{
    Clog, Crash, CrashLoss, CrashMoment, Delay, Direction, DiskSlow, DiskStuck, Duplicate,
    FaultKind, FaultSpec, Join, Latency, Loss, Nanos, Partition, Pause, Probability, RandomFaults,
    RandomKind, Reorder, RollingRestart, Selector, Targets,
};

/// The value of `optional`. A sweep counts the faults that took effect, over all seeds.
const OPTIONAL: &str = "generated";

/// The values of `lose` that keep all synced data.
const CRASH_MODELS: [CrashLoss; 4] =
    [CrashLoss::Torn, CrashLoss::Nothing, CrashLoss::Reorder, CrashLoss::Strict];

/// A pattern of faults: its name, its chances in 12, and the function that generates it.
type FaultPattern = (&'static str, u64, fn(&FaultDraft<'_>, &mut Rng) -> Vec<FaultSpec>);

const PATTERNS: [FaultPattern; 19] = [
    ("storm", 11, storm),
    ("aimed storm", 4, aimed_storm),
    ("quick restarts", 4, quick_restarts),
    ("outage", 2, outage),
    ("blank disks", 2, blank_disks),
    ("rolling restart", 12, rolling_restart),
    ("slow network", 4, slow_network),
    ("lossy network", 3, lossy_network),
    ("late copies", 4, late_copies),
    ("some messages", 4, some_messages),
    ("slow disks", 3, slow_disks),
    ("hung disk", 1, hung_disk),
    ("frozen host", 3, frozen_host),
    ("triggered restarts", 5, triggered::restarts),
    ("triggered failovers", 4, triggered::failovers),
    ("triggered links", 3, triggered::links),
    ("triggered outage", 2, triggered::outage),
    ("damaged restart", 2, damaged_restart),
    ("lasting", 12, lasting_faults),
];

/// The limits within which the patterns generate.
struct FaultDraft<'a> {
    draft: &'a Draft<'a>,
    pace: Pace,
    tolerance: Tolerance,
    /// The kinds that the protocol tolerates, and that the scenario allows.
    kinds: Vec<RandomKind>,
    /// Whether all hosts may be down at once, at no cost but time.
    survives_outage: bool,
    /// Whether the scenario restarts hosts gracefully.
    has_rolling_restart: bool,
    /// Whether the heal reaches only a core of the hosts.
    is_core_only: bool,
}

impl Draft<'_> {
    /// The value of `faults`. Each of the `spare` hosts joins at some time.
    pub(super) fn faults(&self, without: &[RandomKind], spare: u64, is_stream: bool) -> Value {
        let tolerance = self.contract.tolerance;
        let mut kinds: Vec<RandomKind> = weighted_kinds().map(|(kind, _)| kind).collect();
        kinds.retain(|kind| is_tolerated(*kind, tolerance) && !without.contains(kind));
        if !self.has_clock_faults() {
            let class_of = |kind: &RandomKind| FaultKind::from(*kind).fault_class();
            kinds.retain(|kind| !class_of(kind).is_some_and(FaultClass::is_of_clocks));
        }
        if is_stream || !self.can_duplicate() {
            kinds.retain(|kind| *kind != RandomKind::Duplicate);
        }
        // A protocol without disks loses its state if all hosts are down at once.
        let survives_any_crashes = self.contract.recovers_from_any_crashes();
        let of_larger_cluster = self.params.contract(self.hosts.len() + 2).tolerance;
        let survives_outage = !tolerance.amnesia
            && !tolerance.lacks_recovery
            && (tolerance.crashes > 0 || of_larger_cluster.crashes > 0)
            && survives_any_crashes
            && !without.contains(&RandomKind::Crash);
        let has_rolling_restart = (survives_outage || kinds.contains(&RandomKind::Crash))
            && chance(&mut self.streams.open("graceful stops"), 1, 6);
        // A rolling restart does not wait for crashed hosts, so both could exceed the tolerance.
        if has_rolling_restart && !survives_outage {
            kinds.retain(|kind| !FaultKind::from(*kind).traits().may_crash_host);
        }
        let (pace, is_core_only) = (self.pace, self.is_core_only());
        let limits = FaultDraft {
            draft: self,
            pace,
            tolerance,
            kinds,
            survives_outage,
            has_rolling_restart,
            is_core_only,
        };

        let mut faults = Vec::new();
        for (name, twelfths, generate) in PATTERNS {
            let mut rng = self.streams.open(name);
            if chance(&mut rng, twelfths, 12) {
                faults.extend(named(name, generate(&limits, &mut rng)));
            }
        }
        if !survives_any_crashes && !tolerance.amnesia && tolerance.crashes > 0 {
            self.limit_power_failures(&mut faults, tolerance.crashes);
        }
        let mut rng = self.streams.open("join");
        let last = self.hosts.last().and_then(|name| name[1..].parse().ok()).unwrap_or(0_u64);
        let join = |number| {
            let host = format!("n{}", last + number);
            let at = Some(limits.any_time(&mut rng));
            Join { at, select: targets(&host), ..Join::default() }.into()
        };
        faults.extend(named("join", (1..=spare).map(join).collect()));
        faults.iter().map(FaultSpec::to_json).collect()
    }

    /// Lets only `count` hosts lose power during the whole run. The others have process crashes.
    ///
    /// A protocol that acknowledges unsynced data keeps it in the page caches of several hosts.
    /// Power failures in quick succession lose all copies, although only one host is down at once.
    fn limit_power_failures(&self, faults: &mut [FaultSpec], count: usize) {
        let mut rng = self.streams.open("power failures");
        let mut victims = self.hosts.clone();
        rng.shuffle(&mut victims);
        victims.truncate(count);
        for fault in faults {
            if let FaultSpec::Crash(crash) = fault {
                crash.lose = CrashLoss::Nothing;
            }
            let FaultSpec::Random(random) = fault else { continue };
            let has = |kind| random.kinds.contains(&kind);
            // A host reboots after a failed sync.
            let (has_crash, has_reboot) = (has(RandomKind::Crash), has(RandomKind::FailedSync));
            if has_reboot || (has_crash && chance(&mut rng, 1, 2)) {
                random.select = Some(host_list(&victims));
            } else if has_crash {
                random.lose = Some(vec![CrashLoss::Nothing]);
            }
        }
    }

    /// Faults that hit one follower at a time, and so leave the leader its majority.
    pub(super) fn follower_faults(&self) -> Value {
        let mut rng = self.streams.open("follower faults");
        // The first election has time to end before the first fault.
        let pace = self.pace;
        let length = draw_between(&mut rng, pace.scale / 2, 6 * pace.scale).min(pace.heal_at / 2);
        let select = targets("follower");
        let mut fault: FaultSpec = match rng.below(3) {
            0 => Partition { isolate: Some(select), ..Partition::default() }.into(),
            1 => Pause { select, ..Pause::default() }.into(),
            _ => Clog { select: Some(select), ..Clog::default() }.into(),
        };
        fault.set_time(Nanos(pace.heal_at / 2));
        fault.set_duration(Nanos(length));
        named("follower", vec![fault]).iter().map(FaultSpec::to_json).collect()
    }
}

/// Each kind that a storm may have, with its chances in 12.
fn weighted_kinds() -> impl Iterator<Item = (RandomKind, u64)> {
    let traits = FaultKind::ALL.iter().map(|kind| kind.traits()).filter(|traits| traits.weight > 0);
    let mut kinds: Vec<_> =
        traits.filter_map(|traits| Some((traits.random?, traits.weight))).collect();
    kinds.sort_unstable();
    kinds.into_iter()
}

fn is_tolerated(kind: RandomKind, tolerance: Tolerance) -> bool {
    let kind = FaultKind::from(kind);
    if tolerance.needs_synchrony() && !kind.traits().keeps_synchrony {
        return false;
    }
    let can_crash = tolerance.crashes > 0 && !tolerance.lacks_recovery;
    (can_crash || !kind.traits().may_crash_host)
        && kind.fault_class().is_none_or(|class| tolerance.tolerates(class))
}

/// Gives each fault a name, which also selects its random stream, and makes it optional.
fn named(name: &str, mut faults: Vec<FaultSpec>) -> Vec<FaultSpec> {
    for (number, fault) in (1..).zip(&mut faults) {
        let name = if number == 1 { name.to_owned() } else { format!("{name} {number}") };
        fault.set_name(Some(name));
        fault.set_optional(Some(OPTIONAL));
    }
    faults
}

/// A host, or a selector of the protocol. Validation reports an invalid name.
fn targets(name: &str) -> Targets {
    let unchecked = |_| Selector::Named { name: name.to_owned(), offset: 0 };
    Targets(vec![Selector::parse(name).unwrap_or_else(unchecked)])
}

fn host_list(names: &[String]) -> Targets {
    Targets(names.iter().flat_map(|name| targets(name).0).collect())
}

fn percent(count: u64) -> Probability {
    Probability::from_ratio(count, 100)
}

fn up_to(longest: u64) -> Latency {
    Latency::Uniform(Nanos::ZERO, Nanos(longest))
}

impl FaultDraft<'_> {
    fn allows(&self, kind: RandomKind) -> bool {
        self.kinds.contains(&kind)
    }

    fn any_time(&self, rng: &mut Rng) -> Nanos {
        let Pace { faults_from, heal_at, .. } = self.pace;
        let time = rng.range(faults_from..heal_at);
        Nanos(time - time % (self.pace.shortest / 10).max(1))
    }

    /// Lets a fault last for all or a part of the time until the heal.
    fn for_a_period(&self, mut fault: FaultSpec, rng: &mut Rng) -> FaultSpec {
        if chance(rng, 1, 2) {
            fault.set_time(Nanos(self.pace.faults_from));
        } else {
            let length = draw_between(rng, self.pace.heal_at / 8, self.pace.heal_at / 2).max(1);
            fault.set_time(self.any_time(rng));
            fault.set_duration(Nanos(length));
        }
        fault
    }

    /// A time from a tenth of the scenario's scale to ten times that scale.
    fn near_scale(&self, rng: &mut Rng) -> u64 {
        let most = (10 * self.pace.scale).min(self.pace.heal_at / 2);
        draw_between(rng, (self.pace.scale / 10).min(most), most).max(1)
    }

    /// A host, or a selector of the protocol such as `leader`.
    fn any_target(&self, rng: &mut Rng) -> Targets {
        let selectors = &self.draft.generator.words.selectors;
        match rng.pick(selectors) {
            Some((name, _)) if chance(rng, 2, 3) => targets(name),
            _ => targets(&pick(rng, &self.draft.hosts)),
        }
    }

    /// A `random` fault with some of the kinds, or with the most usual kind.
    fn random(&self, rng: &mut Rng, thinning: u64) -> Option<RandomFaults> {
        let chosen = weighted_kinds().filter(|(_, twelfths)| chance(rng, *twelfths, 12 * thinning));
        let mut kinds: Vec<RandomKind> = chosen.map(|(kind, _)| kind).collect();
        kinds.retain(|kind| self.allows(*kind));
        if kinds.is_empty() {
            kinds.push(*rng.pick(&self.kinds[..self.kinds.len().min(2)])?);
        }
        let longest = draw_between(rng, self.pace.scale, 12 * self.pace.scale);
        let longest = longest.min(self.pace.heal_at / 2).max(1);
        // The faults overlap more or less, but leave some time for progress.
        let most = (2 * self.pace.heal_at / longest).clamp(3, 40);
        let times = draw_between(rng, most / 3, most);
        let period = self.pace.faults_from..self.pace.heal_at;
        Some(random_faults(kinds, period, times, longest, rng))
    }
}

/// A `random` with this number of faults. The seed chooses the crash models, and the moments for
/// which crashes wait.
fn random_faults(
    kinds: Vec<RandomKind>,
    period: Range<u64>,
    times: u64,
    longest: u64,
    rng: &mut Rng,
) -> RandomFaults {
    use CrashMoment as M;
    let has_crashes = kinds.contains(&RandomKind::Crash);
    RandomFaults {
        from: Nanos(period.start),
        until: Nanos(period.end),
        kinds,
        times: (times as u32, times as u32),
        duration: (Nanos(longest / 10), Nanos(longest)),
        lose: has_crashes.then(|| some_of(rng, &CRASH_MODELS)),
        moments: has_crashes.then(|| some_of(rng, &[M::Write, M::Disk, M::Send, M::Step])),
        ..RandomFaults::default()
    }
}

/// At least one of the items.
fn some_of<T: Copy + PartialEq>(rng: &mut Rng, items: &[T]) -> Vec<T> {
    let certain = pick(rng, items);
    items.iter().copied().filter(|item| chance(rng, 1, 2) || *item == certain).collect()
}

fn storm(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    let thinning = pick(rng, &[1, 1, 2]);
    limits.random(rng, thinning).map(FaultSpec::Random).into_iter().collect()
}

/// Faults of few kinds that hit the same host, or the same selector, again and again.
fn aimed_storm(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    let select = Some(limits.any_target(rng));
    limits.random(rng, 4).map(|storm| RandomFaults { select, ..storm }.into()).into_iter().collect()
}

/// Restarts that are faster than any timeout. In a burst, a crash follows right after a restart.
fn quick_restarts(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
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
fn outage(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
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
fn blank_disks(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    if !limits.tolerance.amnesia || !limits.allows(RandomKind::Crash) {
        return Vec::new();
    }
    vec![FaultSpec::Crash(Crash {
        at: Some(limits.any_time(rng)),
        select: Targets(vec![Selector::Random]),
        lose: CrashLoss::Everything,
        duration: Some(Nanos(limits.near_scale(rng))),
        ..Crash::default()
    })]
}

/// A host restarts right after bit rot, because many protocols read their files only at boot.
fn damaged_restart(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    if !limits.allows(RandomKind::BitRot) || !limits.allows(RandomKind::Crash) {
        return Vec::new();
    }
    let (at, host) = (limits.any_time(rng), pick(rng, &limits.draft.hosts));
    let down = limits.pace.shortest;
    // Unlike an explicit crash, a random one stays within the tolerance.
    let fault = |kind: RandomKind, lasts: u64| {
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
    vec![fault(RandomKind::BitRot, damaged), fault(RandomKind::Crash, down)]
}

/// Graceful restarts of all hosts in turn. Most hosts have their turn before the heal.
fn rolling_restart(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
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
        down: Nanos(limits.near_scale(rng).min(turn)),
        gap: Nanos(limits.near_scale(rng).min(turn)),
        ..RollingRestart::default()
    })]
}

/// Latencies that come close to the protocol's timeouts, or exceed them.
fn slow_network(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    if !limits.allows(RandomKind::Delay) {
        return Vec::new();
    }
    let longest = draw_between(rng, limits.pace.scale / 10, 2 * limits.pace.scale).max(1);
    let delay = Delay { by: up_to(longest), ..Delay::default() };
    vec![limits.for_a_period(delay.into(), rng)]
}

fn lossy_network(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    if !limits.allows(RandomKind::Loss) {
        return Vec::new();
    }
    let loss = Loss { chance: percent(draw_between(rng, 5, 40)), ..Loss::default() };
    vec![limits.for_a_period(loss.into(), rng)]
}

/// Single messages arrive after a restart or an election. Some are copies of messages that came in
/// time, because `reorder` holds back only one of the two.
fn late_copies(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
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
fn some_messages(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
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
fn slow_disks(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    if !limits.allows(RandomKind::DiskSlow) {
        return Vec::new();
    }
    let by = draw_between(rng, limits.pace.shortest / 5, 2 * limits.pace.scale).max(1);
    let select = Targets(vec![pick(rng, &[Selector::All, Selector::Random])]);
    let slow = DiskSlow { select, by: Some(Nanos(by)), ..DiskSlow::default() };
    vec![limits.for_a_period(slow.into(), rng)]
}

/// The leader's disk hangs for a large part of the run. A leader waits several timeouts for its
/// disk, and the faults of a storm seldom last that long.
fn hung_disk(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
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
fn frozen_host(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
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

/// Faults shortly before a heal that reaches only a core. Outside of it, they last for ever.
fn lasting_faults(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    let mut faults = Vec::new();
    let count = if limits.is_core_only { rng.range(1..3) } else { 0 };
    for number in 0..count {
        let target = limits.any_target(rng);
        let others = Targets(vec![pick(rng, &[Selector::Rest, Selector::Rest, Selector::Random])]);
        let at = Some(Nanos(limits.pace.heal_at - limits.near_scale(rng)));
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
