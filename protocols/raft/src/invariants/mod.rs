//! Raft's invariants.
//!
//! If one event violates several invariants, the report follows the order of this table. The table
//! lists causes before their effects.
//!
//! | name | checks | source |
//! |---|---|---|
//! | `persist-before-send` | messages | figure 2: "updated on stable storage" first |
//! | `one-vote` | messages | section 5.2: one vote per term |
//! | `monotone` | memory | figure 2: "increases monotonically" |
//! | `election-quorum` | messages | section 5.2: votes from a majority |
//! | `election-safety` | memory | figure 3 |
//! | `heartbeat-quorum` | messages | thesis, section 6.4: replies from a majority |
//! | `lease-disjoint` | memory and clocks | thesis, section 6.4.1 |
//! | `leader-append-only` | memory | figure 3 |
//! | `log-matching` | memory | figure 3 |
//! | `members-from-log` | memory | section 6: the latest configuration in the log |
//! | `members-change-in-order` | memory | thesis, section 4.1, and Ongaro, July 2015 |
//! | `snapshot-truth` | memory | section 7: "just the committed entries" |
//! | `commit-rule` | memory | section 5.4.2 |
//! | `progress-truth` | memory, against disks | section 5.3: `matchIndex` |
//! | `leader-completeness` | memory | figure 3 |
//! | `committed-prefix` | memory | section 5.4: committed entries are never lost |
//! | `electable` | disks | section 5.4.1: the election restriction |
//! | `commit-quorum` | messages | section 5.3: replicated on a majority |
//! | `quorum-log` | disks | section 5.4.3: any two majorities overlap |
//! | `state-machine-safety` | applied entries | figure 3 |
//!
//! Each of them holds for every correct implementation. Decisions that are ours, such as timeouts
//! and the size of batches, have assertions in the node instead.
//!
//! `progress-truth` and `electable` detect a bug long before it loses data. To disable an
//! invariant, add `{"without": ["electable"]}` to the `checks` of a scenario.
//!
//! The history checker (`log-consistent`) verifies acknowledged operations. Milestones and
//! `clients-finished` verify liveness after a heal:
//!
//! | liveness property | checked by |
//! |---|---|
//! | a stable leader is elected | `leader-elected`; scenarios with rejoining hosts |
//! | every operation is answered, on every member | `clients-finished` |
//! | all members have the same log, all of it committed | milestone `logs-agree` |
//! | a change of members is completed | `clients-finished`, with the workload `operator` |
//! | a follower catches up, by entries or snapshot | `clients-finished` |
//! | a leadership transfer completes or is aborted | scenario `raft/handover` |
//! | a connected majority makes progress | scenarios with `core_only` |
//!
//! All properties assume that crashed hosts restart with their disks and that disks keep synced
//! data. Disk invariants are suspended on hosts whose disk lost acknowledged writes. The other
//! invariants then show the consequences.
//!
//! Two statements look like invariants but are false:
//!
//! - *A candidate has all committed entries of its voters.* The vote may be too old to matter.
//! - *The more up-to-date of two logs has the other's committed entries.* Suppose that an isolated
//!   leader of term 2 appends an entry that reaches no other host. The leader of term 3 replicates
//!   entries of term 1 and commits them with an entry of its own. A follower may have only the term
//!   1 entries and know that they are committed. The old leader lacks them, yet its log ends in
//!   term 2 and is more up-to-date. It still cannot be elected, because a majority of logs end in
//!   term 3.

mod commitment;
mod configurations;
mod durability;
mod elections;
mod history;
mod logs;
mod progress;
mod quorums;

use seedbed_services::log::state_machine_safety;
use seedbed_sim::{Invariant, InvariantError, NodeId, Premise};

use crate::log::Index;
use crate::node::Raft;
use history::SharedHistory;

/// Only a leader creates and commits entries.
pub const LEADER_ELECTED: Premise = Premise::Milestone("leader-elected");

/// All invariants of the table, in its order. The list repeats two of the service `log`, because
/// protocols that embed Raft lift it.
pub fn all() -> Vec<Box<dyn Invariant<Raft>>> {
    let history = SharedHistory::default();
    vec![
        durability::persist_before_send(history.clone()),
        elections::one_vote(),
        progress::monotone(),
        quorums::election_quorum().given(LEADER_ELECTED),
        elections::election_safety().given(LEADER_ELECTED),
        quorums::heartbeat_quorum().given(LEADER_ELECTED),
        elections::lease_disjoint().given(LEADER_ELECTED),
        logs::leader_append_only().given(LEADER_ELECTED),
        logs::log_matching(history.clone()).given(LEADER_ELECTED),
        configurations::members_from_log().given(LEADER_ELECTED),
        configurations::members_change_in_order().given(LEADER_ELECTED),
        configurations::snapshot_truth(history.clone()).given(Premise::Milestone("snapshot-taken")),
        commitment::commit_rule().given(LEADER_ELECTED),
        progress::progress_truth(history.clone()).given(LEADER_ELECTED),
        commitment::leader_completeness(history.clone()).given(LEADER_ELECTED),
        commitment::committed_prefix(history.clone()).given(LEADER_ELECTED),
        commitment::electable(history.clone()).given(LEADER_ELECTED),
        quorums::commit_quorum().given(LEADER_ELECTED),
        durability::quorum_log(history).given(LEADER_ELECTED),
        state_machine_safety().given(LEADER_ELECTED),
    ]
}

/// A violation that concerns the entry at `index` in the logs of `hosts`.
#[cold]
fn entry_error(message: String, hosts: &[NodeId], index: Index) -> InvariantError {
    let error = InvariantError::new(message).hosts(hosts);
    error.item(format!("index {index}")).field(format!("log.entries.{index}"))
}
