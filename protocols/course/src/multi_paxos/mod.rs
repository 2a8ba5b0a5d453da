//! Multi-Paxos (van Renesse and Altinbuken, "Paxos Made Moderately Complex", 2015; Chandra et al.,
//! "Paxos Made Live", 2007).
//!
//! Multi-Paxos runs one instance of [Paxos](crate::paxos) for each *slot* of a log. Every host
//! applies the chosen commands in slot order. `multi-paxos` replicates a key/value store, and
//! `multi-paxos-log` replicates a plain log.
//!
//! # The algorithm
//!
//! One promise covers all slots. A leader therefore runs phase 1 once, and then needs one round
//! trip to a majority for each command. The messages `p1a`, `p1b`, `p2a` and `p2b` are Paxos's
//! `prepare`, `promise`, `accept` and `accepted`.
//!
//! 1. A host that hears no leader becomes a *scout*. It syncs a new ballot and sends `p1a`.
//! 2. An acceptor syncs its promise. Its `p1b` reports its votes in all slots that neither it nor
//!    the scout has applied.
//! 3. With promises from a majority, the scout leads. In each reported slot it proposes the command
//!    of the highest ballot again. An unreported slot before a reported one is a *hole*, and gets a
//!    no-op.
//! 4. For each command, the leader starts a *commander*, which sends `p2a` and counts the replies.
//!    An acceptor syncs its vote and sends `p2b`.
//! 5. With votes from a majority, the command is chosen. The leader sends `decision` to all hosts.
//!
//! A host that misses a decision notices that at the next heartbeat, and asks for it. A read takes
//! a slot like a write, unless the leader holds a lease.
//!
//! A client's retry can be chosen in a second slot. The store therefore detects duplicates when it
//! applies a command, not when it proposes one.
//!
//! # The files
//!
//! The first five rows are the algorithm. Read them in this order:
//!
//! | file | subject |
//! |---|---|
//! | `message.rs`, `node.rs` | the messages, and the state of a host |
//! | `acceptor.rs` | promises and votes |
//! | `scout.rs` | phase 1, and the rule that keeps chosen commands |
//! | `leader.rs` | phase 2, holes, and stepping down |
//! | `replica.rs` | applying decisions, and membership changes |
//! | `clients.rs`, `machine/` | client requests, and the two state machines |
//! | `failure_detector.rs`, `lease.rs` | heartbeats, timeouts, and reads without a slot |
//! | `catch_up.rs`, `storage.rs`, `recovery.rs` | missed decisions, snapshots, and lost disks |
//! | `backoff.rs` | the retransmission of large messages |
//!
//! Comments cite the two papers above, and Lamport's "Paxos Made Simple". `tests/multi_paxos.rs`
//! shows the messages of whole runs.
//!
//! # If you know Raft
//!
//! | | Raft | Multi-Paxos |
//! |---|---|---|
//! | who may lead | only a host with an up-to-date log | any host; it fetches what it lacks |
//! | rival candidates | share a term and can split the vote | the higher ballot wins |
//! | order | entries commit in order | slots are chosen in any order, and can have holes |
//! | inherited entries | keep their term | are accepted again in the new ballot |
//! | conflicting entries | the follower truncates its log | a later vote replaces the one slot |
//! | membership | joint consensus | a command that takes effect `window` slots later |
//!
//! `docs/course/consensus.md` measures both under the same load.
//!
//! # Differences from the papers
//!
//! - Every host is replica, acceptor and potential leader (Moderately Complex, section 4.3). Only
//!   the leader assigns slots. Other hosts redirect writes and forward reads.
//! - An acceptor drops its votes in applied slots, and its promise says how far it has applied.
//!   The scout first learns those slots from it, so it never proposes in them.
//! - An acceptor ignores scouts while it hears from a leader, even without leases. A leader steps
//!   down when no majority replies. A host that is cut off from the leader alone therefore answers
//!   no read until its link returns. Unlike in our Raft, the leader cannot hand over its role.
//! - With `rebuild`, a host with a blank disk asks every other host before it votes again. Paxos
//!   Made Live (section 5.1) waits for one complete instance instead. The host could then break a
//!   promise whose `p1b` is still in flight.
//! - A leader whose disk hangs keeps leading while the other acceptors choose its proposals. It
//!   steps down if none is chosen for about eight of the longest election timeouts.
//!
//! # Left out
//!
//! - Batching: each slot holds one command, and each decision is a message of its own.
//! - Epoch numbers (Live, section 5.3). They serve a client library, not the log.
//! - Detection of bit rot, expiry of sessions, and snapshots in several messages.
//! - Promises in several messages. A `p1b` can have a `window` of commands, and must arrive within
//!   an election timeout.

