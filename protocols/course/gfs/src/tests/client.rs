//! The client library.

use seedbed_services::files::FileOp;
use seedbed_sim::OpId;

use super::*;
use crate::GfsTimer;
use crate::message::{ChunkData, ChunkLocation, Reply};

/// Answers the client's request to the master, and returns the id of the read that follows.
fn send_location(client: &mut NodeHarness<Gfs>, effects: Vec<EffectOf<Gfs>>) -> CallId {
    let requests = sent(effects);
    let [(MASTER, GfsMessage::MetadataRequest { call, .. })] = requests[..] else {
        panic!("{requests:?}")
    };
    let location =
        ChunkLocation { chunk: 2, version: 1, index: 0, chunk_count: 1, replicas: vec![A, B] };
    let reply = Reply::Location(location);
    let reads = sent(client.message(MASTER, GfsMessage::MetadataReply { call, reply }));
    let [(_, GfsMessage::Read { call, .. })] = reads[..] else { panic!("{reads:?}") };
    call
}

/// Otherwise reads from a slow disk would never succeed, and each retry would lengthen the disk's
/// queue (found by seed 6 of `papers/mapreduce/sort-workers-killed`).
#[test]
fn a_late_reply_to_a_retried_read_counts() {
    let mut client = boot(CLIENT);
    let id = OpId { client: CLIENT, number: 1 };
    let request = client.request(id, FileOp::Read("log".to_owned(), 0, 3));
    let first_read = send_location(&mut client, request);
    let retry = client.timer(GfsTimer::Operation(first_read.operation));
    send_location(&mut client, retry);

    let data = Some(ChunkData { content: b"abc".to_vec().into(), chunk_len: 3 });
    let effects = client.message(A, GfsMessage::ReadReply { call: first_read, data });
    assert!(effects.iter().any(|effect| matches!(effect, Effect::Reply { .. })), "{effects:?}");
}
