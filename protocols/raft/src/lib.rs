//! Raft: a replicated log with a strong leader.
//!
//! Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm (Extended Version)",
//! 2014. Section numbers refer to that paper. "The thesis" is Ongaro's dissertation of the same
//! year.
//!
//! Two packages build on [`Raft`]: `seedbed-kv` is a key/value store, and `seedbed-course` runs
//! many groups on the same hosts.
//!
//! # Reading order
//!
//! | file | content | thesis |
//! |---|---|---|
//! | `log.rs` | entries, terms and indices | 3.5 |
//! | `message/mod.rs` | the RPCs | figure 3.1 |
//! | `node.rs` | node state, roles and dispatch | 3.3 |
//! | `terms.rs` | the term rules | 3.3 |
//! | `election.rs` | pre-vote, campaigning and voting | 3.4, 3.6.1, 9.6 |
//! | `replication.rs` | AppendEntries and the commit rule | 3.5, 3.6.2 |
//! | `persistence.rs` | writes, syncs and restarts | 3.8 |
//! | `leadership.rs` | heartbeats, stepping down, leadership transfer | 3.10, 6.2 |
//! | `members.rs` | configurations and their quorums | 4 |
//! | `membership.rs`, `catch_up.rs` | membership changes | 4 |
//! | `compaction.rs` | snapshots | 5 |
//! | `clients.rs`, `rounds.rs` | client writes, reads and leases | 6 |
//! | `pipelining.rs` | follower progress and flow control | 10.2.2 |
//! | `throttle.rs` | congestion control on thin links | |
//! | `etcd.rs` | timers and options like those of etcd | |
//!
//! The other modules support the algorithm: `params` (options), `storage` (file formats),
//! [`invariants`], `metrics` (milestones, selectors and measures), `generated`, `backlog` and
//! `bugs`.
//!
//! Skip every `planted!` line when reading. It is the hook for a planted bug, and does nothing
//! unless a scenario selects that bug.
//!
//! Assertions check the node's own logic, so they hold under every fault. They never check the
//! content of a message or a file. A few obvious ones are missing, such as "a leader never
//! truncates its log". Those are promises of the paper, and [`invariants`] checks them.
//!
//! # The log
//!
//! Every host stores a log of commands. Once an entry is *committed*, every later leader has it at
//! the same index, and no host applies a different entry there. All hosts apply committed entries
//! in order, so their state machines agree. (Section 5.3; [`Log`].)
//!
//! # Terms
//!
//! Time is divided into consecutively numbered *terms*. Each term starts with an election and has
//! at most one leader. Every message carries its sender's term. A host that sees a higher term
//! adopts it and becomes a follower. It rejects requests with a lower term. One function, `handle`,
//! enforces these rules, so the other handlers see only messages of the current term. (Section
//! 5.1.)
//!
//! # Leader election
//!
//! Each host is a *follower*, a *candidate* or the *leader*. If a follower hears from no leader
//! within a random election timeout, it starts a new term, votes for itself and requests votes. A
//! host grants one vote per term, to the first candidate whose log is at least as up-to-date as its
//! own. A majority of votes wins. Any two majorities overlap, so a term has at most one leader, and
//! that leader has every committed entry. (Sections 5.2 and 5.4.1.)
//!
//! Three extensions reduce disruption:
//!
//! - A follower starts a new term only if a majority would elect it (`pre_vote`; thesis, section
//!   9.6).
//! - Hosts with an active leader ignore candidates, and a leader that loses its quorum steps down
//!   (`check_quorum`; end of section 6; thesis, section 6.2).
//! - A leader can transfer leadership to a follower. The other hosts do not ignore that candidate
//!   (thesis, section 3.10).
//!
//! # Replication
//!
//! The leader appends client commands and sends them to its followers, with the index and term of
//! the preceding entry. A follower accepts them only if it has that entry. By induction, two logs
//! that share an index and term are identical up to that index. A follower that rejects entries
//! reports where its conflicting term starts, and the leader retries from there. Followers truncate
//! their logs only on a conflict. (Section 5.3.)
//!
//! Once the leader knows where a follower's log matches, it sends several messages without waiting
//! for replies (thesis, section 10.2.2). If one is lost, the follower rejects the next message.
//!
//! # Commitment
//!
//! An entry of the leader's own term is committed when a majority has it on disk. This also commits
//! all earlier entries. Entries of earlier terms are never committed by counting replicas; figure 8
//! of the paper shows why. (Section 5.4.2.)
//!
//! # Snapshots
//!
//! To bound the log, a host writes a snapshot of its committed state. Once the snapshot is durable,
//! the host discards the entries that it covers. A follower that needs discarded entries receives
//! the leader's snapshot in chunks. (Section 7; [`Snapshot`].)
//!
//! # Membership
//!
//! Configurations are log entries. Each takes effect when it is appended, and must commit before
//! the next change starts. Voters change either through a joint configuration or one at a time, so
//! old and new quorums always overlap. New hosts join as learners, and become voters once a round
//! of catching up has taken less than an election timeout. (Section 6; thesis, chapter 4;
//! [`Members`].)
//!
//! # Reads
//!
//! Reads bypass the log, so a host must confirm that its state is current before it replies.
//! Under load, many reads share one confirmation. (Section 8; thesis, section 6.4.)
//!
//! # Persistence
//!
//! Term, vote, log and snapshot are persistent. They must be durable before a host votes,
//! acknowledges entries, or counts itself toward a quorum. All such messages go through
//! `send_after_sync`. The commit index is volatile: a restarted host starts from its snapshot and
//! learns the rest from the leader. `storage` explains how recovery tells a torn tail from
//! corruption.
//!
//! # Disk stalls
//!
//! Heartbeats do not wait for the disk, so followers cannot detect that the leader's disk hangs
//! (hashicorp/raft#503). The leader therefore times its own writes, as hashicorp/raft#683 proposes.
//! When a sync takes more than four times the longest election timeout, the leader sends TimeoutNow
//! to its most up-to-date voter (thesis, section 3.10) and steps down. It starts no election until
//! that sync completes.
//!
//! The rule is part of `check_quorum`. The leader waits twice as long if the responding followers
//! are not a majority by themselves, because the cluster may need its disk. It then steps down too:
//! the silent voters may be healthy, and cut off only from the leader. If every majority includes a
//! slow disk, raise `election_timeout`: an election needs two syncs in sequence within one timeout
//! (section 5.6).
//!
//! With [`RaftParams::waits_for_disk`], the heartbeats do wait, so the followers elect a new leader
//! by themselves.
//!
//! # Clients
//!
//! Followers redirect appends to the leader. The leader answers when the entry is committed. A
//! deposed leader answers *unknown* instead of *failed*, because its successor may commit the
//! entry.
//!
//! # How this differs from the paper
//!
//! - The leader writes to its disk in parallel with its followers (thesis, section 10.2.1). A
//!   message to itself (`persisted`) signals that the write is durable. Snapshots use the same
//!   mechanism (`snapshot-saved`).
//! - Heartbeats carry no entries. Each starts a numbered *round* that the replies echo. Rounds
//!   confirm the leadership for reads, leases and `check_quorum`.
//! - Followers also serve reads. A follower requests the leader's commit index (`read-index`) and
//!   replies once it has committed up to that index. If the request fails, the follower refuses the
//!   read and the client retries.
//! - Datagrams are sufficient, because lost messages are detected and resent. Ordered streams also
//!   work. `on_disconnect` is ignored, since heartbeats and elections detect failures.
//! - The no-op at the start of a term and most extensions from the thesis are optional: see
//!   [`RaftParams`]. Without pre-vote, check-quorum and the no-op, and with a window of 1, this is
//!   the Raft of figure 2.
//! - A leader that cannot reach a voter transfers leadership to a follower that can
//!   ([`RaftParams::avoid_cut_links`]).
//! - The leader keeps replicating to a learner that does not catch up, where the thesis gives up
//!   after ten rounds. A later request replaces the change.
//! - The leader adapts the size of batches and snapshot chunks to each follower's link.
//! - With leases, a restarted host ignores candidates as if it had just heard from a leader. The
//!   thesis does not cover this case.
//!
//! # Limitations
//!
//! A host with a corrupt log stays down until the log is readable again; other replicas do not
//! repair it. Members are identified only by name. A host that returns with a blank disk needs a
//! new name, or it may vote twice.
//!
//! An entry is never split. The links to a majority must carry the largest entry well within an
//! election timeout (section 5.6).

