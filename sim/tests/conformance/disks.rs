//! Disk latency, throughput, capacity and durability, under settings and faults.

use std::time::Duration;

use seedbed_sim::control::{FailureMode, HoldId, KernelFault, Rate, SpaceLimit};
use seedbed_sim::disk::{DiskErrorKind, DiskFault};
use seedbed_sim::{Distribution, NodeId, Probability};

use crate::kernel::puppet::{Event, N1, N2, N3, Puppet, World, ms, obey, word};

pub fn hold(world: &mut World, millis: u64, host: NodeId, mode: FailureMode) -> HoldId {
    let fault = KernelFault::Disk(host, DiskFault::new(mode, 7));
    world.stop_at(millis).inject(fault).expect("the fault must take effect")
}

/// On each request, the host appends `op` bytes, syncs and notifies n2.
fn writer() -> impl Fn(&mut u64, &mut seedbed_sim::Context<'_, Puppet>, Event) {
    obey(|ctx, _, order| {
        ctx.disk().append("log", &vec![1; order as usize]).unwrap();
        ctx.sync();
        ctx.send(N2, word(order));
    })
}

/// A sync also waits for earlier syncs.
#[test]
fn a_sync_takes_latency_plus_transfer_time() {
    let mut world =
        World::tuned(2, |config| config.hosts[0].disk.throughput = Some(1_000_000), writer());
    world.order_at(5, N1, 7000);
    // 10 ms of disk latency, 7 ms of transfer and 1 ms of network latency.
    assert_eq!(world.seen(60), ["23ms n2 has 7000 of n1"]);
    world.order_at(100, N1, 1500).order_at(101, N1, 250);
    assert_eq!(
        world.seen(200),
        ["112500us n2 has 1500 of n1", "122750us n2 has 250 of n1"],
        "the syncs take 11.5 ms and 10.25 ms"
    );
}

#[test]
fn transfers_take_no_time_without_a_throughput_limit() {
    let mut world = World::tuned(2, |_| {}, writer());
    world.order_at(5, N1, 7_000_000);
    assert_eq!(world.seen(60), ["16ms n2 has 7000000 of n1"]);
}

/// The host is busy during the read.
#[test]
fn a_read_takes_latency_plus_transfer_time() {
    let mut world = World::tuned(
        2,
        |config| {
            config.hosts[0].disk.throughput = Some(1_000_000);
            config.hosts[0].disk.read = Distribution::Constant(2_000_000);
        },
        obey(|ctx, _, order| match order {
            0 => ctx.disk().append("log", &[1; 9000]).unwrap(),
            _ => {
                let read = ctx.disk().read_at("log", 1000, order).unwrap().len();
                ctx.disk().read_at("log", 0, order).unwrap();
                ctx.send(N2, word(read as u64));
            }
        }),
    );
    world.order_at(5, N1, 0).order_at(10, N1, 1500).order_at(11, N1, 1);
    assert_eq!(
        world.seen(100),
        ["18ms n2 has 1500 of n1", "22002us n2 has 1 of n1"],
        "the steps take 2 * (2 ms + 1.5 ms) and 2 * (2 ms + 1 us)"
    );
}

/// The fault scales the duration of each read and sync by `percent`, then adds `by`.
#[test]
fn a_slow_disk_takes_longer_until_released() {
    let mut world = World::tuned(
        2,
        |config| config.hosts[0].disk.read = Distribution::Constant(1_000_000),
        obey(|ctx, _, order| {
            if order == 0 {
                ctx.disk().read("log").unwrap();
            } else {
                ctx.disk().append("log", b"x").unwrap();
                ctx.sync();
            }
            ctx.send(N2, word(order));
        }),
    );
    let slow = hold(&mut world, 4, N1, FailureMode::Slow { percent: 350, by: ms(2) });
    world.order_at(5, N1, 1).order_at(60, N1, 0);
    assert_eq!(world.seen(90), ["43ms n2 has 1 of n1", "66500us n2 has 0 of n1"]);
    world.stop_at(100).release(slow);
    world.order_at(105, N1, 1).order_at(160, N1, 0);
    assert_eq!(world.seen(190), ["116ms n2 has 1 of n1", "162ms n2 has 0 of n1"]);
}

