//! Slow CPUs, wiped disks, stops, leaves, joins and parameter changes.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use seedbed_sim::NodeId;
use seedbed_sim::control::{Config, Cpu, HoldId, KernelFault, Stop};

use crate::kernel::puppet::{Event, N1, N2, N3, World, at, ms, obey, puppets, word};

const fn slow(speed_ppm: u32, step_ms: u64) -> Cpu {
    Cpu { speed_ppm, step: ms(step_ms) }
}

/// On each request, n1 works for 10 ms and then notifies n2.
fn workers(cpu: Cpu) -> World {
    World::tuned(
        2,
        |config| config.hosts[0].cpu = cpu,
        obey(|ctx, _, order| {
            ctx.busy(ms(10));
            ctx.send(N2, word(order));
        }),
    )
}

fn inject(world: &mut World, millis: u64, fault: KernelFault) -> HoldId {
    world.stop_at(millis).inject(fault).expect("the fault must take effect")
}

/// At half the speed, work takes twice as long. The speed also scales the per-step cost.
#[test]
fn a_slow_processor_takes_longer() {
    for (cpu, arrives_ms) in [
        (Cpu::PLAIN, 111),
        (slow(500_000, 0), 121),
        (slow(2_000_000, 0), 106),
        (slow(1_000_000, 3), 114),
        (slow(100_000, 3), 231),
    ] {
        let mut world = workers(cpu);
        world.order_at(100, N1, 7);
        assert_eq!(world.seen(arrives_ms - 1), Vec::<String>::new(), "{cpu:?}");
        assert_eq!(world.seen(arrives_ms), [format!("{arrives_ms}ms n2 has 7 of n1")]);
    }
}

/// A host handles no events during a step, so the step duration limits its throughput.
#[test]
fn the_cost_of_a_step_bounds_the_rate() {
    let mut world = World::tuned(
        2,
        |config| config.hosts[1].cpu = slow(1_000_000, 4),
        obey(|ctx, _, order| (0..order).for_each(|number| ctx.send(N2, word(number)))),
    );
    world.order_at(100, N1, 1_000).until(1_100);
    // The first message arrives at 101 ms.
    assert_eq!(world.log.take().len(), 250);
}

#[test]
fn slow_faults_combine_and_end_on_release() {
    let mut world = workers(Cpu::PLAIN);
    let first = inject(&mut world, 0, KernelFault::Slow(N1, slow(500_000, 0)));
    let second = inject(&mut world, 0, KernelFault::Slow(N1, slow(500_000, 5)));
    assert_eq!(world.order_at(100, N1, 1).seen(160), Vec::<String>::new());
    assert_eq!(world.seen(161), ["161ms n2 has 1 of n1"]);
    world.sim.release(first);
    assert_eq!(world.order_at(200, N1, 2).seen(231), ["231ms n2 has 2 of n1"]);
    world.sim.release(second);
    assert_eq!(world.order_at(300, N1, 3).seen(311), ["311ms n2 has 3 of n1"]);
    assert_eq!(world.stop_at(400).inject(KernelFault::Slow(N1, Cpu::PLAIN)), None);
}

/// The fault reports `TookEffect` once, when it first lengthens a step. A lower speed does not
/// lengthen a step that takes no time.
#[test]
fn a_slow_fault_reports_its_first_effect() {
    let quick = |cpu: Cpu| {
        let mut world = World::obeying(1, |_, _, _| {});
        let hold = inject(&mut world, 5, KernelFault::Slow(N1, cpu));
        for millis in 10..20 {
            world.sim.wake_at(at(millis), millis);
        }
        let mut struck = 0;
        loop {
            match world.sim.run(at(30)) {
                Stop::Wake(_) => assert!(world.sim.submit(N1, 0).is_some()),
                Stop::TookEffect(it) => {
                    assert_eq!(it, hold);
                    struck += 1;
                }
                Stop::Idle | Stop::Until => return struck,
                stop => panic!("{stop:?}"),
            }
        }
    };
    assert_eq!(quick(slow(1, 0)), 0);
    assert_eq!(quick(slow(1_000_000, 1)), 1);
}