mod backlog;
mod bugs;
mod catch_up;
mod clients;
mod compaction;
mod contract;
mod election;
mod etcd;
mod fingerprint;
pub mod generated;
pub mod invariants;
mod leadership;
mod log;
mod members;
mod membership;
mod message;
mod metrics;
mod node;
mod params;
mod persistence;
mod pipelining;
mod replication;
mod rounds;
mod storage;
mod terms;
mod throttle;
mod view;

use seedbed_common::generate::Declaration;
use seedbed_common::parts::failover;

use seedbed_common::parts::heartbeat::check_interval;

use seedbed_common::Picture;
use seedbed_common::{
    AnyProtocol, Backlog, Contract, FileRange, OptionsError, Properties, Protocol, ProtocolInfo,
    RoleKind, Status, entry, random_hosts,
};

use seedbed_sim::{NodeId, Rng, View};

pub use bugs::{BUGS, Bug};
pub use compaction::{Content, Snapshot};
pub use log::{Entry, EntryId, Index, Log, LogCursor, Payload, Term};
pub use members::{ConfigEntry, ConfigHistory, Members};
pub use message::{Append, AppendOutcome, Message, ReadId, SnapshotChunk};
pub use metrics::{log_progress, milestones, reported_milestones};
pub use node::{Candidate, Follower, Leader, Raft, Role, Timer};
pub use params::{Membership, RaftParams, Reads};
pub use pipelining::{Batch, Flow, Install, Progress};

