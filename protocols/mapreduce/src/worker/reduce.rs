//! Reduce tasks: fetch the map outputs, compute, and write the result.

use seedbed_sim::NodeId;

use super::locations::KnownLocations;
use super::{Attempt, AttemptStage, Worker, chance, work};
use crate::bugs::Bug;
use crate::jobs::JobSet;
use crate::message::{
    Assignment, AttemptId, Fetch, Fetched, JobMessage, OutputLocations, TaskInput,
};
use crate::node::{Call, FileRequests, JobTimer, Setup, Step};
use crate::params::{MapReduceParams, time_for};
use crate::{compute, final_name, temporary_name};
use seedbed_common::Content;
use seedbed_common::services::files::FileOp;
use seedbed_common::services::jobs::{Task, TaskKind};

pub(super) fn output_name(bug: Option<Bug>, assignment: &Assignment) -> String {
    match bug {
        // planted bug direct-output
        Some(Bug::DirectOutput) => final_name(&assignment.spec, assignment.task.number),
        _ => temporary_name(assignment.task, assignment.run),
    }
}

/// Writes the next piece of the output. An empty output is written too, to create the file.
pub(super) fn write_next<F>(
    wants: &mut FileRequests,
    params: &MapReduceParams<F>,
    run: AttemptId,
    name: String,
    output: &Content,
    written: u64,
) {
    let piece = output.part(written..written.saturating_add(params.piece.0));
    wants.ask(Call::Write(run), FileOp::Write(name, written, piece));
}

impl Worker {
    /// Handles new map output locations from the coordinator.
    pub(super) fn learn<S: Setup>(&mut self, ctx: &mut Step<'_, '_, S>, places: OutputLocations) {
        let (job, boot) = (places.job, places.boot);
        if (self.places.job, self.places.boot) != (job, boot) {
            self.places = KnownLocations::new(job, boot);
            for it in self.runs.values_mut() {
                if let AttemptStage::Fetches(fetching) = &mut it.stage {
                    fetching.begin_again();
                }
            }
        }
        let Some(workers) = self.places.learn(places) else { return };
        let batch = ctx.params.fetch_batch as usize;
        let mut fed = Vec::new();
        for (run, it) in &mut self.runs {
            if let AttemptStage::Fetches(fetching) = &mut it.stage
                && it.task.job == job
            {
                for worker in &workers {
                    fetching.offer(&self.places, *worker, batch);
                }
                fed.push(*run);
            }
        }
        fed.into_iter().for_each(|run| self.fetch(ctx, run));
    }

    /// Starts a new attempt's fetches from the locations that are already known.
    pub(super) fn start_fetches<S: Setup>(&mut self, ctx: &mut Step<'_, '_, S>, run: AttemptId) {
        let batch = ctx.params.fetch_batch as usize;
        let Some(Attempt { task, stage: AttemptStage::Fetches(fetching), .. }) =
            self.runs.get_mut(&run)
        else {
            return;
        };
        if task.job == self.places.job {
            fetching.offer_all(&self.places, batch);
        }
        self.fetch(ctx, run);
    }

    /// Sends fetches up to the concurrency limit, and starts computing once all have completed.
    fn fetch<S: Setup>(&mut self, ctx: &mut Step<'_, '_, S>, run: AttemptId) {
        let twice = self.has(Bug::MapsTakenTwice);
        let Some(Attempt { task, stage: AttemptStage::Fetches(fetching), .. }) =
            self.runs.get_mut(&run)
        else {
            return;
        };
        // The known locations may belong to another job.
        let is_told = self.places.job == task.job;
        if is_told && self.places.all {
            // All map tasks have finished, so stop waiting for full batches.
            fetching.offer_all(&self.places, 1);
        }
        let was_idle = fetching.asked.is_empty();
        while is_told && fetching.asked.len() < ctx.params.fetches.max(1) as usize {
            let Some((worker, maps)) = fetching.next(ctx.monotonic_clock(), twice, &self.places)
            else {
                break;
            };
            ctx.send(worker, JobMessage::Fetch(Fetch { run, task: *task, maps }));
        }
        if was_idle && !fetching.asked.is_empty() {
            let timeout = ctx.params.fetch_timeout.duration();
            ctx.set_timer(JobTimer::Overdue(run), timeout);
        }
        if fetching.is_complete() {
            self.compute(ctx, run);
        }
    }

