//! Generates the faults of a scenario.
//!
//! Each seed uses only some kinds of faults, and only some of the patterns below. With all of them
//! at once, frequent faults would mask the rare combinations (Groce et al., *Swarm testing*, ISSTA
//! 2012). A seed mixes about seven patterns.

mod coincidence;
mod quiet;
mod timed;
mod triggered;

use std::ops::Range;

use seedbed_interface::Tolerance;
use seedbed_sim::Rng;
use serde_json::Value;

use super::pace::Pace;
use super::scope::FaultScope;
use super::{Draft, GivenFields, chance, pick};
use crate::format::generate::draw_between;
use crate::format::{
    CrashLoss, CrashMoment, FaultKind, FaultSpec, Join, Latency, Nanos, Probability, QuietPeriod,
    RandomFaults, RandomKind, Selector, Targets,
};

/// The value of `optional`. A sweep counts the faults that took effect, over all seeds.
const OPTIONAL: &str = "generated";

/// The values of `lose` that keep all synced data.
const CRASH_MODELS: [CrashLoss; 4] =
    [CrashLoss::Torn, CrashLoss::Nothing, CrashLoss::Reorder, CrashLoss::Strict];

/// A pattern of faults: its name, its chance in 24, and the function that generates it.
type FaultPattern = (&'static str, u64, fn(&FaultDraft<'_>, &mut Rng) -> Vec<FaultSpec>);

const PATTERNS: [FaultPattern; 24] = [
    ("storm", 22, timed::storm),
    ("aimed storm", 8, timed::aimed_storm),
    ("quick restarts", 8, timed::quick_restarts),
    ("outage", 4, timed::outage),
    ("blank disks", 4, timed::blank_disks),
    ("rolling restart", 24, timed::rolling_restart),
    ("slow network", 8, timed::slow_network),
    ("lossy network", 6, timed::lossy_network),
    ("late copies", 8, timed::late_copies),
    ("some messages", 8, timed::some_messages),
    ("slow disks", 6, timed::slow_disks),
    ("thin links", 4, timed::thin_links),
    ("clock steps", 6, timed::clock_steps),
    ("restless clocks", 6, timed::restless_clocks),
    ("hung disk", 2, timed::hung_disk),
    ("frozen host", 6, timed::frozen_host),
    ("triggered restarts", 10, triggered::restarts),
    ("triggered failovers", 8, triggered::failovers),
    ("triggered links", 6, triggered::links),
    ("triggered outage", 4, triggered::outage),
    ("damaged restart", 4, timed::damaged_restart),
    ("long outage", 24, timed::long_outage),
    ("coincidence", 8, coincidence::coincidence),
    ("lasting", 24, timed::lasting_faults),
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
    /// The start of the last quiet period. No earlier fault outlasts it.
    last_quiet_period: Option<Nanos>,
    /// The size of the largest values that clients send.
    value_bytes: u64,
}

impl Draft<'_> {
    /// The value of `faults`. Each spare host joins at some time.
    pub(super) fn faults(
        &self,
        scope: &FaultScope,
        given: &GivenFields,
        quiet_periods: &[QuietPeriod],
        value_bytes: u64,
    ) -> Value {
        let tolerance = self.contract.tolerance;
        let mut kinds: Vec<RandomKind> = weighted_kinds().map(|(kind, _)| kind).collect();
        kinds.retain(|kind| scope.allows(*kind));
        if given.is_stream || !self.can_duplicate() {
            kinds.retain(|kind| *kind != RandomKind::Duplicate);
        }
        // A protocol without disks loses its state if all hosts are down at once.
        let survives_any_crashes = self.contract.recovers_from_any_crashes();
        let of_larger_cluster = self.params.contract(self.hosts.len() + 2).tolerance;
        let survives_outage = !tolerance.amnesia
            && !tolerance.lacks_recovery
            && (tolerance.crashes > 0 || of_larger_cluster.crashes > 0)
            && survives_any_crashes
            && !scope.omits(RandomKind::Crash);
        let has_rolling_restart =
            (survives_outage || kinds.contains(&RandomKind::Crash)) && self.has_rolling_restart();
        // A rolling restart does not wait for crashed hosts, so both could exceed the tolerance.
        if has_rolling_restart && !survives_outage {
            kinds.retain(|kind| !FaultKind::from(*kind).traits().may_crash_host);
        }
        let limits = FaultDraft {
            draft: self,
            pace: self.pace,
            tolerance,
            kinds,
            survives_outage,
            has_rolling_restart,
            is_core_only: scope.is_core_only,
            last_quiet_period: quiet_periods.last().map(|period| period.at),
            value_bytes,
        };

        let mut faults = Vec::new();
        for (name, pattern) in limits.choose_patterns() {
            let parts = pattern.into_iter().flat_map(|fault| quiet::split_at(quiet_periods, fault));
            faults.extend(named(name, parts.collect()));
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
        faults.extend(named("join", (1..=given.spare).map(join).collect()));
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
}

/// Each kind that a storm may have, with its chances in 12.
fn weighted_kinds() -> impl Iterator<Item = (RandomKind, u64)> {
    let traits = FaultKind::ALL.iter().map(|kind| kind.traits()).filter(|traits| traits.weight > 0);
    let mut kinds: Vec<_> =
        traits.filter_map(|traits| Some((traits.random?, traits.weight))).collect();
    kinds.sort_unstable();
    kinds.into_iter()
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
    /// The faults of each pattern that the seed uses.
    ///
    /// Among seven patterns, one soon ends a leader's term, so a path that is rare within one term
    /// hardly ever runs. One seed in ten therefore keeps a single pattern, or spares the leader.
    fn choose_patterns(&self) -> Vec<(&'static str, Vec<FaultSpec>)> {
        let mut chosen = Vec::new();
        for (name, cases, generate) in PATTERNS {
            let mut rng = self.draft.streams.open(name);
            if chance(&mut rng, cases, 24) {
                chosen.push((name, generate(self, &mut rng)));
            }
        }
        chosen.retain(|(_, faults)| !faults.is_empty());

        let mut rng = self.draft.streams.open("lone pattern");
        // A heal of only a core has nothing to test without its lasting faults.
        if self.is_core_only || !chance(&mut rng, 1, 10) {
            return chosen;
        }
        if self.draft.has_selector("follower")
            && self.draft.hosts.len() >= 3
            && chance(&mut rng, 2, 3)
        {
            let late_copies = chosen.into_iter().filter(|(name, _)| *name == "late copies");
            return late_copies
                .chain([("follower storm", timed::follower_storm(self, &mut rng))])
                .collect();
        }
        Vec::from_iter(rng.pick(&chosen).cloned())
    }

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
            _ => targets(self.any_host(rng)),
        }
    }

    /// Each role is equally likely, so a single coordinator is hit as often as all workers.
    fn any_host(&self, rng: &mut Rng) -> &str {
        let Draft { hosts, roles, .. } = self.draft;
        let mut distinct = Vec::from_iter(roles);
        distinct.dedup();
        let role = pick(rng, &distinct);
        let candidates = hosts.iter().zip(roles).filter(|(_, own)| *own == role);
        pick(rng, &Vec::from_iter(candidates)).0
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
        moments: has_crashes.then(|| some_of(rng, &[M::Write, M::Disk, M::Send, M::Handler])),
        ..RandomFaults::default()
    }
}

/// At least one of the items.
fn some_of<T: Copy + PartialEq>(rng: &mut Rng, items: &[T]) -> Vec<T> {
    let certain = pick(rng, items);
    items.iter().copied().filter(|item| chance(rng, 1, 2) || *item == certain).collect()
}
