//! Each fault of the network has its effect.

use std::time::Duration;

use seedbed::tokio::{Client, Fault, Sim};
use tokio::net::UdpSocket;
use tokio::time::timeout;

use crate::support::{add_hosts, ms};

/// Collects datagrams and their delays, until none has arrived for a second.
fn listen(sim: Sim, host: &str) -> Client<Vec<(Vec<u8>, Duration)>> {
    sim.client(host, async move {
        let (socket, start) = (UdpSocket::bind("0.0.0.0:7").await.unwrap(), sim.elapsed());
        let (mut arrivals, mut buffer) = (Vec::new(), [0; 200]);
        while let Ok(size) = timeout(ms(1000), socket.recv(&mut buffer)).await {
            arrivals.push((buffer[..size.unwrap()].to_vec(), sim.elapsed() - start));
        }
        arrivals
    })
}

/// Sends datagrams that are filled with their number, and returns those that arrive.
fn send(sim: Sim, from: &str, to: &str, count: u8) -> Client<Vec<(Vec<u8>, Duration)>> {
    let (arrivals, address) = (listen(sim, to), sim.lookup(to));
    sim.try_client(from, async move {
        let socket = UdpSocket::bind("0.0.0.0:0").await?;
        for number in 0..count {
            socket.send_to(&[number; 100], (address, 7)).await?;
        }
        Ok(())
    });
    arrivals
}

async fn reaches(sim: Sim, from: &str, to: &str) -> bool {
    !send(sim, from, to, 1).await.is_empty()
}

/// The numbers of the datagrams that arrive under a fault.
async fn numbers_under(sim: Sim, fault: Fault, count: u8) -> Vec<u8> {
    let injected = sim.inject(fault);
    let arrivals = send(sim, "a", "b", count).await;
    injected.end();
    arrivals.iter().map(|(bytes, _)| bytes[0]).collect()
}

#[seedbed::test(seeds = 2, stall_max = "0s")]
async fn partitions_and_repairs_affect_only_their_links(sim: Sim) {
    add_hosts(sim, &["a", "b", "c"]);
    sim.partition("a", ["b", "c"]);
    assert!(!reaches(sim, "a", "b").await && !reaches(sim, "c", "a").await);
    assert!(reaches(sim, "b", "c").await);
    sim.repair("a", "b");
    sim.repair_oneway("a", "c");
    assert!(reaches(sim, "b", "a").await && reaches(sim, "a", "c").await);
    assert!(!reaches(sim, "c", "a").await);
    sim.heal();
    sim.partition_oneway("a", "c");
    assert!(!reaches(sim, "a", "c").await && reaches(sim, "c", "a").await);
    sim.isolate("b");
    assert!(!reaches(sim, "newcomer", "b").await);
    sim.repair("newcomer", "b");
    assert!(reaches(sim, "newcomer", "b").await && !reaches(sim, "a", "b").await);
}

#[seedbed::test(seeds = 2, stall_max = "0s")]
async fn each_shape_cuts_its_number_of_links(sim: Sim) {
    let hosts = ["a", "b", "c", "d"];
    add_hosts(sim, &hosts);
    for (shape, expected) in [
        (Fault::partition_groups([vec!["a"], vec!["b"], vec!["c", "d"]]), 5),
        (Fault::partition_halves(hosts), 4),
        (Fault::partition_minority(hosts), 3),
        (Fault::partition_ring(hosts), 2),
        (Fault::partition_bridge("a", ["b", "c"]), 1),
    ] {
        let (injected, mut cut) = (sim.inject(shape), Vec::new());
        for (index, from) in hosts.iter().enumerate() {
            for to in &hosts[..index] {
                if !reaches(sim, from, to).await {
                    cut.push((from, to));
                }
            }
        }
        assert_eq!(cut.len(), expected, "{cut:?}");
        injected.end();
    }
}

