//! Changes the base settings of a running network.

use super::link_index::LinkIndex;
use super::links::LinkId;
use super::{Contacts, LinkConfig, Network};

impl Network {
    /// Gives every link these settings, and removes all ports. Faults stay.
    pub(crate) fn replace_base_settings(&mut self, link: LinkConfig) {
        self.has_capacities = link.capacity.is_limited();
        self.classes = vec![link];
        self.own_classes = LinkIndex::default();
        self.zones = None;
        self.switches = None;
        self.update_fast_path();
    }
}

impl Contacts {
    pub(crate) fn all(&self) -> Vec<LinkId> {
        self.0.iter().copied().collect()
    }
}
