//! The Google File System: large files on many machines, some of which are always broken (Ghemawat,
//! Gobioff & Leung, "The Google File System", SOSP 2003).
//!
//! # The idea
//!
//! A file is a row of *chunks*, and each chunk is on several *chunkservers*, as a plain file there.
//! One *master* knows which chunks a file has and who has them. It is asked where something is, and
//! never carries data: so one is enough for thousands of machines.
//!
//! # Reading
//!
//! A client turns an offset into the number of a chunk, asks the master who has it, and reads from
//! the nearest of them. It remembers the answer for a while.
//!
//! # Writing (section 3)
//!
//! 1. The client asks the master who orders the changes of the chunk. If nobody does, the master
//!    gives one of the replicas a *lease*: that one is the *primary* for a while.
//! 2. It sends the data to all replicas, along a chain, each one passing it to the next.
//! 3. It asks the primary to put the data in its place. The primary chooses the order of changes,
//!    does its part, and tells the others. When all have done it, the client is told.
//!
//! If one of them has not, some replicas have the data and some do not: the client tries again.
//!
//! # Appending (section 3.3)
//!
//! Many programs add records to one file at once. They leave it to the primary where a record goes,
//! and are told. A record that has been tried twice may be there twice, and there may be gaps where
//! one did not fit any more: readers must live with that. What is promised is that a record that
//! was acknowledged is there, in one piece.
//!
//! # Versions (section 4.5)
//!
//! Each lease gives the chunk a new version, which the master writes down, and those replicas take
//! that can be reached. Whoever was away has an older one, and is not named to clients any more.
//! Its replica is garbage.
//!
//! # What the master does when nobody asks (section 4)
//!
//! It notices which chunkservers are silent, and has chunks copied that are on too few, those that
//! are in danger first. It moves replicas from full disks to empty ones, and spreads them over
//! racks. Chunks that no file has any more are deleted when their chunkserver mentions them.
//!
//! # When the master crashes
//!
//! Names and versions are in its log, which is on its disk and on those of its *shadows* before any
//! client hears of a change. Where chunks are it does not write down: chunkservers tell it again.
//! It waits until leases of its earlier life have ended. Meanwhile shadows answer who only wants to
//! read.
//!
//! # How this differs from the paper
//!
//! - A chunk is stored as a log of what was written to it, so that a crash takes nothing back
//!   that was promised (`extents.rs` says how).
//! - A chunk is not changed while it is copied to another chunkserver. Who wants to write waits.
//! - Where changes overlap, the one with the higher number counts on every replica, in whatever
//!   order they arrive.
//! - Names are flat: a folder is what names have in common.
//!
//! # What is left out
//!
//! Another machine that takes over for a master which is gone for good; rights; getting back what
//! was removed; and files that are more popular than others.

mod bugs;
mod chunkserver;
mod client;
mod invariants;
mod master;
mod message;
mod names;
mod node;
mod params;
#[cfg(test)]
mod tests;

use std::time::Duration;

use seedbed_sim::{Invariant, Milestone, NodeId, VecMap, VecSet, View};

pub use bugs::{BUGS, Bug};
pub use message::Message;
pub use node::{Gfs, Timer};
pub use params::Params;

use crate::extents::{self, Extents};
use chunkserver::{CHUNKS, Chunkserver, path_of};
use master::log::IMAGE;
use master::placement::{self, Candidate};
use names::{Change, ChunkId, Names};
use params::Part;
use seedbed_services::files::{self, FileSystem, INPUT};
use seedbed_services::protocol::{
    self, Delivered, FileRange, HostPlace, Protocol, Schema, Selector,
};
use seedbed_services::{Content, InputFile, Strain, Tolerance, journal};

impl Protocol for Gfs {
    const NAME: &'static str = "gfs";
    const ABOUT: &'static str =
        "the Google File System: chunks on many hosts, and one that knows where";
    const OPTIONS: fn() -> Schema = Params::schema;
    const TAKES_INPUTS: bool = true;

    fn standing(&self) -> Vec<u64> {
        self.chunkserver().map(Chunkserver::counts).unwrap_or_default()
    }

    fn invariants(_: &Params) -> Vec<Box<dyn Invariant<Self>>> {
        invariants::all()
    }

    fn milestones() -> Vec<Milestone<Self>> {
        vec![Milestone::anywhere(
            "fully-replicated",
            "every chunk that some file has is on as many chunkservers as it should be",
            |_, _, node: &Gfs| node.master().is_some_and(|master| master.is_complete()),
        )]
    }

