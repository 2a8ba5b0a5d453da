//! Crashes in the middle of a handler call, during a write, and right after a send.

use std::collections::BTreeMap;

use seedbed_sim::control::{CrashPoint, CrashTiming, HoldId, KernelFault, Stop};
use seedbed_sim::{CrashModel, NodeId};

use crate::kernel::puppet::{N1, N2, N3, Word, World, at, ms, obey, word};

fn point(at: CrashTiming, salt: u64) -> CrashPoint {
    CrashPoint { at, model: Some(CrashModel::Ordered), blank: false, salt }
}

fn arm(world: &mut World, millis: u64, crash: CrashPoint) -> HoldId {
    world.stop_at(millis).inject(KernelFault::CrashAt(N1, crash)).expect("the host must be up")
}

/// Submits a request to n1 at 10 ms. Returns the time of the crash in milliseconds, if any.
fn run_to_crash(world: &mut World, hold: HoldId, until: u64) -> Option<u64> {
    world.sim.wake_at(at(10), 0);
    loop {
        match world.sim.run(at(until)) {
            Stop::Wake(_) => assert!(world.sim.submit(N1, 1).is_some()),
            Stop::TookEffect(it) => {
                assert_eq!(it, hold);
                return Some(world.sim.now().nanos() / 1_000_000);
            }
            Stop::Until | Stop::Idle => return None,
            stop => panic!("{stop:?}"),
        }
    }
}

/// The handler sends a message, creates and writes a file, broadcasts to two peers and writes
/// again. That makes six effects. It does not sync.
fn six_effects() -> World {
    World::obeying(3, |ctx, _, _| {
        ctx.send(N2, word(1));
        ctx.disk().append("log", b"a").unwrap();
        ctx.broadcast(word(2));
        ctx.disk().append("log", b"b").unwrap();
        ctx.set_timer(1, ms(5));
    })
}

/// Only the first k outputs and disk operations happen. k is uniform from 0 to 6.
#[test]
fn a_crash_in_a_step_keeps_a_prefix() {
    let mut outcomes: BTreeMap<(usize, Option<Vec<u8>>), u64> = BTreeMap::new();
    let salts = 7_000;
    for salt in 0..salts {
        let mut world = six_effects();
        let hold = arm(
            &mut world,
            5,
            CrashPoint { model: Some(CrashModel::Reorder), ..point(CrashTiming::Step, salt) },
        );
        let view = world.sim.view().disk(N1).len("log");
        assert_eq!((view, run_to_crash(&mut world, hold, 9)), (None, None));
        assert_eq!(run_to_crash(&mut world, hold, 20), Some(10));
        assert!(!world.sim.is_up(N1));
        world.until(20);
        let heard = world.log.take().len();
        let left = world.sim.view().disk(N1).read("log").ok().map(std::borrow::Cow::into_owned);
        *outcomes.entry((heard, left)).or_default() += 1;
    }
    // The effects are (1) the message, (2) the file creation, (3) the write of "a", (4, 5) the
    // broadcast and (6) the write of "b". The crash may also lose any disk operation that ran.
    let b: fn(&[u8]) -> Option<Vec<u8>> = |bytes| Some(bytes.to_vec());
    let share = |wanted: &dyn Fn(usize, &Option<Vec<u8>>) -> bool| {
        let met = outcomes.iter().filter(|((heard, left), _)| wanted(*heard, left));
        met.map(|(_, count)| count).sum::<u64>()
    };
    let sevenths = |count: u64, of: u64| {
        let expected = salts * of / 7;
        let sigma = (salts as f64 * of as f64 * (7 - of) as f64 / 49.0).sqrt();
        assert!((count.abs_diff(expected) as f64) < 3.0 * sigma, "{count} of {salts}: {of}/7");
    };
    sevenths(share(&|heard, _| heard == 0), 1);
    sevenths(share(&|heard, _| heard == 1), 3);
    sevenths(share(&|heard, _| heard == 2), 1);
    sevenths(share(&|heard, _| heard == 3), 2);
    assert_eq!(share(&|heard, left| heard == 0 && left.is_some()), 0);
    assert_eq!(share(&|heard, left| heard == 2 && *left == b(b"ab")), 0);
    assert!(
        share(&|heard, left| heard == 3 && left.as_ref().is_some_and(|rest| rest.len() == 2)) > 0
    );
    assert!(share(&|heard, left| heard == 1 && *left == b(b"a")) > 0);
}

