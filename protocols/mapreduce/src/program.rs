//! The code that the tasks of a job run: functions in Rust, or the user's commands.

use seedbed_common::Content;
use seedbed_services::jobs::JobSpec;

use crate::compute::{Computation, Partitions, Split, TaskError};
use crate::jobs::{Job, JobSet, SideEffects};
use crate::params::MapReduceParams;
use crate::streaming::{STREAMING, StreamingJob};

pub(crate) enum Program<'a> {
    Functions(Box<dyn Job>, &'a JobSpec),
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
        Some(Program::Functions(J::find(&spec.run)?, spec))
    }

    pub(crate) fn map(
        &self,
        split: &Split,
        text: &Content,
        skipped_lines: &[u64],
        seed: u64,
    ) -> Result<(Partitions, SideEffects), TaskError> {
        match self {
            Program::Functions(job, spec) => {
                Computation::new(&**job, spec).map(split, text, skipped_lines, seed)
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
            Program::Functions(job, spec) => {
                Computation::new(&**job, spec).reduce(partitions, seed)
            }
            Program::Commands(job) => Ok((job.reduce(partitions)?, SideEffects::default())),
        }
    }
}
