//! The Google File System: large files on many unreliable machines (Ghemawat, Gobioff & Leung, "The
//! Google File System", SOSP 2003).
//!
//! # Overview
//!
//! A file is a sequence of *chunks*, each replicated on several *chunkservers*. One *master* tracks
//! each file's chunks and their locations. File data never passes through the master, so it can
//! serve thousands of machines.
//!
//! # Reading
//!
//! A client converts the offset to a chunk index, asks the master for the chunk's replicas, and
//! reads from the nearest one. It caches the locations.
//!
//! # Writing (section 3)
//!
//! 1. The client asks the master for the chunk's *primary*. If there is none, the master appoints
//!    one by granting a *lease* to a replica.
//! 2. The client pushes the data to all replicas along a chain.
//! 3. The client sends the write request to the primary. The primary orders the mutation, applies
//!    it and forwards it to the secondaries. It replies once all have applied it.
//!
//! If a replica fails, the replicas may be left inconsistent, and the client retries.
//!
//! # Appending (section 3.3)
//!
//! Many clients can append records to one file concurrently. The primary chooses and returns each
//! record's offset. An acknowledged record is stored intact at least once. Readers must tolerate
//! duplicates from retries, and padding at the end of chunks.
//!
//! # Versions (section 4.5)
//!
//! Each lease gives the chunk a new version, which the master and all reachable replicas persist.
//! An unreachable replica keeps the old version. The master hides such stale replicas from clients
//! and deletes them.
//!
//! # Background work (section 4)
//!
//! The master detects failed chunkservers and re-replicates their chunks, starting with those that
//! have the fewest replicas. It also balances replicas across chunkservers and racks. Orphaned
//! chunks are deleted when a heartbeat reports them.
//!
//! # When the master crashes
//!
//! The namespace and versions are in the operation log. A change is durable on the master and its
//! *shadows* before it is acknowledged. Chunk locations are not logged, because chunkservers report
//! them again. A restarted master waits for earlier leases to expire before it grants new ones.
//! While the master is down, the shadows serve reads.
//!
//! # How this differs from the paper
//!
//! - A chunk is stored as a log of writes, so a crash cannot damage acknowledged data (see
//!   `extents.rs`).
//! - Writes to a chunk wait while it is being cloned.
//! - Where mutations overlap, the higher serial number wins, regardless of arrival order.
//! - `seal` closes a file to all writers, as lease recovery does in HDFS. Bigtable needs it.
//! - The namespace is flat: a directory is just a name prefix.
//!
//! # Not implemented
//!
//! Master failover, permissions, undeleting files, and extra replicas for popular files.
//!
//! # Also in this package
//!
//! [`directory`] offers the same service from a single host.

mod bugs;
mod chunkserver;
mod client;
pub mod directory;
mod extents;
mod invariants;
mod master;
mod message;
mod namespace;
mod node;
mod params;
#[cfg(test)]
mod tests;

use std::time::Duration;

use seedbed_sim::{Invariant, Milestone, NodeId, VecMap, VecSet, View, codec};

pub use bugs::{BUGS, Bug};
pub use message::GfsMessage;
pub use node::{Gfs, GfsTimer};
pub use params::GfsParams;

use chunkserver::{CHUNKS, Chunkserver, path_of};
use extents::Extents;
use master::log::IMAGE;
use master::placement::{self, Candidate};
use namespace::{Change, ChunkId, Namespace};
use params::GfsRole;
use seedbed_common::parts::journal;
use seedbed_common::services::files::{self, FileSystem, INPUT, StorageCosts, StoredPiece};
use seedbed_common::{
    AnyProtocol, Content, FaultClass, FileRange, HostInfo, InitialFile, InputFile, Measure,
    Protocol, RoleKind, Schema, Selector, Status, Tolerance, entry,
};

/// The protocols of this package, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<directory::Directory>(), entry::<Gfs>()]
}

impl Protocol for Gfs {
    const NAME: &'static str = "gfs";
    const ABOUT: &'static str = "the Google File System: replicated chunks with a single master";
    const OPTIONS: fn() -> Schema = GfsParams::schema;
    const TAKES_INPUTS: bool = true;