#[test]
fn a_recovered_disk_drains_its_backlog_at_normal_speed() {
    let mut world = World::tuned(2, |_| {}, writer());
    let slow = hold(&mut world, 4, N1, FailureMode::Slow { percent: 10_000, by: Duration::ZERO });
    for order in 1..=4 {
        world.order_at(4 + order, N1, order);
    }
    world.stop_at(100).release(slow);
    world.order_at(105, N1, 5);
    // Starting at 100 ms, the syncs run in order and take 10 ms each.
    let expected: Vec<String> =
        (1..=5).map(|order| format!("{}ms n2 has {order} of n1", 101 + 10 * order)).collect();
    assert_eq!(world.seen(5000), expected);
    assert_eq!(world.sim.view().durable(N1).len("log"), Some(15));
}

/// Ending the fault reschedules the slow syncs. They must not overtake syncs from before the fault.
#[test]
fn a_recovered_disk_keeps_the_order_of_its_syncs() {
    let mut world = World::tuned(2, |_| {}, writer());
    world.order_at(5, N1, 1).order_at(6, N1, 2);
    let slow = hold(&mut world, 7, N1, FailureMode::Slow { percent: 1000, by: Duration::ZERO });
    world.order_at(8, N1, 3);
    world.stop_at(9).release(slow);
    world.order_at(10, N1, 4);
    let expected: Vec<String> =
        (1..=4).map(|order| format!("{}ms n2 has {order} of n1", 6 + 10 * order)).collect();
    assert_eq!(world.seen(5000), expected);
}

#[test]
fn a_stuck_disk_blocks_syncs_and_reads_until_released() {
    let mut world = World::obeying(2, |ctx, _, order| {
        if order == 0 {
            ctx.disk().read("log").unwrap();
        } else {
            ctx.disk().append("log", b"x").unwrap();
            ctx.sync();
        }
        ctx.send(N2, word(order));
    });
    world.order_at(5, N1, 1);
    let stuck = hold(&mut world, 10, N1, FailureMode::Stuck);
    world.order_at(11, N1, 2).order_at(500, N1, 0).order_at(501, N1, 3);
    assert_eq!(world.seen(900), [""; 0]);
    assert_eq!(world.sim.view().durable(N1).len("log"), None);
    world.stop_at(1000).release(stuck);
    assert_eq!(
        world.seen(1100),
        [
            "1001ms n2 has 1 of n1",
            "1001ms n2 has 2 of n1",
            "1001ms n2 has 0 of n1",
            // The blocked read delayed this request until the release.
            "1011ms n2 has 3 of n1"
        ]
    );
}

/// The crash loses the write whose sync was blocked.
#[test]
fn a_host_with_a_stuck_disk_may_crash_and_restart() {
    let mut world = World::tuned(2, |_| {}, writer());
    world.order_at(5, N1, 1);
    let stuck = hold(&mut world, 10, N1, FailureMode::Stuck);
    let crash =
        world.stop_at(20).inject(KernelFault::Crash(N1, Some(seedbed_sim::CrashModel::Strict)));
    world.stop_at(30).release(crash.unwrap());
    world.order_at(40, N1, 2);
    world.stop_at(60).release(stuck);
    assert_eq!(world.seen(100), ["61ms n2 has 2 of n1"]);
    assert_eq!(world.sim.view().durable(N1).len("log"), Some(2));
}

/// Capacity is a per-host setting.
#[test]
fn writes_beyond_the_capacity_fail() {
    let mut world = World::tuned(
        2,
        |config| config.hosts[0].disk.capacity = Some(1000),
        obey(|ctx, _, order| {
            let written = ctx.disk().append("log", &vec![1; order as usize]);
            let full = written.is_err_and(|error| error.kind == DiskErrorKind::NoSpace);
            ctx.send(N2, word(u64::from(full)));
        }),
    );
    world.order_at(5, N1, 600).order_at(10, N1, 600).order_at(15, N2, 5000);
    let expected = ["6ms n2 has 0 of n1", "11ms n2 has 1 of n1", "15ms n2 has 0 of n2"];
    assert_eq!(world.seen(20), expected);
    assert_eq!(
        world.sim.view().disk(N1).len("log"),
        Some(1000),
        "the partial write fills the disk"
    );
    assert_eq!(world.sim.view().disk(N2).len("log"), Some(5000));
}