/// Each host counts its boots on disk and broadcasts the count.
fn counters() -> World {
    World::new(3, |_, ctx, event| {
        if event == Event::Boot {
            ctx.disk().append("boots", b"x").unwrap();
            let boots = ctx.disk().len("boots").unwrap();
            ctx.sync();
            ctx.broadcast(word(boots));
        }
    })
}

/// A wipe also erases durable data.
#[test]
fn a_wiped_host_boots_with_an_empty_disk() {
    let mut world = counters();
    world.until(30);
    let hold = inject(&mut world, 30, KernelFault::Crash(N1, None));
    world.stop_at(40).release(hold);
    assert_eq!(world.seen(60)[6..], ["51ms n2 has 2 of n1", "51ms n3 has 2 of n1"]);
    let hold = inject(&mut world, 60, KernelFault::Wipe(N1));
    assert_eq!(world.sim.view().durable(N1).len("boots"), None);
    world.stop_at(70).release(hold);
    assert_eq!(world.seen(90), ["81ms n2 has 1 of n1", "81ms n3 has 1 of n1"]);
    // `Wipe` requires a host that is up. `blank_disk` requires a host that is down.
    let hold = inject(&mut world, 100, KernelFault::Crash(N1, None));
    assert_eq!(world.sim.inject(KernelFault::Wipe(N1)), None);
    assert!(world.sim.blank_disk(N1) && !world.sim.blank_disk(N1) && !world.sim.blank_disk(N2));
    world.sim.release(hold);
    assert_eq!(world.seen(120), ["111ms n2 has 1 of n1", "111ms n3 has 1 of n1"]);
}

/// On each request, n1 writes, syncs, notifies n2 and writes again without a sync.
fn writers(wait_for: Duration) -> World {
    World::obeying(3, move |ctx, _, order| {
        ctx.disk().append("log", b"first").unwrap();
        ctx.sync();
        ctx.send(N2, word(order));
        ctx.disk().append("log", b"second").unwrap();
        ctx.busy(wait_for);
    })
}

/// A graceful stop drains the outbox and syncs all writes. The host handles no further events.
#[test]
fn a_stop_drains_and_syncs() {
    for (busy, down_at) in [(0, 31), (20, 51)] {
        let mut world = writers(ms(busy));
        world.order_at(10, N1, 1);
        let hold = inject(&mut world, 11, KernelFault::Stop(N1));
        assert_eq!(world.sim.inject(KernelFault::Stop(N1)), None);
        world.order_at(12, N1, 2).until(down_at - 2);
        assert!(world.sim.is_up(N1));
        world.until(down_at);
        assert!(!world.sim.is_up(N1), "busy for {busy}");
        assert_eq!(world.sim.view().durable(N1).read("log").unwrap()[..], *b"firstsecond");
        let said = format!("{}ms n2 has 1 of n1", 21 + busy);
        assert_eq!(world.log.take(), [said], "the host must not handle the second request");
        world.stop_at(100).release(hold);
        world.until(101);
        assert!(world.sim.is_up(N1));
    }
}

/// An action that may restart a host.
type Back = fn(&mut World);

/// A heal restarts a stopped host, but not a host that has left.
#[test]
fn a_host_that_left_returns_only_by_join_or_restart() {
    let backs: [(bool, Back); 4] = [
        (false, |world| world.sim.heal()),
        (false, |world| world.sim.heal_core(&[N1])),
        (true, |world| assert!(world.sim.restart(N1))),
        (true, |world| assert!(world.sim.inject(KernelFault::Join(N1)).is_some())),
    ];
    for (returns, back) in backs {
        let mut world = counters();
        world.until(30);
        inject(&mut world, 30, KernelFault::Leave(N1));
        world.until(50);
        assert!(!world.sim.is_up(N1) && !world.sim.takes_part(N1) && world.sim.has_left(N1));
        assert_eq!(world.sim.inject(KernelFault::Leave(N1)), None);
        back(&mut world);
        world.until(60);
        assert_eq!((world.sim.is_up(N1), world.sim.takes_part(N1)), (returns, returns));
    }
    let mut world = counters();
    inject(&mut world, 30, KernelFault::Stop(N1));
    world.stop_at(50).heal();
    world.until(60);
    assert!(world.sim.is_up(N1));
    assert_eq!(world.sim.inject(KernelFault::Join(N1)), None, "the host has not left");
}

