//! Faults that reach a host before its first boot.

use seedbed_sim::CrashModel;
use seedbed_sim::control::KernelFault;

use crate::kernel::puppet::{Event, N1, World, ms};

/// One host that would boot within 10 ms. It then sets a timer of 5 ms.
fn world() -> World {
    World::tuned(
        1,
        |config| config.boot_spread = ms(10),
        |_, ctx, event| {
            if event == Event::Boot {
                ctx.set_timer(1, ms(5));
            }
        },
    )
}

#[test]
fn a_crash_or_a_stop_delays_the_first_boot_until_its_release() {
    let kill = KernelFault::Crash(N1, Some(CrashModel::Process));
    for fault in [KernelFault::Crash(N1, None), kill, KernelFault::Wipe(N1), KernelFault::Stop(N1)]
    {
        let mut world = world();
        let hold = world.sim.inject(fault.clone()).expect("the fault must take effect");
        assert_eq!(world.sim.inject(fault.clone()), None, "the host is already down");
        world.stop_at(100).release(hold);
        world.until(200);
        assert_eq!(world.log.take_boots(), [(ms(100), N1)], "{fault:?}");
    }
}

#[test]
fn a_host_that_leaves_before_its_first_boot_waits_for_a_join() {
    let mut world = world();
    assert!(world.sim.inject(KernelFault::Leave(N1)).is_some());
    world.stop_at(50).heal();
    assert!(world.stop_at(100).inject(KernelFault::Join(N1)).is_some());
    world.until(200);
    assert_eq!(world.log.take_boots(), [(ms(100), N1)]);
}

#[test]
fn a_restart_or_a_heal_boots_the_host() {
    for heals in [false, true] {
        let mut world = world();
        world.sim.inject(KernelFault::Crash(N1, None));
        if heals {
            world.stop_at(100).heal();
        } else {
            assert!(world.stop_at(100).restart(N1));
        }
        world.until(200);
        assert_eq!(world.log.take_boots(), [(ms(100), N1)]);
    }
}

#[test]
fn a_paused_host_boots_and_then_waits() {
    let mut world = world();
    let hold = world.sim.inject(KernelFault::Pause(N1)).expect("the fault must take effect");
    assert!(world.stop_at(50).is_up(N1));
    world.stop_at(100).release(hold);
    assert_eq!(world.seen(200), ["100ms n1 timer 1"]);
}
