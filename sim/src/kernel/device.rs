//! Disk timing: the latency of syncs and reads, and sync failures.

use crate::disk::{Disk, DiskError, DiskFault, SyncId, SyncRequest};
use crate::kernel::Kernel;
use crate::kernel::blocking::DiskNotice;
use crate::kernel::erased_nodes::Event;
use crate::kernel::events::{InternalEvent, Slot};
use crate::kernel::host::{Host, PlannedStep, PlannedSync};
use crate::kernel::trace::TraceEvent;
use crate::util::id::{HoldId, NodeId};

impl Kernel {
    /// Schedules a sync if needed. Returns the sync that later outputs must wait for, if any.
    #[inline(never)]
    pub(super) fn begin_gated_sync(&mut self, id: NodeId, request: SyncRequest) -> Option<SyncId> {
        self.start_device(id, request);
        let cold = self.core.hosts[id.index()].cold.as_ref()?;
        // A host that has not yet received an error could acknowledge the lost data.
        if cold.disk_notices.iter().any(|notice| notice.error().is_some()) {
            return Some(SyncId::NEVER);
        }
        let sync = request.sync()?;
        if cold.sync_failed_in_step {
            return Some(SyncId::NEVER);
        }
        // A joined sync may have completed while this step was running.
        (Some(sync) > cold.synced).then_some(sync)
    }

    /// Queues a new sync on the device. Does nothing if the request needs no new sync.
    pub(super) fn start_device(&mut self, id: NodeId, request: SyncRequest) {
        let SyncRequest::Starts(sync) = request else { return };
        let host = &mut self.core.hosts[id.index()];
        host.cold();
        let Host { machine, cold: Some(cold), .. } = host else {
            unreachable!("allocated above");
        };
        let word = machine.streams.device.next();
        let incarnation = machine.incarnation;
        let disk = &cold.disk;
        let mut usual_ns = disk.sync.sample(word);
        // Counting a sync's bytes is expensive, so do it only if throughput is limited.
        if disk.throughput.is_some() {
            let transfer_ns = disk.transfer_ns(machine.disk.sync_bytes(sync));
            usual_ns = usual_ns.saturating_add(transfer_ns);
        }
        if self.schedule.is_some() {
            usual_ns = 0;
        }
        let takes_ns = machine.disk.device_time_ns(usual_ns, 1);
        let done = cold.device_free_at.max(self.core.now).saturating_add_nanos(takes_ns);
        cold.device_free_at = done;
        cold.planned_syncs.push(PlannedSync { id: sync, usual_ns, done });
        self.core.longest_sync = self.core.longest_sync.max(done - self.core.now);
        if self.inspects_steps {
            self.write_begins(id, done);
        }
        self.core.push_internal(done, InternalEvent::SyncDone { host: id, incarnation, sync });
        self.core.trace(Some(id), TraceEvent::SyncStarted { sync: sync.number() }, &"");
    }

    pub(super) fn on_sync_done(&mut self, id: NodeId, sync: SyncId) {
        let host = &mut self.core.hosts[id.index()];
        let applied = host.machine.disk.complete_sync(sync);
        let errors = host.machine.disk.take_sync_errors();
        let returned_errors = host.machine.disk.take_returned_errors();
        let cold = host.cold();
        cold.synced = Some(sync);
        // Syncs complete in order. `remove(0)` is cheap, because the list rarely has two entries.
        while cold.planned_syncs.first().is_some_and(|planned| planned.id <= sync) {
            cold.planned_syncs.remove(0);
        }
        let has_succeeded = errors.is_empty() && returned_errors.is_empty();
        if has_succeeded {
            self.core.trace(Some(id), TraceEvent::Durable { sync: sync.number() }, &"");
        }
        for error in returned_errors {
            self.core.trace(Some(id), TraceEvent::SyncFailed { sync: sync.number() }, &error);
        }
        if !errors.is_empty() {
            self.sync_failed(id, sync, errors);
        }
        self.notify_of_completed_syncs(id);
        if has_succeeded || applied {
            self.nodes.observe(Event::Durable { host: id }, &mut self.core);
        }
        // After a failure, outputs that wait only for an earlier sync may still leave.
        let is_paused = self.core.hosts[id.index()].is_paused();
        if !is_paused {
            self.begin_gated_syncs(id);
        }
        self.unblock_if_synced(id);
        if !is_paused {
            self.continue_stopping(id);
        }
    }

    /// Handles the errors of syncs that hold back outputs.
    #[cold]
    fn sync_failed(&mut self, id: NodeId, sync: SyncId, errors: Vec<(SyncId, DiskError)>) {
        if let Some(first) = errors.iter().map(|(sync, _)| *sync).min() {
            self.drop_unsafe_outputs(id, first);
        }
        let cold = self.core.hosts[id.index()].cold();
        let stopping = cold.is_stopping();
        if let Some(fault_state) = cold.fault_state.as_mut().filter(|_| stopping) {
            fault_state.last_sync_failed |= fault_state.last_sync.is_some_and(|last| last <= sync);
        }
        for (_, error) in errors {
            self.core.trace(Some(id), TraceEvent::SyncFailed { sync: sync.number() }, &error);
            // A stopping process runs no handlers, so the next incarnation gets the error.
            self.queue_disk_notice(id, DiskNotice::Failed(error));
        }
    }

