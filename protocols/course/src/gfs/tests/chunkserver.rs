//! The chunkserver, as primary, secondary and target of a clone.

use std::time::Duration;

use seedbed_common::units::Throughput;

use super::*;
use crate::gfs::GfsTimer;
use crate::gfs::chunkserver::path_of;
use crate::gfs::message::{ChunkData, ChunkVersion, Mutation, Origin, Outcome, Piece};
use crate::gfs::namespace::{ChunkId, Version};

const CHUNK: ChunkId = 1;
const VERSION: Version = 7;
const CREATE_CHUNK: GfsMessage = GfsMessage::Prepare {
    chunk: CHUNK,
    version: VERSION,
    origin: Some(Origin::Empty),
    must_verify: false,
};

/// The primary of an empty chunk, with the secondaries B and C.
fn primary() -> NodeHarness<Gfs> {
    let mut primary = boot(A);
    primary.message(MASTER, CREATE_CHUNK);
    let start = Duration::ZERO;
    let secondaries = vec![B, C];
    primary
        .message(MASTER, GfsMessage::Grant { chunk: CHUNK, version: VERSION, start, secondaries });
    primary
}

fn push(call: CallId, len: usize) -> GfsMessage {
    let piece = Piece { offset: 0, total_len: len as u64, content: vec![1; len].into() };
    GfsMessage::Push { call, piece, chain: Vec::new() }
}

/// Pushes a record of `len` bytes, and asks the primary to append it.
fn append(primary: &mut NodeHarness<Gfs>, call: CallId, len: usize) -> Vec<EffectOf<Gfs>> {
    primary.message(CLIENT, push(call, len));
    primary.message(
        CLIENT,
        GfsMessage::WriteRequest { call, data: call, chunk: CHUNK, version: VERSION, offset: None },
    )
}

fn apply(call: CallId, version: Version) -> GfsMessage {
    let mutation = Mutation {
        call,
        data: call,
        chunk: CHUNK,
        version,
        offset: 0,
        serial: 1,
        is_padding: false,
    };
    GfsMessage::Apply(Box::new(mutation))
}

fn outcome_in(effects: Vec<EffectOf<Gfs>>) -> Option<Outcome> {
    sent(effects).into_iter().find_map(|(_, message)| match message {
        GfsMessage::WriteReply { outcome, .. } => Some(outcome),
        _ => None,
    })
}

/// Confirms a mutation on all three replicas. Returns the reply, which must follow the last one.
fn confirm_everywhere(primary: &mut NodeHarness<Gfs>, call: CallId) -> Option<Outcome> {
    let applied = GfsMessage::ApplyReply { call, succeeded: true };
    assert_eq!(outcome_in(primary.message(A, GfsMessage::Durable { call })), None);
    assert_eq!(outcome_in(primary.message(B, applied.clone())), None);
    outcome_in(primary.message(C, applied))
}

/// Section 3.1, steps 4 to 7: "The secondaries all reply to the primary indicating that they have
/// completed the operation. The primary replies to the client."
#[test]
fn the_primary_replies_when_every_replica_has_the_mutation() {
    let mut primary = primary();
    let outputs = outputs(&append(&mut primary, call(1), 10));
    assert!(outputs[0].starts_with("n3: Apply"), "{outputs:?}");
    assert!(outputs[1].starts_with("n4: Apply"), "{outputs:?}");
    assert_eq!(outputs[2], "sync", "its own copy is durable before it counts");
    assert!(outputs[3].starts_with("n2: Durable"), "{outputs:?}");
    assert_eq!(confirm_everywhere(&mut primary, call(1)), Some(Outcome::WrittenAt(0)));
}

/// Section 3.1: "Any errors encountered at any of the replicas are reported to the client."
#[test]
fn one_failed_secondary_fails_the_mutation() {
    let mut primary = primary();
    append(&mut primary, call(1), 10);
    let effects = primary.message(C, GfsMessage::ApplyReply { call: call(1), succeeded: false });
    assert_eq!(outcome_in(effects), Some(Outcome::Failed));
}

/// Replicas cloned after the lease ended may lack a mutation that was still pending.
#[test]
fn a_former_primary_does_not_acknowledge() {
    let mut primary = primary();
    append(&mut primary, call(1), 10);
    primary.message(MASTER, GfsMessage::Revoke(ChunkVersion { chunk: CHUNK, version: VERSION }));
    assert_eq!(confirm_everywhere(&mut primary, call(1)), Some(Outcome::Failed));
}