mod acceptor;
mod backoff;
mod bugs;
mod catch_up;
mod clients;
mod failure_detector;
mod invariants;
mod leader;
mod lease;
mod machine;
mod message;
mod node;
mod recovery;
mod replica;
mod scout;
mod storage;
mod view;

use seedbed_common::generate::{Declaration, between, json, one_of};
use seedbed_common::parts::failover::{self, LogProgress};
use std::time::Duration;

use seedbed_common::OPERATIONS_RESUME;
use seedbed_common::parts;
use seedbed_common::parts::heartbeat::check_interval;
use seedbed_common::parts::heartbeat::check_margin;
use seedbed_common::units::{Nanos, Size};
use seedbed_common::{
    AnyProtocol, Backlog, CLIENTS_FINISHED, Circumstance, ClockTolerance, Contract, Exemption,
    Guarantee, Measure, OptionsError, Picture, Properties, Protocol, ProtocolInfo, RoleKind,
    STEADY_PROGRESS, Status, Tolerance, Waiver, default_contract, entry, options, random_hosts,
};
use seedbed_sim::{Milestone, NodeId, Rng, View};
use serde::{Deserialize, Serialize};

pub use bugs::Bug;
pub use machine::{Entries, OpKind, Operation, StateMachine, Store};
pub use message::{Command, Image, MultiPaxosMessage, Slot, Votes};
pub use node::{MultiPaxos, Timer};

/// The protocols of this module, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<MultiPaxos<Store>>(), entry::<MultiPaxos<Entries>>()]
}

