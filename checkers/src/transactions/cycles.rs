//! Finds the shortest cycle of the most severe class.

use std::collections::VecDeque;

use super::anomaly::{CycleClass, CycleVariant};
use super::catalogue::{NONE, to_u32, to_usize};
use super::dependencies::{Edge, EdgeKind};
use super::level::Order;

/// A subgraph of the dependency graph. Edges refer to indices in `members`.
pub(super) struct Subgraph {
    /// The transactions, sorted.
    pub members: Vec<u32>,
    edges: Vec<Edge>,
    from: Vec<u32>,
}

/// The search returns its best cycle after this number of steps. The limit affects only the
/// witness, never the verdict.
const SEARCH_STEPS: u64 = 2_000_000;

impl Subgraph {
    pub fn new(members: Vec<u32>, mut edges: Vec<Edge>) -> Subgraph {
        edges.sort();
        edges.dedup();
        let mut from = vec![0; members.len() + 1];
        for edge in &edges {
            from[to_usize(edge.from) + 1] += 1;
        }
        for member in 0..members.len() {
            from[member + 1] += from[member];
        }
        Subgraph { members, edges, from }
    }

    pub fn edges(&self) -> &[Edge] {
        &self.edges
    }

    fn edges_from(&self, member: u32) -> std::ops::Range<u32> {
        self.from[to_usize(member)]..self.from[to_usize(member) + 1]
    }

    /// Tries `classes` in turn, and returns the shortest cycle of the first class that occurs.
    /// Within a class, tries data dependencies alone, then adds process order, then real time.
    pub fn worst_cycle(
        &self,
        classes: &[CycleClass],
        order: Order,
    ) -> Option<(CycleClass, Vec<Edge>)> {
        let orders = [Order::Free, Order::Session, Order::RealTime];
        for &class in classes {
            for &order in orders.iter().filter(|&&weaker| weaker <= order) {
                if let Some(cycle) = self.shortest_cycle(class, order) {
                    return Some((class, cycle));
                }
            }
        }
        None
    }

    pub fn shortest_cycle(&self, class: CycleClass, order: Order) -> Option<Vec<Edge>> {
        let search = CycleSearch { local: self, class, order };
        let mut best: Option<Vec<Edge>> = None;
        let mut steps = 0;
        for start in 0..to_u32(self.edges.len()) {
            if self.edges[to_usize(start)].link != class.first_link() {
                continue;
            }
            // Account for allocating the visited set.
            steps += u64::from(to_u32(self.members.len())) / 8;
            let limit = best.as_ref().map_or(usize::MAX, Vec::len);
            if let Some(cycle) = search.cycle_through(start, limit, &mut steps) {
                best = Some(cycle);
            }
            let shortest_possible = best.as_ref().is_some_and(|cycle| cycle.len() == 2);
            if shortest_possible || steps > SEARCH_STEPS {
                break;
            }
        }
        best
    }

    /// The shortest cycle through `start` whose other edges all satisfy `follow`.
    pub fn cycle_through(&self, start: Edge, follow: impl Fn(&Edge) -> bool) -> Option<Vec<Edge>> {
        let mut reached_by = vec![NONE; self.members.len()];
        let mut queue = VecDeque::from([start.to]);
        while let Some(member) = queue.pop_front() {
            for index in self.edges_from(member) {
                let edge = self.edges[to_usize(index)];
                if edge.to != start.to && reached_by[to_usize(edge.to)] == NONE && follow(&edge) {
                    reached_by[to_usize(edge.to)] = index;
                    queue.push_back(edge.to);
                }
            }
        }
        let mut cycle = Vec::new();
        let mut member = start.from;
        while member != start.to {
            let index = reached_by[to_usize(member)];
            if index == NONE {
                return None;
            }
            cycle.push(self.edges[to_usize(index)]);
            member = self.edges[to_usize(index)].from;
        }
        cycle.push(start);
        cycle.reverse();
        Some(cycle)
    }
}

impl CycleClass {
    /// An edge type that every cycle of this class contains. The search starts from such edges.
    fn first_link(self) -> EdgeKind {
        match self {
            CycleClass::G0 => EdgeKind::Ww,
            CycleClass::G1c => EdgeKind::Wr,
            CycleClass::GSingle | CycleClass::GNonadjacent | CycleClass::G2Item => EdgeKind::Rw,
        }
    }

    pub(super) fn of(cycle: &[Edge]) -> CycleClass {
        let is_rw = |edge: &Edge| edge.link == EdgeKind::Rw;
        let adjacent =
            (0..cycle.len()).any(|at| is_rw(&cycle[at]) && is_rw(&cycle[(at + 1) % cycle.len()]));
        match cycle.iter().filter(|edge| is_rw(edge)).count() {
            0 if cycle.iter().any(|edge| edge.link == EdgeKind::Wr) => CycleClass::G1c,
            0 => CycleClass::G0,
            1 => CycleClass::GSingle,
            _ if adjacent => CycleClass::G2Item,
            _ => CycleClass::GNonadjacent,
        }
    }
}

impl CycleVariant {
    pub(super) fn of(cycle: &[Edge]) -> CycleVariant {
        let has = |link| cycle.iter().any(|edge| edge.link == link);
        if has(EdgeKind::RealTime) {
            CycleVariant::RealTime
        } else if has(EdgeKind::Session) {
            CycleVariant::Process
        } else {
            CycleVariant::Plain
        }
    }
}

