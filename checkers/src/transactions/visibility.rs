//! The visibility levels: monotonic atomic view, read atomic and causal.
//!
//! The axioms of Biswas and Enea (OOPSLA 2019, figure 2) share one form. If a transaction reads `x`
//! from A and has observed another writer B of `x`, then B commits before A. The levels differ only
//! in the meaning of "observed", which does not depend on the version order. So all edges are
//! forced, and a level holds if and only if they are acyclic.

use std::collections::BTreeMap;

use super::catalogue::{NONE, to_u32, to_usize};
use super::cycles::Subgraph;
use super::dependencies::{Edge, EdgeKind};
use super::graph::{Graph, topological_order};
use super::level::Condition;
use super::model::IndexedHistory;
use super::options::SearchBudget;
use super::reads::VersionRead;

/// A transaction read a key from one writer, but also observed another writer of that key (`seen`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Observation {
    pub reading: VersionRead,
    pub seen: u32,
}

/// Returns the observations that constrain the commit order, or `None` if the budget runs out.
///
/// Looks for transitive observations only within `components`, because a violation cannot span two
/// components. For session levels, the components must include process-order edges.
pub(super) fn observations(
    model: &IndexedHistory<'_>,
    components: &[Subgraph],
    condition: Condition,
    budget: &SearchBudget,
) -> Option<Vec<Observation>> {
    match condition {
        Condition::Monotonic => Some(direct(model, |at, other| other < at)),
        Condition::Atomic => Some(direct(model, |_, _| true)),
        Condition::Writes
        | Condition::Dependencies
        | Condition::Cursor
        | Condition::Causal
        | Condition::Prefix
        | Condition::Single
        | Condition::Snapshot
        | Condition::Serial => {
            let mut observations = Vec::new();
            let mut steps_left = budget.steps;
            for local in components {
                causal(model, local, budget.bytes, &mut steps_left, &mut observations)?;
            }
            Some(observations)
        }
    }
}

/// The edges that the observations force. If the read returned the initial state, the observation
/// is already a violation and needs no edge.
pub(super) fn edges(model: &IndexedHistory<'_>, observations: &[Observation]) -> Vec<Edge> {
    let mut edges = Vec::new();
    for (place, observation) in (0_u32..).zip(observations) {
        let to = model.writer(observation.reading.version);
        if to != NONE {
            edges.push(Edge { from: observation.seen, to, link: EdgeKind::Seen, version: place });
        }
    }
    edges
}

/// Finds direct observations. `sees(a, b)` takes the positions of two reads in one transaction. It
/// returns true if read `a` must reflect the writer that read `b` observed.
fn direct(model: &IndexedHistory<'_>, sees: impl Fn(usize, usize) -> bool) -> Vec<Observation> {
    let mut observations = Vec::new();
    for txn in 0..to_u32(model.txns.len()) {
        let readings = model.readings(txn);
        for (at, reading) in readings.iter().enumerate() {
            let from = model.writer(reading.version);
            if from == txn {
                continue;
            }
            for (other_at, other) in readings.iter().enumerate() {
                let seen = model.writer(other.version);
                if seen != NONE
                    && seen != from
                    && seen != txn
                    && sees(at, other_at)
                    && model.written(seen, reading.key).is_some()
                {
                    observations.push(Observation { reading: *reading, seen });
                }
            }
        }
    }
    observations
}

/// One block of columns of the causal-past bit matrix.
struct CausalPasts {
    words: usize,
    bits: Vec<u64>,
}

impl CausalPasts {
    fn has(&self, txn: u32, column: usize) -> bool {
        self.bits[to_usize(txn) * self.words + column / 64] >> (column % 64) & 1 == 1
    }

    fn set(&mut self, txn: u32, column: usize) {
        self.bits[to_usize(txn) * self.words + column / 64] |= 1 << (column % 64);
    }

