//! Bugs that `params.bug` plants, one at a time.

use seedbed_common::{BugInfo, bugs};
use seedbed_services_extra::atomic_commit::Decision;
use seedbed_sim::OpId;

use crate::commit::participant::Stage;
use crate::commit::site::{Ctx, Site};
use crate::commit::{CommitProtocol, Transaction};

// The order matters: two-phase commit, the bugs that it shares with Paxos Commit, Paxos Commit,
// and three-phase commit.
bugs! {
    CommitBeforeSync = "commit-before-sync" breaks "write-ahead" {
        about: "The coordinator sends `commit` before its decision is on disk.",
        source: "MartinKalema/horizontal-scaling-convex#101",
    }
    ForgetsBeforeAcks = "forgets-before-acks" breaks "agreement" {
        about: "The coordinator forgets a decision without all acks, and later presumes the other.",
        source: "Mohan, Lindsay and Obermarck 1986, omitting the wait for acks",
    }
    AckBeforeSync = "ack-before-sync" breaks "agreement" {
        about: "A participant acknowledges the outcome before it is on disk.",
        source: "Mohan, Lindsay and Obermarck 1986, omitting the forced write",
    }
    NoCollectingRecord = "no-collecting-record" breaks "commit-needs-votes" {
        about: "A coordinator presumes commit, but does not log a transaction before the votes.",
        source: "Mohan, Lindsay and Obermarck 1986, omitting the collecting record",
    }
    SilenceIsYes = "silence-is-yes" breaks "commit-needs-votes" {
        about: "The coordinator commits if no participant has voted no before the timeout.",
        source: "a timeout in place of a vote",
    }
    ReplyBeforeDecision = "reply-before-decision" breaks "agreement" {
        about: "The coordinator tells the client `committed` before its decision is on disk.",
        source: "after pingcap/tidb#33641, which replies although the commit point is missed",
    }
    AbortLeavesNoMarker = "abort-leaves-no-marker" breaks "commit-needs-votes" {
        about: "A participant forgets an abort, so duplicates prepare the transaction again.",
        source: "tikv/tikv#921",
    }
    VoteBeforeSync = "vote-before-sync" breaks "write-ahead" {
        about: "A participant votes yes before its `Prepared` record is on disk.",
        source: "MartinKalema/horizontal-scaling-convex#101",
    }
    AbortsInDoubt = "aborts-in-doubt" breaks "agreement" {
        about: "A participant that has voted yes aborts after a timeout.",
        source: "Bernstein, Hadzilacos and Goodman 1987, section 7.4",
    }
    InDoubtForgotten = "in-doubt-forgotten" breaks "clients-finished" {
        about: "A restarted participant keeps its lock, but never asks for the outcome.",
        source: "after pingcap/tidb#24384, which leaves locks unresolved",
    }
    LocksNotRestored = "locks-not-restored" breaks "locks-held" {
        about: "A restarted participant lets others read a key before it has learned the outcome.",
        source: "citusdata/citus#3780",
    }
    LostLockIgnored = "lost-lock-ignored" breaks "serializable" {
        about: "A participant votes yes although it has lost its lock since the read.",
        source: "a vote without a check of the attempt",
    }
    AcceptorSkipsSync = "acceptor-skips-sync" breaks "write-ahead" {
        about: "An acceptor replies before its promise or votes are on disk.",
        source: "Gray and Lamport 2006, section 4.3, omitting the stable write",
    }
    AbortsByDecree = "aborts-by-decree" breaks "acceptor-quorum" {
        about: "A leader that does not know the outcome answers `abort` without running a ballot.",
        source: "presumed abort, applied to Paxos Commit",
    }
    FirstVoteDecides = "first-vote-decides" breaks "commit-needs-votes" {
        about: "An acceptor reports a commit before it has the votes of all participants.",
        source: "Gray and Lamport 2006, section 6, without a fixed set of participants",
    }
    OnePromiseSuffices = "one-promise-suffices" breaks "acceptor-quorum" {
        about: "A leader proposes after the first `p1b`.",
        source: "Paxos Commit, omitting the majority in phase 1",
    }
    OneAcceptorDecides = "one-acceptor-decides" breaks "acceptor-quorum" {
        about: "A learner takes the first `p2b` for the outcome.",
        source: "Paxos Commit, omitting the majority in phase 2",
    }
    LateVoteAccepted = "late-vote-accepted" breaks "agreement" {
        about: "An acceptor accepts a vote of ballot 0 although it has promised a higher ballot.",
        source: "Gray and Lamport 2006, section 4.2, omitting the check of the ballot",
    }
    CommitsAfterRestart = "commits-after-restart" breaks "agreement" {
        about: "A restarted participant commits because it was pre-committed.",
        source: "Skeen 1981, omitting the recovery protocol",
    }
    VoteCountedAsAck = "vote-counted-as-ack" breaks "acks-awaited" {
        about: "A duplicate yes vote counts as the acknowledgement of `pre-commit`.",
        source: "a mutant that generated sweeps once missed",
    }
    BackupAlwaysAborts = "backup-always-aborts" breaks "agreement" {
        about: "A backup coordinator aborts although a participant is pre-committed.",
        source: "Skeen 1981, omitting the termination rule",
    }
}

/// The bugs from `first` to `last`, in the order above.
const fn between(first: Bug, last: Bug) -> &'static [BugInfo] {
    let (up_to_last, _) = BUGS.split_at(last as usize + 1);
    let (_, range) = up_to_last.split_at(first as usize);
    range
}

pub(crate) const OF_TWO_PHASE: &[BugInfo] = between(Bug::CommitBeforeSync, Bug::LostLockIgnored);
pub(crate) const OF_PAXOS_COMMIT: &[BugInfo] = between(Bug::VoteBeforeSync, Bug::LateVoteAccepted);
pub(crate) const OF_THREE_PHASE: &[BugInfo] =
    between(Bug::CommitsAfterRestart, Bug::BackupAlwaysAborts);

impl<P: CommitProtocol> Site<P> {
    /// [`Bug::AbortLeavesNoMarker`]: an aborted or released transaction counts as a new one.
    pub(crate) fn on_work_forgetting_aborts(&mut self, ctx: &mut Ctx<'_, P>, work: Transaction) {
        let has_committed = self.outcomes.get(&work.id) == Some(&Decision::Commit);
        if !has_committed && self.active(work.id).is_none() {
            self.outcomes.remove(&work.id);
            self.request_lock(ctx, work);
        }
    }

    /// The condition of [`Bug::CommitsAfterRestart`].
    pub(crate) fn has_restarted_pre_committed(&self, id: OpId) -> bool {
        self.active(id)
            .is_some_and(|active| active.is_recovered && active.stage == Stage::PreCommitted)
    }
}
