//! Bigtable: a sorted map on GFS and Chubby (Chang et al., OSDI 2006).
//!
//! The table is divided into *tablets*, which are ranges of rows. A *tablet server* serves some of
//! them, but stores nothing on its own disk. Its files are in GFS, so any other server can take
//! over. A key `row/column` names a column. A *mutation* is a write, and is atomic within one row.
//!
//! GFS is a replicated file system, and Chubby is a replicated lock service. Bigtable itself
//! therefore needs neither replicas nor votes.
//!
//! # Finding a tablet (section 5.1)
//!
//! A Chubby file describes the *root tablet*. Its rows describe the *METADATA* tablets, and their
//! rows describe the user's tablets. The *router* on each host caches these locations. It learns
//! that one is stale only when it asks the wrong server.
//!
//! # Serving (sections 5.3 and 5.4)
//!
//! A write goes to the server's one *commit log* in GFS, and to the tablet's *memtable*, a sorted
//! map in memory. The reply waits until all GFS replicas have the record. A *compaction* later
//! writes the memtable to an *SSTable*, an immutable sorted file in GFS. A read merges the memtable
//! with the tablet's SSTables. A delete writes a *deletion entry*, which hides the older values.
//!
//! | compaction | new SSTable holds | deletion entries |
//! |---|---|---|
//! | minor | the memtable | kept |
//! | merging | the memtable and all SSTables but the oldest | kept |
//! | major | everything | dropped |
//!
//! METADATA lists each tablet's SSTables and its *redo point*, the last log entry that they cover.
//! A server splits a large tablet by itself. Both halves then share the SSTables.
//!
//! # Failures (sections 5.2 and 6)
//!
//! Each tablet server holds a Chubby lock, and serves only while it has a *lease*: Chubby's promise
//! not to free the lock before a certain time. The *master* holds a lock too. It assigns tablets,
//! but no request passes through it. When a server misses its polls, the master takes these steps:
//!
//! 1. It acquires the server's lock, and deletes the lock's file. The server's lease has ended.
//! 2. It *seals* the server's log. A paused server can no longer complete a write.
//! 3. It sorts the log by key, so that each new server reads only the part that it needs.
//! 4. It tells other servers to load the tablets. They replay the log from the redo points.
//!
//! # Reading the code
//!
//! | files | content |
//! |---|---|
//! | `key.rs`, `metadata.rs`, `cell.rs`, `message.rs` | the data types |
//! | `node.rs`, `calls.rs` | the dispatch of events, and procedures that wait for GFS or Chubby |
//! | `router.rs` | how a request finds its tablet |
//! | `server/`, `sstable.rs` | reads, writes, the commit log, loads, compactions and splits |
//! | `master/` | startup, assignment, and the recovery of a dead server |
//! | `invariants.rs` | the checks |
//!
//! # Differences from the paper
//!
//! - A write enters the memtable before its commit. All replies of its tablet wait for the commit.
//! - A server commits each load, compaction and split with a compare-and-set on the METADATA row.
//!   Two masters can therefore never assign a tablet twice.
//! - The master sorts a log alone. The paper spreads that work over the tablet servers.
//! - The paper does not say how a log is closed to its writer. Sealing is the method of HBase.
//! - A tablet remembers each client's last mutation, because the service `kv` retries.
//! - A server whose session has expired registers again under a new name.
//!
//! # Left out
//!
//! Several tables, timestamps, locality groups, compression and merging tablets. Logs and the
//! shared SSTables of a split are never deleted, so recovery sorts a server's whole history.
//!
//! # Google's storage stack
//!
//! Each layer embeds the ones below it, on the same machines.
//!
//! | layer | service | runs on |
//! |---|---|---|
//! | [`Chubby`] | `locks` | Raft |
//! | [`Bigtable`] | `kv`, with scans | Chubby and [`Gfs`] |
//! | [`colossus`] | `files` | Bigtable for its metadata, and plain disks for its data |

mod bugs;
mod calls;
mod cell;
pub mod colossus;
mod invariants;
mod key;
mod master;
mod measures;
mod message;
mod metadata;
mod node;
mod router;
mod server;
mod sstable;

pub use bugs::Bug;
pub use message::BigtableMessage;
pub use node::Bigtable;
use seedbed_common::generate::{Declaration, Json, between, json, one_of};
use seedbed_common::parts::roles::{NODE, require_hosts};
use seedbed_common::units::{Nanos, Size};
use seedbed_common::{
    AnyProtocol, Backlog, Content, Contract, Exemption, Guarantee, HostInfo, InitialFile,
    InputFile, NamedSelector, OPERATIONS_RESUME, OptionsError, Properties, Protocol, ProtocolInfo,
    RoleKind, Status, entry, options,
};
use seedbed_services::files::FileSystem;
use seedbed_services::kv::{generated_crowd, generated_load};
use seedbed_sim::{Context, Milestone, View};

