//! One shared volume: its disk, and the changes that each user has not yet seen.

use std::collections::{BTreeMap, BTreeSet};

use nix::libc;
use seedbed_linux::errno::{CallError, CallResult};
use seedbed_linux::files::{
    Action, DiskReply, DiskRequest, INSTALLED, Operation, PathRequest, Place, TreeEntry, Volume,
};
use seedbed_sim::NodeId;
use seedbed_sim::disk::{FileTime, InstalledInode};
use seedbed_sim::runtime::{Inodes, SharedDisk};

use super::outage::changes_between;
use crate::container::SavedVolume;
use crate::linux::sharing::{FileLock, InodeChange, InodeUse, SharedChange};

/// Another host may still have a removed file open, so the volume frees none.
const WRITTEN_BYTES_MAX: usize = 1 << 30;

#[derive(Debug)]
pub(super) struct SharedVolume {
    pub(super) disk: SharedDisk,
    volume: Volume,
    /// The inode of the layer.
    top: u64,
    written_bytes: usize,
    /// The hosts whose running program has mounted it.
    pub(super) users: BTreeMap<NodeId, UserState>,
    /// The inodes that each host has changed, also before a restart.
    changed_by: BTreeMap<NodeId, BTreeSet<u64>>,
}

#[derive(Debug, Default)]
pub(super) struct UserState {
    pub(super) incarnation: u32,
    /// See [`SharedSource::shares_power`](crate::SharedSource::shares_power).
    shares_power: bool,
    pub(super) unseen: Vec<SharedChange>,
    /// Whether it needs a step, because it may wait for one of those changes.
    pub(super) must_wake: bool,
    locks: BTreeMap<u64, Vec<FileLock>>,
    /// The inodes with an [`InodeUse::Exclusive`].
    claims: BTreeSet<u64>,
    /// The inodes that it has open for writing.
    written: BTreeSet<u64>,
}

impl SharedVolume {
    pub(super) fn new(disk: SharedDisk, layer: &str, inode: Box<InstalledInode>) -> SharedVolume {
        let mut volume = Volume::new(disk.files());
        volume.skip_permissions();
        let request = DiskRequest::Install { folder: volume.root(), name: layer.into(), inode };
        let top = volume.answer(request, INSTALLED.changed).status.expect("it cannot fail").inode;
        SharedVolume::unused(disk, volume, top)
    }

    pub(super) fn restore(SavedVolume { layer, number, files }: &SavedVolume) -> SharedVolume {
        let disk = SharedDisk::new(*number);
        let inodes = Inodes::new(disk.files());
        inodes.restore(files);
        let top = inodes.lookup(inodes.root(), layer).expect("each volume has its layer");
        let mut volume = Volume::new(disk.files());
        volume.skip_permissions();
        SharedVolume::unused(disk, volume, top)
    }

    fn unused(disk: SharedDisk, volume: Volume, top: u64) -> SharedVolume {
        let (users, changed_by) = (BTreeMap::new(), BTreeMap::new());
        SharedVolume { disk, volume, top, written_bytes: 0, users, changed_by }
    }

    /// Returns the tree. As in Docker, an unused volume gets the owner and the mode of `filler`.
    pub(super) fn attach(
        &mut self,
        host: NodeId,
        incarnation: u32,
        shares_power: bool,
        filler: Option<&InstalledInode>,
    ) -> DiskReply {
        let inodes = Inodes::new(self.disk.files());
        let is_unused = inodes.entries(self.top).is_empty()
            && self.volume.status(self.top).times.changed == INSTALLED.changed;
        let filler = filler.filter(|_| is_unused);
        if let Some(filler) = filler {
            inodes.initialize_attributes(self.top, filler.attributes.clone());
            self.announce(host, self.change_of(self.top, InodeChange::Attributes));
        }
        let mut unseen = Vec::new();
        for (other, state) in &self.users {
            for (inode, locks) in &state.locks {
                unseen.push(self.change_of(*inode, InodeChange::Locks(*other, locks.clone())));
            }
        }
        self.users
            .insert(host, UserState { incarnation, shares_power, unseen, ..UserState::default() });
        let tree = self.volume.answer(DiskRequest::Tree, INSTALLED.changed);
        DiskReply { value: filler.is_some().into(), ..tree }
    }

    pub(super) fn detach(&mut self, host: NodeId) {
        let UserState { locks, written, .. } = self.users.remove(&host).unwrap_or_default();
        // A power failure may have lost the file.
        for inode in written {
            if self.volume.path_of(inode).is_some() {
                self.announce(host, self.change_of(inode, InodeChange::Closed));
            }
        }
        for inode in locks.into_keys() {
            self.announce(host, SharedChange::Unlocked(host, inode));
        }
    }

    pub(super) fn sync(&self) {
        Inodes::new(self.disk.files()).start_sync_all().expect("no fault applies");
        if let Some(sync) = self.disk.take_requested_sync() {
            self.disk.complete_sync(sync);
        }
    }

    /// Announces what a power failure has undone. This must precede any other use of the volume.
    pub(super) fn follow_outage(&mut self) {
        let Some(files) = self.disk.take_files_before_outage() else { return };
        let tree_of =
            |volume: &mut Volume| volume.answer(DiskRequest::Tree, INSTALLED.changed).tree;
        let changes =
            changes_between(&tree_of(&mut Volume::new(files)), &tree_of(&mut self.volume));
        for survivor in self.users.values_mut().filter(|user| !user.shares_power) {
            survivor.unseen.extend_from_slice(&changes);
        }
    }

