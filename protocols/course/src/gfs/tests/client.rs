//! The client library.

use seedbed_services::files::FileOp;
use seedbed_sim::OpId;

use super::*;
use crate::gfs::GfsTimer;
use crate::gfs::message::{ChunkData, ChunkLocation, Outcome, Reply};

/// Answers the client's request to the master, and returns the one message that follows.
fn send_location(client: &mut NodeHarness<Gfs>, effects: Vec<EffectOf<Gfs>>) -> GfsMessage {
    let requests = sent(effects);
    let [(MASTER, GfsMessage::MetadataRequest { call, .. })] = requests[..] else {
        panic!("{requests:?}")
    };
    let location =
        ChunkLocation { chunk: 2, version: 1, index: 0, chunk_count: 1, replicas: vec![A, B] };
    let reply = Reply::Location(location);
    let next = sent(client.message(MASTER, GfsMessage::MetadataReply { call, reply }));
    let [(_, message)] = &next[..] else { panic!("{next:?}") };
    message.clone()
}

/// Otherwise reads from a slow disk would never succeed, and each retry would lengthen the disk's
/// queue (found by seed 6 of `papers/mapreduce/sort-workers-killed`).
#[test]
fn a_late_reply_to_a_retried_read_counts() {
    let mut client = boot(CLIENT);
    let id = OpId { client: CLIENT, number: 1 };
    let request = client.request(id, FileOp::Read("log".to_owned(), 0, 3));
    let read = send_location(&mut client, request);
    let GfsMessage::Read { call: first_read, .. } = read else { panic!("{read:?}") };
    let retry = client.timer(GfsTimer::Operation(first_read.operation));
    send_location(&mut client, retry);

    let data = Some(ChunkData { content: b"abc".to_vec().into(), chunk_len: 3 });
    let effects = client.message(A, GfsMessage::ReadReply { call: first_read, data });
    assert!(effects.iter().any(|effect| matches!(effect, Effect::Reply { .. })), "{effects:?}");
}

/// Pushes a record, and lets the primary answer with `outcome`. Returns the id of that attempt, and
/// the first message of the retry to a chunkserver.
fn retry_append_after(outcome: Outcome) -> (CallId, GfsMessage) {
    let mut client = boot(CLIENT);
    let id = OpId { client: CLIENT, number: 1 };
    let request = client.request(id, FileOp::Append("log".to_owned(), b"abc".to_vec().into()));
    let push = send_location(&mut client, request);
    let GfsMessage::Push { call, .. } = push else { panic!("{push:?}") };
    client.message(A, GfsMessage::PushReply { call });
    client.message(B, GfsMessage::PushReply { call });
    let retry = client.message(A, GfsMessage::WriteReply { call, outcome });
    (call, send_location(&mut client, retry))
}

/// Otherwise the next lease would expire during the next push (found by generated seed
/// 157515569188324 of `colossus`).
#[test]
fn a_write_reuses_its_data_after_the_lease_has_expired() {
    let (first, retry) = retry_append_after(Outcome::NotPrimary);
    let GfsMessage::WriteRequest { call, data, .. } = retry else { panic!("{retry:?}") };
    assert_eq!(data, first);
    assert_ne!(call, first, "a secondary must not take the retry for a duplicate");
}

#[test]
fn a_write_pushes_its_data_again_after_a_failure() {
    let (_, retry) = retry_append_after(Outcome::Failed);
    assert!(matches!(retry, GfsMessage::Push { .. }), "{retry:?}");
}