/// The crash skips steps without effects. If a step takes time, the host crashes at its end.
#[test]
fn a_crash_in_a_step_waits_for_a_step_with_an_output() {
    let mut world = World::obeying(2, |ctx, _, order| {
        ctx.busy(ms(3));
        if order > 1 {
            ctx.send(N2, word(order));
        }
    });
    let hold = arm(&mut world, 5, point(CrashTiming::Step, 0));
    assert_eq!(run_to_crash(&mut world, hold, 30), None);
    world.sim.wake_at(at(40), 0);
    assert_eq!(world.sim.run(at(50)), Stop::Wake(0));
    world.sim.submit(N1, 2);
    assert_eq!(world.sim.run(at(50)), Stop::TookEffect(hold));
    assert_eq!(world.sim.now(), at(43));
}

/// A crash drops the outputs that still wait for a sync, so they never reveal unsynced state.
#[test]
fn a_crash_in_a_step_drops_gated_outputs() {
    for salt in 0..50 {
        let mut world = World::obeying(2, |ctx, _, _| {
            ctx.disk().append("log", b"promised").unwrap();
            ctx.sync();
            ctx.send(N2, word(1));
        });
        let hold = arm(&mut world, 5, point(CrashTiming::Step, salt));
        assert_eq!(run_to_crash(&mut world, hold, 20), Some(10));
        assert_eq!(world.seen(100), Vec::<String>::new());
    }
}

/// The crash time is uniform between the request of the sync and its completion.
#[test]
fn a_crash_in_a_write_happens_while_the_sync_is_in_flight() {
    let mut moments = [0_u64; 10];
    let salts = 1_000;
    for salt in 0..salts {
        let mut world = World::obeying(2, |ctx, _, _| {
            ctx.disk().append("log", b"promised").unwrap();
            ctx.sync();
            ctx.send(N2, word(1));
        });
        let hold = arm(&mut world, 5, point(CrashTiming::Write, salt));
        let crash_ms =
            run_to_crash(&mut world, hold, 100).expect("the sync must trigger the crash");
        assert!((10..20).contains(&crash_ms), "crash at {crash_ms} ms, expected 10..20");
        moments[crash_ms as usize - 10] += 1;
        assert_eq!(world.seen(100), Vec::<String>::new());
    }
    // Each millisecond gets a tenth of the crashes, within three standard deviations.
    assert!(moments.iter().all(|count| count.abs_diff(salts / 10) <= 28), "{moments:?}");
}

/// n1 writes "a", sends to itself and n2, writes "b", sends kind 1 to n3 and writes "c".
fn senders() -> World {
    World::obeying(3, |ctx, _, _| {
        ctx.disk().append("log", b"a").unwrap();
        ctx.send(N1, word(0));
        ctx.send(N2, word(1));
        ctx.disk().append("log", b"b").unwrap();
        ctx.send(N3, Word { kind: 1, value: 2 });
        ctx.disk().append("log", b"c").unwrap();
    })
}

/// The host crashes right after it sends to another host. If a kind is given, it must match.
#[test]
fn a_crash_after_a_send_discards_the_rest_of_the_step() {
    let left = [
        (CrashTiming::Send(None), vec!["11ms n2 has 1 of n1"], "a"),
        (CrashTiming::Send(Some(0)), vec!["11ms n2 has 1 of n1"], "a"),
        (CrashTiming::Send(Some(1)), vec!["11ms n2 has 1 of n1", "11ms n3 has 2 of n1"], "ab"),
    ];
    for (timing, heard, written) in left {
        let mut longest = Vec::new();
        for salt in 0..20 {
            let mut world = senders();
            let hold = arm(
                &mut world,
                5,
                CrashPoint { model: Some(CrashModel::Reorder), ..point(timing, salt) },
            );
            assert_eq!(run_to_crash(&mut world, hold, 20), Some(10));
            assert_eq!(world.seen(20), heard, "{timing:?}");
            let left = world.sim.view().disk(N1).read("log").unwrap_or_default().to_vec();
            longest = longest.max(left);
        }
        assert!(longest.len() <= written.len(), "{longest:?}");
    }
    let mut world = senders();
    let hold = arm(&mut world, 5, point(CrashTiming::Send(Some(2)), 0));
    assert_eq!(run_to_crash(&mut world, hold, 20), None);
    world.sim.release(hold);
    assert!(world.sim.is_up(N1));
}

