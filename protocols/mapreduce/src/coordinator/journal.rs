//! The coordinator's persistent state: the jobs, and the decisions that it must never reverse.
//!
//! The journal has nothing about map tasks or workers. After a restart, the workers report their
//! attempts and outputs again, and the remaining tasks simply run again.

use seedbed_common::parts::journal;
use seedbed_common::planted;
use seedbed_services::jobs::{JobFailure, JobSpec};
use seedbed_sim::{DiskResult, NodeId, OpId};
use serde::{Deserialize, Serialize};

use super::job::{JobStage, JobState};
use crate::bugs::Bug;
use crate::context::{Ctx, Setup};
use crate::message::{Completion, Counters};

const JOURNAL_PATH: &str = "jobs";

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum JournalEntry {
    /// A job was submitted. Its number is the number of earlier such entries.
    Submitted { id: OpId, spec: JobSpec },
    /// Only this attempt of its reduce task may commit.
    Chosen(CommitChoice),
    /// The job finished, and its client may have been notified.
    Finished { job: u32, counters: Counters },
    /// The job was given up, and its client may have been notified.
    Failed(JobFailure),
}

/// The reduce attempt whose output becomes the task's output.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct CommitChoice {
    pub(super) completion: Completion,
    pub(super) worker: NodeId,
}

/// Appends an entry and syncs it. The handler's later messages, replies and file requests leave
/// only once the entry is durable.
pub(super) fn persist<S: Setup>(ctx: &mut Ctx<'_, '_, S>, entry: &JournalEntry) -> DiskResult {
    journal::append(&mut ctx.disk(), JOURNAL_PATH, entry)?;
    ctx.sync();
    Ok(())
}

/// Replays the journal. Every unfinished job is back in the queue afterwards.
pub(super) fn recover_jobs<S: Setup>(ctx: &mut Ctx<'_, '_, S>) -> DiskResult<Vec<JobState>> {
    let mut jobs = Vec::new();
    for entry in journal::open::<JournalEntry>(&mut ctx.disk(), JOURNAL_PATH)? {
        planted!(ctx, OverForgotten if !matches!(entry, JournalEntry::Submitted { .. }) =>
            continue);
        match entry {
            JournalEntry::Submitted { id, spec } => {
                jobs.push(JobState::new(jobs.len() as u32, id, spec));
            }
            JournalEntry::Chosen(choice) => {
                let task = choice.completion.task;
                jobs[task.job as usize].recovered_choices.insert(task.number, choice);
            }
            JournalEntry::Finished { job, counters } => {
                jobs[job as usize].stage = JobStage::Finished { counters };
            }
            JournalEntry::Failed(failure) => {
                jobs[failure.task.job as usize].stage = JobStage::Failed { failure };
            }
        }
    }
    Ok(jobs)
}