struct CycleSearch<'l> {
    local: &'l Subgraph,
    class: CycleClass,
    order: Order,
}

impl CycleSearch<'_> {
    /// The search state (*layer*) after an edge of kind `link`, or `None` if the cycle class
    /// forbids that edge. In layer 1, the next edge must not be an anti-dependency.
    fn layer(&self, layer: u32, link: EdgeKind) -> Option<u32> {
        match link {
            EdgeKind::Ww => Some(0),
            EdgeKind::Wr => (self.class != CycleClass::G0).then_some(0),
            EdgeKind::Rw => match self.class {
                CycleClass::G0 | CycleClass::G1c | CycleClass::GSingle => None,
                CycleClass::GNonadjacent => (layer == 0).then_some(1),
                CycleClass::G2Item => Some(0),
            },
            EdgeKind::Session => (self.order >= Order::Session).then_some(0),
            EdgeKind::RealTime => (self.order >= Order::RealTime).then_some(0),
            EdgeKind::Seen => None,
        }
    }

    /// The shortest cycle through an edge, if it is shorter than `limit`.
    fn cycle_through(&self, start: u32, limit: usize, steps: &mut u64) -> Option<Vec<Edge>> {
        let edges = &self.local.edges;
        let first = edges[to_usize(start)];
        let layer = u32::from(self.class == CycleClass::GNonadjacent);
        let state = |member: u32, layer: u32| to_usize(member * 2 + layer);
        let mut reached_by = vec![(NONE, NONE); self.local.members.len() * 2];
        let mut queue = VecDeque::from([(first.to, layer, 1)]);
        let goal = state(first.from, 0);
        while let Some((member, layer, length)) = queue.pop_front() {
            if length + 1 >= limit || reached_by[goal].0 != NONE {
                break;
            }
            for index in self.local.edges_from(member) {
                let edge = edges[to_usize(index)];
                *steps += 1;
                let Some(next) = self.layer(layer, edge.link) else { continue };
                let reached = &mut reached_by[state(edge.to, next)];
                if reached.0 == NONE {
                    *reached = (index, layer);
                    queue.push_back((edge.to, next, length + 1));
                }
            }
        }
        let mut cycle = Vec::new();
        let (mut at, mut at_layer) = (first.from, 0);
        while (at, at_layer) != (first.to, layer) {
            let (index, before) = reached_by[state(at, at_layer)];
            if index == NONE {
                return None;
            }
            cycle.push(edges[to_usize(index)]);
            (at, at_layer) = (edges[to_usize(index)].from, before);
        }
        cycle.push(first);
        cycle.reverse();
        Some(cycle)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn local(edges: &[(u32, u32, EdgeKind)]) -> Subgraph {
        let edges = edges
            .iter()
            .map(|&(from, to, link)| Edge { from, to, link, version: NONE })
            .collect::<Vec<Edge>>();
        let most = edges.iter().map(|edge| edge.from.max(edge.to)).max().unwrap();
        Subgraph::new((0..=most).collect(), edges)
    }

    #[test]
    fn the_worst_class_goes_before_a_shorter_cycle() {
        use EdgeKind::{Rw, Wr, Ww};
        let graph = local(&[(0, 1, Rw), (1, 0, Rw), (0, 2, Ww), (2, 3, Wr), (3, 0, Ww)]);
        let (class, cycle) = graph.worst_cycle(&CycleClass::ALL, Order::Free).unwrap();
        assert_eq!((class, cycle.len()), (CycleClass::G1c, 3));
        assert_eq!(CycleClass::of(&cycle), CycleClass::G1c);
        let (class, cycle) =
            graph.worst_cycle(&[CycleClass::GSingle, CycleClass::G2Item], Order::Free).unwrap();
        assert_eq!((class, cycle.len()), (CycleClass::G2Item, 2));
    }

    #[test]
    fn two_anti_dependencies_apart_are_nonadjacent_and_in_a_row_they_are_not() {
        use EdgeKind::{Rw, Wr};
        let apart = local(&[(0, 1, Rw), (1, 2, Wr), (2, 3, Rw), (3, 0, Wr)]);
        let (class, cycle) = apart.worst_cycle(&CycleClass::ALL, Order::Free).unwrap();
        assert_eq!((class, cycle.len()), (CycleClass::GNonadjacent, 4));
        assert_eq!(CycleClass::of(&cycle), CycleClass::GNonadjacent);
        let in_a_row = local(&[(0, 1, Rw), (1, 2, Rw), (2, 3, Wr), (3, 0, Wr)]);
        let (class, cycle) = in_a_row.worst_cycle(&CycleClass::ALL, Order::Free).unwrap();
        assert_eq!((class, CycleClass::of(&cycle)), (CycleClass::G2Item, CycleClass::G2Item));
    }

    #[test]
    fn time_is_used_only_where_the_order_has_it() {
        let graph = local(&[(0, 1, EdgeKind::Rw), (1, 0, EdgeKind::RealTime)]);
        assert_eq!(graph.worst_cycle(&CycleClass::ALL, Order::Session), None);
        let (class, cycle) = graph.worst_cycle(&CycleClass::ALL, Order::RealTime).unwrap();
        assert_eq!(
            (class, CycleVariant::of(&cycle)),
            (CycleClass::GSingle, CycleVariant::RealTime)
        );
    }
}
