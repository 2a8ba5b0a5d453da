//! The entries of the event queue, and the part of the kernel that handles each kind.

use std::fmt::Debug;

use crate::disk::SyncId;
use crate::kernel::clients::ClientEvent;
use crate::kernel::{Kernel, Stop};
use crate::network::EndId;
use crate::util::id::{HoldId, NodeId};
use crate::util::limit::Limit;

/// A queued event other than a message.
#[derive(Clone, Copy, Debug)]
pub(crate) enum InternalEvent {
    Timer {
        host: NodeId,
        entry: u32,
        incarnation: u32,
    },
    /// The host can process its inbox again.
    Wake {
        host: NodeId,
        incarnation: u32,
    },
    /// A step that took time is over.
    StepEnd {
        host: NodeId,
        incarnation: u32,
    },
    SyncDone {
        host: NodeId,
        incarnation: u32,
        sync: SyncId,
    },
    /// Another host has called [`wake`](crate::runtime::Runtime::wake).
    WokenByPeer {
        host: NodeId,
        incarnation: u32,
        /// The number of the event in which it did so.
        by: u64,
    },
    /// The node is notified of a disk error, or of the end of a sync.
    DiskNotice {
        host: NodeId,
        incarnation: u32,
    },
    /// The host boots, unless its incarnation is already greater than `after`.
    Boot {
        host: NodeId,
        after: u32,
    },
    /// The host crashes while a write is in flight.
    MidWriteCrash {
        host: NodeId,
        incarnation: u32,
        hold: HoldId,
    },
    Client(ClientEvent),
    /// A limited link finishes a transmission. Ignored if `turn` is stale.
    Transmitted {
        from: NodeId,
        to: NodeId,
        turn: u32,
    },
    /// The oldest segment that `end` has in flight arrives. Ignored if `turn` is stale.
    SegmentArrival {
        end: EndId,
        turn: u32,
    },
    /// A connection retransmits a segment.
    Retransmit {
        end: EndId,
        turn: u32,
    },
    /// An end has had no answer for the `dead_link` timeout.
    DeadLink {
        end: EndId,
        turn: u32,
    },
    /// An end learns that its peer has read `bytes`.
    WindowUpdate {
        end: EndId,
        bytes: u64,
    },
    /// The node handles the next entry in the receive queue of `end`.
    Readable {
        end: EndId,
    },
    /// A wake-up that the caller of `run` requested.
    CallerWake {
        tag: u64,
    },
}

/// The slot of a queued event. In the packed form, the top bit selects the variant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Slot {
    Message(u32),
    InternalEvent(u32),
}

const SLAB_BITS: u32 = 23;

const SLAB_MASK: u32 = (1 << SLAB_BITS) - 1;

impl Slot {
    #[inline]
    pub(crate) fn pack(self) -> u32 {
        let (tag, slot) = match self {
            Slot::Message(slot) => (0, slot),
            Slot::InternalEvent(slot) => (1, slot),
        };
        if slot > SLAB_MASK {
            Limit::Queue.raise();
        }
        tag << SLAB_BITS | slot
    }

    #[inline]
    pub(crate) fn unpack(raw: u32) -> Self {
        match raw >> SLAB_BITS {
            0 => Slot::Message(raw),
            _ => Slot::InternalEvent(raw & SLAB_MASK),
        }
    }
}

/// Digest tags for events. The low bits hold the host number.
pub(super) mod tag {
    pub(crate) const TIMER: u64 = 1 << 56;
    pub(crate) const BOOT: u64 = 2 << 56;
    pub(crate) const SYNC: u64 = 3 << 56;
    pub(crate) const STEP_END: u64 = 4 << 56;
    pub(crate) const CALLER_WAKE: u64 = 5 << 56;
    pub(crate) const DISK: u64 = 6 << 56;
    pub(crate) const DISK_ERROR: u64 = 7 << 56;
    pub(crate) const MID_WRITE_CRASH: u64 = 8 << 56;
    pub(crate) const PEER_WAKE: u64 = 10 << 56;
    pub(crate) const REQUEST: u64 = 18 << 56;
}

