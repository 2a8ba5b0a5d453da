//! The file server: executes each request at most once, and replies when it is durable.

use std::collections::BTreeMap;
use std::ops::Range;

use seedbed_common::Content;
use seedbed_common::parts::journal;
use seedbed_services::files::{FileOp, FileRet, ListedFile};
use seedbed_sim::disk::{DiskErrorKind, DiskOperation};
use seedbed_sim::{Context, DiskError, DiskHandle, DiskResult, NodeId, OpId, VecMap};
use serde::Serialize;

use super::{Directory, DirectoryMessage};
use crate::directory::extents::{ChecksumError, Extents};

/// The path prefix of the files on the server's disk.
pub(super) const FILE_PREFIX: &str = "files/";

/// The path of the journal of completed requests.
const REPLY_JOURNAL: &str = "done";

#[derive(Debug, Default, Serialize)]
pub(super) struct FileServer {
    files: VecMap<String, Extents>,
    /// The serial number of the last write. A later write overwrites an earlier one.
    last_serial: u64,
    /// The duplicate request cache. It forgets nothing, because any number of other requests may
    /// complete while a host is cut off and waits to repeat its own.
    #[serde(skip)]
    requests: BTreeMap<OpId, RequestState>,
}

#[derive(Debug)]
enum RequestState {
    /// The operation is applied, but not durable yet.
    Syncing,
    Completed(FileRet),
}

pub(super) fn path_of(name: &str) -> String {
    [FILE_PREFIX, name].concat()
}

/// Requests and duplicates.
impl FileServer {
    pub(super) fn open(ctx: &mut Context<'_, Directory>) -> DiskResult<FileServer> {
        let mut server = FileServer::default();
        let mut disk = ctx.disk();
        disk.sync_before_recovery()?;
        for path in disk.list(FILE_PREFIX) {
            let (file, _) = Extents::open(&mut disk, &path)?;
            server.last_serial = server.last_serial.max(file.highest_serial());
            server.files.insert(path[FILE_PREFIX.len()..].to_owned(), file);
        }
        for (id, ret) in journal::open(&mut disk, REPLY_JOURNAL)? {
            server.cache_reply(id, ret);
        }
        Ok(server)
    }

    pub(super) fn on_request(
        &mut self,
        ctx: &mut Context<'_, Directory>,
        caller: NodeId,
        id: OpId,
        op: &FileOp,
    ) -> DiskResult {
        match self.requests.get(&id) {
            // A duplicate gets the cached reply. Executing it again could undo newer writes.
            Some(RequestState::Completed(ret)) => {
                ctx.sync();
                ctx.send(caller, DirectoryMessage::FileReply { id, ret: ret.clone() });
            }
            // The reply follows when the sync has finished.
            Some(RequestState::Syncing) => {}
            None => {
                let ret = self.execute(&mut ctx.disk(), op)?;
                ctx.sync();
                // A read-only request is safe to repeat, so it bypasses the cache.
                if let FileOp::Read(..) | FileOp::List(_) | FileOp::Length(_) = op {
                    ctx.send(caller, DirectoryMessage::FileReply { id, ret });
                } else {
                    let previous = self.requests.insert(id, RequestState::Syncing);
                    assert!(previous.is_none(), "a cached request must not be executed again");
                    ctx.send(ctx.me(), DirectoryMessage::Durable { caller, id, ret });
                }
            }
        }
        Ok(())
    }

    /// The operation is durable, and only now does its reply enter the journal. With a single sync
    /// for both, a crash could keep the reply but lose the operation.
    pub(super) fn on_durable(
        &mut self,
        ctx: &mut Context<'_, Directory>,
        caller: NodeId,
        id: OpId,
        ret: FileRet,
    ) -> DiskResult {
        self.cache_reply(id, ret.clone());
        journal::append(&mut ctx.disk(), REPLY_JOURNAL, &(id, &ret))?;
        ctx.sync();
        ctx.send(caller, DirectoryMessage::FileReply { id, ret });
        Ok(())
    }

    fn cache_reply(&mut self, id: OpId, ret: FileRet) {
        self.requests.insert(id, RequestState::Completed(ret));
    }
}

/// File operations. Each changes the disk first and the in-memory index second, so a disk error
/// leaves the two consistent.
impl FileServer {
    fn execute(&mut self, disk: &mut DiskHandle<'_>, op: &FileOp) -> DiskResult<FileRet> {
        Ok(match op {
            FileOp::Create(name) => {
                self.create(disk, name)?;
                FileRet::Done
            }
            FileOp::Read(name, offset, len) => {
                let content = self.read(disk, name, *offset..offset.saturating_add(*len))?;
                content.map_or(FileRet::NoFile, FileRet::Content)
            }
            FileOp::Write(name, offset, content) => {
                self.write(disk, name, Some(*offset), content)?;
                FileRet::Done
            }
            FileOp::Append(name, record) => FileRet::At(self.write(disk, name, None, record)?),
            FileOp::Rename(from, to) => self.rename(disk, from, to)?,
            FileOp::Remove(name) => {
                self.remove(disk, name)?;
                FileRet::Done
            }
            FileOp::List(prefix) => FileRet::Listed(self.list(prefix)),
            FileOp::Length(name) => match self.files.get(name) {
                Some(file) => FileRet::Length(file.len()),
                None => FileRet::NoFile,
            },
            FileOp::Snapshot(from, to) => match self.read(disk, from, 0..u64::MAX)? {
                Some(content) => {
                    self.remove(disk, to)?;
                    self.write(disk, to, Some(0), &content)?;
                    FileRet::Done
                }
                None => FileRet::NoFile,
            },
            FileOp::Seal(_) => unreachable!("the caller's node rejects `seal`"),
        })
    }

