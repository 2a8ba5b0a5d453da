//! Syncs and crashes, which move operations from the journal to the durable tree.

use std::collections::BTreeSet;

use super::contents::Contents;
use super::crash::{self, CrashLoss, CrashModel};
use super::dependencies::FileSystemKind;
use super::error::{DiskError, DiskErrorKind, DiskOperation, DiskResult};
use super::fault_state::{BadWrite, FaultState};
use super::fingerprint::OperationTag;
use super::inode::InodeId;
use super::journal::{Change, Operation, SyncInFlight};
use super::sync::{SyncCaller, SyncId, SyncPart, SyncRequest};
use super::tree::Tree;
use crate::util::vec_map::VecMap;

/// Syncs.
impl Contents {
    /// Requests a sync of one file or directory, or of everything if `target` is `None`.
    pub(super) fn request_sync(&mut self, target: Option<(InodeId, SyncPart)>) -> SyncRequest {
        // ext4 stores the times together with the length.
        let has_times = self.kind == FileSystemKind::Ext4
            || target.is_none_or(|(_, part)| part.has_attributes());
        if self.journal.is_paged && has_times {
            self.durable.adopt_times(&self.cache, target.map(|(inode, _)| inode));
        }
        let request = match target {
            None => self.journal.cover_all(),
            Some((inode, part)) => self.journal.cover_inode(inode, part, self.kind),
        };
        if let SyncRequest::Starts(id) = request {
            self.fingerprint.entry(OperationTag::SyncRequested).word(id.0);
        }
        request
    }

    /// Requests a sync and decides at once whether it will fail, so that the caller can have the
    /// result. A handler cannot be suspended until the sync completes.
    pub(super) fn request_sync_with_result(
        &mut self,
        target: Option<(InodeId, SyncPart)>,
        caller: SyncCaller,
    ) -> (SyncRequest, DiskResult) {
        // Earlier syncs come first. If one fails, this request covers its names again.
        self.decide_all();
        let request = self.request_sync(target);
        if let SyncRequest::Starts(_) = request {
            self.journal.in_flight.back_mut().expect("the sync is in flight").caller = caller;
            self.decide_all();
        }
        // A sync of everything also fails with an earlier one, unless a call has returned that
        // error.
        let counts = |sync: &&SyncInFlight| {
            request == SyncRequest::Starts(sync.id)
                || (target.is_none() && sync.caller != SyncCaller::Blocks)
        };
        let syncs = self.journal.in_flight.iter().filter(counts);
        let path = syncs.filter_map(|sync| sync.failed.as_ref()?.values().next()).next();
        let unseen = self.unseen_error.take_if(|_| target.is_none());
        let error = unseen.or(path.map(|path| sync_error(path)));
        (request, error.map_or(Ok(()), Err))
    }

    /// Requests a sync that stores nothing, and cannot fail.
    pub(crate) fn request_empty_sync(&mut self) -> SyncRequest {
        self.journal.cover_nothing()
    }

    /// The number of failed syncs of a file that a new handle need not report.
    pub(crate) fn reported_sync_failures(&self, file: InodeId) -> u32 {
        let failures = self.sync_failures.get(&file).copied().unwrap_or_default();
        if failures.is_reported { failures.count } else { failures.count.saturating_sub(1) }
    }

    /// Returns the number of failed syncs of a file, which a handle is about to report.
    ///
    /// Linux reports a failure once to each open handle. A retry then succeeds, although the data
    /// is lost (Rebello et al., ATC 2020, section 3).
    pub(crate) fn report_sync_failures(&mut self, file: InodeId) -> u32 {
        let Some(failures) = self.sync_failures.get_mut(&file) else { return 0 };
        failures.is_reported = true;
        failures.count
    }

    fn decide_all(&mut self) {
        for place in 0..self.journal.in_flight.len() {
            self.decide(place);
        }
    }

