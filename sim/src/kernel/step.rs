//! The heart of the simulator: takes the next event, runs a handler, and applies its effects.
//!
//! Nothing runs concurrently. All future events wait in one queue, ordered by their time, and the
//! clock jumps from one event to the next. An event for a node causes one *step*:
//!
//! ```text
//!   queue --> event --> handler of the node --> effects --> network, timers, disk
//!     ^                                                              |
//!     +--------------------------- new events -----------------------+
//! ```
//!
//! A handler sends nothing itself. `ctx.send` only appends an *effect* to a list, and the kernel
//! applies the list when the handler has returned. The kernel can therefore hold a reply back until
//! a sync completes, or crash the host between two sends, without any help from the node.
//!
//! A sync that holds outputs back is their *gate*. [`Core`] has the state of the simulated world.
//! [`Kernel`] adds the nodes, so that a handler can borrow its node and the core at once.
//!
//! This file follows one message through a step, from top to bottom. Most functions are inlined
//! into the loop, because they run for every event.

use std::fmt::Debug;

use crate::disk::SyncId;
use crate::kernel::core::Core;
use crate::kernel::erased_nodes::{Event, Nodes};
use crate::kernel::events::Slot;
use crate::kernel::messages::InFlight;
use crate::kernel::trace::TraceEvent;
use crate::kernel::{Kernel, Stop};
use crate::node::effects::RawEffect;
use crate::util::id::{HoldId, NodeId};
use crate::util::limit::Limit;
use crate::util::time::SimTime;

impl Kernel {
    /// Handles events in the order of their times, until there is a reason to stop.
    #[inline(never)]
    pub(super) fn run_loop(&mut self, until: SimTime) -> Stop {
        loop {
            // The caller must see a violation or a wake-up before the next event changes the state.
            if !self.core.pending_stops.is_empty() {
                return self.core.pending_stops.remove(0);
            }

            // Events with equal times keep the order in which they were queued, so a run repeats.
            let Some(next) = self.core.queue.peek() else {
                return Stop::Idle;
            };
            if next.time() > until {
                self.core.advance_to(until);
                return Stop::Until;
            }
            self.core.queue.remove_next(next);
            self.warm_caches();
            self.core.advance_to(next.time());

            let events_before = self.core.events;
            match Slot::unpack(next.slot()) {
                Slot::Message(slot) => self.on_message(slot),
                // Timers, boots, completed syncs and all other events are in `events.rs`.
                Slot::InternalEvent(slot) => self.on_internal(slot),
            }

            // An obsolete entry, such as a cancelled timer, does not count as an event.
            if self.core.events != events_before {
                self.event_over();
            }
        }
    }

    /// A message has crossed the network. `slot` is its place in [`Core::messages`].
    #[inline(always)]
    fn on_message(&mut self, slot: u32) {
        let message = *self.core.messages.get(slot);
        // A receiver that is not a host is a client.
        let Some(host) = self.core.hosts.get(message.to.number() as usize) else {
            return self.deliver_reply(slot);
        };
        if host.is_ready(self.core.now) {
            self.deliver_message(slot, &message);
        } else {
            // A busy or paused host keeps the message in its inbox. A host that is down loses it.
            self.postpone(message.to, Slot::Message(slot));
        }
    }

    /// Passes a message to its node. The host must be ready.
    #[inline(always)]
    pub(super) fn deliver_message(&mut self, slot: u32, message: &InFlight) {
        let InFlight { from, to, payload, .. } = *message;
        if message.is_of_client() {
            return self.deliver_request(slot);
        }
        self.record_delivery(slot, message);
        // This calls `Node::on_message`.
        self.step(to, |nodes, core| nodes.message(to, from, payload, core));
    }

    /// Runs one step of `host`. Every handler of every node runs through this function.
    #[inline(always)]
    pub(super) fn step(&mut self, host: NodeId, handler: impl FnOnce(&mut dyn Nodes, &mut Core)) {
        // From here on, a panic is a failure of this host and not of the simulator.
        self.core.running = Some(host);

        // This call also checks the invariants, and leaves the effects in `core.effects`.
        handler(&mut *self.nodes, &mut self.core);
        if self.core.shared.tracing {
            self.hosted.trace_refused_write(&mut self.core, host);
        }

        if self.is_plain_step(host) {
            self.apply_now(host);
        } else {
            // `slow_steps.rs` lets the step's time pass, and calls `apply` when the effects are
            // due.
            self.slow_step_over(host);
        }
        self.core.running = None;
    }

    /// Whether the step that has just run takes no time, and no fault can cut it short. Most do.
    #[inline(always)]
    fn is_plain_step(&self, host: NodeId) -> bool {
        !self.core.hosts[host.index()].machine.is_slow && !self.inspects_steps
    }

    /// The same as [`Kernel::apply`], with a shortcut: most steps send exactly one message.
    #[inline(always)]
    fn apply_now(&mut self, host: NodeId) {
        if let [RawEffect::Send { to, message }] = self.core.effects[..] {
            // That effect needs no drop.
            std::mem::forget(self.core.effects.pop());
            self.send(host, to, message, None);
        } else if !self.core.effects.is_empty() {
            self.apply(host);
        }
    }

    /// Applies the effects of a step, in the order of the handler's calls.
    #[inline(never)]
    pub(super) fn apply(&mut self, host: NodeId) {
        let mut step = StepProgress::default();
        let mut effects = std::mem::take(&mut self.core.effects);
        for effect in effects.drain(..) {
            self.apply_one(host, effect, &mut step);
        }
        // The next step reuses the list, so a step allocates nothing.
        self.core.effects = effects;
        self.conclude_step(host, step);
    }