    fn create(&mut self, disk: &mut DiskHandle<'_>, name: &str) -> DiskResult {
        if !self.files.contains_key(name) {
            disk.append(&path_of(name), &[])?;
            self.files.insert(name.to_owned(), Extents::default());
        }
        Ok(())
    }

    /// Returns `None` if there is no such file.
    fn read(
        &self,
        disk: &mut DiskHandle<'_>,
        name: &str,
        range: Range<u64>,
    ) -> DiskResult<Option<Content>> {
        let Some(file) = self.files.get(name) else { return Ok(None) };
        let path = path_of(name);
        match file.read(disk, &path, range)? {
            Ok(content) => Ok(Some(content)),
            // There is no other copy, so corruption is as bad as an unreadable disk.
            Err(ChecksumError) => Err(DiskError {
                operation: DiskOperation::Read,
                path: path.into(),
                kind: DiskErrorKind::Io,
            }),
        }
    }

    /// Writes at `offset`, or appends if it is `None`. Returns the offset used.
    fn write(
        &mut self,
        disk: &mut DiskHandle<'_>,
        name: &str,
        offset: Option<u64>,
        content: &Content,
    ) -> DiskResult<u64> {
        self.last_serial += 1;
        self.create(disk, name)?;
        let file = self.files.get_mut(name).expect("created above");
        let offset = offset.unwrap_or(file.len());
        file.write(disk, &path_of(name), offset, content, self.last_serial)?;
        Ok(offset)
    }

    fn rename(&mut self, disk: &mut DiskHandle<'_>, from: &str, to: &str) -> DiskResult<FileRet> {
        if !self.files.contains_key(from) {
            // If only the target exists, this is a retry of a completed rename.
            return Ok(if self.files.contains_key(to) { FileRet::Done } else { FileRet::NoFile });
        }
        disk.rename(&path_of(from), &path_of(to))?;
        let file = self.files.remove(from).expect("checked above");
        self.files.insert(to.to_owned(), file);
        Ok(FileRet::Done)
    }

    fn remove(&mut self, disk: &mut DiskHandle<'_>, name: &str) -> DiskResult {
        if self.files.contains_key(name) {
            disk.remove(&path_of(name))?;
            self.files.remove(name);
        }
        Ok(())
    }

    fn list(&self, prefix: &str) -> Vec<ListedFile> {
        self.files
            .range(prefix.to_owned()..)
            .take_while(|(name, _)| name.starts_with(prefix))
            .map(|(name, _)| ListedFile { name: name.clone(), holders: Vec::new() })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use seedbed_sim::disk::{DiskFault, FailureMode, Rate};
    use seedbed_sim::testing::NodeHarness;

    use super::*;
    use crate::directory::DirectoryParams;

    #[test]
    fn a_duplicate_is_recognized_after_any_number_of_other_requests() {
        let host = NodeId::host(0);
        let id = |number| OpId { client: host, number };
        let mut harness = NodeHarness::<Directory>::new(host, 1, DirectoryParams::default(), 0);
        harness.boot();
        harness.step(|_, ctx| {
            let mut server = FileServer::default();
            let remove = FileOp::Remove("a".to_owned());
            server.on_request(ctx, host, id(0), &remove).unwrap();
            server.on_durable(ctx, host, id(0), FileRet::Done).unwrap();
            server.on_request(ctx, host, id(1), &FileOp::Create("a".to_owned())).unwrap();
            for number in 1..50_000 {
                server.cache_reply(id(number), FileRet::Done);
            }
            server.on_request(ctx, host, id(0), &remove).unwrap();
            assert!(server.files.contains_key("a"));
        });
    }

    #[test]
    fn a_retry_after_a_disk_error_takes_effect() {
        let a = || "a".to_owned();
        let b = || "b".to_owned();
        for (op, lengths) in [
            (FileOp::Rename(a(), b()), vec![("b", 1)]),
            (FileOp::Remove(a()), vec![("b", 2)]),
            (FileOp::Snapshot(a(), b()), vec![("a", 1), ("b", 1)]),
        ] {
            let host = NodeId::host(0);
            let ask = |number, op| DirectoryMessage::FileRequest {
                id: OpId { client: host, number },
                op,
            };
            let mut server = NodeHarness::<Directory>::new(host, 1, DirectoryParams::default(), 0);
            server.boot();
            server.message(host, ask(1, FileOp::Append(a(), vec![1].into())));
            server.message(host, ask(2, FileOp::Append(b(), vec![2, 2].into())));
            server.disk_mut().hold(1, DiskFault::new(FailureMode::WriteErrors(Rate::ALWAYS), 0));
            server.message(host, ask(3, op.clone()));
            assert_eq!(server.disk().hits(1), 1, "{op}");
            server.disk_mut().release(1);
            server.message(host, ask(3, op.clone()));
            server.step(|_, ctx| {
                let files = FileServer::open(ctx).expect("the disk works again").files;
                let on_disk = files.iter().map(|(name, file)| (name.as_str(), file.len()));
                assert_eq!(on_disk.collect::<Vec<_>>(), lengths, "{op}");
            });
        }
    }
}
