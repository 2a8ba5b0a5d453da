//! Milestones: when a run first reaches them, and when it reaches them again after the heal.

use seedbed_sim::control::{KernelFault, Stop};
use seedbed_sim::{HostValue, Milestone, SimTime};

use crate::kernel::puppet::{Event, N1, N2, N3, Puppet, World, at, ms};

/// Creates hosts that store each submitted number as their state. The milestones test that state.
fn states(count: u32) -> World {
    let mut world = World::new(count, |state, ctx, event| {
        if let Event::Asked { op, .. } = event {
            *state = op;
            if op == 7 {
                ctx.reached("seven");
            }
        }
    });
    world.sim.set_milestones(vec![
        Milestone::anywhere("some", "one host has five", |_, _, node: &Puppet| node.state == 5),
        Milestone::everywhere("all", "all hosts have five", |_, _, node: &Puppet| node.state == 5),
        Milestone::reported("seven", "one host has said seven"),
        Milestone::anywhere("two", "two hosts have five", |world, _, _: &Puppet| {
            world.nodes().filter(|(_, node)| node.state == 5).count() == 2
        }),
    ]);
    world
}

type Times = (Option<SimTime>, Option<SimTime>);

fn times(world: &World, name: &str) -> Times {
    let found = world.sim.milestones().times().find(|times| times.name == name).unwrap();
    (found.first, found.after_heal)
}

/// `anywhere` needs one host, and `everywhere` needs all hosts that are up.
#[test]
fn milestones_keep_the_time_they_were_first_reached() {
    let mut world = states(3);
    world.order_at(5, N1, 5).order_at(6, N2, 5).order_at(7, N1, 0).order_at(8, N1, 5);
    world.until(9);
    assert_eq!(times(&world, "some"), (Some(at(5)), None));
    assert_eq!(times(&world, "two"), (Some(at(6)), None));
    assert_eq!(times(&world, "all"), (None, None));
    world.order_at(10, N3, 5).order_at(11, N3, 7).order_at(12, N3, 7).until(20);
    assert_eq!(times(&world, "all"), (Some(at(10)), None));
    assert_eq!(times(&world, "seven"), (Some(at(11)), None));
}

#[test]
fn everywhere_ignores_crashed_hosts() {
    let mut world = states(3);
    world.order_at(5, N1, 5).order_at(5, N2, 5);
    world.stop_at(9).inject(KernelFault::Crash(N3, None)).unwrap();
    world.until(20);
    assert_eq!(times(&world, "all"), (Some(at(9)), None));
}

#[test]
fn everywhere_waits_until_all_hosts_have_booted() {
    let mut world = World::tuned(3, |config| config.boot_spread = ms(10), |_, _, _| {});
    let up = Milestone::everywhere("up", "all hosts are up", |_, _, _: &Puppet| true);
    world.sim.set_milestones(vec![up]);
    world.until(20);
    let boots = world.log.take_boots();
    let last = boots.iter().map(|(at, _)| *at).max().unwrap();
    assert!(boots.iter().any(|(at, _)| *at < last));
    assert_eq!(times(&world, "up").0, Some(SimTime::ZERO + last));
}

/// If a milestone holds at the heal, the run reaches it again immediately. Otherwise the run
/// reaches it the next time it holds.
#[test]
fn milestones_are_evaluated_again_after_the_heal() {
    let mut world = states(3);
    world.order_at(5, N1, 5).order_at(5, N2, 5).order_at(5, N3, 5).order_at(6, N1, 7);
    world.stop_at(10).inject(KernelFault::Crash(N3, None)).unwrap();
    world.order_at(11, N1, 5).until(12);
    assert_eq!(times(&world, "all"), (Some(at(5)), None));
    world.stop_at(20).heal();
    world.until(25);
    assert_eq!(times(&world, "some"), (Some(at(5)), Some(at(20))));
    assert_eq!(times(&world, "two"), (Some(at(5)), Some(at(20))));
    assert_eq!(times(&world, "all"), (Some(at(5)), None), "n3 lost its state in the crash");
    assert_eq!(times(&world, "seven"), (Some(at(6)), None));
    world.order_at(30, N3, 5).order_at(31, N2, 7).until(40);
    assert_eq!(times(&world, "all"), (Some(at(5)), Some(at(30))));
    assert_eq!(times(&world, "seven"), (Some(at(6)), Some(at(31))));
}

#[test]
fn undeclared_milestone_is_a_violation() {
    let mut world = World::obeying(1, |ctx, _, _| ctx.reached("typo"));
    world.order_at(5, N1, 0);
    assert_eq!(world.sim.run(at(9)), Stop::Violation);
    assert!(world.sim.violations()[0].message.contains("unknown milestone `typo`"));
}