    /// The caller must complete a sync that the request starts.
    pub(super) fn answer(
        &mut self,
        host: NodeId,
        request: DiskRequest,
        now: FileTime,
    ) -> DiskReply {
        let (reply, changed) = self.disk.clone().track_changes(|| self.execute(host, request, now));
        if self.users[&host].shares_power {
            self.changed_by.entry(host).or_default().extend(changed);
        } else {
            self.disk.store(changed);
        }
        reply
    }

    /// Makes the files that `host` has changed durable, and no others.
    pub(super) fn store_changes_of(&mut self, host: NodeId) {
        let own = self.changed_by.remove(&host).unwrap_or_default();
        self.disk
            .store(self.disk.unsynced_inodes().into_iter().filter(|inode| own.contains(inode)));
    }

    fn execute(&mut self, host: NodeId, request: DiskRequest, now: FileTime) -> DiskReply {
        let (mut changes_content, mut origin) = (false, None);
        match &request {
            DiskRequest::Release(_) => return DiskReply::default(),
            DiskRequest::Path(request) => return self.use_path(host, request, now),
            DiskRequest::Install { inode, .. } => origin = Some(inode.origin.clone()),
            DiskRequest::File(_, operation) => {
                changes_content = operation.changes_content();
                if let Operation::Write(_, bytes) = operation {
                    self.written_bytes += bytes.len();
                }
            }
            _ => {}
        }
        let mut reply = self.volume.answer(request, now);
        if let Some((origin, status)) = origin.zip(reply.status) {
            self.announce(host, SharedChange::Installed(self.entry_of(status.inode), origin));
        } else if changes_content && reply.error.is_none() {
            self.announce(host, self.change_of(reply.file.inode, InodeChange::Content));
        }
        if self.written_bytes > WRITTEN_BYTES_MAX {
            let feature = "more than 1 GiB of writes to a shared volume";
            reply.error = Some(CallError::NotSimulated(feature.to_owned()));
        }
        reply
    }

    fn use_path(&mut self, host: NodeId, request: &PathRequest, now: FileTime) -> DiskReply {
        let to = self.path_at(&request.place);
        let from = request.source.as_ref().map(|source| self.path_at(source)).unwrap_or_default();
        let reply = self.volume.answer(DiskRequest::Path(request.clone()), now);
        let inode = reply.adopted.unwrap_or(reply.file.inode);
        if let Some(own) = self.users.get_mut(&host).filter(|_| reply.file.can_write()) {
            own.written.insert(inode);
        }
        // This may be a lock file. A new one in the place of a lost one would exclude nobody.
        if request.action.may_create() && reply.error.is_none() && reply.length == 0 {
            self.keep_for(host, inode);
        }
        let change = match request.action {
            _ if reply.error.is_some() => return reply,
            _ if request.creates() || reply.adopted.is_some() => {
                SharedChange::Created(self.entry_of(inode))
            }
            Action::Open { flags, .. } if flags & libc::O_TRUNC == 0 => return reply,
            Action::Open { .. } | Action::SetLength(_) => {
                self.change_of(inode, InodeChange::Content)
            }
            Action::Link => SharedChange::Linked { from, to },
            Action::Rename { flags } => SharedChange::Renamed { from, to, flags },
            Action::RemoveFile | Action::RemoveFolder => SharedChange::Removed(to),
            _ => self.change_of(inode, InodeChange::Attributes),
        };
        self.announce(host, change);
        reply
    }

    pub(super) fn on_use(&mut self, host: NodeId, inode: u64, usage: InodeUse) -> CallResult {
        let is_claimed =
            self.users.iter().any(|(other, state)| *other != host && state.claims.contains(&inode));
        let own = self.users.get_mut(&host).expect("it has mounted the volume");
        match usage {
            InodeUse::Mounted => self.keep_for(host, inode),
            InodeUse::Closed => {
                own.written.remove(&inode);
                self.announce(host, self.change_of(inode, InodeChange::Closed));
            }
            InodeUse::Locked(locks) => {
                own.locks.insert(inode, locks.clone());
                if !locks.is_empty() {
                    self.keep_for(host, inode);
                }
                self.announce(host, SharedChange::Unlocked(host, inode));
                self.announce(host, self.change_of(inode, InodeChange::Locks(host, locks)));
            }
            InodeUse::Exclusive(feature) if is_claimed => {
                return Err(CallError::NotSimulated(format!(
                    "{feature} together with another service"
                )));
            }
            InodeUse::Exclusive(_) => _ = own.claims.insert(inode),
        }
        Ok(())
    }

    /// Makes an inode durable if `host` outlives a power failure, and would go on relying on it.
    fn keep_for(&self, host: NodeId, inode: u64) {
        if !self.users[&host].shares_power {
            self.disk.store([inode]);
        }
    }

    fn announce(&mut self, author: NodeId, change: SharedChange) {
        for (_, user) in self.users.iter_mut().filter(|(host, _)| **host != author) {
            user.must_wake |= !matches!(change, SharedChange::Installed(..));
            user.unseen.push(change.clone());
        }
    }

    /// A place without a name stands for a descriptor.
    fn path_at(&self, place: &Place) -> Vec<u8> {
        let start = place.inode.filter(|_| place.name.is_empty()).unwrap_or(place.folder);
        [self.volume.path_of(start).unwrap_or_default(), place.name.clone()].concat()
    }

    fn entry_of(&self, inode: u64) -> TreeEntry {
        TreeEntry {
            path: self.volume.path_of(inode).expect("it has just got its name"),
            status: self.volume.status(inode),
            target: self.volume.attributes(inode).target,
        }
    }

    fn change_of(&self, inode: u64, change: InodeChange) -> SharedChange {
        SharedChange::OfInode {
            path: self.volume.path_of(inode),
            status: self.volume.status(inode),
            change,
        }
    }
}
