//! The files of one program.

use std::collections::BTreeMap;

use nix::errno::Errno;
use nix::libc;
use seedbed_linux::exits::DiskTrouble;
use seedbed_sim::{DiskError, DiskErrorKind, DiskResult, File, FileSystem, OpenFlags, SyncToken};

use crate::linux::queries::{FileQuery, FinishedSync, Handle, PathQuery, Response};

/// The unit in which Linux caches a file and writes it back.
const PAGE_BYTES: u64 = 4096;

/// Writes each page separately, so that a power failure can lose one from the middle. Returns the
/// number of bytes written. A disk that fills up after the first page only shortens the write.
fn write_pages(file: &File, bytes: &[u8], offset: u64) -> DiskResult<usize> {
    let mut written = 0;
    loop {
        let position = offset + written as u64;
        let rest_of_page = (PAGE_BYTES - position % PAGE_BYTES) as usize;
        let end = bytes.len().min(written + rest_of_page);
        match file.write_at(&bytes[written..end], position) {
            Ok(count) => written += count,
            Err(error) if written > 0 && error.kind == DiskErrorKind::NoSpace => {}
            Err(error) => return Err(error),
        }
        if written < end || written == bytes.len() {
            return Ok(written);
        }
    }
}

#[derive(Debug)]
pub(in crate::linux) struct DiskDevice {
    files: FileSystem,
    /// One handle stands for all descriptors of a file. Its number is that of the inode.
    open: BTreeMap<Handle, File>,
    /// The thread that waits for each sync.
    syncs: BTreeMap<SyncToken, i32>,
    pub(in crate::linux) finished_syncs: Vec<FinishedSync>,
    /// The worst fault that has reached the program since its node last asked.
    pub(in crate::linux) trouble: Option<DiskTrouble>,
}

impl DiskDevice {
    pub(in crate::linux) fn new(files: FileSystem) -> DiskDevice {
        let (open, syncs) = (BTreeMap::new(), BTreeMap::new());
        DiskDevice { files, open, syncs, finished_syncs: Vec::new(), trouble: None }
    }

    pub(in crate::linux) fn on_synced(&mut self, token: SyncToken, result: DiskResult) {
        let Some(thread) = self.syncs.remove(&token) else { return };
        self.finished_syncs.push(FinishedSync { thread, has_failed: result.is_err() });
        if result.is_err() {
            self.trouble = Some(DiskTrouble::FailedSync);
        }
    }

    pub(in crate::linux) fn sync_all(&mut self) -> Response {
        let result = self.files.sync_all();
        if result.is_err() {
            self.trouble = Some(DiskTrouble::FailedSync);
        }
        self.respond(result.map(|()| Response::default()))
    }

    pub(in crate::linux) fn answer_for_file(
        &mut self,
        handle: Handle,
        query: FileQuery,
    ) -> Response {
        let result = self.use_file(handle, query);
        let metadata = self.open.get(&handle).and_then(|file| file.metadata().ok());
        Response { length: metadata.map_or(0, |metadata| metadata.len), ..self.respond(result) }
    }

    fn use_file(&mut self, handle: Handle, query: FileQuery) -> DiskResult<Response> {
        let file = &self.open[&handle];
        let mut response = Response::default();
        match query {
            FileQuery::Read { offset, length } => {
                let left = file.metadata()?.len.saturating_sub(offset);
                response.bytes.resize(length.min(left) as usize, 0);
                file.read_at(&mut response.bytes, offset)?;
            }
            FileQuery::Write { offset, bytes } => {
                response.value = write_pages(file, &bytes, offset)? as u64;
                if response.value < bytes.len() as u64 {
                    self.trouble.get_or_insert(DiskTrouble::FailedCall);
                }
            }
            FileQuery::SetLength(length) => file.set_len(length)?,
            FileQuery::Allocate(length) => file.allocate(length)?,
            FileQuery::StartSync { thread } => {
                self.syncs.insert(file.start_sync()?, thread);
            }
            FileQuery::Close => {
                self.open.remove(&handle);
            }
        }
        Ok(response)
    }

    pub(in crate::linux) fn answer_for_path(&mut self, path: &str, query: PathQuery) -> Response {
        let result = self.use_path(path, query);
        self.respond(result)
    }

    fn use_path(&mut self, path: &str, query: PathQuery) -> DiskResult<Response> {
        let mut response = Response::default();
        match query {
            PathQuery::Open => {
                let metadata = self.files.metadata(path)?;
                let mut flags = OpenFlags::READ;
                flags.set(OpenFlags::WRITE, !metadata.is_dir);
                self.open.insert(metadata.inode, self.files.open(path, flags)?);
                response.value = metadata.inode;
            }
            PathQuery::Prepare { flags: given } => {
                let has = |bits: i32| given & bits == bits;
                let mut flags = OpenFlags::WRITE;
                flags.set(OpenFlags::CREATE, has(libc::O_CREAT));
                flags.set(OpenFlags::CREATE_NEW, has(libc::O_CREAT | libc::O_EXCL));
                flags.set(OpenFlags::TRUNCATE, has(libc::O_TRUNC));
                self.files.open(path, flags)?;
            }
            PathQuery::CreateFolder => self.files.create_dir(path)?,
            PathQuery::RemoveFile => self.files.remove_file(path)?,
            PathQuery::RemoveFolder => self.files.remove_dir(path)?,
            PathQuery::Rename { to } => self.files.rename(path, to)?,
        }
        Ok(response)
    }

    fn respond(&mut self, result: DiskResult<Response>) -> Response {
        result.unwrap_or_else(|error| {
            if matches!(error.kind, DiskErrorKind::Io | DiskErrorKind::NoSpace) {
                self.trouble.get_or_insert(DiskTrouble::FailedCall);
            }
            Response { error: errno_of(&error) as i32, ..Response::default() }
        })
    }
}

fn errno_of(error: &DiskError) -> Errno {
    match error.kind {
        DiskErrorKind::NotFound => Errno::ENOENT,
        DiskErrorKind::TooLarge => Errno::EFBIG,
        DiskErrorKind::Io | DiskErrorKind::OutsideStep => Errno::EIO,
        DiskErrorKind::NoSpace => Errno::ENOSPC,
        DiskErrorKind::AlreadyExists => Errno::EEXIST,
        DiskErrorKind::NotADirectory => Errno::ENOTDIR,
        DiskErrorKind::IsADirectory => Errno::EISDIR,
        DiskErrorKind::DirectoryNotEmpty => Errno::ENOTEMPTY,
        DiskErrorKind::InvalidInput => Errno::EINVAL,
        DiskErrorKind::WrongMode => Errno::EBADF,
    }
}