impl Kernel {
    /// Handles the event in `slot`, and frees the slot. An arm that returns leaves the slot to its
    /// callee, because that event may have to wait in an inbox.
    pub(super) fn on_internal(&mut self, slot: u32) {
        match *self.core.internals.get(slot) {
            InternalEvent::Timer { host, entry, incarnation } => {
                return self.on_timer(slot, host, entry, incarnation);
            }
            InternalEvent::Boot { host, after } => self.on_boot(host, after),

            // Events for a previous incarnation are discarded and not counted.
            InternalEvent::Wake { host, incarnation }
            | InternalEvent::StepEnd { host, incarnation }
            | InternalEvent::SyncDone { host, incarnation, .. }
            | InternalEvent::MidWriteCrash { host, incarnation, .. }
            | InternalEvent::DiskNotice { host, incarnation }
            | InternalEvent::WokenByPeer { host, incarnation, .. }
                if !self.core.hosts[host.index()].is_in(incarnation) => {}
            InternalEvent::DiskNotice { host, .. } | InternalEvent::WokenByPeer { host, .. }
                if !self.core.hosts[host.index()].is_ready(self.core.now) =>
            {
                return self.postpone(host, Slot::InternalEvent(slot));
            }
            InternalEvent::DiskNotice { host, .. } => self.deliver_disk_notice(host),
            InternalEvent::WokenByPeer { host, by, .. } => {
                return self.deliver_peer_wake(slot, host, by);
            }
            InternalEvent::Wake { host, .. } => self.drain_inbox(host),
            InternalEvent::StepEnd { host, .. } => {
                self.core.event(tag::STEP_END | u64::from(host.number()), 0);
                self.on_step_end(host);
            }
            event @ InternalEvent::SyncDone { host, sync, .. } => {
                let state = &mut self.core.hosts[host.index()];
                if !state.is_synced(sync) && !state.stall(event) {
                    self.core.event(tag::SYNC | u64::from(host.number()), 0);
                    self.on_sync_done(host, sync);
                }
            }
            InternalEvent::MidWriteCrash { host, hold, .. } => {
                self.core.event(tag::MID_WRITE_CRASH | u64::from(host.number()), u64::from(hold.0));
                self.trigger_crash(host, hold, None);
            }

            InternalEvent::Transmitted { from, to, turn } => {
                self.router().on_transmitted(from, to, turn)
            }
            InternalEvent::SegmentArrival { end, turn } => self.on_segment_arrival(end, turn),
            InternalEvent::Retransmit { end, turn } => self.router().on_retransmit(end, turn),
            InternalEvent::DeadLink { end, turn } => self.router().on_dead_link(end, turn),
            InternalEvent::WindowUpdate { end, bytes } => {
                self.router().on_window_update(end, bytes)
            }
            InternalEvent::Readable { end } => return self.on_readable(slot, end),

            InternalEvent::Client(event) => {
                if let Some(request) = self.clients_mut().on_event(event) {
                    self.leave(request);
                }
            }
            InternalEvent::CallerWake { tag } => {
                self.core.event(tag::CALLER_WAKE, tag);
                self.core.pending_stops.push(Stop::Wake(tag));
            }
        }
        self.core.internals.remove(slot);
    }

    /// Prefetches the data of upcoming events. The reads are independent, so their cache misses
    /// overlap. This runs only when thousands of events are pending.
    #[cold]
    pub(super) fn prefetch(&self) {
        let mut seen = 0;
        for key in self.core.queue.near_keys() {
            if let Slot::Message(slot) = Slot::unpack(key.slot()) {
                let to = self.core.messages.get(slot).to;
                let host = self.core.hosts.get(to.number() as usize);
                seen ^= host.map_or(0, |host| host.ready_at.nanos());
            }
        }
        std::hint::black_box(seen);
    }
}