#[test]
fn a_full_disk_has_space_again_after_release() {
    let mut world = World::obeying(1, |ctx, _, _| {
        let _ = ctx.disk().append("log", &[1; 100]);
    });
    world.order_at(5, N1, 0);
    let full = hold(&mut world, 6, N1, FailureMode::Full(SpaceLimit::Free(30)));
    world.order_at(7, N1, 0).order_at(8, N1, 0);
    world.until(9);
    assert_eq!(world.sim.view().disk(N1).len("log"), Some(130));
    world.stop_at(10).release(full);
    world.order_at(11, N1, 0);
    world.until(12);
    assert_eq!(world.sim.view().disk(N1).len("log"), Some(230));
}

#[test]
fn writes_are_lost_at_the_configured_rate_on_the_target_host_only() {
    let mut world = World::tuned(
        2,
        |config| {
            for host in &mut config.hosts {
                host.disk.sync = Distribution::Constant(1000);
            }
        },
        |_, ctx, event| match event {
            Event::Boot | Event::Timer(_) => {
                ctx.disk().append("log", b"x").unwrap();
                ctx.sync();
                ctx.set_timer(0, Duration::from_micros(10));
            }
            Event::Word { .. } | Event::Asked { .. } => {}
        },
    );
    let chance = Rate::of(Probability::from_ratio(1, 5));
    let lost = hold(&mut world, 1, N1, FailureMode::LostWrites(chance));
    world.until(201);
    // Of 20,000 writes, 4,000 should be lost. Three standard deviations are 170.
    let hits = world.sim.disk_hits(N1, lost);
    assert!((3830..=4170).contains(&hits), "{hits}");
    let view = world.sim.view();
    let zeros =
        |host| view.durable(host).read("log").unwrap().iter().filter(|byte| **byte == 0).count();
    assert_eq!(world.sim.disk_hits(N2, lost), 0);
    let missing = zeros(N1) as u32;
    assert!(missing == hits || missing + 1 == hits, "{missing} gaps for {hits} lost writes");
    assert_eq!(zeros(N2), 0);
    let view = world.sim.view();
    assert_eq!((view.disk_has_lost_writes(N1), view.disk_has_lost_writes(N2)), (true, false));
}

/// Bit rot is stored damage, so it survives a heal. Releasing the fault's hold repairs it.
#[test]
fn a_heal_ends_slowness_but_not_bit_rot() {
    let mut world = World::tuned(2, |_| {}, writer());
    world.order_at(5, N1, 1000);
    let anywhere = FailureMode::BitRot { within: Vec::new(), places: 1 };
    let rot = hold(&mut world, 20, N1, anywhere.clone());
    let slow = FailureMode::Slow { percent: 100, by: ms(100) };
    hold(&mut world, 21, N1, slow);
    let read = |world: &World| world.sim.view().disk(N1).read("log").unwrap().into_owned();
    let rotten = read(&world);
    assert_ne!(rotten, [1; 1000]);
    assert_eq!(world.sim.view().durable(N1).read("log").unwrap(), &[1; 1000][..]);
    world.stop_at(30).heal();
    assert_eq!(read(&world), rotten);
    world.order_at(35, N1, 1);
    assert_eq!(world.seen(60).last().unwrap(), "46ms n2 has 1 of n1", "the heal ends slowness");
    world.stop_at(70).release(rot);
    assert_eq!(read(&world), [1; 1001]);
}

#[test]
fn no_op_disk_faults_are_rejected() {
    let mut world = World::tuned(2, |_| {}, writer());
    world.until(5);
    let before = world.print();
    let nothing = [
        FailureMode::LostWrites(Rate::of(Probability::NEVER)),
        FailureMode::FailedSyncs(Rate::next(0)),
        FailureMode::Slow { percent: 100, by: Duration::ZERO },
        FailureMode::BitRot { within: Vec::new(), places: 3 },
        FailureMode::BitRot { within: Vec::new(), places: 0 },
    ];
    for mode in nothing {
        let fault = KernelFault::Disk(N1, DiskFault::new(mode.clone(), 1));
        assert_eq!(world.sim.inject(fault), None, "{mode:?}");
    }
    let unknown = NodeId::host(7);
    let fault = KernelFault::Disk(unknown, DiskFault::new(FailureMode::Stuck, 1));
    assert_eq!(world.sim.inject(fault), None);
    assert_eq!(world.print(), before);
}

