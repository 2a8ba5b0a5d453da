//! Clock faults, measured in nanoseconds.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use seedbed_sim::control::{ClockFault, HoldId, KernelFault};

use crate::kernel::puppet::{Event, N1, N2, World, at, ms};

const HOUR_MS: u64 = 3_600_000;

/// An action that may end clock faults.
type Heal = fn(&mut World);

/// Pairs of wall clock and monotonic clock readings, in nanoseconds.
type Readings = Rc<RefCell<Vec<(i64, u128)>>>;

/// Operation 0 reads the clocks now. Operation `n` sets a timer that reads them after `n` ms.
fn readers() -> (World, Readings) {
    let readings = Readings::default();
    let out = readings.clone();
    let world = World::new(2, move |_, ctx, event| match event {
        Event::Asked { op: 0, .. } => {
            let reading = (ctx.wall_clock().nanos(), ctx.monotonic_clock().as_nanos());
            out.borrow_mut().push(reading);
        }
        Event::Asked { op, .. } => ctx.set_timer(op as u8, ms(op)),
        Event::Timer(_) => {
            out.borrow_mut().push((ctx.wall_clock().nanos(), ctx.monotonic_clock().as_nanos()))
        }
        Event::Boot | Event::Word { .. } => {}
    });
    (world, readings)
}

fn read(world: &mut World, readings: &Readings, millis: u64) -> (i64, u128) {
    world.order_at(millis, N1, 0).until(millis);
    readings.borrow_mut().pop().expect("the host must have read its clocks")
}

fn inject(world: &mut World, millis: u64, fault: ClockFault) -> HoldId {
    world.stop_at(millis).inject(KernelFault::Clock(N1, fault)).expect("the fault must take effect")
}

const fn nanos(millis: u64) -> i64 {
    millis as i64 * 1_000_000
}

/// Drift affects both clocks of the host, and no other host.
#[test]
fn a_drift_of_100_ppm_gains_360_ms_an_hour() {
    let (mut world, readings) = readers();
    let hold = inject(&mut world, 1_000, ClockFault::Drift(100_000));
    let (wall, monotonic) = read(&mut world, &readings, 1_000 + HOUR_MS);
    let expected = nanos(1_000 + HOUR_MS + 360);
    assert!(wall.abs_diff(expected) <= 1, "{wall}");
    assert!(monotonic.abs_diff(expected as u128) <= 1, "{monotonic}");
    world.order_at(1_000 + HOUR_MS, N2, 0).until(1_000 + HOUR_MS);
    assert_eq!(readings.borrow_mut().pop().unwrap().0, nanos(1_000 + HOUR_MS));
    // After the release, the clock keeps its offset but stops drifting.
    world.sim.release(hold);
    let (wall, _) = read(&mut world, &readings, 1_000 + 2 * HOUR_MS);
    assert!(wall.abs_diff(nanos(1_000 + 2 * HOUR_MS + 360)) <= 2, "{wall}");
}

/// Each drift ends independently of the other.
#[test]
fn drifts_add_up() {
    let (mut world, readings) = readers();
    let first = inject(&mut world, 0, ClockFault::Drift(100_000_000));
    let second = inject(&mut world, 0, ClockFault::Drift(400_000_000));
    assert_eq!(read(&mut world, &readings, 1_000).0, nanos(1_500));
    world.sim.release(first);
    assert!(read(&mut world, &readings, 2_000).0.abs_diff(nanos(2_900)) <= 1);
    world.sim.release(second);
    assert!(read(&mut world, &readings, 3_000).0.abs_diff(nanos(3_900)) <= 2);
}

