//! Boots hosts, and handles the faults that reach a host before its first boot.

use crate::check::observer::ObserverEvent;
use crate::disk::listing::Listing;
use crate::kernel::Kernel;
use crate::kernel::events::tag;
use crate::kernel::simulation::RESTARTED;
use crate::kernel::trace::TraceEvent;
use crate::util::id::NodeId;

impl Kernel {
    /// Boots a host, unless it has booted since incarnation `after`.
    pub(super) fn on_boot(&mut self, id: NodeId, after: u32) {
        let host = &self.core.hosts[id.index()];
        let is_due = !host.is_up && host.machine.incarnation == after;
        // The machine may have lost power while its supervisor waited.
        if is_due && !self.is_held_down(id) {
            if after == 0 { self.boot_first(id) } else { self.boot(id) }
        }
    }

    /// Starts a new incarnation with fresh memory and the existing disk.
    pub(super) fn boot(&mut self, id: NodeId) {
        let address = self.router().renew_address_if_due(id);
        let host = &mut self.core.hosts[id.index()];
        host.has_power = true;
        host.machine.incarnation += 1;
        let incarnation = host.machine.incarnation;
        self.core.event(tag::BOOT | u64::from(id.number()), u64::from(incarnation));
        let files = match incarnation > 1 && self.core.shared.tracing {
            true => Listing::of(&self.disk(id).view()),
            false => Listing::default(),
        };
        self.core.trace(Some(id), TraceEvent::Boot { incarnation }, &files);
        if let Some(address) = address {
            self.core.trace(
                Some(id),
                TraceEvent::Note,
                &format_args!("has the new address {address}"),
            );
        }
        for neighbour in self.hosted.disks.end_outage(id) {
            self.start(neighbour);
        }
        self.repeat_unseen_disk_errors(id);
        self.step(id, |nodes, core| {
            nodes.boot(id, core);
            core.show(&ObserverEvent::Booted { host: id });
            if incarnation > 1 {
                core.reach_by_name(RESTARTED);
                core.note_step_milestone(RESTARTED);
            }
            nodes.booted(id, core);
        });
        if self.is_up(id)
            && let Some(discarded) = files.describe_discarded(&self.disk(id).view())
        {
            self.core.trace(Some(id), TraceEvent::Note, &discarded);
        }
    }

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
        self.router().end_connections_of(id);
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