/// If the stop is released early, the host boots as soon as it is down. If the host crashes during
/// the stop, it stays down until the crash is released.
#[test]
fn a_stopping_host_can_be_released_or_crashed() {
    let mut world = writers(Duration::ZERO);
    world.order_at(10, N1, 1);
    let hold = inject(&mut world, 11, KernelFault::Stop(N1));
    world.stop_at(12).release(hold);
    world.until(40);
    assert!(world.sim.is_up(N1));
    assert_eq!(world.log.take(), ["21ms n2 has 1 of n1"]);
    let boots = |world: &World| {
        world.sim.milestones().times().find(|times| times.name == "restarted").unwrap().first
    };
    assert_eq!(boots(&world), Some(at(30)));

    let mut world = writers(Duration::ZERO);
    world.order_at(10, N1, 1);
    let stop = inject(&mut world, 11, KernelFault::Stop(N1));
    let crash = inject(&mut world, 12, KernelFault::Crash(N1, None));
    world.stop_at(20).release(stop);
    world.until(30);
    assert!(!world.sim.is_up(N1));
    world.sim.release(crash);
    world.until(31);
    assert!(world.sim.is_up(N1) && world.log.take().is_empty());
}

/// Until a spare joins, it is down and is not a peer. After joining, it knows the members.
#[test]
fn a_spare_host_boots_when_it_joins() {
    let peers = Rc::new(RefCell::new(Vec::new()));
    let seen = peers.clone();
    let mut world = World::tuned(
        3,
        |config| config.hosts[2].spare = true,
        move |_, ctx, event| {
            if event == Event::Boot {
                seen.borrow_mut().push((ctx.me(), ctx.peers().collect::<Vec<NodeId>>()));
                ctx.broadcast(word(1));
            }
        },
    );
    world.until(100);
    assert_eq!(world.sim.members(), [N1, N2]);
    assert!(!world.sim.is_up(N3) && !world.sim.takes_part(N3));
    assert!(!world.sim.restart(N3), "a spare must join before it can restart");
    world.stop_at(100).heal();
    inject(&mut world, 200, KernelFault::Join(N3));
    assert_eq!(world.sim.inject(KernelFault::Join(N3)), None);
    world.log.take();
    assert_eq!(world.seen(210), ["201ms n1 has 1 of n3", "201ms n2 has 1 of n3"]);
    assert_eq!(*peers.borrow(), [(N1, vec![N2]), (N2, vec![N1]), (N3, vec![N1, N2])]);
    assert!(world.sim.takes_part(N3) && world.sim.members() == [N1, N2]);
    // After the join, it crashes and heals like any other host.
    inject(&mut world, 220, KernelFault::Crash(N3, None));
    world.stop_at(230).heal();
    world.until(240);
    assert!(world.sim.is_up(N3));
    // It can also leave and join again.
    inject(&mut world, 250, KernelFault::Leave(N3));
    world.until(260);
    inject(&mut world, 270, KernelFault::Join(N3));
    world.until(280);
    assert!(world.sim.is_up(N3));
}

