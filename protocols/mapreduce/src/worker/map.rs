//! Map tasks: read a split, compute, keep the result.

use super::{Attempt, AttemptStage, SideEffects, StoredOutput, Worker, chance, work};
use crate::compute::{self, MapResult, Split};
use crate::jobs::JobSet;
use crate::message::{AttemptId, JobMessage, TaskInput};
use crate::node::{Call, FileRequests, JobTimer, Setup, Step};
use crate::params::time_for;
use seedbed_common::Content;
use seedbed_common::services::files::FileOp;

/// The size of each extra read past the end of a split. The worker reads on until the last line
/// ends.
const READ_AHEAD_BYTES: u64 = 4 * 1024;

/// Requests the next part of a split. `done` is the number of bytes already read.
pub(super) fn read_next(wants: &mut FileRequests, run: AttemptId, split: &Split, done: u64) {
    let (from, len) = rest_of(split, done);
    wants.ask(Call::Read(run), FileOp::Read(split.file.clone(), from, len));
}

/// The offset and length of the next read.
fn rest_of(split: &Split, done: u64) -> (u64, u64) {
    let from = split.read_from() + done;
    (from, split.end.saturating_sub(from).saturating_add(READ_AHEAD_BYTES))
}

/// Simulates writing a result to disk. The worker receives [`JobMessage::Kept`] when the write
/// ends.
pub(super) fn store<S: Setup>(ctx: &mut Step<'_, '_, S>, run: AttemptId, result: &MapResult) {
    ctx.disk().charge_io(result.parts.weight());
    ctx.sync();
    let me = ctx.me();
    ctx.send(me, JobMessage::Kept(run));
}

impl Worker {
    pub(super) fn on_read<S: Setup>(
        &mut self,
        ctx: &mut Step<'_, '_, S>,
        run: AttemptId,
        text: Content,
    ) {
        let Some(Attempt { task, assignment, stage: AttemptStage::Reads(read) }) =
            self.runs.get_mut(&run)
        else {
            return;
        };
        let TaskInput::Map(split, skipped) = &assignment.what else {
            unreachable!("only map tasks read");
        };
        // A short read means the end of the file.
        let done = read.iter().map(Content::len).sum();
        let may_go_on = text.len() == rest_of(split, done).1;
        read.push(text);
        let text = Content::joined(read);
        if may_go_on && !split.is_whole(&text) {
            let done = text.len();
            *read = vec![text];
            return read_next(ctx.wants, run, split, done);
        }
        let job =
            S::Jobs::find(&assignment.spec.run).expect("the coordinator checked the job name");
        let chance = chance(ctx, run);
        let result = compute::map(work(&*job, assignment), split, &text, skipped, chance);
        if result.effects.crashed {
            let task = *task;
            return self.crash(ctx, task, result.fatal);
        }
        let takes = time_for(text.len(), ctx.params.map_rate) + result.effects.pause;
        self.runs.get_mut(&run).expect("found above").stage = AttemptStage::Maps(result);
        ctx.work(JobTimer::Computed(run), takes);
    }

    pub(super) fn on_kept<S: Setup>(&mut self, ctx: &mut Step<'_, '_, S>, run: AttemptId) {
        let Some(Attempt {
            task, stage: AttemptStage::Maps(MapResult { parts, effects, .. }), ..
        }) = self.runs.remove(&run)
        else {
            return;
        };
        let effects = SideEffects { counters: effects.counters, ..SideEffects::default() };
        let ended = Box::new(self.report(ctx, run, task, effects));
        self.results.insert((task.job, task.number), StoredOutput { ended, parts });
    }
}