/// Section 3.3: "If so, it pads the chunk to the maximum size, tells secondaries to do the same,
/// and replies to the client indicating that the operation should be retried on the next chunk."
#[test]
fn a_record_that_does_not_fit_pads_the_chunk() {
    let mut primary = primary();
    append(&mut primary, call(1), 600);
    let messages = sent(append(&mut primary, call(2), 600));
    let (_, GfsMessage::Apply(mutation)) = &messages[0] else { panic!("{messages:?}") };
    assert!(mutation.is_padding);
    assert_eq!(confirm_everywhere(&mut primary, call(2)), Some(Outcome::ChunkFull));

    let read = GfsMessage::Read { call: call(3), chunk: CHUNK, version: VERSION, range: 0..0 };
    let replies = sent(primary.message(CLIENT, read));
    let [(_, GfsMessage::ReadReply { data: Some(data), .. })] = &replies[..] else {
        panic!("{replies:?}")
    };
    assert_eq!(data.chunk_len, 1_000);
}

#[test]
fn a_mutation_of_another_version_is_refused() {
    let mut chunkserver = primary();
    for version in [VERSION - 1, VERSION] {
        chunkserver.message(CLIENT, push(call(version), 10));
        let replies = sent(chunkserver.message(B, apply(call(version), version)));
        let [(_, GfsMessage::ApplyReply { succeeded, .. })] = replies[..] else {
            panic!("{replies:?}")
        };
        assert_eq!(succeeded, version == VERSION, "version {version}");
    }
}

/// A delayed request to create a chunk can arrive while that chunk is being cloned.
#[test]
fn a_late_creation_does_not_disturb_a_clone() {
    let mut target = boot(A);
    target.message(MASTER, GfsMessage::Clone { chunk: CHUNK, version: 8, source: B });
    let replies = sent(target.message(MASTER, CREATE_CHUNK));
    let [(_, GfsMessage::PrepareReply { chunk: CHUNK, version: VERSION, succeeded: false, .. })] =
        replies[..]
    else {
        panic!("{replies:?}")
    };

    let data = Some(ChunkData { content: vec![5; 20].into(), chunk_len: 20 });
    let reports = sent(
        target.message(B, GfsMessage::CopyReply { chunk: CHUNK, version: 8, offset: 0, data }),
    );
    let (MASTER, GfsMessage::CloneReply { chunk: CHUNK, version: 8, succeeded: true }) = reports[0]
    else {
        panic!("{reports:?}")
    };
    let pieces = sent(target.message(B, GfsMessage::Copy { chunk: CHUNK, version: 8, offset: 0 }));
    let [(_, GfsMessage::CopyReply { data: Some(data), .. })] = &pieces[..] else {
        panic!("{pieces:?}")
    };
    assert_eq!(data.chunk_len, 20);
}

/// The chunk may have grown since the earlier clone asked for that piece.
#[test]
fn a_late_piece_of_an_earlier_clone_is_ignored() {
    let mut target = boot(A);
    target.message(MASTER, GfsMessage::Clone { chunk: CHUNK, version: 7, source: B });
    target.message(MASTER, GfsMessage::Clone { chunk: CHUNK, version: 8, source: B });
    let data = Some(ChunkData { content: vec![5; 20].into(), chunk_len: 20 });
    let late = GfsMessage::CopyReply { chunk: CHUNK, version: 7, offset: 0, data };
    assert!(sent(target.message(B, late)).is_empty());
}

/// The delays of the timers that a step sets.
fn delays(effects: &[EffectOf<Gfs>]) -> Vec<Duration> {
    let delay = |effect: &EffectOf<Gfs>| match effect {
        Effect::SetTimer { after, .. } => Some(*after),
        _ => None,
    };
    effects.iter().filter_map(delay).collect()
}

/// A piece of 100 bytes of a large chunk.
fn copied(offset: u64) -> GfsMessage {
    let data = Some(ChunkData { content: vec![5; 100].into(), chunk_len: 1_000 });
    GfsMessage::CopyReply { chunk: CHUNK, version: VERSION, offset, data }
}