/// Only the first message leaves, whether or not a sync gates the broadcast.
#[test]
fn a_crash_after_a_send_interrupts_a_broadcast() {
    let mut world = World::obeying(3, |ctx, _, _| ctx.broadcast(word(1)));
    let hold = arm(&mut world, 5, point(CrashTiming::Send(None), 0));
    assert_eq!(run_to_crash(&mut world, hold, 20), Some(10));
    assert_eq!(world.seen(20), ["11ms n2 has 1 of n1"]);
    let mut world = World::obeying(3, |ctx, _, _| {
        ctx.disk().append("log", b"promised").unwrap();
        ctx.sync();
        ctx.broadcast(word(1));
    });
    let hold = arm(&mut world, 5, point(CrashTiming::Send(None), 0));
    assert_eq!(run_to_crash(&mut world, hold, 30), Some(20));
    assert_eq!(world.seen(30), ["21ms n2 has 1 of n1"]);
    assert_eq!(world.sim.view().disk(N1).read("log").unwrap()[..], *b"promised");
}

/// Releasing a triggered crash restarts the host. Releasing an untriggered one has no effect. A
/// crash point can be armed only on a host that is up.
#[test]
fn a_triggered_crash_point_acts_as_a_normal_crash() {
    let mut world = senders();
    let hold = arm(&mut world, 5, point(CrashTiming::Send(None), 0));
    run_to_crash(&mut world, hold, 20).unwrap();
    assert_eq!(world.sim.inject(KernelFault::CrashAt(N1, point(CrashTiming::Step, 0))), None);
    world.stop_at(30).release(hold);
    world.until(40);
    assert!(world.sim.is_up(N1));
    let hold = arm(&mut world, 50, CrashPoint { blank: true, ..point(CrashTiming::Write, 0) });
    world.stop_at(60).heal();
    world.order_at(70, N1, 1).until(100);
    assert!(world.sim.is_up(N1));
    world.sim.release(hold);
}

#[test]
fn a_crash_point_stays_armed_across_another_crash() {
    let mut world = six_effects();
    let hold = arm(&mut world, 5, point(CrashTiming::Write, 0));
    let other = world.stop_at(6).inject(KernelFault::Crash(N1, None)).unwrap();
    world.stop_at(7).release(other);
    let mut syncs = World::obeying(1, |ctx, _, _| {
        ctx.disk().append("log", b"x").unwrap();
        ctx.sync();
    });
    assert_eq!(run_to_crash(&mut world, hold, 20), None, "this handler never syncs");
    let hold = arm(&mut syncs, 5, point(CrashTiming::Write, 3));
    let other = syncs.stop_at(6).inject(KernelFault::Crash(N1, None)).unwrap();
    syncs.stop_at(7).release(other);
    assert!(run_to_crash(&mut syncs, hold, 20).is_some());
}

#[test]
fn an_untriggered_crash_point_does_not_change_deliveries() {
    let run = |hosts: &[NodeId]| {
        let mut world = World::tuned(
            3,
            |config| config.network.everywhere.latency = crate::kernel::puppet::spread(),
            obey(|ctx, _, order| {
                ctx.disk().append("log", b"x").unwrap();
                ctx.sync();
                ctx.broadcast(word(order));
                ctx.send(N2, word(order));
            }),
        );
        world.stop_at(1);
        for host in hosts {
            let timing = CrashTiming::Send(Some(2));
            let _ = world.sim.inject(KernelFault::CrashAt(*host, point(timing, 1)));
        }
        for millis in 10..30 {
            world.order_at(millis, N1, millis).order_at(millis, N3, millis);
        }
        world.seen(200)
    };
    assert_eq!(run(&[]), run(&[N1, N3]));
}
