//! Steps: calls a handler and applies its effects.

use std::time::Duration;

use super::trace::MessageFate;
use crate::check::invariant::Watch;
use crate::check::observer::ObserverEvent;
use crate::disk::SyncId;
use crate::kernel::Kernel;
use crate::kernel::core::{Core, InternalEvent, Slot};
use crate::kernel::crash_points::StepEnd;
use crate::kernel::erased_nodes::{Event, Nodes};
use crate::kernel::host::Timer;
use crate::kernel::messages::InFlight;
use crate::kernel::sim::RESTARTED;
use crate::kernel::trace::TraceEvent;
use crate::node::effects::RawEffect;
use crate::util::id::NodeId;
use crate::util::time::SimTime;

/// Digest tags for events. The low bits hold the host number.
pub(super) mod tag {
    pub(super) const TIMER: u64 = 1 << 56;
    pub(super) const BOOT: u64 = 2 << 56;
    pub(in crate::kernel) const SYNC: u64 = 3 << 56;
    pub(super) const STEP_END: u64 = 4 << 56;
    pub(super) const INJECTOR: u64 = 5 << 56;
    pub(super) const DISK: u64 = 6 << 56;
    pub(in crate::kernel) const DISK_ERROR: u64 = 7 << 56;
    pub(super) const MID_WRITE_CRASH: u64 = 8 << 56;
    pub(in crate::kernel) const PEER_WAKE: u64 = 10 << 56;
}

impl Kernel {
    /// Runs a handler of `host` and applies its effects.
    #[inline(always)]
    pub(super) fn handle(&mut self, host: NodeId, call: impl FnOnce(&mut dyn Nodes, &mut Core)) {
        self.core.running = Some(host);
        call(&mut *self.nodes, &mut self.core);
        self.step_over(host);
        self.core.running = None;
    }

    #[inline(always)]
    pub(super) fn on_message(&mut self, slot: u32) {
        let message = *self.core.messages.get(slot);
        let to = message.to;
        let Some(host) = self.core.hosts.get(to.number() as usize) else {
            return self.deliver_reply(slot);
        };
        if host.ready_at > self.core.now || host.has_inbox() {
            self.postpone(to, Slot::Message(slot));
        } else {
            self.deliver_message(slot, &message);
        }
    }

    #[inline(always)]
    pub(super) fn deliver_message(&mut self, slot: u32, message: &InFlight) {
        let InFlight { from, to, payload, .. } = *message;
        if message.is_of_client() {
            return self.deliver_request(slot);
        }
        self.record_delivery(slot, message);
        self.handle(to, |nodes, core| nodes.message(to, from, payload, core));
    }

    /// Counts a message that is about to be handled, and frees its slot.
    #[inline(always)]
    pub(super) fn record_delivery(&mut self, slot: u32, message: &InFlight) {
        let InFlight { from, to, digest, payload, .. } = *message;
        if self.core.tracer.is_some() {
            self.trace_handled(slot);
        }
        if self.core.observed.contains(Watch::RECEIVED) {
            self.nodes.observe_received(from, to, payload, &mut self.core);
        }
        self.core.messages.remove(slot);
        let link = u64::from(from.number()) << 32 | u64::from(to.number());
        self.core.event(link, digest);
        if from != to {
            self.core.counts.delivered += 1;
        }
    }

    #[cold]
    #[inline(never)]
    pub(super) fn trace_handled(&mut self, slot: u32) {
        let InFlight { from, to, kind, .. } = *self.core.messages.get(slot);
        let kind = self.core.kind_name(kind);
        // The kernel has not counted this event yet, but the trace entry needs its number.
        self.core.events += 1;
        let (message_id, operation) = (self.core.message_id(slot), self.core.operation_of(slot));
        let what = TraceEvent::Handled { from, kind: &kind, message_id, operation };
        self.trace_message(to, what, slot);
        self.core.events -= 1;
    }

