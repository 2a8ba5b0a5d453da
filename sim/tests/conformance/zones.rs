//! Link settings derived from zones.

use seedbed_sim::control::{LinkConfig, ZonesConfig};
use seedbed_sim::{Distribution, NodeId, Probability};

use crate::kernel::puppet::{Event, N1, World, word};

const MS: u64 = 1_000_000;

fn takes(millis: u64) -> LinkConfig {
    LinkConfig { latency: Distribution::Constant(millis * MS), ..LinkConfig::default() }
}

/// Each host broadcasts once. Returns the latencies in milliseconds, indexed by `[from][to]`.
fn times(
    hosts: u32,
    zones: ZonesConfig,
    links: Vec<(NodeId, NodeId, LinkConfig)>,
) -> Vec<Vec<u64>> {
    let mut world = World::tuned(
        hosts,
        |config| {
            config.network.everywhere = takes(1);
            config.network.zones = zones;
            let listed = |(from, to, class)| (vec![(from, to)].into(), class);
            config.network.links = links.into_iter().map(listed).collect();
        },
        |_, ctx, event| {
            if let Event::Asked { op, .. } = event {
                ctx.broadcast(word(op));
            }
        },
    );
    let mut times = vec![vec![0; hosts as usize]; hosts as usize];
    for from in 0..hosts {
        world.order_at(1000 * (u64::from(from) + 1), NodeId::host(from), 7);
    }
    for line in world.seen(1_000_000) {
        let words: Vec<_> = line.split([' ']).collect();
        let host = |name: &str| name[1..].parse::<usize>().unwrap() - 1;
        let millis: u64 = words[0].strip_suffix("ms").unwrap().parse().unwrap();
        times[host(words[5])][host(words[1])] = millis % 1000;
    }
    times
}

/// n1 and n2 are in zone 0, n3 in zone 1, n4 in none.
fn two_zones() -> ZonesConfig {
    ZonesConfig {
        hosts: vec![Some(0), Some(0), Some(1)],
        clients: Vec::new(),
        pairs: vec![(0, 1, takes(50)), (1, 0, takes(70)), (0, 0, takes(3))],
    }
}

/// Zone settings are directional. A host without a zone uses `everywhere`.
#[test]
fn a_link_uses_the_settings_of_its_zone_pair() {
    let expected = [vec![0, 3, 50, 1], vec![3, 0, 50, 1], vec![70, 70, 0, 1], vec![1, 1, 1, 0]];
    assert_eq!(times(4, two_zones(), Vec::new()), expected);
}

/// A link's own settings override those of its zones, even if they equal `everywhere`.
#[test]
fn link_settings_override_zone_settings() {
    let [n2, n3] = [NodeId::host(1), NodeId::host(2)];
    let links = vec![(N1, n3, takes(1)), (n3, n2, takes(9))];
    let expected = [vec![0, 3, 1, 1], vec![3, 0, 50, 1], vec![70, 9, 0, 1], vec![1, 1, 1, 0]];
    assert_eq!(times(4, two_zones(), links), expected);
}

#[test]
fn zones_support_loss_and_misdirection() {
    let mut zones = two_zones();
    zones.pairs[0].2.loss = Probability::ALWAYS;
    zones.pairs[1].2.misdirect = Probability::ALWAYS;
    let times = times(4, zones, Vec::new());
    assert_eq!(times[0][2], 0, "the message from n1 to n3 must be lost");
    // n3's messages to n1 and n2 are misdirected. Its message to n4 is not.
    assert!(times[2].iter().filter(|time| **time == 70).count() >= 1, "{times:?}");
}

/// Settings are stored per pair of zones, not per link.
#[test]
fn zones_scale_to_ten_thousand_hosts() {
    let hosts = 10_000;
    let place = |host: u32| Some((host % 3) as u16);
    let zones = ZonesConfig {
        hosts: (0..hosts).map(place).collect(),
        clients: Vec::new(),
        pairs: vec![(0, 1, takes(50)), (0, 2, takes(70))],
    };
    let mut world = World::tuned(
        hosts,
        |config| {
            config.network.everywhere = takes(1);
            config.network.zones = zones;
        },
        |_, ctx, event| {
            if let Event::Asked { op, .. } = event {
                ctx.broadcast(word(op));
            }
        },
    );
    world.order_at(1000, N1, 7);
    let seen = world.seen(2000);
    for (time, count) in [("1001ms", 3333), ("1050ms", 3333), ("1070ms", 3333)] {
        let here = seen.iter().filter(|line| line.starts_with(time)).count();
        assert_eq!(here, count, "{time}");
    }
}
