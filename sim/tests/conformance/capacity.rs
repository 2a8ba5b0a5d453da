//! Link capacity: bandwidth, queue size, per-message cost and the throttle fault.

use std::time::Duration;

use seedbed_sim::control::{
    Capacity, Config, HoldId, KernelFault, LinkConfig, Shaping, SwitchPortsConfig,
};
use seedbed_sim::{ClientConfig, Distribution, NodeId, Probability};

use crate::conformance::talker::{Asker, Heard, MILLISECOND, N1, N2, N3, World, at, ms};

const LINK: (NodeId, NodeId) = (N1, N2);

/// 1 Mbit/s: 125 bytes take a millisecond.
fn megabit() -> Capacity {
    Capacity { bandwidth: Some(1_000_000), ..Capacity::default() }
}

fn limit(config: &mut Config, capacity: Capacity) {
    let link = LinkConfig { capacity, ..config.network.everywhere.clone() };
    config.network.links = vec![(vec![(N1, N2)].into(), link)];
}

fn arrivals(world: &mut World, millis: u64) -> Vec<(u64, u64)> {
    let heard = world.heard(millis).into_iter();
    let words = heard.filter_map(|(nanos, host, heard)| match heard {
        Heard::Word { value, .. } if host == N2 => Some((value, nanos)),
        Heard::Word { .. } | Heard::Disconnect { .. } => None,
    });
    words.collect()
}

/// For example, 10,000 messages of 125 bytes take 10 s at 1 Mbit/s.
#[test]
fn a_saturated_link_carries_exactly_its_rate() {
    for (rate, bytes, count) in [(1_000_000, 125, 10_000), (9_999_991, 53, 50_000), (3_000, 7, 99)]
    {
        let capacity = Capacity { bandwidth: Some(rate), ..Capacity::default() };
        let mut world = World::new(2, |config| limit(config, capacity));
        world.say(0, LINK, 0, count, bytes);
        let seen = arrivals(&mut world, 60_000);
        assert_eq!(seen.len() as u64, count);
        let expected = |done: u64| u128::from(done * bytes * 8) * 1_000_000_000 / u128::from(rate);
        for (index, (value, nanos)) in (0..).zip(seen) {
            assert_eq!(value, index, "messages must arrive in order");
            let through = u128::from(nanos) - u128::from(MILLISECOND);
            assert!(through.abs_diff(expected(index + 1)) <= 1, "message {index} at {nanos}");
        }
        world.assert_fates();
    }
}

/// At half the link's rate, no message waits in the queue.
#[test]
fn an_idle_link_adds_only_transmission_delay() {
    let mut world = World::new(2, |config| limit(config, megabit()));
    for index in 0..5 {
        world.say(10 + 2 * index, LINK, index, 1, 125);
    }
    let expected: Vec<_> = (0..5).map(|index| (index, (12 + 2 * index) * MILLISECOND)).collect();
    assert_eq!(arrivals(&mut world, 100), expected);
}

/// The link transmits the first message of a burst, queues as many as fit and drops the rest.
#[test]
fn a_full_queue_drops_the_tail() {
    let capacity = Capacity { queue: Some(2_000), ..megabit() };
    let mut world = World::new(2, |config| limit(config, capacity));
    world.say(0, LINK, 0, 20, 250).stop_at(1);
    assert_eq!(world.sim.messages().queue_dropped, 11);
    // The link has transmitted one of the nine messages, so one more fits.
    world.say(3, LINK, 200, 9, 250);
    assert_eq!(world.values(100, N2), (0..9).chain([200]).collect::<Vec<_>>());
    let messages = world.sim.messages();
    assert_eq!((messages.sent, messages.delivered, messages.queue_dropped), (29, 10, 19));
    world.assert_fates();
}

/// A message that is larger than the queue passes only if the link is idle.
#[test]
fn a_queue_counts_bytes() {
    let capacity = Capacity { queue: Some(1_000), ..megabit() };
    let mut world = World::new(2, |config| limit(config, capacity));
    world.say(0, LINK, 0, 2, 2_000).say(1, LINK, 10, 1, 600).say(2, LINK, 20, 2, 400);
    assert_eq!(world.values(100, N2), [0, 10, 20]);
    assert_eq!(world.sim.messages().queue_dropped, 2);
}

