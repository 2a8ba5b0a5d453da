//! The link between a host and the owned handles of its disk.
//!
//! The kernel and the invariants borrow a host's disk, but a handle cannot. The host therefore
//! moves its disk into the mount when a handler starts, and takes it back when the handler returns.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::disk::{
    CallResult, Contents, Disk, DiskError, DiskErrorKind, DiskOperation, DiskResult, InodeId,
    SyncCaller, SyncRequest,
};
use crate::node::effects::{RawEffect, StartedSync};
use crate::node::files::SyncToken;
use crate::node::logs::{self, LogLine};
use crate::node::machine::Reads;

/// Each incarnation has a new mount, so the handles of a crashed process never reach the disk.
///
/// Only one thread ever uses a mount. The mutex makes handles `Send` and `Sync`, which many storage
/// traits require.
#[derive(Clone, Debug, Default)]
pub(crate) struct Mount(Arc<Mutex<MountState>>);

#[derive(Debug, Default)]
pub(crate) struct MountState {
    /// `Some` while a handler of the host runs.
    pub(crate) disk: Option<Disk>,
    pub(crate) reads: Reads,
    /// See [`Shared::marks_disk`](crate::node::shared::Shared::marks_disk).
    pub(crate) marks_disk: bool,
    /// The effects that the context has not yet collected.
    effects: Vec<HandleEffect>,
    syncs_started: u64,
}

/// The effects that a handle can cause. Unlike [`RawEffect`], this type is `Send`.
#[derive(Debug)]
enum HandleEffect {
    DiskAt(u64),
    Block { request: SyncRequest, operation: u64 },
    Notify(StartedSync),
    Log(LogLine),
}

impl Mount {
    pub(crate) fn lock(&self) -> MutexGuard<'_, MountState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs one disk call. An error names `operation` and `path`.
    pub(super) fn call<T>(
        &self,
        operation: DiskOperation,
        path: &str,
        call: impl FnOnce(&mut Contents) -> CallResult<T>,
    ) -> DiskResult<T> {
        let mut state = self.lock();
        state.mark();
        let disk = state.disk.as_mut().ok_or(DiskErrorKind::OutsideStep);
        let result = disk.and_then(|disk| call(disk.contents_mut()));
        result.map_err(|kind| DiskError::new(operation, path, kind))
    }

    /// Syncs one inode, or everything if `inode` is `None`. The rest of the step waits for it.
    pub(super) fn sync(&self, inode: Option<InodeId>, path: &str) -> DiskResult {
        let mut state = self.lock();
        let disk = state.disk_for_sync(path)?;
        let (request, result) = disk.request_sync_with_result(inode, SyncCaller::Blocks);
        let operation = disk.operation_next();
        if request != SyncRequest::Nothing {
            state.mark();
            state.push(HandleEffect::Block { request, operation });
            state.mark();
        }
        result
    }

    /// Like [`Mount::sync`], but nothing waits. The node gets the result later.
    pub(super) fn start_sync(&self, inode: Option<InodeId>, path: &str) -> DiskResult<SyncToken> {
        let mut state = self.lock();
        let disk = state.disk_for_sync(path)?;
        let (request, result) = disk.request_sync_with_result(inode, SyncCaller::IsNotified);
        state.syncs_started += 1;
        let token = SyncToken(state.syncs_started);
        state.mark();
        state.push(HandleEffect::Notify(StartedSync { request, token, result }));
        Ok(token)
    }

    /// Moves the effects of the handles to the step's list.
    pub(crate) fn collect_effects(&self, list: &mut Vec<RawEffect>) {
        for effect in self.lock().effects.drain(..) {
            list.push(match effect {
                HandleEffect::DiskAt(operation) => RawEffect::DiskAt(operation),
                HandleEffect::Block { request, operation } => {
                    RawEffect::Block { request, operation }
                }
                HandleEffect::Notify(started) => RawEffect::Notify(Box::new(started)),
                HandleEffect::Log(line) => RawEffect::Log(Box::new(line)),
            });
        }
    }
}

impl MountState {
    fn disk_for_sync(&mut self, path: &str) -> DiskResult<&mut Disk> {
        let error = || DiskError::new(DiskOperation::Sync, path, DiskErrorKind::OutsideStep);
        self.disk.as_mut().ok_or_else(error)
    }

    /// Records the number of the next disk operation, so that a crash can fall before it.
    fn mark(&mut self) {
        if let Some(disk) = self.disk.as_ref().filter(|_| self.marks_disk) {
            self.push(HandleEffect::DiskAt(disk.operation_next()));
        }
    }

    /// Keeps earlier log lines before the effect. A line that follows a blocking sync must not
    /// appear if the host crashes during that sync.
    fn push(&mut self, effect: HandleEffect) {
        self.effects.extend(logs::take_lines().into_iter().map(HandleEffect::Log));
        self.effects.push(effect);
    }
}
