//! Digests: identical runs have the same digest, and any difference changes it.

use seedbed_sim::control::{
    KernelFault, MessageAction, MessageRule, Shaping, Stop, TraceEntry, Tracer,
};
use seedbed_sim::{ClientConfig, CrashModel, Distribution, Probability};

use crate::kernel::asker::RandomWorkload;
use crate::kernel::puppet::{C1, Event, N1, N2, N3, World, at, ms, puppets, word};

/// The inputs of [`mixed`].
#[derive(Clone, Copy)]
struct Variation {
    seed: u64,
    message: u64,
    timer_ns: u64,
    byte: u8,
    crash_at: u64,
    cut_at: u64,
    traced: bool,
}

const PLAIN: Variation = Variation {
    seed: 42,
    message: 5,
    timer_ns: 8_000_000,
    byte: 1,
    crash_at: 60,
    cut_at: 40,
    traced: false,
};

struct DiscardingTracer;

impl Tracer for DiscardingTracer {
    fn record(&mut self, entry: &TraceEntry<'_>) {
        assert!(!format!("{entry:?}").is_empty());
    }

    fn event_over(&mut self, _: u64, _: u64) {}
}

/// Runs a mix of messages, timers, syncs, faults, clients and random draws. Returns the event count
/// and the digest.
fn mixed(variation: Variation) -> (u64, u64) {
    let (mut config, params) = puppets(3, move |state, ctx, event| match event {
        Event::Boot => ctx.set_timer(1, std::time::Duration::from_nanos(variation.timer_ns)),
        Event::Timer(_) => {
            *state += 1;
            ctx.note(|| "a note".to_owned());
            let value = if *state == 3 { variation.message } else { ctx.rng().below(100) };
            ctx.broadcast(word(value));
            ctx.set_timer(1, ms(5));
        }
        Event::Word { from, value } => {
            let byte = if value == 5 { variation.byte } else { value as u8 };
            ctx.disk().append("log", &[byte]).unwrap();
            ctx.sync();
            if value % 2 == 0 {
                ctx.send(from, word(value + 1));
            }
        }
        Event::Asked { id, op } => {
            ctx.deliver(op);
            ctx.reply(id, op);
        }
    });
    config.seed = variation.seed;
    config.clients = 1;
    config.boot_spread = ms(10);
    config.network.everywhere.latency = crate::kernel::puppet::spread();
    config.network.everywhere.loss = Probability::from_ratio(1, 10);
    config.network.everywhere.duplicate = Probability::from_ratio(1, 10);
    config.hosts[1].clock_drift_ppm = 200;
    config.hosts[2].clock_offset_ns = -5_000;
    let mut world = World::of((config, params));
    if variation.traced {
        world.sim.set_tracer(Box::new(DiscardingTracer));
    }
    world.sim.add_client(Box::new(RandomWorkload), ClientConfig::default(), at(15));
    let mut faults = [
        (variation.cut_at, KernelFault::Cut(vec![(N1, N3), (C1, N2)].into())),
        (variation.crash_at, KernelFault::Crash(N2, Some(CrashModel::Torn))),
        (80, KernelFault::Pause(N1)),
    ];
    faults.sort_by_key(|(millis, _)| *millis);
    for (millis, fault) in faults {
        assert_eq!(world.sim.run(at(millis)), Stop::Until);
        assert!(world.sim.inject(fault).is_some());
    }
    assert_eq!(world.sim.run(at(150)), Stop::Until);
    world.sim.heal();
    assert_eq!(world.sim.run(at(300)), Stop::Until);
    world.print()
}

/// The result of `mixed(PLAIN)` in debug and release builds on every machine. Update it only after
/// a deliberate change to the random streams, the event order or the inputs of the digest.
const GOLDEN: (u64, u64) = (460, 0xab1b_3adc_45bd_3e32);

#[test]
fn digest_matches_the_golden_value() {
    assert_eq!(mixed(PLAIN), GOLDEN, "0x{:016x}", mixed(PLAIN).1);
}

#[test]
fn tracing_does_not_change_the_digest() {
    assert_eq!(mixed(Variation { traced: true, ..PLAIN }), mixed(PLAIN));
}

/// One flipped bit of a message, a timer, a disk byte or a fault's time changes the digest.
#[test]
fn one_bit_changes_the_digest() {
    let plain = mixed(PLAIN).1;
    let variations = [
        ("seed", Variation { seed: 43, ..PLAIN }),
        ("message", Variation { message: PLAIN.message ^ 16, ..PLAIN }),
        ("timer", Variation { timer_ns: PLAIN.timer_ns ^ 1, ..PLAIN }),
        ("byte", Variation { byte: PLAIN.byte ^ 128, ..PLAIN }),
        ("crash", Variation { crash_at: PLAIN.crash_at ^ 1, ..PLAIN }),
        ("cut", Variation { cut_at: PLAIN.cut_at ^ 1, ..PLAIN }),
    ];
    for (what, variation) in variations {
        assert_ne!(mixed(variation).1, plain, "{what}");
    }
}

