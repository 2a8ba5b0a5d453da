//! Pairs of faults on one link: both take effect, and neither changes the effect of the other.

use std::time::Duration;

use seedbed_sim::control::{Capacity, KernelFault, MessageAction, MessageRule, Shaping};
use seedbed_sim::{Distribution, Message, Probability};

use crate::conformance::wire::{Outcome, Report, Wire, assert_share};
use crate::kernel::puppet::{N1, N2, spread, word};

const MS: u64 = 1_000_000;
/// Messages per batch. The test sends one batch each before, during and after the cuts and clogs.
const BATCH: u64 = 1000;
const DELAY_NS: u64 = 300 * MS;
const HELD_NS: u64 = 700 * MS;
/// The delay that a rule adds. The three delay constants differ enough that a message's total delay
/// reveals which faults affected it.
const RULE_NS: u64 = 100 * MS;
/// A rule affects one in this many messages.
const RULE_EVERY: u64 = 4;
/// The transmission time of one byte on a throttled link. A whole batch takes less time than any
/// delay above, so the test can tell throttling from those delays.
const BYTE_NS: u64 = 500;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Kind {
    Loss,
    Bursts,
    Duplicate,
    Reorder,
    Delay,
    Corrupt,
    Misdirect,
    Cut,
    Clog,
    CutKinds,
    Throttle,
    Rule,
}

const KINDS: [Kind; 12] = [
    Kind::Loss,
    Kind::Bursts,
    Kind::Duplicate,
    Kind::Reorder,
    Kind::Delay,
    Kind::Corrupt,
    Kind::Misdirect,
    Kind::Cut,
    Kind::Clog,
    Kind::CutKinds,
    Kind::Throttle,
    Kind::Rule,
];

/// Pairs of faults whose effects look the same. Together, they drop every message that either fault
/// drops alone.
const ALIKE: [[Kind; 2]; 2] = [[Kind::Loss, Kind::Bursts], [Kind::Cut, Kind::CutKinds]];

/// The share of messages that each random fault affects.
const SHARE: f64 = 0.25;

/// The message kind that `CutKinds` drops.
const CUT_KIND: u16 = 1;

/// Returns the faults for `kind`. `Rule` needs many, because each rule matches one message.
fn faults(kind: Kind) -> Vec<KernelFault> {
    if kind != Kind::Rule {
        return vec![fault(kind)];
    }
    let rules = (1..=3 * BATCH).step_by(RULE_EVERY as usize).map(|nth| {
        let action = MessageAction::Delay(RULE_NS);
        KernelFault::Message(MessageRule { from: vec![N1], to: vec![N2], kind: None, nth, action })
    });
    rules.collect()
}

fn fault(kind: Kind) -> KernelFault {
    let links = vec![(N1, N2)];
    let chance = Probability::from_ratio(1, 4);
    let mut shaping = Shaping { salt: kind as u64 + 1, ..Shaping::default() };
    match kind {
        Kind::Loss => shaping.loss = chance,
        Kind::Bursts => {
            (shaping.loss, shaping.loss_correlation) = (chance, Probability::from_ratio(1, 2));
        }
        Kind::Duplicate => shaping.duplicate = chance,
        Kind::Reorder => {
            shaping.reorder = chance;
            shaping.reorder_delay = Some(Distribution::Constant(HELD_NS));
        }
        Kind::Delay => {
            let parts = [(3, Distribution::ZERO), (1, Distribution::Constant(DELAY_NS))];
            shaping.delay = Distribution::Mixture(parts.into());
        }
        Kind::Corrupt => shaping.corrupt = chance,
        Kind::Misdirect => shaping.misdirect = chance,
        Kind::Cut => return KernelFault::Cut(links.into()),
        Kind::Clog => return KernelFault::Clog(links.into()),
        Kind::CutKinds => return KernelFault::CutKinds(links.into(), vec![CUT_KIND]),
        Kind::Throttle => {
            let bandwidth = Some(8 * 1_000_000_000 / BYTE_NS);
            let capacity = Capacity { bandwidth, queue: None, cost: Duration::ZERO };
            return KernelFault::Throttle(links.into(), capacity);
        }
        Kind::Rule => unreachable!("`faults` builds the rules"),
    }
    KernelFault::Shape(links.into(), shaping)
}