/// A timer that was set before the drift changed fires at the right local time.
#[test]
fn timers_follow_a_change_of_drift() {
    for (ppb, wall_ms) in [(1_000_000_000, 150), (-500_000_000, 300)] {
        let (mut world, readings) = readers();
        // The timer is due at 200 ms local time.
        world.order_at(0, N1, 200);
        let hold = inject(&mut world, 100, ClockFault::Drift(ppb));
        world.until(wall_ms - 1);
        assert_eq!(readings.borrow().len(), 0);
        world.until(wall_ms);
        assert_eq!(*readings.borrow(), [(nanos(200), 200_000_000)]);
        // The reverse case: set a timer during the drift, then end the drift.
        world.order_at(wall_ms, N1, 100).until(wall_ms + 1);
        readings.borrow_mut().clear();
        world.sim.release(hold);
        world.until(wall_ms + 1_000);
        let due = readings.borrow()[0].1;
        assert!(due.abs_diff(300_000_000) <= 3, "{due}");
    }
}

/// An expired timer has either fired already, or waits for its paused host to resume.
#[test]
fn clock_faults_do_not_reschedule_expired_timers() {
    let (mut world, readings) = readers();
    world.order_at(0, N1, 10).order_at(0, N1, 90).until(20);
    let hold = inject(&mut world, 30, ClockFault::Drift(500_000_000));
    world.stop_at(40).release(hold);
    let pause = world.stop_at(50).inject(KernelFault::Pause(N1)).unwrap();
    // The second timer expires at 85 ms and waits for the host to resume.
    inject(&mut world, 86, ClockFault::Freeze);
    world.stop_at(88).release(pause);
    world.until(200);
    let fired: Vec<i64> = readings.borrow().iter().map(|reading| reading.0).collect();
    assert_eq!(fired, [nanos(10), nanos(91)]);
}

/// A step is permanent. It affects neither the monotonic clock nor timers.
#[test]
fn a_step_moves_the_wall_clock_once() {
    let (mut world, readings) = readers();
    world.order_at(0, N1, 60);
    inject(&mut world, 10, ClockFault::Step(nanos(500)));
    assert_eq!(read(&mut world, &readings, 20), (nanos(520), 20_000_000));
    inject(&mut world, 30, ClockFault::Step(-nanos(700)));
    assert_eq!(read(&mut world, &readings, 40), (nanos(40) - nanos(200), 40_000_000));
    world.stop_at(50).heal();
    world.until(60);
    assert_eq!(readings.borrow_mut().pop().unwrap(), (nanos(60) - nanos(200), 60_000_000));
}

/// The wall clock is offset in every other period. It is correct after the release.
#[test]
fn a_strobe_toggles_the_wall_clock_offset() {
    let (mut world, readings) = readers();
    let strobe = ClockFault::Strobe { by_ns: -nanos(200), period: ms(10) };
    let hold = inject(&mut world, 100, strobe);
    for millis in 100..200 {
        let off = if (millis - 100) / 10 % 2 == 0 { -nanos(200) } else { 0 };
        let (wall, monotonic) = read(&mut world, &readings, millis);
        assert_eq!((wall, monotonic), (nanos(millis) + off, u128::from(millis) * 1_000_000));
    }
    world.stop_at(205).release(hold);
    assert_eq!(read(&mut world, &readings, 205).0, nanos(205));
}

/// After the release, the clocks resume from the values at which they stopped.
#[test]
fn a_freeze_stops_both_clocks_and_all_timers() {
    let (mut world, readings) = readers();
    world.order_at(0, N1, 50);
    let hold = inject(&mut world, 20, ClockFault::Freeze);
    assert_eq!(read(&mut world, &readings, 70), (nanos(20), 20_000_000));
    // This timer is set during the freeze, so it fires 5 ms after the release.
    world.order_at(80, N1, 5).until(999);
    assert_eq!(readings.borrow().len(), 0);
    world.stop_at(1_000).release(hold);
    world.until(1_005);
    assert_eq!(*readings.borrow(), [(nanos(25), 25_000_000)]);
    world.until(1_029);
    assert_eq!(readings.borrow().len(), 1);
    world.until(1_030);
    assert_eq!(readings.borrow()[1], (nanos(50), 50_000_000));
}

