//! The context of the coordinator's and the workers' handlers.

use std::collections::VecDeque;
use std::ops::{Deref, DerefMut};

use seedbed_services::files::{FileOp, FileSystem};
use seedbed_services::jobs::{AttemptId, Task};
use seedbed_sim::{Context, Node};

use crate::jobs::JobSet;
use crate::message::JobMessage;
use crate::node::MapReduce;
use crate::params::MapReduceParams;

/// Bundles the file system and the job set into one type parameter.
pub(crate) trait Setup: 'static {
    type Files: FileSystem;
    type Jobs: JobSet;
}

impl<F: FileSystem, J: JobSet> Setup for (F, J) {
    type Files = F;
    type Jobs = J;
}

pub(crate) type MessageOf<S> = JobMessage<<<S as Setup>::Files as Node>::Message>;

type NodeContext<'c, S> = Context<'c, MapReduce<<S as Setup>::Files, <S as Setup>::Jobs>>;

/// The node's context, extended with the options and with access to the file system.
pub(crate) struct Ctx<'a, 'c, S: Setup> {
    inner: &'a mut NodeContext<'c, S>,
    file_requests: &'a mut FileQueue,
    pub(crate) params: &'a MapReduceParams<<S::Files as Node>::Params>,
}

impl<'a, 'c, F: FileSystem, J: JobSet> Ctx<'a, 'c, (F, J)> {
    pub(crate) fn new(
        inner: &'a mut Context<'c, MapReduce<F, J>>,
        file_requests: &'a mut FileQueue,
        params: &'a MapReduceParams<F::Params>,
    ) -> Self {
        Ctx { inner, file_requests, params }
    }
}

impl<S: Setup> Ctx<'_, '_, S> {
    /// Submits `op` to the file system once the handler has returned. The role's `on_file_reply`
    /// gets the result, together with `purpose`.
    pub(crate) fn request_file_op(&mut self, purpose: FilePurpose, op: FileOp) {
        self.file_requests.push_back(FileRequest { purpose, op });
    }
}

impl<'c, S: Setup> Deref for Ctx<'_, 'c, S> {
    type Target = NodeContext<'c, S>;

    fn deref(&self) -> &Self::Target {
        self.inner
    }
}

impl<S: Setup> DerefMut for Ctx<'_, '_, S> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        self.inner
    }
}

/// The file system requests that are not submitted yet.
pub(crate) type FileQueue = VecDeque<FileRequest>;

#[derive(Clone, Debug)]
pub(crate) struct FileRequest {
    pub(crate) purpose: FilePurpose,
    pub(crate) op: FileOp,
}

/// The purpose of a file system request, which determines how its reply is handled.
#[derive(Clone, Copy, Debug)]
pub(crate) enum FilePurpose {
    /// The coordinator lists a job's input files.
    ListInputs { job: u32 },
    /// The coordinator gets the length of the input file with this index, to split it.
    MeasureInput { job: u32, index: usize },
    /// The coordinator renames a reduce attempt's output to its final name.
    Commit { task: Task, attempt: AttemptId },
    /// After a restart, the coordinator asks whether that rename has happened.
    FindOutput { task: Task, attempt: AttemptId },
    /// The coordinator lists a finished job's temporary files.
    ListTemporaries,
    /// The coordinator deletes one of them.
    RemoveTemporary,
    /// A map attempt reads its input.
    ReadInput(AttemptId),
    /// A reduce attempt writes its output.
    WriteOutput(AttemptId),
}