    pub(super) fn on_internal(&mut self, slot: u32) {
        match *self.core.internals.get(slot) {
            InternalEvent::Timer { host, entry, incarnation } => {
                return self.on_timer(slot, host, entry, incarnation);
            }
            InternalEvent::Wake { host, incarnation }
                if self.is_current_incarnation(host, incarnation) =>
            {
                self.core.hosts[host.index()].cold().waking = false;
                self.drain_inbox(host);
            }
            InternalEvent::StepEnd { host, incarnation }
                if self.is_current_incarnation(host, incarnation) =>
            {
                self.core.event(tag::STEP_END | u64::from(host.number()), 0);
                self.on_step_end(host);
            }
            InternalEvent::SyncDone { host, incarnation, sync }
                if self.is_current_incarnation(host, incarnation) =>
            {
                if !self.is_synced(host, sync) && !self.stall(host, *self.core.internals.get(slot))
                {
                    self.core.event(tag::SYNC | u64::from(host.number()), 0);
                    self.on_sync_done(host, sync);
                }
            }
            InternalEvent::DiskNotice { host, incarnation }
                if self.is_current_incarnation(host, incarnation) =>
            {
                let it = &self.core.hosts[host.index()];
                if it.ready_at > self.core.now || it.has_inbox() {
                    return self.postpone(host, Slot::InternalEvent(slot));
                }
                self.deliver_disk_notice(host);
            }
            InternalEvent::MidWriteCrash { host, incarnation, hold }
                if self.is_current_incarnation(host, incarnation) =>
            {
                self.core.event(tag::MID_WRITE_CRASH | u64::from(host.number()), u64::from(hold.0));
                self.trigger_crash(host, hold, None);
            }
            // Events for a previous incarnation are discarded and not counted.
            InternalEvent::Wake { .. }
            | InternalEvent::StepEnd { .. }
            | InternalEvent::SyncDone { .. }
            | InternalEvent::MidWriteCrash { .. }
            | InternalEvent::DiskNotice { .. } => {}
            InternalEvent::Transmitted { from, to, turn } => self.on_transmitted(from, to, turn),
            InternalEvent::SegmentArrival { end, turn } => self.on_segment_arrival(end, turn),
            InternalEvent::Retransmit { end, turn } => self.on_retransmit(end, turn),
            InternalEvent::DeadLink { end, turn } => self.on_dead_link(end, turn),
            InternalEvent::WindowUpdate { end, bytes } => self.on_window_update(end, bytes),
            InternalEvent::Readable { end } => return self.on_readable(slot, end),
            InternalEvent::WokenByPeer { host, incarnation } => {
                return self.on_peer_wake(slot, host, incarnation);
            }
            InternalEvent::Boot { host, after } => {
                let state = &self.core.hosts[host.index()];
                let is_due = !state.is_up && state.machine.incarnation == after;
                // The machine may have lost power while its supervisor waited.
                if is_due && !self.is_held_down(host) {
                    if after == 0 { self.boot_first(host) } else { self.boot(host) }
                }
            }
            InternalEvent::ClientWake { client, wake } => self.on_client_wake(client, wake),
            InternalEvent::ClientArrival { client } => self.on_client_arrival(client),
            InternalEvent::ClientRetry { client, op, attempt } => {
                self.on_client_retry(client, op, attempt);
            }
            InternalEvent::ClientTimeout { client, op } => self.on_client_timeout(client, op),
            InternalEvent::FaultInjector { tag } => {
                self.core.event(tag::INJECTOR, tag);
                self.core.pending_stops.push(crate::kernel::Stop::Wake(tag));
            }
        }
        self.core.internals.remove(slot);
    }

    /// Whether the host is up and still in this incarnation.
    #[inline]
    pub(super) fn is_current_incarnation(&self, host: NodeId, incarnation: u32) -> bool {
        let host = &self.core.hosts[host.index()];
        host.is_up && host.machine.incarnation == incarnation
    }

