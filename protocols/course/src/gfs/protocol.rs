//! GFS as the simulator sees it: its checks, roles, fault tolerance, inputs and outputs.

use std::sync::Arc;

use seedbed_common::generate::{Declaration, between, json, one_of};
use seedbed_common::parts::heartbeat::check_interval;
use seedbed_common::parts::heartbeat::check_margin;
use seedbed_common::parts::journal;
use seedbed_common::parts::lease::LEASE_CLOCKS;
use seedbed_common::{
    Content, Contract, Exemption, FileRange, Guarantee, HostInfo, InitialFile, InputFile,
    NamedSelector, OPERATIONS_RESUME, OptionsError, Picture, Properties, Protocol, ProtocolInfo,
    RoleKind, ScenarioDefaults, Status, TestableService, Tolerance, default_contract,
};
use seedbed_mapreduce::directory::extents::{self, Extents, Integrity};
use seedbed_services::files::{self, FileSystem, Files, INPUT, StorageCosts, StoredPiece};
use seedbed_sim::{Milestone, NodeId, VecMap, VecSet, View};

use crate::gfs::bugs::BUGS;
use crate::gfs::chunkserver::{CHUNK_PREFIX, Chunkserver, chunk_at, path_of};
use crate::gfs::invariants;
use crate::gfs::master::Master;
use crate::gfs::master::log::CHECKPOINT_PREFIX;
use crate::gfs::master::placement::{self, Candidate};
use crate::gfs::message::GfsMessage;
use crate::gfs::namespace::{ChunkId, LogRecord, NO_VERSION, Namespace, Version};
use crate::gfs::node::Gfs;
use crate::gfs::params::{self, GfsParams, GfsRole};

/// The version of the chunks of input files. Every lease has a higher one.
const INPUT_VERSION: Version = 1;

/// The number of good replicas that bit rot must leave to a chunk. One is not enough, because the
/// master may count a corrupt replica as good, and delete another one as excess.
const SPARED_REPLICAS: usize = 2;

