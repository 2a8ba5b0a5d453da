//! The master and its shadows.

use std::time::Duration;

use seedbed_common::Protocol;
use seedbed_common::parts::journal;
use seedbed_services::files::{FileOp, FileRet};
use seedbed_sim::CrashModel;

use super::*;
use crate::gfs::GfsTimer;
use crate::gfs::message::{ChunkVersion, Heartbeat, LogUpdate, Reply, Request};
use crate::gfs::namespace::{ChunkId, LogRecord, Version};

/// The first chunk of the file `log`.
const CHUNK: ChunkId = 2;

/// A master with four chunkservers and the empty file `log`.
fn master_with_file() -> NodeHarness<Gfs> {
    let mut master = boot(MASTER);
    for host in [A, B, C, D] {
        master.message(host, full_report(&[]));
    }
    let replies = sent(master.message(CLIENT, create(1, "log")));
    let [(_, GfsMessage::MetadataReply { reply: Reply::Done(FileRet::Done), .. })] = replies[..]
    else {
        panic!("{replies:?}")
    };
    master
}

fn create(operation: u64, file: &str) -> GfsMessage {
    let request = Request::Namespace(FileOp::Create(file.to_owned()));
    GfsMessage::MetadataRequest { call: call(operation), request }
}

fn lease_request(failed_version: Option<Version>) -> GfsMessage {
    let request = Request::Lease { file: "log".to_owned(), index: None, failed_version };
    GfsMessage::MetadataRequest { call: call(2), request }
}

fn prepared(chunk: ChunkId, version: Version) -> GfsMessage {
    GfsMessage::PrepareReply { chunk, version, succeeded: true, clock: Duration::ZERO }
}

pub(super) fn full_report(replicas: &[ChunkVersion]) -> GfsMessage {
    GfsMessage::Heartbeat(Box::new(Heartbeat {
        incarnation: 1,
        clock: Duration::ZERO,
        reports: replicas.to_vec(),
        is_full_report: true,
        replica_count: replicas.len() as u64,
        leases_to_extend: Vec::new(),
    }))
}

/// Each of `hosts` reports that it has this version of [`CHUNK`].
fn report_chunk(master: &mut NodeHarness<Gfs>, hosts: &[NodeId], version: Version) {
    for host in hosts {
        master.message(*host, full_report(&[ChunkVersion { chunk: CHUNK, version }]));
    }
}

/// A version of [`CHUNK`], and the hosts that were asked to store it.
struct Offer {
    hosts: Vec<NodeId>,
    version: Version,
}

fn offer_in(effects: Vec<EffectOf<Gfs>>) -> Option<Offer> {
    let mut offer = None;
    for (to, message) in sent(effects) {
        if let GfsMessage::Prepare { chunk: CHUNK, version, .. } = message {
            let offer = offer.get_or_insert(Offer { hosts: Vec::new(), version });
            assert_eq!(offer.version, version, "all replicas get the same version");
            offer.hosts.push(to);
        }
    }
    offer
}

/// Takes the master through a grant. The first of the three hosts becomes the primary.
fn grant_lease(master: &mut NodeHarness<Gfs>) -> Offer {
    let Offer { hosts, version } = offer_in(master.message(CLIENT, lease_request(None))).unwrap();
    assert_eq!(hosts.len(), 3);
    for host in &hosts[..2] {
        let early = sent(master.message(*host, prepared(CHUNK, version)));
        assert!(early.is_empty(), "the lease waits for all replicas");
    }
    let effects = master.message(hosts[2], prepared(CHUNK, version));
    assert_eq!(outputs(&effects)[0], "sync", "the version is durable before the grant");

    let grants = sent(effects);
    let [(primary, GfsMessage::Grant { chunk: CHUNK, version: granted, secondaries, .. })] =
        &grants[..]
    else {
        panic!("{grants:?}")
    };
    assert_eq!(*primary, hosts[0]);
    assert_eq!(*granted, version);
    assert_eq!(secondaries[..], hosts[1..]);
    master.message(*primary, GfsMessage::GrantReply(ChunkVersion { chunk: CHUNK, version }));
    Offer { hosts, version }
}

/// Section 3.1: "If no one has a lease, the master grants one to a replica it chooses", and 4.5:
/// "Whenever the master grants a new lease on a chunk, it increases the chunk version number".
#[test]
fn a_lease_comes_with_a_new_version() {
    let mut master = master_with_file();
    let first = grant_lease(&mut master);
    master.advance(Duration::from_secs(4));
    let second = offer_in(master.message(CLIENT, lease_request(None))).unwrap();
    assert_eq!(second.hosts.len(), 3);
    assert_eq!(second.version, first.version + 1);
}

