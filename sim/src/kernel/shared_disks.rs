//! The hosts that share a disk, and so lose power together.

use std::collections::BTreeSet;

use crate::disk::{CrashLoss, CrashModel};
use crate::kernel::core::Core;
use crate::node::files::SharedDisk;
use crate::util::id::NodeId;
use crate::util::vec_map::VecMap;

#[derive(Default)]
pub(super) struct SharedDisks {
    by_number: VecMap<u8, DiskUsers>,
    /// The hosts that were up when the power of each host failed.
    outages: VecMap<NodeId, Vec<NodeId>>,
}

struct DiskUsers {
    disk: SharedDisk,
    hosts: BTreeSet<NodeId>,
    /// Those of the hosts that have their own power.
    survivors: BTreeSet<NodeId>,
}

impl SharedDisks {
    pub(super) fn add(&mut self, host: NodeId, disk: SharedDisk, shares_power: bool) {
        let entry = self.by_number.entry(disk.number);
        let users =
            entry.or_insert(DiskUsers { disk, hosts: BTreeSet::new(), survivors: BTreeSet::new() });
        users.hosts.insert(host);
        if !shares_power {
            users.survivors.insert(host);
        }
    }

    fn of(&self, host: NodeId) -> impl Iterator<Item = &DiskUsers> {
        self.by_number.values().filter(move |users| users.hosts.contains(&host))
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &SharedDisk> {
        self.by_number.values().map(|users| &users.disk)
    }

    pub(super) fn has_user(&self, host: NodeId) -> bool {
        self.of(host).next().is_some()
    }

    /// One bit for each kind of change to the disks of a host since the last call.
    pub(super) fn take_change_kinds(&self, host: NodeId) -> u64 {
        self.of(host).fold(0, |kinds, users| kinds | users.disk.take_change_kinds())
    }

    pub(super) fn take_refused_write(&self, host: NodeId) -> Option<crate::disk::DiskError> {
        self.of(host).find_map(|users| users.disk.take_refused_write())
    }

    /// The other users may wait for a lock of a host that goes down.
    pub(super) fn wake_neighbours(&self, core: &mut Core, down: NodeId) {
        for &host in self.of(down).flat_map(|users| &users.hosts).filter(|host| **host != down) {
            let incarnation = core.hosts[host.index()].machine.incarnation;
            core.wake_host(host, incarnation);
        }
    }

    /// Adds the losses of a host's shared disks to `loss`. Returns the hosts that must crash too.
    pub(super) fn fail_power(
        &mut self,
        core: &mut Core,
        host: NodeId,
        model: CrashModel,
        loss: &mut CrashLoss,
    ) -> BTreeSet<NodeId> {
        let mut neighbours = BTreeSet::new();
        let rng = &mut core.hosts[host.index()].machine.streams.device;
        for users in self.of(host).filter(|users| !users.survivors.contains(&host)) {
            let has_survivor = !users.survivors.is_empty();
            let more = users.disk.fail_power(model, has_survivor, &mut |bound| rng.below(bound));
            loss.changes.extend(more.changes);
            loss.operations += more.operations;
            loss.bytes += more.bytes;
            neighbours.extend(users.hosts.difference(&users.survivors).copied());
        }
        neighbours.remove(&host);
        for &other in neighbours.iter().filter(|other| core.hosts[other.index()].is_up) {
            self.outages.entry(host).or_default().push(other);
        }
        neighbours
    }

    /// The hosts whose power returns with that of `host`.
    pub(super) fn end_outage(&mut self, host: NodeId) -> Vec<NodeId> {
        self.outages.remove(&host).unwrap_or_default()
    }
}