#[test]
fn the_overhead_counts_as_sent_and_fills_the_link_and_its_queue() {
    let mut world = World::new(2, |config| {
        limit(config, Capacity { queue: Some(200), ..megabit() });
        config.network.overhead = 100;
    });
    world.say(0, LINK, 0, 3, 25);
    assert_eq!(arrivals(&mut world, 100), [(0, 2 * MILLISECOND), (1, 3 * MILLISECOND)]);
    assert_eq!(world.sim.messages().bytes, 3 * 125);
}

/// The cost applies with and without a bandwidth limit.
#[test]
fn each_message_occupies_the_link_for_its_cost() {
    let costly = Capacity { cost: Duration::from_micros(500), ..Capacity::default() };
    let mut world = World::new(2, |config| limit(config, costly));
    world.say(0, LINK, 0, 1_000, 1_000_000);
    let seen = arrivals(&mut world, 10_000);
    assert_eq!((seen.len(), seen[0].1, seen[999].1), (1_000, 1_500_000, 501 * MILLISECOND));
    let both = Capacity { cost: Duration::from_micros(500), ..megabit() };
    let mut world = World::new(2, |config| limit(config, both));
    world.say(0, LINK, 0, 1_000, 125);
    assert_eq!(arrivals(&mut world, 10_000)[999].1, 1_501 * MILLISECOND);
}

#[test]
fn a_limit_does_not_change_other_links_or_sampled_latencies() {
    let seen = |capacity: Capacity| {
        let mut world = World::new(3, |config| {
            config.network.everywhere.latency =
                Distribution::Uniform { min: MILLISECOND, max: 50 * MILLISECOND };
            limit(config, capacity);
        });
        for turn in 0..200 {
            world.say(turn * 100, LINK, turn, 1, 125).say(turn * 100, (N1, N3), turn, 1, 125);
            world.say(turn * 100, (N2, N1), turn, 1, 125);
        }
        world.heard(30_000)
    };
    let (free, limited) = (seen(Capacity::default()), seen(megabit()));
    let split = |heard: &[(u64, NodeId, Heard)], at_n2: bool| {
        let mut some: Vec<_> =
            heard.iter().filter(|arrival| (arrival.1 == N2) == at_n2).copied().collect();
        some.sort_unstable_by_key(|arrival| (arrival.0, arrival.1));
        some
    };
    assert_eq!(split(&free, false), split(&limited, false));
    let later =
        split(&free, true).into_iter().map(|(at, host, message)| (at + MILLISECOND, host, message));
    assert_eq!(later.collect::<Vec<_>>(), split(&limited, true));
}

#[test]
fn lost_and_cut_messages_use_bandwidth() {
    let mut world = World::new(2, |config| {
        config.network.everywhere.loss = Probability::from_ratio(1, 2);
        limit(config, megabit());
    });
    world.say(0, LINK, 0, 1_000, 125);
    let last = arrivals(&mut world, 10_000);
    assert!((440..560).contains(&last.len()), "{}", last.len());
    for (value, nanos) in last {
        assert_eq!(nanos, (value + 2) * MILLISECOND);
    }
    let mut world = World::new(2, |config| limit(config, megabit()));
    let hold = world.inject(0, KernelFault::Cut(vec![LINK].into()));
    world.say(0, LINK, 0, 10, 125);
    world.release(5, hold);
    world.say(5, LINK, 50, 1, 125);
    assert_eq!(arrivals(&mut world, 100), [(50, 12 * MILLISECOND)]);
    assert_eq!(world.sim.messages().cut, 10);
    world.assert_fates();
}

#[test]
fn a_duplicate_uses_bandwidth_and_queue_space() {
    let twice = |queue: Option<u64>| {
        let mut world = World::new(2, |config| {
            config.network.everywhere.duplicate = Probability::ALWAYS;
            limit(config, Capacity { queue, ..megabit() });
        });
        world.say(0, LINK, 0, 10, 125);
        let seen = arrivals(&mut world, 100);
        world.assert_fates();
        let messages = world.sim.messages();
        assert_eq!((messages.sent, messages.duplicated), (10, 10));
        (seen, messages.queue_dropped)
    };
    let all: Vec<_> = (0..20).map(|turn| (turn / 2, (turn + 2) * MILLISECOND)).collect();
    assert_eq!(twice(None), (all.clone(), 0));
    assert_eq!(twice(Some(500)), (all[..5].to_vec(), 15));
}