    fn selectors() -> Vec<Selector<Self>> {
        vec![Selector::new(
            "primary",
            "a chunkserver that orders the changes of some chunk",
            |world| {
                let leads = |(host, node): &(NodeId, &Gfs)| {
                    let now = world.elapsed(*host);
                    node.chunkserver().is_some_and(|it| it.leads_at(now))
                };
                world.nodes().filter(leads).map(|(host, _)| host).collect()
            },
        )]
    }

    fn roles() -> &'static [(&'static str, &'static str)] {
        &[
            (params::MASTER, "knows where everything is; there is one"),
            (params::SHADOW, "follows the master, and answers who only reads while it is away"),
            (params::CHUNKSERVER, "keeps chunks"),
            (params::CLIENT, "does what clients from outside ask; all hosts do if there is none"),
        ]
    }

    fn bugs() -> &'static [protocol::Bug] {
        BUGS
    }

    fn planted(params: &Params) -> Option<&'static str> {
        params.bug.map(Bug::name)
    }

    /// Files lie in chunks, spread over the chunkservers as the master would have done it.
    fn deliver(params: &Params, inputs: &[InputFile], hosts: &[HostPlace<'_>]) -> Vec<Delivered> {
        let part = |it: &&HostPlace<'_>| params.part_of(it.role);
        let servers = hosts.iter().filter(|it| part(it) == Part::Chunkserver);
        let mut candidates: Vec<Candidate> =
            servers.map(|it| Candidate { host: it.host, rack: it.zone, load: 0 }).collect();
        let (mut names, mut delivered) = (Names::default(), Vec::new());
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
        let masters = hosts.iter().filter(|it| matches!(part(it), Part::Master | Part::Shadow));
        delivered.extend(masters.map(|it| (it.host, path.clone(), image.clone())));
        delivered
    }

    fn outputs(world: &View<'_, Self>) -> Vec<(String, Vec<u8>)> {
        files::outputs(world)
    }

    /// Hosts may be down, all at once if need be: they come back with their disks. Replicas may
    /// rot, as long as two are left: a chunk may lack one that is being made again.
    fn tolerance(params: &Params, hosts: usize) -> Tolerance {
        let damaged_copies = params.replicas.saturating_sub(2) as usize;
        Tolerance { crashes: hosts, damaged_copies, ..Tolerance::default() }
    }

    /// Only chunks have other copies.
    fn checked_ranges(world: &View<'_, Self>, host: NodeId) -> Option<Vec<FileRange>> {
        let disk = world.disk(host);
        let range = |path: &str| Some((path.to_owned(), 0..disk.len(path)?));
        Some(disk.list(CHUNKS).filter_map(range).collect())
    }

    fn promises_beyond(_: &Params, strain: Strain, _: &str) -> bool {
        strain == Strain::Crashes
    }

    /// What clients believe of chunks goes out of date, and replicas are made again.
    fn convergence_bound(params: &Params, _: usize) -> Duration {
        params.cache.duration() + 2 * params.dead_after.duration()
    }

    /// The longest that a chunk may be without a primary, and some tries.
    fn liveness_bound(params: &Params, _: usize) -> Duration {
        2 * params.lease.duration() + 20 * params.retry.duration()
    }
}

/// On whose disks chunks are, whatever the master believes.
fn replicas(world: &View<'_, Gfs>) -> VecMap<ChunkId, Vec<NodeId>> {
    let mut found: VecMap<ChunkId, Vec<NodeId>> = VecMap::new();
    for host in (0..world.host_count() as u32).map(NodeId::host) {
        let names = world.disk(host).list(CHUNKS);
        let chunks = names.filter_map(|path| path[CHUNKS.len()..].parse().ok());
        chunks.for_each(|chunk| found.entry(chunk).or_default().push(host));
    }
    found
}

impl FileSystem for Gfs {
    const MAPREDUCE: (&'static str, &'static str) =
        ("mapreduce-gfs", "MapReduce over the Google File System, on the same hosts");

    fn hosted(params: &Params, first: &'static str) -> Params {
        Params { master: Some(first), ..params.clone() }
    }

    fn see(world: &View<'_, Self>, prefix: &str) -> Option<Vec<(String, Content)>> {
        let master = world.nodes().find_map(|(_, node)| node.master())?;
        let replicas = replicas(world);
        let content_of = |chunk: &ChunkId| -> Option<Content> {
            let version = master.names.chunk(*chunk)?.version;
            replicas.get(chunk)?.iter().find_map(|host| {
                let disk = world.disk(*host);
                let (extents, _) = Extents::look(&disk, &path_of(*chunk))?;
                let is_current = extents.mark() >= version;
                is_current.then(|| extents.see(&disk, &path_of(*chunk), 0..u64::MAX).ok())?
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