impl Protocol for Gfs {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: GfsParams::schema,
        bugs: BUGS,
        roles: &[
            (params::MASTER, "manages files and chunk locations; exactly one host"),
            (params::SHADOW, "follows the master and serves reads while it is down"),
            (params::CHUNKSERVER, "stores chunks"),
            (params::CLIENT, "accepts client requests; without this role, all hosts do"),
        ],
        takes_inputs: true,
        defaults: |outline| ScenarioDefaults {
            roles: Some(json!({ "master": 1, "chunkserver": outline.hosts.saturating_sub(1) })),
            ..ScenarioDefaults::default()
        },
        ..ProtocolInfo::new("gfs", "the Google File System: replicated chunks with a single master")
    };

    fn properties(_: &GfsParams) -> Properties<Self> {
        Properties {
            invariants: invariants::all(),
            milestones: milestones(),
            selectors: selectors(),
            measures: files::cost_measures(),
            ..Properties::default()
        }
    }

    fn contract(params: &GfsParams, hosts: usize) -> Contract {
        Contract {
            tolerance: tolerance(params, hosts),
            guarantees: Guarantee::all([Files::guarantees(), vec![OPERATIONS_RESUME]].concat()),
            suitable_options: check_suitable_options(params),
            // The time for client caches to expire and for lost replicas to be replaced.
            convergence_time: params.cache.duration() + 2 * params.dead_after.duration(),
            // The longest time without a primary, plus some retries.
            completion_time: 2 * params.lease.duration() + 20 * params.retry.duration(),
            ..default_contract::<Self>(hosts)
        }
    }

    fn status(&self) -> Status {
        if self.master().is_some() {
            Status { name: params::MASTER.into(), epoch: None, kind: RoleKind::Leader }
        } else {
            Status::default()
        }
    }

    fn view(&self, picture: &mut Picture) {
        if let Some(chunkserver) = self.chunkserver() {
            chunkserver.draw(picture);
        }
    }

    /// Splits the input files into chunks and places them as the master would.
    fn place_inputs(
        params: &GfsParams,
        inputs: &[InputFile],
        hosts: &[HostInfo<'_>],
    ) -> Vec<InitialFile> {
        let mut candidates = Vec::new();
        for host in hosts {
            if params.role_kind(host.role) == GfsRole::Chunkserver {
                let (host, rack) = (host.host, host.zone);
                candidates.push(Candidate { host, rack, limits_reached: 0, load: 0 });
            }
        }
        let mut namespace = Namespace::default();
        let mut initial_files = Vec::new();
        for input in inputs {
            initial_files.extend(place_input(params, input, &mut namespace, &mut candidates));
        }

        // The master and its shadows boot from a checkpoint that has all input files.
        let checkpoint: Arc<[u8]> = journal::encoded(&namespace).into();
        let path = format!("{CHECKPOINT_PREFIX}{}", namespace.position());
        for host in hosts {
            if matches!(params.role_kind(host.role), GfsRole::Master | GfsRole::Shadow) {
                initial_files.push((host.host, path.clone(), checkpoint.clone()));
            }
        }
        initial_files
    }

    fn outputs(world: &View<'_, Self>) -> Vec<(String, Vec<u8>)> {
        files::outputs(world)
    }

    fn check_params(params: &GfsParams) -> Result<(), OptionsError> {
        check_interval("heartbeat", params.heartbeat, "`dead_after`", params.dead_after)
    }

    /// Allows bit rot only in chunks, because GFS cannot repair other files from replicas.
    ///
    /// The limit on damaged hosts is not enough: a host that has deleted its corrupt replica no
    /// longer counts as damaged, although the chunk may not be re-replicated yet.
    fn checked_ranges(world: &View<'_, Self>, host: NodeId) -> Option<Vec<FileRange>> {
        let disk = world.disk(host);
        let can_rot = |path: &&str| {
            chunk_at(path)
                .is_some_and(|chunk| good_replicas_elsewhere(world, host, chunk) >= SPARED_REPLICAS)
        };
        let whole_file = |path: &str| Some((path.to_owned(), 0..disk.len(path)?));
        Some(disk.list(CHUNK_PREFIX).filter(can_rot).filter_map(whole_file).collect())
    }

    fn generated_fields(params: &GfsParams) -> Declaration {
        let replicas = params.replicas;
        // With the default size, each file has only one chunk.
        let small_chunk = between("256B", "4KiB");
        let declaration = Declaration::new()
            .params(json!({
                "chunk": one_of([small_chunk.clone(), small_chunk, json!("64MiB")]),
                // Most records and regions are smaller than the usual pieces.
                "push_piece": one_of([json!(null), json!(null), between("20B", "200B")]),
            }))
            // After a crash of the master, no write succeeds for this long.
            .warm_up(params.lease)
            .nodes(json!({
                params::MASTER: 1,
                params::SHADOW: one_of([0, 0, 1]),
                params::CHUNKSERVER: between(replicas, replicas + 3),
                params::CLIENT: one_of([0, 0, 1, 2]),
            }));
        // Priorities ignore the warm-up, and often let no write succeed. Few seeds may have them.
        let mut alternatives = vec![declaration.clone().network(json!({ "priorities": null })); 4];
        alternatives.push(declaration.clone());
        // A run has few and short chunks, so its clones seldom reach the usual limits.
        alternatives[0] = alternatives[0].clone().params(json!({
            "clones": between(1, 3),
            "clones_per_server": between(1, 2),
            "piece": between("64B", "512B"),
            "clone_rate": one_of([json!(null), between("2kB/s", "50kB/s")]),
        }));
        // Clients cannot see whether lost replicas are replaced, and needless ones deleted.
        let repaired = declaration.checks(["fully-replicated", "garbage-collected"]);
        // Regions of two sizes leave holes in their file. No history check can judge that file.
        let small_regions = json!({ "writes": { "region": between("24B", "64B") } });
        let large_regions = json!({ "writes": { "region": between("256B", "1KiB") } });
        let sparse = repaired.clone().workloads([small_regions, large_regions]);
        // The first records are the largest that fit, and the client library rejects the others.
        let appends = ["64B", "65B"].map(|size| json!({ "appends": { "record": size } }));
        let at_limit = repaired.clone().params(json!({ "chunk": "256B" })).workloads(appends);
        alternatives.push(Declaration::one_of([repaired.clone(), repaired, sparse, at_limit]));
        Declaration::one_of(alternatives)
    }
}

