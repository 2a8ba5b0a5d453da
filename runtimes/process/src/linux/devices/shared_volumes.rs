//! The shared volumes of a run, and one program's access to them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use seedbed_linux::errno::CallError;
use seedbed_linux::files::{DiskReply, DiskRequest, Operation, Volume};
use seedbed_sim::disk::{FileTime, SyncId};
use seedbed_sim::runtime::{Runtime, SharedDisk};
use seedbed_sim::{Context, Node, NodeId, SyncToken};

use super::shared_volume::SharedVolume;
use crate::container::SavedVolume;
use crate::linux::sharing::{SharedChange, SharingQuery};

/// The volumes that several hosts mount. Each of their programs needs a clone of the same value.
#[derive(Clone, Debug, Default)]
pub struct SharedVolumes(Arc<Mutex<BTreeMap<String, SharedVolume>>>);

impl SharedVolumes {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, SharedVolume>> {
        let mut volumes = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        // The kernel cuts the power between two steps, and knows only the disks.
        for volume in volumes.values_mut() {
            volume.follow_outage();
        }
        volumes
    }

    /// The files of all volumes.
    pub fn save(&self) -> Vec<SavedVolume> {
        let save = |(layer, SharedVolume { disk, .. }): (&String, &SharedVolume)| SavedVolume {
            layer: layer.clone(),
            number: disk.number,
            files: disk.copy().snapshot(),
        };
        self.lock().iter().map(save).collect()
    }

    /// Gives a run the volumes of another one, before any program starts.
    pub fn restore(&self, saved: &[SavedVolume]) {
        for volume in saved {
            self.lock().insert(volume.layer.clone(), SharedVolume::restore(volume));
        }
    }

    /// Makes all writes durable, on each volume that the running program of this host has mounted.
    pub fn sync(&self, host: NodeId) {
        for volume in self.lock().values().filter(|volume| volume.users.contains_key(&host)) {
            volume.sync();
        }
    }

    /// Makes the files that this host has changed durable, on all volumes.
    pub fn store_changes_of(&self, host: NodeId) {
        for volume in self.lock().values_mut() {
            volume.store_changes_of(host);
        }
    }
}

/// Dropping it releases the program's locks.
#[derive(Debug)]
pub(in crate::linux) struct VolumeUser {
    volumes: SharedVolumes,
    host: NodeId,
    incarnation: u32,
    /// The disks of which the kernel has not heard, and whether each shares the host's power.
    new_disks: Vec<(SharedDisk, bool)>,
    /// The syncs in flight, by the number of the sync of the host's own disk that times each.
    syncs: BTreeMap<u64, (SharedDisk, SyncId)>,
}

impl VolumeUser {
    pub(in crate::linux) fn new<N: Node>(ctx: &Context<'_, N>, volumes: SharedVolumes) -> Self {
        VolumeUser {
            volumes,
            host: ctx.me(),
            incarnation: ctx.incarnation(),
            new_disks: Vec::new(),
            syncs: BTreeMap::new(),
        }
    }

    /// Passes a request to the shared volume that it concerns, or else to the host's `own` disk.
    pub(in crate::linux) fn route(
        &mut self,
        own: &mut Volume,
        request: DiskRequest,
        now: FileTime,
    ) -> DiskReply {
        if let DiskRequest::File(_, Operation::SyncAll { .. }) = request {
            self.volumes.sync(self.host);
        }
        let Some(inode) = request.subject() else { return own.answer(request, now) };
        let mut volumes = self.volumes.lock();
        let Some(shared) = volumes.values_mut().find(|volume| volume.disk.has(inode)) else {
            return own.answer(request, now);
        };
        let mut reply = shared.answer(self.host, request, now);
        // A sync must take time, or no power failure could fall between a write and its sync.
        if reply.sync.take().is_some()
            && let Some(sync) = shared.disk.take_requested_sync()
        {
            let number = own.start_empty_sync();
            self.syncs.insert(number, (shared.disk.clone(), sync));
            reply.sync = Some(number);
        }
        reply
    }

    pub(in crate::linux) fn on_synced(&mut self, token: SyncToken) {
        if let Some((disk, sync)) = self.syncs.remove(&token.number()) {
            disk.complete_sync(sync);
        }
    }

    pub(in crate::linux) fn answer(&mut self, query: SharingQuery) -> DiskReply {
        let mut volumes = self.volumes.lock();
        let error = match (query, u8::try_from(volumes.len() + 1)) {
            (SharingQuery::Mount { layer, top, can_fill, shares_power }, Ok(number)) => {
                let create =
                    |layer: &String| SharedVolume::new(SharedDisk::new(number), layer, top.clone());
                let volume = volumes.entry(layer).or_insert_with_key(create);
                self.new_disks.push((volume.disk.clone(), shares_power));
                let filler = can_fill.then_some(&*top);
                return volume.attach(self.host, self.incarnation, shares_power, filler);
            }
            (SharingQuery::Mount { .. }, Err(_)) => {
                Some(CallError::NotSimulated("more than 254 shared volumes".to_owned()))
            }
            (SharingQuery::Use(inode, usage), _) => {
                let volume = volumes.values_mut().find(|volume| volume.disk.has(inode));
                volume.expect("the inode is shared").on_use(self.host, inode, usage).err()
            }
        };
        DiskReply { error, ..DiskReply::default() }
    }

    pub(in crate::linux) fn take_changes(&self) -> Vec<SharedChange> {
        let mut volumes = self.volumes.lock();
        let own = volumes.values_mut().filter_map(|volume| volume.users.get_mut(&self.host));
        own.flat_map(|user| std::mem::take(&mut user.unseen)).collect()
    }

    /// Tells the kernel of new mounts, and wakes the hosts that have news.
    pub(in crate::linux) fn notify<N: Node>(&mut self, ctx: &mut Context<'_, N>) {
        for (disk, shares_power) in self.new_disks.drain(..) {
            Runtime::of(ctx).share_disk(disk, shares_power);
        }
        for (host, user) in self.volumes.lock().values_mut().flat_map(|volume| &mut volume.users) {
            if std::mem::take(&mut user.must_wake) {
                Runtime::of(ctx).wake(*host, user.incarnation);
            }
        }
    }
}

impl Drop for VolumeUser {
    fn drop(&mut self) {
        for volume in self.volumes.lock().values_mut() {
            volume.detach(self.host);
        }
    }
}
