//! Bugs that `params.bug` plants, one at a time. `replica/bugs.rs` has the code of those that
//! concern the ring and handoff.

use seedbed_common::bugs;
use seedbed_common::parts::causality::{Dot, Replica};
use seedbed_services::kv::Text;
use seedbed_sim::NodeId;

use crate::dynamo::{Dynamo, Siblings};

bugs! {
    StandInsCounted = "stand-ins-counted" breaks "reply-quorum" {
        about: "A strict write counts hosts that stand in, while reads ask only home hosts.",
        source: "Dynamo, section 4.6, with the sloppy quorum taken for a strict one",
    }
    CoordinatorCountsItself = "coordinator-counts-itself" breaks "reply-quorum" {
        about: "A coordinator waits for one reply less, as if it always had a copy of its own.",
        source: "R - 1 and W - 1 replies, without a local read or write",
    }
    LastWriteWins = "last-write-wins" breaks "nothing-lost" {
        about: "A replica keeps only the sibling with the latest timestamp.",
        source: "scylladb#7082; Jepsen, Riak (2013)",
    }
    OneClockForAllSiblings = "one-clock-for-all-siblings" breaks "most_siblings" {
        about: "Values have no dots, so a write with an old context keeps all siblings.",
        source: "basho/riak_kv#746",
    }
    CounterFromLocalRow = "counter-from-local-row" breaks "unique-dots" {
        about: "A coordinator keeps its name after a crash, and counts on from its stored row.",
        source: "basho/riak_kv#679",
    }
    CounterResetByDelete = "counter-reset-by-delete" breaks "unique-dots" {
        about: "A coordinator forgets its counter of a deleted key, and starts again at 1.",
        source: "basho/riak_kv#1094",
    }
    HandoffTriedOnce = "handoff-tried-once" breaks "replicas-converged" {
        about: "A host does not repeat a failed handoff until it restarts.",
        source: "basho/riak_kv#847",
    }
    PrunesAnyEntry = "prunes-any-entry" breaks "most_siblings" {
        about: "Truncation drops the clock entries of live siblings, so no write replaces them.",
        source: "basho/riak_core#613",
    }
    HintDeletedWhenSent = "hint-deleted-when-sent" breaks "acked-rows-kept" {
        about: "A host deletes a hint when it sends it, before the home host has it on disk.",
        source: "Dynamo, section 4.6, omitting the confirmation",
    }
    ClocksComparedBySum = "clocks-compared-by-sum" breaks "nothing-lost" {
        about: "Replicas compare vector clocks by their sums, so concurrent writes look ordered.",
        source: "Dynamo, section 4.4, omitting the comparison of each entry",
    }
    CountsVirtualNodes = "counts-virtual-nodes" breaks "distinct-homes" {
        about: "The preference list counts virtual nodes, so one host can hold several copies.",
        source: "Dynamo, section 4.3, omitting the skipped positions",
    }
    AckBeforeSync = "ack-before-sync" breaks "acked-rows-kept" {
        about: "A replica acknowledges a write before it is on disk.",
        source: "Dynamo, section 6.1: the write buffer without its durable write",
    }
    StaysDown = "stays-down" breaks "ask" {
        about: "A host avoids a peer that has once timed out, even after messages from that peer.",
        source: "Dynamo, section 4.8.3, omitting the recovery",
    }
    PutReadsFirst = "put-reads-first" breaks "ask" {
        about: "A put reads the key although the last write wins, so it also needs a read quorum.",
        source: "a mutant that generated sweeps once missed",
    }
}

/// `counter-from-local-row`: the stored row may lack this host's last writes before the crash.
/// Their dots are then used again.
pub(crate) fn next_dot_from_stored_row(node: &mut Dynamo, host: NodeId, key: &Text) -> Dot {
    let replica = Replica { host, incarnation: 0 };
    let stored = node.storage.row_with_hints(key).context.upto.get(replica);
    let counter = node.counters.entry(key.clone()).or_insert(stored);
    *counter += 1;
    (replica, *counter)
}

/// `one-clock-for-all-siblings`: compares the clocks of two whole rows. If they are concurrent,
/// all versions stay, even those that the other row has replaced.
pub(crate) fn merge_whole_rows(row: &mut Siblings, other: &Siblings) {
    let mut both = row.context.clone();
    both.merge(&other.context);
    if both == row.context {
        return;
    }
    if both == other.context {
        row.versions.clear();
    }
    row.versions.extend(other.versions.clone());
    row.context = both;
}

/// `clocks-compared-by-sum`: the row that has seen more writes replaces the other one.
pub(crate) fn merge_by_sum(row: &mut Siblings, other: &Siblings) {
    let writes_seen = |siblings: &Siblings| {
        siblings.context.upto.0.values().sum::<u64>() + siblings.context.beyond.len() as u64
    };
    if writes_seen(other) > writes_seen(row) {
        row.versions.clear();
    }
    if writes_seen(other) >= writes_seen(row) {
        row.versions.extend(other.versions.clone());
        row.context.merge(&other.context);
    }
}

/// `prunes-any-entry`: every entry of the clock may be dropped.
pub(crate) fn all_clock_entries(row: &Siblings) -> Vec<Replica> {
    row.context.upto.0.keys().copied().collect()
}
