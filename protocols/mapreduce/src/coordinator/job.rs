//! The state of a submitted job.

use seedbed_sim::{NodeId, OpId, VecMap, VecSet};
use serde::Serialize;

use super::tasks::Tasks;
use crate::compute::Split;
use crate::message::Ended;
use seedbed_common::services::files::ListedFile;
use seedbed_common::services::jobs::{JobSpec, TaskKind};

#[derive(Debug, Serialize)]
pub(super) struct JobState {
    pub(super) id: OpId,
    pub(super) spec: JobSpec,
    /// The client operations that are waiting for the job to finish.
    pub(super) callers: VecSet<OpId>,
    pub(super) stage: JobStage,
    /// The input of each map task.
    #[serde(skip)]
    pub(super) splits: Vec<Split>,
    pub(super) maps: Tasks,
    pub(super) reduces: Tasks,
    /// For each worker, the map tasks whose input is on its disk.
    #[serde(skip)]
    pub(super) near: VecMap<NodeId, Vec<u32>>,
    /// The locations of map outputs, in order of completion. If a task appears more than once, only
    /// its last entry is valid.
    #[serde(skip)]
    pub(super) places: Vec<(u32, NodeId)>,
    /// The reduce attempts that were chosen before the coordinator restarted.
    #[serde(skip)]
    pub(super) chosen: VecMap<u32, (Ended, NodeId)>,
}

#[derive(Debug, Serialize)]
pub(super) enum JobStage {
    /// Queued behind earlier jobs.
    Waits,
    /// Looking up the input files and their lengths.
    Looks(Vec<ListedFile>, Vec<Option<u64>>),
    /// Tasks are running.
    Runs,
    /// Finished, with these counters.
    Over(VecMap<String, u64>),
}

impl JobState {
    pub(super) fn new(id: OpId, spec: JobSpec) -> JobState {
        JobState {
            id,
            spec,
            callers: VecSet::new(),
            stage: JobStage::Waits,
            splits: Vec::new(),
            maps: Tasks::default(),
            reduces: Tasks::default(),
            near: VecMap::new(),
            places: Vec::new(),
            chosen: VecMap::new(),
        }
    }

    pub(super) fn is_over(&self) -> bool {
        matches!(self.stage, JobStage::Over(_))
    }

    /// The tasks of one kind, or `None` if the job is not running.
    pub(super) fn tasks(&mut self, kind: TaskKind) -> Option<&mut Tasks> {
        match (&self.stage, kind) {
            (JobStage::Runs, TaskKind::Map) => Some(&mut self.maps),
            (JobStage::Runs, TaskKind::Reduce) => Some(&mut self.reduces),
            (JobStage::Waits | JobStage::Looks(..) | JobStage::Over(_), _) => None,
        }
    }

    /// Splits the input, creates the tasks and starts the job.
    pub(super) fn create_tasks(&mut self, files: &[ListedFile], lengths: &[Option<u64>]) {
        for (file, length) in files.iter().zip(lengths) {
            let piece = self.spec.split.map_or(u64::MAX, |size| size.0);
            let mut start = 0_u64;
            loop {
                let end = start.saturating_add(piece);
                let is_last = length.is_none_or(|length| end >= length);
                let end = if is_last { u64::MAX } else { end };
                let number = self.splits.len() as u32;
                self.splits.push(Split { file: file.name.clone(), start, end });
                for holder in &file.holders {
                    self.near.entry(*holder).or_default().push(number);
                }
                if is_last {
                    break;
                }
                start = end;
            }
        }
        // `next_map` pops from the end.
        self.near.values_mut().for_each(|tasks| tasks.reverse());
        self.maps = Tasks::new(self.splits.len() as u32);
        self.reduces = Tasks::new(self.spec.reduces);
        self.stage = JobStage::Runs;
    }

    /// Picks an idle map task, preferring one whose input is on `worker`.
    pub(super) fn next_map(&mut self, worker: NodeId) -> Option<u32> {
        if let Some(near) = self.near.get_mut(&worker) {
            while let Some(number) = near.pop() {
                if self.maps.is_idle(number) {
                    return Some(number);
                }
            }
        }
        self.maps.first_idle()
    }

    /// Sums the counters over the chosen attempt of each task.
    pub(super) fn counters(&self) -> VecMap<String, u64> {
        let mut sums = VecMap::new();
        for task in self.maps.list.iter().chain(&self.reduces.list) {
            for (name, count) in task.result.iter().flat_map(|made| &made.counters) {
                *sums.entry(name.clone()).or_default() += count;
            }
        }
        sums
    }
}
