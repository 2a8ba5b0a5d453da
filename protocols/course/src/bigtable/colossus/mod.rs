//! Colossus, the successor of GFS, as far as it is published.
//!
//! Google has described Colossus only in talks and blog posts: Fikes, "Storage Architecture and
//! Challenges", 2010; Hildebrand and Serenyi, "Colossus under the hood", 2021. They name these
//! parts:
//!
//! | part | task |
//! |---|---|
//! | *client library* | encodes the data, typically with Reed-Solomon at 1.5 times its size |
//! | *curators* | handle file operations, and keep the metadata in Bigtable |
//! | *D servers* | plain network disks, which exchange data directly with clients |
//! | *custodians* | rebuild lost data in the background |
//!
//! # Guesses
//!
//! Everything else is our design, not Google's.
//!
//! - Each write or append is one *stripe*: `data` fragments, and `parity` more. Any `data` of them
//!   restore it. With `data: 1` and `parity: 2`, the fragments are three copies.
//! - The library stores all fragments on different D servers. It then appends the stripe's *extent*
//!   to the file's row in Bigtable. The row orders the writes, so they need no lease.
//! - A curator has no state, and runs inside each library.
//! - The custodian runs beside Bigtable's master. It scans all rows while a D server is silent.
//! - The Bigtable for the metadata runs on GFS.
//!
//! # Reading the code
//!
//! | files | content |
//! |---|---|
//! | `code.rs`, `stripe.rs` | the Reed-Solomon code, and the fragments of one write |
//! | `extent.rs` | the row of a file in Bigtable |
//! | `library.rs`, `custodian.rs` | the steps of file operations, and of repairs |
//! | `job.rs` | how these steps wait for Bigtable and for D servers |
//! | `d_server.rs` | the storage of fragments |
//! | `invariants.rs` | the checks |
//!
//! # Left out
//!
//! Garbage collection, rebalancing, scrubbing, and flash caches. A row keeps its overwritten
//! extents, and a read fetches whole stripes. A rename is not atomic: the new name appears first. A
//! write needs `data + parity` running D servers, and finds a dead one only by a timeout.

mod bugs;
mod code;
mod custodian;
mod d_server;
mod extent;
mod invariants;
mod job;
mod library;
mod message;
mod node;
mod stripe;

use seedbed_common::generate::{Declaration, between, json, one_of};
use seedbed_common::parts::journal;
use seedbed_common::parts::roles::require_hosts;
use seedbed_common::units::Nanos;
use seedbed_common::{
    Backlog, Contract, Exemption, Guarantee, OPERATIONS_RESUME, OptionsError, Properties, Protocol,
    ProtocolInfo, Status, TestableService, options,
};
use seedbed_services::files::{Files, StorageCosts, StoredPiece, cost_measures};
use seedbed_sim::{Context, Milestone, NodeId, View};

use crate::bigtable::{self as bigtable, Bigtable, BigtableParams};
pub use bugs::{BUGS, Bug};
use d_server::FRAGMENTS;
pub use message::ColossusMessage;
use message::Fragment;
pub use node::Colossus;

type ColossusCtx<'a> = Context<'a, Colossus>;

/// The directory of the embedded Bigtable.
const BIGTABLE: &str = "bigtable";
const D_SERVER: &str = "d-server";

options! {
    /// The options of Colossus.
    pub struct ColossusParams {
        /// The number of fragments into which a write is cut. With 1, all fragments are copies.
        #[range("1..100", usual = "1..12")]
        pub data: u32 = 6,
        /// The number of further fragments, which is also how many a stripe may lose.
        #[range("0..100", usual = "1..4")]
        pub parity: u32 = 3,
        /// How long a host waits for a D server. It is also the custodian's polling interval.
        #[range("1ms..1000h", usual = "10ms..10s")]
        pub retry: Nanos = Nanos::from_millis(200),
        /// How long a D server may be silent before its fragments are rebuilt.
        #[range("1ms..1000h", usual = "500ms..15min")]
        pub dead_after: Nanos = Nanos::from_secs(2),
        /// The options of the Bigtable that has the metadata.
        #[nested(BigtableParams::schema)]
        pub bigtable: BigtableParams = BigtableParams::default(),
        /// A bug to plant.
        pub bug: Option<Bug> = None,
    }
}

