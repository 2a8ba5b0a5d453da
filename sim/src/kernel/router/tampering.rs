//! Corrupted and misdirected messages. Kept out of the fast path of other messages.

use crate::kernel::events::Slot;
use crate::kernel::messages::InFlight;
use crate::kernel::router::{Router, copy_delivery};
use crate::kernel::trace::{MessageFate, TraceEvent};
use crate::network::{Delivery, Route, Tampering, copy_word, flip_bits, other_host};
use crate::util::id::NodeId;

impl Router<'_> {
    /// Sends a message whose original or duplicate is corrupted or misdirected.
    #[cold]
    #[inline(never)]
    pub(in crate::kernel) fn send_tampered(&mut self, slot: u32, route: Route) {
        let word = self.core.messages.get(slot).word;
        // Copy the message before it is corrupted.
        if let Some(at) = route.copy {
            let copy = self.make_copy(slot);
            let fate = copy_delivery(route.fate, at, self.core.now);
            self.tamper(copy, fate, route.copy_tampering, copy_word(word));
        }
        self.tamper(slot, route.fate, route.tampering, word);
    }

    fn tamper(&mut self, slot: u32, mut fate: Delivery, tampering: Tampering, word: u64) {
        let meant = self.core.messages.get(slot).link();
        let mut link = meant;
        if tampering.misdirected {
            let was_cut = fate == Delivery::Cut;
            (link, fate) = self.misdirect(slot, fate, word);
            if fate == Delivery::Cut && !was_cut {
                return self.drop_arrival(Slot::Message(slot), MessageFate::Cut);
            }
        }
        if let Delivery::Arrives(_) | Delivery::Clogged(_) | Delivery::Queued(_) = fate {
            let astray = self.core.messages.get(slot).to != meant.1;
            let refused = astray && self.core.network.checks_addressee;
            if (tampering.corrupted && !self.corrupt(slot, word)) || refused {
                let size = self.core.messages.get(slot).size;
                self.occupy_link(meant.0, meant.1, size);
                return self.drop_arrival(Slot::Message(slot), MessageFate::Undecodable);
            }
        }
        self.depart(slot, link, fate);
    }

    /// Redirects the message to another host. Cuts and clogs apply on both the intended and the new
    /// link. Returns a link and the message's outcome. A clogged message waits on that link.
    fn misdirect(&mut self, slot: u32, fate: Delivery, word: u64) -> ((NodeId, NodeId), Delivery) {
        let InFlight { from, to: meant, kind, .. } = *self.core.messages.get(slot);
        let Some(to) = other_host(&self.core.shared.members, from, meant, word) else {
            return ((from, meant), fate);
        };
        let rerouted = self.core.network.reroute((from, to), kind, fate, self.core.now);
        if rerouted == Delivery::Cut {
            return ((from, meant), Delivery::Cut);
        }
        self.core.messages.get_mut(slot).to = to;
        self.core.counts.misdirected += 1;
        let what = TraceEvent::Misdirected { message_id: slot, meant, to };
        self.core.trace(Some(from), what, &"");
        // If the intended link is clogged, the message waits until that clog ends.
        (if rerouted == fate { (from, meant) } else { (from, to) }, rerouted)
    }

    /// Flips bits of the message and updates its digest. Returns false if it can no longer be
    /// delivered.
    fn corrupt(&mut self, slot: u32, word: u64) -> bool {
        let InFlight { from, payload, .. } = *self.core.messages.get(slot);
        let mut bytes = self.nodes.encode(payload);
        if !flip_bits(&mut bytes, word) {
            return true;
        }
        self.core.counts.corrupted += 1;
        self.core.trace(Some(from), TraceEvent::Corrupted { message_id: slot }, &"");
        if self.core.network.has_checksums {
            return false;
        }
        let Some(changed) = self.nodes.decode(&bytes) else {
            return false;
        };
        self.core.shared.may_have_invalid_ids = true;
        // A copy that was not corrupted may share the old payload.
        self.nodes.discard(payload);
        let message = self.core.messages.get_mut(slot);
        message.payload = changed.payload;
        message.kind = changed.kind;
        message.size = changed.size;
        message.digest = changed.digest;
        true
    }
}