/// The clocks stay frozen across a restart, until the last freeze is released.
#[test]
fn freezes_overlap_and_outlast_a_crash() {
    let (mut world, readings) = readers();
    let first = inject(&mut world, 10, ClockFault::Freeze);
    let second = inject(&mut world, 10, ClockFault::Freeze);
    let crash = world.stop_at(20).inject(KernelFault::Crash(N1, None)).unwrap();
    world.stop_at(30).release(crash);
    world.order_at(40, N1, 7);
    world.stop_at(50).release(first);
    assert_eq!(read(&mut world, &readings, 60), (nanos(10), 10_000_000));
    world.stop_at(70).release(second);
    world.until(76);
    assert_eq!(readings.borrow().len(), 0);
    world.until(77);
    assert_eq!(*readings.borrow(), [(nanos(17), 17_000_000)]);
}

#[test]
fn a_frozen_wall_clock_does_not_stop_timers() {
    let (mut world, readings) = readers();
    world.order_at(0, N1, 50);
    let hold = inject(&mut world, 20, ClockFault::FreezeWall);
    world.until(50);
    assert_eq!(readings.borrow_mut().pop().unwrap(), (nanos(20), 50_000_000));
    world.stop_at(60).release(hold);
    assert_eq!(read(&mut world, &readings, 70), (nanos(30), 70_000_000));
}

#[test]
fn no_op_clock_faults_are_rejected() {
    let (mut world, _) = readers();
    let faults = [
        ClockFault::Step(0),
        ClockFault::Drift(0),
        ClockFault::Strobe { by_ns: 0, period: ms(1) },
        ClockFault::Strobe { by_ns: 1, period: Duration::ZERO },
    ];
    for fault in faults {
        assert_eq!(world.stop_at(0).inject(KernelFault::Clock(N1, fault)), None, "{fault:?}");
    }
}

#[test]
fn a_heal_ends_clock_faults_but_a_restart_does_not() {
    let heals: [(bool, Heal); 3] = [
        (true, |world| world.sim.heal()),
        (true, |world| world.sim.heal_core(&[N1])),
        (false, |world| {
            world.sim.restart(N1);
        }),
    ];
    for (ends, heal) in heals {
        let (mut world, readings) = readers();
        inject(&mut world, 0, ClockFault::Drift(1_000_000_000));
        inject(&mut world, 0, ClockFault::Strobe { by_ns: 7, period: Duration::from_secs(100) });
        world.stop_at(100);
        heal(&mut world);
        let expected = if ends { nanos(300) } else { nanos(400) + 7 };
        assert_eq!(read(&mut world, &readings, 200).0, expected);
    }
}

/// An unread clock causes no events. The digest includes every clock fault and its size.
#[test]
fn idle_clocks_cost_no_events_and_faults_are_in_the_digest() {
    let run = |fault: Option<ClockFault>| {
        let (mut world, _) = readers();
        world.stop_at(1);
        if let Some(fault) = fault {
            world.sim.inject(KernelFault::Clock(N1, fault)).unwrap();
        }
        world.sim.run(at(HOUR_MS));
        world.print()
    };
    let mut digests = vec![run(None)];
    for by in [10, 11] {
        digests.push(run(Some(ClockFault::Step(by))));
        digests.push(run(Some(ClockFault::Drift(by))));
        digests.push(run(Some(ClockFault::Strobe { by_ns: by, period: ms(1) })));
    }
    digests.push(run(Some(ClockFault::Freeze)));
    digests.push(run(Some(ClockFault::FreezeWall)));
    let events = digests[0].0;
    assert!(digests.iter().all(|(count, _)| *count == events), "{digests:?}");
    digests.sort_unstable();
    digests.dedup();
    assert_eq!(digests.len(), 9);
}