    /// Starts a new incarnation with fresh memory and the existing disk.
    pub(super) fn boot(&mut self, id: NodeId) {
        let address = self.renew_address_if_due(id);
        let host = &mut self.core.hosts[id.index()];
        host.has_power = true;
        host.machine.incarnation += 1;
        let incarnation = host.machine.incarnation;
        self.core.event(tag::BOOT | u64::from(id.number()), u64::from(incarnation));
        self.core.trace(Some(id), TraceEvent::Boot { incarnation }, &"");
        if let Some(address) = address {
            self.core.trace(
                Some(id),
                TraceEvent::Note,
                &format_args!("has the new address {address}"),
            );
        }
        self.repeat_unseen_disk_errors(id);
        self.handle(id, |nodes, core| {
            nodes.boot(id, core);
            core.show(&ObserverEvent::Booted { host: id });
            if incarnation > 1 {
                core.reach_by_name(RESTARTED);
                core.note_step_milestone(RESTARTED);
            }
            nodes.booted(id, core);
        });
    }

    /// Applies a handler's effects, either now or after its busy time.
    #[inline(always)]
    fn step_over(&mut self, id: NodeId) {
        if self.core.hosts[id.index()].machine.is_slow || self.always_slow {
            self.slow_step_over(id);
        } else if let [RawEffect::Send { to, message }] = self.core.effects[..] {
            // Fast path: most steps send one message. `RawEffect::Send` needs no drop.
            std::mem::forget(self.core.effects.pop());
            self.send(id, to, message, None);
        } else if !self.core.effects.is_empty() {
            self.apply(id);
        }
    }

    /// The slow path, for steps that access the disk, take time or may trigger a fault.
    #[inline(never)]
    fn slow_step_over(&mut self, id: NodeId) {
        let machine = &mut self.core.hosts[id.index()].machine;
        machine.is_slow = false;
        if machine.disk.fingerprint() != machine.disk_folded {
            machine.disk_folded = machine.disk.fingerprint();
            self.core.digest.fold2(tag::DISK | u64::from(id.number()), machine.disk_folded);
        }
        if machine.assertion_reports().is_some_and(|reports| !reports.new.is_empty()) {
            self.take_assertions(id);
        }
        if self.always_slow {
            self.apply_step_faults(id);
        }
        let must_wait = self.show_step(id);
        let machine = &mut self.core.hosts[id.index()].machine;
        if self.schedule.is_some() {
            (machine.busy, machine.reads) = Default::default();
        }
        if must_wait || machine.busy != Duration::ZERO || machine.reads.count != 0 {
            self.prolong_step(id, must_wait);
        } else {
            self.apply_until_blocked(id);
        }
    }

    pub(super) fn on_step_end(&mut self, id: NodeId) {
        let cold = self.core.hosts[id.index()].cold();
        if cold.pauses > 0 {
            cold.step_over = true;
            return;
        }
        self.finish_step(id);
    }

    /// Applies the deferred effects of a step that took time, then resumes the inbox.
    pub(super) fn finish_step(&mut self, id: NodeId) {
        let cold = self.core.hosts[id.index()].cold();
        cold.step_over = false;
        let Some(list) = cold.step.take() else {
            return;
        };
        self.core.effects = list;
        self.core.hosts[id.index()].update_ready();
        self.core.running = Some(id);
        self.apply_until_blocked(id);
        self.core.running = None;
        let cold = self.core.hosts[id.index()].cold();
        // A blocking sync may keep the step running.
        cold.sync_failed_in_step &= cold.step.is_some();
        self.wake_if_waiting(id);
        self.continue_stopping(id);
    }

