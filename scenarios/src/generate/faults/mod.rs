//! Generates the faults of a scenario.
//!
//! Each seed uses only some kinds of faults, and only some of the patterns below. With all of them
//! at once, frequent faults would mask the rare combinations (Groce et al., *Swarm testing*, ISSTA
//! 2012).

mod triggered;

use seedbed_interface::{FaultClass, Tolerance};
use seedbed_sim::Rng;
use serde_json::{Value, json};
use strum::EnumCount;

use super::pace::Pace;
use super::{Draft, chance, pick};
use crate::format::generate::draw_between;
use crate::format::{FaultKind, Nanos, RandomKind};

/// The value of `optional`. A sweep counts the faults that took effect, over all seeds.
const OPTIONAL: &str = "generated";

/// The values of `lose` that keep all synced data.
const CRASH_MODELS: [&str; 4] = ["torn", "nothing", "reorder", "strict"];

/// Each kind of fault, with its chances in 12 to be part of a storm. Add a new kind at the end.
/// Any change here changes the generated scenarios, and so their digests.
///
/// A scenario must ask for the kinds of sockets, because many setups assume fixed addresses.
const KINDS: [(RandomKind, u64); RandomKind::COUNT - RandomKind::FOR_SOCKETS.len()] = [
    (RandomKind::Crash, 8),
    (RandomKind::Partition, 8),
    (RandomKind::Pause, 4),
    (RandomKind::Clog, 5),
    (RandomKind::PartialPartition, 3),
    (RandomKind::Loss, 3),
    (RandomKind::Delay, 3),
    (RandomKind::Duplicate, 1),
    (RandomKind::Reorder, 1),
    (RandomKind::SwizzleClog, 2),
    (RandomKind::Bandwidth, 1),
    (RandomKind::Corrupt, 2),
    (RandomKind::Misdirect, 2),
    (RandomKind::Slow, 1),
    (RandomKind::ClockStep, 2),
    (RandomKind::ClockDrift, 1),
    (RandomKind::ClockStrobe, 1),
    (RandomKind::ClockFreeze, 1),
    (RandomKind::DiskSlow, 2),
    (RandomKind::DiskStuck, 2),
    (RandomKind::DiskFull, 1),
    (RandomKind::ReadErrors, 1),
    (RandomKind::WriteErrors, 2),
    (RandomKind::FailedSync, 2),
    (RandomKind::BitRot, 3),
    (RandomKind::LostWrites, 2),
    (RandomKind::TornWrites, 2),
    (RandomKind::MisdirectedWrites, 2),
];

/// A pattern of faults: its name, its chances in 12, and the function that generates it.
type FaultPattern = (&'static str, u64, fn(&FaultDraft<'_>, &mut Rng) -> Vec<Value>);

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
        let mut kinds: Vec<RandomKind> = KINDS.iter().map(|(kind, _)| *kind).collect();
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
            kinds.retain(|kind| !may_crash_host(*kind));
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
            json!({ "join": { "at": limits.any_time(&mut rng), "select": host } })
        };
        faults.extend(named("join", (1..=spare).map(join).collect()));
        Value::from(faults)
    }

    /// Lets only `count` hosts lose power during the whole run. The others have process crashes.
    ///
    /// A protocol that acknowledges unsynced data keeps it in the page caches of several hosts.
    /// Power failures in quick succession lose all copies, although only one host is down at once.
    fn limit_power_failures(&self, faults: &mut [Value], count: usize) {
        let mut rng = self.streams.open("power failures");
        let mut victims = self.hosts.clone();
        rng.shuffle(&mut victims);
        victims.truncate(count);
        for fault in faults {
            if let Some(crash) = fault.get_mut(FaultKind::Crash.key()) {
                crash["lose"] = json!("nothing");
            }
            let Some(random) = fault.get_mut(FaultKind::Random.key()) else { continue };
            let has = |kind: RandomKind| {
                random["kinds"].as_array().is_some_and(|kinds| kinds.contains(&json!(kind)))
            };
            // A host reboots after a failed sync.
            let (has_crash, has_reboot) = (has(RandomKind::Crash), has(RandomKind::FailedSync));
            if has_reboot || (has_crash && chance(&mut rng, 1, 2)) {
                random["select"] = json!(victims);
            } else if has_crash {
                random["lose"] = json!(["nothing"]);
            }
        }
    }

    /// Faults that hit one follower at a time, and so leave the leader its majority.
    pub(super) fn follower_faults(&self) -> Value {
        let mut rng = self.streams.open("follower faults");
        // The first election has time to end before the first fault.
        let pace = self.pace;
        let length = draw_between(&mut rng, pace.scale / 2, 6 * pace.scale).min(pace.heal_at / 2);
        let body = match rng.below(3) {
            0 => json!({ "partition": { "isolate": "follower" } }),
            1 => json!({ "pause": { "select": "follower" } }),
            _ => json!({ "clog": { "select": "follower" } }),
        };
        let at = json!({ "at": Nanos(pace.heal_at / 2), "for": Nanos(length) });
        Value::from(named("follower", vec![with_fields(body, at)]))
    }
}