/// `heal_core` affects only the given hosts. `heal` affects all hosts.
#[test]
fn a_heal_ends_disk_faults() {
    let mut world = World::tuned(3, |_| {}, writer());
    for host in [N1, N3] {
        hold(&mut world, 5, host, FailureMode::FailedSyncs(Rate::ALWAYS));
    }
    world.stop_at(6).heal_core(&[N1]);
    world.order_at(10, N1, 1).order_at(10, N3, 2);
    assert_eq!(world.seen(100), ["21ms n2 has 1 of n1"]);
    assert!(!world.sim.is_up(N3));
    world.stop_at(110).heal();
    world.order_at(120, N3, 3);
    assert_eq!(world.seen(200), ["131ms n2 has 3 of n3"]);
}

/// A run with disk faults is reproducible, and its digest depends on the fault's salt.
#[test]
fn disk_faults_are_in_the_digest() {
    let run = |salt| {
        let mut world = World::tuned(2, |_| {}, writer());
        let half = Rate::of(Probability::from_ratio(1, 2));
        let fault = KernelFault::Disk(N1, DiskFault::new(FailureMode::LostWrites(half), salt));
        assert!(world.stop_at(3).inject(fault).is_some());
        for millis in 0..20 {
            world.order_at(5 + millis, N1, 700);
        }
        world.until(500);
        (world.print(), world.sim.view().durable(N1).read("log").unwrap().into_owned())
    };
    assert_eq!(run(1), run(1));
    assert_ne!(run(1).0, run(2).0);
    assert_ne!(run(1).1, run(2).1);
}

/// A file with repetitive contents needs less than 100 MB of memory per GiB.
/// `examples/large_disks.rs` measures the memory of the whole process.
#[test]
fn large_repetitive_files_take_little_memory() {
    const LEN: u64 = 64 << 20;
    let mut world = World::tuned(
        1,
        |config| config.hosts[0].disk.sync = Distribution::Constant(1000),
        |_, ctx, event| match event {
            Event::Boot | Event::Timer(_) => {
                let pattern: Vec<u8> = (0..1 << 20).map(|at: u32| (at >> 4) as u8).collect();
                ctx.disk().append("data", &pattern).unwrap();
                ctx.sync();
                if ctx.disk().len("data").unwrap() < LEN {
                    ctx.set_timer(0, ms(1));
                }
            }
            Event::Word { .. } | Event::Asked { .. } => {}
        },
    );
    // Sample while the file grows. These samples include an unsynced write.
    let held = (1..100).map(|millis| world.until(millis).sim.disk(N1).memory_bytes()).max();
    assert_eq!(world.sim.view().disk(N1).len("data"), Some(LEN));
    assert_eq!(world.sim.view().durable(N1).len("data"), Some(LEN));
    let held = held.unwrap() as u64;
    let held_max = 100_000_000 * LEN / (1 << 30);
    // The lower bound holds because the journal keeps a copy of the unsynced write.
    assert!((1 << 20..held_max).contains(&held), "{held} bytes");
}

/// `charge_io` stores nothing, but its bytes delay syncs as written bytes do.
#[test]
fn charged_io_takes_transfer_time() {
    let mut world = World::tuned(
        2,
        |config| config.hosts[0].disk.throughput = Some(1_000_000),
        obey(|ctx, _, order| {
            ctx.disk().charge_io(order);
            ctx.sync();
            ctx.send(N2, word(order));
        }),
    );
    world.order_at(5, N1, 7000).order_at(6, N1, 1000);
    assert_eq!(world.seen(60), ["23ms n2 has 7000 of n1", "34ms n2 has 1000 of n1"]);
    assert_eq!(world.sim.view().disk(N1).list("").count(), 0);
}
