//! Derives ordering constraints that every sequential order must satisfy.

use crate::budget::Spent;

use super::super::accesses::{AccessId, Accesses, ReadSource};
use super::super::clocks::{Clocks, WritesByKey};
use super::super::graph::{AccessGraph, LinkReason, Neighbours, SessionOrder};
use super::super::inconsistency::Inconsistency;

/// Adds links until nothing changes. Suppose that a read returned write `v`, and `w` is another
/// write of that register:
///
/// - If `w` precedes the read, `w` precedes `v`.
/// - If `w` follows `v`, `w` follows the read.
///
/// Reads with an unknown source add no links.
///
/// # Errors
/// A cycle, if the links form one.
pub(super) fn saturate(
    accesses: &Accesses,
    sources: &[ReadSource],
    spent: &mut Spent,
) -> Result<Clocks, Inconsistency> {
    let (neighbours, writes) = (Neighbours::of(accesses), WritesByKey::of(accesses));
    let mut graph = AccessGraph::new(accesses, &neighbours, sources, SessionOrder::Everything);
    loop {
        spent.steps += (accesses.len() * accesses.sessions.len()) as u64;
        let clocks = match Clocks::of(&graph) {
            Ok(clocks) => clocks,
            Err(member) => return Err(cycle_through(&graph, member)),
        };
        let count = graph.found_count();
        for read in accesses.reads() {
            add_links(&mut graph, &clocks, &writes, read);
        }
        if graph.found_count() == count {
            return Ok(clocks);
        }
    }
}

/// Adds the links of one read. One write per session is enough: session order implies the rest.
fn add_links(graph: &mut AccessGraph<'_>, clocks: &Clocks, writes: &WritesByKey, read: AccessId) {
    let accesses = graph.accesses;
    let source = match graph.sources[read as usize] {
        ReadSource::Unknown => return,
        ReadSource::Initial => None,
        ReadSource::Write(source) => Some(source),
    };
    for (session, writes) in writes.of_key(accesses.item(read).key) {
        let before = clocks.count(read, session);
        let count = writes.partition_point(|&write| accesses.item(write).place < before);
        let last = count.checked_sub(1).map(|last| writes[last]);
        if let (Some(write), Some(source)) = (last, source)
            && write != source
            && !clocks.precedes(accesses, write, source)
        {
            graph.add(write, source, LinkReason::Overwritten(read));
        }
        let first = match source {
            None => 0,
            Some(source) => {
                writes.partition_point(|&write| !clocks.precedes(accesses, source, write))
            }
        };
        if let Some(&write) = writes.get(first)
            && !clocks.precedes(accesses, read, write)
        {
            graph.add(read, write, LinkReason::ReadBeforeWrite);
        }
    }
}

fn cycle_through(graph: &AccessGraph<'_>, member: AccessId) -> Inconsistency {
    let links = graph.cycle(&[member]).expect("the member is on a cycle");
    let with_reasons = links.into_iter().map(|link| match link.why {
        LinkReason::Overwritten(read) => (link, graph.path(link.from, &[read], link.rank)),
        LinkReason::Session | LinkReason::Read | LinkReason::ReadBeforeWrite => (link, Vec::new()),
    });
    Inconsistency::Cycle(with_reasons.collect())
}
