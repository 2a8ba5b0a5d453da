//! A host goes down: what is lost, and what becomes of all that waited for it.

use std::time::Duration;

use crate::disk::{CrashLoss, CrashModel};
use crate::effects::Effect;
use crate::id::NodeId;
use crate::kernel::Kernel;
use crate::kernel::core::{Internal, Slot};
use crate::kernel::faults::{Fault, tag};
use crate::kernel::host::Cold;
use crate::machine::Reads;
use crate::nodes::Event;
use crate::sim::UNSYNCED_DATA_LOST;
use crate::trace::What;

impl Kernel {
    /// `ctx.crash()`, and a disk error nobody handled: a supervisor restarts the host.
    ///
    /// One that was about to stop has stopped with it: it stays down unless it was to restart.
    pub(super) fn crash_by_itself(&mut self, id: NodeId) {
        self.core.running = None;
        let cold = self.core.hosts[id.index()].cold.as_ref();
        let stopping = cold.and_then(|cold| cold.rare.as_ref()).and_then(|rare| rare.stopping);
        self.crash(id, None);
        if let Some(restarts) = stopping {
            if restarts {
                self.start(id);
            }
            return;
        }
        let at = self.core.now.saturating_add(self.config.restart_after);
        let after = self.core.hosts[id.index()].machine.incarnation;
        self.core.push_internal(at, Internal::Boot { host: id, after });
    }

    /// The host loses its memory, its gated outputs, and of its un-synced writes what the model
    /// says. False if it was down.
    pub(super) fn crash(&mut self, id: NodeId, model: Option<CrashModel>) -> bool {
        self.crash_at(id, model, None, false)
    }

    /// The same; in the middle of a handler call, before the host got to that operation of its
    /// disk, if one is given; and with the loss of the whole disk, if that is `blank`.
    pub(super) fn crash_at(
        &mut self,
        id: NodeId,
        model: Option<CrashModel>,
        operation: Option<u64>,
        blank: bool,
    ) -> bool {
        let model = model.unwrap_or(self.core.crash_model);
        let Some(host) = self.core.hosts.get_mut(id.index()).filter(|host| host.is_up) else {
            return false;
        };
        let streams = &self.core.shared.streams;
        let loss = host.machine.crash_disk(streams, id, model, operation);
        self.take_down(id);
        self.reset_streams_of(id);
        if blank {
            self.blank_disk(id);
        }
        let CrashLoss { operations, bytes } = loss;
        self.core.fold_fault(tag::CRASH | u64::from(id.number()), operations);
        let what = What::Crash { operations_lost: operations, bytes_lost: bytes };
        self.core.trace(Some(id), what, &"");
        if operations > 0 {
            self.core.reach_by_name(UNSYNCED_DATA_LOST);
        }
        self.nodes.observe(Event::Crashed { host: id }, &mut self.core);
        true
    }

    /// The process is gone, with its memory, its timers and all that waited for it. What becomes
    /// of its streams depends on how it ended.
    pub(super) fn take_down(&mut self, id: NodeId) {
        self.core.up -= usize::from(!self.core.hosts[id.index()].is_spare);
        // A process that is gone is held by no pause, nor is its successor.
        for hold in self.holds.find(id, Fault::is_pause) {
            self.holds.remove(hold);
        }
        let host = &mut self.core.hosts[id.index()];
        host.is_up = false;
        host.timers.clear();
        host.machine.reads = Reads::default();
        host.machine.busy = Duration::ZERO;
        host.machine.is_slow = false;
        self.nodes.remove(id);
        if let Some(rare) = host.rare_if_any() {
            rare.stopping = None;
            rare.last_sync = None;
            rare.last_sync_failed = false;
            rare.dues.clear();
            // What was decided for the crashes that wait for their moment is void.
            rare.armed.iter_mut().for_each(|armed| armed.aimed = false);
        }
        let Cold { disk, rare, outbox, inbox, step, .. } = std::mem::take(host.cold());
        *host.cold() = Cold { disk, rare, device_free_at: self.core.now, ..Cold::default() };
        host.settle_ready();
        for (_, slot) in outbox {
            self.drop_message(slot);
        }
        self.drop_effects(step.unwrap_or_default());
        for raw in inbox {
            self.drop_arrival(Slot::unpack(raw), "host_down");
        }
    }

    /// The effects of a step that was cut short: their messages are freed.
    pub(super) fn drop_effects(&mut self, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Send { message, .. } | Effect::Broadcast { message } => {
                    self.nodes.discard(message.payload);
                }
                Effect::Reply { answer } => drop(self.core.client_messages.remove(answer)),
                _ => {}
            }
        }
    }
}
