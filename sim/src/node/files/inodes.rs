//! A disk by inode numbers, for the runtimes that simulate Linux.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::disk::{
    Attributes, Contents, DiskOperation, DiskResult, DiskSnapshot, FileTimes, InodeId,
    InstalledInode, Metadata, SyncPart,
};
use crate::node::files::{FileSystem, SyncToken};

/// The layer below the system calls of a hosted program. Protocols use [`FileSystem`] instead.
///
/// It knows no permissions and follows no links. An inode is a number as in [`Metadata::inode`].
///
/// # Panics
/// The calls that cannot fail panic outside a handler of the host.
#[derive(Clone, Debug)]
pub struct Inodes(FileSystem);

impl Inodes {
    /// From now on, the disk stores whole sectors, and a length can survive without its data.
    pub fn new(files: FileSystem) -> Inodes {
        let inodes = Inodes(files);
        inodes.inspect(Contents::use_pages);
        inodes
    }

    /// Runs a call that adds no operation to the journal, and so needs no crash point.
    fn inspect<T>(&self, call: impl FnOnce(&mut Contents) -> T) -> T {
        call(self.0.mount.lock().disk.as_mut().expect("a handler is running").contents_mut())
    }

    /// The same disk, by paths.
    pub fn files(&self) -> &FileSystem {
        &self.0
    }

    /// The directory at which paths start.
    pub fn root(&self) -> u64 {
        self.0.root.0
    }

    /// The inode that has this name.
    pub fn lookup(&self, directory: u64, name: &str) -> Option<u64> {
        self.inspect(|contents| contents.lookup(InodeId(directory), name)).map(|inode| inode.0)
    }

    /// The names in a directory with their inodes, sorted by name.
    pub fn entries(&self, directory: u64) -> Vec<(String, u64)> {
        let own = |(name, inode): (&str, InodeId)| (name.to_owned(), inode.0);
        self.inspect(|contents| contents.entries(InodeId(directory)).map(own).collect())
    }

    /// One absolute path of an inode. That of a directory ends with a slash.
    pub fn path_of(&self, inode: u64) -> Option<String> {
        self.inspect(|contents| {
            let root = contents.path_of(self.0.root)?;
            Some(format!("/{}", contents.path_of(InodeId(inode))?.strip_prefix(root)?))
        })
    }

    /// The length and the kind.
    pub fn metadata(&self, inode: u64) -> Metadata {
        self.inspect(|contents| contents.metadata(InodeId(inode)))
    }

    /// The number of hard links. As on Linux, a directory has 2, and 1 for each subdirectory.
    pub fn links(&self, inode: u64) -> u32 {
        let inode = InodeId(inode);
        self.inspect(|contents| {
            if !inode.is_directory() || contents.path_of(inode).is_none() {
                return contents.name_count(inode);
            }
            2 + contents.entries(inode).filter(|(_, child)| child.is_directory()).count() as u32
        })
    }

    /// The parts of a range that take space, in order. Reserved ones may lie beyond the file's end.
    pub fn allocated_ranges(&self, file: u64, within: Range<u64>) -> Vec<Range<u64>> {
        self.inspect(|contents| contents.allocated_ranges(InodeId(file), within))
    }

    /// The space that all files take.
    pub fn used_bytes(&self) -> u64 {
        self.inspect(|contents| contents.used_bytes())
    }

    /// The limit that the host's settings or a fault put on that space.
    pub fn capacity(&self) -> Option<u64> {
        self.inspect(|contents| contents.capacity_now())
    }

    /// `None` before [`Inodes::initialize_attributes`].
    pub fn attributes(&self, inode: u64) -> Option<Attributes> {
        self.inspect(|contents| contents.attributes(InodeId(inode)).cloned())
    }

    /// Sets the first attributes. They are durable as soon as the inode has a durable name.
    pub fn initialize_attributes(&self, inode: u64, attributes: Attributes) {
        self.inspect(|contents| contents.initialize_attributes(InodeId(inode), attributes));
    }

    /// Sets the times as a side effect of another call. No fault applies.
    pub fn touch(&self, inode: u64, times: FileTimes) {
        self.inspect(|contents| contents.touch(InodeId(inode), times));
    }

    /// Replaces the attributes. They are durable after a sync of [`SyncPart::Everything`].
    pub fn change_attributes(&self, inode: u64, attributes: Attributes) -> DiskResult {
        self.0.mount.call(DiskOperation::Write, "", |contents| {
            contents.change_attributes(InodeId(inode), attributes)
        })
    }

    /// Keeps an inode usable after the removal of its last name, until [`Inodes::release`].
    pub fn hold(&self, inode: u64) {
        self.inspect(|contents| contents.add_handle(InodeId(inode)));
    }

    /// Undoes one [`Inodes::hold`].
    pub fn release(&self, inode: u64) {
        self.inspect(|contents| contents.close(InodeId(inode)));
    }

