//! The start and the end of each task that a node draws with `Picture::tasks`.
//!
//! Unlike the other shapes, tasks are followed through the whole run.

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};

use seedbed_interface::{AnyProtocol, Picture, ShapeKind, TileState};
use seedbed_sim::NodeId;
use serde::{Deserialize, Serialize};

use super::pictures::draw;

/// One attempt of a host at a task.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskSpan {
    /// The index of the host.
    pub host: usize,
    /// The key of its tile, such as `map 3 of job 0`.
    pub name: String,
    /// The time of its start.
    pub from_ns: u64,
    /// The time of its end. `None` if it outlasted the run.
    pub until_ns: Option<u64>,
    /// Whether its tile became done. Otherwise it was cancelled, or its host went down.
    pub is_completed: bool,
}

#[derive(Default)]
pub(super) struct TaskRecorder {
    pub(super) spans: Vec<TaskSpan>,
    /// The indices in `spans` of each host's running tasks.
    running: BTreeMap<NodeId, Vec<usize>>,
    /// The hosts whose first picture had no such shape. They need not draw again.
    without_tasks: BTreeSet<NodeId>,
}

impl TaskRecorder {
    /// Looks at a node after its step.
    pub(super) fn record(
        &mut self,
        protocol: &dyn AnyProtocol,
        host: NodeId,
        node: &dyn Any,
        now_ns: u64,
    ) {
        if self.without_tasks.contains(&host) {
            return;
        }
        let mut picture = Picture::default();
        draw(&mut picture, &|picture| protocol.view(node, picture));
        let shapes = picture.shapes().iter().filter(|shape| shape.kind == ShapeKind::Tasks);
        if shapes.clone().next().is_none() && !self.running.contains_key(&host) {
            self.without_tasks.insert(host);
            return;
        }
        let tiles = shapes.flat_map(|shape| &shape.tiles);
        let mut states: BTreeMap<&String, TileState> =
            tiles.filter_map(|(name, tile)| Some((name, tile.state?))).collect();

        let running = self.running.entry(host).or_default();
        for index in running.iter() {
            let span = &mut self.spans[*index];
            let state = states.remove(&span.name);
            if state != Some(TileState::Pending) {
                span.until_ns = Some(now_ns);
                span.is_completed = state == Some(TileState::Done);
            }
        }
        running.retain(|index| self.spans[*index].until_ns.is_none());
        for (name, _) in states.into_iter().filter(|(_, state)| *state == TileState::Pending) {
            running.push(self.spans.len());
            let (host, name) = (host.index(), name.clone());
            self.spans.push(TaskSpan {
                host,
                name,
                from_ns: now_ns,
                until_ns: None,
                is_completed: false,
            });
        }
    }

    /// Ends the tasks of a host that has gone down.
    pub(super) fn abandon(&mut self, host: NodeId, now_ns: u64) {
        for index in self.running.remove(&host).unwrap_or_default() {
            self.spans[index].until_ns = Some(now_ns);
        }
    }
}
