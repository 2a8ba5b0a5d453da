//! The limits of section 4.3 on clones and on new chunks, and the wait for the first reports.

use std::time::Duration;

use seedbed_sim::{CrashModel, VecMap};

use super::master::full_report;
use super::*;
use crate::gfs::GfsTimer;
use crate::gfs::message::{ChunkVersion, Request};

/// Longer than both a lease and `dead_after`.
const LONG: Duration = Duration::from_secs(4);

/// Asks for a lease on a new chunk, and returns its version and the hosts that must create it.
fn create_chunk(master: &mut NodeHarness<Gfs>, index: u32) -> (ChunkVersion, Vec<NodeId>) {
    let request = Request::Lease { file: "f".to_owned(), index: Some(index), failed_version: None };
    let ask = GfsMessage::MetadataRequest { call: call(u64::from(index) + 1), request };
    let mut created = None;
    let mut hosts = Vec::new();
    for (host, message) in sent(master.message(CLIENT, ask)) {
        if let GfsMessage::Prepare { chunk, version, .. } = message {
            let clock = Duration::ZERO;
            let reply = GfsMessage::PrepareReply { chunk, version, succeeded: true, clock };
            master.message(host, reply);
            created = Some(ChunkVersion { chunk, version });
            hosts.push(host);
        }
    }
    let created = created.expect("the chunk is placed");
    for host in &hosts {
        master.message(*host, GfsMessage::GrantReply(created));
    }
    (created, hosts)
}

/// A master with 40 chunks on A, B and C, whose leases have expired.
fn master_with_chunks(params: GfsParams) -> (NodeHarness<Gfs>, Vec<ChunkVersion>) {
    let mut master = boot_with(MASTER, &ROLES, params);
    report(&mut master, &[A, B, C], &[]);
    let chunks: Vec<ChunkVersion> =
        (0..40).map(|index| create_chunk(&mut master, index).0).collect();
    master.advance(LONG);
    report(&mut master, &[A, B, C], &chunks);
    (master, chunks)
}

fn short_leases() -> GfsParams {
    GfsParams { lease: Nanos::from_millis(1_500), ..GfsParams::default() }
}

fn report(master: &mut NodeHarness<Gfs>, hosts: &[NodeId], chunks: &[ChunkVersion]) {
    for host in hosts {
        master.message(*host, full_report(chunks));
    }
}

#[derive(Debug, PartialEq)]
struct CloneOrder {
    replica: ChunkVersion,
    source: NodeId,
    target: NodeId,
}

/// The clones that the next round of background work asks for.
fn clone_orders(master: &mut NodeHarness<Gfs>) -> Vec<CloneOrder> {
    let mut orders = Vec::new();
    for (target, message) in sent(master.timer(GfsTimer::Heartbeat)) {
        if let GfsMessage::Clone { chunk, version, source } = message {
            orders.push(CloneOrder { replica: ChunkVersion { chunk, version }, source, target });
        }
    }
    orders
}

/// C has lost its chunks, and D has just joined. The cluster's limit would allow 20 clones.
#[test]
fn an_empty_chunkserver_gets_only_a_few_clones_at_once() {
    let (mut master, chunks) = master_with_chunks(short_leases());
    master.advance(LONG);
    report(&mut master, &[A, B], &chunks);
    report(&mut master, &[D], &[]);
    let orders = clone_orders(&mut master);
    assert_eq!(Vec::from_iter(orders.iter().map(|order| order.target)), [D; 4]);
    assert_eq!(clone_orders(&mut master), []);

    let ChunkVersion { chunk, version } = orders[0].replica;
    master.message(D, GfsMessage::CloneReply { chunk, version, succeeded: true });
    assert_eq!(clone_orders(&mut master).len(), 1);
}

#[test]
fn the_last_holder_serves_only_a_few_clones_at_once() {
    let (mut master, _) = master_with_chunks(short_leases());
    report(&mut master, &[B, C, D], &[]);
    let orders = clone_orders(&mut master);
    assert_eq!(Vec::from_iter(orders.iter().map(|order| order.source)), [A; 4]);
}

#[test]
fn a_slow_clone_keeps_its_source_until_that_loses_the_replica() {
    let params = GfsParams { clones_per_server: 1, ..short_leases() };
    let (mut master, chunks) = master_with_chunks(params);
    report(&mut master, &[C], &[]);
    let first = clone_orders(&mut master);
    assert_eq!(first.len(), 1);
    master.advance(Duration::from_secs(1));
    assert_eq!(clone_orders(&mut master), first);

    let CloneOrder { replica, source, target } = first[0];
    let others = Vec::from_iter(chunks.iter().copied().filter(|chunk| *chunk != replica));
    report(&mut master, &[source], &others);
    let source = if source == A { B } else { A };
    assert_eq!(clone_orders(&mut master), [CloneOrder { replica, source, target }]);
}

/// D is far emptier than the others, so the disk usage alone would give it every new chunk.
#[test]
fn a_burst_of_new_chunks_is_spread_over_the_chunkservers() {
    let (mut master, chunks) = master_with_chunks(short_leases());
    report(&mut master, &[D], &[]);
    let mut counts: VecMap<NodeId, u32> = VecMap::new();
    for index in 40..72 {
        for host in create_chunk(&mut master, index).1 {
            *counts.entry(host).or_default() += 1;
        }
    }
    assert_eq!(Vec::from_iter(counts.values().copied()), [24; 4]);

    // At a slow pace, it does get every one.
    for index in 72..80 {
        master.advance(LONG);
        report(&mut master, &[A, B, C], &chunks);
        report(&mut master, &[D], &[]);
        assert!(create_chunk(&mut master, index).1.contains(&D));
    }
}

/// The leases from before the restart have expired, but C may still be about to report.
#[test]
fn a_master_repairs_nothing_until_the_chunkservers_have_had_time_to_report() {
    let (mut master, chunks) = master_with_chunks(short_leases());
    master.complete_syncs();
    master.crash(CrashModel::default());
    master.boot();
    master.advance(Duration::from_millis(1_900));
    report(&mut master, &[A, B], &chunks);
    report(&mut master, &[D], &[]);
    assert_eq!(clone_orders(&mut master), []);

    master.advance(Duration::from_millis(100));
    assert_eq!(clone_orders(&mut master).len(), 4);
}

/// C is alive, but its full report was lost. It lists only a few replicas in each heartbeat.
#[test]
fn a_master_asks_again_for_a_lost_report_but_does_not_wait_for_ever() {
    let (mut master, chunks) = master_with_chunks(short_leases());
    master.complete_syncs();
    master.crash(CrashModel::default());
    master.boot();
    for expected_clones in [0, 0, 0, 4] {
        master.advance(Duration::from_secs(2));
        report(&mut master, &[A, B], &chunks);
        let GfsMessage::Heartbeat(mut partial) = full_report(&chunks[..20]) else { unreachable!() };
        partial.is_full_report = false;
        let replies = sent(master.message(C, GfsMessage::Heartbeat(partial)));
        assert!(matches!(replies[..], [(C, GfsMessage::ReportRequest)]), "{replies:?}");
        assert_eq!(clone_orders(&mut master).len(), expected_clones);
    }
}
