//! Section 3.1, step 6: a reduce task calls the reduce function, and writes the output to the
//! shared file system.

use seedbed_common::{Content, planted, words};
use seedbed_services::files::FileOp;
use seedbed_services::jobs::AttemptId;

use super::{Attempt, AttemptStage, Worker, draw_seed, timeout};
use crate::bugs::Bug;
use crate::context::{Ctx, FilePurpose, Setup};
use crate::message::Assignment;
use crate::node::JobTimer;
use crate::params::processing_time;
use crate::paths::{self, temporary_name};
use crate::program::Program;

/// Writes the piece of the output that starts at `offset`. An empty output is written too, to
/// create the file.
pub(super) fn write_piece<S: Setup>(
    ctx: &mut Ctx<'_, '_, S>,
    assignment: &Assignment,
    output: &Content,
    offset: u64,
) {
    assert!(offset < output.len() || offset == 0, "a piece starts inside the output");
    // Section 3.3: each attempt writes to a private temporary file. An attempt that crashes or is
    // cancelled therefore leaves no partial output under the final name.
    let Assignment { attempt, task, .. } = *assignment;
    let file = temporary_name(task, attempt);
    planted!(ctx, DirectOutput => let file = paths::final_name(&assignment.spec, task.number));
    let piece = output.part(offset..offset.saturating_add(ctx.params.piece.0));
    ctx.request_file_op(FilePurpose::WriteOutput(attempt), FileOp::Write(file, offset, piece));
    timeout::restart(ctx, attempt);
}

impl Worker {
    pub(super) fn start_reducing<S: Setup>(&mut self, ctx: &mut Ctx<'_, '_, S>, id: AttemptId) {
        let Some(Attempt { task, assignment, stage }) = self.attempts.get_mut(&id) else { return };
        let AttemptStage::Fetching(shuffle) = stage else { return };
        assert!(shuffle.is_complete(), "{task} must not reduce before it has every map output");
        let task = *task;
        if shuffle.stored_partition_count() > 0 {
            ctx.note(|| {
                let outputs = words::count(shuffle.stored_partition_count(), "output", "outputs");
                let maps = words::count(shuffle.map_count(), "map task", "map tasks");
                format!("computes {task} from {outputs} of {maps}")
            });
        }
        let input = shuffle.take_input();

        // The simulation computes the output at once, and then lets the time for that pass.
        let program = Program::find::<S::Jobs, _>(&assignment.spec, ctx.params)
            .expect("the coordinator checked the job name");
        match program.reduce(&input, draw_seed(ctx, id)) {
            Ok((output, effects)) => {
                let input_len = input.iter().map(Content::len).sum();
                let duration = processing_time(input_len, ctx.params.reduce_rate) + effects.pause;
                let counters = effects.counters;
                *stage = AttemptStage::Reducing { output, counters, bytes_written: 0 };
                timeout::watch_computation(ctx, id, effects.longest_pause);
                ctx.work(JobTimer::Computed(id), duration);
            }
            Err(error) => self.fail(ctx, id, task, error),
        }
    }

    /// The file system has stored the current piece of an attempt's output.
    pub(super) fn on_output_written<S: Setup>(&mut self, ctx: &mut Ctx<'_, '_, S>, id: AttemptId) {
        let Some(Attempt { task, assignment, stage }) = self.attempts.get_mut(&id) else { return };
        let AttemptStage::Reducing { output, counters, bytes_written } = stage else { return };
        let piece_len = ctx.params.piece.0.min(output.len() - *bytes_written);
        *bytes_written += piece_len;
        self.transferred.output += piece_len;
        if *bytes_written < output.len() {
            return write_piece(ctx, assignment, output, *bytes_written);
        }

        // The temporary file is complete. The coordinator decides whether it becomes the output.
        assert_eq!(*bytes_written, output.len(), "an attempt reports only a whole output");
        let task = *task;
        let counters = std::mem::take(counters);
        timeout::stop(ctx, id);
        planted!(ctx, EveryAttemptCommits => return self.commit_own_output(ctx, id));
        self.attempts.remove(&id);
        self.report_completion(ctx, id, task, counters);
    }
}