fn milestones() -> Vec<Milestone<Gfs>> {
    vec![
        Milestone::anywhere(
            "fully-replicated",
            "every chunk in use has the configured number of replicas",
            |_, _, node: &Gfs| node.master().is_some_and(Master::is_fully_replicated),
        )
        .marks_convergence(),
        Milestone::anywhere(
            "garbage-collected",
            "the master and its shadows have the same log, and list every stored replica",
            |world, _, node: &Gfs| {
                node.master().is_some_and(|master| is_garbage_collected(world, master))
            },
        ),
        Milestone::reported("chunkserver-lost", "the master has declared a chunkserver dead"),
        Milestone::reported("chunks-repaired", "a clone has replaced the last missing replica"),
    ]
}

fn selectors() -> Vec<NamedSelector<Gfs>> {
    vec![NamedSelector::new("primary", "a chunkserver that holds a lease", |world| {
        let is_primary = |(host, node): &(NodeId, &Gfs)| {
            let now = world.monotonic_clock(*host);
            node.chunkserver().is_some_and(|chunkserver| chunkserver.is_any_primary(now))
        };
        world.nodes().filter(is_primary).map(|(host, _)| host).collect()
    })]
}

/// All hosts may crash if their disks survive. Bit rot must spare `SPARED_REPLICAS` of each
/// chunk.
fn tolerance(params: &GfsParams, hosts: usize) -> Tolerance {
    // `checked_ranges` judges each host alone. A fault on more than `SPARED_REPLICAS` hosts at
    // once could therefore corrupt every replica of a chunk that is short of replicas.
    let expendable = (params.replicas as usize).saturating_sub(SPARED_REPLICAS);
    let damaged_copies = expendable.min(SPARED_REPLICAS);
    Tolerance { crashes: hosts, damaged_copies, clocks: LEASE_CLOCKS, ..Tolerance::default() }
}

fn check_suitable_options(params: &GfsParams) -> Result<(), OptionsError> {
    check_margin("heartbeat", params.heartbeat, "`dead_after`", params.dead_after)?;
    check_margin("heartbeat", params.heartbeat, "`lease`", params.lease)
}

/// Whether all hosts are up, the shadows have the whole log, and each stored replica is listed by
/// the master and the shadows. No orphaned, stale or discarded replica is then left (section 4.4).
fn is_garbage_collected(world: &View<'_, Gfs>, master: &Master) -> bool {
    let lists_all = |other: &Master, holder: NodeId, chunkserver: &Chunkserver| {
        chunkserver.replicas.keys().all(|&chunk| {
            let is_new = other.namespace.chunk(chunk).is_some_and(|own| own.version == NO_VERSION);
            is_new || other.replicas_of(chunk).contains(&holder)
        })
    };
    let is_informed = |other: &Master| {
        other.namespace.position() == master.namespace.position()
            && world.nodes().all(|(holder, node)| {
                node.chunkserver().is_none_or(|chunkserver| lists_all(other, holder, chunkserver))
            })
    };
    world.nodes().count() == world.members().len()
        && world.nodes().filter_map(|(_, node)| node.master_or_shadow()).all(is_informed)
}

/// The number of good replicas on other hosts than `host` that have the chunk's newest version.
fn good_replicas_elsewhere(world: &View<'_, Gfs>, host: NodeId, chunk: ChunkId) -> usize {
    let mut versions = VecMap::new();
    for holder in (0..world.host_count() as u32).map(NodeId::host) {
        if let Some(version) = invariants::good_version(world, holder, chunk) {
            versions.insert(holder, version);
        }
    }
    let newest = versions.values().max();
    versions.iter().filter(|(holder, version)| **holder != host && Some(*version) == newest).count()
}