    /// Creates an empty file or directory, and returns its inode.
    pub fn create(&self, directory: u64, name: &str, is_directory: bool) -> DiskResult<u64> {
        self.0.mount.call(DiskOperation::Open, name, |contents| {
            Ok(contents.create_in(InodeId(directory), name, is_directory)?.0)
        })
    }

    /// Creates a durable inode. The name must be free, and that of a file must have no change that
    /// is not yet durable.
    pub fn install(&self, directory: u64, name: &str, new: InstalledInode) -> u64 {
        self.inspect(|contents| contents.install(InodeId(directory), name, new))
    }

    /// Each [`InstalledInode::origin`] by its inode, which may no longer exist.
    pub fn origins(&self) -> BTreeMap<u64, Vec<u8>> {
        self.inspect(|contents| contents.origins().clone())
    }

    /// Replaces all files of the disk. The new ones are durable.
    pub fn restore(&self, snapshot: &DiskSnapshot) {
        self.inspect(|contents| contents.restore(snapshot));
    }

    /// Creates a file without a name, which has one [hold](Inodes::hold).
    pub fn create_unnamed(&self, directory: u64) -> DiskResult<u64> {
        self.0.mount.call(DiskOperation::Open, "", |contents| {
            Ok(contents.create_unnamed(InodeId(directory))?.0)
        })
    }

    /// Swaps the inodes of two names, each given with its directory. A crash keeps both changes or
    /// neither. Neither name may lie below the other.
    pub fn exchange(&self, names: [(u64, &str); 2]) -> DiskResult {
        let names = names.map(|(directory, name)| (InodeId(directory), name));
        self.0.mount.call(DiskOperation::Rename, "", |contents| contents.exchange(names))
    }

    /// Gives a file a name. The file must have one already, or come from
    /// [`Inodes::create_unnamed`].
    pub fn link(&self, directory: u64, name: &str, file: u64) -> DiskResult {
        self.0.mount.call(DiskOperation::Open, name, |contents| {
            contents.link_in(InodeId(directory), name, InodeId(file))
        })
    }

    /// Like [`File::read_at`](crate::File::read_at).
    pub fn read(&self, file: u64, offset: u64, len: u64) -> DiskResult<Vec<u8>> {
        let result = self.0.mount.call(DiskOperation::Read, "", |contents| {
            Ok(contents.read_open(InodeId(file), offset, len)?.into_owned())
        });
        self.0.mount.lock().reads.add(result.as_ref().map_or(0, Vec::len));
        result
    }

    /// Like [`File::write_at`](crate::File::write_at).
    pub fn write(&self, file: u64, offset: u64, bytes: &[u8]) -> DiskResult<usize> {
        self.0.mount.call(DiskOperation::Write, "", |contents| {
            contents.write_open(InodeId(file), offset, bytes)
        })
    }

    /// Like [`File::set_len`](crate::File::set_len).
    pub fn set_len(&self, file: u64, len: u64) -> DiskResult {
        let mount = &self.0.mount;
        mount.call(DiskOperation::Truncate, "", |contents| contents.set_len(InodeId(file), len))
    }

    /// Reserves space for a range. A shorter file grows.
    pub fn allocate(&self, file: u64, range: Range<u64>) -> DiskResult {
        self.0.mount.call(DiskOperation::Allocate, "", |contents| {
            contents.allocate_open(InodeId(file), range)
        })
    }

    /// Like [`Inodes::allocate`], but the file keeps its length.
    pub fn reserve(&self, file: u64, range: Range<u64>) -> DiskResult {
        self.0
            .mount
            .call(DiskOperation::Allocate, "", |contents| contents.reserve(InodeId(file), range))
    }

    /// Replaces the existing bytes in a range by zeros. The change is as durable as a new length.
    pub fn zero(&self, file: u64, range: Range<u64>, frees_space: bool) -> DiskResult {
        self.0.mount.call(DiskOperation::Allocate, "", |contents| {
            contents.zero(InodeId(file), range, frees_space)
        })
    }

    /// The number of a file's failed syncs that a newly opened file need not report.
    pub fn reported_sync_failures(&self, file: u64) -> u32 {
        self.inspect(|contents| contents.reported_sync_failures(InodeId(file)))
    }

    /// Starts a sync, whose result goes to [`Node::on_synced`](crate::Node::on_synced).
    /// `must_report` gets the number of the file's failed syncs. If it returns true, this sync
    /// fails too.
    pub fn start_sync(
        &self,
        inode: u64,
        part: SyncPart,
        must_report: impl FnOnce(u32) -> bool,
    ) -> DiskResult<SyncToken> {
        self.0.mount.start_sync_of_part(InodeId(inode), part, self.0.root, must_report)
    }

    /// Starts a sync that stores nothing. It times a sync of a [`SharedDisk`](super::SharedDisk),
    /// which has no device of its own.
    pub fn start_empty_sync(&self) -> SyncToken {
        self.0.mount.start_empty_sync(self.0.root)
    }

    /// Starts a sync of the whole disk.
    pub fn start_sync_all(&self) -> DiskResult<SyncToken> {
        self.0.mount.start_sync(None, self.0.root)
    }
}
