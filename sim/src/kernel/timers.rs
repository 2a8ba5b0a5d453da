//! Sets, queues and fires the timers of nodes.
//!
//! Most timers are reset before they fire. So a timer keeps its queue entry when its deadline moves
//! later, and the kernel queues it again when that entry comes up.

use std::time::Duration;

use crate::kernel::Kernel;
use crate::kernel::events::{InternalEvent, Slot, tag};
use crate::kernel::host::Timer;
use crate::kernel::trace::TraceEvent;
use crate::util::id::NodeId;
use crate::util::queue::Key;
use crate::util::time::SimTime;

impl Kernel {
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

    #[inline(always)]
    pub(super) fn cancel_timer(&mut self, id: NodeId, timer: u32) {
        self.core.hosts[id.index()].timers[timer as usize].armed = false;
        if let Some(tracer) = &mut self.core.tracer {
            tracer.timer_cancelled(id, timer, self.core.now);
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
        self.core.queue.push(Key::pack(timer.at, timer.sequence, raw));
    }

    pub(super) fn on_timer(&mut self, slot: u32, id: NodeId, entry: u32, incarnation: u32) {
        if !self.core.hosts[id.index()].is_in(incarnation) {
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
        if !host.is_ready(now) {
            return self.postpone(id, Slot::InternalEvent(slot));
        }
        self.fire_timer(slot, id, entry);
    }

    /// The timer must be due and its host ready.
    pub(super) fn fire_timer(&mut self, slot: u32, id: NodeId, entry: u32) {
        self.core.internals.remove(slot);
        if self.core.manual.is_some() && self.manual().is_timer_held(id, entry) {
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
        self.step(id, |nodes, core| nodes.timer(id, entry, core));
    }
}