    fn progress(&self) -> Vec<u64> {
        self.chunkserver().map(Chunkserver::counts).unwrap_or_default()
    }

    fn invariants(_: &GfsParams) -> Vec<Box<dyn Invariant<Self>>> {
        invariants::all()
    }

    fn milestones() -> Vec<Milestone<Self>> {
        vec![
            Milestone::anywhere(
                "fully-replicated",
                "every chunk in use has the configured number of replicas",
                |_, _, node: &Gfs| node.master().is_some_and(|master| master.is_complete()),
            ),
            Milestone::reported("chunkserver-lost", "the master has declared a chunkserver dead"),
            Milestone::reported("chunks-repaired", "a clone has replaced the last missing replica"),
        ]
    }

    fn measures() -> Vec<Box<dyn Measure<Self>>> {
        files::cost_measures()
    }

    fn status(&self) -> Status {
        let master = Status { name: params::MASTER.into(), epoch: None, kind: RoleKind::Leader };
        self.master().map_or_else(Status::default, |_| master)
    }

    fn selectors() -> Vec<Selector<Self>> {
        vec![Selector::new("primary", "a chunkserver that holds a lease", |world| {
            let leads = |(host, node): &(NodeId, &Gfs)| {
                let now = world.monotonic_clock(*host);
                node.chunkserver().is_some_and(|it| it.leads_at(now))
            };
            world.nodes().filter(leads).map(|(host, _)| host).collect()
        })]
    }

    fn roles() -> &'static [(&'static str, &'static str)] {
        &[
            (params::MASTER, "manages files and chunk locations; exactly one host"),
            (params::SHADOW, "follows the master and serves reads while it is down"),
            (params::CHUNKSERVER, "stores chunks"),
            (params::CLIENT, "accepts client requests; without this role, all hosts do"),
        ]
    }

    fn bugs() -> &'static [seedbed_common::BugInfo] {
        BUGS
    }

    /// Splits the input files into chunks and places them as the master would.
    fn place_inputs(
        params: &GfsParams,
        inputs: &[InputFile],
        hosts: &[HostInfo<'_>],
    ) -> Vec<InitialFile> {
        let part = |it: &&HostInfo<'_>| params.role_kind(it.role);
        let servers = hosts.iter().filter(|it| part(it) == GfsRole::Chunkserver);
        let mut candidates: Vec<Candidate> =
            servers.map(|it| Candidate { host: it.host, rack: it.zone, load: 0 }).collect();
        let (mut names, mut delivered) = (Namespace::default(), Vec::new());
        for file in inputs {
            let name = [INPUT, &file.name].concat();
            names.apply(&Change::Create(name.clone()));
            for start in (0..file.content.len()).step_by(params.chunk.0.max(1) as usize) {
                let content = file.content.part(start..start + params.chunk.0);
                let chunk = names.next_chunk();
                names.apply(&Change::Extend(name.clone(), chunk));
                names.apply(&Change::Version(chunk, 1));
                let image: std::sync::Arc<[u8]> = extents::image(&content, 1).into();
                let count = params.replicas as usize;
                for host in placement::choose(&candidates, VecSet::new(), count, chunk) {
                    if let Some(it) = candidates.iter_mut().find(|it| it.host == host) {
                        it.load += 1;
                    }
                    delivered.push((host, path_of(chunk), image.clone()));
                }
            }
        }
        let image: std::sync::Arc<[u8]> = journal::encoded(&names).into();
        let path = format!("{IMAGE}{}", names.changes());
        let masters =
            hosts.iter().filter(|it| matches!(part(it), GfsRole::Master | GfsRole::Shadow));
        delivered.extend(masters.map(|it| (it.host, path.clone(), image.clone())));
        delivered
    }

    fn outputs(world: &View<'_, Self>) -> Vec<(String, Vec<u8>)> {
        files::outputs(world)
    }

    /// All hosts may crash if their disks survive. All but two replicas of a chunk may be corrupt.
    /// One intact replica is not enough, because a chunk can be a replica short until it is
    /// re-replicated.
    fn tolerance(params: &GfsParams, hosts: usize) -> Tolerance {
        let damaged_copies = params.replicas.saturating_sub(2) as usize;
        Tolerance { crashes: hosts, damaged_copies, ..Tolerance::default() }
    }

    /// Allows bit rot only in chunks, because GFS cannot repair other files from replicas.
    fn checked_ranges(world: &View<'_, Self>, host: NodeId) -> Option<Vec<FileRange>> {
        let disk = world.disk(host);
        let range = |path: &str| Some((path.to_owned(), 0..disk.len(path)?));
        Some(disk.list(CHUNKS).filter_map(range).collect())
    }

    fn holds_beyond_tolerance(_: &GfsParams, fault_class: FaultClass, _: &str) -> bool {
        fault_class == FaultClass::Crashes
    }

    /// The time for client caches to expire and for lost replicas to be replaced.
    fn convergence_bound(params: &GfsParams, _: usize) -> Duration {
        params.cache.duration() + 2 * params.dead_after.duration()
    }

    /// The longest time without a primary, plus some retries.
    fn liveness_bound(params: &GfsParams, _: usize) -> Duration {
        2 * params.lease.duration() + 20 * params.retry.duration()
    }
}