/// Sends batches at 1 s, 3 s and 5 s. Random faults and rules are always active. Cuts and clogs
/// last from 2 s to 4 s, and a throttle starts at 2 s.
fn play(kinds: &[Kind]) -> Report {
    let mut wire = Wire::new(4, |config| config.network.everywhere.latency = spread());
    let brief = |kind: &Kind| [Kind::Cut, Kind::Clog, Kind::CutKinds].contains(kind);
    let late = |kind: &Kind| brief(kind) || *kind == Kind::Throttle;
    for fault in kinds.iter().filter(|kind| !late(kind)).flat_map(|kind| faults(*kind)) {
        wire.world.sim.inject(fault).unwrap();
    }
    wire.send(1000, BATCH);
    wire.world.stop_at(2000);
    let mut holds = Vec::new();
    for kind in kinds.iter().filter(|kind| late(kind)) {
        let hold = wire.world.sim.inject(fault(*kind)).unwrap();
        holds.extend(brief(kind).then_some(hold));
    }
    wire.send(3000, BATCH);
    wire.world.stop_at(4000);
    for hold in holds {
        wire.world.sim.release(hold);
    }
    wire.send(5000, BATCH);
    wire.finish()
}

/// Returns the extra delay compared with the fault-free run, excluding time spent in a clog.
fn lateness(outcome: &Outcome, plain: &Outcome) -> Option<u64> {
    let waited = if outcome.fate == "clogged" { 1000 * MS } else { 0 };
    Some(outcome.after_ns? - waited - plain.after_ns?)
}

/// The extra delay of a message, split by cause.
struct Late {
    reordered: bool,
    delayed: bool,
    ruled: bool,
    /// Queueing and transmission time on a throttled link.
    throttled_ns: u64,
}

impl Late {
    fn of(outcome: &Outcome, plain: &Outcome) -> Option<Late> {
        let mut rest_ns = lateness(outcome, plain)?;
        let [reordered, delayed, ruled] = [HELD_NS, DELAY_NS, RULE_NS].map(|part_ns| {
            let is_part = rest_ns >= part_ns;
            rest_ns -= if is_part { part_ns } else { 0 };
            is_part
        });
        Some(Late { reordered, delayed, ruled, throttled_ns: rest_ns })
    }
}

/// Whether the fault affected the message, or `None` if the message's fate hides the effect.
fn affected(kind: Kind, outcome: &Outcome, plain: &Outcome) -> Option<bool> {
    let left = ["arrives", "clogged", "queued"].contains(&outcome.fate.as_str());
    let late = Late::of(outcome, plain);
    match kind {
        // A cut hides whether the message would have been lost.
        Kind::Loss | Kind::Bursts => (outcome.fate != "cut").then_some(outcome.fate == "lost"),
        Kind::Cut | Kind::CutKinds => Some(outcome.fate == "cut"),
        Kind::Clog => left.then_some(outcome.fate == "clogged"),
        Kind::Duplicate => left.then_some(outcome.copied),
        Kind::Corrupt => left.then_some(outcome.corrupted),
        Kind::Misdirect => left.then_some(outcome.misdirected_to.is_some()),
        Kind::Delay => late.map(|late| late.delayed),
        Kind::Reorder => late.map(|late| late.reordered),
        Kind::Throttle => late.map(|late| late.throttled_ns > 0),
        Kind::Rule => late.map(|late| late.ruled),
    }
}

fn all_affected(kind: Kind, report: &Report, plain: &Report) -> Vec<Option<bool>> {
    let pairs = report.outcomes.iter().zip(&plain.outcomes);
    pairs.map(|(outcome, plain)| affected(kind, outcome, plain)).collect()
}

