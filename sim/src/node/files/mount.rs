//! The link between a host and the owned handles of its disk.
//!
//! The kernel and the invariants borrow a host's disk, but a handle cannot. The host therefore
//! moves its disk into the mount when a handler starts, and takes it back when the handler returns.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::disk::{
    CallResult, Contents, Disk, DiskError, DiskErrorKind, DiskOperation, DiskResult, InodeId,
    SyncCaller, SyncPart, SyncRequest,
};
use crate::node::effects::{RawEffect, StartedSync};
use crate::node::files::{File, SyncToken};
use crate::node::logs::{self, LogLine};
use crate::node::machine::Reads;

/// Each incarnation has a new mount, so the handles of a crashed process never reach the disk.
///
/// Only one thread ever uses a mount. The mutex makes handles `Send` and `Sync`, which many storage
/// traits require.
#[derive(Clone, Debug, Default)]
pub(crate) struct Mount(Arc<SharedMount>);

#[derive(Debug, Default)]
struct SharedMount {
    state: Mutex<MountState>,
    /// False if the state has not been locked since its effects were collected. Each effect of a
    /// step looks for earlier ones, and this spares most of them the lock.
    may_have_effects: AtomicBool,
    /// The number of the latest bookmark.
    bookmarks: AtomicU64,
    /// How many of the latest bookmarks are not yet among the effects. They get one common place
    /// before the next effect, so a bookmark needs no lock.
    unplaced_bookmarks: AtomicU64,
}

#[derive(Debug, Default)]
pub(crate) struct MountState {
    /// `Some` while a handler of the host runs.
    pub(crate) disk: Option<Disk>,
    pub(crate) reads: Reads,
    /// See [`Shared::marks_disk`](crate::node::shared::Shared::marks_disk).
    marks_disk: bool,
    /// The effects that the context has not yet collected.
    effects: Vec<HandleEffect>,
    syncs_started: u64,
    /// Whether anything has locked the state since the handler began.
    was_used: bool,
}

/// The disk after a handler.
pub(crate) struct ReturnedDisk {
    pub(crate) disk: Disk,
    pub(crate) reads: Reads,
    /// False if the handler has used no handle. Its step can then take the kernel's fast path.
    pub(crate) was_used: bool,
}

/// The effects that a handle can cause. Unlike [`RawEffect`], this type is `Send`.
#[derive(Debug)]
enum HandleEffect {
    DiskAt(u64),
    Bookmark(u64),
    Block { request: SyncRequest, operation: u64 },
    Notify(StartedSync),
    Log(LogLine),
}

