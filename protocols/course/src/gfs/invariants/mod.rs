//! The invariants of GFS.
//!
//! They compare replies to clients with the contents of disks. Lease expiry is checked against each
//! holder's own clock.

mod log;

use std::collections::BTreeMap;

use seedbed_common::Content;
use seedbed_mapreduce::directory::extents::{Extents, ExtentsInspector, Integrity};
use seedbed_services::files::FileOp;
use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, NodeId, Observation, Premise, VecMap, VecSet, View,
    Watch, ensure, invariant,
};

use crate::gfs::chunkserver::{Replica, path_of};
use crate::gfs::master::Master;
use crate::gfs::message::{
    CallId, ChunkLocation, ChunkVersion, GfsMessage, Outcome, Piece, Reply, Request,
};
use crate::gfs::namespace::{ChunkId, NO_VERSION, Version};
use crate::gfs::node::Gfs;

pub(crate) fn all() -> Vec<Box<dyn Invariant<Gfs>>> {
    // No write succeeds without a lease, and the master is never a chunkserver.
    vec![
        appends_everywhere().given(Premise::Message("grant")),
        stale_not_named().given(Premise::Message("grant")),
        one_primary().given(Premise::Message("grant")),
        snapshots_frozen().given(Premise::Message("grant")),
        log::names_durable(),
        log::shadows_current().given(Premise::Message("log-reply")),
        log::checkpoint_durable(),
        last_replica_kept().given(Premise::Message("discard")),
    ]
}

/// Section 3.3: an append succeeds only if all replicas have the record at the same offset.
fn appends_everywhere() -> Box<dyn Invariant<Gfs>> {
    let mut tracker = AppendTracker::default();
    let mut disks = DurableReplicas::default();
    let about = "an acknowledged record is durable on every replica";
    invariant::<Gfs>("appends-everywhere", about, Watch::SENT, move |seen, world| {
        let Observation::Sent { from: primary, message, .. } = *seen else { return Ok(()) };
        let Some(record) = tracker.observe(primary, message) else { return Ok(()) };
        let AppendedRecord { chunk, offset, .. } = record;

        let lease = replica_on(world, primary, chunk).and_then(|replica| replica.lease.as_ref());
        let secondaries = lease.map_or(&[][..], |lease| &lease.secondaries);
        for &host in [primary].iter().chain(secondaries) {
            let is_correct = match disks.find_record(world, host, &record) {
                RecordPresence::Present | RecordPresence::DiskFault => true,
                RecordPresence::Absent | RecordPresence::UnfinishedClone => false,
                // After a fault, the host may have found the replica corrupt and deleted it.
                RecordPresence::NoReplica => world.was_disturbed(host),
            };
            ensure(is_correct, || {
                let message = format!(
                    "the record at offset {offset} of chunk {chunk} was acknowledged, but {host} \
                     does not have it"
                );
                chunk_error(message, chunk, &[primary, host])
            })?;
        }
        Ok(())
    })
}

/// Section 4.5: the master never gives a client the location of a stale replica.
fn stale_not_named() -> Box<dyn Invariant<Gfs>> {
    let mut tracker = AppendTracker::default();
    let mut disks = DurableReplicas::default();
    let mut last_records: VecMap<ChunkId, AppendedRecord> = VecMap::new();
    // The chunks whose records a write may have replaced, such as those of a snapshot's copy.
    let mut overwritten: VecSet<ChunkId> = VecSet::new();
    let about = "every replica that the master lists has the chunk's last acknowledged record";
    invariant::<Gfs>("stale-not-named", about, Watch::SENT, move |seen, world| {
        let Observation::Sent { from, message, .. } = *seen else { return Ok(()) };
        if let Some(record) = tracker.observe(from, message) {
            last_records.insert(record.chunk, record);
        }
        if let GfsMessage::WriteRequest { chunk, offset: Some(_), .. } = message {
            overwritten.insert(*chunk);
        }
        let GfsMessage::MetadataReply { reply: Reply::Location(location), .. } = message else {
            return Ok(());
        };
        let ChunkLocation { chunk, version, replicas, .. } = location;
        let Some(record) = last_records.get(chunk) else { return Ok(()) };
        if overwritten.contains(chunk) {
            return Ok(());
        }
        // Section 5.1.3: a shadow may lag. It cannot know who has missed a lease before its log has
        // that lease's version.
        let is_shadow = world.node(from).and_then(Gfs::master).is_none();
        if is_shadow && *version < record.version {
            return Ok(());
        }
        for &host in replicas {
            // A missing replica is harmless, because the read fails.
            ensure(disks.find_record(world, host, record) != RecordPresence::Absent, || {
                let message = format!(
                    "the master lists {host} for chunk {chunk}, but that replica lacks the record \
                     at offset {}",
                    record.offset
                );
                InvariantError::new(message)
                    .hosts(&[from, host])
                    .field(format!("chunks.{chunk}.replicas"))
                    .field(format!("replicas.{chunk}.file.len"))
            })?;
        }
        Ok(())
    })
}