#[test]
fn a_clone_is_throttled_until_writers_wait_for_it() {
    let params = GfsParams { clone_rate: Some(Throughput(100)), ..GfsParams::default() };
    let mut target = boot_with(A, &ROLES, params);
    target.message(MASTER, GfsMessage::Clone { chunk: CHUNK, version: VERSION, source: B });
    assert!(sent(target.message(B, copied(0))).is_empty());

    let requests = sent(target.message(MASTER, GfsMessage::Unthrottle(CHUNK)));
    assert!(matches!(requests[..], [(B, GfsMessage::Copy { offset: 100, .. })]), "{requests:?}");
    let requests = sent(target.message(B, copied(100)));
    assert!(matches!(requests[..], [(B, GfsMessage::Copy { offset: 200, .. })]), "{requests:?}");
}

#[test]
fn the_timeout_of_a_piece_follows_the_last_round_trip() {
    let mut target = boot(A);
    target.message(MASTER, GfsMessage::Clone { chunk: CHUNK, version: VERSION, source: B });
    target.advance(Duration::from_millis(100));
    assert_eq!(delays(&target.message(B, copied(0))), [Duration::from_millis(400)]);
    // After a timeout, the round trip is unknown again.
    assert_eq!(delays(&target.timer(GfsTimer::Clone(CHUNK))), [Duration::from_secs(2)]);
}

/// The master may delete another replica as soon as it counts this one.
#[test]
fn heartbeats_omit_a_clone_until_it_is_durable() {
    let reported_count = |target: &mut NodeHarness<Gfs>| {
        let messages = sent(target.timer(GfsTimer::Heartbeat));
        let [(_, GfsMessage::Heartbeat(heartbeat))] = &messages[..] else { panic!("{messages:?}") };
        heartbeat.reports.len()
    };
    let mut target = boot(A);
    target.message(MASTER, GfsMessage::Clone { chunk: CHUNK, version: VERSION, source: B });
    let data = Some(ChunkData { content: vec![5; 20].into(), chunk_len: 20 });
    let mut messages = sent(
        target
            .message(B, GfsMessage::CopyReply { chunk: CHUNK, version: VERSION, offset: 0, data }),
    );
    assert_eq!(reported_count(&mut target), 0);

    let Some((A, after_sync)) = messages.pop() else { panic!("no message to itself") };
    target.message(A, after_sync);
    assert_eq!(reported_count(&mut target), 1);
}

/// Section 5.2: "During idle periods, chunkservers can scan and verify the contents of inactive
/// chunks."
#[test]
fn background_scans_detect_corruption() {
    let has_replica = |harness: &NodeHarness<Gfs>| {
        harness.node().chunkserver().unwrap().replicas.contains_key(&CHUNK)
    };
    let params = GfsParams { scan: Some(Nanos::from_secs(1)), ..GfsParams::default() };
    let mut chunkserver = boot_with(A, &ROLES, params);
    chunkserver.message(MASTER, CREATE_CHUNK);
    chunkserver.message(CLIENT, push(call(1), 100));
    chunkserver.message(B, apply(call(1), VERSION));
    chunkserver.timer(GfsTimer::Scan);
    assert!(has_replica(&chunkserver), "the replica is intact");

    let mut bytes = chunkserver.disk_mut().read(&path_of(CHUNK)).unwrap().to_vec();
    let middle_of_record = bytes.len() - 50;
    bytes[middle_of_record] ^= 1;
    chunkserver.disk_mut().write_at(&path_of(CHUNK), 0, &bytes).unwrap();
    chunkserver.timer(GfsTimer::Scan);
    assert!(!has_replica(&chunkserver));
}

/// Section 3.2: "Once a chunkserver receives some data, it starts forwarding immediately."
#[test]
fn each_piece_is_forwarded_as_it_arrives() {
    let mut chunkserver = boot(A);
    let pieces = Piece::split(&vec![1; 250].into(), Some(100));
    assert_eq!(pieces.len(), 3);
    for (piece, offset) in pieces.into_iter().zip([0, 100, 200]) {
        let push = GfsMessage::Push { call: call(1), piece, chain: vec![B, C] };
        let messages = sent(chunkserver.message(CLIENT, push));
        let [(B, GfsMessage::Push { piece, chain, .. }), replies @ ..] = &messages[..] else {
            panic!("{messages:?}")
        };
        assert_eq!(piece.offset, offset);
        assert_eq!(chain[..], [C]);
        // Only the last piece is acknowledged.
        if offset == 200 {
            assert!(matches!(replies, [(CLIENT, GfsMessage::PushReply { .. })]), "{replies:?}");
        } else {
            assert!(replies.is_empty(), "{replies:?}");
        }
    }
}
