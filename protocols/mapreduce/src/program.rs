//! The code that the tasks of a job run: functions in Rust, or the user's commands.

use std::any::TypeId;

use seedbed_common::Content;
use seedbed_services::jobs::JobSpec;

use crate::compute::{Computation, Partitions, Split, TaskError};
use crate::jobs::{Job, JobSet, SideEffects};
use crate::memo::{Memo, MemoKey};
use crate::params::MapReduceParams;
use crate::streaming::{STREAMING, StreamingJob};

static MAP_RESULTS: Memo<Partitions> = Memo::new();
static REDUCE_RESULTS: Memo<Content> = Memo::new();

pub(crate) enum Program<'a> {
    Functions { job: Box<dyn Job>, spec: &'a JobSpec, job_set: TypeId },
    Commands(StreamingJob<'a>),
}

impl<'a> Program<'a> {
    /// Returns `None` if the job names an unknown program.
    pub(crate) fn find<J: JobSet, F>(
        spec: &'a JobSpec,
        params: &'a MapReduceParams<F>,
    ) -> Option<Program<'a>> {
        if spec.run == STREAMING {
            return Some(Program::Commands(StreamingJob::new(spec, params)));
        }
        Some(Program::Functions { job: J::find(&spec.run)?, spec, job_set: TypeId::of::<J>() })
    }

    pub(crate) fn map(
        &self,
        split: &Split,
        text: &Content,
        skipped_lines: &[u64],
        seed: u64,
    ) -> Result<(Partitions, SideEffects), TaskError> {
        match self {
            Program::Functions { job, spec, job_set } => {
                let key = MemoKey::new(*job_set, spec, &(split, text, skipped_lines));
                MAP_RESULTS.recall(key, || {
                    Computation::new(&**job, spec).map(split, text, skipped_lines, seed)
                })
            }
            Program::Commands(job) => Ok((job.map(split, text)?, SideEffects::default())),
        }
    }

    pub(crate) fn reduce(
        &self,
        partitions: &[Content],
        seed: u64,
    ) -> Result<(Content, SideEffects), TaskError> {
        match self {
            Program::Functions { job, spec, job_set } => {
                let key = MemoKey::new(*job_set, spec, &partitions);
                REDUCE_RESULTS
                    .recall(key, || Computation::new(&**job, spec).reduce(partitions, seed))
            }
            Program::Commands(job) => Ok((job.reduce(partitions)?, SideEffects::default())),
        }
    }
}