/// A record that a primary has acknowledged.
struct AppendedRecord {
    chunk: ChunkId,
    /// The version of the primary's lease.
    version: Version,
    offset: u64,
    content: Content,
}

/// Follows record appends from the client's push to the primary's reply. Ignores blank records.
#[derive(Default)]
struct AppendTracker {
    /// A record stays after its acknowledgement, because a retry may append it again.
    pushed: BTreeMap<CallId, PushedRecord>,
    /// `None` after the first acknowledgement. A resent request only gets a copy of that.
    requested: BTreeMap<CallId, Option<RequestedAppend>>,
}

struct RequestedAppend {
    data: CallId,
    chunk: ChunkId,
    version: Version,
}

#[derive(Default)]
struct PushedRecord {
    pieces: Vec<Content>,
    /// Invariant: the number of bytes in `pieces`.
    len: u64,
}

impl AppendTracker {
    /// Takes note of a sent message. Returns the record that it acknowledges, if any.
    fn observe(&mut self, from: NodeId, message: &GfsMessage) -> Option<AppendedRecord> {
        match message {
            GfsMessage::Push { call, piece, .. }
                if call.client == from && piece.content.bytes().is_some() =>
            {
                self.add_piece(*call, piece);
            }
            &GfsMessage::WriteRequest { call, data, chunk, version, offset: None } => {
                self.requested.entry(call).or_insert(Some(RequestedAppend {
                    data,
                    chunk,
                    version,
                }));
            }
            // A later write may overwrite this one, so only appends can be checked.
            GfsMessage::WriteRequest { data, offset: Some(_), .. } => {
                self.pushed.remove(data);
            }
            GfsMessage::WriteReply { call, outcome: Outcome::WrittenAt(offset) } => {
                let RequestedAppend { data, chunk, version } =
                    self.requested.get_mut(call)?.take()?;
                let content = Content::joined(&self.pushed.get(&data)?.pieces);
                return Some(AppendedRecord { chunk, version, offset: *offset, content });
            }
            _ => {}
        }
        None
    }

    /// Reassembles pushed data. The client first sends the pieces in order, and later only copies.
    fn add_piece(&mut self, call: CallId, piece: &Piece) {
        let record = self.pushed.entry(call).or_default();
        if piece.offset == record.len {
            record.len += piece.content.len();
            record.pieces.push(piece.content.clone());
        }
    }
}

/// Whether a host's disk durably holds a record.
#[derive(PartialEq, Eq)]
enum RecordPresence {
    Present,
    /// The replica exists, but lacks the record.
    Absent,
    /// The file lacks the record, but has no version yet, so it is not a replica.
    UnfinishedClone,
    NoReplica,
    /// The disk lost acknowledged writes, or the replica is detectably corrupt. Neither is a bug of
    /// the protocol.
    DiskFault,
}

/// The replicas on the durable disks. Verifying a whole chunk for each append would take quadratic
/// time.
#[derive(Default)]
struct DurableReplicas {
    inspectors: VecMap<(ChunkId, NodeId), ExtentsInspector>,
}