fn is_tolerated(kind: RandomKind, tolerance: Tolerance) -> bool {
    if tolerance.needs_synchrony() && !FaultKind::from(kind).keeps_synchrony() {
        return false;
    }
    let can_crash = tolerance.crashes > 0 && !tolerance.lacks_recovery;
    let fault_class = FaultKind::from(kind).fault_class();
    (can_crash || !may_crash_host(kind))
        && fault_class.is_none_or(|class| tolerance.tolerates(class))
}

/// Whether a protocol must tolerate crashes to get this kind of fault.
fn may_crash_host(kind: RandomKind) -> bool {
    use RandomKind as K;
    match kind {
        // A host usually crashes when its disk reports an error.
        K::Crash | K::DiskFull | K::ReadErrors | K::WriteErrors | K::FailedSync => true,
        K::NewAddress => true,
        K::Pause
        | K::Slow
        | K::ClockStep
        | K::ClockDrift
        | K::ClockStrobe
        | K::ClockFreeze
        | K::Partition
        | K::PartialPartition
        | K::Clog
        | K::LostWrites
        | K::TornWrites
        | K::MisdirectedWrites
        | K::BitRot
        | K::DiskSlow
        | K::DiskStuck
        | K::SwizzleClog
        | K::Loss
        | K::Duplicate
        | K::Reorder
        | K::Delay
        | K::Corrupt
        | K::Misdirect
        | K::Bandwidth
        | K::DnsErrors
        | K::DnsSlow
        | K::Reset
        | K::PortPartition => false,
    }
}

/// Adds `fields` to the body of a fault.
fn with_fields(mut fault: Value, fields: Value) -> Value {
    let body = fault.as_object_mut().and_then(|fault| fault.values_mut().next());
    if let (Some(Value::Object(body)), Value::Object(fields)) = (body, fields) {
        body.extend(fields);
    }
    fault
}