impl Protocol for Colossus {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: ColossusParams::schema,
        bugs: BUGS,
        roles: const {
            let [gfs_master, node, chunkserver, chubby, master, tablet_server] = bigtable::ROLES;
            let d_server = (D_SERVER, "stores fragments");
            &[gfs_master, node, chunkserver, chubby, master, tablet_server, d_server]
        },
        ..ProtocolInfo::new(
            "colossus",
            "files with Reed-Solomon codes, and their metadata in Bigtable",
        )
    };

    fn properties(params: &ColossusParams) -> Properties<Self> {
        let bigtable = Bigtable::properties(&params.bigtable).lift(BIGTABLE, Colossus::bigtable);
        let mut invariants = vec![invariants::fragments_durable()];
        invariants.extend(bigtable.invariants);
        let mut milestones = vec![
            Milestone::reported("decoded", "a read has used a parity fragment"),
            Milestone::reported(
                "rebuilt",
                "the custodian has replaced the lost fragments of a file",
            ),
            Milestone::reported("all-rebuilt", "a scan has found nothing left to rebuild"),
        ];
        milestones.extend(bigtable.milestones);
        Properties { invariants, milestones, measures: cost_measures(), ..bigtable }
    }

    fn contract(params: &ColossusParams, hosts: usize) -> Contract {
        let bigtable = Bigtable::contract(&params.bigtable, hosts);
        Contract {
            guarantees: Guarantee::all([Files::guarantees(), vec![OPERATIONS_RESUME]].concat()),
            suitable_options: bigtable.suitable_options.map_err(|error| error.inside("bigtable")),
            completion_time: bigtable.completion_time + 10 * params.retry.duration(),
            ..bigtable
        }
    }

    fn exemptions() -> Vec<Exemption> {
        let mut all = crate::bigtable::unused_parts(&format!("{BIGTABLE}/"));
        all.push(Exemption::not_offered(&["seal"], "only GFS seals files"));
        all
    }

    fn status(&self) -> Status {
        self.bigtable.status()
    }

    fn check_params(params: &ColossusParams) -> Result<(), OptionsError> {
        if params.bigtable.blank_data {
            return Err(OptionsError::new(
                "bigtable",
                "`blank_data` works only in `bigtable` itself",
            ));
        }
        Bigtable::check_params(&params.bigtable).map_err(|error| error.inside("bigtable"))
    }

    fn check_roles(params: &ColossusParams, count: &dyn Fn(&str) -> u64) -> Result<(), String> {
        Bigtable::check_roles(&params.bigtable, count)?;
        let enough = require_hosts(count, D_SERVER, (params.data + params.parity).into());
        enough.map_err(|problem| problem + ", or lower `data` and `parity`")
    }

    fn backlogs(world: &View<'_, Self>) -> Vec<Backlog> {
        world.project(BIGTABLE, Self::bigtable, Bigtable::backlogs)
    }

    fn generated_fields(params: &ColossusParams) -> Declaration {
        let fragments = params.data + params.parity;
        let mut nodes = crate::bigtable::generated_nodes();
        // A repair needs a spare D server.
        nodes[D_SERVER] = one_of([0, 1, 1, 2, 2].map(|spares| fragments + spares));
        Declaration::new()
            .params(json!({
                "bigtable": crate::bigtable::generated_params(),
                "data": between(1, 4),
                "parity": between(1, 3),
                // The custodian rebuilds only if a fault outlasts this time.
                "dead_after": between("500ms", "1s"),
            }))
            .warm_up(Nanos::from_secs(12))
            // Priorities ignore the warm-up. The stack then starts too late for any checked write.
            .network(json!({ "priorities": null }))
            .nodes(nodes)
    }
}

impl StorageCosts for Colossus {
    fn pieces(world: &View<'_, Self>, host: NodeId) -> Vec<StoredPiece> {
        let disk = world.disk(host);
        let piece = |path| {
            let Fragment { id, stripe_bytes, content } = journal::inspect(&disk, path).pop()?;
            let whole = (id.stripe.client.number(), id.stripe.number);
            Some(StoredPiece { whole, whole_bytes: stripe_bytes, bytes: content.len() })
        };
        disk.list(FRAGMENTS).filter_map(piece).collect()
    }

    /// The custodian is the only client that is a host.
    fn repair_bytes(message: &ColossusMessage) -> u64 {
        let ColossusMessage::FetchReply { client, fragment } = message else { return 0 };
        let is_custodian = !client.is_client() && !client.is_operator();
        if is_custodian { fragment.content.len() } else { 0 }
    }

    fn metadata_bytes(&self) -> u64 {
        self.bigtable.tablet_bytes()
    }
}