impl DurableReplicas {
    fn find_record(
        &mut self,
        world: &View<'_, Gfs>,
        host: NodeId,
        record: &AppendedRecord,
    ) -> RecordPresence {
        if world.disk_has_lost_writes(host) {
            return RecordPresence::DiskFault;
        }
        let disk = world.durable(host);
        let new_inspector = || ExtentsInspector::new(path_of(record.chunk));
        let inspector = self.inspectors.entry((record.chunk, host)).or_insert_with(new_inspector);
        let Some(integrity) = inspector.refresh(&disk) else { return RecordPresence::NoReplica };
        if integrity == Integrity::Corrupt {
            return RecordPresence::DiskFault;
        }
        match inspector.peek(&disk, record.offset..record.offset + record.content.len()) {
            Ok(content) if content == record.content => RecordPresence::Present,
            _ if inspector.version() == NO_VERSION => RecordPresence::UnfinishedClone,
            _ => RecordPresence::Absent,
        }
    }
}

/// Section 3.1: each chunk has at most one valid lease. The holder's clock decides when a lease
/// expires.
fn one_primary() -> Box<dyn Invariant<Gfs>> {
    let about = "at most one chunkserver holds a chunk's lease at a time";
    invariant::<Gfs>("one-primary", about, Watch::SENT, |seen, world| {
        let Observation::Sent { from, message: GfsMessage::GrantReply(granted), .. } = *seen else {
            return Ok(());
        };
        let chunk = granted.chunk;
        for (host, _) in world.nodes().filter(|(host, _)| *host != from) {
            ensure(!holds_lease(world, host, chunk), || {
                let message = format!(
                    "{from} accepted a lease on chunk {chunk} while {host} still holds one"
                );
                chunk_error(message, chunk, &[from, host])
            })?;
        }
        Ok(())
    })
}

/// Section 3.4: a snapshot waits until the leases on its chunks have ended, and the next writer
/// gets a copy. A primary could otherwise change both files.
fn snapshots_frozen() -> Box<dyn Invariant<Gfs>> {
    let mut targets: BTreeMap<CallId, String> = BTreeMap::new();
    let about = "no chunkserver holds a lease on a chunk that a snapshot shares";
    let watch = Watch::SENT | Watch::RECEIVED;
    invariant::<Gfs>("snapshots-frozen", about, watch, move |seen, world| match *seen {
        Observation::Received {
            message:
                GfsMessage::MetadataRequest {
                    call,
                    request: Request::Namespace(FileOp::Snapshot(_, to)),
                },
            ..
        } => {
            targets.insert(*call, to.clone());
            Ok(())
        }
        Observation::Sent { from, message: GfsMessage::MetadataReply { call, .. }, .. } => {
            let Some(target) = targets.remove(call) else { return Ok(()) };
            let Some(master) = world.node(from).and_then(Gfs::master) else { return Ok(()) };
            for &chunk in master.namespace.file(&target).unwrap_or_default() {
                ensure_frozen_if_shared(world, chunk)?;
            }
            Ok(())
        }
        Observation::Sent { message: GfsMessage::GrantReply(lease), .. } => {
            ensure_frozen_if_shared(world, lease.chunk)
        }
        _ => Ok(()),
    })
}

fn ensure_frozen_if_shared(world: &View<'_, Gfs>, chunk: ChunkId) -> InvariantResult {
    let Some((master_host, master)) = running_master(world) else { return Ok(()) };
    if master.namespace.chunk(chunk).is_none_or(|metadata| metadata.reference_count <= 1) {
        return Ok(());
    }
    for (host, _) in world.nodes() {
        ensure(!holds_lease(world, host, chunk), || {
            let message =
                format!("a snapshot shares chunk {chunk}, but {host} can still change it");
            chunk_error(message, chunk, &[master_host, host])
        })?;
    }
    Ok(())
}

