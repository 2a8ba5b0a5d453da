//! A plain directory that all hosts share: the first host has it on its disk, and the others ask
//! it.
//!
//! That is how the labs of MIT 6.5840 run MapReduce, with all processes on one machine. Nothing is
//! copied, so nothing is read or written while the first host is away; what it has acknowledged it
//! has synced, and finds again. Each operation takes effect at once, as a whole.
//!
//! A host asks again until it is answered. So the directory remembers what it has done, across
//! restarts too: a request that comes late a second time must not undo what was written since.
//! (Servers of NFS have such a cache for the same reason; Juszczak, USENIX 1989.) That it was done
//! is written down when it is durable, not before: a crash may keep either of two writes.
//!
//! # What is left out
//!
//! Folders, rights, and open files.

use std::collections::VecDeque;
use std::time::Duration;

use seedbed_sim::disk::{DiskErrorKind, DiskOperation};
use seedbed_sim::{
    Context, DiskError, DiskResult, Invariant, Node, NodeId, OpId, VecMap, View, codec,
};
use serde::{Deserialize, Serialize};

use crate::extents::{self, Extents};
use seedbed_services::files::{self, FileOp, FileRet, FileSystem, Files, INPUT, Listed};
use seedbed_services::journal;
use seedbed_services::options::options;
use seedbed_services::protocol::{Delivered, HostPlace, Protocol, Schema};
use seedbed_services::units::Nanos;
use seedbed_services::{Content, InputFile, Tolerance};

/// Where the files are on the disk of the first host.
const FILES: &str = "files/";

/// What was done, and for whom.
const DONE: &str = "done";

/// So many operations are remembered at least.
const REMEMBERED: usize = 10_000;

options! {
    /// The options of the protocol.
    pub struct Params {
        /// After how long a request that was not answered is sent again.
        #[range("1ns..1000h", usual = "10ms..1min")]
        pub retry: Nanos = Nanos::from_millis(200),
    }
}

/// What hosts say to the one that has the directory, and hear from it.
#[derive(Clone, Debug, Serialize, Deserialize, seedbed_sim::Message)]
#[message(size = Message::wire_size)]
pub enum Message {
    /// Do this.
    Ask(OpId, FileOp),
    /// This has come of it.
    Told(OpId, FileRet),
    /// To itself: what this host asked for is durable.
    Durable(NodeId, OpId, FileRet),
}

impl Message {
    /// The encoding, and the blank content that it stands for.
    fn wire_size(&self) -> u64 {
        let blank = match self {
            Message::Ask(_, op) => op.weight(),
            Message::Told(_, ret) | Message::Durable(_, _, ret) => ret.weight(),
        };
        codec::size_of(self) + blank
    }
}

/// Ask for this again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Retry(OpId);

/// A host.
#[derive(Debug, Serialize)]
pub struct Directory {
    #[serde(skip)]
    params: Params,
    /// What this host asks for, for others.
    asked: VecMap<OpId, FileOp>,
    /// The directory, where it is.
    shelf: Option<Shelf>,
}

/// The files, on the host that has them.
#[derive(Debug, Default, Serialize)]
struct Shelf {
    files: VecMap<String, Extents>,
    /// Orders writes.
    serial: u64,
    /// What was done and what came of it; none while that is not durable yet.
    #[serde(skip)]
    done: VecMap<OpId, Option<FileRet>>,
    /// The same in the order in which they were done.
    #[serde(skip)]
    done_in_order: VecDeque<OpId>,
}

impl Node for Directory {
    type Service = Files;
    type Message = Message;
    type Timer = Retry;
    type Params = Params;

    fn boot(ctx: &mut Context<'_, Self>, params: &Params) -> Self {
        let has_it = ctx.me() == ctx.members()[0];
        let shelf = has_it.then(|| match Shelf::open(ctx) {
            Ok(shelf) => shelf,
            Err(error) => {
                // Somebody will start it again, and then the disk may answer.
                ctx.note(|| format!("cannot open the directory: {error}"));
                ctx.crash();
                Shelf::default()
            }
        });
        Directory { params: params.clone(), asked: VecMap::new(), shelf }
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: Message) {
        match message {
            Message::Ask(id, op) => {
                let Some(shelf) = &mut self.shelf else { return };
                // The disk may be full, or worse: the caller asks again.
                if let Err(error) = shelf.answer(ctx, from, id, &op) {
                    ctx.note(|| format!("{op} fails: {error}"));
                }
            }
            Message::Durable(caller, id, ret) => {
                let Some(shelf) = &mut self.shelf else { return };
                if let Err(error) = shelf.settle(ctx, caller, id, ret) {
                    ctx.note(|| format!("cannot write down what was done: {error}"));
                }
            }
            Message::Told(id, ret) => {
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
        self.asked.insert(id, op);
        self.ask(ctx, id);
    }
}

impl Directory {
    fn ask(&self, ctx: &mut Context<'_, Self>, id: OpId) {
        if let Some(op) = self.asked.get(&id) {
            ctx.send(ctx.members()[0], Message::Ask(id, op.clone()));
            ctx.set_timer(Retry(id), self.params.retry.duration());
        }
    }
}

impl Shelf {
    /// Finds what is on the disk.
    fn open(ctx: &mut Context<'_, Directory>) -> DiskResult<Shelf> {
        let mut shelf = Shelf::default();
        let mut disk = ctx.disk();
        for path in disk.list(FILES) {
            let (extents, _) = Extents::open(&mut disk, &path)?;
            shelf.serial = shelf.serial.max(extents.serial_last());
            shelf.files.insert(path[FILES.len()..].to_owned(), extents);
        }
        for (id, ret) in journal::open(&mut disk, DONE)? {
            shelf.remember(id, ret);
        }
        Ok(shelf)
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
                ctx.send(caller, Message::Told(id, ret));
            }
            // It is under way.
            Some(None) => {}
            None => {
                let ret = self.carry_out(ctx, op)?;
                ctx.sync();
                if let FileOp::Read(..) | FileOp::List(_) | FileOp::Length(_) = op {
                    ctx.send(caller, Message::Told(id, ret));
                } else {
                    self.done.insert(id, None);
                    ctx.send(ctx.me(), Message::Durable(caller, id, ret));
                }
            }
        }
        Ok(())
    }