    /// Decides for which files the sync at this place of the queue fails, unless that is decided.
    fn decide(&mut self, place: usize) {
        if self.journal.in_flight[place].failed.is_some() {
            return;
        }
        let mut failed = VecMap::new();
        if let Some(mut fault_state) = self.fault_state.take() {
            let sync = self.journal.in_flight[place].clone();
            let names = self.names_of(&sync);
            let mut paths: Vec<&str> = names.values().map(|name| &**name).collect();
            paths.dedup();
            let failing = fault_state.failing(&paths);
            self.fault_state = Some(fault_state);
            failed = names.clone();
            failed.retain(|_, path| failing.contains(&&**path));
            if !failed.is_empty() {
                self.journal.postpone_names(&sync);
                // Only data changes are left in the sync.
                let mut damaged: BTreeSet<InodeId> =
                    self.journal.covered(&sync).map(|operation| operation.file).collect();
                damaged.retain(|file| failed.contains_key(file));
                for file in damaged {
                    let failures = self.sync_failures.entry(file).or_default();
                    failures.count += 1;
                    failures.is_reported = false;
                }
            }
        }
        self.journal.in_flight[place].failed = Some(failed);
    }

    /// Completes the syncs up to `last`. Returns whether anything became durable.
    pub(super) fn complete_syncs(&mut self, last: SyncId) -> bool {
        let mut applied = false;
        while self.journal.in_flight.front().is_some_and(|sync| sync.id <= last) {
            if self.fault_state.is_some() {
                self.decide(0);
            }
            let sync = self.journal.in_flight.pop_front().expect("the sync is in flight");
            applied |= self.complete(&sync);
        }
        applied
    }

    fn complete(&mut self, sync: &SyncInFlight) -> bool {
        let mut unlinked = Vec::new();
        let fails = sync.failed.as_ref().is_some_and(|failed| !failed.is_empty());
        let tag = if fails { OperationTag::SyncFailed } else { OperationTag::SyncCompleted };
        self.fingerprint.entry(tag).word(sync.id.number());
        let mut applied = false;
        if fails || self.fault_state.is_some() {
            applied = self.complete_with_faults(sync, &mut unlinked);
        } else {
            let Self { durable, journal, store, .. } = self;
            journal.finish(sync, |operation, written| {
                unlinked.extend(durable.apply(operation.file, &operation.change, written, store));
                applied = true;
            });
        }
        for inode in unlinked {
            // A hard link in another directory can become durable after the removal.
            if self.durable.names.count(inode) > 0 || self.journal.will_name(inode) {
                continue;
            }
            self.durable.drop_inode(inode);
            // A sync of an open file takes time and can fail, even if the file has no name.
            if !self.open.contains_key(&inode) {
                self.journal.forget_data(inode);
            }
        }
        self.journal.sweep();
        applied
    }

    #[cold]
    fn complete_with_faults(&mut self, sync: &SyncInFlight, unlinked: &mut Vec<InodeId>) -> bool {
        // The fault may have ended since the disk decided that this sync fails.
        let mut fault_state = self.fault_state.take().unwrap_or_default();
        let failed = sync.failed.clone().unwrap_or_default();
        let names = self.names_of(sync);
        let mut applied = false;
        let mut journal = std::mem::take(&mut self.journal);
        journal.finish(sync, |operation, written| {
            if !failed.contains_key(&operation.file) {
                let name = names.get(&operation.file).map_or("", |name| name);
                self.perform(name, operation, written, &mut fault_state, unlinked);
                applied = true;
            } else if let Some(from) = operation.change.data_from() {
                fault_state.diverge(operation.file, from);
            }
        });
        self.journal = journal;
        let mut errors: Vec<DiskError> = failed.values().map(|path| sync_error(path)).collect();
        errors.dedup();
        for error in errors {
            match sync.caller {
                SyncCaller::HoldsOutputs => fault_state.sync_errors.push((sync.id, error)),
                SyncCaller::Blocks | SyncCaller::IsNotified => {
                    fault_state.returned_errors.push(error);
                }
            }
        }
        self.fault_state = Some(fault_state);
        applied
    }