    pub(super) fn on_fetched<S: Setup>(
        &mut self,
        ctx: &mut Step<'_, '_, S>,
        from: NodeId,
        fetched: Fetched,
    ) {
        self.moved.shuffle += fetched.parts.iter().map(Content::len).sum::<u64>();
        let twice = self.has(Bug::MapsTakenTwice);
        let Some(Attempt { task, stage: AttemptStage::Fetches(fetching), .. }) =
            self.runs.get_mut(&fetched.run)
        else {
            return;
        };
        fetching.answered(from, &fetched);
        for (map, part) in fetched.maps.into_iter().zip(fetched.parts) {
            fetching.take(map, part, twice);
        }
        let lost = |number| Task { job: task.job, kind: TaskKind::Map, number };
        for map in fetched.missing {
            ctx.send(self.coordinator, JobMessage::Lost(lost(map), from));
        }
        self.fetch(ctx, fetched.run);
    }

    /// Retries the fetches that timed out and reports lost outputs.
    pub(crate) fn on_overdue<S: Setup>(&mut self, ctx: &mut Step<'_, '_, S>, run: AttemptId) {
        let Some(Attempt { task, stage: AttemptStage::Fetches(fetching), .. }) =
            self.runs.get_mut(&run)
        else {
            return;
        };
        let timeout = ctx.params.fetch_timeout.duration();
        for (worker, maps) in fetching.expire(ctx.monotonic_clock(), timeout) {
            for number in maps {
                let map = Task { job: task.job, kind: TaskKind::Map, number };
                ctx.send(self.coordinator, JobMessage::Lost(map, worker));
            }
        }
        if !fetching.asked.is_empty() {
            ctx.set_timer(JobTimer::Overdue(run), timeout);
        }
        self.fetch(ctx, run);
    }

    fn compute<S: Setup>(&mut self, ctx: &mut Step<'_, '_, S>, run: AttemptId) {
        ctx.cancel_timer(JobTimer::Overdue(run));
        let chance = chance(ctx, run);
        let Some(Attempt { task, assignment, stage }) = self.runs.get_mut(&run) else { return };
        let AttemptStage::Fetches(fetching) = stage else { return };
        let mut parts = std::mem::take(&mut fetching.parts);
        if let (TaskInput::Reduce(maps), count @ 1..) = (&assignment.what, parts.len()) {
            ctx.note(|| format!("computes {task} from {count} outputs of {maps} map tasks"));
        }
        if fetching.blank > 0 {
            parts.push(Content::Blank(fetching.blank));
        }
        let job =
            S::Jobs::find(&assignment.spec.run).expect("the coordinator checked the job name");
        let (output, effects) = compute::reduce(work(&*job, assignment), &parts, chance);
        if effects.crashed {
            let task = *task;
            return self.crash(ctx, task, None);
        }
        let read: u64 = parts.iter().map(Content::len).sum();
        let takes = time_for(read, ctx.params.reduce_rate) + effects.pause;
        *stage = AttemptStage::Reduces(output, effects, 0);
        ctx.work(JobTimer::Computed(run), takes);
    }

    pub(super) fn on_written<S: Setup>(&mut self, ctx: &mut Step<'_, '_, S>, run: AttemptId) {
        let bug = self.bug;
        let Some(Attempt {
            task,
            assignment,
            stage: AttemptStage::Reduces(output, effects, written),
        }) = self.runs.get_mut(&run)
        else {
            return;
        };
        let before = *written;
        *written = written.saturating_add(ctx.params.piece.0).min(output.len());
        self.moved.output += *written - before;
        if *written < output.len() {
            let name = output_name(bug, assignment);
            return write_next(ctx.wants, ctx.params, run, name, output, *written);
        }
        let (task, effects) = (*task, std::mem::take(effects));
        // planted bug every-attempt-commits
        if bug == Some(Bug::EveryAttemptCommits) {
            let rename = FileOp::Rename(
                temporary_name(task, run),
                final_name(&assignment.spec, task.number),
            );
            ctx.wants.ask(Call::Commit(task, run), rename);
            self.runs.remove(&run);
            return;
        }
        self.runs.remove(&run);
        self.report(ctx, run, task, effects);
    }
}