/// Gives each fault a name, which also selects its random stream, and makes it optional.
fn named(name: &str, faults: Vec<Value>) -> Vec<Value> {
    let name_of = |(number, fault)| {
        let name = if number == 1 { name.to_owned() } else { format!("{name} {number}") };
        with_fields(fault, json!({ "name": name, "optional": OPTIONAL }))
    };
    (1..).zip(faults).map(name_of).collect()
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

    /// `at` and `for` of a fault that lasts for all or a part of the time until the heal.
    fn period(&self, rng: &mut Rng) -> Value {
        if chance(rng, 1, 2) {
            return json!({ "at": Nanos(self.pace.faults_from) });
        }
        let length = draw_between(rng, self.pace.heal_at / 8, self.pace.heal_at / 2).max(1);
        json!({ "at": self.any_time(rng), "for": Nanos(length) })
    }

    /// A time from a tenth of the scenario's scale to ten times that scale.
    fn near_scale(&self, rng: &mut Rng) -> u64 {
        let most = (10 * self.pace.scale).min(self.pace.heal_at / 2);
        draw_between(rng, (self.pace.scale / 10).min(most), most).max(1)
    }

    /// A host, or a selector of the protocol such as `leader`.
    fn any_target(&self, rng: &mut Rng) -> String {
        let selectors = &self.draft.generator.words.selectors;
        match rng.pick(selectors) {
            Some((name, _)) if chance(rng, 2, 3) => (*name).to_owned(),
            _ => pick(rng, &self.draft.hosts),
        }
    }

    /// A `random` fault with some of the kinds, or with the most usual kind.
    fn random(&self, rng: &mut Rng, thinning: u64) -> Option<Value> {
        let chosen = KINDS.iter().filter(|(_, twelfths)| chance(rng, *twelfths, 12 * thinning));
        let mut kinds: Vec<RandomKind> = chosen.map(|(kind, _)| *kind).collect();
        kinds.retain(|kind| self.allows(*kind));
        if kinds.is_empty() {
            kinds.push(*rng.pick(&self.kinds[..self.kinds.len().min(2)])?);
        }
        let longest = draw_between(rng, self.pace.scale, 12 * self.pace.scale);
        let longest = longest.min(self.pace.heal_at / 2).max(1);
        // The faults overlap more or less, but leave some time for progress.
        let most = (2 * self.pace.heal_at / longest).clamp(3, 40);
        let times = draw_between(rng, most / 3, most);
        let mut body = json!({
            "from": Nanos(self.pace.faults_from),
            "until": Nanos(self.pace.heal_at),
            "kinds": kinds,
            "times": [times, times],
            "for": [Nanos(longest / 10), Nanos(longest)],
        });
        if kinds.contains(&RandomKind::Crash) {
            add_crash_options(&mut body, rng);
        }
        Some(json!({ "random": body }))
    }
}

/// Chooses the crash models of a `random` fault, and the moments for which its crashes wait.
fn add_crash_options(body: &mut Value, rng: &mut Rng) {
    body["lose"] = json!(some_of(rng, &CRASH_MODELS));
    body["in"] = json!(some_of(rng, &["write", "disk", "send", "step"]));
}

/// At least one of the items.
fn some_of<T: Copy + PartialEq>(rng: &mut Rng, items: &[T]) -> Vec<T> {
    let certain = pick(rng, items);
    items.iter().copied().filter(|item| chance(rng, 1, 2) || *item == certain).collect()
}