/// Section 3.1: if the master loses contact with the primary, it must wait for the old lease to
/// expire before it grants a new one.
#[test]
fn a_silent_primary_keeps_its_lease_until_it_expires() {
    let mut master = master_with_file();
    let Offer { hosts, version } = grant_lease(&mut master);
    let requests = sent(master.message(CLIENT, lease_request(Some(version))));
    let [(to, GfsMessage::Revoke(ChunkVersion { chunk: CHUNK, .. }))] = requests[..] else {
        panic!("{requests:?}")
    };
    assert_eq!(to, hosts[0]);

    master.advance(Duration::from_secs(2));
    assert!(offer_in(master.timer(GfsTimer::Heartbeat)).is_none());

    // The master adds 2 % to the lease for clock drift.
    master.advance(Duration::from_millis(1_060));
    report_chunk(&mut master, &[A, B, C, D], version);
    let next = offer_in(master.timer(GfsTimer::Heartbeat)).unwrap();
    assert_eq!(next.version, version + 1);
}

/// A restarted master does not know which leases are still held.
#[test]
fn a_restarted_master_waits_for_old_leases_to_expire() {
    let mut master = master_with_file();
    let Offer { hosts, version } = grant_lease(&mut master);
    master.complete_syncs();
    master.crash(CrashModel::default());
    master.boot();
    report_chunk(&mut master, &hosts, version);
    let early = sent(master.message(CLIENT, lease_request(None)));
    assert!(early.is_empty(), "{early:?}");

    master.advance(Duration::from_secs(4));
    report_chunk(&mut master, &hosts, version);
    let next = offer_in(master.timer(GfsTimer::Heartbeat)).unwrap();
    assert_eq!(next.hosts.len(), 3);
    assert!(next.version > version);
}

/// Section 4.5: "the master removes stale replicas in its regular garbage collection. Before that,
/// it effectively considers a stale replica not to exist at all when it replies to client
/// requests".
#[test]
fn stale_replicas_are_neither_listed_nor_kept() {
    let mut master = master_with_file();
    let Offer { hosts, version } = grant_lease(&mut master);
    let fourth = [A, B, C, D].into_iter().find(|host| !hosts.contains(host)).unwrap();
    let stale = ChunkVersion { chunk: CHUNK, version: version - 1 };
    let replies = sent(master.message(fourth, full_report(&[stale])));
    let [(_, GfsMessage::Discard(discarded, _))] = &replies[..] else { panic!("{replies:?}") };
    assert_eq!(discarded[..], [stale]);

    let request = Request::Locate { file: "log".to_owned(), index: None };
    let replies =
        sent(master.message(CLIENT, GfsMessage::MetadataRequest { call: call(3), request }));
    let [(_, GfsMessage::MetadataReply { reply: Reply::Location(location), .. })] = &replies[..]
    else {
        panic!("{replies:?}")
    };
    assert_eq!(location.replicas, hosts);
}

/// Section 4.3: "we give higher priority to a chunk that has lost two replicas than to a chunk that
/// has lost only one."
#[test]
fn the_chunk_with_the_fewest_replicas_is_cloned_first() {
    let mut master = master_with_file();
    let mut chunks = Vec::new();
    for index in [0, 1] {
        let request =
            Request::Lease { file: "log".to_owned(), index: Some(index), failed_version: None };
        let ask = GfsMessage::MetadataRequest { call: call(u64::from(index) + 10), request };
        for (host, message) in sent(master.message(CLIENT, ask)) {
            if let GfsMessage::Prepare { chunk, version, .. } = message {
                master.message(host, prepared(chunk, version));
                chunks.push(ChunkVersion { chunk, version });
            }
        }
    }
    chunks.dedup();
    let [two_left, one_left] = chunks[..] else { panic!("{chunks:?}") };

    master.advance(Duration::from_secs(4));
    master.message(A, full_report(&[two_left, one_left]));
    master.message(B, full_report(&[two_left]));
    master.message(C, full_report(&[]));
    master.message(D, full_report(&[]));
    let mut cloned = Vec::new();
    for (_, message) in sent(master.timer(GfsTimer::Heartbeat)) {
        if let GfsMessage::Clone { chunk, .. } = message {
            cloned.push(chunk);
        }
    }
    assert_eq!(cloned, [one_left.chunk, two_left.chunk]);
}

