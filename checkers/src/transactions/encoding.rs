//! Translates edges between transactions into arcs between events. A level holds if and only if the
//! arcs are acyclic.
//!
//! Serializability has one event per transaction. Snapshot isolation has two: snapshot and commit.
//! If transaction T depends on U, then U commits before T's snapshot. If U overwrites a version
//! that T read, then U commits after T's snapshot.
//!
//! These arcs are acyclic if and only if every cycle of edges has two adjacent anti-dependencies
//! (Cerone and Gotsman 2016). Prefix consistency uses the same arcs, except that a write dependency
//! orders only the commits.

use super::catalogue::{to_u32, to_usize};
use super::cycles::Subgraph;
use super::dependencies::{Edge, EdgeKind};
use super::graph::{Graph, strong_components};
use super::level::Condition;
use super::model::IndexedHistory;

#[derive(Clone, Copy)]
pub(super) struct Encoding {
    pub condition: Condition,
}

impl Encoding {
    /// The number of events per transaction.
    pub fn parts(self) -> u32 {
        match self.condition {
            Condition::Prefix | Condition::Snapshot => 2,
            Condition::Writes
            | Condition::Dependencies
            | Condition::Cursor
            | Condition::Monotonic
            | Condition::Atomic
            | Condition::Causal
            | Condition::Single
            | Condition::Serial => 1,
        }
    }

    pub fn events(self, members: usize) -> usize {
        members * to_usize(self.parts())
    }

    /// The event at which a transaction's writes take effect.
    pub fn commit(self, member: u32) -> u32 {
        (member + 1) * self.parts() - 1
    }

    /// The arc of an edge; `None` if the condition ignores the edge. Under [`Condition::Single`],
    /// an anti-dependency forbids the reverse path instead of adding an arc.
    pub fn arc(
        self,
        model: &IndexedHistory<'_>,
        local: &Subgraph,
        edge: &Edge,
    ) -> Option<(u32, u32)> {
        let (start, commit) = (|member: u32| member * self.parts(), |member| self.commit(member));
        match (self.condition, edge.link) {
            (Condition::Writes, EdgeKind::Wr | EdgeKind::Rw)
            | (Condition::Dependencies | Condition::Single, EdgeKind::Rw) => None,
            (Condition::Prefix, EdgeKind::Ww) => Some((commit(edge.from), commit(edge.to))),
            (Condition::Cursor, EdgeKind::Rw) => {
                let key = model.catalogue.versions[to_usize(edge.version)].key;
                let writes = model.written(local.members[to_usize(edge.from)], key).is_some();
                writes.then_some((edge.from, edge.to))
            }
            (_, EdgeKind::Rw) => Some((start(edge.from), commit(edge.to))),
            (
                _,
                EdgeKind::Ww
                | EdgeKind::Wr
                | EdgeKind::Session
                | EdgeKind::RealTime
                | EdgeKind::Seen,
            ) => Some((commit(edge.from), start(edge.to))),
        }
    }

    /// All arcs of a subgraph, including those from snapshots to commits.
    pub fn arcs(self, model: &IndexedHistory<'_>, local: &Subgraph) -> Vec<(u32, u32)> {
        let edges = local.edges().iter();
        let mut arcs: Vec<(u32, u32)> =
            edges.filter_map(|edge| self.arc(model, local, edge)).collect();
        if self.parts() == 2 {
            arcs.extend((0..to_u32(local.members.len())).map(|txn| (2 * txn, 2 * txn + 1)));
        }
        arcs
    }

    /// The edges of a short cycle in the smallest strongly connected component.
    pub fn shortest_cycle(self, model: &IndexedHistory<'_>, local: &Subgraph) -> Option<Vec<Edge>> {
        let graph = Graph::of(self.events(local.members.len()), &self.arcs(model, local));
        let component = strong_components(&graph).into_iter().min_by_key(Vec::len)?;
        let path = shortest_loop(&graph, &component);
        let edge_of = |pair: [u32; 2]| {
            let mut edges = local.edges().iter();
            let found = edges.find(|edge| self.arc(model, local, edge) == Some(pair.into()));
            found.copied()
        };
        let pairs = (0..path.len()).map(|at| [path[at], path[(at + 1) % path.len()]]);
        Some(pairs.filter_map(edge_of).collect())
    }
}

/// Limits the node visits of the cycle search. In a large component, only a few start nodes are
/// tried.
const VISITS: usize = 400_000;

/// Returns the nodes of a short cycle in a strongly connected component. Tries only the first few
/// nodes as starting points.
fn shortest_loop(graph: &Graph, component: &[u32]) -> Vec<u32> {
    let mut best: Vec<u32> = Vec::new();
    for &start in component.iter().take(1 + VISITS / component.len()) {
        let mut before = std::collections::BTreeMap::new();
        let mut queue = std::collections::VecDeque::from([start]);
        while let Some(node) = queue.pop_front() {
            for &target in graph.targets(node) {
                before.entry(target).or_insert_with(|| {
                    queue.push_back(target);
                    node
                });
            }
            if before.contains_key(&start) {
                break;
            }
        }
        let mut nodes = vec![start];
        let mut node = before[&start];
        while node != start {
            nodes.push(node);
            node = before[&node];
        }
        nodes.reverse();
        if best.is_empty() || nodes.len() < best.len() {
            best = nodes;
        }
    }
    best
}
