//! Raft's milestones and measures.

use seedbed_common::parts::failover::{self, LogProgress};
use seedbed_common::parts::leader::{LeaderCrashes, elections, leaderless_time};
use seedbed_common::{Measure, RunTotals};
use seedbed_sim::{Milestone, Node, NodeId, Observation, View, Watch};

use crate::log::Term;
use crate::node::{Raft, Role};

pub(crate) const LEADER_DEPOSED: &str = "leader-deposed";
pub(crate) const UNCOMMITTED_ENTRY_TRUNCATED: &str = "uncommitted-entry-truncated";
pub(crate) const COMMIT_AFTER_RESTART: &str = "commit-after-restart";
pub(crate) const DISK_DAMAGE_NOTICED: &str = "disk-damage-noticed";
pub(crate) const QUORUM_LOST: &str = "quorum-lost";
pub(crate) const SNAPSHOT_INSTALLED: &str = "snapshot-installed";
pub(crate) const MEMBERS_CHANGED: &str = "members-changed";
pub(crate) const LEADERSHIP_HANDED_OVER: &str = "leadership-handed-over";
pub(crate) const STALE_TERM_MESSAGE: &str = "stale-term-message";

const REPORTED: [(&str, &str); 9] = [
    (LEADER_DEPOSED, "a leader has stepped down"),
    (UNCOMMITTED_ENTRY_TRUNCATED, "a follower has removed entries that conflict with its leader's"),
    (COMMIT_AFTER_RESTART, "a restarted host has advanced its commit index"),
    (DISK_DAMAGE_NOTICED, "a host has detected corrupt files and refused to start"),
    (QUORUM_LOST, "a leader has lost its quorum and stepped down"),
    (SNAPSHOT_INSTALLED, "a follower has installed a snapshot from its leader"),
    (MEMBERS_CHANGED, "a membership change is complete"),
    (LEADERSHIP_HANDED_OVER, "a leader has told its successor to begin an election"),
    (STALE_TERM_MESSAGE, "a host has received a message that is two or more terms old"),
];

/// The milestones that Raft's code reports. A node that hosts several Raft nodes must declare them.
pub fn reported_milestones<N: Node>() -> Vec<Milestone<N>> {
    REPORTED.map(|(name, about)| Milestone::reported(name, about)).into()
}

/// All milestones of Raft. A protocol with one Raft node on each host lifts them.
pub fn milestones() -> Vec<Milestone<Raft>> {
    let reported = |name| {
        let (_, about) =
            REPORTED.iter().find(|(known, _)| *known == name).expect("a name in the table");
        Milestone::reported(name, about)
    };
    vec![
        Milestone::anywhere(
            "leader-elected",
            "a candidate has won an election",
            |_, _, node: &Raft| node.is_leader(),
        )
        .marks_convergence(),
        Milestone::each_host(
            "leader-known",
            "the host is the leader or knows the leader",
            |_, _, node: &Raft| node.is_leader() || node.leader().is_some(),
        ),
        Milestone::each_host(
            "first-commit",
            "the host knows that an entry is committed",
            |_, _, node: &Raft| node.commit() > 0,
        ),
        reported(LEADER_DEPOSED),
        Milestone::anywhere(
            "split-vote",
            "all running hosts have voted in the same term, and no candidate has a majority",
            |world, _, node: &Raft| {
                matches!(node.role(), Role::Candidate(_)) && is_split(world, node)
            },
        ),
        reported(UNCOMMITTED_ENTRY_TRUNCATED),
        reported(COMMIT_AFTER_RESTART),
        reported(DISK_DAMAGE_NOTICED),
        reported(QUORUM_LOST),
        Milestone::anywhere(
            "snapshot-taken",
            "a host has a durable snapshot",
            |_, _, node: &Raft| node.snapshot().index > 0,
        ),
        reported(SNAPSHOT_INSTALLED),
        reported(MEMBERS_CHANGED),
        reported(LEADERSHIP_HANDED_OVER),
        Milestone::anywhere(
            "logs-agree",
            "all running members have the same, fully committed log",
            logs_agree,
        )
        .marks_convergence()
        .catches_up(catch_up),
        reported(STALE_TERM_MESSAGE),
    ]
}

fn logs_agree(world: &View<'_, Raft>, _: NodeId, node: &Raft) -> bool {
    let last = node.log().last();
    let is_fully_committed = |node: &Raft| node.log().last() == last && node.commit() == last.index;
    let mut members = world.nodes().filter(|(host, _)| node.members().includes(*host));
    last.index > 0
        && is_fully_committed(node)
        && members.all(|(_, other)| is_fully_committed(other))
}

