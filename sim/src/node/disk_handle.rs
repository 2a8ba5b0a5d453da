//! [`DiskHandle`], which names files by their whole path.

use std::borrow::Cow;
use std::fmt;

use crate::disk::{DiskError, DiskResult, DiskView, SyncCaller};
use crate::node::effects::RawEffect;
use crate::node::machine::Machine;

/// A handler's access to the disk. Writes reach the host's cache immediately, so later reads see
/// them. Only [`Context::sync`](crate::Context::sync) makes them durable.
///
/// A path such as `wal/current` needs no directory: a write creates it, and it is durable at once.
/// For a log of typed records, use `journal` instead. For code that must own its handle, use
/// [`FileSystem`](crate::FileSystem).
///
/// ```
/// # use seedbed_sim::*;
/// fn store<N: Node>(ctx: &mut Context<'_, N>, page: &[u8], to: NodeId, ack: N::Message) {
///     ctx.disk().write_at("pages", 4096, page).or_crash(ctx);
///     ctx.sync();
///     ctx.send(to, ack); // Leaves the host when the page is durable.
/// }
/// fn rotate<N: Node>(ctx: &mut Context<'_, N>) -> DiskResult {
///     ctx.disk().rename("wal/current", "wal/old")?;
///     ctx.disk().append("wal/current", b"WAL1")?;
///     ctx.sync_file("wal/current"); // The data.
///     ctx.sync_dir("wal"); // The names.
///     Ok(())
/// }
/// fn recover(disk: &mut DiskHandle<'_>) -> DiskResult<Vec<u8>> {
///     disk.sync_before_recovery()?;
///     disk.list("tmp/").iter().try_for_each(|path| disk.remove(path))?;
///     if disk.exists("wal/current") && *disk.read_at("wal/current", 0, 4)? != *b"WAL1" {
///         disk.remove("wal/current")?;
///     }
///     let Some(len) = disk.len("pages") else { return Ok(Vec::new()) };
///     disk.truncate("pages", len - len % 4096)?; // Drops an incomplete page.
///     Ok(disk.read("pages")?.into_owned())
/// }
/// ```
pub struct DiskHandle<'a> {
    pub(super) machine: &'a mut Machine,
    pub(super) effects: &'a mut Vec<RawEffect>,
    pub(super) directory: &'a str,
    pub(super) marks_disk: bool,
}

impl fmt::Debug for DiskHandle<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DiskHandle").field("directory", &self.directory).finish_non_exhaustive()
    }
}

impl DiskHandle<'_> {
    /// Prefixes `path` with the protocol's directory.
    fn full<'p>(&self, path: &'p str) -> Cow<'p, str> {
        if self.directory.is_empty() {
            return Cow::Borrowed(path);
        }
        Cow::Owned([self.directory, path].concat())
    }

    fn inspect<T>(&self, look: impl FnOnce(DiskView<'_>) -> T) -> T {
        self.machine.inspect_disk(|disk| look(disk.view().under(self.directory)))
    }

    /// Appends to a file, creating it if needed.
    pub fn append(&mut self, path: &str, bytes: &[u8]) -> Result<(), DiskError> {
        let path = self.full(path);
        self.machine.with_disk(|disk| disk.append(&path, bytes))
    }

    /// Writes at a byte offset; creates the file, and fills a gap before `offset` with zeros.
    pub fn write_at(&mut self, path: &str, offset: u64, bytes: &[u8]) -> Result<(), DiskError> {
        let path = self.full(path);
        self.machine.with_disk(|disk| disk.write_at(&path, offset, bytes))
    }

    /// Sets the length of a file. New bytes read as zeros.
    pub fn truncate(&mut self, path: &str, len: u64) -> Result<(), DiskError> {
        let path = self.full(path);
        self.machine.with_disk(|disk| disk.truncate(&path, len))
    }

    /// Renames a file, replacing any existing file `to`.
    pub fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError> {
        let (from, to) = (self.full(from), self.full(to));
        self.machine.with_disk(|disk| disk.rename(&from, &to))
    }

    /// Removes a file.
    pub fn remove(&mut self, path: &str) -> Result<(), DiskError> {
        let path = self.full(path);
        self.machine.with_disk(|disk| disk.remove(&path))
    }

    /// Reads a whole file. The read latency adds to the duration of the handler call.
    pub fn read(&mut self, path: &str) -> Result<Cow<'_, [u8]>, DiskError> {
        self.read_at(path, 0, u64::MAX)
    }

    /// Reads up to `len` bytes at `offset`. The read latency adds to the duration of the handler
    /// call.
    pub fn read_at(
        &mut self,
        path: &str,
        offset: u64,
        len: u64,
    ) -> Result<Cow<'_, [u8]>, DiskError> {
        let path = self.full(path);
        let machine = &mut *self.machine;
        let bytes = if machine.has_mount() {
            // The disk is behind a lock, so the result cannot borrow from it.
            machine.with_disk(|disk| Ok(disk.read_at(&path, offset, len)?.into_owned().into()))
        } else {
            machine.disk.read_at(&path, offset, len)
        };
        machine.reads.add(bytes.as_ref().map_or(0, |bytes: &Cow<'_, [u8]>| bytes.len()));
        bytes
    }

    /// Makes the writes of the previous process durable. Call it before reading them back: after a
    /// process crash they may be only in the page cache, and a power failure could take them away
    /// later. `journal::open` calls it for you.
    ///
    /// The rest of the handler call waits for the sync, as after [`File::sync`](crate::File::sync).
    /// The call is free if the previous process has left no unsynced writes.
    ///
    /// # Errors
    /// If the sync fails, the host reboots as with [`Context::reboot`](crate::Context::reboot),
    /// because the page cache would otherwise keep showing the lost data.
    pub fn sync_before_recovery(&mut self) -> DiskResult {
        if !self.machine.with_disk(|disk| disk.take_inherited_writes()) {
            return Ok(());
        }
        self.machine.collect_side_effects(self.effects);
        let operation = self.machine.inspect_disk(|disk| disk.operation_next());
        let (request, result) =
            self.machine.with_disk(|disk| disk.request_sync_with_result(None, SyncCaller::Blocks));
        if request.sync().is_some() {
            // The marks let a crash between two disk calls fall on either side of the sync.
            if self.marks_disk {
                self.effects.push(RawEffect::DiskAt(operation));
            }
            self.effects.push(RawEffect::Block { request, operation });
            if self.marks_disk {
                self.effects.push(RawEffect::DiskAt(operation));
            }
        }
        if let Err(error) = &result {
            // Another protocol on this host may recover in the same step, and must stop as well.
            self.machine.with_disk(|disk| disk.set_unseen_error(Some(error.clone())));
            self.machine.is_rebooting = true;
            self.effects.push(RawEffect::Crash);
            self.machine.remember_crash();
        }
        result
    }

    /// Simulates `bytes` of I/O without storing data, for protocols that model data only by size.
    /// The next [`Context::sync`](crate::Context::sync) waits for this I/O.
    pub fn charge_io(&mut self, bytes: u64) {
        self.machine.with_disk(|disk| disk.charge_io(bytes));
    }

    /// The paths of the files that begin with `prefix`, in byte order.
    pub fn list(&self, prefix: &str) -> Vec<String> {
        self.inspect(|view| view.list(prefix).map(str::to_owned).collect())
    }

    /// The length of a file in bytes, or `None` if it does not exist.
    pub fn len(&self, path: &str) -> Option<u64> {
        self.inspect(|view| view.len(path))
    }

    /// Whether the file exists.
    pub fn exists(&self, path: &str) -> bool {
        self.len(path).is_some()
    }
}
