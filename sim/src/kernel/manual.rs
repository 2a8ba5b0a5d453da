//! Lets the caller move single messages and timers, in a run that otherwise follows simulated time.

use std::time::Duration;

use super::trace::MessageFate;
use crate::kernel::Kernel;
use crate::kernel::core::Slot;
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
pub(super) struct ManualControl {
    /// The number of the latest message in each slot.
    numbers: Vec<u64>,
    messages: u64,
    /// The descriptions of the timers that fire only by hand. `None` matches all.
    held: Vec<Option<String>>,
    /// The sequence numbers of the timers that the caller has fired.
    fired: Vec<u64>,
}

impl Kernel {
    /// Enables the other methods of this module. Call it before the first event. It changes no
    /// event.
    pub fn enable_manual_control(&mut self) {
        self.manual = Some(Box::default());
        self.watches_sends = true;
    }

    fn manual(&mut self) -> &mut ManualControl {
        self.manual.as_mut().expect("call `enable_manual_control` first")
    }

    /// Numbers a message that enters the network, as a trace does.
    pub(super) fn number_message(&mut self, slot: u32) {
        let Some(manual) = &mut self.manual else { return };
        manual.messages += 1;
        manual.numbers.resize(manual.numbers.len().max(slot as usize + 1), 0);
        manual.numbers[slot as usize] = manual.messages;
    }

    /// The messages that the caller can drop, delay or deliver, oldest first.
    pub fn pending_messages(&self) -> Vec<PendingMessage> {
        let Some(manual) = &self.manual else { return Vec::new() };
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
    pub fn describe_pending(&self, message: PendingMessage) -> String {
        format!("{} from {} to {}", self.core.kind_name(message.kind), message.from, message.to)
    }

    /// Loses a message.
    pub fn drop_pending(&mut self, message: PendingMessage) {
        self.withdraw(message);
        self.drop_arrival(Slot::Message(message.slot), MessageFate::Lost);
    }

    /// Makes a message arrive now, even on a clogged link.
    pub fn deliver_pending(&mut self, message: PendingMessage) {
        self.withdraw(message);
        self.core.push(self.core.now, Slot::Message(message.slot));
    }

    /// Makes a message arrive later. A clogged message also keeps waiting for its link.
    pub fn delay_pending(&mut self, message: PendingMessage, by: Duration) {
        let slot = Slot::Message(message.slot);
        if let Some(key) = self.core.queue.remove(slot.pack()) {
            self.core.push(key.time().saturating_add(by), slot);
        }
        for clogged in self.core.clogged.values_mut().flatten() {
            if clogged.slot == message.slot {
                clogged.delay_ns = clogged.delay_ns.saturating_add(duration_nanos(by));
            }
        }
    }

    fn withdraw(&mut self, message: PendingMessage) {
        self.core.queue.remove(Slot::Message(message.slot).pack());
        for waiting in self.core.clogged.values_mut() {
            waiting.retain(|clogged| clogged.slot != message.slot);
        }
    }

    /// The index and the description of each timer that a running host has set.
    pub fn pending_timers(&self, id: NodeId) -> Vec<(usize, String)> {
        let host = &self.core.hosts[id.index()];
        let armed = (0..host.timers.len()).filter(|entry| host.is_up && host.timers[*entry].armed);
        armed.map(|entry| (entry, self.nodes.timer_text(id, entry as u32))).collect()
    }

    /// Makes one of [`Kernel::pending_timers`] due now, even if it is held.
    pub fn expire_timer(&mut self, id: NodeId, entry: usize) {
        let timer = &mut self.core.hosts[id.index()].timers[entry];
        timer.at = self.core.now;
        let sequence = timer.sequence;
        self.manual().fired.push(sequence);
        self.queue_timer(id, entry);
    }

    /// Keeps the timers with this description from firing, or all timers. They stay set.
    pub fn hold_timers(&mut self, description: Option<String>) {
        self.manual().held.push(description);
    }

    /// Ends [`Kernel::hold_timers`], so that overdue timers fire. False if none was held.
    pub fn release_timers(&mut self) -> bool {
        if self.manual.as_ref().is_none_or(|manual| manual.held.is_empty()) {
            return false;
        }
        self.manual().held.clear();
        for id in (0..self.core.hosts.len() as u32).map(NodeId::host) {
            for (entry, _) in self.pending_timers(id) {
                let timer = &mut self.core.hosts[id.index()].timers[entry];
                // A timer on a frozen clock is queued when the clock resumes.
                if timer.ticket.is_none() && timer.at != SimTime::MAX {
                    timer.at = timer.at.max(self.core.now);
                    self.queue_timer(id, entry);
                }
            }
        }
        true
    }

    /// Whether a timer that is due must wait for the caller.
    #[cold]
    pub(super) fn is_timer_held(&mut self, id: NodeId, entry: u32) -> bool {
        let sequence = self.core.hosts[id.index()].timers[entry as usize].sequence;
        if self.manual().held.is_empty() || self.manual().fired.contains(&sequence) {
            return false;
        }
        let text = self.nodes.timer_text(id, entry);
        self.manual().held.iter().any(|held| held.as_ref().is_none_or(|held| *held == text))
    }
}
