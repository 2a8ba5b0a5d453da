//! Invariants that check the rules of a single server. The option `check_rules` enables them.
//!
//! A broken rule often does harm only in a rare situation, and retries hide many others. These
//! invariants fail at the first wrong step instead.
//!
//! | name | source |
//! |---|---|
//! | `vote-rule` | figure 2: RequestVote; end of section 6 |
//! | `campaign-rule` | section 5.2; thesis, section 4.2.2 |
//! | `lease-quorum` | thesis, section 6.4.1 |
//! | `read-confirmed` | thesis, section 6.4 |
//! | `requests-answered` | section 8 |
//! | `step-down-rule` | thesis, sections 3.10 and 6.2 |
//! | `flow-control` | end of section 5.3; thesis, section 10.2 |
//! | `recovery-complete` | thesis, section 3.8 |
//! | `damage-detected` | Alagappan et al., FAST 2018 |
//! | `log-bounded` | section 7 |
//! | `snapshot-transfer` | figure 13 |
//!
//! A step that leaves the node's fingerprint unchanged is not observed. Several of the invariants
//! therefore check the result of a step when the host receives its next message. A rule that
//! expects a message in that step must allow for [`seedbed_sim::View::has_blocked_stream`].

mod campaigns;
mod damage;
mod flow;
mod leaders;
mod reads;
mod requests;
mod snapshots;
mod storage;
mod transfers;
mod votes;

use seedbed_sim::{Invariant, InvariantError, InvariantResult, NodeId, ensure};

use crate::message::Message;
use crate::node::Raft;
use crate::params::Reads;

pub(super) fn all() -> Vec<Box<dyn Invariant<Raft>>> {
    vec![
        votes::vote_rule(),
        campaigns::campaign_rule(),
        reads::lease_quorum(),
        reads::read_confirmed(),
        requests::requests_answered(),
        leaders::step_down_rule(),
        flow::flow_control(),
        storage::recovery_complete(),
        damage::damage_detected(),
        storage::log_bounded(),
        snapshots::snapshot_transfer(),
    ]
}

/// Reports a violation by `host` unless `holds`. The host is the subject of `predicate`.
fn ensure_of(host: NodeId, holds: bool, predicate: impl FnOnce() -> String) -> InvariantResult {
    ensure(holds, || InvariantError::new(format!("{host} {}", predicate())).hosts(&[host]))
}

/// Whether `message` comes from a leader that `node` must follow.
fn is_from_leader(message: &Message, node: &Raft) -> bool {
    matches!(message, Message::AppendEntries(_) | Message::InstallSnapshot(_))
        && message.term() >= node.term()
}

/// Thesis, section 4.2.2: a host campaigns until its removal is committed.
fn is_electable(host: NodeId, node: &Raft) -> bool {
    node.members().is_voter(host) || node.configs().at(node.commit()).is_voter(host)
}

/// This repeats `RaftParams::has_leader_stickiness`, so that a mistake in the node's copy shows.
fn protects_leader(node: &Raft) -> bool {
    node.params.check_quorum || node.params.reads == Reads::Lease
}