    /// What was asked for is durable: writes down that it was done, and answers.
    fn settle(
        &mut self,
        ctx: &mut Context<'_, Directory>,
        caller: NodeId,
        id: OpId,
        ret: FileRet,
    ) -> DiskResult {
        self.remember(id, ret.clone());
        journal::append(&mut ctx.disk(), DONE, &(id, &ret))?;
        ctx.sync();
        ctx.send(caller, Message::Told(id, ret));
        Ok(())
    }

    fn remember(&mut self, id: OpId, ret: FileRet) {
        self.done.insert(id, Some(ret));
        self.done_in_order.push_back(id);
        if self.done_in_order.len() > 2 * REMEMBERED {
            for old in self.done_in_order.drain(..REMEMBERED) {
                self.done.remove(&old);
            }
        }
    }

    fn carry_out(&mut self, ctx: &mut Context<'_, Directory>, op: &FileOp) -> DiskResult<FileRet> {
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
                        Err(extents::Rotten) => return Err(rotten(name)),
                    }
                }
            },
            FileOp::Write(name, offset, content) => {
                self.write(ctx, name, Some(*offset), content)?;
                FileRet::Done
            }
            FileOp::Append(name, record) => FileRet::At(self.write(ctx, name, None, record)?),
            FileOp::Rename(from, to) => match self.files.remove(from) {
                Some(file) => {
                    disk.rename(&path_of(from), &path_of(to))?;
                    self.files.insert(to.clone(), file);
                    FileRet::Done
                }
                None if self.files.contains_key(to) => FileRet::Done,
                None => FileRet::NoFile,
            },
            FileOp::Remove(name) => {
                if self.files.remove(name).is_some() {
                    disk.remove(&path_of(name))?;
                }
                FileRet::Done
            }
            FileOp::List(prefix) => {
                let begin = self.files.range(prefix.clone()..);
                let listed = begin.take_while(|(name, _)| name.starts_with(prefix.as_str()));
                let file = |name: &String| Listed { name: name.clone(), holders: Vec::new() };
                FileRet::Listed(listed.map(|(name, _)| file(name)).collect())
            }
            FileOp::Length(name) => match self.files.get(name) {
                Some(file) => FileRet::Length(file.len()),
                None => FileRet::NoFile,
            },
            FileOp::Snapshot(from, to) => {
                let Some(file) = self.files.get(from) else { return Ok(FileRet::NoFile) };
                let content = match file.read(&mut disk, &path_of(from), 0..u64::MAX)? {
                    Ok(content) => content,
                    Err(extents::Rotten) => return Err(rotten(from)),
                };
                if self.files.remove(to).is_some() {
                    disk.remove(&path_of(to))?;
                }
                self.write(ctx, to, Some(0), &content)?;
                FileRet::Done
            }
        })
    }

    /// Writes at an offset, or at the end; returns where.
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
        let file = self.files.get_mut(name).expect("it has just been made");
        let offset = offset.unwrap_or(file.len());
        file.write(&mut disk, &path, offset, content, self.serial)?;
        Ok(offset)
    }
}

fn path_of(name: &str) -> String {
    [FILES, name].concat()
}

fn rotten(name: &str) -> DiskError {
    DiskError {
        operation: DiskOperation::Read,
        path: path_of(name).into(),
        kind: DiskErrorKind::Io,
    }
}

impl Protocol for Directory {
    const NAME: &'static str = "directory";
    const ABOUT: &'static str = "a plain directory on the first host, which all others ask";
    const OPTIONS: fn() -> Schema = Params::schema;
    const TAKES_INPUTS: bool = true;

    fn invariants(_: &Params) -> Vec<Box<dyn Invariant<Self>>> {
        Vec::new()
    }

    fn deliver(_: &Params, inputs: &[InputFile], hosts: &[HostPlace<'_>]) -> Vec<Delivered> {
        let image = |file: &InputFile| {
            let path = path_of(&[INPUT, &file.name].concat());
            (hosts[0].host, path, extents::image(&file.content, 0).into())
        };
        inputs.iter().map(image).collect()
    }

    fn outputs(world: &View<'_, Self>) -> Vec<(String, Vec<u8>)> {
        files::outputs(world)
    }

    /// Whatever is down comes back with its disk.
    fn tolerance(_: &Params, hosts: usize) -> Tolerance {
        Tolerance { crashes: hosts, ..Tolerance::default() }
    }

    fn liveness_bound(params: &Params, _: usize) -> Duration {
        Duration::from_secs(2) + 20 * params.retry.duration()
    }
}

impl FileSystem for Directory {
    const MAPREDUCE: (&'static str, &'static str) =
        ("mapreduce", "MapReduce over a plain directory that all hosts share");

    fn see(world: &View<'_, Self>, prefix: &str) -> Option<Vec<(String, Content)>> {
        let disk = world.disk(world.members()[0]);
        let read = |path: &str| {
            let (extents, _) = Extents::look(&disk, path)?;
            Some((path[FILES.len()..].to_owned(), extents.see(&disk, path, 0..u64::MAX).ok()?))
        };
        disk.list(&path_of(prefix)).map(read).collect()
    }
}
