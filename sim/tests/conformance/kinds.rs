//! Faults that affect only some message kinds.

use seedbed_sim::control::{
    CLIENT_REPLY_KIND, CLIENT_REQUEST_KIND, HoldId, KernelFault, LinkFilter, Shaping,
};
use seedbed_sim::{Distribution, Probability};

use crate::conformance::wire::{Outcome, Wire, transmit};
use crate::kernel::puppet::{C1, N1, N2, N3, World};

const MS: u64 = 1_000_000;

fn shape(change: impl Fn(&mut Shaping)) -> KernelFault {
    let mut shaping = Shaping { kinds: vec![1], ..Shaping::default() };
    change(&mut shaping);
    KernelFault::Shape(vec![(N1, N2)].into(), shaping)
}

/// Whether a fault affected the message. An unaffected message takes 1 ms.
fn affected(outcome: &Outcome) -> bool {
    let late = outcome.after_ns.is_some_and(|after| after > MS);
    late || outcome.fate != "arrives"
        || outcome.copied
        || outcome.corrupted
        || outcome.misdirected_to.is_some()
}

/// The messages cycle through three kinds. Each fault must affect only kind 1.
#[test]
fn each_fault_can_be_restricted_to_message_kinds() {
    let late = || Distribution::Constant(7 * MS);
    let faults = [
        shape(|shaping: &mut Shaping| shaping.loss = Probability::ALWAYS),
        shape(|shaping: &mut Shaping| shaping.duplicate = Probability::ALWAYS),
        shape(|shaping: &mut Shaping| {
            shaping.reorder = Probability::ALWAYS;
            shaping.reorder_delay = Some(late());
        }),
        shape(|shaping: &mut Shaping| shaping.delay = late()),
        shape(|shaping: &mut Shaping| shaping.corrupt = Probability::ALWAYS),
        shape(|shaping: &mut Shaping| shaping.misdirect = Probability::ALWAYS),
        KernelFault::CutKinds(vec![(N1, N2)].into(), vec![1]),
    ];
    for fault in faults {
        let report = transmit(30, |_| {}, [fault.clone()]);
        for (index, outcome) in report.outcomes.iter().enumerate() {
            assert_eq!(affected(outcome), index % 3 == 1, "{fault:?}: {index}");
        }
    }
}

/// The dropped messages count as `cut`.
#[test]
fn cut_kinds_drops_messages_on_its_links_until_released() {
    let mut wire = Wire::new(3, |_| {});
    let cut = |links: Vec<_>, kinds| KernelFault::CutKinds(links.into(), kinds);
    let other = wire.world.sim.inject(cut(vec![(N2, N1), (N1, N3)], vec![0, 1, 2])).unwrap();
    let first = wire.world.sim.inject(cut(vec![(N3, N1), (N1, N2)], vec![2, 0])).unwrap();
    let second = wire.world.sim.inject(cut(vec![(N1, N2)], vec![2])).unwrap();
    assert!(!wire.world.sim.network().is_cut(N1, N2), "other kinds still pass");
    wire.send(10, 3);
    wire.world.sim.release(first);
    wire.send(20, 3);
    wire.world.sim.release(second);
    wire.send(30, 3);
    wire.world.sim.release(other);
    let report = wire.finish();
    let fates: Vec<_> = report.outcomes.iter().map(|outcome| outcome.fate.as_str()).collect();
    let (cut, arrives) = ("cut", "arrives");
    let expected = [cut, arrives, cut, arrives, arrives, cut, arrives, arrives, arrives];
    assert_eq!(fates, expected);
    assert_eq!((report.counts.cut, report.counts.delivered), (3, 6));
}

#[test]
fn links_of_cut_kinds_can_be_freed_or_healed() {
    let play = |free: &dyn Fn(&mut Wire, HoldId) -> bool| {
        let mut wire = Wire::new(3, |_| {});
        let fault = KernelFault::CutKinds(vec![(N1, N2), (N3, N2)].into(), vec![0, 1, 2]);
        let hold = wire.world.sim.inject(fault).unwrap();
        wire.send(10, 3);
        let freed = free(&mut wire, hold);
        wire.send(20, 3);
        (freed, wire.finish().counts.cut)
    };
    let link = |to_free| {
        move |wire: &mut Wire, hold: HoldId| {
            wire.world.sim.free_links_of(hold, &mut LinkFilter::new(vec![to_free].into()))
        }
    };
    assert_eq!(play(&link((N1, N2))), (true, 3));
    assert_eq!(play(&link((N3, N2))), (true, 6));
    assert_eq!(play(&link((N2, N1))), (false, 6));
    let heal = |wire: &mut Wire, _: HoldId| {
        wire.world.sim.heal();
        true
    };
    assert_eq!(play(&heal), (true, 3));
}

#[test]
fn faults_that_can_match_no_message_are_rejected() {
    let mut world = World::new(3, |_, _, _| {});
    let lossy = |kinds| Shaping { loss: Probability::ALWAYS, kinds, ..Shaping::default() };
    let sim = world.stop_at(5);
    let mut shapes =
        |link, kinds| sim.inject(KernelFault::Shape(vec![link].into(), lossy(kinds))).is_some();
    assert!(!shapes((N1, N2), vec![CLIENT_REQUEST_KIND, CLIENT_REPLY_KIND]));
    assert!(!shapes((C1, N1), vec![0, CLIENT_REPLY_KIND]));
    assert!(shapes((C1, N1), vec![0, CLIENT_REQUEST_KIND]));
    assert!(shapes((N1, C1), vec![CLIENT_REPLY_KIND]));
    assert!(shapes((N1, N2), vec![0]));
    assert_eq!(sim.inject(KernelFault::CutKinds(vec![(N1, N2)].into(), vec![])), None);
    assert_eq!(sim.inject(KernelFault::CutKinds(vec![].into(), vec![1])), None);
}
