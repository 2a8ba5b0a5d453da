//! Checks the reports of all servers against the rules of Raft.
//!
//! The invariants of figure 3 fail long after their cause. These checks therefore test the rules of
//! figure 2, from which the invariants follow. A crash can fall between a save and its report,
//! so the first report after a boot may have a change that the checks have not seen.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::rc::Rc;
use std::time::Duration;

use seedbed_sim::{NodeId, SimTime};

use super::rules::*;
use super::service::{Applied, RaftEvent, shortened};
use super::{Report, Role};
use crate::findings::RuleResult;

/// This bound ends an endless exchange of messages, which would otherwise run for minutes.
const MESSAGES_PER_SECOND_MAX: u32 = 10_000;

/// The end of a log. A greater value is more up-to-date (section 5.4.1).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct LogEnd {
    term: u64,
    index: u64,
}

/// The leader of one term.
struct Leadership {
    host: NodeId,
    /// The terms of its entries from index 1, including those that it has since discarded.
    log: Vec<u64>,
}

impl Leadership {
    fn has(&self, index: u64, term: u64) -> bool {
        self.log.get(index as usize - 1) == Some(&term)
    }
}

#[derive(Default)]
struct ServerHistory {
    /// The latest report, which may precede a crash.
    report: Rc<Report>,
    /// The report at the time of its latest message.
    promised: Rc<Report>,
    has_reported_since_boot: bool,
    /// The last index that it has applied since its boot.
    applied: u64,
    /// The number of its messages since `counted_since`.
    messages: u32,
    counted_since: SimTime,
}

#[derive(Default)]
pub(super) struct RaftHistory {
    servers: BTreeMap<NodeId, ServerHistory>,
    /// Whether a server has hidden a state. The rules of figure 2 need all votes and entries.
    lacks_reports: bool,
    /// The end of each candidate's log, by term and candidate.
    candidates: BTreeMap<(u64, NodeId), LogEnd>,
    /// The voters, by term and candidate.
    voters: BTreeMap<(u64, NodeId), BTreeSet<NodeId>>,
    leaders: BTreeMap<u64, Leadership>,
    /// The terms of the committed entries, from index 1.
    committed: Vec<u64>,
    /// The first server that applied each index, and its command.
    commands: BTreeMap<u64, (NodeId, String)>,
    /// The snapshots that state machines have taken, by their last index.
    snapshots: BTreeMap<u64, BTreeSet<String>>,
}

/// A new report of one server, and the one before it.
struct Change<'a> {
    host: NodeId,
    old: &'a Report,
    new: &'a Report,
    cluster_size: usize,
}

impl Change<'_> {
    /// The terms that the server has passed through.
    fn terms(&self) -> RangeInclusive<u64> {
        self.old.term.min(self.new.term)..=self.new.term
    }

    fn is_majority(&self, count: usize) -> bool {
        2 * count > self.cluster_size
    }
}

impl RaftHistory {
    pub(super) fn on_sent(&mut self, host: NodeId, now: SimTime) -> RuleResult {
        let server = self.servers.entry(host).or_default();
        server.promised = Rc::clone(&server.report);
        if now - server.counted_since >= Duration::from_secs(1) {
            server.counted_since = now;
            server.messages = 0;
        }
        server.messages += 1;
        if server.messages > MESSAGES_PER_SECOND_MAX {
            let message =
                format!("{host} sent more than {MESSAGES_PER_SECOND_MAX} messages in 1 s");
            return MESSAGE_RATE.broken_by(host, message);
        }
        Ok(())
    }

    pub(super) fn on_crash(&mut self, host: NodeId) {
        let server = self.servers.entry(host).or_default();
        server.has_reported_since_boot = false;
        server.applied = 0;
    }