    /// Applies a change to the durable tree. A fault may lose, tear or misdirect a write.
    fn perform(
        &mut self,
        name: &str,
        operation: &Operation,
        written: &[u8],
        fault_state: &mut FaultState,
        unlinked: &mut Vec<InodeId>,
    ) {
        let &Operation { file, ref change, .. } = operation;
        let bad_write = match change {
            Change::Write { offset, len, .. } => {
                let bad_write = fault_state.bad_write(name, (file, *offset, *len), &self.durable);
                bad_write.map(|bad_write| (*offset, bad_write))
            }
            _ => None,
        };
        let Some((offset, bad_write)) = bad_write else {
            unlinked.extend(self.durable.apply(file, change, written, &mut self.store));
            return clear_rot(fault_state, file, change, written.len() as u64);
        };
        fault_state.diverge(file, offset);
        self.fingerprint.entry(OperationTag::BadWrite);
        match bad_write {
            BadWrite::Lost => {
                self.fingerprint.word(0);
            }
            BadWrite::Torn(parts) => {
                for part in parts {
                    self.put(file, offset + part.start as u64, &written[part], fault_state);
                }
            }
            BadWrite::Misdirected { file, offset, len } => {
                fault_state.diverge(file, offset);
                self.put(file, offset, &written[..len], fault_state);
            }
        }
    }

    /// Stores a torn or misdirected write. Also hashes the actual location, which the fingerprint
    /// would otherwise miss.
    fn put(&mut self, file: InodeId, offset: u64, bytes: &[u8], fault_state: &mut FaultState) {
        let end = offset + bytes.len() as u64;
        self.fingerprint.word(file.0).word(offset).word(end);
        self.durable.write(file, offset, bytes, &mut self.store);
        fault_state.rot.clear(file, offset..end);
    }

    /// Returns the paths of the inodes that a sync covers, as the node sees them. A removed inode
    /// keeps its last path.
    fn names_of(&self, sync: &SyncInFlight) -> VecMap<InodeId, Box<str>> {
        let (cache, durable) = (&self.cache.names, &self.durable.names);
        let mut names = VecMap::new();
        for &Operation { file, ref change, is_paged, .. } in self.journal.covered(sync) {
            let last_path = || {
                let entry = change.entries().last()?;
                cache.path_of_entry(entry).or_else(|| durable.path_of_entry(entry))
            };
            let path = (cache.path_of(file).map(Box::from))
                .or_else(|| last_path().map(Box::from))
                .or_else(|| durable.path_of(file).map(Box::from));
            // A hosted program can sync a file before it gives that file its first name.
            if let Some(path) = path.or_else(|| is_paged.then(Box::default)) {
                names.entry(file).or_insert(path);
            }
        }
        names
    }
}

/// Crashes. The operations from the number `end` on were never executed.
impl Contents {
    /// Ends the process. The cache and the journal stay, but the syncs in flight do not complete.
    pub(super) fn crash_process(&mut self, end: u64) {
        self.fingerprint.entry(OperationTag::ProcessCrash).word(end);
        self.journal.cancel_syncs();
        self.close_all();
        let never_ran = |operation: &Operation| operation.number >= end;
        if self.journal.live().any(never_ran) {
            // The handler has already changed the cache, so rebuild it from the durable tree.
            let touched = touched_files(self.journal.live().filter(|late| never_ran(late)));
            self.journal.discard(never_ran);
            let mut rebuilt = self.durable.clone();
            for &Operation { file, ref change, .. } in self.journal.live() {
                rebuilt.apply(file, change, self.journal.written(change), &mut self.store);
            }
            rebuilt.drop_unreachable();
            rebuilt.adopt_times(&self.cache, None);
            self.cache.restore(&rebuilt, touched, &mut self.store);
        }
        self.has_inherited_writes = self.journal.live().next().is_some();
    }

