//! The papers' measures of the overlay graph.

use std::collections::VecDeque;

use seedbed_common::{Measure, RunTotals};
use seedbed_sim::{Observation, View, Watch};

use super::node::Plumtree;

/// Path lengths are sampled from at most this number of hosts.
const SOURCES_MAX: usize = 200;

pub(super) fn all() -> Vec<Box<dyn Measure<Plumtree>>> {
    vec![Box::new(OverlayMeasure::Clustering), Box::new(OverlayMeasure::Path)]
}

/// A measure of the overlay at the end of the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OverlayMeasure {
    Clustering,
    Path,
}

/// For each running host, the sorted indices of its running neighbours.
fn adjacency_lists(world: &View<'_, Plumtree>) -> Vec<Vec<usize>> {
    let hosts: Vec<_> = world.nodes().collect();
    let index_of = |other| hosts.binary_search_by_key(&other, |(host, _)| *host).ok();
    let mut graph = Vec::new();
    for (_, node) in &hosts {
        let mut neighbours: Vec<usize> = node.neighbours().filter_map(index_of).collect();
        neighbours.sort_unstable();
        graph.push(neighbours);
    }
    graph
}

/// The mean clustering coefficient: the share of a host's neighbour pairs that are linked.
fn mean_clustering(graph: &[Vec<usize>]) -> Option<f64> {
    let mut sum = 0.0;
    for neighbours in graph.iter().filter(|neighbours| neighbours.len() > 1) {
        let pairs = neighbours.len() * (neighbours.len() - 1);
        let mut linked_pairs = 0;
        for &one in neighbours {
            let is_linked = |other: &&usize| graph[one].binary_search(other).is_ok();
            linked_pairs += neighbours.iter().filter(is_linked).count();
        }
        sum += linked_pairs as f64 / pairs as f64;
    }
    (!graph.is_empty()).then(|| sum / graph.len() as f64)
}

/// The mean length of the shortest path between connected hosts, by breadth-first search.
fn mean_path_length(graph: &[Vec<usize>]) -> Option<f64> {
    let mut total_hops = 0_u64;
    let mut paths = 0_u64;
    let stride = graph.len().div_ceil(SOURCES_MAX).max(1);
    for source in (0..graph.len()).step_by(stride) {
        let mut is_visited = vec![false; graph.len()];
        is_visited[source] = true;
        let mut queue = VecDeque::from([(source, 0)]);
        while let Some((host, hops)) = queue.pop_front() {
            for &neighbour in &graph[host] {
                if !is_visited[neighbour] {
                    is_visited[neighbour] = true;
                    total_hops += hops + 1;
                    paths += 1;
                    queue.push_back((neighbour, hops + 1));
                }
            }
        }
    }
    (paths > 0).then(|| total_hops as f64 / paths as f64)
}

impl Measure<Plumtree> for OverlayMeasure {
    fn name(&self) -> &'static str {
        match self {
            Self::Clustering => "overlay_clustering",
            Self::Path => "overlay_path",
        }
    }

    fn about(&self) -> &'static str {
        match self {
            Self::Clustering => "the mean clustering coefficient of the overlay, from 0 to 1",
            Self::Path => "the mean number of hops between two connected hosts",
        }
    }

    fn watches(&self) -> Watch {
        Watch::BOOTED
    }

    fn observe(&mut self, _: &Observation<'_, Plumtree>, _: &View<'_, Plumtree>) {}

    fn value(&self, _: &RunTotals<'_>, world: &View<'_, Plumtree>) -> Option<f64> {
        let graph = adjacency_lists(world);
        match self {
            Self::Clustering => mean_clustering(&graph),
            Self::Path => mean_path_length(&graph),
        }
    }

    fn absence(&self) -> &'static str {
        match self {
            Self::Clustering => "no host was running at the end",
            Self::Path => "no two running hosts were neighbours at the end",
        }
    }
}