    pub(super) fn on_event(&mut self, host: NodeId, event: &RaftEvent, size: usize) -> RuleResult {
        match event {
            RaftEvent::State(report) if !self.lacks_reports => self.on_report(host, report, size),
            RaftEvent::State(report) | RaftEvent::RoleAndTerm(report) => {
                self.on_role_and_term(host, report)
            }
            RaftEvent::Applied(Applied::Command { index, command }) => {
                self.on_command(host, *index, command)
            }
            RaftEvent::Applied(Applied::Snapshot { index, data }) => {
                self.on_snapshot(host, *index, data)
            }
            RaftEvent::SnapshotTaken(taken) => {
                self.snapshots.entry(taken.index).or_default().insert(taken.data.clone());
                Ok(())
            }
            RaftEvent::BadOutput(problem) => WELL_FORMED.broken_by(host, problem.clone()),
        }
    }

    fn on_report(&mut self, host: NodeId, new: &Report, cluster_size: usize) -> RuleResult {
        check_form(host, new)?;
        let server = self.servers.entry(host).or_default();
        let old = std::mem::replace(&mut server.report, Rc::new(new.clone()));
        let is_boot = !std::mem::replace(&mut server.has_reported_since_boot, true);
        let promised = Rc::clone(&server.promised);
        let change = Change { host, old: &old, new, cluster_size };

        if is_boot {
            self.check_recovery(&change, &promised)?;
        } else {
            self.check_term_and_vote(&change)?;
        }
        self.record_vote(&change, is_boot)?;
        self.record_leader(&change)?;
        self.check_log_matching(&change)?;
        if !is_boot {
            self.check_new_entries(&change)?;
            self.check_new_snapshot(&change)?;
            self.check_deletions(&change)?;
        }
        self.record_commit(&change)
    }

    fn on_role_and_term(&mut self, host: NodeId, new: &Report) -> RuleResult {
        self.lacks_reports = true;
        let server = self.servers.entry(host).or_default();
        let old = std::mem::replace(&mut server.report, Rc::new(new.clone()));
        let is_boot = !std::mem::replace(&mut server.has_reported_since_boot, true);
        if !is_boot {
            check_term(host, &old, new)?;
        } else if let Some(problem) = describe_lost_term(&server.promised, new) {
            return PERSISTENCE.broken_by(host, format!("{host} {problem}"));
        }
        if new.role == Role::Leader {
            // The cause may be a voter or the candidate, so only the invariant is certain.
            let first =
                self.leaders.entry(new.term).or_insert(Leadership { host, log: Vec::new() }).host;
            if first != host {
                let message = format!("{first} and {host} are both leaders in term {}", new.term);
                return ELECTION_SAFETY.broken_by(host, message);
            }
        }
        Ok(())
    }

    fn leads(&self, host: NodeId, term: u64) -> bool {
        self.leaders.get(&term).is_some_and(|leader| leader.host == host)
    }

    /// Whether `new` keeps the vote of `old`. Some implementations replace their vote with the
    /// leader of the term, which is harmless.
    fn keeps_vote(&self, old: &Report, new: &Report) -> bool {
        let names_leader = new.voted_for.is_some_and(|host| self.leads(host, new.term));
        let is_free = old.voted_for.is_none() || old.term != new.term;
        is_free || old.voted_for == new.voted_for || names_leader
    }

    /// The first entry of `old` that `new` lacks without a reason. An entry may go if it is missing
    /// in the log of another leader that the server may have followed.
    fn first_lost_entry(&self, host: NodeId, old: &Report, new: &Report) -> Option<LogEnd> {
        let (index, term) = old.entries().find(|(index, term)| !new.covers(*index, *term))?;
        let mut leaders = self.leaders.range(old.term.min(new.term)..=new.term);
        let has_reason = leaders.any(|(_, leader)| leader.host != host && !leader.has(index, term));
        (!has_reason).then_some(LogEnd { term, index })
    }

    /// Whether the log or the snapshot has the committed entry at `index`, if there is one.
    fn has_committed_entry(&self, report: &Report, index: u64) -> bool {
        let term = index.checked_sub(1).and_then(|offset| self.committed.get(offset as usize));
        term.is_none_or(|term| report.covers(index, *term))
    }