/// Adds one input file to the namespace, and returns the replicas of its chunks.
fn place_input(
    params: &GfsParams,
    input: &InputFile,
    namespace: &mut Namespace,
    candidates: &mut [Candidate],
) -> Vec<InitialFile> {
    let file = [INPUT, &input.name].concat();
    namespace.apply(&LogRecord::Create { file: file.clone() });
    let chunk_size = params.chunk.0;
    let mut replicas = Vec::new();
    for start in (0..input.content.len()).step_by(chunk_size.max(1) as usize) {
        let chunk = namespace.next_chunk_id();
        namespace.apply(&LogRecord::AddChunk { file: file.clone(), chunk });
        namespace.apply(&LogRecord::SetVersion { chunk, version: INPUT_VERSION });

        let content = input.content.part(start..start + chunk_size);
        let encoded: Arc<[u8]> = extents::encode_file(&content, INPUT_VERSION).into();
        for host in placement::choose(candidates, VecSet::new(), params.replicas as usize, chunk) {
            if let Some(chosen) = candidates.iter_mut().find(|candidate| candidate.host == host) {
                chosen.load += 1;
            }
            replicas.push((host, path_of(chunk), encoded.clone()));
        }
    }
    replicas
}

impl StorageCosts for Gfs {
    fn pieces(world: &View<'_, Gfs>, host: NodeId) -> Vec<StoredPiece> {
        let disk = world.disk(host);
        // Each replica is a full copy of its chunk.
        let replica = |path: &str| {
            let (file, _) = Extents::inspect(&disk, path)?;
            let bytes = file.len();
            Some(StoredPiece { whole: (0, chunk_at(path)?), whole_bytes: bytes, bytes })
        };
        disk.list(CHUNK_PREFIX).filter_map(replica).collect()
    }

    fn repair_bytes(message: &GfsMessage) -> u64 {
        match message {
            GfsMessage::CopyReply { data: Some(data), .. } => data.content.len(),
            _ => 0,
        }
    }

    fn metadata_bytes(&self) -> u64 {
        self.master().map_or(0, Master::metadata_bytes)
    }
}

impl FileSystem for Gfs {
    const MAPREDUCE: (&'static str, &'static str) =
        ("mapreduce-gfs", "MapReduce over the Google File System, on the same hosts");

    fn embedded_params(params: &GfsParams, first: &'static str) -> GfsParams {
        GfsParams { master: Some(first), ..params.clone() }
    }

    fn embedded_exemptions(directory: &str) -> Vec<Exemption> {
        vec![Exemption::unused_part(&[&format!("{directory}/log")], "the master has no shadow")]
    }

    fn collect_files(world: &View<'_, Self>, prefix: &str) -> Option<Vec<(String, Content)>> {
        let master = world.nodes().find_map(|(_, node)| node.master())?;
        let locations = replicas_on_disks(world);
        let mut files = Vec::new();
        for (name, chunks) in master.namespace.files_with_prefix(prefix) {
            let mut contents = Vec::new();
            for &chunk in chunks {
                let version = master.namespace.chunk(chunk)?.version;
                let mut hosts = locations.get(&chunk)?.iter();
                contents.push(hosts.find_map(|host| read_replica(world, *host, chunk, version))?);
            }
            files.push((name.to_owned(), Content::joined(&contents)));
        }
        Some(files)
    }
}

/// The actual locations of all chunks, regardless of what the master knows.
fn replicas_on_disks(world: &View<'_, Gfs>) -> VecMap<ChunkId, Vec<NodeId>> {
    let mut locations: VecMap<ChunkId, Vec<NodeId>> = VecMap::new();
    for host in (0..world.host_count() as u32).map(NodeId::host) {
        for chunk in world.disk(host).list(CHUNK_PREFIX).filter_map(chunk_at) {
            locations.entry(chunk).or_default().push(host);
        }
    }
    locations
}

/// The content of a host's replica, unless that is missing, stale or corrupt.
fn read_replica(
    world: &View<'_, Gfs>,
    host: NodeId,
    chunk: ChunkId,
    version: Version,
) -> Option<Content> {
    let disk = world.disk(host);
    let path = path_of(chunk);
    let (file, integrity) = Extents::inspect(&disk, &path)?;
    if file.version() < version || integrity == Integrity::Corrupt {
        return None;
    }
    file.peek(&disk, &path, 0..u64::MAX).ok()
}