/// Covers a cancelled timer, a dropped message, an unread byte and a cut of an unused link.
#[test]
fn bit_without_effect_changes_the_digest() {
    let quiet = |timer_ns: u64, value: u64, byte: u8, cut_at: u64| {
        let mut world = World::new(2, move |_, ctx, event| {
            if event == Event::Boot && ctx.me() == N1 {
                ctx.set_timer(1, std::time::Duration::from_nanos(timer_ns));
                ctx.cancel_timer(1);
                ctx.send(N2, word(value));
                ctx.disk().append("log", &[byte]).unwrap();
                ctx.set_timer(2, ms(1000));
            }
        });
        world.sim.inject(KernelFault::Cut(vec![(N1, N2)].into())).unwrap();
        assert_eq!(world.sim.run(at(cut_at)), Stop::Until);
        world.sim.inject(KernelFault::Cut(vec![(N2, N1)].into())).unwrap();
        world.sim.run(at(500));
        assert_eq!(world.sim.messages().cut, 1);
        world.print()
    };
    let plain = quiet(1 << 20, 4, 7, 20);
    assert_eq!(quiet(1 << 20, 4, 7, 20), plain);
    let others = [
        quiet(1 << 20 | 1, 4, 7, 20),
        quiet(1 << 20, 5, 7, 20),
        quiet(1 << 20, 4, 6, 20),
        quiet(1 << 20, 4, 7, 21),
    ];
    for (place, other) in others.iter().enumerate() {
        assert_eq!(other.0, plain.0, "the event count must not change");
        assert_ne!(other.1, plain.1, "{place}");
    }
}

/// A fault's settings change the digest even if the fault never affects a message.
#[test]
fn every_setting_of_a_fault_changes_the_digest() {
    let shape = |change: &dyn Fn(&mut Shaping)| {
        let rare = Probability::from_ratio(1, 1 << 32);
        let mut shaping = Shaping { loss: rare, ..Shaping::default() };
        change(&mut shaping);
        KernelFault::Shape(vec![(N1, N2)].into(), shaping)
    };
    let message = |change: &dyn Fn(&mut MessageRule)| {
        let (from, to, action) = (vec![N1], vec![N2], MessageAction::Lose);
        let mut rule = MessageRule { from, to, kind: Some(1), nth: 1, action };
        change(&mut rule);
        KernelFault::Message(rule)
    };
    let rare = Probability::from_ratio(1, 1 << 32);
    let faults = [
        shape(&|_| {}),
        shape(&|shaping| shaping.salt = 1),
        shape(&|shaping| shaping.loss = Probability::ALWAYS),
        shape(&|shaping| shaping.loss_correlation = rare),
        shape(&|shaping| shaping.reorder_delay = Some(Distribution::Constant(1))),
        shape(&|shaping| shaping.corrupt = rare),
        shape(&|shaping| shaping.misdirect = rare),
        shape(&|shaping| shaping.kinds = vec![1]),
        shape(&|shaping| shaping.duplicate = rare),
        shape(&|shaping| shaping.reorder = rare),
        shape(&|shaping| shaping.delay = Distribution::Constant(1)),
        shape(&|shaping| shaping.delay = Distribution::Uniform { min: 0, max: 1 }),
        shape(&|shaping| shaping.delay = Distribution::Empirical([0, 1].into())),
        message(&|_| {}),
        message(&|fault| fault.from = vec![N3]),
        message(&|fault| fault.from = vec![N1, N3]),
        message(&|fault| fault.to = vec![N3]),
        message(&|fault| fault.kind = None),
        message(&|fault| fault.kind = Some(2)),
        message(&|fault| fault.nth = 2),
        message(&|fault| fault.action = MessageAction::Duplicate),
        message(&|fault| fault.action = MessageAction::Delay(1)),
        message(&|fault| fault.action = MessageAction::Delay(2)),
        KernelFault::Cut(vec![(N1, N2)].into()),
        KernelFault::Clog(vec![(N1, N2)].into()),
        KernelFault::CutKinds(vec![(N1, N2)].into(), vec![1]),
        KernelFault::CutKinds(vec![(N1, N2)].into(), vec![2]),
        KernelFault::CutKinds(vec![(N1, N3)].into(), vec![1]),
        KernelFault::Pause(N1),
        KernelFault::Pause(N2),
        KernelFault::Crash(N1, Some(CrashModel::Torn)),
        KernelFault::Crash(N1, Some(CrashModel::Strict)),
        KernelFault::Crash(N1, None),
    ];
    let digests = faults.map(|fault| {
        let mut world = World::new(3, |_, _, _| {});
        assert_eq!(world.sim.run(at(20)), Stop::Idle);
        world.sim.inject(fault).unwrap();
        world.sim.digest()
    });
    for (place, digest) in digests.iter().enumerate() {
        let twin = digests[..place].iter().position(|other| other == digest);
        assert_eq!(twin, None, "fault {place}");
    }
}

#[test]
fn splitting_a_run_into_several_calls_keeps_the_digest() {
    let play = |pieces: u64| {
        let mut world = World::new(2, |_, ctx, event| match event {
            Event::Boot | Event::Timer(_) => {
                let (wait, value) = (ctx.rng().below(9), ctx.rng().next());
                ctx.set_timer(1, ms(1 + wait));
                ctx.broadcast(word(value));
            }
            Event::Word { .. } | Event::Asked { .. } => {}
        });
        for piece in 1..=pieces {
            world.sim.run(at(1200 * piece / pieces));
        }
        world.print()
    };
    assert_eq!(play(1), play(7));
    assert_eq!(play(1), play(1200));
}