    fn check_recovery(&self, change: &Change<'_>, promised: &Report) -> RuleResult {
        let Change { host, new, .. } = *change;
        let problem = if let Some(problem) = describe_lost_term(promised, new) {
            problem
        } else if let Some(vote) = promised.voted_for.filter(|_| !self.keeps_vote(promised, new)) {
            format!("had voted for {vote} in term {}, but restarted without that vote", new.term)
        } else if let Some(LogEnd { term, index }) = self.first_lost_entry(host, promised, new) {
            format!("had an entry of term {term} at index {index}, but restarted without it")
        } else if !self.has_committed_entry(new, promised.snapshot_index) {
            format!("had a snapshot to index {}, but restarted without it", promised.snapshot_index)
        } else {
            return Ok(());
        };
        PERSISTENCE.broken_by(host, format!("{host} {problem}. It restarted with {new}"))
    }

    fn check_term_and_vote(&self, &Change { host, old, new, .. }: &Change<'_>) -> RuleResult {
        let term = new.term;
        check_term(host, old, new)?;
        if let Some(first) = old.voted_for.filter(|_| !self.keeps_vote(old, new)) {
            let message = match new.voted_for {
                Some(second) => format!("{host} voted for {first} and for {second} in term {term}"),
                None => format!("{host} dropped its vote for {first} while still in term {term}"),
            };
            return ONE_VOTE.broken_by(host, message);
        }
        if new.role == Role::Candidate && new.voted_for != Some(host) {
            let message = format!("{host} is a candidate in term {term} without its own vote");
            return ONE_VOTE.broken_by(host, message);
        }
        Ok(())
    }

    fn log_end(&self, report: &Report) -> LogEnd {
        let index = report.last_index();
        let of_snapshot = || self.committed.get(index.checked_sub(1)? as usize).copied();
        LogEnd { term: report.term_at(index).or_else(of_snapshot).unwrap_or(0), index }
    }

    fn record_vote(&mut self, change: &Change<'_>, is_boot: bool) -> RuleResult {
        let Change { host, old, new, .. } = *change;
        let (Some(candidate), term) = (new.voted_for, new.term) else { return Ok(()) };
        let is_new = self.voters.entry((term, candidate)).or_default().insert(host);
        if candidate == host {
            // The log may have changed before or after the candidate asked for votes.
            if is_new {
                self.candidates.insert((term, host), self.log_end(old).max(self.log_end(new)));
            }
            return Ok(());
        }
        if !is_new || is_boot || self.leads(candidate, term) {
            return Ok(());
        }
        let Some(&theirs) = self.candidates.get(&(term, candidate)) else {
            let message = format!(
                "{host} has a vote for {candidate} in term {term}, in which {candidate} was not a \
                 candidate"
            );
            return ONE_VOTE.broken_by(host, message);
        };
        let own = self.log_end(old).min(self.log_end(new));
        if theirs < own {
            let message = format!(
                "{host} voted for {candidate} in term {term}. The log of {candidate} ends at index \
                 {} with term {}, and that of {host} at index {} with term {}",
                theirs.index, theirs.term, own.index, own.term
            );
            return ELECTION_RESTRICTION.broken_by(host, message);
        }
        Ok(())
    }

    fn record_leader(&mut self, change: &Change<'_>) -> RuleResult {
        let Change { host, new, cluster_size, .. } = *change;
        let term = new.term;
        if new.role == Role::Leader && !self.leads(host, term) {
            let votes = self.voters.get(&(term, host)).map_or(0, BTreeSet::len);
            if let Some(other) = self.leaders.get(&term).map(|leader| leader.host) {
                let message = format!("{other} and {host} are both leaders in term {term}");
                return MAJORITY_OF_VOTES.broken_by(host, message);
            }
            if !change.is_majority(votes) {
                let message = format!(
                    "{host} is the leader of term {term} with {votes} of {cluster_size} votes"
                );
                return MAJORITY_OF_VOTES.broken_by(host, message);
            }
            let compacted = self.committed.iter().copied().take(new.snapshot_index as usize);
            let log = compacted.chain(new.log_terms.iter().copied()).collect();
            self.leaders.insert(term, Leadership { host, log });
        }
        // A leader may have appended entries just before it stepped down or crashed.
        for (&term, leader) in self.leaders.range_mut(change.terms()) {
            while leader.host == host && new.term_at(leader.log.len() as u64 + 1) == Some(term) {
                leader.log.push(term);
            }
        }
        Ok(())
    }

