//! Section 3.1, step 5: a reduce worker learns the locations of map outputs from the coordinator,
//! and reads its partition directly from the map workers.

use seedbed_common::Content;
use seedbed_services::jobs::{AttemptId, Task, TaskKind};
use seedbed_sim::NodeId;

use super::locations::KnownLocations;
use super::shuffle::{Shuffle, WorkerOutputs};
use super::{Attempt, AttemptStage, Worker};
use crate::context::{Ctx, Setup};
use crate::message::{FetchReply, FetchRequest, JobMessage, OutputLocations};
use crate::node::JobTimer;

impl Attempt {
    /// The state of the fetches, if this is a reduce attempt that still lacks input.
    fn shuffle(&mut self) -> Option<&mut Shuffle> {
        match &mut self.stage {
            AttemptStage::Fetching(shuffle) => Some(shuffle),
            _ => None,
        }
    }
}

impl Worker {
    /// Starts a new attempt's fetches from the locations that are already known.
    pub(super) fn start_fetching<S: Setup>(&mut self, ctx: &mut Ctx<'_, '_, S>, id: AttemptId) {
        if let Some(attempt) = self.attempts.get_mut(&id)
            && attempt.task.job == self.locations.job()
            && let Some(shuffle) = attempt.shuffle()
        {
            shuffle.consider_all_workers(&self.locations, ctx.params.fetch_batch as usize);
        }
        self.continue_fetching(ctx, id);
    }

    /// The coordinator has sent the locations of newly completed map tasks. Section 3.3: that
    /// includes the tasks that ran again after a failure.
    pub(super) fn on_locations<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        update: OutputLocations,
    ) {
        // A new job or a restarted coordinator starts a new list. Fetched outputs remain valid.
        if !self.locations.is_list_of(update.start) {
            self.locations = KnownLocations::empty_list_of(update.start);
            for shuffle in self.attempts.values_mut().filter_map(Attempt::shuffle) {
                shuffle.restart_list();
            }
        }
        let job = update.start.job;
        let Some(workers) = self.locations.extend(update) else { return };

        let mut fetching = Vec::new();
        for (&id, attempt) in &mut self.attempts {
            if attempt.task.job == job
                && let Some(shuffle) = attempt.shuffle()
            {
                for &worker in &workers {
                    shuffle.consider_worker(
                        &self.locations,
                        worker,
                        ctx.params.fetch_batch as usize,
                    );
                }
                fetching.push(id);
            }
        }
        for id in fetching {
            self.continue_fetching(ctx, id);
        }
    }

    /// Sends fetches up to the concurrency limit, and starts reducing once all input has arrived.
    fn continue_fetching<S: Setup>(&mut self, ctx: &mut Ctx<'_, '_, S>, id: AttemptId) {
        let Some(attempt) = self.attempts.get_mut(&id) else { return };
        let task = attempt.task;
        let Some(shuffle) = attempt.shuffle() else { return };

        let was_idle = shuffle.in_flight_count() == 0;
        // The known locations may still be those of the previous job.
        if self.locations.job() == task.job {
            // No more outputs will come, so it is useless to wait for full batches.
            if self.locations.all_maps_completed {
                shuffle.consider_all_workers(&self.locations, 1);
            }
            let now = ctx.monotonic_clock();
            while shuffle.in_flight_count() < ctx.params.fetches.max(1) as usize
                && let Some(WorkerOutputs { worker, maps }) =
                    shuffle.next_fetch(now, &self.locations)
            {
                ctx.send(worker, JobMessage::Fetch(FetchRequest { attempt: id, task, maps }));
            }
        }
        assert!(
            shuffle.in_flight_count() <= ctx.params.fetches.max(1) as usize,
            "{task} must not exceed `fetches`"
        );
        if was_idle && shuffle.in_flight_count() > 0 {
            let timeout = ctx.params.fetch_timeout.duration();
            ctx.set_timer(JobTimer::FetchTimeout(id), timeout);
        }

        // Any map task may have emitted any key, so the reduce function must wait for all of them.
        if shuffle.is_complete() {
            ctx.cancel_timer(JobTimer::FetchTimeout(id));
            self.start_reducing(ctx, id);
        }
    }

    pub(super) fn on_fetched<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        from: NodeId,
        reply: FetchReply,
    ) {
        let size: u64 = reply.partitions.iter().map(Content::len).sum();
        self.transferred.shuffle += size;
        let Some(attempt) = self.attempts.get_mut(&reply.attempt) else { return };
        let job = attempt.task.job;
        let Some(shuffle) = attempt.shuffle() else { return };

        shuffle.on_reply(from, &reply, size >= ctx.params.fetch_size.0);
        for (map, partition) in reply.maps.into_iter().zip(reply.partitions) {
            shuffle.receive(map, partition);
        }
        report_lost(
            ctx,
            self.coordinator,
            job,
            WorkerOutputs { worker: from, maps: reply.missing },
        );
        self.continue_fetching(ctx, reply.attempt);
    }

    /// Retries the fetches that timed out, and reports the outputs that stay unreachable.
    pub(crate) fn on_fetch_timeout<S: Setup>(&mut self, ctx: &mut Ctx<'_, '_, S>, id: AttemptId) {
        let Some(attempt) = self.attempts.get_mut(&id) else { return };
        let job = attempt.task.job;
        let Some(shuffle) = attempt.shuffle() else { return };

        let timeout = ctx.params.fetch_timeout.duration();
        for lost in shuffle.expire_fetches(ctx.monotonic_clock(), timeout) {
            report_lost(ctx, self.coordinator, job, lost);
        }
        if shuffle.in_flight_count() > 0 {
            ctx.set_timer(JobTimer::FetchTimeout(id), timeout);
        }
        self.continue_fetching(ctx, id);
    }
}

/// Asks the coordinator to run map tasks again. Their new locations arrive like any others.
fn report_lost<S: Setup>(
    ctx: &mut Ctx<'_, '_, S>,
    coordinator: NodeId,
    job: u32,
    WorkerOutputs { worker, maps }: WorkerOutputs,
) {
    for number in maps {
        let task = Task { job, kind: TaskKind::Map, number };
        ctx.send(coordinator, JobMessage::FetchFailed { task, worker });
    }
}