impl Mount {
    pub(crate) fn lock(&self) -> MutexGuard<'_, MountState> {
        self.0.may_have_effects.store(true, Ordering::Relaxed);
        let mut state = self.lock_for_host();
        state.was_used = true;
        if self.0.unplaced_bookmarks.load(Ordering::Relaxed) > 0 {
            self.place_bookmarks(&mut state);
        }
        state
    }

    #[inline(always)]
    fn lock_for_host(&self) -> MutexGuard<'_, MountState> {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    #[inline(never)]
    fn place_bookmarks(&self, state: &mut MountState) {
        self.0.unplaced_bookmarks.store(0, Ordering::Relaxed);
        if state.disk.is_some() {
            state.effects.push(HandleEffect::Bookmark(self.0.bookmarks.load(Ordering::Relaxed)));
        }
    }

    /// Takes the host's disk for the time of a handler.
    #[inline(always)]
    pub(crate) fn receive_disk(&self, disk: Disk, marks_disk: bool) {
        let mut state = self.lock_for_host();
        state.disk = Some(disk);
        state.marks_disk = marks_disk;
        state.was_used = !state.effects.is_empty();
        self.0.may_have_effects.store(state.was_used, Ordering::Relaxed);
        // A call from outside a step has no place among the effects.
        self.0.unplaced_bookmarks.store(0, Ordering::Relaxed);
    }

    /// Undoes [`Mount::receive_disk`]. Returns `None` outside a handler.
    #[inline]
    pub(crate) fn return_disk(&self) -> Option<ReturnedDisk> {
        let mut state = self.lock_for_host();
        let disk = state.disk.take()?;
        Some(ReturnedDisk {
            disk,
            reads: std::mem::take(&mut state.reads),
            was_used: state.was_used,
        })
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

    /// Syncs a file or directory, or everything if `file` is `None`. The rest of the step waits.
    pub(super) fn sync(&self, file: Option<&File>) -> DiskResult {
        let mut state = self.lock();
        let (request, result) = state.request_sync(file, SyncCaller::Blocks)?;
        if let Some(disk) = state.disk.as_ref().filter(|_| request != SyncRequest::Nothing) {
            let operation = disk.operation_next();
            state.mark();
            state.push(HandleEffect::Block { request, operation });
            state.mark();
        }
        result
    }

    /// Like [`Mount::sync`], but nothing waits. The protocol whose directory is `root` gets the
    /// result later.
    pub(super) fn start_sync(&self, file: Option<&File>, root: InodeId) -> DiskResult<SyncToken> {
        let mut state = self.lock();
        let (request, result) = state.request_sync(file, SyncCaller::IsNotified)?;
        Ok(state.notify(request, result, root))
    }

    /// See [`Inodes::start_sync`](super::Inodes::start_sync).
    pub(super) fn start_sync_of_part(
        &self,
        inode: InodeId,
        part: SyncPart,
        root: InodeId,
        must_report: impl FnOnce(u32) -> bool,
    ) -> DiskResult<SyncToken> {
        let mut state = self.lock();
        let (request, result) =
            state.request_sync_of(Some((inode, part)), "", SyncCaller::IsNotified, must_report)?;
        Ok(state.notify(request, result, root))
    }

    /// See [`Inodes::start_empty_sync`](super::Inodes::start_empty_sync).
    pub(super) fn start_empty_sync(&self, root: InodeId) -> SyncToken {
        let mut state = self.lock();
        let disk = state.disk.as_mut().expect("a handler is running");
        let request = disk.contents_mut().request_empty_sync();
        state.notify(request, Ok(()), root)
    }

    /// Marks the current place among the step's effects, and returns the number of that mark.
    #[inline(always)]
    pub(crate) fn bookmark(&self) -> u64 {
        if logs::has_lines() {
            self.keep_log_lines();
        }
        increment(&self.0.unplaced_bookmarks);
        increment(&self.0.bookmarks)
    }

    #[cold]
    fn keep_log_lines(&self) {
        self.lock().take_log_lines();
    }

    /// Deletes `count` bookmarks, of which `first` is the oldest, if nothing else has happened
    /// since that one. Their calls then belong at the end of the step's effects.
    #[inline]
    pub(crate) fn withdraw_bookmarks(&self, first: u64, count: u64) -> bool {
        let are_latest = first + count - 1 == self.0.bookmarks.load(Ordering::Relaxed);
        let are_unplaced = count == self.0.unplaced_bookmarks.load(Ordering::Relaxed);
        let are_at_end = are_latest && are_unplaced && !logs::has_lines();
        if are_at_end {
            self.0.unplaced_bookmarks.store(0, Ordering::Relaxed);
        }
        are_at_end
    }

    /// False if [`Mount::move_effects`] would find nothing.
    #[inline(always)]
    pub(crate) fn may_have_effects(&self) -> bool {
        let has_bookmarks = self.0.unplaced_bookmarks.load(Ordering::Relaxed) > 0;
        has_bookmarks || self.0.may_have_effects.load(Ordering::Relaxed)
    }

    /// Moves the effects of the handles to the step's list.
    pub(crate) fn move_effects(&self, list: &mut Vec<RawEffect>) {
        for effect in self.lock().effects.drain(..) {
            list.push(match effect {
                HandleEffect::DiskAt(operation) => RawEffect::DiskAt(operation),
                HandleEffect::Bookmark(number) => RawEffect::Bookmark(number),
                HandleEffect::Block { request, operation } => {
                    RawEffect::Block { request, operation }
                }
                HandleEffect::Notify(started) => RawEffect::Notify(Box::new(started)),
                HandleEffect::Log(line) => RawEffect::Log(Box::new(line)),
            });
        }
        self.0.may_have_effects.store(false, Ordering::Relaxed);
    }
}

/// Returns the new value. Only one thread uses a mount, so this avoids the cost of `fetch_add`.
#[inline]
fn increment(counter: &AtomicU64) -> u64 {
    let value = counter.load(Ordering::Relaxed) + 1;
    counter.store(value, Ordering::Relaxed);
    value
}

impl MountState {
    fn notify(&mut self, request: SyncRequest, result: DiskResult, root: InodeId) -> SyncToken {
        self.syncs_started += 1;
        let token = SyncToken { number: self.syncs_started, root };
        self.mark();
        self.push(HandleEffect::Notify(StartedSync { request, token, result }));
        token
    }

    /// Returns the request, and the result that the sync will have. Fails only outside a step.
    fn request_sync(
        &mut self,
        file: Option<&File>,
        caller: SyncCaller,
    ) -> DiskResult<(SyncRequest, DiskResult)> {
        let path = file.map_or("/", |file| &file.path);
        let target = file.map(|file| (file.inode, SyncPart::Everything));
        self.request_sync_of(target, path, caller, |failures| {
            let swap = |file: &File| file.reported_failures.swap(failures, Ordering::Relaxed);
            file.map(swap).is_some_and(|reported| reported < failures)
        })
    }

    fn request_sync_of(
        &mut self,
        target: Option<(InodeId, SyncPart)>,
        path: &str,
        caller: SyncCaller,
        must_report: impl FnOnce(u32) -> bool,
    ) -> DiskResult<(SyncRequest, DiskResult)> {
        let error = |kind| DiskError::new(DiskOperation::Sync, path, kind);
        let disk = self.disk.as_mut().ok_or_else(|| error(DiskErrorKind::OutsideStep))?;
        let (request, result) = disk.request_sync_with_result(target, caller);
        let Some((inode, _)) = target else { return Ok((request, result)) };
        // The file's data may have been lost in the sync of another handle.
        let failures = disk.contents_mut().report_sync_failures(inode);
        if must_report(failures) || result.is_err() {
            return Ok((request, Err(error(DiskErrorKind::Io))));
        }
        Ok((request, Ok(())))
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
        self.take_log_lines();
        self.effects.push(effect);
    }

    fn take_log_lines(&mut self) {
        if self.disk.is_some() {
            self.effects.extend(logs::take_lines().into_iter().map(HandleEffect::Log));
        }
    }
}
