//! Crashes, incarnations, and supervisors.

use std::collections::BTreeSet;

use seedbed_sim::CrashModel;
use seedbed_sim::control::{KernelFault, RESTARTED, Stop, UNSYNCED_DATA_LOST};

use crate::kernel::puppet::{Event, N1, N2, World, at, ms, obey, word};

fn crash(world: &mut World, millis: u64, model: CrashModel) -> seedbed_sim::control::HoldId {
    let hold = world.stop_at(millis).inject(KernelFault::Crash(N1, Some(model)));
    hold.expect("n1 is up")
}

/// Durable data survives.
#[test]
fn crash_drops_memory_and_gated_outputs() {
    let mut world = World::new(2, |state, ctx, event| {
        if let Event::Asked { op, .. } = event {
            *state = op;
            ctx.disk().append("log", &[op as u8]).unwrap();
            ctx.sync();
            ctx.send(N2, word(op));
        }
    });
    world.order_at(5, N1, 1).order_at(20, N1, 2);
    let hold = crash(&mut world, 25, CrashModel::Strict);
    assert!(world.sim.view().node(N1).is_none() && !world.sim.is_up(N1));
    world.stop_at(50).release(hold);
    assert_eq!(world.seen(90), ["16ms n2 has 1 of n1"]);
    let view = world.sim.view();
    assert_eq!(view.node(N1).unwrap().state, 0);
    assert_eq!(view.disk(N1).read("log").unwrap(), &[1][..]);
    assert_eq!(world.sim.messages().sent, 1);
    assert_eq!(world.sim.messages().in_flight_at_end, 0);
}

/// Writes one byte to each of three files, then crashes during or after the sync. Returns the
/// combinations of file lengths that 300 seeds produce.
fn survivors(model: CrashModel, synced: bool) -> BTreeSet<Vec<Option<u64>>> {
    let survivors = (0..300).map(|seed| {
        let mut world = World::tuned(
            1,
            |config| config.seed = seed,
            obey(move |ctx, _, _| {
                for file in ["a", "b", "c"] {
                    ctx.disk().append(file, b"x").unwrap();
                }
                ctx.sync();
            }),
        );
        world.order_at(1, N1, 0);
        let when = if synced { 15 } else { 5 };
        let hold = crash(&mut world, when, model);
        world.stop_at(20).release(hold);
        world.until(30);
        let disk = world.sim.view().disk(N1);
        ["a", "b", "c"].map(|file| disk.len(file)).to_vec()
    });
    survivors.collect()
}

/// `strict` keeps no unsynced write, `ordered` keeps a prefix, and `reorder` keeps any subset. A
/// sync of several files is not atomic: a crash during the sync can keep only some of them.
#[test]
fn crash_model_decides_which_writes_survive() {
    let nothing = vec![None, None, None];
    let all = vec![Some(1), Some(1), Some(1)];
    assert_eq!(survivors(CrashModel::Strict, false), BTreeSet::from([nothing.clone()]));
    let ordered = survivors(CrashModel::Ordered, false);
    assert_eq!(ordered, survivors(CrashModel::Torn, false), "one byte cannot be torn");
    assert_eq!(ordered.len(), 7, "expected every prefix of 3 creations and 3 writes: {ordered:?}");
    assert!(ordered.contains(&nothing) && ordered.contains(&all));
    assert!(ordered.contains(&vec![Some(1), Some(0), None]));
    assert!(ordered.iter().all(|left| left[2].is_none() || left[0] == Some(1)));
    let reorder = survivors(CrashModel::Reorder, false);
    assert!(reorder.contains(&vec![None, None, Some(1)]), "{reorder:?}");
    for model in [CrashModel::Strict, CrashModel::Torn, CrashModel::Reorder] {
        assert_eq!(survivors(model, true), BTreeSet::from([all.clone()]), "synced data was lost");
    }
}

/// `torn` is the default crash model.
#[test]
fn torn_write_ends_at_a_sector_boundary() {
    let lengths: BTreeSet<_> = (0..200)
        .map(|seed| {
            let mut world = World::tuned(
                1,
                |config| config.seed = seed,
                obey(|ctx, _, _| ctx.disk().append("log", &[1; 1200]).unwrap()),
            );
            world.order_at(1, N1, 0);
            world.stop_at(2).inject(KernelFault::Crash(N1, None)).unwrap();
            world.sim.view().disk(N1).len("log").unwrap_or(0)
        })
        .collect();
    assert_eq!(lengths, BTreeSet::from([0, 512, 1024, 1200]));
}

#[test]
fn crash_discards_timers_syncs_and_busy_time() {
    let mut world = World::obeying(2, |ctx, _, order| match order {
        0 => {
            ctx.set_timer(1, ms(20));
            ctx.disk().append("log", b"x").unwrap();
            ctx.sync();
            ctx.send(N2, word(1));
        }
        1 => {
            ctx.send(N2, word(2));
            ctx.busy(ms(1000));
        }
        // The previous incarnation set a timer with the same tag. This timer expires later.
        _ => {
            ctx.send(N2, word(3));
            ctx.set_timer(1, ms(50));
        }
    });
    world.order_at(5, N1, 0).order_at(6, N1, 1);
    let hold = crash(&mut world, 8, CrashModel::Strict);
    world.stop_at(9).release(hold);
    world.order_at(10, N1, 2);
    assert_eq!(world.seen(3000), ["11ms n2 has 3 of n1", "60ms n1 timer 1"]);
    assert_eq!(world.sim.view().disk(N1).len("log"), None);
}

