//! Syncs that block their step, and syncs that notify the node. A sync takes 10 ms here, and a
//! message takes 1 ms.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use seedbed_sim::control::{CrashPoint, CrashTiming, DiskFault, FailureMode, KernelFault, Rate};
use seedbed_sim::{Context, CrashModel, File, NodeId, Watch};

use crate::kernel::puppet::*;
use crate::kernel::spy::spy;

fn write(ctx: &mut Context<'_, Puppet>, path: &str) -> File {
    let file = ctx.file_system().create(path).unwrap();
    file.write_all_at(b"new", 0).unwrap();
    file
}

fn two_hosts(seed: u64, act: impl Fn(&mut Context<'_, Puppet>, NodeId, u64) + 'static) -> World {
    let (mut config, params) = puppets(2, obey(act));
    config.seed = seed;
    World::of((config, params))
}

/// On order 0, the host sends 1, syncs, sends 2, syncs again and sends 3. It sends any other order
/// at once.
fn two_syncs() -> World {
    two_syncs_with_seed(7)
}

fn two_syncs_with_seed(seed: u64) -> World {
    two_hosts(seed, |ctx, _, order| {
        if order != 0 {
            return ctx.send(N2, word(order));
        }
        ctx.send(N2, word(1));
        write(ctx, "a").sync().unwrap();
        ctx.send(N2, word(2));
        write(ctx, "b").sync().unwrap();
        ctx.send(N2, word(3));
    })
}

fn fail_next_sync(world: &mut World) {
    let fault = DiskFault::new(FailureMode::FailedSyncs(Rate::next(1)), 0);
    world.stop_at(1).inject(KernelFault::Disk(N1, fault));
}

#[test]
fn a_blocking_sync_delays_the_rest_of_the_step_and_all_other_events() {
    let mut world = two_syncs();
    world.order_at(10, N1, 0).order_at(12, N1, 7);
    let expected = [
        "11ms n2 has 1 of n1",
        "21ms n2 has 2 of n1",
        "31ms n2 has 3 of n1",
        "31ms n2 has 7 of n1",
    ];
    assert_eq!(world.seen(100), expected);
}

#[test]
fn a_blocking_sync_of_a_clean_file_takes_no_time() {
    let mut world = World::obeying(2, |ctx, _, _| {
        ctx.file_system().sync_dir("/").unwrap();
        ctx.send(N2, word(1));
    });
    assert_eq!(world.order_at(10, N1, 0).seen(100), ["11ms n2 has 1 of n1"]);
}

#[test]
fn a_timer_starts_after_the_blocking_sync_that_precedes_it() {
    let mut world = World::obeying(1, |ctx, _, _| {
        ctx.set_timer(1, ms(15));
        write(ctx, "a").sync().unwrap();
        ctx.set_timer(2, ms(15));
    });
    assert_eq!(world.order_at(10, N1, 0).seen(100), ["25ms n1 timer 1", "35ms n1 timer 2"]);
}

#[test]
fn a_crash_during_a_blocking_sync_discards_the_later_calls_and_outputs() {
    for model in [CrashModel::Process, CrashModel::Reorder] {
        for seed in 0..20 {
            let mut world = two_syncs_with_seed(seed);
            world.order_at(10, N1, 0).stop_at(15).inject(KernelFault::Crash(N1, Some(model)));
            assert_eq!(world.seen(100), ["11ms n2 has 1 of n1"]);
            let disk = world.sim.disk(N1).view();
            assert!(!disk.exists("b"));
            assert!(model != CrashModel::Process || disk.len("a") == Some(3));
        }
    }
}

#[test]
fn invariants_see_a_blocked_step_only_after_its_last_sync() {
    let mut world = two_syncs();
    let times = Rc::new(RefCell::new(Vec::new()));
    let record = times.clone();
    world.sim.set_invariants(vec![spy("steps", Watch::HANDLED, move |seen, view| {
        if matches!(seen, seedbed_sim::Observation::Handled { host: N1, .. }) {
            record.borrow_mut().push(view.now());
        }
        Ok(())
    })]);
    world.order_at(10, N1, 0).order_at(50, N1, 0).stop_at(65).inject(KernelFault::Crash(N1, None));
    world.until(100);
    assert_eq!(times.take(), [at(0), at(30)]);
}

#[test]
fn invariants_never_see_a_step_that_a_crash_cuts_between_its_syncs() {
    for salt in 0..40 {
        let mut world = two_syncs();
        let point = CrashPoint { at: CrashTiming::Disk, model: None, blank: false, salt };
        world.sim.set_invariants(vec![spy("synced", Watch::HANDLED, |_, view| {
            let has_synced_only_a = view.now() == at(20);
            seedbed_sim::ensure(!has_synced_only_a, || "the step is shown too early".to_owned())
        })]);
        world.stop_at(1).inject(KernelFault::CrashAt(N1, point));
        world.order_at(10, N1, 0).until(100);
    }
}

#[test]
fn a_blocking_sync_after_a_crash_does_not_let_the_step_go_on() {
    let mut world = World::obeying(2, |ctx, _, _| {
        ctx.crash();
        write(ctx, "a").sync().unwrap();
        ctx.send(N2, word(1));
    });
    assert_eq!(world.order_at(10, N1, 0).seen(100), [""; 0]);
    assert!(!world.sim.is_up(N1));
}

#[test]
fn a_stuck_disk_and_a_pause_each_keep_the_step_waiting() {
    let stuck = KernelFault::Disk(N1, DiskFault::new(FailureMode::Stuck, 0));
    for fault in [stuck, KernelFault::Pause(N1)] {
        let mut world = two_syncs();
        let hold = world.order_at(10, N1, 0).stop_at(15).inject(fault).unwrap();
        world.stop_at(50).release(hold);
        let expected = ["11ms n2 has 1 of n1", "51ms n2 has 2 of n1", "61ms n2 has 3 of n1"];
        assert_eq!(world.seen(100), expected);
    }
}

#[test]
fn a_graceful_stop_waits_for_the_blocked_step() {
    let mut world = two_syncs();
    world.order_at(10, N1, 0).stop_at(15).inject(KernelFault::Stop(N1));
    assert_eq!(world.seen(100).len(), 3);
    assert!(!world.sim.is_up(N1) && world.sim.disk(N1).durable().exists("b"));
}

#[test]
fn a_crash_between_disk_calls_respects_the_blocking_syncs() {
    let mut states = BTreeSet::new();
    for salt in 0..300 {
        let mut world = two_hosts(salt, |ctx, _, _| {
            let files = ctx.file_system();
            write(ctx, "temp").sync().unwrap();
            files.rename("temp", "state").unwrap();
            files.sync_dir("/").unwrap();
            ctx.send(N2, word(1));
        });
        let model = Some(CrashModel::Reorder);
        let point = CrashPoint { at: CrashTiming::Disk, model, blank: false, salt };
        world.stop_at(1).inject(KernelFault::CrashAt(N1, point));
        let acknowledged = world.order_at(10, N1, 0).seen(100).len();
        let disk = world.sim.disk(N1).view();
        let files = disk.list("").map(|path| format!("{path}:{} ", disk.len(path).unwrap()));
        states.insert(format!("{}acks:{acknowledged}", files.collect::<String>()));
    }
    let allowed = ["acks:0", "state:3 acks:0", "state:3 acks:1", "temp:0 acks:0", "temp:3 acks:0"];
    assert_eq!(Vec::from_iter(states), allowed);
}

#[test]
fn the_error_of_a_blocking_sync_reaches_only_its_call() {
    let mut world = World::obeying(2, |ctx, _, _| {
        let has_failed = write(ctx, "a").sync().is_err();
        ctx.send(N2, word(has_failed.into()));
    });
    fail_next_sync(&mut world);
    assert_eq!(world.order_at(10, N1, 0).seen(100), ["21ms n2 has 1 of n1"]);
    assert!(world.sim.is_up(N1), "`on_disk_error` would have rebooted the host");
}

#[test]
fn outputs_after_a_blocking_sync_still_depend_on_an_earlier_failed_sync() {
    let mut world = World::obeying(2, |ctx, _, _| {
        ctx.disk().append("a", b"lost").unwrap();
        ctx.sync();
        write(ctx, "b").sync().unwrap();
        ctx.send(N2, word(1));
    });
    fail_next_sync(&mut world);
    assert_eq!(world.order_at(10, N1, 0).seen(100), [""; 0]);
}

/// On order 0, the host starts a sync and sends 1. It sends any other order after `ctx.sync()`.
fn notified() -> World {
    World::obeying(2, |ctx, _, order| {
        if order == 0 {
            write(ctx, "a").start_sync().unwrap();
            ctx.send(N2, word(1));
        } else {
            ctx.sync_file("a");
            ctx.send(N2, word(order));
        }
    })
}

#[test]
fn a_started_sync_holds_back_nothing_and_notifies_the_node() {
    let mut world = notified();
    world.order_at(10, N1, 0).order_at(12, N1, 0);
    let expected =
        ["11ms n2 has 1 of n1", "13ms n2 has 1 of n1", "20ms n1 synced", "30ms n1 synced"];
    assert_eq!(world.seen(100), expected);
}

#[test]
fn a_started_sync_without_pending_writes_notifies_at_once() {
    let mut world = World::obeying(1, |ctx, _, _| _ = ctx.start_sync());
    assert_eq!(world.order_at(10, N1, 0).seen(100), ["10ms n1 synced"]);
}

#[test]
fn the_notice_has_the_error_and_outputs_that_joined_the_sync_are_dropped() {
    let mut world = notified();
    fail_next_sync(&mut world);
    world.order_at(10, N1, 0).order_at(12, N1, 7);
    assert_eq!(world.seen(100), ["11ms n2 has 1 of n1", "20ms n1 failed to sync"]);
}

#[test]
fn a_new_process_gets_no_notice_of_an_old_sync() {
    let mut world = notified();
    let kill = KernelFault::Crash(N1, Some(CrashModel::Process));
    let hold = world.order_at(10, N1, 0).stop_at(12).inject(kill).unwrap();
    world.sim.release(hold);
    assert_eq!(world.seen(100), ["11ms n2 has 1 of n1"]);
}

#[test]
fn reads_through_a_handle_take_time() {
    let slow_reads = |config: &mut seedbed_sim::control::Config| {
        config.hosts[0].disk.read = seedbed_sim::Distribution::Constant(5_000_000);
    };
    let read = obey(|ctx, _, _| {
        write(ctx, "a");
        ctx.file_system().read("a").unwrap();
        ctx.send(N2, word(1));
    });
    let mut world = World::tuned(2, slow_reads, read);
    assert_eq!(world.order_at(10, N1, 0).seen(100), ["16ms n2 has 1 of n1"]);
}
