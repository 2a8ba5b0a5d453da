//! The coordinator's persistent state.

use seedbed_sim::{DiskResult, NodeId, OpId, VecMap};
use serde::{Deserialize, Serialize};

use crate::message::Ended;
use crate::node::{Setup, Step};
use seedbed_common::parts::journal;
use seedbed_common::services::jobs::JobSpec;

const JOURNAL: &str = "jobs";

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Entry {
    /// A job was submitted.
    Handed(OpId, JobSpec),
    /// This reduce attempt was chosen for commit.
    Chosen(Ended, NodeId),
    /// The job finished, and its client may have been notified.
    Over(u32, VecMap<String, u64>),
}

/// Appends an entry. On a disk error, crashes the host and returns false.
pub(super) fn write<S: Setup>(ctx: &mut Step<'_, '_, S>, entry: &Entry) -> bool {
    let written = journal::append(&mut ctx.disk(), JOURNAL, entry);
    if let Err(error) = &written {
        ctx.note(|| format!("cannot write the journal: {error}"));
        ctx.crash();
    }
    written.is_ok()
}

pub(super) fn read<S: Setup>(ctx: &mut Step<'_, '_, S>) -> DiskResult<Vec<Entry>> {
    journal::open(&mut ctx.disk(), JOURNAL)
}
