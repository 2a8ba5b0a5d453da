//! The pattern that makes rare faults coincide.
//!
//! A storm chooses each fault by itself, so two given kinds seldom meet at one host or message.
//! This pattern picks one combination for its seed, and repeats it throughout the run.

use seedbed_sim::Rng;

use super::{CRASH_MODELS, FaultDraft, percent, targets, up_to};
use crate::format::generate::draw_between;
use crate::format::{
    ClockStep, Crash, Delay, Direction, DiskSlow, Every, FailedSync, FaultKind, FaultSpec, Nanos,
    Partition, Pause, RandomKind, ReadErrors, Selector, SignedNanos, Targets, WriteErrors,
};
use crate::generate::hardware::with_any_sign;
use crate::generate::pace::Pace;
use crate::generate::{chance, pick};

/// The first fault of a coincidence takes its host away from the others.
const FIRST_KINDS: [RandomKind; 7] = {
    use RandomKind::{Crash, PartialPartition, Partition, Pause};
    [Partition, Partition, Partition, PartialPartition, Pause, Crash, Crash]
};
/// Disk errors are rare in a storm, so they have much of the weight here.
const FURTHER_KINDS: [RandomKind; 10] = {
    use RandomKind::{ClockStep, Crash, Delay, DiskSlow, FailedSync, ReadErrors, WriteErrors};
    [
        ClockStep,
        ReadErrors,
        WriteErrors,
        WriteErrors,
        FailedSync,
        DiskSlow,
        Delay,
        Delay,
        Crash,
        Crash,
    ]
};

/// Two to four faults hit one host or selector, at once or in turn, again and again.
pub(super) fn coincidence(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    let Pace { bound, faults_from, heal_at, .. } = limits.pace;
    let span = heal_at - faults_from;
    // The others have time to take over, and the host has time to catch up.
    let length = draw_between(rng, bound / 20, bound / 2).min(span / 2).max(span / 100).max(1);
    let period = Nanos(length + draw_between(rng, length / 4, length));

    let hits_leader = limits.draft.has_selector("leader") && chance(rng, 1, 2);
    let target = if hits_leader { targets("leader") } else { limits.any_target(rng) };
    let mut faults = Vec::new();
    for position in 0..rng.range(2..5) {
        let offset = if position == 0 || chance(rng, 1, 2) { 0 } else { rng.below(period.0) };
        // Unlike a random crash, an explicit one may exceed the tolerance.
        let is_safe =
            |kind| limits.survives_outage || !FaultKind::from(kind).traits().may_crash_host;
        let mut kinds = if position == 0 { FIRST_KINDS.to_vec() } else { FURTHER_KINDS.to_vec() };
        kinds.retain(|kind| limits.allows(*kind) && is_safe(*kind));
        if let Some(kind) = rng.pick(&kinds) {
            let from = Some(Nanos((faults_from + offset).min(heal_at - 1)));
            let every = Every { period, from, until: None, times: None };
            faults.push(repeated(*kind, target.clone(), every, length, rng));
        }
    }
    // A selector no longer finds a host that is down.
    faults.sort_by_key(|fault| matches!(fault, FaultSpec::Crash(_)));
    faults
}

fn repeated(
    kind: RandomKind,
    select: Targets,
    every: Every,
    length: u64,
    rng: &mut Rng,
) -> FaultSpec {
    let (every, duration) = (Some(every), Some(Nanos(length)));
    // Only a partition knows the selector `rest`.
    let others =
        Targets(vec![if kind == RandomKind::Delay { Selector::All } else { Selector::Rest }]);
    let (from, to) =
        if chance(rng, 1, 2) { (select.clone(), others) } else { (others, select.clone()) };
    // After a single error, a host that ignores it goes on working.
    let times = pick(rng, &[None, Some(1)]);
    let chance = percent(draw_between(rng, 20, 100));
    let shorter = Nanos(draw_between(rng, length / 50, length).max(1));
    match kind {
        RandomKind::Partition => {
            Partition { every, duration, isolate: Some(select), ..Partition::default() }.into()
        }
        RandomKind::PartialPartition => {
            let one_way = Some(Direction { from, to });
            Partition { every, duration, one_way, ..Partition::default() }.into()
        }
        RandomKind::Pause => Pause { every, duration, select, ..Pause::default() }.into(),
        RandomKind::Crash => {
            let lose = pick(rng, &CRASH_MODELS);
            Crash { every, duration: Some(shorter), select, lose, ..Crash::default() }.into()
        }
        RandomKind::ClockStep => {
            let by = SignedNanos(with_any_sign(draw_between(rng, length, 10 * length), rng));
            ClockStep { every, select, by, ..ClockStep::default() }.into()
        }
        RandomKind::WriteErrors => {
            WriteErrors { every, duration, select, chance, times, ..WriteErrors::default() }.into()
        }
        RandomKind::ReadErrors => {
            ReadErrors { every, duration, select, chance, times, ..ReadErrors::default() }.into()
        }
        RandomKind::FailedSync => {
            FailedSync { every, duration, select, chance, times, ..FailedSync::default() }.into()
        }
        RandomKind::DiskSlow => {
            DiskSlow { every, duration, select, by: Some(shorter), ..DiskSlow::default() }.into()
        }
        RandomKind::Delay => {
            let (from, to, by) = (Some(from), Some(to), up_to(length));
            Delay { every, duration, from, to, by, ..Delay::default() }.into()
        }
        other => unreachable!("no coincidence has {other:?}"),
    }
}