/// A misdirected message uses the link on which it was sent.
#[test]
fn corrupted_and_misdirected_messages_use_bandwidth() {
    let mut world = World::new(3, |config| {
        config.network.checksum = true;
        limit(config, megabit());
    });
    let harm = Shaping { corrupt: Probability::from_ratio(1, 2), ..Shaping::default() };
    let hold = world.inject(0, KernelFault::Shape(vec![LINK].into(), harm));
    world.say(0, LINK, 0, 200, 125).release(1, hold);
    let seen = arrivals(&mut world, 1_000);
    assert!((70..130).contains(&seen.len()), "{}", seen.len());
    assert!(seen.iter().all(|(value, nanos)| *nanos == (value + 2) * MILLISECOND));
    world.assert_fates();
    let astray = Shaping { misdirect: Probability::ALWAYS, ..Shaping::default() };
    world.inject(2_000, KernelFault::Shape(vec![LINK].into(), astray));
    world.say(2_000, LINK, 0, 3, 125);
    let told = ["2002ms n3 has 0", "2003ms n3 has 1", "2004ms n3 has 2"];
    assert_eq!(world.log_lines(3_000), told);
}

/// When a clog ends, its messages enter the link's queue, which drops the excess.
#[test]
fn the_queue_limit_applies_to_messages_from_a_clog() {
    let capacity = Capacity { queue: Some(500), ..megabit() };
    let mut world = World::new(2, |config| limit(config, capacity));
    let hold = world.inject(0, KernelFault::Clog(vec![LINK].into()));
    world.say(0, LINK, 0, 8, 125);
    world.release(50, hold);
    let expected: Vec<_> = (0..5).map(|value| (value, (52 + value) * MILLISECOND)).collect();
    assert_eq!(arrivals(&mut world, 100), expected);
    assert_eq!(world.sim.messages().queue_dropped, 3);
    world.assert_fates();
}

/// The queue belongs to the network, not to the host.
#[test]
fn queued_messages_survive_a_crash_of_the_sender() {
    let mut world = World::new(2, |config| limit(config, megabit()));
    world.say(0, LINK, 0, 10, 125);
    world.inject(3, KernelFault::Crash(N1, None));
    assert_eq!(world.values(100, N2).len(), 10);
}

fn throttle(world: &mut World, millis: u64, rate: u64, queue: u64) -> HoldId {
    let capacity = Capacity { bandwidth: Some(rate), queue: Some(queue), cost: Duration::ZERO };
    world.inject(millis, KernelFault::Throttle(vec![LINK].into(), capacity))
}

/// On release, the link sends the queued messages at once and in order. Latency still applies.
#[test]
fn a_throttle_limits_the_rate_until_released() {
    let mut world = World::new(2, |_| {});
    let hold = throttle(&mut world, 0, 1_000_000, 10_000);
    world.say(0, LINK, 0, 10, 125).release(5, hold);
    world.say(5, LINK, 100, 1, 125);
    let seen = arrivals(&mut world, 100);
    let mut expected: Vec<_> = (0..5).map(|value| (value, (2 + value) * MILLISECOND)).collect();
    expected.extend((5..10).chain([100]).map(|value| (value, 6 * MILLISECOND)));
    assert_eq!(seen, expected);
    world.assert_fates();
}

/// The lowest rate and the smallest queue apply. When the rate changes, a partly transmitted
/// message continues at the new rate.
#[test]
fn the_tightest_limits_of_two_throttles_apply() {
    let mut world = World::new(2, |config| {
        limit(config, Capacity { bandwidth: Some(2_000_000), ..Capacity::default() });
    });
    let slow = throttle(&mut world, 0, 1_000_000, 1_000);
    let slower = throttle(&mut world, 0, 500_000, 5_000);
    // The 1,000-byte queue applies: one message is in transmission and eight are queued.
    world.say(0, LINK, 0, 10, 125).stop_at(1);
    assert_eq!(world.sim.messages().queue_dropped, 1);
    // Half of the first message has been transmitted. The rest takes 0.5 ms.
    world.sim.release(slower);
    world.release(3, slow);
    let seen = arrivals(&mut world, 100);
    let us = |value: usize| seen[value].1 / 1_000;
    assert_eq!([0, 1, 2, 3].map(us), [2_500, 3_500, 4_250, 4_750]);
    assert_eq!(seen.len(), 9);
    assert_eq!(us(8), 7_250);
}