/// The digest includes the text of the new params.
#[test]
fn params_change_at_the_next_boot() {
    let run = |other: bool, text: &str| {
        let (config, strings) = puppets::<crate::kernel::puppet::Once>(2, |_, ctx, event| {
            if event == Event::Boot {
                ctx.broadcast(word(1));
            }
        });
        let (_, new) = puppets::<crate::kernel::puppet::Once>(1, |_, ctx, event| {
            if event == Event::Boot {
                ctx.send(N2, word(2));
            }
        });
        let mut world = World::of((config, strings));
        world.stop_at(10);
        if other {
            world.sim.set_params(N1, Rc::new(new.clone()), text);
        }
        world.until(20);
        let before = world.log.take().len();
        let hold = inject(&mut world, 20, KernelFault::Stop(N1));
        world.stop_at(30).release(hold);
        world.until(40);
        let digest = world.print().1;
        (before, world.log.take().len(), world.sim.messages().sent, digest)
    };
    let (old, new) = (run(false, ""), run(true, "{}"));
    assert_eq!((old.0, new.0), (2, 2));
    // The new node writes to a separate log, so compare the send counts.
    assert_eq!((old.2, new.2), (3, 3));
    assert_ne!(old.3, new.3);
    assert_ne!(new.3, run(true, "{ }").3);
}

/// A host may crash itself during a leave or a stop. After a leave, it stays down. After a stop, it
/// stays down until the stop is released.
#[test]
fn the_supervisor_does_not_restart_a_host_that_crashes_while_stopping() {
    for fault in [KernelFault::Leave(N1), KernelFault::Stop(N1)] {
        let mut world = World::tuned(
            2,
            |config| config.restart_after = ms(20),
            obey(|ctx, _, _| {
                ctx.busy(ms(10));
                ctx.crash();
            }),
        );
        world.order_at(100, N1, 1);
        let hold = inject(&mut world, 105, fault.clone());
        world.until(200);
        assert!(!world.sim.is_up(N1), "{fault:?}");
        world.stop_at(200).release(hold);
        world.until(210);
        assert_eq!(world.sim.is_up(N1), matches!(fault, KernelFault::Stop(_)));
    }
    // Without a stop or leave, the supervisor restarts the host.
    let mut world =
        World::tuned(2, |config| config.restart_after = ms(20), obey(|ctx, _, _| ctx.crash()));
    world.order_at(100, N1, 1).until(110);
    assert!(!world.sim.is_up(N1));
    world.until(130);
    assert!(world.sim.is_up(N1));
}

#[test]
fn a_huge_step_duration_does_not_overflow() {
    let mut world = workers(slow(1, 1_000_000_000_000));
    world.order_at(100, N1, 7);
    assert_eq!(world.seen(1_000), Vec::<String>::new());
}

#[test]
fn background_work_scales_with_cpu_speed() {
    for (cpu, done_ms) in [(Cpu::PLAIN, 110), (slow(500_000, 0), 120), (slow(1_000_000, 3), 113)] {
        let tune = |config: &mut Config| {
            config.hosts[0].cpu = cpu;
        };
        let mut world = World::tuned(2, tune, obey(|ctx, _, order| ctx.work(order as u8, ms(10))));
        world.order_at(100, N1, 7);
        let seen = world.seen(200);
        assert_eq!(seen, [format!("{done_ms}ms n1 timer 7")], "{cpu:?}");
    }
    let mut world = World::obeying(1, |ctx, _, _| ctx.work(1, ms(10)));
    let hold = inject(&mut world, 5, KernelFault::Slow(N1, slow(100_000, 0)));
    world.order_at(10, N1, 0);
    assert_eq!(world.sim.run(at(50)), Stop::TookEffect(hold), "the fault must take effect");
    assert_eq!(world.seen(200), ["110ms n1 timer 1"]);
}

#[test]
fn initial_files_are_durable_and_readable_at_first_boot() {
    let mut world = World::tuned(
        1,
        |config| config.hosts[0].files = vec![("in/one".into(), (*b"text").into())],
        |state, ctx, event| {
            if event == Event::Boot {
                *state = ctx.disk().read("in/one").unwrap().len() as u64;
            }
        },
    );
    world.until(1);
    assert_eq!(world.sim.view().node(N1).unwrap().state, 4);
    assert_eq!(world.sim.view().durable(N1).len("in/one"), Some(4));
}