/// Section 2.6.3: "we replicate it on multiple remote machines and respond to a client operation
/// only after flushing the corresponding log record to disk both locally and remotely".
#[test]
fn a_reply_waits_until_the_shadows_have_the_record() {
    let roles = ["master", "shadow", "chunkserver", "chunkserver", "chunkserver", "client"];
    let shadow = NodeId::host(1);
    let mut master = boot_with(MASTER, &roles, GfsParams::default());
    master.message(shadow, GfsMessage::LogReply { position: 0 });

    let first = sent(master.message(CLIENT, create(1, "one")));
    assert!(matches!(first[..], [(_, GfsMessage::Log { position: 0, .. })]), "{first:?}");
    let second = sent(master.message(CLIENT, create(2, "two")));
    assert!(second.is_empty(), "the second record waits for the next batch: {second:?}");

    let effects = master.message(shadow, GfsMessage::LogReply { position: 1 });
    assert_eq!(outputs(&effects)[0], "sync", "a shadow gets only durable records");
    let after_first = sent(effects);
    let [
        (_, GfsMessage::Log { position: 1, .. }),
        (_, GfsMessage::MetadataReply { call: answered, .. }),
    ] = after_first[..]
    else {
        panic!("{after_first:?}")
    };
    assert_eq!(answered, call(1));

    let after_second = sent(master.message(shadow, GfsMessage::LogReply { position: 2 }));
    let [(_, GfsMessage::MetadataReply { call: answered, .. })] = after_second[..] else {
        panic!("{after_second:?}")
    };
    assert_eq!(answered, call(2));
}

/// A crash has kept the first record of a new log, but lost the last record of the old one.
#[test]
fn records_after_a_gap_are_never_replayed() {
    let mut master = master_with_file();
    let record = journal::encoded(&LogRecord::Remove { file: "log".to_owned() });
    master.step(|_, ctx| {
        ctx.disk().append("log-2", &record).unwrap();
        ctx.sync();
    });
    master.complete_syncs();
    master.crash(CrashModel::Strict);
    master.boot();

    // This record closes the gap.
    master.message(CLIENT, create(2, "other"));
    master.complete_syncs();
    master.crash(CrashModel::Strict);
    master.boot();
    assert!(master.node().master().unwrap().namespace.has_file("log"));
}

#[test]
fn a_heartbeat_must_be_shorter_than_its_timeout() {
    let defaults = GfsParams::default();
    assert!(Gfs::check_params(&defaults).is_ok());
    let error = Gfs::check_params(&GfsParams { heartbeat: defaults.dead_after, ..defaults });
    let expected = "`heartbeat` is 2s, but must be shorter than `dead_after`, which is 2s";
    assert_eq!(error.unwrap_err().message, expected);
}

/// Section 4.5 applies to a shadow too: it must not list a replica that has missed a version.
#[test]
fn a_shadow_forgets_the_replicas_of_an_old_version() {
    let roles = ["master", "chunkserver", "chunkserver", "chunkserver", "shadow", "client"];
    let mut shadow = boot_with(D, &roles, GfsParams::default());
    let update = |position, records| GfsMessage::Log {
        position,
        update: Box::new(LogUpdate::Records(records)),
    };
    let add_chunk = LogRecord::AddChunk { file: "log".to_owned(), chunk: CHUNK };
    let set_version = |version| LogRecord::SetVersion { chunk: CHUNK, version };
    shadow.message(MASTER, update(0, vec![add_chunk, set_version(1)]));
    report_chunk(&mut shadow, &[A, B], 1);
    shadow.message(MASTER, update(2, vec![set_version(2)]));
    report_chunk(&mut shadow, &[A], 1);
    report_chunk(&mut shadow, &[B], 2);

    let request = Request::Locate { file: "log".to_owned(), index: None };
    let replies =
        sent(shadow.message(CLIENT, GfsMessage::MetadataRequest { call: call(1), request }));
    let [(_, GfsMessage::MetadataReply { reply: Reply::Location(location), .. })] = &replies[..]
    else {
        panic!("{replies:?}")
    };
    assert_eq!(location.replicas, [B]);
}

#[test]
fn a_shadow_is_not_the_master() {
    for host in [MASTER, A] {
        let harness = boot_with(host, &["master", "shadow"], GfsParams::default());
        assert_eq!(harness.node().master().is_some(), host == MASTER);
    }
}
