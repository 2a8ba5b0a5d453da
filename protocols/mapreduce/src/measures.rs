//! The measures that the MIT lab's tests check: task counts and parallelism. One more shows leaks.

use seedbed_common::{Measure, RunTotals};
use seedbed_services::files::FileSystem;
use seedbed_services::jobs::{AttemptId, JobEvent, TaskKind};
use seedbed_sim::{NodeId, Observation, VecMap, VecSet, View, Watch};

use crate::jobs::JobSet;
use crate::node::MapReduce;

pub(crate) fn all<F: FileSystem, J: JobSet>() -> Vec<Box<dyn Measure<MapReduce<F, J>>>> {
    let metrics = [
        TaskMetric::Runs(TaskKind::Map),
        TaskMetric::Runs(TaskKind::Reduce),
        TaskMetric::AtOnce(TaskKind::Map),
        TaskMetric::AtOnce(TaskKind::Reduce),
        TaskMetric::Workers,
    ];
    let mut measures: Vec<Box<dyn Measure<MapReduce<F, J>>>> = Vec::new();
    for metric in metrics {
        measures.push(Box::new(TaskMeasure::new(metric)));
    }
    measures.push(Box::new(MapOutputsKept));
    measures
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TaskMetric {
    Runs(TaskKind),
    AtOnce(TaskKind),
    Workers,
}

/// Watches attempts begin and end, to compute one metric.
#[derive(Debug)]
struct TaskMeasure {
    metric: TaskMetric,
    /// The worker of each running attempt. This and the next two fields count only the attempts of
    /// the metric's kind.
    running: VecMap<AttemptId, NodeId>,
    started: u64,
    peak_running: usize,
    workers: VecSet<NodeId>,
}

impl TaskMeasure {
    fn new(metric: TaskMetric) -> TaskMeasure {
        TaskMeasure {
            metric,
            running: VecMap::new(),
            started: 0,
            peak_running: 0,
            workers: VecSet::new(),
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
        }
    }

    fn about(&self) -> &'static str {
        match self.metric {
            TaskMetric::Runs(TaskKind::Map) => {
                "map attempts started, including repeats and backups"
            }
            TaskMetric::Runs(TaskKind::Reduce) => "the number of reduce attempts started",
            TaskMetric::AtOnce(TaskKind::Map) => "the peak number of concurrent map tasks",
            TaskMetric::AtOnce(TaskKind::Reduce) => "the peak number of concurrent reduce tasks",
            TaskMetric::Workers => "the number of workers that ran a task",
        }
    }

    fn watches(&self) -> Watch {
        Watch::DELIVERED | Watch::CRASHED
    }

    fn observe(&mut self, seen: &Observation<'_, MapReduce<F, J>>, _: &View<'_, MapReduce<F, J>>) {
        match seen {
            Observation::Crashed { host, .. } => self.running.retain(|_, worker| worker != host),
            Observation::Delivered { host, item: JobEvent::Begins(task, attempt) } => {
                self.workers.insert(*host);
                if let TaskMetric::Runs(kind) | TaskMetric::AtOnce(kind) = self.metric
                    && kind == task.kind
                {
                    self.running.insert(*attempt, *host);
                    self.started += 1;
                    self.peak_running = self.peak_running.max(self.running.len());
                }
            }
            Observation::Delivered {
                item: JobEvent::Ends(_, attempt) | JobEvent::Fails(_, attempt),
                ..
            } => {
                self.running.remove(attempt);
            }
            _ => {}
        }
    }

    fn value(&self, _: &RunTotals<'_>, _: &View<'_, MapReduce<F, J>>) -> Option<f64> {
        match self.metric {
            TaskMetric::Runs(_) => Some(self.started as f64),
            TaskMetric::AtOnce(_) => Some(self.peak_running as f64),
            TaskMetric::Workers => Some(self.workers.len() as f64),
        }
    }
}

/// A map output is useless once its job has finished.
#[derive(Debug)]
struct MapOutputsKept;

impl<F: FileSystem, J: JobSet> Measure<MapReduce<F, J>> for MapOutputsKept {
    fn name(&self) -> &'static str {
        "map_outputs_kept"
    }

    fn about(&self) -> &'static str {
        "the number of map outputs that workers still store at the end"
    }

    fn watches(&self) -> Watch {
        Watch::empty()
    }

    fn observe(&mut self, _: &Observation<'_, MapReduce<F, J>>, _: &View<'_, MapReduce<F, J>>) {}

    fn value(&self, _: &RunTotals<'_>, world: &View<'_, MapReduce<F, J>>) -> Option<f64> {
        let workers = world.nodes().filter_map(|(_, node)| node.worker());
        Some(workers.map(|worker| worker.map_outputs.len()).sum::<usize>() as f64)
    }
}
