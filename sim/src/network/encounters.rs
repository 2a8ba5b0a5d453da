//! Records which link faults have met traffic. The record affects no decision of the network.

use std::cell::Cell;

use super::{Capacity, LinkId, Network};

/// For each hold, by its number: whether it has applied to a packet.
#[derive(Clone, Debug, Default)]
pub(super) struct Encounters(Vec<Cell<bool>>);

impl Encounters {
    pub(super) fn add_hold(&mut self, hold: u32) {
        if self.0.len() <= hold as usize {
            self.0.resize(hold as usize + 1, Cell::new(false));
        }
    }

    #[inline(always)]
    pub(super) fn record(&self, hold: u32) {
        self.0[hold as usize].set(true);
    }
}

impl Network {
    /// Whether the link fault of this hold has applied to a packet.
    pub(crate) fn has_met_traffic(&self, hold: u32) -> bool {
        self.encounters.0.get(hold as usize).is_some_and(Cell::get)
    }

    /// Whether a cut drops a packet that enters the link now.
    #[inline(always)]
    pub(crate) fn meet_cuts(&self, link: LinkId) -> bool {
        let mut is_cut = false;
        self.cuts.for_each(link, |hold| {
            self.encounters.record(hold);
            is_cut = true;
        });
        is_cut
    }

    /// Whether a clog holds a packet that enters the link now.
    #[inline(always)]
    pub(crate) fn meet_clogs(&self, link: LinkId) -> bool {
        let mut is_clogged = false;
        self.clogs.for_each(link, |hold| {
            self.encounters.record(hold);
            is_clogged = true;
        });
        is_clogged
    }

    /// Whether a cut drops a message of this kind that enters the link now.
    #[inline(always)]
    pub(super) fn meet_kind_cuts(&self, link: LinkId, kind: u16) -> bool {
        let mut is_cut = false;
        self.kind_cuts.for_each(link, |hold, kinds| {
            if kinds.contains(&kind) {
                self.encounters.record(hold);
                is_cut = true;
            }
        });
        is_cut
    }

    /// The capacity of the link for a packet that it transmits now.
    pub(crate) fn meet_throttles(&self, link: LinkId) -> Capacity {
        let mut capacity = self.classes[self.class_of(link.0, link.1)].capacity;
        self.throttles.for_each(link, |hold, limit| {
            self.encounters.record(hold);
            capacity = capacity.tightened_by(*limit);
        });
        capacity
    }
}