    /// Applies one call that the handler has made on its [`Context`](crate::Context).
    #[inline(always)]
    pub(super) fn apply_one(&mut self, host: NodeId, effect: RawEffect, step: &mut StepProgress) {
        match effect {
            // Outputs leave now, unless an earlier sync of this step holds them back. `send`
            // in `messages.rs` queues the arrival, which closes the circle.
            RawEffect::Send { to, message } => self.send(host, to, message, step.gate),
            RawEffect::Broadcast { message } => self.send_copies(host, message, step.gate),
            RawEffect::Reply { answer } => self.send_reply(host, answer, step.gate),
            RawEffect::Network(call) => self.apply_network_call(host, *call, step.gate),

            // A sync holds back all later outputs, so a vote is durable before it is sent. The sync
            // of one file may join an older sync, so keep the later of the two.
            RawEffect::Sync(request) => {
                step.gate = step.gate.max(self.begin_gated_sync(host, request))
            }
            // This sync holds nothing back. The node gets an event when it ends.
            RawEffect::Notify(started) => self.start_notified_sync(host, *started),

            // No other host can see a timer, so it does not wait for a sync.
            RawEffect::SetTimer { timer, digest, after, .. } => {
                self.set_timer(host, timer, digest, after);
            }
            RawEffect::CancelTimer { timer } => self.cancel_timer(host, timer),
            // This timer fires when the host has done some background work.
            RawEffect::Work { timer, digest, time } => self.start_work(host, timer, digest, time),

            // Reports go to the invariants, the trace and the runner. They cross no network.
            // `Deliver` hands an item, such as a committed entry, to the application.
            RawEffect::Deliver { item } => {
                self.core.record_host_activity();
                self.nodes.deliver(host, item, &mut self.core);
            }
            // An embedded protocol, such as the Raft of a store, has answered its node.
            RawEffect::Inner(inner) => {
                self.nodes.observe(Event::Inner { host, inner: &inner }, &mut self.core);
            }
            RawEffect::Accepted { id, position } => self.operators.note_accepted(id, position),
            RawEffect::WorkReported => self.core.record_host_activity(),
            RawEffect::Reached(milestone) => self.core.reach_by_name(milestone),
            RawEffect::Note(text) => self.core.trace(Some(host), TraceEvent::Note, &text),
            RawEffect::Log(line) => self.core.trace_log_line(host, &line),
            RawEffect::Digest(word) => self.core.digest.fold(word),
            RawEffect::Hosted(event) => self.hosted.on_event(&mut self.core, host, *event),

            // The host goes down only after the last effect. A crash overrides a graceful stop.
            RawEffect::Crash => step.end = StepEnd::Crashes,
            // A fault has struck in the middle of the step.
            RawEffect::Cut { hold, operation } => {
                step.end = StepEnd::Interrupted { hold, operation }
            }
            RawEffect::ReadyToStop => {
                if let StepEnd::Completes = step.end {
                    step.end = StepEnd::Stops;
                }
            }

            // These entries only mark a place in the list, for the slow path.
            RawEffect::DiskAt(_) | RawEffect::Bookmark(_) | RawEffect::Nothing => {}
            RawEffect::Block { .. } => {
                unreachable!("the slow path splits a step at a blocking sync")
            }
        }
    }

    /// Ends a step after its last effect.
    #[inline(always)]
    pub(super) fn conclude_step(&mut self, host: NodeId, step: StepProgress) {
        // After a failed sync, the outputs could acknowledge data that the disk has lost.
        if step.gate == Some(SyncId::NEVER) {
            self.drop_outputs(host, SyncId::NEVER);
        }
        match step.end {
            StepEnd::Completes => {}
            StepEnd::Crashes => self.crash_by_itself(host),
            StepEnd::Stops => self.on_ready_to_stop(host),
            StepEnd::Interrupted { hold, operation } => {
                self.trigger_crash(host, hold, Some(operation));
            }
        }
    }

    /// Loads the data of the next events into the processor's cache. No run depends on this.
    #[inline(always)]
    fn warm_caches(&mut self) {
        if self.core.queue.take_refilled() {
            self.prefetch();
        }
    }

    /// Checks the limits and notifies the tracer after an event.
    #[inline]
    fn event_over(&mut self) {
        if self.core.events >= self.core.next_check {
            self.check_limits();
        }
        let core = &mut self.core;
        // Nodes that answer each other without any delay would stop the clock for ever.
        if core.events - core.instant_since >= core.limits.events_per_instant {
            core.pending_stops.push(Stop::Limit(Limit::EventsPerInstant));
        }
        if let Some(tracer) = &mut core.tracer {
            tracer.event_over(core.events, core.digest.value());
            tracer.inspect(&|host| self.nodes.node(host));
        }
    }
}

/// The state that the earlier effects of a step leave for its later ones.
#[derive(Default)]
pub(super) struct StepProgress {
    /// The sync that must complete before further outputs leave the host.
    pub(super) gate: Option<SyncId>,
    end: StepEnd,
}

/// How a step ends for its host.
#[derive(Clone, Copy, Debug, Default)]
enum StepEnd {
    /// The host keeps running.
    #[default]
    Completes,
    /// The handler called `ctx.crash()` or `ctx.reboot()`.
    Crashes,
    /// The handler called `ctx.ready_to_stop()`.
    Stops,
    /// A fault crashes the host before disk operation `operation`.
    Interrupted { hold: HoldId, operation: u64 },
}
