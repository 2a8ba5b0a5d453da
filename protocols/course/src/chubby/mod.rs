//! Chubby: a lock service (Burrows, OSDI 2006).
//!
//! A *cell* of five replicas keeps small files, locks and sessions in a Raft log. Its leader is the
//! *master*, and serves only while it has Raft's leader lease. Every host runs the *client
//! library*, which has one session for each of its clients.
//!
//! # Sessions (section 2.8)
//!
//! A session has a *lease*. The library always has one `keep-alive` in flight. The master holds it
//! back until the lease is nearly over, and extends the lease with its reply. The library counts
//! the new lease from the time at which it *sent* the request, so its lease ends first. The session
//! is then in *jeopardy*: the library empties its cache and holds back all operations. If it
//! reaches a master within the *grace period*, the session is safe again.
//!
//! # Locks (section 2.4)
//!
//! Locks are advisory, and end with their session. A paused holder does not notice that. A lock
//! alone therefore cannot protect another server. The *guarded store* demands the lock's token (the
//! *sequencer*), and refuses a token below the highest one that it has seen. For servers that
//! cannot check tokens, the *lock-delay* keeps a lost lock unavailable for a while.
//!
//! # Caching (section 2.7)
//!
//! The library caches the files that it reads, and the master remembers that. A change waits until
//! each of these sessions has confirmed an *invalidation*, or its lease has ended. Invalidations
//! and events travel in the replies to `keep-alive`.
//!
//! # Fail-over (section 2.9)
//!
//! A new master finds the sessions in the log, but not their leases or caches. It gives each
//! session the longest lease that the old master can have granted. It also assumes that each
//! session caches every file, until that session has seen the new *epoch*.
//!
//! # Reading the code
//!
//! | file | content |
//! |---|---|
//! | `message.rs` | the messages, and the fields of a lease |
//! | `cell.rs` | the replicated state: files, locks and sessions |
//! | `master/` | fail-over, leases, and the invalidation of caches |
//! | `library.rs` | the client's side of a session |
//! | `store.rs` | the guarded store |
//!
//! # Differences from the paper
//!
//! - The log is Raft's, and the epoch is its term.
//! - After a fail-over, only changes of files wait for all sessions. Locks and reads do not.
//! - `acquire` never waits. The lock-delay is an option of the cell, not of each holder.
//! - Ephemeral files and listings are not cached.
//!
//! # Left out
//!
//! Handles, directories, access control, proxies, closing a session, and `CheckSequencer`. The cell
//! never forgets the id of an expired session.

mod bugs;
mod cell;
mod invariants;
mod library;
pub mod locks;
mod master;
mod measures;
mod message;
mod node;
mod store;

use std::time::Duration;

pub use bugs::{BUGS, Bug};
pub use message::ChubbyMessage;
pub use node::Chubby;
use seedbed_common::generate::{Declaration, between, json, one_of};
use seedbed_common::parts::lease::LEASE_CLOCKS;
use seedbed_common::parts::roles::NODE;
use seedbed_common::units::Nanos;
use seedbed_common::{
    AnyProtocol, Backlog, Contract, Exemption, Guarantee, NamedSelector, OPERATIONS_RESUME,
    OptionsError, Properties, Protocol, ProtocolInfo, ScenarioDefaults, Status, Tolerance,
    default_contract, entry, options,
};
use seedbed_raft::{Raft, RaftParams, reported_milestones};
use seedbed_sim::{Context, Milestone, NodeId, Rng, View};

use crate::multi_raft::{self as multi_raft, GroupId, raft_safety};

/// The protocols of this module, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<Chubby>()]
}

type ChubbyCtx<'a> = Context<'a, Chubby>;

/// The role of the cell's hosts.
pub const REPLICA: (&str, &str) =
    ("chubby", "a replica of the lock service; by default, the first five `node` hosts");
/// The role of the guarded store's host.
const STORE: &str = "store";

/// The cell is the only Raft group.
const CELL: GroupId = 0;

