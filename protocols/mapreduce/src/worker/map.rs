//! Map tasks: read a split, call the map function, and keep the output for the reduce tasks.

use seedbed_common::Content;
use seedbed_services::files::FileOp;
use seedbed_services::jobs::AttemptId;
use seedbed_sim::NodeId;

use super::{Attempt, AttemptStage, Worker, draw_seed, timeout};
use crate::compute::{Partitions, Split};
use crate::context::{Ctx, FilePurpose, Setup};
use crate::message::{Completion, FetchReply, FetchRequest, JobMessage, TaskInput};
use crate::node::JobTimer;
use crate::params::processing_time;
use crate::program::Program;

/// The size of each read past the end of a split, in search of the end of its last line.
const READ_AHEAD_BYTES: u64 = 4 * 1024;

/// Identifies a map task.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct MapKey {
    pub(super) job: u32,
    map: u32,
}

/// The output of a completed map task.
#[derive(Debug)]
pub(crate) struct StoredOutput {
    /// Boxed to keep the table of map outputs compact, because every fetch searches that table.
    completion: Box<Completion>,
    partitions: Partitions,
}

/// Section 3.1, step 3: requests the rest of the input split from the file system.
pub(super) fn read_input<S: Setup>(
    ctx: &mut Ctx<'_, '_, S>,
    id: AttemptId,
    split: &Split,
    bytes_read: u64,
) {
    let offset = split.read_offset() + bytes_read;
    let read = FileOp::Read(split.file.clone(), offset, next_read_len(split, bytes_read));
    ctx.request_file_op(FilePurpose::ReadInput(id), read);
    timeout::restart(ctx, id);
}

fn next_read_len(split: &Split, bytes_read: u64) -> u64 {
    let rest_of_split = split.end.saturating_sub(split.read_offset() + bytes_read);
    rest_of_split.saturating_add(READ_AHEAD_BYTES)
}

/// Section 3.1, step 4: the output goes to the local disk, not to the shared file system. That is
/// cheaper than replicating it, and a lost output can be computed again.
pub(super) fn store_output<S: Setup>(ctx: &mut Ctx<'_, '_, S>, id: AttemptId, output: &Partitions) {
    ctx.disk().charge_io(output.total_len());
    ctx.sync();
    let me = ctx.me();
    ctx.send(me, JobMessage::OutputSynced(id));
    timeout::restart(ctx, id);
}

impl Worker {
    /// The file system has returned the next part of an attempt's input.
    pub(super) fn on_input<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        id: AttemptId,
        part: Content,
    ) {
        self.transferred.input += part.len();
        let Some(Attempt { task, assignment, stage }) = self.attempts.get_mut(&id) else { return };
        let AttemptStage::Reading(text) = stage else { return };
        let TaskInput::Map { split, skipped_lines } = &assignment.input else {
            unreachable!("only map tasks read input");
        };

        // The split's last line may extend far beyond the split.
        let is_end_of_file = part.len() != next_read_len(split, text.len());
        *text = if text.is_empty() { part } else { Content::joined(&[text.clone(), part]) };
        if !is_end_of_file && !split.is_covered_by(text) {
            return read_input(ctx, id, split, text.len());
        }

        // The simulation computes the output at once, and then lets the time for that pass.
        let program = Program::find::<S::Jobs, _>(&assignment.spec, ctx.params)
            .expect("the coordinator checked the job name");
        match program.map(split, text, skipped_lines, draw_seed(ctx, id)) {
            Ok((output, effects)) => {
                let duration = processing_time(text.len(), ctx.params.map_rate) + effects.pause;
                *stage = AttemptStage::Mapping { output, counters: effects.counters };
                timeout::watch_computation(ctx, id, effects.longest_pause);
                ctx.work(JobTimer::Computed(id), duration);
            }
            Err(error) => {
                let task = *task;
                self.fail(ctx, id, task, error);
            }
        }
    }

    /// Section 3.3: a map output is announced and served only once it is complete.
    pub(super) fn on_map_output_stored<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        id: AttemptId,
    ) {
        // The attempt may have been cancelled during the write.
        let Some(Attempt { task, stage, .. }) = self.attempts.remove(&id) else { return };
        timeout::stop(ctx, id);
        let AttemptStage::Mapping { output: partitions, counters } = stage else { return };
        let completion = Box::new(self.report_completion(ctx, id, task, counters));
        let key = MapKey { job: task.job, map: task.number };
        self.map_outputs.insert(key, StoredOutput { completion, partitions });
    }

    /// Every heartbeat asks for these, so this skips over the outputs of each job.
    pub(super) fn jobs_with_output(&self) -> Vec<u32> {
        let mut jobs = Vec::new();
        let mut next = MapKey { job: 0, map: 0 };
        while let Some((key, _)) = self.map_outputs.range(next..).next() {
            jobs.push(key.job);
            next.job = key.job + 1;
        }
        jobs
    }

    /// The coordinator has forgotten this worker's completed map tasks.
    pub(super) fn report_map_outputs_again<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        job: u32,
    ) {
        for (key, StoredOutput { completion, .. }) in &self.map_outputs {
            if key.job == job {
                self.unacknowledged.insert(completion.attempt, Completion::clone(completion));
            }
        }
        self.resend_completions(ctx);
    }

    /// Section 3.1, step 5: reduce task `r` reads partition `r` of each map output.
    pub(super) fn serve_fetch<S: Setup>(
        &self,
        ctx: &mut Ctx<'_, '_, S>,
        to: NodeId,
        request: &FetchRequest,
    ) {
        let mut reply = FetchReply {
            attempt: request.attempt,
            maps: Vec::new(),
            partitions: Vec::new(),
            missing: Vec::new(),
        };
        // Without a limit, the replies of a large enough job would outlast any `fetch_timeout`.
        let mut size = 0;
        for &map in &request.maps {
            if size >= ctx.params.fetch_size.0 {
                break;
            }
            match self.map_outputs.get(&MapKey { job: request.task.job, map }) {
                Some(output) => {
                    let partition = output.partitions.get(request.task.number);
                    size += partition.len();
                    reply.maps.push(map);
                    reply.partitions.push(partition);
                }
                // This worker has restarted since it ran the task.
                None => reply.missing.push(map),
            }
        }
        ctx.send(to, JobMessage::FetchReply(Box::new(reply)));
    }
}