/// `keep_host_times` records when each host first satisfies an `everywhere` or `each_host`
/// milestone. It changes neither the run's milestone times nor its digest.
#[test]
fn host_times_are_recorded_on_request() {
    let run = |keep: bool| {
        let mut world = World::new(3, |state, _, event| {
            if let Event::Asked { op, .. } = event {
                *state = op;
            }
        });
        world.sim.set_milestones(vec![
            Milestone::anywhere("some", "one host has five", |_, _, node: &Puppet| node.state == 5),
            Milestone::everywhere("all", "all have five", |_, _, node: &Puppet| node.state == 5),
            Milestone::each_host("own", "the host has six", |_, _, node: &Puppet| node.state == 6),
        ]);
        if keep {
            world.sim.keep_host_times();
        }
        world.order_at(5, N1, 5).order_at(6, N2, 6).order_at(7, N1, 6).order_at(8, N3, 5);
        world.order_at(9, N2, 5).order_at(10, N1, 5).order_at(11, N3, 6).until(20);
        world
    };
    let world = run(true);
    let by_host = world.sim.milestones().host_times();
    assert_eq!(
        by_host,
        [
            ("all", vec![(N1, at(5)), (N2, at(9)), (N3, at(8))]),
            ("own", vec![(N1, at(7)), (N2, at(6)), (N3, at(11))]),
        ]
    );
    let plain = run(false);
    assert!(plain.sim.milestones().host_times().is_empty());
    for name in ["some", "all", "own"] {
        assert_eq!(times(&world, name), times(&plain, name), "{name}");
    }
    assert_eq!(times(&world, "all"), (Some(at(10)), None));
    assert_eq!(times(&world, "own"), (None, None));
    assert_eq!(world.sim.digest(), plain.sim.digest());
}

/// A host may be down when the run reaches the milestone. The kernel records that host's time
/// later.
#[test]
fn host_times_are_kept_across_the_heal() {
    let mut world = states(3);
    world.sim.keep_host_times();
    world.order_at(5, N1, 5);
    let crash = world.stop_at(6).inject(KernelFault::Crash(N2, None)).unwrap();
    world.order_at(7, N3, 5).until(8);
    assert_eq!(times(&world, "all").0, Some(at(7)));
    world.stop_at(9).release(crash);
    world.stop_at(10).heal();
    world.order_at(12, N2, 5).order_at(13, N1, 5).until(20);
    let (_, hosts) = world.sim.milestones().host_times().remove(0);
    assert_eq!(hosts, [(N1, at(5)), (N2, at(12)), (N3, at(7))]);
}

/// All hosts that are up must have the same value, and the predicate must accept it.
/// `HostValue::Nothing` never matches another host.
#[test]
fn converged_requires_equal_values_on_all_running_hosts() {
    let mut world = World::new(3, |state, _, event| {
        if let Event::Asked { op, .. } = event {
            *state = op;
        }
    });
    world.sim.set_milestones(vec![
        Milestone::converged("alike", "all have the same", has, |_, _| true),
        Milestone::converged("five", "all have five", has, |_, common| common == 5),
    ]);
    fn has(node: &Puppet) -> HostValue {
        match node.state {
            0 => HostValue::Nothing,
            99 => HostValue::Absent,
            state => HostValue::Digest(state),
        }
    }
    world.order_at(5, N1, 4).order_at(6, N2, 4).order_at(7, N1, 5).order_at(8, N3, 4).until(10);
    assert_eq!(times(&world, "alike"), (None, None));
    world.order_at(11, N1, 4).until(15);
    assert_eq!(times(&world, "alike"), (Some(at(11)), None));
    world.order_at(16, N1, 5).order_at(17, N2, 5).until(20);
    assert_eq!(times(&world, "five"), (None, None), "n3 has four");
    // Crashed hosts are ignored.
    world.stop_at(21).inject(KernelFault::Crash(N3, None)).unwrap();
    world.until(25);
    assert_eq!(times(&world, "five"), (Some(at(21)), None));
    world.stop_at(30).heal();
    world.until(35);
    assert_eq!(times(&world, "alike"), (Some(at(11)), None), "n3 lost its state in the crash");
    // Hosts that do not participate are ignored, unless no host participates.
    world.order_at(40, N3, 99).until(45);
    assert_eq!(times(&world, "five"), (Some(at(21)), Some(at(40))));
    assert_eq!(times(&world, "alike"), (Some(at(11)), Some(at(40))));
}