/// Sections 4.3 to 4.5: deleting excess, orphaned or stale replicas never loses data.
fn last_replica_kept() -> Box<dyn Invariant<Gfs>> {
    // The replicas that each host may delete in its current step, with the versions that they have.
    let mut at_risk: VecMap<NodeId, Vec<ChunkVersion>> = VecMap::new();
    // The highest version of each chunk at which a primary has received a lease.
    let mut leased: VecMap<ChunkId, Version> = VecMap::new();
    let about = "no chunkserver deletes the last good replica of a chunk that is in use";
    let watch = Watch::RECEIVED | Watch::HANDLED;
    invariant::<Gfs>("last-replica-kept", about, watch, move |seen, world| {
        match *seen {
            Observation::Received { to, message: GfsMessage::Discard(listed, _), .. } => {
                let stored = listed.iter().filter_map(|&ChunkVersion { chunk, .. }| {
                    Some(ChunkVersion { chunk, version: replica_on(world, to, chunk)?.version() })
                });
                at_risk.insert(to, stored.collect());
            }
            Observation::Received {
                message: &GfsMessage::Grant { chunk, version, .. }, ..
            } => {
                let highest = leased.entry(chunk).or_insert(version);
                *highest = version.max(*highest);
            }
            Observation::Handled { host, .. } if !at_risk.is_empty() => {
                for replica in at_risk.remove(&host).unwrap_or_default() {
                    let leased = leased.get(&replica.chunk).copied().unwrap_or(NO_VERSION);
                    ensure_replica_remains(world, host, replica, leased)?;
                }
            }
            _ => {}
        }
        Ok(())
    })
}

/// Checks that some disk has an intact replica at least as new as the one that `deleter` had.
/// `leased` is the version of the chunk's latest lease.
fn ensure_replica_remains(
    world: &View<'_, Gfs>,
    deleter: NodeId,
    ChunkVersion { chunk, version }: ChunkVersion,
    leased: Version,
) -> InvariantResult {
    let Some((master_host, master)) = running_master(world) else { return Ok(()) };
    // The chunk is an orphan, or has never been written.
    let logged = master.namespace.version_of(chunk);
    if logged == NO_VERSION {
        return Ok(());
    }
    // A version that was neither logged nor leased has no data of its own.
    let version = version.min(logged.max(leased));
    let has_good_replica =
        |host| good_version(world, host, chunk).is_some_and(|stored| stored >= version);
    let mut hosts = (0..world.host_count() as u32).map(NodeId::host);
    ensure(hosts.any(has_good_replica), || {
        let message = format!("{deleter} has deleted the last good replica of chunk {chunk}");
        chunk_error(message, chunk, &[deleter, master_host])
    })
}

/// The version of the replica on a host's disk, unless it is missing, incomplete or corrupt. A torn
/// replica is good, because it has lost only a write that was never acknowledged.
pub(crate) fn good_version(world: &View<'_, Gfs>, host: NodeId, chunk: ChunkId) -> Option<Version> {
    let (file, integrity) = Extents::inspect(&world.disk(host), &path_of(chunk))?;
    (integrity != Integrity::Corrupt && file.version() != NO_VERSION).then_some(file.version())
}

fn running_master<'w>(world: &View<'w, Gfs>) -> Option<(NodeId, &'w Master)> {
    world.nodes().find_map(|(host, node)| Some((host, node.master()?)))
}

/// Whether the host has a lease that is still valid on its own clock.
fn holds_lease(world: &View<'_, Gfs>, host: NodeId, chunk: ChunkId) -> bool {
    let lease = replica_on(world, host, chunk).and_then(|replica| replica.lease.as_ref());
    lease.is_some_and(|lease| lease.expires > world.monotonic_clock(host))
}

fn replica_on<'w>(world: &'w View<'_, Gfs>, host: NodeId, chunk: ChunkId) -> Option<&'w Replica> {
    world.node(host)?.chunkserver()?.replicas.get(&chunk)
}

fn chunk_error(message: String, chunk: ChunkId, hosts: &[NodeId]) -> InvariantError {
    InvariantError::new(message).hosts(hosts).item(format!("chunk {chunk}"))
}