    pub(super) fn fail_power(
        &mut self,
        end: u64,
        model: CrashModel,
        draw: &mut dyn FnMut(u64) -> u64,
    ) -> CrashLoss {
        self.open.clear();
        self.has_inherited_writes = false;
        self.sync_failures.clear();
        self.unseen_error = None;
        let happened: Vec<&Operation> =
            self.journal.live().take_while(|operation| operation.number < end).collect();
        let stored_len = |file| self.durable.file(file).map_or(0, super::inode::Inode::len);
        let fates = crash::fates(model, self.kind, &happened, &stored_len, draw);
        let changes = self.list_losses(&happened, &fates);
        let mut loss = CrashLoss { changes, ..CrashLoss::default() };

        let Self { cache, durable, journal, fingerprint, store, fault_state, .. } = self;
        fingerprint.entry(OperationTag::Crash);
        let may_keep_length = matches!(model, CrashModel::Reorder | CrashModel::Chosen { .. });
        for (operation, fate) in journal.live().zip(fates) {
            let &Operation { file, ref change, .. } = operation;
            fingerprint.word(fate);
            let written = journal.written(change);
            let survivors = &written[..super::inode::index(fate.min(written.len() as u64))];
            if fate != crash::LOST {
                durable.apply(file, change, survivors, store);
                durable.adopt_times(cache, Some(file));
                if let Some(fault_state) = fault_state {
                    clear_rot(fault_state, file, change, survivors.len() as u64);
                }
            } else if operation.is_paged
                && may_keep_length
                && durable.keep_length_of(operation, store, draw)
            {
                fingerprint.entry(OperationTag::Truncate);
                loss.changes.has_zeros = true;
            }
            loss.operations += u64::from(fate != crash::KEPT);
            loss.bytes += (written.len() - survivors.len()) as u64;
        }
        // Do this only after all operations: a later one may make a directory reachable.
        durable.drop_unreachable();
        let mut touched = touched_files(journal.live());
        if let Some(fault_state) = fault_state {
            touched.append(&mut fault_state.diverged);
            fault_state.crash(durable);
        }
        cache.restore(durable, touched, store);
        journal.clear();
        loss
    }

    pub(super) fn blank(&mut self) -> bool {
        self.fingerprint.entry(OperationTag::Blank);
        let held = [&self.cache, &self.durable].iter().any(|tree| !tree.files.is_empty());
        self.unseen_error = None;
        self.cache = Tree::EMPTY;
        self.durable = Tree::EMPTY;
        self.origins.clear();
        self.journal.clear();
        if let Some(fault_state) = &mut self.fault_state {
            fault_state.blank();
        }
        held
    }
}

fn sync_error(path: &str) -> DiskError {
    DiskError::new(DiskOperation::Sync, path, DiskErrorKind::Io)
}

/// The file of each data change, with the lowest offset that it affects.
fn touched_files<'a>(operations: impl Iterator<Item = &'a Operation>) -> Vec<(InodeId, u64)> {
    let touched = |operation: &Operation| Some((operation.file, operation.change.data_from()?));
    operations.filter_map(touched).collect()
}

/// Overwriting or truncating durable bytes removes their bit rot.
fn clear_rot(fault_state: &mut FaultState, file: InodeId, change: &Change, written: u64) {
    match change {
        Change::Write { offset, .. } => fault_state.rot.clear(file, *offset..offset + written),
        Change::Truncate { len } => fault_state.rot.clear(file, *len..u64::MAX),
        Change::Zero { start, end, .. } => fault_state.rot.clear(file, *start..*end),
        Change::Allocate { .. }
        | Change::Attributes(_)
        | Change::Create(_)
        | Change::Link(_)
        | Change::Rename(_)
        | Change::Remove(_) => {}
    }
}
