//! Lets the caller move single messages and timers, in a run that otherwise follows simulated time.

use std::time::Duration;

use crate::kernel::Kernel;
use crate::kernel::core::Core;
use crate::kernel::erased_nodes::Nodes;
use crate::kernel::events::Slot;
use crate::kernel::trace::MessageFate;
use crate::util::id::NodeId;
use crate::util::time::{SimTime, duration_nanos};

/// A datagram that is on its way, or waits on a clogged link. It is valid until the next event.
#[derive(Clone, Copy, Debug)]
pub struct PendingMessage {
    /// Its number in a complete trace, from 1.
    pub number: u64,
    /// The sender.
    pub from: NodeId,
    /// The receiver.
    pub to: NodeId,
    /// An index into [`Kernel::kinds`], or one of the two kinds of client messages.
    pub kind: u16,
    slot: u32,
}

#[derive(Debug, Default)]
pub(crate) struct ManualState {
    /// The number of the latest message in each slot.
    numbers: Vec<u64>,
    messages: u64,
    /// The descriptions of the timers that fire only by hand. `None` matches all.
    held: Vec<Option<String>>,
    /// The sequence numbers of the timers that the caller has fired.
    fired: Vec<u64>,
}

impl ManualState {
    /// Numbers a message that enters the network, as a trace does.
    pub(super) fn number_message(&mut self, slot: u32) {
        self.messages += 1;
        self.numbers.resize(self.numbers.len().max(slot as usize + 1), 0);
        self.numbers[slot as usize] = self.messages;
    }
}

/// The messages and timers that a [`ManualDriver`] can move.
#[derive(Clone, Copy)]
pub struct ManualView<'a> {
    pub(crate) core: &'a Core,
    pub(crate) nodes: &'a dyn Nodes,
}

impl ManualView<'_> {
    /// The messages that the caller can drop, delay or deliver, oldest first.
    pub fn pending_messages(self) -> Vec<PendingMessage> {
        let Some(manual) = &self.core.manual else { return Vec::new() };
        let queued = self.core.queue.keys().filter_map(|key| match Slot::unpack(key.slot()) {
            Slot::Message(slot) => Some(slot),
            Slot::InternalEvent(_) => None,
        });
        let clogged = self.core.clogged.values().flatten().map(|message| message.slot);
        let mut pending = Vec::new();
        for slot in queued.chain(clogged) {
            let message = self.core.messages.get(slot);
            if message.on_network {
                let (number, (from, to)) = (manual.numbers[slot as usize], message.link());
                pending.push(PendingMessage { number, from, to, kind: message.kind, slot });
            }
        }
        pending.sort_by_key(|message| message.number);
        pending
    }

    /// A text such as `vote from n1 to n2`.
    pub fn describe_pending(self, message: PendingMessage) -> String {
        format!("{} from {} to {}", self.core.kind_name(message.kind), message.from, message.to)
    }

    /// The index and the description of each timer that a running host has set.
    pub fn pending_timers(self, id: NodeId) -> Vec<(usize, String)> {
        let host = &self.core.hosts[id.index()];
        let armed = (0..host.timers.len()).filter(|entry| host.is_up && host.timers[*entry].armed);
        armed.map(|entry| (entry, self.nodes.timer_text(id, entry as u32))).collect()
    }

    /// The descriptions of the timers that are held. `None` stands for all timers.
    pub fn held_timers(&self) -> &[Option<String>] {
        self.core.manual.as_ref().map_or(&[], |manual| &manual.held)
    }

    /// Whether a timer that is due must wait for the caller.
    #[cold]
    pub(super) fn is_timer_held(self, id: NodeId, entry: u32) -> bool {
        let Some(manual) = &self.core.manual else { return false };
        let sequence = self.core.hosts[id.index()].timers[entry as usize].sequence;
        if manual.held.is_empty() || manual.fired.contains(&sequence) {
            return false;
        }
        let text = self.nodes.timer_text(id, entry);
        manual.held.iter().any(|held| held.as_ref().is_none_or(|held| *held == text))
    }
}

/// Moves single messages and timers, in a run that otherwise follows simulated time.
pub struct ManualDriver<'a> {
    pub(crate) kernel: &'a mut Kernel,
}

impl ManualDriver<'_> {
    /// Enables the other methods. Call it before the first event. It changes no
    /// event.
    pub fn enable(&mut self) {
        self.kernel.core.manual = Some(Box::default());
        self.kernel.watches_sends = true;
    }

    fn state(&mut self) -> &mut ManualState {
        self.kernel.core.manual.as_mut().expect("call `enable` first")
    }

    /// Loses a message.
    pub fn drop_pending(&mut self, message: PendingMessage) {
        self.withdraw(message);
        self.kernel.router().drop_arrival(Slot::Message(message.slot), MessageFate::Lost);
    }

    /// Makes a message arrive now, even on a clogged link.
    pub fn deliver_pending(&mut self, message: PendingMessage) {
        self.withdraw(message);
        self.kernel.core.push(self.kernel.core.now, Slot::Message(message.slot));
    }

    /// Makes a message arrive later. A clogged message also keeps waiting for its link.
    pub fn delay_pending(&mut self, message: PendingMessage, by: Duration) {
        let slot = Slot::Message(message.slot);
        if let Some(key) = self.kernel.core.queue.remove(slot.pack()) {
            self.kernel.core.push(key.time().saturating_add(by), slot);
        }
        for clogged in self.kernel.core.clogged.values_mut().flatten() {
            if clogged.slot == message.slot {
                clogged.delay_ns = clogged.delay_ns.saturating_add(duration_nanos(by));
            }
        }
    }

    fn withdraw(&mut self, message: PendingMessage) {
        self.kernel.core.queue.remove(Slot::Message(message.slot).pack());
        for waiting in self.kernel.core.clogged.values_mut() {
            waiting.retain(|clogged| clogged.slot != message.slot);
        }
    }

    /// Makes one of [`ManualView::pending_timers`] due now, even if it is held.
    pub fn expire_timer(&mut self, id: NodeId, entry: usize) {
        let timer = &mut self.kernel.core.hosts[id.index()].timers[entry];
        timer.at = self.kernel.core.now;
        let sequence = timer.sequence;
        self.state().fired.push(sequence);
        self.kernel.queue_timer(id, entry);
    }

    /// Keeps the timers with this description from firing, or all timers. They stay set.
    pub fn hold_timers(&mut self, description: Option<String>) {
        self.state().held.push(description);
    }

    /// Ends [`Self::hold_timers`], so that overdue timers fire. False if none was held.
    pub fn release_timers(&mut self) -> bool {
        if self.kernel.core.manual.as_ref().is_none_or(|manual| manual.held.is_empty()) {
            return false;
        }
        self.state().held.clear();
        for id in (0..self.kernel.core.hosts.len() as u32).map(NodeId::host) {
            for (entry, _) in self.kernel.manual().pending_timers(id) {
                let timer = &mut self.kernel.core.hosts[id.index()].timers[entry];
                // A timer on a frozen clock is queued when the clock resumes.
                if timer.ticket.is_none() && timer.at != SimTime::MAX {
                    timer.at = timer.at.max(self.kernel.core.now);
                    self.kernel.queue_timer(id, entry);
                }
            }
        }
        true
    }
}