/// The actual locations of all chunks, read from the disks.
fn replicas(world: &View<'_, Gfs>) -> VecMap<ChunkId, Vec<NodeId>> {
    let mut found: VecMap<ChunkId, Vec<NodeId>> = VecMap::new();
    for host in (0..world.host_count() as u32).map(NodeId::host) {
        let names = world.disk(host).list(CHUNKS);
        let chunks = names.filter_map(|path| path[CHUNKS.len()..].parse().ok());
        chunks.for_each(|chunk| found.entry(chunk).or_default().push(host));
    }
    found
}

impl StorageCosts for Gfs {
    fn pieces(world: &View<'_, Gfs>, host: NodeId) -> Vec<StoredPiece> {
        let disk = world.disk(host);
        let piece = |path: &str| {
            let bytes = Extents::inspect(&disk, path)?.0.len();
            let whole = (0, path[CHUNKS.len()..].parse().ok()?);
            Some(StoredPiece { whole, whole_bytes: bytes, bytes })
        };
        disk.list(CHUNKS).filter_map(piece).collect()
    }

    fn repair_bytes(message: &GfsMessage) -> u64 {
        if let GfsMessage::Copied(_, _, Some((piece, _))) = message { piece.len() } else { 0 }
    }

    fn metadata_bytes(&self) -> u64 {
        self.master().map_or(0, |it| codec::size_of(&(&it.names, &it.chunk_states)))
    }
}

impl FileSystem for Gfs {
    const MAPREDUCE: (&'static str, &'static str) =
        ("mapreduce-gfs", "MapReduce over the Google File System, on the same hosts");

    fn embedded_params(params: &GfsParams, first: &'static str) -> GfsParams {
        GfsParams { master: Some(first), ..params.clone() }
    }

    fn collect_files(world: &View<'_, Self>, prefix: &str) -> Option<Vec<(String, Content)>> {
        let master = world.nodes().find_map(|(_, node)| node.master())?;
        let replicas = replicas(world);
        let content_of = |chunk: &ChunkId| -> Option<Content> {
            let version = master.names.chunk(*chunk)?.version;
            replicas.get(chunk)?.iter().find_map(|host| {
                let disk = world.disk(*host);
                let (extents, _) = Extents::inspect(&disk, &path_of(*chunk))?;
                let is_current = extents.mark() >= version;
                is_current.then(|| extents.peek(&disk, &path_of(*chunk), 0..u64::MAX).ok())?
            })
        };
        let files = master.names.starting_with(prefix);
        files
            .map(|(name, chunks)| {
                let contents: Option<Vec<Content>> = chunks.iter().map(content_of).collect();
                Some((name.to_owned(), Content::joined(&contents?)))
            })
            .collect()
    }
}