options! {
    /// The options of Chubby.
    pub struct ChubbyParams {
        /// The time by which the master extends a lease. It does so when a third of this time is
        /// left. It must be at least ten times `retry`.
        #[range("10ms..1000h", usual = "1s..1min")]
        pub lease: Nanos = Nanos::from_secs(12),
        /// How long a library looks for a master after its lease has ended.
        #[range("0s..1000h", usual = "1s..1min")]
        pub grace: Nanos = Nanos::from_secs(45),
        /// How long the locks of an expired session stay unavailable.
        #[range("0s..1000h", usual = "0s..1min")]
        pub lock_delay: Nanos = Nanos::ZERO,
        /// How often a host checks its leases and repeats its unanswered messages.
        #[range("1ms..1000h", usual = "10ms..2s")]
        pub retry: Nanos = Nanos::from_millis(100),
        /// The options of the cell's Raft. `noop` and `reads` have no effect, and `clock_drift_ppm`
        /// counts as at least 9900.
        #[nested(RaftParams::schema)]
        pub raft: RaftParams = RaftParams::default(),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

impl ChubbyParams {
    /// The master extends a lease when this much of it is left.
    fn renewal_margin(&self) -> Duration {
        self.lease.duration() / 3
    }

    /// No lease ends later than this time after its last extension.
    fn longest_lease(&self) -> Duration {
        self.lease.duration() + self.renewal_margin()
    }
}

/// The parts of Raft that a cell does not reach. `prefix` precedes the kinds of Chubby's messages.
pub fn raft_exemptions(prefix: &str) -> Vec<Exemption> {
    let request = format!("{prefix}raft/read-index");
    let reply = format!("{request}-reply");
    vec![
        Exemption::unused_part(&[&request, &reply], "only the master reads, under its lease"),
        Exemption::unused_part(&["members-changed"], "the cell keeps its replicas"),
        Exemption::needs_untolerated_fault(&["disk-damage-noticed"], "only bit rot damages a file"),
    ]
}

impl Protocol for Chubby {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: ChubbyParams::schema,
        bugs: BUGS,
        roles: &[
            (NODE, "runs an application, with the client library"),
            REPLICA,
            (STORE, "the guarded store; by default, the last `node` host"),
        ],
        defaults: |_| ScenarioDefaults { runs_on_streams: true, ..ScenarioDefaults::default() },
        ..ProtocolInfo::new(
            "chubby",
            "a lock service with sessions, sequencers and caches (Burrows)",
        )
    };

    fn properties(_: &ChubbyParams) -> Properties<Self> {
        Properties {
            invariants: vec![
                raft_safety(),
                invariants::leases_respected(),
                invariants::caches_current(),
                locks::invariants::locks_kept(),
            ],
            milestones: milestones(),
            selectors: selectors(),
            measures: measures::all(),
            ..Properties::default()
        }
    }

    fn contract(params: &ChubbyParams, hosts: usize) -> Contract {
        let raft = Raft::contract(&params.raft, hosts);
        Contract {
            // Any number of hosts may crash. The cell stops while it has no majority.
            tolerance: Tolerance { crashes: hosts, clocks: LEASE_CLOCKS, ..Tolerance::default() },
            guarantees: Guarantee::all([
                "mutual-exclusion",
                "fencing",
                "linearizable",
                OPERATIONS_RESUME,
            ]),
            waivers: multi_raft::core_waivers(&raft),
            suitable_options: raft.suitable_options.map_err(|error| error.inside("raft")),
            convergence_time: convergence_time(params),
            ..default_contract::<Self>(hosts)
        }
    }

    fn exemptions() -> Vec<Exemption> {
        raft_exemptions("")
    }

    fn status(&self) -> Status {
        multi_raft::status(self)
    }

    fn check_params(params: &ChubbyParams) -> Result<(), OptionsError> {
        let lease = params.lease;
        let least = Nanos(10 * params.retry.0);
        if lease < least {
            let message =
                format!("`lease` is {lease}, but must be at least {least}: ten times `retry`");
            return Err(OptionsError::new("lease", message));
        }
        Raft::check_params(&params.raft).map_err(|error| error.inside("raft"))
    }

    /// All hosts but one, which is a replica or runs an application.
    fn liveness_core(
        _: &ChubbyParams,
        hosts: &[(NodeId, &str)],
        rng: &mut Rng,
    ) -> Option<Vec<NodeId>> {
        let with_role = |wanted: &str| -> Vec<NodeId> {
            hosts.iter().filter(|(_, role)| *role == wanted).map(|(host, _)| *host).collect()
        };
        let (replica_role, _) = REPLICA;
        let replicas = with_role(replica_role);
        let mut dispensable = with_role(NODE);
        if replicas.is_empty() && dispensable.len() < 3 {
            // These hosts are the cell, whose majority needs them all.
            dispensable.clear();
        }
        // The last one serves the clients, and may have the guarded store.
        dispensable.pop();
        if replicas.len() >= 3 {
            dispensable.extend(replicas);
        }
        let lost = rng.pick(&dispensable);
        Some(hosts.iter().map(|(host, _)| *host).filter(|host| Some(host) != lost).collect())
    }

    fn backlogs(world: &View<'_, Self>) -> Vec<Backlog> {
        multi_raft::backlogs(world)
    }

    fn generated_fields(_: &ChubbyParams) -> Declaration {
        let options = json!({
            "clients": between(2, 7),
            "names": between(1, 2),
            "locking": one_of([between("0%", "100%"), between("70%", "100%")]),
            "shared": one_of(["0%", "30%"]),
            "writes": between("10%", "60%"),
            "membership": one_of(["0%", "10%", "40%"]),
            "pause": between("30ms", "1s"),
            "timeout": between("1s", "1min"),
            // A library holds its requests during a failover. Each retry would add a write with an
            // unknown outcome to the same file, until the history is too hard to check.
            "retries": false,
        });
        let separate = json!({ "chubby": 3, "node": between(2, 3), STORE: between(0, 1) });
        // Without `noop`, Raft's reads may wait for ever.
        let raft = json!({ "noop": true });
        let short_lease = between("1s", "2s");
        Declaration::new()
            .params(json!({ "raft": raft }))
            .params(one_of([
                json!({}),
                // Few faults outlast a session with the default lease, or its grace period.
                json!({ "lease": short_lease, "lock_delay": "0s" }),
                json!({
                    "lease": short_lease,
                    "grace": between("1s", "2s"),
                    "lock_delay": between("500ms", "3s"),
                }),
            ]))
            .nodes(one_of([between(3, 5), separate.clone(), separate]))
            .workloads(json!([{ "locks": options }]))
            .checks(["promised"])
    }
}

fn milestones() -> Vec<Milestone<Chubby>> {
    let own = [
        ("jeopardy", "the lease of a library has ended"),
        ("safe-again", "a session has recovered from jeopardy"),
        ("session-expired", "the cell has ended a session"),
        ("failed-over", "a new master has taken over open sessions"),
        ("cache-hit", "a library has answered a read from its cache"),
        ("invalidated", "a library has dropped a file from its cache"),
        ("write-fenced", "the guarded store has refused an old token"),
    ];
    let own = own.map(|(name, about)| Milestone::reported(name, about));
    own.into_iter().chain(reported_milestones()).collect()
}

fn selectors() -> Vec<NamedSelector<Chubby>> {
    let holders =
        NamedSelector::<Chubby>::new("holder", "hosts whose session holds a lock", |world| {
            let cell = world.nodes().find_map(|(_, node)| node.groups.led(CELL));
            cell.map(cell::Cell::holders).unwrap_or_default()
        });
    multi_raft::selectors().into_iter().chain([holders]).collect()
}

/// An election, and the end of the sessions that the faults have abandoned.
fn convergence_time(params: &ChubbyParams) -> Duration {
    let election = Raft::contract(&params.raft, node::CELL_SIZE).completion_time;
    // The master extends a dead session once more, if it holds a `keep-alive`.
    let session = params.lease.duration() * 5 / 2;
    election + session + params.lock_delay.duration()
}