/// The protocols of this package, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<Raft>()]
}

impl Protocol for Raft {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: RaftParams::schema,
        presets: etcd::presets,
        bugs: BUGS,
        main_measures: Some(failover::MEASURES),
        ..ProtocolInfo::new(
            "raft",
            "a replicated log with a strong leader (Ongaro and Ousterhout 2014)",
        )
    };

    fn properties(_: &RaftParams) -> Properties<Self> {
        Properties {
            invariants: invariants::all(),
            milestones: metrics::milestones(),
            selectors: seedbed_common::parts::leader::selectors(),
            measures: metrics::measures(),
            ..Properties::default()
        }
    }

    fn contract(params: &RaftParams, hosts: usize) -> Contract {
        contract::contract(params, hosts)
    }

    fn check_params(params: &RaftParams) -> Result<(), OptionsError> {
        let [shortest, _] = params.election_timeout;
        check_interval("heartbeat", params.heartbeat, "the shortest `election_timeout`", shortest)
    }

    fn status(&self) -> Status {
        let (name, kind) = match self.role() {
            Role::Follower(_) => ("follower", RoleKind::Follower),
            Role::Candidate(_) => ("candidate", RoleKind::Candidate),
            Role::Leader(_) => ("leader", RoleKind::Leader),
        };
        // After a failed write, the term in memory may be one that the host never enters. A
        // leader has stored its term before it won.
        let is_entered = !self.has_disk_failed || kind == RoleKind::Leader;
        let epoch = is_entered.then(|| self.term());
        Status { name: name.into(), epoch, kind }
    }

    fn view(&self, picture: &mut Picture) {
        self.draw(picture, |tile, entry| tile.note(&entry.payload));
    }

    fn checked_ranges(world: &View<'_, Self>, host: NodeId) -> Option<Vec<FileRange>> {
        Some(storage::checked_ranges(&world.durable(host)))
    }

    /// Picks a random majority. With `pre_vote` and `check_quorum`, the other hosts cannot block
    /// this majority. Without these options, a host that can send but not receive deposes every
    /// leader (scenario `raft/faults/deaf-host`).
    fn liveness_core(
        _: &RaftParams,
        hosts: &[(NodeId, &str)],
        rng: &mut Rng,
    ) -> Option<Vec<NodeId>> {
        Some(random_hosts(hosts, hosts.len() / 2 + 1, rng))
    }

    fn backlogs(world: &View<'_, Self>) -> Vec<Backlog> {
        world.all_nodes().flat_map(|(_, node)| node.follower_backlogs()).collect()
    }

    fn generated_fields(params: &RaftParams) -> Declaration {
        generated::log_fields(params)
    }
}
