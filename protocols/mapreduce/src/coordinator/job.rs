//! The state of a submitted job.

use seedbed_services::files::ListedFile;
use seedbed_services::jobs::{JobFailure, JobRet, JobSpec, TaskKind};
use seedbed_sim::{NodeId, OpId, VecMap};
use serde::Serialize;

use super::journal::CommitChoice;
use super::tasks::Tasks;
use crate::compute::Split;
use crate::message::{Counters, OutputLocation};

#[derive(Debug, Serialize)]
pub(crate) struct JobState {
    /// The job's index in the coordinator's list.
    #[serde(skip)]
    pub(super) number: u32,
    /// The client operation that submitted the job.
    pub(crate) id: OpId,
    pub(crate) spec: JobSpec,
    /// Whether that operation has reached this incarnation of the coordinator, and has no reply.
    pub(super) client_is_waiting: bool,
    pub(super) stage: JobStage,
    /// The input of each map task.
    #[serde(skip)]
    pub(super) splits: Vec<Split>,
    pub(crate) maps: Tasks,
    pub(crate) reduces: Tasks,
    /// For each worker, the map tasks whose input is on its disk. The next one to try is last.
    #[serde(skip)]
    pub(super) local_maps: VecMap<NodeId, Vec<u32>>,
    /// The locations of map outputs, in order of completion. If a task appears more than once, only
    /// its last entry is valid.
    #[serde(skip)]
    pub(super) output_locations: Vec<OutputLocation>,
    /// The attempts that were chosen before the coordinator restarted, by reduce task.
    #[serde(skip)]
    pub(super) recovered_choices: VecMap<u32, CommitChoice>,
}

/// A job passes through these stages in order, and ends in one of the last two.
#[derive(Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum JobStage {
    /// The job waits for earlier jobs.
    Queued,
    /// The coordinator looks up the input files and their lengths.
    FindingInputs { inputs: Vec<JobInput> },
    /// The tasks exist.
    Running,
    /// All output is committed.
    Finished { counters: Counters },
    /// A task has used up its attempts.
    Failed { failure: JobFailure },
}

#[derive(Debug, Serialize)]
pub(super) struct JobInput {
    pub(super) file: ListedFile,
    /// Known only if the job splits its files.
    pub(super) len: Option<u64>,
}

impl JobState {
    pub(super) fn new(number: u32, id: OpId, spec: JobSpec) -> JobState {
        JobState {
            number,
            id,
            spec,
            client_is_waiting: false,
            stage: JobStage::Queued,
            splits: Vec::new(),
            maps: Tasks::default(),
            reduces: Tasks::default(),
            local_maps: VecMap::new(),
            output_locations: Vec::new(),
            recovered_choices: VecMap::new(),
        }
    }

    /// False while the job is queued or its input is being looked up.
    pub(crate) fn has_started(&self) -> bool {
        self.is_running() || self.has_ended()
    }

    pub(super) fn is_running(&self) -> bool {
        matches!(self.stage, JobStage::Running)
    }

    pub(crate) fn is_finished(&self) -> bool {
        matches!(self.stage, JobStage::Finished { .. })
    }

    pub(crate) fn has_failed(&self) -> bool {
        matches!(self.stage, JobStage::Failed { .. })
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.is_finished() || self.has_failed()
    }

    /// The reply to its client, once the job has ended.
    pub(super) fn reply(&self) -> Option<JobRet> {
        match &self.stage {
            JobStage::Finished { counters } => Some(JobRet::Over(counters.clone())),
            JobStage::Failed { failure } => Some(JobRet::Failed(*failure)),
            JobStage::Queued | JobStage::FindingInputs { .. } | JobStage::Running => None,
        }
    }

    /// The tasks of one kind, or `None` if the job is not running.
    pub(super) fn tasks(&mut self, kind: TaskKind) -> Option<&mut Tasks> {
        if !self.is_running() {
            return None;
        }
        match kind {
            TaskKind::Map => Some(&mut self.maps),
            TaskKind::Reduce => Some(&mut self.reduces),
        }
    }

    /// Section 3.1, steps 1 and 2: the input is split into M pieces, one for each map task. The
    /// client has chosen the number R of reduce tasks.
    pub(super) fn create_tasks(&mut self, inputs: &[JobInput]) {
        assert!(!self.has_started(), "job {} already has its tasks", self.number);
        for input in inputs {
            self.split_file(input);
        }
        for maps in self.local_maps.values_mut() {
            maps.reverse();
        }
        self.maps = Tasks::new(self.splits.len() as u32);
        self.reduces = Tasks::new(self.spec.reduces);
        self.stage = JobStage::Running;
    }

    fn split_file(&mut self, JobInput { file, len }: &JobInput) {
        let mut start = 0;
        if let (Some(size), Some(len)) = (self.spec.split, *len) {
            while len - start > size.0 {
                self.add_split(file, start, start + size.0);
                start += size.0;
                assert!(start < len, "a split must start inside its file");
            }
        }
        self.add_split(file, start, Split::END_OF_FILE);
    }

    fn add_split(&mut self, file: &ListedFile, start: u64, end: u64) {
        assert!(start < end, "a split is a range of its file");
        let map = self.splits.len() as u32;
        self.splits.push(Split { file: file.name.clone(), start, end });
        // The listing locates only the start of a file. All its splits count as local there.
        for host in &file.holders {
            self.local_maps.entry(*host).or_default().push(map);
        }
    }

    /// Section 4.9: only one attempt of each task counts, so backups and re-executions do not
    /// inflate the counters.
    pub(super) fn sum_counters(&self) -> Counters {
        let mut sums = Counters::new();
        for counters in self.maps.counters().chain(self.reduces.counters()) {
            for (name, count) in counters {
                *sums.entry(name.clone()).or_default() += count;
            }
        }
        sums
    }
}