    /// Applies the effects of a step in program order.
    #[inline(never)]
    pub(super) fn apply(&mut self, id: NodeId) {
        if self.always_slow && (self.core.network.has_streams() || self.awaits_send(id)) {
            return self.apply_each_send(id);
        }
        let mut list = std::mem::take(&mut self.core.effects);
        let mut gate = None;
        let mut end = StepEnd::Completes;
        for effect in list.drain(..) {
            self.apply_one(id, effect, &mut gate, &mut end);
        }
        // Keeps the allocation; nothing can have been appended meanwhile.
        self.core.effects = list;
        self.conclude_step(id, gate, end);
    }

    /// Ends a step after its effects are applied. The step's last outputs wait for the sync `gate`.
    #[inline(always)]
    pub(super) fn conclude_step(&mut self, id: NodeId, gate: Option<SyncId>, end: StepEnd) {
        if gate == Some(SyncId::NEVER) {
            self.drop_outputs(id, SyncId::NEVER);
        }
        self.end_step(id, end);
    }

    #[inline(always)]
    pub(super) fn apply_one(
        &mut self,
        id: NodeId,
        effect: RawEffect,
        gate: &mut Option<SyncId>,
        end: &mut StepEnd,
    ) {
        match effect {
            RawEffect::Send { to, message } => self.send(id, to, message, *gate),
            RawEffect::Broadcast { message } => self.send_copies(id, message, *gate),
            RawEffect::Network(call) => self.apply_network_call(id, *call, *gate),
            RawEffect::SetTimer { timer, digest, after, .. } => {
                self.set_timer(id, timer, digest, after)
            }
            RawEffect::CancelTimer { timer } => {
                self.core.hosts[id.index()].timers[timer as usize].armed = false;
                if let Some(tracer) = &mut self.core.tracer {
                    tracer.timer_cancelled(id, timer, self.core.now);
                }
            }
            RawEffect::Work { timer, digest, time } => self.start_work(id, timer, digest, time),
            RawEffect::Reply { answer } => self.send_reply(id, answer, *gate),
            RawEffect::Accepted { id: op, position } => self.accepted(op, position),
            RawEffect::Deliver { item } => {
                if !self.core.has_begun_final_operations {
                    self.core.record_activity();
                }
                self.nodes.deliver(id, item, &mut self.core);
            }
            RawEffect::Inner(inner) => {
                let event = Event::Inner { host: id, inner: &inner };
                self.nodes.observe(event, &mut self.core);
            }
            // A file or directory sync may join an older sync, so keep the later of the two.
            RawEffect::Sync(request) => *gate = (*gate).max(self.gate(id, request)),
            RawEffect::Block { .. } => unreachable!("`apply_until_blocked` splits the step here"),
            RawEffect::Notify(started) => self.start_notified_sync(id, *started),
            RawEffect::Log(line) => self.core.trace_log_line(id, &line),
            RawEffect::Digest(word) => self.core.digest.fold(word),
            RawEffect::Reached(name) => self.core.reach_by_name(name),
            RawEffect::Note(text) => self.core.trace(Some(id), TraceEvent::Note, &text),
            RawEffect::Hosted(event) => self.on_hosted_event(id, *event),
            RawEffect::Crash => *end = StepEnd::Crashes,
            RawEffect::ReadyToStop => {
                if matches!(end, StepEnd::Completes) {
                    *end = StepEnd::Stops;
                }
            }
            RawEffect::DiskAt(_) | RawEffect::Bookmark(_) | RawEffect::Nothing => {}
            RawEffect::Cut { hold, operation } => *end = StepEnd::Interrupted { hold, operation },
        }
    }

    #[inline(always)]
    pub(super) fn end_step(&mut self, id: NodeId, end: StepEnd) {
        match end {
            StepEnd::Completes => {}
            StepEnd::Crashes => self.crash_by_itself(id),
            StepEnd::Stops => self.on_ready_to_stop(id),
            StepEnd::Interrupted { hold, operation } => {
                self.trigger_crash(id, hold, Some(operation))
            }
        }
    }

