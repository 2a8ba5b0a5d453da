//! A shared directory that the first host serves from its disk.
//!
//! This matches the MapReduce lab of MIT 6.5840, where all processes share one file system. There
//! is no replication, so the directory is unavailable while the first host is down. Each operation
//! is atomic and is synced before it is acknowledged.
//!
//! Hosts retry until they get a reply, and a late duplicate must not undo newer writes. The server
//! therefore keeps a persistent duplicate request cache, like an NFS server (Juszczak, USENIX
//! 1989). It records a request only after the operation is durable, because a crash could otherwise
//! keep the cache entry but lose the operation.
//!
//! # Not implemented
//!
//! Subdirectories, permissions and file handles.

use std::collections::VecDeque;
use std::time::Duration;

use seedbed_sim::disk::{DiskErrorKind, DiskOperation};
use seedbed_sim::{Context, DiskError, DiskResult, Node, NodeId, OpId, VecMap, View, codec};
use serde::{Deserialize, Serialize};

use crate::extents::{self, Extents};
use seedbed_common::parts::journal;
use seedbed_common::services::files::{
    self, FileOp, FileRet, FileSystem, Files, INPUT, ListedFile,
};
use seedbed_common::units::Nanos;
use seedbed_common::{Content, HostInfo, InitialFile, InputFile, Protocol, Schema, options};

/// The path prefix of the files on the server's disk.
const FILES: &str = "files/";

/// The journal of completed requests.
const DONE: &str = "done";

/// The duplicate request cache keeps at least this number of recent requests.
const CACHED_REPLIES: usize = 10_000;

options! {
    /// The options of the protocol.
    pub struct DirectoryParams {
        /// How long a host waits for a reply before it resends a request.
        #[range("1ns..1000h", usual = "10ms..1min")]
        pub retry: Nanos = Nanos::from_millis(200),
    }
}

/// Messages between hosts and the server.
#[derive(Clone, Debug, Serialize, Deserialize, seedbed_sim::Message)]
#[message(size = DirectoryMessage::wire_size)]
pub enum DirectoryMessage {
    /// A request.
    Ask(OpId, FileOp),
    /// A reply.
    Told(OpId, FileRet),
    /// The server sends this to itself to learn when the given host's operation is durable.
    Durable(NodeId, OpId, FileRet),
}

impl DirectoryMessage {
    /// The encoded size, plus the size of any blank content.
    fn wire_size(&self) -> u64 {
        let blank = match self {
            DirectoryMessage::Ask(_, op) => op.weight(),
            DirectoryMessage::Told(_, ret) | DirectoryMessage::Durable(_, _, ret) => ret.weight(),
        };
        codec::size_of(self) + blank
    }
}

/// The timer for resending a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Retry(OpId);

/// A node that forwards file operations to the server on the first host.
#[derive(Debug, Serialize)]
pub struct Directory {
    #[serde(skip)]
    params: DirectoryParams,
    /// Forwarded requests that await a reply.
    asked: VecMap<OpId, FileOp>,
    /// The server's state. Only the first host has it.
    store: Option<FileServer>,
}

#[derive(Debug, Default, Serialize)]
struct FileServer {
    files: VecMap<String, Extents>,
    /// The serial number that orders writes.
    serial: u64,
    /// The duplicate request cache. A reply is `None` until its operation is durable.
    #[serde(skip)]
    done: VecMap<OpId, Option<FileRet>>,
    /// The completed requests, oldest first, for eviction.
    #[serde(skip)]
    done_in_order: VecDeque<OpId>,
}

impl Node for Directory {
    type Service = Files;
    type Message = DirectoryMessage;
    type Timer = Retry;
    type Params = DirectoryParams;

    fn boot(ctx: &mut Context<'_, Self>, params: &DirectoryParams) -> Self {
        let has_it = ctx.me() == ctx.members()[0];
        let store = has_it.then(|| match FileServer::open(ctx) {
            Ok(store) => store,
            Err(error) => {
                // The disk may work again after a restart.
                ctx.note(|| format!("cannot open the directory: {error}"));
                ctx.crash();
                FileServer::default()
            }
        });
        Directory { params: params.clone(), asked: VecMap::new(), store }
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: DirectoryMessage) {
        match message {
            DirectoryMessage::Ask(id, op) => {
                let Some(store) = &mut self.store else { return };
                // After a disk error, send no reply: the caller will retry.
                if let Err(error) = store.answer(ctx, from, id, &op) {
                    ctx.note(|| format!("{op} failed: {error}"));
                }
            }
            DirectoryMessage::Durable(caller, id, ret) => {
                let Some(store) = &mut self.store else { return };
                if let Err(error) = store.complete(ctx, caller, id, ret) {
                    ctx.note(|| format!("cannot record the completed request: {error}"));
                }
            }
            DirectoryMessage::Told(id, ret) => {
                if self.asked.remove(&id).is_some() {
                    ctx.cancel_timer(Retry(id));
                    ctx.reply(id, ret);
                }
            }
        }
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, Retry(id): Retry) {
        self.ask(ctx, id);
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: FileOp) {
        if let FileOp::Seal(_) = op {
            return ctx.reject(id);
        }
        self.asked.insert(id, op);
        self.ask(ctx, id);
    }
}