    fn inherit(&mut self, from: u32, to: u32) {
        for word in 0..self.words {
            let inherited = self.bits[to_usize(from) * self.words + word];
            self.bits[to_usize(to) * self.words + word] |= inherited;
        }
    }
}

/// Transitive observations through reads and sessions. The bit matrix is computed in blocks that
/// fit in `bytes`.
fn causal(
    model: &IndexedHistory<'_>,
    local: &Subgraph,
    bytes: u64,
    steps_left: &mut u64,
    observations: &mut Vec<Observation>,
) -> Option<()> {
    let members = local.members.len();
    let is_past = |edge: &&Edge| matches!(edge.link, EdgeKind::Wr | EdgeKind::Session);
    let past = local.edges().iter().filter(is_past);
    let arcs: Vec<(u32, u32)> = past.map(|edge| (edge.from, edge.to)).collect();
    let graph = Graph::of(members, &arcs);
    let sorted = topological_order(&graph, &vec![0; members])
        .expect("dependency cycles were already ruled out");
    let room = usize::try_from(bytes / 8).unwrap_or(usize::MAX);
    let words = (room / members).clamp(1, members.div_ceil(64));
    let blocks = members.div_ceil(words * 64);
    let work = (members + arcs.len()).saturating_mul(words).saturating_mul(blocks) / 8;
    *steps_left = steps_left.checked_sub(u64::try_from(work).ok()?)?;
    let columns = words * 64;
    let writers = writers_by_key(model, local);
    let mut pasts = CausalPasts { words, bits: vec![0; members * words] };
    for first in (0..members).step_by(columns) {
        pasts.bits.fill(0);
        for &member in &sorted {
            for &target in graph.targets(member) {
                pasts.inherit(member, target);
                if (first..first + columns).contains(&to_usize(member)) {
                    pasts.set(target, to_usize(member) - first);
                }
            }
        }
        let block = first..(first + columns).min(members);
        find_in_block(model, local, &pasts, block, &writers, observations, steps_left)?;
    }
    Some(())
}

/// The local indices of the writers of each key.
fn writers_by_key(model: &IndexedHistory<'_>, local: &Subgraph) -> BTreeMap<u32, Vec<u32>> {
    let mut writers: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
    for (place, &member) in (0_u32..).zip(&local.members) {
        for version in model.writes(member) {
            let writers =
                writers.entry(model.catalogue.versions[to_usize(version)].key).or_default();
            if writers.last() != Some(&place) {
                writers.push(place);
            }
        }
    }
    writers
}

fn find_in_block(
    model: &IndexedHistory<'_>,
    local: &Subgraph,
    pasts: &CausalPasts,
    block: std::ops::Range<usize>,
    writers: &BTreeMap<u32, Vec<u32>>,
    observations: &mut Vec<Observation>,
    steps_left: &mut u64,
) -> Option<()> {
    for (reader, &member) in (0_u32..).zip(&local.members) {
        for reading in model.readings(member) {
            let from = model.writer(reading.version);
            let Some(writers) = writers.get(&reading.key).filter(|_| from != member) else {
                continue;
            };
            // A writer outside the component cannot be on a cycle with the component's members.
            let from_place = local.members.binary_search(&from).map_or(NONE, to_u32);
            let low = writers.partition_point(|&writer| to_usize(writer) < block.start);
            let high = writers.partition_point(|&writer| to_usize(writer) < block.end);
            *steps_left = steps_left.checked_sub(u64::from(to_u32(high - low)))?;
            for &seen in &writers[low..high] {
                let column = to_usize(seen) - block.start;
                // No edge is needed if the observed writer is already in the other writer's causal
                // past.
                if seen != from_place
                    && pasts.has(reader, column)
                    && (from_place == NONE || !pasts.has(from_place, column))
                {
                    observations.push(Observation {
                        reading: *reading,
                        seen: local.members[to_usize(seen)],
                    });
                }
            }
        }
    }
    Some(())
}