options! {
    /// The options of Multi-Paxos. Those that Raft has too mean the same there.
    pub struct Params {
        /// A host starts a ballot if it hears from no leader for a random time in this range. The
        /// range widens after failed ballots.
        #[range("1ns..1000h", usual = "10ms..10s")]
        pub election_timeout: [Nanos; 2] = [Nanos::from_millis(150), Nanos::from_millis(300)],
        /// The interval between a leader's heartbeats. Heartbeats also trigger retransmission.
        #[range("1ns..1000h", usual = "1ms..10s")]
        pub heartbeat: Nanos = Nanos::from_millis(50),
        /// The most slots in flight. A membership change takes effect this many slots later, so all
        /// hosts need the same value.
        #[range("1..10000", usual = "1..1000")]
        pub window: u32 = 32,
        /// How reads stay linearizable: `log` (each read takes a slot) or `lease` (the leader reads
        /// its own state, which needs bounded clock drift).
        pub reads: ReadPath = ReadPath::Log,
        /// A host takes a snapshot after this number of applied slots. Omit it to disable this
        /// threshold.
        #[range("1..1000000000", usual = "1..100000")]
        pub snapshot_entries: Option<u32> = None,
        /// A host takes a snapshot when its log has grown by this size. Omit it to disable this
        /// threshold.
        #[range("0B..1024GiB", usual = "100B..1GiB")]
        pub snapshot_size: Option<Size> = None,
        /// Whether a host that restarts with a blank disk rebuilds its state before it votes. It
        /// then waits for all other hosts, including former members. Without this option, a lost
        /// disk can break safety.
        pub rebuild: bool = false,
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

impl Params {
    /// The lower bound of `election_timeout`. It is also the length of a lease.
    fn shortest_timeout(&self) -> Duration {
        self.election_timeout[0].duration()
    }

    /// The upper bound of `election_timeout`, before failed ballots widen the range.
    fn longest_timeout(&self) -> Duration {
        self.election_timeout[1].duration()
    }
}

/// How reads stay linearizable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ReadPath {
    /// Each read takes a slot.
    Log,
    /// The leader reads its own state while a majority has granted it a lease.
    Lease,
}

/// After the faults end, clients must finish within this many of the longest election timeouts.
const TIMEOUTS_UNTIL_LIVE: u32 = 10;

impl<M: StateMachine> MultiPaxos<M> {
    fn log_progress(&self) -> LogProgress {
        let leadership = self.leadership.as_ref();
        LogProgress {
            commit: self.replica.applied,
            is_waiting: leadership.is_some_and(|leader| leader.waits_for_acceptors(&self.replica)),
        }
    }

    /// Whether this host leads, has no open proposal, and is level with all running acceptors.
    fn has_replicated_all(&self, world: &View<'_, Self>) -> bool {
        if !self.is_leader() || self.log_progress().is_waiting {
            return false;
        }
        let applied = self.replica.applied;
        let acceptors = self.replica.acceptors(applied + 1).iter();
        acceptors.filter_map(|host| world.node(*host)).all(|node| node.replica.applied == applied)
    }
}

impl<M: StateMachine> Protocol for MultiPaxos<M> {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: Params::schema,
        bugs: M::BUGS,
        main_measures: Some(failover::MEASURES),
        ..ProtocolInfo::new(M::NAME, M::ABOUT)
    };

    fn properties(params: &Params) -> Properties<Self> {
        Properties {
            invariants: invariants::all(params),
            milestones: Self::milestones(),
            selectors: parts::leader::selectors(),
            measures: Self::measures(),
            ..Properties::default()
        }
    }

    fn contract(params: &Params, hosts: usize) -> Contract {
        let reason = "the operator may choose members whose majority never returns";
        let lost_member =
            Waiver::new(CLIENTS_FINISHED, reason).when(Circumstance::Workload("operator"));
        Contract {
            tolerance: Self::tolerance(params, hosts),
            guarantees: Guarantee::all([M::GUARANTEE, OPERATIONS_RESUME, STEADY_PROGRESS]),
            waivers: vec![
                Waiver::new("election-safety", "several hosts may lead in one round, in turn"),
                Waiver::new(
                    CLIENTS_FINISHED,
                    "a leader outside of the core may not reach all of it",
                )
                .when(Circumstance::CoreOnly)
                .when(Circumstance::Faults(&machine::FAULTS_OF_LINKS)),
                lost_member.clone().when(Circumstance::Leave),
                lost_member.when(Circumstance::CoreOnly),
            ],
            suitable_options: Self::check_suitable_options(params),
            completion_time: params.longest_timeout() * TIMEOUTS_UNTIL_LIVE,
            serves_reads_on_every_host: true,
            ..default_contract::<Self>(hosts)
        }
    }

    fn check_params(params: &Params) -> Result<(), OptionsError> {
        if params.shortest_timeout() > params.longest_timeout() {
            return Err(OptionsError::new("election_timeout", "the lower bound must come first"));
        }
        let [shortest, _] = params.election_timeout;
        check_interval("heartbeat", params.heartbeat, "the shortest `election_timeout`", shortest)
    }

    fn exemptions() -> Vec<Exemption> {
        let mut exemptions = M::exemptions();
        exemptions.push(Exemption::needs_untolerated_fault(
            &["disk-rebuilt", "recover", "recover-reply"],
            "a host rebuilds its state after it has lost its disk",
        ));
        exemptions
    }

    fn status(&self) -> Status {
        let (name, kind) = match &self.leadership {
            Some(leadership) if leadership.is_elected => ("leader", RoleKind::Leader),
            Some(_) => ("scout", RoleKind::Candidate),
            None if self.recovery.is_some() => ("recovering", RoleKind::Follower),
            None => ("follower", RoleKind::Follower),
        };
        let ballot = self.leadership.as_ref().map_or(self.promised, |own| own.ballot);
        Status { name: name.into(), epoch: Some(ballot.round), kind }
    }

    fn view(&self, picture: &mut Picture) {
        view::draw(self, picture);
    }

    /// Any majority of the initial members.
    fn liveness_core(_: &Params, hosts: &[(NodeId, &str)], rng: &mut Rng) -> Option<Vec<NodeId>> {
        Some(random_hosts(hosts, hosts.len() / 2 + 1, rng))
    }

    fn backlogs(world: &View<'_, Self>) -> Vec<Backlog> {
        let newest = world.all_nodes().map(|(_, node)| node.replica.applied).max().unwrap_or(0);
        let backlogs = world.all_nodes().map(|(host, node)| Backlog {
            name: format!("the decisions that {host} lacks"),
            remaining: newest - node.replica.applied,
        });
        backlogs.collect()
    }

    fn generated_fields(_: &Params) -> Declaration {
        // Most of the usual thresholds are too high for a short run.
        let snapshots = one_of([
            json!({}),
            json!({}),
            json!({ "snapshot_entries": between(2, 30) }),
            json!({ "snapshot_size": between("100B", "4KiB") }),
        ]);
        M::generated_fields().params(snapshots)
    }
}