impl Directory {
    fn ask(&self, ctx: &mut Context<'_, Self>, id: OpId) {
        if let Some(op) = self.asked.get(&id) {
            ctx.send(ctx.members()[0], DirectoryMessage::Ask(id, op.clone()));
            ctx.set_timer(Retry(id), self.params.retry.duration());
        }
    }
}

impl FileServer {
    fn open(ctx: &mut Context<'_, Directory>) -> DiskResult<FileServer> {
        let mut store = FileServer::default();
        let mut disk = ctx.disk();
        for path in disk.list(FILES) {
            let (extents, _) = Extents::open(&mut disk, &path)?;
            store.serial = store.serial.max(extents.serial_last());
            store.files.insert(path[FILES.len()..].to_owned(), extents);
        }
        for (id, ret) in journal::open(&mut disk, DONE)? {
            store.remember(id, ret);
        }
        Ok(store)
    }

    fn answer(
        &mut self,
        ctx: &mut Context<'_, Directory>,
        caller: NodeId,
        id: OpId,
        op: &FileOp,
    ) -> DiskResult {
        match self.done.get(&id) {
            Some(Some(ret)) => {
                let ret = ret.clone();
                ctx.sync();
                ctx.send(caller, DirectoryMessage::Told(id, ret));
            }
            // Still syncing.
            Some(None) => {}
            None => {
                let ret = self.apply(ctx, op)?;
                ctx.sync();
                if let FileOp::Read(..) | FileOp::List(_) | FileOp::Length(_) = op {
                    ctx.send(caller, DirectoryMessage::Told(id, ret));
                } else {
                    self.done.insert(id, None);
                    ctx.send(ctx.me(), DirectoryMessage::Durable(caller, id, ret));
                }
            }
        }
        Ok(())
    }

    /// Records a durable operation in the duplicate request cache and replies.
    fn complete(
        &mut self,
        ctx: &mut Context<'_, Directory>,
        caller: NodeId,
        id: OpId,
        ret: FileRet,
    ) -> DiskResult {
        self.remember(id, ret.clone());
        journal::append(&mut ctx.disk(), DONE, &(id, &ret))?;
        ctx.sync();
        ctx.send(caller, DirectoryMessage::Told(id, ret));
        Ok(())
    }

    fn remember(&mut self, id: OpId, ret: FileRet) {
        self.done.insert(id, Some(ret));
        self.done_in_order.push_back(id);
        if self.done_in_order.len() > 2 * CACHED_REPLIES {
            for old in self.done_in_order.drain(..CACHED_REPLIES) {
                self.done.remove(&old);
            }
        }
    }

    /// Applies an operation to the disk first and to the in-memory index second. A disk error
    /// therefore leaves the two consistent.
    fn apply(&mut self, ctx: &mut Context<'_, Directory>, op: &FileOp) -> DiskResult<FileRet> {
        let mut disk = ctx.disk();
        Ok(match op {
            FileOp::Create(name) => {
                if !self.files.contains_key(name) {
                    disk.append(&path_of(name), &[])?;
                    self.files.insert(name.clone(), Extents::default());
                }
                FileRet::Done
            }
            FileOp::Read(name, offset, len) => match self.files.get(name) {
                None => FileRet::NoFile,
                Some(file) => {
                    let range = *offset..offset.saturating_add(*len);
                    match file.read(&mut disk, &path_of(name), range)? {
                        Ok(content) => FileRet::Content(content),
                        Err(extents::ChecksumError) => return Err(corruption_error(name)),
                    }
                }
            },
            FileOp::Write(name, offset, content) => {
                self.write(ctx, name, Some(*offset), content)?;
                FileRet::Done
            }
            FileOp::Append(name, record) => FileRet::At(self.write(ctx, name, None, record)?),
            FileOp::Rename(from, to) => match self.files.get(from) {
                Some(_) => {
                    disk.rename(&path_of(from), &path_of(to))?;
                    let file = self.files.remove(from).expect("found above");
                    self.files.insert(to.clone(), file);
                    FileRet::Done
                }
                None if self.files.contains_key(to) => FileRet::Done,
                None => FileRet::NoFile,
            },
            FileOp::Remove(name) => {
                if self.files.contains_key(name) {
                    disk.remove(&path_of(name))?;
                    self.files.remove(name);
                }
                FileRet::Done
            }
            FileOp::List(prefix) => {
                let begin = self.files.range(prefix.clone()..);
                let listed = begin.take_while(|(name, _)| name.starts_with(prefix.as_str()));
                let file = |name: &String| ListedFile { name: name.clone(), holders: Vec::new() };
                FileRet::Listed(listed.map(|(name, _)| file(name)).collect())
            }
            FileOp::Seal(_) => unreachable!("rejected by `on_request`"),
            FileOp::Length(name) => match self.files.get(name) {
                Some(file) => FileRet::Length(file.len()),
                None => FileRet::NoFile,
            },
            FileOp::Snapshot(from, to) => {
                let Some(file) = self.files.get(from) else { return Ok(FileRet::NoFile) };
                let content = match file.read(&mut disk, &path_of(from), 0..u64::MAX)? {
                    Ok(content) => content,
                    Err(extents::ChecksumError) => return Err(corruption_error(from)),
                };
                if self.files.contains_key(to) {
                    disk.remove(&path_of(to))?;
                    self.files.remove(to);
                }
                self.write(ctx, to, Some(0), &content)?;
                FileRet::Done
            }
        })
    }