    #[inline(never)]
    pub(super) fn set_timer(&mut self, id: NodeId, timer: u32, digest: u64, after: Duration) {
        let host = &mut self.core.hosts[id.index()];
        let now = self.core.now;
        let at = now.saturating_add(host.machine.clocks.real_span(after));
        self.core.digest.fold2(digest ^ u64::from(id.number()), at.nanos());
        let stopped = at == SimTime::MAX && host.machine.clocks.are_frozen();
        self.core.sequence += 1;
        let set = Timer {
            armed: true,
            is_work: false,
            at,
            sequence: self.core.sequence,
            ticket: None,
            queued_at: at,
            digest,
        };
        let entry = timer as usize;
        match host.timers.get_mut(entry) {
            Some(old) => {
                // Reuse the old queue entry only if it is due after now and before the new
                // deadline. The kernel requeues such an entry when it fires. An entry due exactly
                // at the deadline would keep its old sequence number. An entry that is already due
                // may be in the inbox, where it would overtake earlier events.
                let usable = now < old.queued_at && old.queued_at < at;
                let (ticket, queued_at) = (old.ticket.filter(|_| usable), old.queued_at);
                *old = Timer { ticket, queued_at, ..set };
            }
            None => host.timers.push(set),
        }
        if self.core.tracer.is_some() {
            self.trace_timer(id, timer, TraceEvent::TimerSet { timer, at });
        }
        if stopped {
            self.note_stopped_timer(id, entry, after);
        } else if self.core.hosts[id.index()].timers[entry].ticket.is_none()
            && self.schedule.is_none()
        {
            self.queue_timer(id, entry);
        }
    }

    #[cold]
    #[inline(never)]
    fn trace_timer(&mut self, id: NodeId, timer: u32, what: TraceEvent<'_>) {
        let text = self.nodes.timer_text(id, timer);
        self.core.trace(Some(id), what, &text);
    }

    /// Queues a timer with the sequence number it got when it was set.
    pub(super) fn queue_timer(&mut self, id: NodeId, entry: usize) {
        let host = &mut self.core.hosts[id.index()];
        let incarnation = host.machine.incarnation;
        let timer = &mut host.timers[entry];
        let internal = InternalEvent::Timer { host: id, entry: entry as u32, incarnation };
        let slot = self.core.internals.insert(internal);
        timer.ticket = Some(slot);
        timer.queued_at = timer.at;
        let raw = Slot::InternalEvent(slot).pack();
        self.core.queue.push(crate::util::queue::Key::pack(timer.at, timer.sequence, raw));
    }

    fn on_timer(&mut self, slot: u32, id: NodeId, entry: u32, incarnation: u32) {
        if !self.is_current_incarnation(id, incarnation) {
            self.core.internals.remove(slot);
            return;
        }
        let now = self.core.now;
        let host = &mut self.core.hosts[id.index()];
        let timer = &mut host.timers[entry as usize];
        if timer.ticket != Some(slot) || !timer.armed || timer.at > now {
            self.core.internals.remove(slot);
            let current = timer.ticket == Some(slot);
            if current {
                timer.ticket = None;
                // A timer on a frozen clock is queued when the clock resumes.
                if timer.armed && timer.at != SimTime::MAX {
                    self.queue_timer(id, entry as usize);
                }
            }
            return;
        }
        if host.ready_at > now || host.has_inbox() {
            return self.postpone(id, Slot::InternalEvent(slot));
        }
        self.fire_timer(slot, id, entry);
    }

    /// The timer must be due and its host ready.
    fn fire_timer(&mut self, slot: u32, id: NodeId, entry: u32) {
        self.core.internals.remove(slot);
        if self.manual.is_some() && self.is_timer_held(id, entry) {
            self.core.hosts[id.index()].timers[entry as usize].ticket = None;
            return;
        }
        let timer = &mut self.core.hosts[id.index()].timers[entry as usize];
        timer.armed = false;
        timer.ticket = None;
        let digest = timer.digest;
        self.core.event(tag::TIMER | u64::from(id.number()), digest);
        if self.core.tracer.is_some() {
            self.trace_timer(id, entry, TraceEvent::TimerFired { timer: entry });
        }
        self.handle(id, |nodes, core| nodes.timer(id, entry, core));
    }