/// A throttle has an effect only if it tightens a limit. Both `heal` and `heal_core` end a
/// throttle.
#[test]
fn a_throttle_must_tighten_and_ends_with_heal() {
    let mut world = World::new(2, |config| limit(config, megabit()));
    let loose = Capacity { bandwidth: Some(2_000_000), ..Capacity::default() };
    assert_eq!(world.sim.inject(KernelFault::Throttle(vec![LINK].into(), loose)), None);
    assert_eq!(world.sim.inject(KernelFault::Throttle(vec![].into(), Capacity::default())), None);
    throttle(&mut world, 0, 1_000, 1_000_000);
    world.say(0, LINK, 0, 1, 125).stop_at(10);
    world.sim.heal();
    let seen = arrivals(&mut world, 100);
    assert_eq!(seen[0].1, (10 + 1) * MILLISECOND + 990_000, "1 % was sent while throttled");
    throttle(&mut world, 200, 1_000, 1_000_000);
    world.say(200, LINK, 1, 1, 125).stop_at(201);
    world.sim.heal_core(&[N1, N2]);
    assert!(arrivals(&mut world, 300)[0].1 < 203 * MILLISECOND);
}

#[test]
fn a_throttle_changes_the_digest_but_not_which_messages_are_lost() {
    let run = |rate: Option<u64>| {
        let mut world = World::new(2, |_| {});
        let salt = Shaping { salt: 9, loss: Probability::from_ratio(1, 3), ..Shaping::default() };
        world.inject(0, KernelFault::Shape(vec![LINK].into(), salt));
        if let Some(rate) = rate {
            throttle(&mut world, 0, rate, 1_000_000);
        }
        let before = world.sim.digest();
        world.say(1, LINK, 0, 300, 10);
        let mut values = world.values(5_000, N2);
        values.sort_unstable();
        (before, values)
    };
    let runs = [None, Some(1_000_000), Some(1_000_001)].map(run);
    assert!((60..240).contains(&runs[0].1.len()));
    assert!(runs[0].1 == runs[1].1 && runs[1].1 == runs[2].1);
    assert!(
        runs[0].0 != runs[1].0 && runs[1].0 != runs[2].0,
        "digests must differ before any send"
    );
}

#[test]
fn capacity_applies_to_client_links() {
    let client = NodeId::client(0);
    let run = |capacity: Capacity| {
        let mut world = World::new(1, |config| {
            config.clients = 1;
            config.network.everywhere.capacity = capacity;
        });
        world.sim.add_client(Box::new(Asker), ClientConfig::default(), at(10));
        world.stop_at(1_000);
        let operations = world.sim.operations();
        assert_eq!(operations.ok, 1);
        let history = world.sim.history();
        let answered = history.last().unwrap();
        assert_eq!(answered.op.client, client);
        (answered.time - at(10)).as_nanos() as u64
    };
    let costly = Capacity { cost: ms(20), ..Capacity::default() };
    assert_eq!(run(Capacity::default()), 2 * MILLISECOND);
    assert_eq!(run(costly), 42 * MILLISECOND);
}

/// All links of a host share its port, and all hosts of a zone share the zone's port. Ports are
/// full duplex.
#[test]
fn links_share_the_ports_of_hosts_and_zones() {
    let last_at = |hosts: Vec<Option<u64>>, zones: Vec<Option<u64>>, pairs: &[(NodeId, NodeId)]| {
        let mut world = World::new(3, |config| {
            config.network.ports = SwitchPortsConfig { hosts, zones };
            config.network.zones.hosts = vec![Some(0), Some(0), Some(1)];
        });
        for link in pairs {
            world.say(0, *link, 0, 100, 125);
        }
        let last = world.heard(10_000).last().map(|(nanos, ..)| nanos / MILLISECOND);
        world.assert_fates();
        last
    };
    let megabit = Some(1_000_000);
    let both = [(N1, N2), (N1, N3)];
    assert_eq!(last_at(vec![megabit], vec![], &[(N1, N2)]), Some(101));
    assert_eq!(last_at(vec![megabit], vec![], &both), Some(201), "two links share a port");
    assert_eq!(last_at(vec![megabit], vec![], &[(N1, N2), (N2, N1)]), Some(101), "full duplex");
    assert_eq!(last_at(vec![None, None, megabit], vec![], &[(N1, N3), (N2, N3)]), Some(201));
    assert_eq!(last_at(vec![], vec![megabit], &both), Some(101), "n1 to n2 stays inside the zone");
    assert_eq!(last_at(vec![], vec![megabit, None], &[(N1, N3), (N2, N3)]), Some(201));
}