    /// Writes at `offset`, or appends if it is `None`. Returns the offset used.
    fn write(
        &mut self,
        ctx: &mut Context<'_, Directory>,
        name: &str,
        offset: Option<u64>,
        content: &Content,
    ) -> DiskResult<u64> {
        self.serial += 1;
        let mut disk = ctx.disk();
        let path = path_of(name);
        if !self.files.contains_key(name) {
            disk.append(&path, &[])?;
            self.files.insert(name.to_owned(), Extents::default());
        }
        let file = self.files.get_mut(name).expect("inserted above");
        let offset = offset.unwrap_or(file.len());
        file.write(&mut disk, &path, offset, content, self.serial)?;
        Ok(offset)
    }
}

fn path_of(name: &str) -> String {
    [FILES, name].concat()
}

fn corruption_error(name: &str) -> DiskError {
    DiskError {
        operation: DiskOperation::Read,
        path: path_of(name).into(),
        kind: DiskErrorKind::Io,
    }
}

impl Protocol for Directory {
    const NAME: &'static str = "directory";
    const ABOUT: &'static str = "a shared directory served by the first host";
    const OPTIONS: fn() -> Schema = DirectoryParams::schema;
    const TAKES_INPUTS: bool = true;

    fn place_inputs(
        _: &DirectoryParams,
        inputs: &[InputFile],
        hosts: &[HostInfo<'_>],
    ) -> Vec<InitialFile> {
        let image = |file: &InputFile| {
            let path = path_of(&[INPUT, &file.name].concat());
            (hosts[0].host, path, extents::image(&file.content, 0).into())
        };
        inputs.iter().map(image).collect()
    }

    fn outputs(world: &View<'_, Self>) -> Vec<(String, Vec<u8>)> {
        files::outputs(world)
    }

    fn liveness_bound(params: &DirectoryParams, _: usize) -> Duration {
        Duration::from_secs(2) + 20 * params.retry.duration()
    }
}

impl FileSystem for Directory {
    const MAPREDUCE: (&'static str, &'static str) =
        ("mapreduce", "MapReduce over a plain directory that all hosts share");

    fn collect_files(world: &View<'_, Self>, prefix: &str) -> Option<Vec<(String, Content)>> {
        let disk = world.disk(world.members()[0]);
        let read = |path: &str| {
            let (extents, _) = Extents::inspect(&disk, path)?;
            Some((path[FILES.len()..].to_owned(), extents.peek(&disk, path, 0..u64::MAX).ok()?))
        };
        disk.list(&path_of(prefix)).map(read).collect()
    }
}

#[cfg(test)]
mod tests {
    use seedbed_sim::disk::{DiskFault, FailureMode, Rate};
    use seedbed_sim::testing::NodeHarness;

    use super::*;

    #[test]
    fn a_retry_after_a_disk_error_takes_effect() {
        let (a, b) = (|| "a".to_owned(), || "b".to_owned());
        for (op, lengths) in [
            (FileOp::Rename(a(), b()), vec![("b", 1)]),
            (FileOp::Remove(a()), vec![("b", 2)]),
            (FileOp::Snapshot(a(), b()), vec![("a", 1), ("b", 1)]),
        ] {
            let host = NodeId::host(0);
            let ask = |number, op| DirectoryMessage::Ask(OpId { client: host, number }, op);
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