/// Asserts that a throttled message waits until the link has transmitted it and all earlier
/// messages of its batch. Lost, cut and duplicated messages also use the link.
fn assert_throttle_delays(report: &Report, plain: &Report) {
    for (batch, outcomes) in report.outcomes.chunks(BATCH as usize).enumerate() {
        let mut bytes = 0;
        for (index, outcome) in outcomes.iter().enumerate() {
            // The link transmits a duplicate before its original.
            bytes += word(index as u64).size() * if outcome.copied { 2 } else { 1 };
            let before = &plain.outcomes[batch * BATCH as usize + index];
            if let Some(late) = Late::of(outcome, before) {
                let expected = if batch == 0 { 0 } else { bytes * BYTE_NS };
                assert_eq!(late.throttled_ns, expected, "{batch} {index}: {outcome:?}");
            }
        }
    }
}

/// Each fault of a pair affects the same messages as it does alone, unless the other fault hides
/// the effect. Enough effects must stay visible to make the comparison meaningful.
#[test]
fn paired_faults_take_effect_independently() {
    let plain = play(&[]);
    let alone: Vec<_> = KINDS
        .iter()
        .map(|kind| {
            let report = play(&[*kind]);
            if *kind == Kind::Throttle {
                assert_throttle_delays(&report, &plain);
            }
            all_affected(*kind, &report, &plain)
        })
        .collect();
    for (first, one) in KINDS.iter().enumerate() {
        for (second, other) in KINDS.iter().enumerate().skip(first + 1) {
            let both = play(&[*one, *other]);
            if ALIKE.contains(&[*one, *other]) {
                let lost = all_affected(*one, &both, &plain);
                let either = alone[first].iter().zip(&alone[second]);
                let either: Vec<_> = either
                    .map(|(one, other)| Some(*one == Some(true) || *other == Some(true)))
                    .collect();
                assert_eq!(lost, either);
                continue;
            }
            if [*one, *other].contains(&Kind::Throttle) {
                assert_throttle_delays(&both, &plain);
            }
            for (kind, alone) in [(*one, &alone[first]), (*other, &alone[second])] {
                let mut hits = 0;
                for (index, now) in all_affected(kind, &both, &plain).into_iter().enumerate() {
                    if let Some(now) = now {
                        assert_eq!(
                            Some(now),
                            alone[index].or(Some(now)),
                            "{one:?} {other:?} {index}"
                        );
                        hits += u64::from(now);
                    }
                }
                let hidden = [*one, *other] == [Kind::Cut, Kind::Clog] && kind == Kind::Clog;
                assert_eq!(hits > BATCH / 4, !hidden, "{one:?} {other:?}: {hits} of {kind:?}");
            }
        }
    }
}

/// Neither fault is random, so the test can predict the affected messages.
#[test]
fn rules_and_cut_kinds_affect_exactly_the_matching_messages() {
    let plain = play(&[]);
    let both = play(&[Kind::CutKinds, Kind::Rule]);
    for (index, (outcome, plain)) in both.outcomes.iter().zip(&plain.outcomes).enumerate() {
        let index = index as u64;
        let cut = index / BATCH == 1 && index % BATCH % 3 == u64::from(CUT_KIND);
        assert_eq!(affected(Kind::CutKinds, outcome, plain), Some(cut), "{index}");
        let ruled = index.is_multiple_of(RULE_EVERY);
        assert_eq!(affected(Kind::Rule, outcome, plain), (!cut).then_some(ruled), "{index}");
    }
}

/// The share of messages that both faults affect is the product of their shares.
#[test]
fn faults_with_different_salts_are_statistically_independent() {
    let plain = play(&[]);
    let chances = &KINDS[..7];
    let alone: Vec<_> =
        chances.iter().map(|kind| all_affected(*kind, &play(&[*kind]), &plain)).collect();
    for (first, one) in alone.iter().enumerate() {
        for other in &alone[first + 1..] {
            let both: Vec<_> = one
                .iter()
                .zip(other)
                .filter_map(|(one, other)| Some((*one)? && (*other)?))
                .collect();
            let together = both.iter().filter(|both| **both).count() as u64;
            // A loss correlation of 1/2 at most triples the variance.
            assert_share(together, both.len() as u64, SHARE * SHARE, 3.0);
        }
    }
}
