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
//! `progress-truth` and `electable` detect a bug long before it loses data. To disable an
//! invariant, add `{"without": ["electable"]}` to the `checks` of a scenario.
//!
//! The option `check_rules` adds the invariants in `rules/`. Generated scenarios set it.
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
//! | a lagging follower catches up, by entries or snapshot | `clients-finished` |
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
mod durable_log;
mod elections;
mod history;
mod logs;
mod quorums;
mod rules;

use std::cell::RefCell;
use std::rc::Rc;

use seedbed_services::log::{election_safety, state_machine_safety};
use seedbed_sim::{Invariant, NodeId};

use crate::log::{Index, Term};
use crate::node::Raft;
use crate::params::RaftParams;
use history::History;

type SharedHistory = Rc<RefCell<History>>;

/// The invariants of [`all`], and the rules of a single server if the options ask for them.
pub(crate) fn enabled(params: &RaftParams) -> Vec<Box<dyn Invariant<Raft>>> {
    let mut invariants = all();
    if params.check_rules {
        invariants.extend(rules::all());
    }
    invariants
}

/// All invariants of the table, in its order. The list repeats two of the service `log`, because
/// protocols that embed Raft lift it.
pub fn all() -> Vec<Box<dyn Invariant<Raft>>> {
    let shared = SharedHistory::default();
    vec![
        durability::persist_before_send(shared.clone()),
        elections::one_vote(),
        durability::monotone(),
        quorums::election_quorum(),
        election_safety(),
        quorums::heartbeat_quorum(),
        elections::lease_disjoint(),
        logs::leader_append_only(),
        logs::log_matching(shared.clone()),
        configurations::members_from_log(),
        configurations::members_change_in_order(),
        configurations::snapshot_truth(shared.clone()),
        commitment::commit_rule(),
        durability::progress_truth(shared.clone()),
        commitment::leader_completeness(shared.clone()),
        commitment::committed_prefix(shared.clone()),
        commitment::electable(shared.clone()),
        quorums::commit_quorum(),
        durability::quorum_log(shared),
        state_machine_safety(),
    ]
}

/// Tracks the term in which each host led after its previous step.
#[derive(Default)]
struct LeadingTerms(Vec<Option<Term>>);

/// The effect of a step on a host's leadership.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Leadership {
    /// The host does not lead after the step.
    None,
    /// The step made the host the leader of its term.
    New,
    /// The host led the same term before the step.
    Continued,
}

impl LeadingTerms {
    #[inline]
    fn observe(&mut self, host: NodeId, node: &Raft) -> Leadership {
        let current = node.leading_term();
        let previous = std::mem::replace(slot_for(&mut self.0, host), current);
        match current {
            None => Leadership::None,
            Some(_) if current == previous => Leadership::Continued,
            Some(_) => Leadership::New,
        }
    }
}

/// Tracks the log index of each host's latest configuration.
///
/// Within a step, a leader commits entries before it changes the configuration. A commit therefore
/// used the configuration from before the step.
#[derive(Default)]
struct ConfigIndices(Vec<Index>);

impl ConfigIndices {
    /// Returns the index from before the step.
    #[inline]
    fn observe(&mut self, host: NodeId, node: &Raft) -> Index {
        std::mem::replace(slot_for(&mut self.0, host), node.configs().latest_index())
    }
}

/// The slot of `host` in a per-host table that grows on demand.
#[inline(always)]
fn slot_for<T: Default>(table: &mut Vec<T>, host: NodeId) -> &mut T {
    if table.len() <= host.index() {
        grow(table, host.index() + 1);
    }
    &mut table[host.index()]
}

#[cold]
fn grow<T: Default>(table: &mut Vec<T>, len: usize) {
    table.resize_with(len, T::default);
}