use crate::chubby::{self as chubby, Chubby, ChubbyParams};
use crate::gfs::{Gfs, GfsParams};

/// The protocols of this module, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<Bigtable>(), entry::<colossus::Colossus>()]
}

type BigtableCtx<'a> = Context<'a, Bigtable>;

/// The directories of the embedded protocols.
const GFS: &str = "gfs";
const CHUBBY: &str = "chubby";

const GFS_MASTER: &str = "gfs-master";
const CHUNKSERVER: &str = "chunkserver";
const MASTER: &str = "master";
const TABLET_SERVER: &str = "tablet-server";

/// The roles of Bigtable. Colossus adds one.
pub(crate) const ROLES: [(&str, &str); 6] = [
    (GFS_MASTER, "runs the master of GFS; exactly one host"),
    (NODE, "runs each other part for which the scenario has no dedicated host"),
    (CHUNKSERVER, "stores the chunks of GFS"),
    chubby::REPLICA,
    (MASTER, "a candidate for the master of Bigtable"),
    (TABLET_SERVER, "serves tablets"),
];

options! {
    /// The options of Bigtable.
    pub struct BigtableParams {
        /// The number of tablets at the start. With 3, they hold `k1`, `k2` and `k3`.
        #[range("1..10000", usual = "1..1000")]
        pub tablets: u32 = 1,
        /// The number of mutations after which a tablet writes its memtable to an SSTable.
        #[range("1..1000000000", usual = "1..100000")]
        pub memtable: u32 = 100,
        /// A tablet with this many SSTables merges them in its next compaction.
        #[range("1..1000", usual = "1..10")]
        pub sstables: u32 = 4,
        /// A tablet splits after a compaction that writes more keys than this.
        #[range("2..1000000000", usual = "2..1000000")]
        pub split_keys: u32 = 1000,
        /// The size of an SSTable's blocks. A read fetches one block from GFS.
        #[range("1B..64MiB", usual = "16B..1MiB")]
        pub block: Size = Size(64 << 10),
        /// The number of recent block reads that a server caches.
        #[range("0..100000", usual = "0..1000")]
        pub block_cache: u32 = 32,
        /// Whether each SSTable has a Bloom filter, which saves most reads for missing keys.
        pub bloom_filter: bool = false,
        /// Gives each initial tablet an SSTable with one block of blank bytes, for benchmarks.
        pub blank_data: bool = false,
        /// How often the master polls the tablet servers and moves a tablet, and how often a
        /// candidate tries the master's lock.
        #[range("1ms..1000h", usual = "100ms..1min")]
        pub poll: Nanos = Nanos::from_millis(500),
        /// How long a router waits for a server before it looks the tablet up again.
        #[range("1ms..1000h", usual = "10ms..5s")]
        pub retry: Nanos = Nanos::from_millis(200),
        /// The options of the lock service.
        #[nested(ChubbyParams::schema)]
        pub chubby: ChubbyParams = ChubbyParams::default(),
        /// The options of the file system. `gfs.chunk` must be at least 64KiB.
        #[nested(GfsParams::schema)]
        pub gfs: GfsParams = GfsParams::default(),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

impl BigtableParams {
    /// The size of the largest mutation. GFS limits an append to twice this size.
    fn mutation_bytes_max(&self) -> u64 {
        self.gfs.chunk.0 / 8
    }

    /// The options of GFS. Without dedicated chunkservers, the `node` hosts store the chunks.
    fn embedded_gfs(&self, has_chunkservers: bool) -> GfsParams {
        let chunkservers = Some(if has_chunkservers { CHUNKSERVER } else { NODE });
        GfsParams { chunkservers, ..Gfs::embedded_params(&self.gfs, GFS_MASTER) }
    }
}

impl Protocol for Bigtable {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: BigtableParams::schema,
        bugs: bugs::BUGS,
        roles: &ROLES,
        ..ProtocolInfo::new("bigtable", "tablets of sorted rows, on GFS and Chubby (Chang et al.)")
    };

    fn properties(params: &BigtableParams) -> Properties<Self> {
        let mut all = Properties {
            invariants: invariants::all(),
            milestones: milestones(),
            selectors: selectors(),
            measures: measures::all(),
            ..Properties::default()
        };
        let chubby = Chubby::properties(&params.chubby).lift(CHUBBY, Bigtable::chubby);
        let gfs = Gfs::properties(&params.gfs).lift(GFS, Bigtable::gfs);
        for embedded in [chubby, gfs] {
            all.invariants.extend(embedded.invariants);
            all.milestones.extend(embedded.milestones);
        }
        all
    }

    fn contract(params: &BigtableParams, hosts: usize) -> Contract {
        let gfs = Gfs::contract(&params.gfs, hosts);
        let chubby = Chubby::contract(&params.chubby, hosts);
        let of_gfs = gfs.suitable_options.map_err(|error| error.inside("gfs"));
        let of_chubby = chubby.suitable_options.map_err(|error| error.inside("chubby"));
        let level = params.gfs.lease.duration() + 2 * params.poll.duration();
        Contract {
            guarantees: Guarantee::all(["linearizable", OPERATIONS_RESUME]),
            suitable_options: of_gfs.and(of_chubby),
            // The sessions of dead servers must end, and the three levels recover in turn.
            convergence_time: chubby.convergence_time + 3 * level,
            completion_time: gfs.completion_time + 10 * params.retry.duration(),
            ..chubby
        }
    }

    fn exemptions() -> Vec<Exemption> {
        let mut all = unused_parts("");
        all.push(Exemption::not_offered(
            &["transfer", "get-versioned", "put-versioned", "read", "write", "with", "configure"],
            "the table has only single-row operations and scans",
        ));
        all
    }

    fn status(&self) -> Status {
        let master = Status { name: MASTER.into(), epoch: None, kind: RoleKind::Leader };
        if self.is_master() { master } else { Status::default() }
    }

    fn place_inputs(
        params: &BigtableParams,
        _: &[InputFile],
        hosts: &[HostInfo<'_>],
    ) -> Vec<InitialFile> {
        if !params.blank_data {
            return Vec::new();
        }
        let content = Content::Blank(params.block.0);
        let blank = |number: u32| InputFile { name: number.to_string(), content: content.clone() };
        let files: Vec<_> = (0..params.tablets).map(blank).collect();
        let options = params.embedded_gfs(hosts.iter().any(|host| host.role == CHUNKSERVER));
        let files = Gfs::place_inputs(&options, &files, hosts).into_iter();
        files.map(|(host, path, bytes)| (host, format!("{GFS}/{path}"), bytes)).collect()
    }

    fn check_params(params: &BigtableParams) -> Result<(), OptionsError> {
        if params.gfs.chunk.0 < 64 << 10 {
            let message = "`gfs.chunk` must be at least 64KiB, so that a batch of the log fits";
            return Err(OptionsError::new("gfs", message));
        }
        Gfs::check_params(&params.gfs).map_err(|error| error.inside("gfs"))?;
        Chubby::check_params(&params.chubby).map_err(|error| error.inside("chubby"))
    }

    fn check_roles(_: &BigtableParams, count: &dyn Fn(&str) -> u64) -> Result<(), String> {
        if count(GFS_MASTER) != 1 {
            return Err(format!("exactly one host must have the role `{GFS_MASTER}`"));
        }
        let (replica, _) = chubby::REPLICA;
        for role in [CHUNKSERVER, replica, MASTER, TABLET_SERVER] {
            require_hosts(count, role, 1)?;
        }
        Ok(())
    }

    fn backlogs(world: &View<'_, Self>) -> Vec<Backlog> {
        world.project(CHUBBY, Self::chubby, Chubby::backlogs)
    }

    fn generated_fields(_: &BigtableParams) -> Declaration {
        let operations = ["get", "append", "delete", "compare_and_set", "scan", "put_empty"];
        // `put_many` is refused unless its keys are in one row.
        let mut one_row = generated_load(&[&operations[..], &["put_many"]].concat());
        one_row["kv"]["keys"] = json!(1);
        let mut loads = vec![generated_load(&operations); 7];
        loads.push(one_row);
        let common = Declaration::new()
            .warm_up(Nanos::from_secs(8))
            .nodes(generated_nodes())
            .checks(["promised"]);
        let usual = common.clone().params(generated_params()).workloads([one_of(loads)]);
        let mut alternatives = vec![usual; 9];

        // Three of these values exceed the largest append, so group commit must divide its batches.
        let mut params = relaxed_params();
        params["gfs"]["chunk"] = json!("64KiB");
        let mut large = generated_load(&["get"]);
        large["kv"]["clients"] = between(6, 10);
        large["kv"]["rate"] = between("5/s", "10/s");
        large["kv"]["keys"] = json!(1);
        large["kv"]["mix"]["put_large"] = json!(20);
        large["kv"]["large_size"] = between("6KiB", "7KiB");
        alternatives.push(common.params(params).workloads([large]));
        Declaration::one_of(alternatives).crowds([generated_crowd()])
    }
}

fn milestones() -> Vec<Milestone<Bigtable>> {
    let own = [
        ("merged", "a merging compaction has kept the oldest SSTable"),
        ("major-compaction", "a compaction has replaced all SSTables of a tablet"),
        ("split", "a tablet has split"),
        ("split-discovered", "a load has failed, because the master has missed a split"),
        ("moved", "a server has given up a tablet for the master to move"),
        ("lock-in-doubt", "a server has refused a request, because its lease has ended"),
        ("lock-seized", "the master has acquired the lock of a silent server"),
        ("log-sorted", "the master has sealed and sorted a log"),
        ("append-fenced", "a server has found its log sealed"),
        ("tablet-recovered", "a server has loaded a tablet of a dead server"),
        ("all-recovered", "the master has seen all tablets of dead servers served again"),
    ];
    own.map(|(name, about)| Milestone::reported(name, about)).into()
}

fn selectors() -> Vec<NamedSelector<Bigtable>> {
    let hosts = |name, about, has: fn(&Bigtable) -> bool| {
        NamedSelector::<Bigtable>::new(name, about, move |world| {
            world.nodes().filter(|(_, node)| has(node)).map(|(host, _)| host).collect()
        })
    };
    vec![
        hosts("leader", "hosts that consider themselves the master", Bigtable::is_master),
        hosts("serving", "hosts that serve a tablet of the user", |node| {
            let mut rows = node.server.iter().flat_map(|server| server.loaded_rows());
            rows.any(|row| !row.is_metadata())
        }),
        hosts("chubby-master", "hosts that lead the lock service", |node| {
            node.chubby.status().kind == RoleKind::Leader
        }),
    ]
}

/// The parts of GFS and Chubby that Bigtable does not reach. `prefix` precedes the kinds of its
/// messages.
fn unused_parts(prefix: &str) -> Vec<Exemption> {
    let mut all = Gfs::embedded_exemptions(&format!("{prefix}{GFS}"));
    all.extend(chubby::raft_exemptions(&format!("{prefix}{CHUBBY}/")));
    let request = format!("{prefix}{CHUBBY}/store");
    let reply = format!("{prefix}{CHUBBY}/store-reply");
    all.push(Exemption::unused_part(
        &["write-fenced", &request, &reply],
        "Bigtable does not use Chubby's guarded store",
    ));
    all
}

/// Options of generated scenarios that leave most limits to the seed.
fn relaxed_params() -> Json {
    json!({
        // Each tablet and each chunk has its own traffic.
        "tablets": between(1, 4),
        "gfs": { "replicas": between(2, 3), "lease": between("2s", "5s") },
        // A run lasts for several leases, so a fast heartbeat would make it expensive.
        "chubby": {
            "lease": between("2s", "5s"),
            "raft": {
                "heartbeat": "200ms",
                "election_timeout": ["600ms", "1200ms"],
                "noop": true,
            },
        },
    })
}

/// The options of generated scenarios.
fn generated_params() -> Json {
    // Compactions and splits need small limits, because a run has few keys and mutations.
    let mut eager = relaxed_params();
    eager["sstables"] = between(1, 4);
    eager["block"] = one_of([between("16B", "128B"), json!("64KiB")]);
    eager["bloom_filter"] = one_of([false, true]);
    eager["memtable"] = between(1, 4);
    eager["split_keys"] = between(2, 3);
    // The log of a server that is cut off is then sealed before the fault ends. Afterwards, the
    // server retries its append before it learns that its session has expired.
    eager["poll"] = json!("200ms");
    eager["gfs"]["lease"] = json!("1500ms");
    eager["gfs"]["retry"] = json!("100ms");
    eager["chubby"]["lease"] = json!("2s");
    eager["chubby"]["retry"] = json!("200ms");
    eager["chubby"]["grace"] = json!("1min");
    eager["chubby"]["lock_delay"] = json!("0s");
    one_of([relaxed_params(), eager.clone(), eager])
}

/// The hosts of generated scenarios.
fn generated_nodes() -> Json {
    json!({ GFS_MASTER: 1, NODE: between(3, 5) })
}

/// Implements [`seedbed_sim::Embeds`] for a node whose messages and timers have a variant for the
/// embedded protocol.
macro_rules! embeds {
    ($node:ident, $inner:ident, $message:ident, $timer:ident) => {
        impl seedbed_sim::Embeds<$inner> for $node {
            fn message(message: <$inner as Node>::Message) -> $message {
                $message::$inner(message)
            }

            fn timer(timer: <$inner as Node>::Timer) -> $timer {
                $timer::$inner(timer)
            }

            fn inner(message: &$message) -> Option<&<$inner as Node>::Message> {
                if let $message::$inner(message) = message { Some(message) } else { None }
            }
        }
    };
}
use embeds;
