//! Bit flips in messages in flight.

use std::cell::RefCell;
use std::rc::Rc;

use seedbed_sim::control::{KernelFault, LinkConfig, Shaping};
use seedbed_sim::{Observation, Probability, Watch, codec};

use crate::conformance::wire::{Report, assert_share, transmit};
use crate::kernel::puppet::{C1, Event, N1, N2, N3, Puppet, Word, World, spread};
use crate::kernel::spy::spy;

const COUNT: u64 = 20_000;

fn fifth() -> Probability {
    Probability::from_ratio(1, 5)
}

fn always(link: &mut LinkConfig) {
    link.corrupt = Probability::ALWAYS;
}

/// Runs twice: with corruption as a link setting, and as a fault.
fn corrupting() -> [Report; 2] {
    let fault = KernelFault::Shape(
        vec![(N1, N2)].into(),
        Shaping { corrupt: fifth(), ..Shaping::default() },
    );
    [
        transmit(COUNT, |config| config.network.everywhere.corrupt = fifth(), []),
        transmit(COUNT, |_| {}, [fault]),
    ]
}

/// A corrupted message is delivered if it still decodes. Otherwise it counts as undecodable.
#[test]
fn messages_are_corrupted_at_the_configured_rate() {
    for report in corrupting() {
        let corrupted = report.count(|outcome| outcome.corrupted);
        assert_share(corrupted, COUNT, 0.2, 1.0);
        assert_eq!(corrupted, report.counts.corrupted);
        let undecodable = report.count(|outcome| outcome.undecodable);
        assert_eq!(undecodable, report.counts.undecodable);
        assert!(undecodable > 100 && undecodable + 100 < corrupted, "{undecodable}");
        assert_eq!(report.counts.delivered + undecodable, COUNT);
        let only_corrupted = report.count(|outcome| outcome.undecodable && !outcome.corrupted);
        assert_eq!(only_corrupted, 0);
    }
}

/// Invariants observe the intact message when it leaves. The delivered message differs in at most
/// eight bits, often in only one.
#[test]
fn corruption_flips_at_most_eight_bits() {
    let sent = Rc::new(RefCell::new(Vec::<Word>::new()));
    let got = Rc::new(RefCell::new(Vec::new()));
    let (out, into) = (sent.clone(), got.clone());
    let mut world = World::tuned(
        2,
        |config| always(&mut config.network.everywhere),
        move |_, ctx, event| match event {
            Event::Asked { op, .. } => ctx.send(N2, Word { kind: 1, value: op << 40 | 7 }),
            Event::Word { value, .. } => into.borrow_mut().push((ctx.monotonic_clock(), value)),
            Event::Boot | Event::Timer(_) => {}
        },
    );
    world.sim.set_invariants(vec![spy(
        "sent",
        Watch::SENT,
        move |seen: &Observation<'_, Puppet>, _| {
            if let Observation::Sent { message, .. } = seen {
                out.borrow_mut().push(Word::clone(message));
            }
            Ok(())
        },
    )]);
    for order in 1..2000 {
        world.order_at(order * 10, N1, order);
    }
    world.until(30_000);
    let (sent, got) = (sent.take(), got.take());
    assert_eq!(sent.len(), 1999);
    assert!(
        sent.iter().zip(1..).all(|(word, order)| *word == Word { kind: 1, value: order << 40 | 7 })
    );
    let mut bits = [0_u32; 9];
    for (at, value) in &got {
        // n1 sends a message every 10 ms, and each takes 1 ms.
        let order = (at.as_millis() as usize - 1) / 10;
        let (before, after) = (&sent[order - 1], |kind| Word { kind, value: *value });
        let distance = |kind| distance(&codec::encode(before), &codec::encode(&after(kind)));
        // The event does not include the kind, so try all three.
        let least = (0..3).map(distance).min().unwrap();
        assert!(least <= 8, "{before:?} became {value}");
        bits[least as usize] += 1;
    }
    assert!(bits[1] as usize * 10 > got.len() * 3, "{bits:?}");
    assert!(bits[2] as usize * 10 > got.len(), "{bits:?}");
    assert!(bits[3..].iter().sum::<u32>() > 20, "{bits:?}");
}

/// Returns the Hamming distance, or `u32::MAX` if the lengths differ.
fn distance(one: &[u8], other: &[u8]) -> u32 {
    if one.len() != other.len() {
        return u32::MAX;
    }
    one.iter().zip(other).map(|(one, other)| (one ^ other).count_ones()).sum()
}

/// A message with an invalid kind cannot be delivered. `by_kind` counts the original kinds.
#[test]
fn an_out_of_range_kind_is_undecodable() {
    let report = transmit(3000, |config| always(&mut config.network.everywhere), []);
    assert_eq!(report.counts.by_kind, [1000; 3]);
    assert_eq!(report.counts.corrupted, 3000);
    assert_eq!(report.counts.delivered + report.counts.undecodable, 3000);
}

#[test]
fn corruption_changes_the_digest() {
    let digest = |chance| {
        let mut wire = crate::conformance::wire::Wire::new(2, |config| {
            config.network.everywhere.corrupt = chance
        });
        wire.send(10, 1).send(20, 3).send(30, 3);
        wire.world.until(100);
        (wire.world.sim.messages(), wire.world.sim.digest())
    };
    let (plain, changed) = (digest(Probability::NEVER), digest(Probability::from_ratio(1, 2)));
    assert!(changed.0.corrupted > changed.0.undecodable, "some corrupted messages must arrive");
    assert_ne!(plain.1, changed.1);
}

#[test]
fn checksums_drop_all_corrupted_messages() {
    let report = transmit(
        COUNT,
        |config| {
            config.network.everywhere.corrupt = fifth();
            config.network.checksum = true;
        },
        [],
    );
    assert_share(report.counts.undecodable, COUNT, 0.2, 1.0);
    assert_eq!(report.counts.corrupted, report.counts.undecodable);
    assert_eq!(report.count(|outcome| outcome.corrupted && outcome.after_ns.is_some()), 0);
}

#[test]
fn corruption_does_not_change_latencies() {
    let plain = transmit(2000, |config| config.network.everywhere.latency = spread(), []);
    let tune = |link: &mut LinkConfig| (link.latency, link.corrupt) = (spread(), fifth());
    let report = transmit(2000, |config| tune(&mut config.network.everywhere), []);
    for (before, after) in plain.outcomes.iter().zip(&report.outcomes) {
        assert!(after.undecodable || before.after_ns == after.after_ns);
    }
}

/// Client connections have checksums, so a fault that corrupts only client links has no effect.
#[test]
fn client_messages_are_never_corrupted() {
    let mut world = World::new(3, |_, _, _| {});
    let corrupt = Shaping { corrupt: Probability::ALWAYS, ..Shaping::default() };
    let sim = world.stop_at(5);
    assert_eq!(
        sim.inject(KernelFault::Shape(vec![(C1, N1), (N1, C1)].into(), corrupt.clone())),
        None
    );
    assert!(sim.inject(KernelFault::Shape(vec![(C1, N1), (N1, N3)].into(), corrupt)).is_some());
}