/// A host has caught up once it has committed all that any host had, in a term that none has
/// exceeded. Restarts forget the commit index, so its last commit must also be of its own term.
fn catch_up(world: &View<'_, Raft>) -> impl FnMut(NodeId, &Raft) -> bool + use<> {
    let commit = world.nodes().map(|(_, node)| node.commit()).fold(1, u64::max);
    let term = world.nodes().map(|(_, node)| node.term()).fold(0, u64::max);
    move |_, node| {
        let is_of_own_term = node.log().term_at(node.commit()) == Some(node.term());
        node.commit() >= commit && node.term() >= term && is_of_own_term
    }
}

/// Whether the candidate's election ended in a split vote.
#[cold]
fn is_split(world: &View<'_, Raft>, candidate: &Raft) -> bool {
    let term = candidate.term();
    let members = candidate.members();
    let vote_of = |host: NodeId| world.node(host).filter(|node| node.term() == term)?.voted_for();
    let has_voted = |host: NodeId| vote_of(host).is_some();
    let wins = |rival: &NodeId| members.is_quorum(|host| vote_of(host) == Some(*rival));
    // If only a minority is running, no candidate can win, but the vote is not split.
    world.nodes().all(|(host, _)| has_voted(host))
        && members.is_quorum(has_voted)
        && !members.voters.iter().any(wins)
}

pub(crate) fn measures() -> Vec<Box<dyn Measure<Raft>>> {
    let mut measures = failover::measures(log_progress);
    measures.extend([
        leaderless_time(),
        elections(),
        Box::<FirstElections>::default(),
        Box::new(LogEntries),
    ]);
    measures
}

/// The state of a node's log, for the measures of a failover.
pub fn log_progress(node: &Raft) -> LogProgress {
    LogProgress { commit: node.commit(), is_waiting: node.log().last_index() > node.commit() }
}

/// Measures how often the first election after a leader crash ends in a split vote. Ignores
/// elections that are still open at the end of the run.
#[derive(Clone, Debug, Default)]
struct FirstElections {
    leadership: LeaderCrashes,
    /// The term of the first candidate since the crash.
    term: Option<Term>,
    /// The number of crashes after which a leader was elected.
    decided: u64,
    /// The number of those that needed more than one term.
    split: u64,
}

impl Measure<Raft> for FirstElections {
    fn name(&self) -> &'static str {
        "first_election_split"
    }

    fn about(&self) -> &'static str {
        "the share of leader crashes after which the first election had no winner"
    }

    fn watches(&self) -> Watch {
        LeaderCrashes::WATCHES
    }

    fn observe(&mut self, seen: &Observation<'_, Raft>, world: &View<'_, Raft>) {
        self.leadership.observe(seen, world.now());
        let Observation::Handled { node, .. } = seen else { return };
        let Some((crashed_term, _)) = self.leadership.open_outage else { return };
        if node.term() <= crashed_term {
            return;
        }
        match node.role() {
            Role::Candidate(_) => {
                self.term.get_or_insert(node.term());
            }
            Role::Leader(_) => {
                let first_term = self.term.take().unwrap_or(crashed_term + 1);
                self.decided += 1;
                if node.term() > first_term {
                    self.split += 1;
                }
                self.leadership.open_outage = None;
            }
            Role::Follower(_) => {}
        }
    }

    fn value(&self, _: &RunTotals<'_>, _: &View<'_, Raft>) -> Option<f64> {
        (self.decided > 0).then(|| self.split as f64 / self.decided as f64)
    }

    fn absence(&self) -> &'static str {
        "no leader was elected after a leader crashed"
    }
}

/// The size of the logs in memory, which snapshots bound (section 7).
#[derive(Clone, Copy, Debug)]
struct LogEntries;

impl Measure<Raft> for LogEntries {
    fn name(&self) -> &'static str {
        "log_entries"
    }

    fn about(&self) -> &'static str {
        "entries in the longest log at the end of the run, without the compacted ones"
    }

    fn watches(&self) -> Watch {
        Watch::empty()
    }

    fn observe(&mut self, _: &Observation<'_, Raft>, _: &View<'_, Raft>) {}

    fn value(&self, _: &RunTotals<'_>, world: &View<'_, Raft>) -> Option<f64> {
        let longest = world.all_nodes().map(|(_, node)| node.log().entries().len()).max()?;
        Some(longest as f64)
    }

    fn absence(&self) -> &'static str {
        "no host was running at the end"
    }
}
