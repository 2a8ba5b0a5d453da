//! Bugs that `params.bug` plants, one at a time.

use seedbed_common::bugs;
use seedbed_common::parts::causality::Replica;
use seedbed_common::services::kv::Text;

use super::{Dynamo, Siblings};

bugs! {
    StandInsCounted = "stand-ins-counted" breaks "no-stale-reads" {
        about: "A strict write counts hosts that stand in, while reads ask only home hosts.",
        source: "Dynamo, section 4.6, with the sloppy quorum taken for a strict one",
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
}

pub(super) fn stored_count(node: &Dynamo, key: &Text, me: Replica) -> u64 {
    node.storage.read(key).context.upto.get(me)
}

pub(super) fn merge_whole(row: &mut Siblings, other: &Siblings) {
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

pub(super) fn merge_by_sum(row: &mut Siblings, other: &Siblings) {
    let sum =
        |it: &Siblings| it.context.upto.0.values().sum::<u64>() + it.context.beyond.len() as u64;
    if sum(other) > sum(row) {
        row.versions.clear();
    }
    if sum(other) >= sum(row) {
        row.versions.extend(other.versions.clone());
        row.context.merge(&other.context);
    }
}