/// Datagrams from a crashed host still arrive. A new incarnation can therefore receive replies to
/// messages of the previous one.
#[test]
fn datagrams_in_flight_survive_a_crash() {
    let mut world = World::tuned(
        2,
        |config| {
            config.network.everywhere.latency = seedbed_sim::Distribution::Constant(10_000_000);
        },
        |_, ctx, event| match event {
            Event::Asked { op, .. } => ctx.send(N2, word(op)),
            Event::Word { from, value } if from == N1 => ctx.send(from, word(value + 1)),
            Event::Boot | Event::Word { .. } | Event::Timer(_) => {}
        },
    );
    world.order_at(5, N1, 1);
    let hold = crash(&mut world, 6, CrashModel::Strict);
    world.stop_at(20).release(hold);
    assert_eq!(world.seen(99), ["15ms n2 has 1 of n1", "25ms n1 has 2 of n2"]);
}

/// A crash drops the messages in the inbox and those that arrive later. All count as `host_down`.
#[test]
fn messages_to_a_crashed_host_are_dropped() {
    let mut world = World::obeying(2, |ctx, me, order| match me {
        N1 => ctx.busy(ms(50)),
        _ => ctx.send(N1, word(order)),
    });
    world.order_at(5, N1, 0).order_at(6, N2, 1);
    let hold = crash(&mut world, 10, CrashModel::Strict);
    world.order_at(11, N2, 2);
    world.stop_at(20).release(hold);
    world.order_at(21, N2, 3);
    assert_eq!(world.seen(99), ["22ms n1 has 3 of n2"]);
    let messages = world.sim.messages();
    assert_eq!((messages.sent, messages.delivered, messages.host_down), (3, 1, 2));
}

/// Crashing or pausing a crashed host has no effect. A cut without links has no effect either.
#[test]
fn fault_without_effect_returns_no_hold() {
    let mut world = World::obeying(1, |_, _, _| {});
    crash(&mut world, 5, CrashModel::Strict);
    let before = world.sim.digest();
    assert_eq!(world.sim.inject(KernelFault::Crash(N1, None)), None);
    assert_eq!(world.sim.inject(KernelFault::Pause(N1)), None);
    assert_eq!(world.sim.inject(KernelFault::Cut(Vec::new().into())), None);
    assert_eq!(world.sim.digest(), before);
}

fn self_crashing_world() -> World {
    World::obeying(2, |ctx, _, order| {
        ctx.send(N2, word(order));
        if order == 1 {
            ctx.crash();
        }
    })
}

#[test]
fn supervisor_restarts_a_host_that_crashes_itself() {
    let mut world = self_crashing_world();
    world.order_at(5, N1, 1);
    world.stop_at(6);
    assert!(!world.sim.is_up(N1));
    world.until(1004);
    assert!(!world.sim.is_up(N1));
    world.until(1005);
    assert!(world.sim.is_up(N1));
    assert_eq!(world.log.take(), ["6ms n2 has 1 of n1"]);
    let restarted = world.sim.milestones().times().find(|times| times.name == RESTARTED).unwrap();
    assert_eq!(restarted.first, Some(at(1005)));
}

/// A scheduled restart applies only to the incarnation that crashed itself.
#[test]
fn supervisor_does_not_end_a_later_crash_fault() {
    let mut world = self_crashing_world();
    world.order_at(5, N1, 1);
    assert!(world.stop_at(100).restart(N1));
    crash(&mut world, 200, CrashModel::Strict);
    world.until(5000);
    assert!(!world.sim.is_up(N1), "the crash fault must still hold n1");
    assert!(world.sim.restart(N1));
    world.until(5001);
    assert!(world.sim.is_up(N1));
}

/// The heal restarts the host immediately and makes the scheduled restart obsolete.
#[test]
fn crash_loop_restarts_once_per_restart_delay() {
    let mut world = World::new(1, |_, ctx, event| {
        if event == Event::Boot {
            ctx.crash();
        }
    });
    world.until(100);
    world.sim.heal();
    world.until(2500);
    let boots: Vec<_> = world.log.take_boots().iter().map(|(at, _)| at.as_millis()).collect();
    assert_eq!(boots, [0, 100, 1100, 2100]);
}

#[test]
fn losing_unsynced_data_reaches_a_builtin_milestone() {
    for (writes, lost) in [(false, None), (true, Some(at(5)))] {
        let mut world = World::obeying(1, move |ctx, _, _| {
            if writes {
                ctx.disk().append("log", b"x").unwrap();
            }
        });
        world.order_at(1, N1, 0);
        crash(&mut world, 5, CrashModel::Strict);
        let milestone =
            world.sim.milestones().times().find(|times| times.name == UNSYNCED_DATA_LOST);
        assert_eq!(milestone.unwrap().first, lost);
        assert_eq!(world.sim.run(at(9)), Stop::Idle);
    }
}
