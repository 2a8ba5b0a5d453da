//! The papers' measures of the overlay graph.

use std::collections::VecDeque;

use seedbed_sim::{Observation, View, Watch};

use super::node::Plumtree;
use seedbed_common::{Measure, RunTotals};

/// Path lengths are sampled from at most this number of hosts.
const SOURCES: usize = 200;

pub(super) fn all() -> Vec<Box<dyn Measure<Plumtree>>> {
    vec![Box::new(Graph::Clustering), Box::new(Graph::Path)]
}

/// A measure of the overlay at the end of the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Graph {
    Clustering,
    Path,
}

/// The adjacency lists of the running hosts.
fn neighbours(world: &View<'_, Plumtree>) -> Vec<Vec<usize>> {
    let hosts: Vec<_> = world.nodes().collect();
    let place = |other| hosts.binary_search_by_key(&other, |(host, _)| *host).ok();
    let of = |node: &Plumtree| {
        let mut found: Vec<usize> = node.neighbours().filter_map(place).collect();
        found.sort_unstable();
        found
    };
    hosts.iter().map(|(_, node)| of(node)).collect()
}

/// The mean clustering coefficient: the share of a host's neighbour pairs that are linked.
fn clustering(graph: &[Vec<usize>]) -> Option<f64> {
    let of = |near: &Vec<usize>| {
        let pairs = near.len() * near.len().saturating_sub(1);
        let linked = near.iter().map(|one| {
            near.iter().filter(|other| graph[*one].binary_search(other).is_ok()).count()
        });
        if pairs == 0 { 0.0 } else { linked.sum::<usize>() as f64 / pairs as f64 }
    };
    (!graph.is_empty()).then(|| graph.iter().map(of).sum::<f64>() / graph.len() as f64)
}

/// The mean length of the shortest path between connected hosts.
fn path(graph: &[Vec<usize>]) -> Option<f64> {
    let (mut steps, mut ways) = (0_u64, 0_u64);
    for source in (0..graph.len()).step_by(graph.len().div_ceil(SOURCES).max(1)) {
        let mut distance = vec![u64::MAX; graph.len()];
        distance[source] = 0;
        let mut next = VecDeque::from([source]);
        while let Some(here) = next.pop_front() {
            for there in &graph[here] {
                if distance[*there] == u64::MAX {
                    distance[*there] = distance[here] + 1;
                    steps += distance[*there];
                    ways += 1;
                    next.push_back(*there);
                }
            }
        }
    }
    (ways > 0).then(|| steps as f64 / ways as f64)
}

impl Measure<Plumtree> for Graph {
    fn name(&self) -> &'static str {
        match self {
            Graph::Clustering => "overlay_clustering",
            Graph::Path => "overlay_path",
        }
    }

    fn about(&self) -> &'static str {
        match self {
            Graph::Clustering => "the mean clustering coefficient of the overlay, from 0 to 1",
            Graph::Path => "the mean number of hops between two hosts",
        }
    }

    fn watches(&self) -> Watch {
        Watch::BOOTED
    }

    fn observe(&mut self, _: &Observation<'_, Plumtree>, _: &View<'_, Plumtree>) {}

    fn value(&self, _: &RunTotals<'_>, world: &View<'_, Plumtree>) -> Option<f64> {
        let graph = neighbours(world);
        match self {
            Graph::Clustering => clustering(&graph),
            Graph::Path => path(&graph),
        }
    }
}