    /// Appends an event to the inbox of a host that is not ready. Drops the event if the host is
    /// down or the inbox is full.
    #[cold]
    pub(super) fn postpone(&mut self, id: NodeId, slot: Slot) {
        if !self.core.hosts[id.index()].is_up {
            return self.drop_for_down_host(id, slot);
        }
        let limit = self.config.inbox;
        let arrived = self.came_by_network(slot);
        let cold = self.core.hosts[id.index()].cold();
        if arrived && cold.inbox_messages >= limit {
            return self.drop_arrival(slot, MessageFate::QueueDropped);
        }
        cold.inbox_messages += usize::from(arrived);
        cold.inbox.push_back(slot.pack());
        self.wake_if_waiting(id);
    }

    /// Whether the event counts towards the inbox limit. Loopback and operator messages bypass the
    /// network and are exempt.
    fn came_by_network(&self, slot: Slot) -> bool {
        match slot {
            Slot::Message(slot) => self.core.messages.get(slot).on_network,
            // The messages of connections wait in their receive queues, which never drop them.
            Slot::InternalEvent(_) => false,
        }
    }

    /// Schedules a wake-up if the inbox is not empty.
    pub(super) fn wake_if_waiting(&mut self, id: NodeId) {
        let now = self.core.now;
        let host = &mut self.core.hosts[id.index()];
        let (ready_at, incarnation) = (host.ready_at, host.machine.incarnation);
        let cold = host.cold();
        // A paused, busy or stopping host is woken when that state ends.
        if cold.inbox.is_empty() || cold.waking || cold.is_held() {
            return;
        }
        cold.waking = true;
        self.core.push_internal(ready_at.max(now), InternalEvent::Wake { host: id, incarnation });
    }

    /// Handles the first event in the inbox and schedules the next.
    fn drain_inbox(&mut self, id: NodeId) {
        let now = self.core.now;
        let host = &mut self.core.hosts[id.index()];
        if host.ready_at > now {
            return;
        }
        let cold = host.cold();
        let Some(raw) = cold.inbox.pop_front() else {
            return;
        };
        let slot = Slot::unpack(raw);
        if self.came_by_network(slot) {
            self.core.hosts[id.index()].cold().inbox_messages -= 1;
        }
        match slot {
            Slot::Message(slot) => {
                let message = *self.core.messages.get(slot);
                self.deliver_message(slot, &message);
            }
            Slot::InternalEvent(slot) => self.handle_waiting_internal(slot),
        }
        self.wake_if_waiting(id);
    }

    /// Handles a timer, disk notice or connection from the inbox. A timer may have been cancelled
    /// or reset while it waited.
    fn handle_waiting_internal(&mut self, slot: u32) {
        let (host, entry) = match *self.core.internals.get(slot) {
            InternalEvent::Timer { host, entry, .. } => (host, entry),
            InternalEvent::DiskNotice { host, .. } => {
                self.core.internals.remove(slot);
                return self.deliver_disk_notice(host);
            }
            InternalEvent::Readable { end } => return self.read_next(slot, end),
            InternalEvent::WokenByPeer { host, .. } => return self.deliver_peer_wake(slot, host),
            other => unreachable!("{other:?} cannot be in an inbox"),
        };
        let timer = &self.core.hosts[host.index()].timers[entry as usize];
        // If the node has set the timer again, `ticket` no longer names this slot.
        if timer.ticket == Some(slot) && timer.armed {
            return self.fire_timer(slot, host, entry);
        }
        self.core.internals.remove(slot);
        let timer = &mut self.core.hosts[host.index()].timers[entry as usize];
        if timer.ticket == Some(slot) {
            timer.ticket = None;
        }
    }
}