fn storm(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<Value> {
    let thinning = pick(rng, &[1, 1, 2]);
    limits.random(rng, thinning).into_iter().collect()
}

/// Faults of few kinds that hit the same host, or the same selector, again and again.
fn aimed_storm(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<Value> {
    let select = json!({ "select": limits.any_target(rng) });
    limits.random(rng, 4).map(|storm| with_fields(storm, select)).into_iter().collect()
}

/// Restarts that are faster than any timeout. In a burst, a crash follows right after a restart.
fn quick_restarts(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<Value> {
    if !limits.allows(RandomKind::Crash) {
        return Vec::new();
    }
    let Pace { shortest, faults_from, heal_at, .. } = limits.pace;
    let is_burst = chance(rng, 1, 3);
    let from = if is_burst { limits.any_time(rng).0 } else { faults_from };
    let until = if is_burst { (from + 2 * shortest).min(heal_at) } else { heal_at };
    let times = if is_burst { rng.range(2..7) } else { draw_between(rng, 5, 60) };
    let longest = draw_between(rng, shortest / 20, shortest);
    let mut body = json!({
        "from": Nanos(from),
        "until": Nanos(until),
        "kinds": ["crash"],
        "times": [times, times],
        "for": [Nanos(longest / 10), Nanos(longest)],
    });
    add_crash_options(&mut body, rng);
    if is_burst || chance(rng, 1, 3) {
        body["select"] = json!(limits.any_target(rng));
    }
    vec![json!({ "random": body })]
}

/// Crashes of most or all hosts at once.
fn outage(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<Value> {
    if !limits.survives_outage {
        return Vec::new();
    }
    let crash = |_| {
        json!({ "crash": {
            "at": limits.any_time(rng),
            "select": pick(rng, &["all", "majority"]),
            "lose": pick(rng, &CRASH_MODELS),
            "for": Nanos(limits.near_scale(rng)),
        }})
    };
    (0..3).map(crash).collect()
}

/// A host comes back with an empty disk.
fn blank_disks(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<Value> {
    if !limits.tolerance.amnesia || !limits.allows(RandomKind::Crash) {
        return Vec::new();
    }
    vec![json!({ "crash": {
        "at": limits.any_time(rng),
        "select": "random",
        "lose": "everything",
        "for": Nanos(limits.near_scale(rng)),
    }})]
}

/// A host restarts right after bit rot, because many protocols read their files only at boot.
fn damaged_restart(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<Value> {
    if !limits.allows(RandomKind::BitRot) || !limits.allows(RandomKind::Crash) {
        return Vec::new();
    }
    let (at, host) = (limits.any_time(rng), pick(rng, &limits.draft.hosts));
    let down = limits.pace.shortest;
    // Unlike an explicit crash, a random one stays within the tolerance.
    let fault = |kind: RandomKind, lasts: u64| {
        json!({ "random": {
            "from": at,
            "until": Nanos(at.0 + 1),
            "select": host,
            "kinds": [kind],
            "times": [1, 1],
            "for": [Nanos(lasts), Nanos(lasts)],
        }})
    };
    let damaged = 2 * down + limits.near_scale(rng);
    vec![fault(RandomKind::BitRot, damaged), fault(RandomKind::Crash, down)]
}

/// Graceful restarts of all hosts in turn. Most hosts have their turn before the heal.
fn rolling_restart(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<Value> {
    if !limits.has_rolling_restart {
        return Vec::new();
    }
    let at = limits.any_time(rng).min(limits.any_time(rng));
    let mut hosts = limits.draft.hosts.clone();
    rng.shuffle(&mut hosts);
    let turn = ((limits.pace.heal_at - at.0) / hosts.len() as u64).max(1);
    vec![json!({ "rolling_restart": {
        "at": at,
        "select": hosts,
        "down": Nanos(limits.near_scale(rng).min(turn)),
        "gap": Nanos(limits.near_scale(rng).min(turn)),
    }})]
}

/// Latencies that come close to the protocol's timeouts, or exceed them.
fn slow_network(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<Value> {
    if !limits.allows(RandomKind::Delay) {
        return Vec::new();
    }
    let longest = draw_between(rng, limits.pace.scale / 10, 2 * limits.pace.scale).max(1);
    let delay = json!({ "delay": { "by": { "uniform": ["0s", Nanos(longest)] } } });
    vec![with_fields(delay, limits.period(rng))]
}

fn lossy_network(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<Value> {
    if !limits.allows(RandomKind::Loss) {
        return Vec::new();
    }
    let loss = json!({ "loss": { "chance": format!("{}%", draw_between(rng, 5, 40)) } });
    vec![with_fields(loss, limits.period(rng))]
}

/// Single messages arrive after a restart or an election. Some are copies of messages that came in
/// time, because `reorder` holds back only one of the two.
fn late_copies(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<Value> {
    if !limits.allows(RandomKind::Reorder) {
        return Vec::new();
    }
    let at = Nanos(limits.pace.faults_from);
    // All of them arrive before the heal. A later write could fall between two final reads.
    let span = limits.pace.heal_at - at.0;
    let longest = draw_between(rng, limits.pace.scale.min(span / 2), span / 2);
    let mut faults = vec![json!({ "reorder": {
        "at": at,
        "for": Nanos((span - longest).max(1)),
        "chance": format!("{}%", draw_between(rng, 3, 30)),
        "by": { "uniform": ["0s", Nanos(longest)] },
    }})];
    if limits.allows(RandomKind::Duplicate) && chance(rng, 2, 3) {
        let share = format!("{}%", draw_between(rng, 20, 80));
        faults.push(json!({ "duplicate": { "at": at, "chance": share } }));
    }
    faults
}

/// Delays or loses the messages of one kind, or those in one direction.
fn some_messages(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<Value> {
    let fault = if chance(rng, 2, 3) && limits.allows(RandomKind::Delay) {
        json!({ "delay": { "by": { "uniform": ["0s", Nanos(limits.near_scale(rng))] } } })
    } else if limits.allows(RandomKind::Loss) {
        json!({ "loss": { "chance": format!("{}%", draw_between(rng, 30, 100)) } })
    } else {
        return Vec::new();
    };
    let mut traffic = limits.period(rng);
    let kind = rng.pick(&limits.draft.generator.words.kinds).filter(|_| chance(rng, 2, 3));
    if let Some(kind) = kind {
        traffic["kinds"] = json!([kind]);
    }
    if kind.is_none() || chance(rng, 1, 3) {
        let end = pick(rng, &["from", "to"]);
        traffic[end] = json!(limits.any_target(rng));
    }
    vec![with_fields(fault, traffic)]
}

/// Syncs that take longer than a round trip, so that crashes and messages overtake them.
fn slow_disks(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<Value> {
    if !limits.allows(RandomKind::DiskSlow) {
        return Vec::new();
    }
    let by = draw_between(rng, limits.pace.shortest / 5, 2 * limits.pace.scale).max(1);
    let select = pick(rng, &["all", "random"]);
    let slow = json!({ "disk_slow": { "select": select, "by": Nanos(by) } });
    vec![with_fields(slow, limits.period(rng))]
}

/// The leader's disk hangs for a large part of the run. A leader waits several timeouts for its
/// disk, and the faults of a storm seldom last that long.
fn hung_disk(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<Value> {
    if !limits.allows(RandomKind::DiskStuck) || !limits.draft.has_selector("leader") {
        return Vec::new();
    }
    let at = limits.any_time(rng).min(limits.any_time(rng));
    let remaining = limits.pace.heal_at - at.0;
    let length = Nanos(draw_between(rng, remaining / 2, remaining).max(1));
    vec![json!({ "disk_stuck": { "at": at, "select": "leader", "for": length } })]
}

/// A host sleeps while the others move on, and is still cut off when it wakes up. It then acts on
/// old leases and caches.
fn frozen_host(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<Value> {
    if !limits.allows(RandomKind::Pause) || !limits.allows(RandomKind::Partition) {
        return Vec::new();
    }
    let Pace { scale, heal_at, .. } = limits.pace;
    let mut faults = Vec::new();
    for _ in 0..2 {
        let (at, host) = (limits.any_time(rng), pick(rng, &limits.draft.hosts));
        let asleep = draw_between(rng, scale, 8 * scale).min(heal_at / 3).max(1);
        let cut_off = asleep + limits.near_scale(rng);
        faults.push(json!({ "pause": { "at": at, "select": host, "for": Nanos(asleep) } }));
        faults.push(json!({ "partition": { "at": at, "isolate": host, "for": Nanos(cut_off) } }));
    }
    faults
}

/// Faults shortly before a heal that reaches only a core. Outside of it, they last for ever.
fn lasting_faults(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<Value> {
    let mut faults = Vec::new();
    let count = if limits.is_core_only { rng.range(1..3) } else { 0 };
    for number in 0..count {
        let target = limits.any_target(rng);
        let mut choices = vec![
            (RandomKind::Crash, json!({ "crash": { "select": target } })),
            (RandomKind::DiskStuck, json!({ "disk_stuck": { "select": target } })),
            (RandomKind::Partition, json!({ "partition": { "isolate": target } })),
        ];
        let others = pick(rng, &["rest", "rest", "random"]);
        for (from, to) in [(target.as_str(), others), (others, target.as_str())] {
            let cut = json!({ "partition": { "one_way": { "from": from, "to": to } } });
            choices.push((RandomKind::Partition, cut));
        }
        // A second crash could exceed the tolerance.
        choices.retain(|(kind, _)| {
            limits.allows(*kind) && (number == 0 || *kind != RandomKind::Crash)
        });
        let at = Nanos(limits.pace.heal_at - limits.near_scale(rng));
        let chosen = rng.pick(&choices);
        faults.extend(chosen.map(|(_, fault)| with_fields(fault.clone(), json!({ "at": at }))));
    }
    faults
}
