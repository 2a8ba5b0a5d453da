//! The declarations for the generated scenarios of Raft and of the store.

use seedbed_common::generate::{Declaration, Json, RandomKind, between, json, one_of};
use seedbed_services::log::{
    generated_clients, generated_crowd, generated_operator, with_some_readers,
};

use crate::params::{RaftParams, Reads};

/// A snapshot of the `log` service has all commands. With smaller chunks than this, large commands
/// would make its transfer longer than all the rest of a run.
const CHUNK_BYTES_FOR_PAYLOADS: u64 = 1_000;

/// A crowd needs room for this many entries on their way to a follower.
const ENTRIES_FOR_CROWDS: u64 = 40;
/// It also needs messages with this many entries.
const BATCH_FOR_CROWDS: u32 = 4;

/// One in this number of seeds of `raft` turns `noop` off.
const SEEDS_PER_MISSING_NOOP: u32 = 12;

/// The declaration of the protocol `raft`.
pub(crate) fn log_fields(params: &RaftParams) -> Declaration {
    let mut clients = generated_clients();
    clients["log"]["barriers"] = one_of(["0%", "0%", "20%"]);
    if params.snapshot_chunk.0 < CHUNK_BYTES_FOR_PAYLOADS {
        clients["log"]["payload"] = Json::Null;
    } else if params.snapshot_entries.is_none() && params.snapshot_size.is_none() {
        // A crash can tear only a record that spans sectors. Large commands also fill thin links.
        let usual = clients["log"]["payload"].take();
        clients["log"]["payload"] =
            one_of([&usual, &usual, &between("300B", "700B"), &between("1KiB", "4KiB")]);
    }
    // Changes must overlap elections, however long those take.
    let mut operator = generated_operator();
    let timeout = params.election_timeout_min().as_nanos();
    operator["operator"]["rate"] =
        one_of([1, 2, 4, 10].map(|count| format!("{count}/{}ns", 2 * timeout)));
    // Without `noop`, a new leader serves no read and no change until a client has written. The
    // final reads may then wait for ever, so the history needs earlier ones.
    if !params.noop {
        clients["log"]["reads"] = json!("50%");
    }
    // A barrier needs a round like any read, but does not return the log.
    let mut crowd = generated_crowd();
    crowd["log"]["barriers"] = one_of(["0%", "60%", "95%", "95%"]);
    let noop = one_of((0..SEEDS_PER_MISSING_NOOP).map(|number| number > 0));
    let usual = Declaration::new()
        .params(options(&noop))
        .mixable_options(mixable_options(params))
        .workloads(with_some_readers(clients.clone()))
        .crowds([crowd])
        .checks(["promised"]);
    // Only a steady stream of writes keeps a new member from catching up.
    let mut writers = generated_crowd();
    writers["log"]["reads"] = json!("0%");
    writers["log"]["barriers"] = one_of(["0%", "0%", "0%", "60%"]);
    let with_operator = usual
        .clone()
        .without_faults([RandomKind::BitRot], "the voters may need a host that bit rot has stopped")
        .workloads([clients, operator])
        .crowds([writers]);
    let mut alternatives = vec![usual.clone(), usual];
    if params.noop {
        alternatives.push(with_operator);
    }
    without_hopeless_crowds(Declaration::one_of(alternatives), params)
}

/// With only a few entries in flight, a crowd would spend a long and expensive run in a queue. The
/// usual clients are enough to fill such a window. With tiny batches, each message that overtakes
/// another makes the leader send the crowd's whole backlog again, in as many messages.
pub fn without_hopeless_crowds(declaration: Declaration, params: &RaftParams) -> Declaration {
    let in_flight = u64::from(params.window) * u64::from(params.batch_max);
    let is_hopeless = in_flight < ENTRIES_FOR_CROWDS || params.batch_max < BATCH_FOR_CROWDS;
    if is_hopeless { declaration.crowds(json!([])) } else { declaration }
}

/// The options in which the hosts of one cluster may differ.
pub fn mixable_options(params: &RaftParams) -> Vec<&'static str> {
    let mut names = vec![
        "heartbeat",
        "announce_commits",
        "batch_max",
        "batch_size",
        "window",
        "parallel_write",
        "waits_for_disk",
        "pre_vote",
        "check_quorum",
        "avoid_cut_links",
        "snapshot_entries",
        "snapshot_size",
        "snapshot_chunk",
    ];
    // A leader computes its lease from its own timeout, and trusts the followers to wait as long.
    if params.reads == Reads::Index {
        names.extend(["election_timeout", "ticks"]);
    }
    names
}

/// Raft's options. Most of them take snapshots often enough for a short run.
pub fn options(noop: &Json) -> Json {
    let chunk = one_of([between("32B", "300B"), between("1KiB", "4KiB"), between("4KiB", "1MiB")]);
    let mut alternatives = [
        json!({}),
        json!({ "pre_vote": true, "check_quorum": true, "avoid_cut_links": true }),
        json!({ "snapshot_entries": null, "snapshot_size": null }),
        json!({ "snapshot_entries": between(2, 30), "snapshot_chunk": chunk }),
        json!({ "snapshot_size": between("100B", "2KiB"), "snapshot_chunk": chunk }),
        // A follower that misses a few entries needs a snapshot, and that has several chunks.
        json!({ "snapshot_entries": between(2, 6), "snapshot_chunk": between("16B", "40B") }),
    ];
    for options in &mut alternatives {
        options["noop"] = noop.clone();
    }
    one_of(alternatives)
}