#[seedbed::test(seeds = 1, stall_max = "0s")]
async fn a_partition_flaps_and_expires(sim: Sim) {
    add_hosts(sim, &["a", "b"]);
    sim.inject(Fault::partition("a", "b").flapping(ms(900), ms(900)).lasting(ms(3500)));
    for expected in [false, true, false, true, true] {
        assert_eq!(reaches(sim, "a", "b").await, expected, "at {:?}", sim.elapsed());
    }
}

#[seedbed::test(seeds = 2, latency = "1ms", stall_max = "0s")]
async fn held_packets_arrive_late(sim: Sim) {
    // The clients begin only at the first `await`, so the hold precedes their packets.
    let arrivals = send(sim, "a", "b", 1);
    sim.hold("b", "a");
    sim.sleep(ms(300)).await;
    sim.release("a", "b");
    assert!(arrivals.await[0].1 >= ms(300));
    sim.inject(Fault::swizzle_clog(["a", "b"], ms(600)));
    assert!(send(sim, "a", "b", 1).await[0].1 >= ms(600));
}

#[seedbed::test(seeds = 2, latency = "1ms", stall_max = "0s")]
async fn packets_are_lost_duplicated_and_reordered(sim: Sim) {
    add_hosts(sim, &["a", "b"]);
    assert!(numbers_under(sim, Fault::loss(1.0).from("a"), 2).await.is_empty());
    assert_eq!(numbers_under(sim, Fault::loss(1.0).to("a"), 2).await, [0, 1]);
    let survivors = numbers_under(sim, Fault::loss(0.5).correlation(0.95), 100).await;
    assert!(survivors.chunk_by(|one, next| one + 1 == *next).count() < 10, "{survivors:?}");
    assert_eq!(numbers_under(sim, Fault::duplicate(1.0), 1).await, [0, 0]);
    assert!(!numbers_under(sim, Fault::reorder(0.5, ms(50)), 20).await.is_sorted());
    assert!(!numbers_under(sim, Fault::delay_between(ms(0)..=ms(50)), 20).await.is_sorted());
    assert_eq!(numbers_under(sim, Fault::lose_message("a", "b", 2), 3).await, [0, 2]);
    assert_eq!(numbers_under(sim, Fault::duplicate_message("a", "b", 2), 3).await.len(), 4);
    assert_eq!(numbers_under(sim, Fault::delay_message("a", "b", 1, ms(9)), 2).await, [1, 0]);
}

#[seedbed::test(seeds = 2, stall_max = "0s")]
async fn packets_are_corrupted_and_misdirected(sim: Sim) {
    let corruption = sim.inject(Fault::corrupt(1.0));
    let arrivals = send(sim, "a", "b", 10).await;
    assert!(arrivals.iter().any(|(bytes, _)| *bytes != [bytes[0]; 100]));
    corruption.end();
    assert!(numbers_under(sim, Fault::misdirect(1.0), 10).await.is_empty());
}

#[seedbed::test(seeds = 2, latency = "1ms", stall_max = "0s")]
async fn a_narrow_link_queues_and_drops(sim: Sim) {
    sim.inject(Fault::bandwidth(8_000).queue(1_000));
    let arrivals = send(sim, "a", "b", 20).await;
    assert!(arrivals.len() < 20 && arrivals[2].1 >= ms(300), "{arrivals:?}");
}

#[seedbed::test(seeds = 2, latency = "1ms", stall_max = "0s")]
async fn a_setting_replaces_its_last_value(sim: Sim) {
    add_hosts(sim, &["a", "b", "c"]);
    for extra in [200, 50, 0] {
        sim.set_link_latency("b", "a", ms(extra));
        assert_eq!(send(sim, "a", "b", 1).await[0].1, ms(1 + extra));
    }
    sim.set_fail_rate(1.0);
    assert!(!reaches(sim, "b", "c").await);
    sim.set_fail_rate(0.0);
    sim.set_link_fail_rate("a", ["b", "c"], 1.0);
    sim.set_link_fail_rate("c", "a", 0.0);
    assert!(!reaches(sim, "b", "a").await && reaches(sim, "a", "c").await);
}