    /// Drops the outputs that could acknowledge the data of a failed sync. These are the outputs
    /// that wait for it or for a later sync, including those of a step that is still running.
    pub(super) fn drop_unsafe_outputs(&mut self, id: NodeId, failed: SyncId) {
        self.drop_outputs(id, failed);
        let cold = self.core.hosts[id.index()].cold();
        cold.sync_failed_in_step = cold.step.is_some();
    }

    /// Queues the errors that the previous process never saw. Linux also keeps the error of a
    /// failed sync until a process has received it.
    pub(super) fn repeat_unseen_disk_errors(&mut self, id: NodeId) {
        let Some(cold) = &mut self.core.hosts[id.index()].cold else { return };
        for notice in std::mem::take(&mut cold.disk_notices) {
            if let Some(error) = notice.error() {
                self.queue_disk_notice(id, DiskNotice::Failed(error.clone()));
            }
        }
    }

    /// Drops the outputs that wait for `sync` or for a later one.
    #[cold]
    pub(super) fn drop_outputs(&mut self, id: NodeId, sync: SyncId) {
        let outbox = &mut self.core.hosts[id.index()].cold().outbox;
        let (gated, kept) = std::mem::take(outbox).into_iter().partition(|(gate, _)| *gate >= sync);
        *outbox = kept;
        for (_, output) in gated {
            self.router().drop_output(output);
        }
    }

    /// Sends the outputs whose sync has completed.
    pub(super) fn begin_gated_syncs(&mut self, id: NodeId) {
        loop {
            let cold = self.core.hosts[id.index()].cold();
            let Some(&(gate, output)) = cold.outbox.front() else {
                return;
            };
            if cold.synced.is_none_or(|synced| gate > synced) {
                return;
            }
            cold.outbox.pop_front();
            self.release_output(output);
            if self.crash_points.triggered.is_some() {
                return self.crash_sender(None);
            }
        }
    }

    /// Applies a disk fault. Returns false if it has no effect.
    pub(super) fn hold_disk(&mut self, id: NodeId, hold: u32, fault: &DiskFault) -> bool {
        let host = self.core.hosts.get_mut(id.index());
        host.is_some_and(|host| host.machine.disk.hold(hold, fault.clone()))
    }

    /// Releases a disk fault. Stalled events resume unless the device is still stuck.
    pub(super) fn release_disk(&mut self, id: NodeId, hold: u32) {
        let host = &mut self.core.hosts[id.index()];
        let hits = host.machine.disk.hits(hold);
        if hits > 0 {
            self.holds.disk_hits.insert(HoldId(hold), hits);
        }
        host.machine.disk.release(hold);
        let stuck = host.machine.disk.is_stuck();
        let Some(cold) = host.cold.as_mut().filter(|_| !stuck) else {
            return;
        };
        for event in std::mem::take(&mut cold.stalled) {
            let slot = self.core.internals.insert(event);
            self.core.push(self.core.now, Slot::InternalEvent(slot));
        }
        self.reschedule_syncs(id);
        self.reschedule_reads(id);
    }

    /// Ends a step earlier if the device has become faster. Otherwise a slow read would outlast its
    /// fault and the heal.
    pub(super) fn reschedule_reads(&mut self, id: NodeId) {
        let host = &mut self.core.hosts[id.index()];
        let Some(step) = host.cold().planned_step else { return };
        let reading_ns = host.machine.disk.device_time_ns(step.usual_ns, step.reads);
        let done = self.core.now.saturating_add(step.busy).saturating_add_nanos(reading_ns);
        if done < step.done {
            // The queue cannot remove the old event, so give that event incarnation 0. The kernel
            // then discards it, because real incarnations begin at 1.
            let discarded = InternalEvent::StepEnd { host: id, incarnation: 0 };
            let end = std::mem::replace(self.core.internals.get_mut(step.slot), discarded);
            let slot = self.core.push_internal(done, end);
            self.core.hosts[id.index()].cold().planned_step =
                Some(PlannedStep { slot, done, ..step });
        }
    }

    /// Reschedules pending syncs, in order, after the device became faster. Their old events stay
    /// in the queue and are ignored.
    pub(super) fn reschedule_syncs(&mut self, id: NodeId) {
        let now = self.core.now;
        let host = &mut self.core.hosts[id.index()];
        let incarnation = host.machine.incarnation;
        let Some(cold) = host.cold.as_mut().filter(|cold| !cold.planned_syncs.is_empty()) else {
            return;
        };
        let mut free_at = now;
        let mut earlier = Vec::new();
        for planned in &mut cold.planned_syncs {
            let takes_ns = host.machine.disk.device_time_ns(planned.usual_ns, 1);
            free_at = free_at.saturating_add_nanos(takes_ns);
            if free_at < planned.done {
                planned.done = free_at;
                earlier.push((free_at, planned.id));
            }
            free_at = planned.done.max(now);
        }
        cold.device_free_at = cold.device_free_at.min(free_at);
        for (at, sync) in earlier {
            self.core.push_internal(at, InternalEvent::SyncDone { host: id, incarnation, sync });
        }
    }

    /// The number of times a disk fault of `host` has taken effect.
    pub fn disk_hits(&self, host: NodeId, hold: HoldId) -> u32 {
        match self.holds.disk_hits.get(&hold) {
            Some(hits) => *hits,
            None => self.disk(host).hits(hold.0),
        }
    }

    /// The disk of `host`.
    pub fn disk(&self, host: NodeId) -> &Disk {
        &self.core.hosts[host.index()].machine.disk
    }
}
