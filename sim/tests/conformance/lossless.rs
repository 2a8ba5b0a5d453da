//! The stream guarantee under random faults: messages arrive in order and without gaps, unless the
//! stream reports a disconnect.

use proptest::prelude::*;
use seedbed_extent::extent;
use seedbed_sim::control::{Capacity, KernelFault, Shaping};
use seedbed_sim::{CrashModel, Distribution, NodeId, Probability};

use crate::conformance::talker::{Heard, N1, N2, World, ms};

#[derive(Clone, Copy, Debug)]
enum Act {
    Say { forth: bool, count: u64 },
    Cut { forth: bool, millis: u64 },
    Clog { forth: bool, millis: u64 },
    Lossy { millis: u64 },
    Throttle { millis: u64 },
    Crash { first: bool, millis: u64 },
    Kill { first: bool, millis: u64 },
    Stop { first: bool, millis: u64 },
    Pause { first: bool, millis: u64 },
}

fn act() -> impl Strategy<Value = Act> {
    let some = || 1..3_000_u64;
    prop_oneof![
        6 => (any::<bool>(), 1..6_u64).prop_map(|(forth, count)| Act::Say { forth, count }),
        2 => (any::<bool>(), some()).prop_map(|(forth, millis)| Act::Cut { forth, millis }),
        1 => (any::<bool>(), some()).prop_map(|(forth, millis)| Act::Clog { forth, millis }),
        1 => some().prop_map(|millis| Act::Lossy { millis }),
        1 => some().prop_map(|millis| Act::Throttle { millis }),
        1 => (any::<bool>(), some()).prop_map(|(first, millis)| Act::Crash { first, millis }),
        1 => (any::<bool>(), some()).prop_map(|(first, millis)| Act::Kill { first, millis }),
        1 => (any::<bool>(), some()).prop_map(|(first, millis)| Act::Stop { first, millis }),
        1 => (any::<bool>(), some()).prop_map(|(first, millis)| Act::Pause { first, millis }),
    ]
}

fn fault(act: Act) -> Option<(KernelFault, u64)> {
    let link = |forth: bool| if forth { vec![(N1, N2)] } else { vec![(N2, N1)] };
    let host = |first: bool| if first { N1 } else { N2 };
    Some(match act {
        Act::Say { .. } => return None,
        Act::Cut { forth, millis } => (KernelFault::Cut(link(forth).into()), millis),
        Act::Clog { forth, millis } => (KernelFault::Clog(link(forth).into()), millis),
        Act::Lossy { millis } => {
            let half = Shaping { loss: Probability::from_ratio(1, 2), ..Shaping::default() };
            (KernelFault::Shape(vec![(N1, N2), (N2, N1)].into(), half), millis)
        }
        Act::Throttle { millis } => {
            let capacity =
                Capacity { bandwidth: Some(5_000), queue: Some(300), ..Capacity::default() };
            (KernelFault::Throttle(vec![(N1, N2), (N2, N1)].into(), capacity), millis)
        }
        Act::Crash { first, millis } => (KernelFault::Crash(host(first), None), millis),
        Act::Kill { first, millis } => {
            (KernelFault::Crash(host(first), Some(CrashModel::Process)), millis)
        }
        Act::Stop { first, millis } => (KernelFault::Stop(host(first)), millis),
        Act::Pause { first, millis } => (KernelFault::Pause(host(first)), millis),
    })
}

/// Checks that a host received the values `0..sent` in order. Only a disconnect or a crash of that
/// host may explain a gap.
fn check_stream(heard: &[(u64, Heard)], crashes: &[u64], sent: u64) -> Result<(), String> {
    let mut expected = 0;
    let mut gap_allowed = false;
    let mut crashes = crashes.iter().peekable();
    for &(at, heard) in heard {
        // A crash discards pending messages and disconnects, so it explains a gap. A crash at the
        // same instant may have come before or after this event.
        let mut just_now = false;
        while let Some(crash) = crashes.next_if(|crash| **crash <= at) {
            gap_allowed = true;
            just_now = *crash == at;
        }
        match heard {
            Heard::Disconnect { .. } => gap_allowed = true,
            Heard::Word { value, .. } if value == expected || (gap_allowed && value > expected) => {
                gap_allowed = just_now;
                expected = value + 1;
            }
            Heard::Word { value, .. } => {
                return Err(format!("received {value} at {at} ns, expected {expected}"));
            }
        }
    }
    let lost_at_the_end = expected < sent && !gap_allowed && crashes.next().is_none();
    if lost_at_the_end { Err(format!("{expected} of {sent}, loss not reported")) } else { Ok(()) }
}

fn world() -> World {
    World::of_streams(2, |config| {
        config.network.timeouts.dead_link = ms(1_000);
        config.network.everywhere.latency =
            Distribution::Uniform { min: 1_000_000, max: 200_000_000 };
        config.network.everywhere.loss = Probability::from_ratio(1, 50);
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(extent(500, 3000)))]

    #[test]
    fn streams_deliver_in_order_without_unreported_gaps(
        acts in prop::collection::vec((act(), 1..900_u64), 1..40),
    ) {
        let mut world = world();
        let mut sent = [0_u64; 2];
        let mut crashes: [Vec<u64>; 2] = Default::default();
        let mut holds = Vec::new();
        let mut now = 0;
        for (act, pause) in acts {
            now += pause;
            // First release the expired holds, in time order.
            holds.sort_by_key(|(until, _)| *until);
            while holds.first().is_some_and(|(until, _)| *until <= now) {
                let (until, hold) = holds.remove(0);
                world.release(until, hold);
            }
            world.stop_at(now);
            if let Act::Say { forth, count } = act {
                let (from, to) = if forth { (N1, N2) } else { (N2, N1) };
                if world.sim.is_up(from) && !world.sim.is_paused(from) {
                    let sender = from.index();
                    world.say(now, (from, to), sent[sender], count, 50);
                    sent[sender] += count;
                }
            } else if let Some((fault, millis)) = fault(act) {
                // A paused host would stop later, at a time that this test does not know.
                if matches!(fault, KernelFault::Stop(host) if world.sim.is_paused(host)) {
                    continue;
                }
                if let KernelFault::Crash(host, _) | KernelFault::Stop(host) = fault {
                    crashes[host.index()].push(now * 1_000_000);
                }
                if let Some(hold) = world.sim.inject(fault) {
                    holds.push((now + millis, hold));
                }
            }
        }
        world.stop_at(now + 1);
        world.sim.heal();
        world.stop_at(now + 100_000);
        let heard = world.log.take();
        for (host, peer) in [(N1, N2), (N2, N1)] {
            let of_host = |who: NodeId| who == host;
            let own = heard.iter().filter(|arrival| of_host(arrival.1));
            let mine: Vec<_> = own.map(|arrival| (arrival.0, arrival.2)).collect();
            // A crash of the receiver discards the messages in its inbox.
            let verdict = check_stream(&mine, &crashes[host.index()], sent[peer.index()]);
            prop_assert_eq!(verdict, Ok(()), "{} received {:?}", host, mine);
        }
        world.assert_fates();
        prop_assert!(world.sim.network().connection_count() <= 1);
        prop_assert_eq!(world.sim.messages().in_flight_at_end, 0);
    }
}