    /// The log must be a prefix of the log of the leader that created its last entry.
    fn check_log_matching(&self, &Change { host, new, .. }: &Change<'_>) -> RuleResult {
        let (last, Some(&term)) = (new.last_index(), new.log_terms.last()) else { return Ok(()) };
        let Some(leader) = self.leaders.get(&term).filter(|leader| leader.has(last, term)) else {
            let message = format!(
                "{host} has an entry of term {term} at index {last} that no leader created"
            );
            return LOG_MATCHING.broken_by(host, message);
        };
        let before =
            new.snapshot_index.checked_sub(1).and_then(|at| self.committed.get(at as usize));
        let mut entries =
            before.map(|term| (new.snapshot_index, *term)).into_iter().chain(new.entries());
        let Some((index, _)) = entries.find(|(index, term)| !leader.has(*index, *term)) else {
            return Ok(());
        };
        let message = format!(
            "{host} has the entry that {} created at index {last} in term {term}, but their logs \
             differ at index {index}",
            leader.host
        );
        LOG_MATCHING.broken_by(host, message)
    }

    fn check_new_entries(&self, change: &Change<'_>) -> RuleResult {
        let Change { host, old, new, .. } = *change;
        let (index, Some(&term)) = (new.last_index(), new.log_terms.last()) else { return Ok(()) };
        let mut leaders = self.leaders.range(change.terms());
        if old.covers(index, term) || leaders.any(|(_, leader)| leader.has(index, term)) {
            return Ok(());
        }
        let message = format!(
            "{host} is in term {}, and added an entry of term {term} at index {index}. No leader \
             of its term has that entry",
            new.term
        );
        CURRENT_LEADER.broken_by(host, message)
    }

    /// A snapshot beyond the server's own log must come from the leader of its term.
    fn check_new_snapshot(&self, change: &Change<'_>) -> RuleResult {
        let Change { host, old, new, .. } = *change;
        let has_leader = self.leaders.range(change.terms()).next().is_some();
        if has_leader || new.snapshot_index <= old.last_index() {
            return Ok(());
        }
        let message = format!(
            "{host} installed a snapshot to index {} in term {}, which has no leader",
            new.snapshot_index, new.term
        );
        CURRENT_LEADER.broken_by(host, message)
    }

    fn check_deletions(&self, &Change { host, old, new, .. }: &Change<'_>) -> RuleResult {
        let message = if let Some(LogEnd { term, index }) = self.first_lost_entry(host, old, new) {
            format!(
                "{host} deleted its entry of term {term} at index {index}, which does not conflict \
                 with the log of its leader"
            )
        } else if new.last_index() < old.snapshot_index {
            let (from, to) = (old.snapshot_index, new.last_index());
            format!("{host} had a snapshot to index {from}, but its log now ends at index {to}")
        } else {
            return Ok(());
        };
        KEEPS_ENTRIES.broken_by(host, message)
    }

    fn record_commit(&mut self, change: &Change<'_>) -> RuleResult {
        let Change { host, new, .. } = *change;
        let index = new.commit_index.max(new.snapshot_index);
        if index > self.committed.len() as u64 {
            return self.record_new_commit(change, index);
        }
        let Some(&term) = index.checked_sub(1).map(|offset| &self.committed[offset as usize])
        else {
            return Ok(());
        };
        if new.covers(index, term) {
            return Ok(());
        }
        let own = match new.term_at(index) {
            Some(own) => format!("its own entry there has term {own}"),
            None => format!("its log ends at index {}", new.last_index()),
        };
        let message =
            format!("{host} commits index {index}. The committed entry has term {term}, but {own}");
        FOLLOWER_COMMIT.broken_by(host, message)
    }

