//! The invariants of GFS.
//!
//! They compare replies to clients with the contents of disks. Lease expiry is checked against each
//! holder's own clock.

use seedbed_sim::{
    Cursor, DiskView, Invariant, InvariantError, InvariantResult, NodeId, Observation, VecMap,
    View, Watch, ensure, invariant, violation,
};

use super::chunkserver::path_of;
use super::master::log::{LOG, recover_namespace};
use super::message::{CallId, GfsMessage, Outcome, Piece, Reply, Request};
use super::namespace::{ChunkId, Namespace};
use super::node::Gfs;
use crate::extents::{Extents, Integrity};
use seedbed_common::Content;
use seedbed_common::parts::journal;
use seedbed_common::services::files::{FileOp, FileRet};

pub(super) fn all() -> Vec<Box<dyn Invariant<Gfs>>> {
    vec![
        appends(AppendCheck::Everywhere),
        appends(AppendCheck::Named),
        one_primary(),
        names_durable(),
        last_replica_kept(),
    ]
}

/// Whether a host's replica durably holds a record, or `None` if the host has no replica. Also
/// returns true in two cases that are not protocol bugs: the disk lost acknowledged writes, or the
/// replica is detectably corrupt.
fn has(
    world: &View<'_, Gfs>,
    host: NodeId,
    chunk: ChunkId,
    at: u64,
    record: &Content,
) -> Option<bool> {
    if world.disk_has_lost_writes(host) {
        return Some(true);
    }
    let disk = world.durable(host);
    let (extents, health) = Extents::inspect(&disk, &path_of(chunk))?;
    let found = || extents.peek(&disk, &path_of(chunk), at..at + record.len());
    Some(health == Integrity::Corrupt || found().is_ok_and(|found| found == *record))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum AppendCheck {
    /// When the primary acknowledges a record, every replica has that record (section 3.1, step 7).
    Everywhere,
    /// Every replica that the master lists has the last acknowledged record (section 4.5).
    Named,
}

/// Tracks appended records from the client to the replicas. Ignores blank records.
fn appends(about: AppendCheck) -> Box<dyn Invariant<Gfs>> {
    let mut records = Records { about, sent: VecMap::new(), told: VecMap::new() };
    let (name, about) = match about {
        AppendCheck::Everywhere => {
            ("appends-everywhere", "an acknowledged record is durable on every replica")
        }
        AppendCheck::Named => (
            "stale-not-named",
            "every replica that the master lists has the chunk's last acknowledged record",
        ),
    };
    invariant::<Gfs>(name, about, Watch::SENT, move |seen, world| match *seen {
        Observation::Sent { from, message, .. } => records.on_left(from, message, world),
        _ => Ok(()),
    })
}

struct Records {
    about: AppendCheck,
    /// The data that clients have pushed, with the target chunk once it is known.
    sent: VecMap<CallId, (Content, Option<ChunkId>)>,
    /// The last acknowledged record of each chunk, with its offset.
    told: VecMap<ChunkId, (u64, Content)>,
}

impl Records {
    /// Reassembles pushed data. A retransmission starts again at offset 0.
    fn on_pushed(&mut self, call: CallId, piece: &Piece) {
        let (content, _) = self.sent.entry(call).or_insert_with(|| (Content::empty(), None));
        *content = match piece.at {
            0 => piece.content.clone(),
            at if at == content.len() => Content::joined(&[content.clone(), piece.content.clone()]),
            _ => return,
        };
    }

    /// Checks a record that the primary has just acknowledged.
    fn on_told(
        &mut self,
        world: &View<'_, Gfs>,
        primary: NodeId,
        call: CallId,
        offset: u64,
    ) -> InvariantResult {
        let Some((record, Some(chunk))) = self.sent.remove(&call) else { return Ok(()) };
        if self.about == AppendCheck::Everywhere {
            let server = world.node(primary).and_then(Gfs::chunkserver);
            let replica = server.and_then(|it| it.replicas.get(&chunk));
            let lease = replica.and_then(|it| it.lease.as_ref());
            let others = lease.map(|it| it.secondaries().to_vec()).unwrap_or_default();
            for host in [vec![primary], others].concat() {
                // After a fault, the host may have found the replica corrupt and deleted it.
                let excused = world.was_disturbed(host);
                if !has(world, host, chunk, offset, &record).unwrap_or(excused) {
                    return violation(
                        InvariantError::new(format!(
                            "the record at offset {offset} of chunk {chunk} was acknowledged, but \
                         {host} does not have it"
                        ))
                        .hosts(&[primary, host])
                        .item(format!("chunk {chunk}")),
                    );
                }
            }
        }
        self.told.insert(chunk, (offset, record));
        Ok(())
    }

    fn on_left(
        &mut self,
        from: NodeId,
        message: &GfsMessage,
        world: &View<'_, Gfs>,
    ) -> InvariantResult {
        match message {
            GfsMessage::Push(call, piece, _)
                if call.host == from && piece.content.bytes().is_some() =>
            {
                self.on_pushed(*call, piece);
            }
            GfsMessage::Change(call, chunk, _, None) => {
                if let Some((_, place)) = self.sent.get_mut(call) {
                    *place = Some(*chunk);
                }
            }
            GfsMessage::Change(call, ..) => {
                self.sent.remove(call);
            }
            GfsMessage::Changed(call, Outcome::At(offset)) => {
                return self.on_told(world, from, *call, *offset);
            }
            GfsMessage::Told(_, Reply::Place(place)) if self.about == AppendCheck::Named => {
                let Some((offset, record)) = self.told.get(&place.chunk) else { return Ok(()) };
                // A missing replica is harmless, because the read fails.
                let lacks = |host: &&NodeId| {
                    has(world, **host, place.chunk, *offset, record) == Some(false)
                };
                if let Some(host) = place.holders.iter().find(lacks) {
                    let chunk = place.chunk;
                    let message = format!(
                        "the master lists {host} for chunk {chunk}, but that replica lacks the \
                         record at offset {offset}"
                    );
                    let error = InvariantError::new(message).hosts(&[from, *host]);
                    return violation(error.item(format!("chunk {chunk}")));
                }
            }
            _ => {}
        }
        Ok(())
    }
}

/// Checks that each chunk has at most one valid lease. The holder's clock decides when a lease
/// expires.
fn one_primary() -> Box<dyn Invariant<Gfs>> {
    let about = "at most one chunkserver holds a chunk's lease at a time";
    invariant::<Gfs>("one-primary", about, Watch::SENT, |seen, world| {
        let Observation::Sent { from, message: GfsMessage::Granted(chunk, _), .. } = *seen else {
            return Ok(());
        };
        for (host, node) in world.nodes().filter(|(host, _)| *host != from) {
            let replica = node.chunkserver().and_then(|it| it.replicas.get(chunk));
            let lease = replica.and_then(|it| it.lease.as_ref());
            ensure(lease.is_none_or(|lease| lease.until <= world.monotonic_clock(host)), || {
                let message = format!(
                    "{from} accepted a lease on chunk {chunk} while {host} still holds one"
                );
                InvariantError::new(message).hosts(&[from, host]).item(format!("chunk {chunk}"))
            })?;
        }
        Ok(())
    })
}

/// Checks that acknowledged namespace changes would survive a crash of the master (section 2.6.3).
fn names_durable() -> Box<dyn Invariant<Gfs>> {
    let mut asked: VecMap<CallId, FileOp> = VecMap::new();
    let mut disk = MasterDisk::default();
    let about = "an acknowledged namespace change is durable on the master";
    invariant::<Gfs>("names-durable", about, Watch::SENT | Watch::RECEIVED, move |seen, world| {
        let (from, call) = match *seen {
            Observation::Received {
                message: GfsMessage::Ask(call, Request::Names(op)), ..
            } => {
                asked.insert(*call, op.clone());
                return Ok(());
            }
            Observation::Sent {
                from,
                message: GfsMessage::Told(call, Reply::Done(FileRet::Done)),
                ..
            } => (from, call),
            _ => return Ok(()),
        };
        let Some(op) = asked.remove(call) else { return Ok(()) };
        let Some(master) = world.node(from).and_then(Gfs::master) else { return Ok(()) };
        let (now, durable) = (&master.names, disk.names(&world.durable(from)));
        let (gone, there) = match &op {
            FileOp::Create(name) | FileOp::Snapshot(_, name) => (None, Some(name)),
            FileOp::Rename(from, to) => (Some(from), Some(to)),
            FileOp::Remove(name) => (Some(name), None),
            _ => return Ok(()),
        };
        // A later operation may have changed the same name.
        let is_missing = |name: &String| durable.file(name).is_none() && now.file(name).is_some();
        let is_left = |name: &String| durable.file(name).is_some() && now.file(name).is_none();
        ensure(!there.is_some_and(is_missing) && !gone.is_some_and(is_left), || {
            let message = format!("`{op}` was acknowledged, but is not durable on {from}");
            InvariantError::new(message).hosts(&[from]).item(op.to_string())
        })
    })
}

/// The namespace that the master would recover if it crashed now. Reads the log incrementally.
#[derive(Debug, Default)]
struct MasterDisk {
    names: Namespace,
    /// The path of the newest log. `cursor` and `len` record how much of it has been read.
    log: String,
    cursor: Cursor,
    len: u64,
}

impl MasterDisk {
    fn names(&mut self, disk: &DiskView<'_>) -> &Namespace {
        let newest = disk.list(LOG).max_by_key(|path| path[LOG.len()..].parse::<u64>().ok());
        let newest = newest.unwrap_or_default();
        if self.log == newest {
            let changes = disk.changed_since(newest, &mut self.cursor);
            let (new, used) = journal::read(&changes.new);
            if changes.keep == self.len && used == changes.new.len() {
                self.len += used as u64;
                new.iter().for_each(|change| self.names.apply(change));
                return &self.names;
            }
        }
        self.names = recover_namespace(
            |prefix| disk.list(prefix).map(str::to_owned).collect(),
            |path| journal::inspect(disk, path).pop(),
            |path| journal::inspect(disk, path),
        );
        self.log = newest.to_owned();
        self.cursor = Cursor::default();
        self.len = disk.changed_since(newest, &mut self.cursor).new.len() as u64;
        &self.names
    }
}

/// Checks that the last good replica of a chunk is not deleted while a file uses the chunk.
fn last_replica_kept() -> Box<dyn Invariant<Gfs>> {
    // The chunks that each host is about to delete, with their versions.
    let mut told: VecMap<NodeId, Vec<(ChunkId, u64)>> = VecMap::new();
    let about = "no chunkserver deletes the last good replica of a chunk that is in use";
    invariant::<Gfs>(
        "last-replica-kept",
        about,
        Watch::RECEIVED | Watch::HANDLED,
        move |seen, world| {
            match *seen {
                Observation::Received { to, message: GfsMessage::Discard(list), .. } => {
                    let version_there = |(chunk, _): &(ChunkId, u64)| {
                        let server = world.node(to).and_then(Gfs::chunkserver)?;
                        Some((*chunk, server.replicas.get(chunk)?.extents.mark()))
                    };
                    told.insert(to, list.iter().filter_map(version_there).collect());
                }
                Observation::Handled { host, .. } if !told.is_empty() => {
                    let chunks = told.remove(&host).unwrap_or_default();
                    let mut nodes = world.nodes();
                    let Some((owner, master)) = nodes.find_map(|it| Some((it.0, it.1.master()?)))
                    else {
                        return Ok(());
                    };
                    for (chunk, version) in chunks {
                        let Some(known) = master.names.chunk(chunk) else { continue };
                        let mut hosts = (0..world.host_count() as u32).map(NodeId::host);
                        let is_good = |host: NodeId| {
                            let found = Extents::inspect(&world.disk(host), &path_of(chunk));
                            found.is_some_and(|(extents, health)| {
                                health == Integrity::Intact && extents.mark() >= version
                            })
                        };
                        ensure(known.version == 0 || hosts.any(is_good), || {
                            let message = format!(
                                "{host} has deleted the last good replica of chunk {chunk}"
                            );
                            InvariantError::new(message)
                                .hosts(&[host, owner])
                                .item(format!("chunk {chunk}"))
                        })?;
                    }
                }
                _ => {}
            }
            Ok(())
        },
    )
}
