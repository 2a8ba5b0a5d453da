//! Faults that reach a host before its first boot.

use crate::kernel::Kernel;
use crate::kernel::trace::TraceEvent;
use crate::util::id::NodeId;

impl Kernel {
    /// Whether the first boot of the host is scheduled, and no fault has delayed it.
    pub(super) fn awaits_first_boot(&self, id: NodeId) -> bool {
        let Some(settings) = self.config.hosts.get(id.index()) else { return false };
        !self.has_gone_down(id) && !self.is_up(id) && (settings.auxiliary || self.takes_part(id))
    }

    /// For a host that is not up: whether it needs a restart to boot.
    pub(super) fn has_gone_down(&self, id: NodeId) -> bool {
        self.incarnation(id) > 0 || self.delayed_boots.contains(&id)
    }

    /// Makes the host count as down. It then boots as after a crash.
    pub(super) fn delay_first_boot(&mut self, id: NodeId) {
        self.delayed_boots.insert(id);
        self.take_down(id);
    }

    /// The disk has no unsynced writes yet, and invariants have no node to forget.
    pub(super) fn crash_before_first_boot(
        &mut self,
        id: NodeId,
        is_power_failure: bool,
        blank: bool,
    ) {
        self.delay_first_boot(id);
        self.core.hosts[id.index()].has_power = !is_power_failure;
        self.end_connections_of(id);
        if blank {
            self.blank_disk(id);
        }
    }

    /// Boots a host for the first time, unless it has left already.
    #[inline(never)]
    pub(super) fn boot_first(&mut self, id: NodeId) {
        if self.has_left(id) {
            return;
        }
        // Any other member has counted as up from the start.
        if self.delayed_boots.remove(&id) && !self.core.hosts[id.index()].is_spare {
            self.core.up += 1;
        }
        self.boot(id);
        if self.is_paused(id) {
            self.core.trace(Some(id), TraceEvent::Pause, &"");
        }
    }
}
