//! The priorities of links.

use std::collections::{BTreeMap, BTreeSet};

use seedbed_scenarios::run::{RunOutput, TraceKind};
use seedbed_sim::NodeId;
use serde_json::json;

use super::{fault_lines, lines, traced};

/// For each link, the latency of the last tick to arrive, in milliseconds. Only ticks sent during
/// `ms` count.
fn latencies(output: &RunOutput, ms: std::ops::Range<u64>) -> BTreeMap<(NodeId, NodeId), u64> {
    let sent: BTreeMap<u64, u64> =
        lines(output).iter().map(|line| (line.event, line.time_ns)).collect();
    let mut found = BTreeMap::new();
    for line in lines(output).iter().filter(|line| line.kind.as_deref() == Some("tick")) {
        if let (Some(from), Some(to), Some(cause)) = (&line.peer, &line.host, line.cause)
            && line.what == TraceKind::Handled
            && ms.contains(&(sent[&cause] / 1_000_000))
        {
            found.insert((*from, *to), (line.time_ns - sent[&cause]) / 1_000_000);
        }
    }
    found
}

#[test]
fn links_have_priorities_until_the_heal() {
    let with_priorities =
        |times: u64| traced(json!({ "network": { "latency": "1ms", "priorities": times } }));
    let once = with_priorities(0);
    let slowness: BTreeSet<u64> = latencies(&once, 100..600).into_values().collect();
    assert_eq!(slowness.len(), 6, "two links share a priority: {slowness:?}");
    assert_eq!(slowness.first(), Some(&1), "the top priority must add no delay: {slowness:?}");
    let healed: BTreeSet<u64> = latencies(&once, 3000..3500).into_values().collect();
    assert_eq!(healed, BTreeSet::from([1]));
    assert_eq!(once.record.faults["priorities"], 1);
    let often = with_priorities(3);
    assert_eq!(often.record.faults["priorities"], 4);
    let begun = fault_lines(&often).into_iter().filter(|(_, text)| !text.ends_with("ends"));
    let begun: Vec<u64> = begun.map(|(at, _)| at).filter(|at| *at < 2000).collect();
    assert_eq!((begun.len(), begun[0]), (4, 0));
    let between = |from: usize| latencies(&often, begun[from]..begun[from + 1]);
    assert!((1..3).any(|i| between(i) != between(0)), "priorities never changed: {begun:?}");
}