impl<M: StateMachine> MultiPaxos<M> {
    fn milestones() -> Vec<Milestone<Self>> {
        vec![
            Milestone::reported("leader-elected", "a majority has adopted a ballot")
                .marks_convergence(),
            Milestone::reported("leader-deposed", "a leader has stepped down"),
            Milestone::reported(
                "value-adopted",
                "a leader has proposed a command from an earlier ballot",
            ),
            Milestone::reported("hole-filled", "a leader has filled a hole with a no-op"),
            Milestone::reported(
                "decided-out-of-order",
                "a host has learned a slot before an earlier one",
            ),
            Milestone::reported("commit-after-restart", "a restarted host has learned a decision"),
            Milestone::reported("snapshot-taken", "a host has a durable snapshot"),
            Milestone::reported(
                "snapshot-installed",
                "a host has installed another host's snapshot",
            ),
            Milestone::reported("members-changed", "new acceptors have chosen a command"),
            Milestone::reported("disk-rebuilt", "a host with a blank disk votes again"),
            Milestone::anywhere(
                "logs-agree",
                "all running acceptors have applied every proposal of a leader",
                |world, _, node: &Self| node.has_replicated_all(world),
            )
            .marks_convergence()
            .catches_up(|world| {
                let applied = world.nodes().map(|(_, node)| node.replica.applied).fold(1, Ord::max);
                move |_, node: &Self| node.replica.applied >= applied
            }),
        ]
    }

    fn measures() -> Vec<Box<dyn Measure<Self>>> {
        let mut measures = failover::measures(Self::log_progress);
        measures.extend([parts::leader::leaderless_time(), parts::leader::elections()]);
        measures
    }

    /// The protocol does not claim to tolerate lost disks: data is lost if a majority loses theirs.
    fn tolerance(params: &Params, hosts: usize) -> Tolerance {
        // Leases need clocks with a bounded drift. Without them, safety depends on no clock.
        let clocks = if params.reads == ReadPath::Log {
            ClockTolerance::ANY
        } else {
            ClockTolerance::monotonic(ClockTolerance::HEALTHY_PPM)
        };
        Tolerance { crashes: hosts.saturating_sub(1) / 2, clocks, ..Tolerance::default() }
    }

    fn check_suitable_options(params: &Params) -> Result<(), OptionsError> {
        let [shortest, _] = params.election_timeout;
        check_margin("heartbeat", params.heartbeat, "the shortest `election_timeout`", shortest)
    }
}