    /// The server is the first that regards `index` as committed.
    fn record_new_commit(&mut self, change: &Change<'_>, index: u64) -> RuleResult {
        let Change { host, cluster_size, .. } = *change;
        let led = self.leaders.range(change.terms()).rfind(|(_, leader)| leader.host == host);
        let Some((&leader_term, leader)) = led else {
            let message = format!("{host} commits index {index}, which no leader has committed");
            return FOLLOWER_COMMIT.broken_by(host, message);
        };
        let Some(&term) = leader.log.get(index as usize - 1) else {
            let message = format!("{host} commits index {index}, which is beyond its log");
            return COMMIT_BY_MAJORITY.broken_by(host, message);
        };
        let holds = |server: &&ServerHistory| server.report.covers(index, term);
        let holders = self.servers.values().filter(holds).count();
        let copies = format!("{holders} of {cluster_size} servers have that entry");
        if !change.is_majority(holders) {
            let message = format!("{host} commits index {index}, but only {copies}");
            return COMMIT_BY_MAJORITY.broken_by(host, message);
        }
        // Section 5.4.2 notes that an entry on all servers is safe in any term.
        if term != leader_term && holders < cluster_size {
            let message = format!(
                "{host} leads term {leader_term}, and commits index {index} of term {term} because \
                 {copies}"
            );
            return COMMIT_OWN_TERM.broken_by(host, message);
        }
        self.committed.extend(&leader.log[self.committed.len()..index as usize]);
        Ok(())
    }

    fn on_command(&mut self, host: NodeId, index: u64, command: &str) -> RuleResult {
        let server = self.servers.entry(host).or_default();
        let last = std::mem::replace(&mut server.applied, index);
        if last.checked_add(1) != Some(index) {
            let message = match last {
                0 => format!("{host} applied index {index} first, without the state before it"),
                _ => format!("{host} applied index {index} after index {last}"),
            };
            return APPLY_IN_ORDER.broken_by(host, message);
        }
        if !self.lacks_reports && index > self.committed.len() as u64 {
            let message = format!("{host} applied index {index}, which no leader has committed");
            return APPLY_COMMITTED.broken_by(host, message);
        }
        let (other, first) = self.commands.entry(index).or_insert_with(|| (host, command.into()));
        if first != command {
            let (first, command) = (shortened(first), shortened(command));
            let message = format!("at index {index}, {other} applied {first} and {host} {command}");
            return STATE_MACHINE_SAFETY.broken_by(host, message);
        }
        Ok(())
    }

    fn on_snapshot(&mut self, host: NodeId, index: u64, data: &str) -> RuleResult {
        let server = self.servers.entry(host).or_default();
        let last = std::mem::replace(&mut server.applied, index);
        if index < last {
            let message = format!("{host} applied a snapshot to index {index} after index {last}");
            return APPLY_IN_ORDER.broken_by(host, message);
        }
        if self.snapshots.get(&index).is_some_and(|taken| taken.contains(data)) {
            return Ok(());
        }
        let origin = match self.snapshots.iter().rfind(|(_, taken)| taken.contains(data)) {
            Some((other, _)) => format!("its data is that of index {other}"),
            None => format!("no state machine has taken it. Its data is {:?}", shortened(data)),
        };
        let message = format!("{host} applied a snapshot to index {index}, but {origin}");
        SNAPSHOT_CONTENT.broken_by(host, message)
    }
}

fn check_term(host: NodeId, old: &Report, new: &Report) -> RuleResult {
    if new.term < old.term {
        let message = format!("{host} went back from term {} to term {}", old.term, new.term);
        return TERM_INCREASES.broken_by(host, message);
    }
    Ok(())
}

fn describe_lost_term(promised: &Report, new: &Report) -> Option<String> {
    let (before, after) = (promised.term, new.term);
    (after < before)
        .then(|| format!("had sent a message in term {before}, but restarted in term {after}"))
}

fn check_form(host: NodeId, report: &Report) -> RuleResult {
    let problem = if report.log_terms.contains(&0) {
        "an entry of term 0. `log_terms` must not have a placeholder"
    } else if report.snapshot_index.max(report.commit_index) > u64::from(u32::MAX) {
        "an index above 2^32. A subtraction may have overflowed"
    } else {
        return Ok(());
    };
    WELL_FORMED.broken_by(host, format!("{host} reports {problem}"))
}
