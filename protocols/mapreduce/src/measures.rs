//! The measures that the MIT lab's tests check: task counts and parallelism.

use seedbed_sim::{NodeId, Observation, VecMap, VecSet, View, Watch};

use super::jobs::JobSet;
use super::node::MapReduce;
use seedbed_common::services::files::FileSystem;
use seedbed_common::services::jobs::{AttemptId, JobEvent, TaskKind};
use seedbed_common::{Measure, RunTotals};

pub(super) fn all<F: FileSystem, J: JobSet>() -> Vec<Box<dyn Measure<MapReduce<F, J>>>> {
    let kinds = [
        TaskMetric::Runs(TaskKind::Map),
        TaskMetric::Runs(TaskKind::Reduce),
        TaskMetric::AtOnce(TaskKind::Map),
        TaskMetric::AtOnce(TaskKind::Reduce),
        TaskMetric::Workers,
        TaskMetric::MapsDone,
    ];
    kinds
        .into_iter()
        .map(|metric| Box::new(TaskMeasure { metric, ..TaskMeasure::default() }) as Box<_>)
        .collect()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TaskMetric {
    Runs(TaskKind),
    AtOnce(TaskKind),
    Workers,
    MapsDone,
}

/// Watches tasks begin and end.
#[derive(Debug)]
struct TaskMeasure {
    metric: TaskMetric,
    /// The running attempts and their workers.
    under_way: VecMap<AttemptId, (TaskKind, NodeId)>,
    begun: u64,
    most: usize,
    workers: VecSet<NodeId>,
    last_map_ns: Option<u64>,
}

impl Default for TaskMeasure {
    fn default() -> Self {
        TaskMeasure {
            metric: TaskMetric::Workers,
            under_way: VecMap::new(),
            begun: 0,
            most: 0,
            workers: VecSet::new(),
            last_map_ns: None,
        }
    }
}

impl<F: FileSystem, J: JobSet> Measure<MapReduce<F, J>> for TaskMeasure {
    fn name(&self) -> &'static str {
        match self.metric {
            TaskMetric::Runs(TaskKind::Map) => "map_runs",
            TaskMetric::Runs(TaskKind::Reduce) => "reduce_runs",
            TaskMetric::AtOnce(TaskKind::Map) => "maps_at_once",
            TaskMetric::AtOnce(TaskKind::Reduce) => "reduces_at_once",
            TaskMetric::Workers => "workers_used",
            TaskMetric::MapsDone => "maps_done_ns",
        }
    }

    fn about(&self) -> &'static str {
        match self.metric {
            TaskMetric::Runs(TaskKind::Map) => "the number of map attempts started",
            TaskMetric::Runs(TaskKind::Reduce) => "the number of reduce attempts started",
            TaskMetric::AtOnce(TaskKind::Map) => "the peak number of concurrent map tasks",
            TaskMetric::AtOnce(TaskKind::Reduce) => "the peak number of concurrent reduce tasks",
            TaskMetric::Workers => "the number of workers that ran a task",
            TaskMetric::MapsDone => "when the last map task ended",
        }
    }

    fn watches(&self) -> Watch {
        Watch::DELIVERED | Watch::CRASHED
    }

    fn observe(
        &mut self,
        seen: &Observation<'_, MapReduce<F, J>>,
        world: &View<'_, MapReduce<F, J>>,
    ) {
        match seen {
            Observation::Crashed { host, .. } => {
                self.under_way.retain(|_, (_, at)| at != host);
            }
            Observation::Delivered { host, item: JobEvent::Begins(task, run), .. } => {
                self.under_way.insert(*run, (task.kind, *host));
                self.workers.insert(*host);
                if let TaskMetric::Runs(kind) | TaskMetric::AtOnce(kind) = self.metric
                    && kind == task.kind
                {
                    self.begun += 1;
                    let same = self.under_way.values().filter(|(other, _)| *other == kind);
                    self.most = self.most.max(same.count());
                }
            }
            Observation::Delivered { item: JobEvent::Ends(task, run), .. } => {
                self.under_way.remove(run);
                if task.kind == TaskKind::Map {
                    self.last_map_ns = Some(world.now().nanos());
                }
            }
            _ => {}
        }
    }

    fn value(&self, _: &RunTotals<'_>, _: &View<'_, MapReduce<F, J>>) -> Option<f64> {
        match self.metric {
            TaskMetric::Runs(_) => Some(self.begun as f64),
            TaskMetric::AtOnce(_) => Some(self.most as f64),
            TaskMetric::Workers => Some(self.workers.len() as f64),
            TaskMetric::MapsDone => self.last_map_ns.map(|nanos| nanos as f64),
        }
    }
}
