//! Invariants of elections, logs, commitment, membership and snapshots, including figure 3.

use std::mem::replace;

use seedbed_sim::{
    Invariant, InvariantError, NodeId, Observation, VecMap, Watch, codec, ensure, invariant,
    state_invariant, violation,
};

use super::{SharedHistory, slot_for};
use crate::log::{Index, LogCursor, Payload, Term};
use crate::membership::Members;
use crate::message::Message;
use crate::node::Raft;

/// Election Safety (figure 3): at most one leader can be elected in a given term.
///
/// Compares all leaders of the run, not only concurrent ones.
pub(super) fn election_safety() -> Box<dyn Invariant<Raft>> {
    let mut leaders: VecMap<Term, NodeId> = VecMap::new();
    // The last term in which each host was seen to lead.
    let mut led: Vec<Term> = Vec::new();
    let about = "at most one leader can be elected in a given term";
    state_invariant::<Raft>("election-safety", about, move |host, node, _| {
        let term = node.term();
        if !node.is_leader() || replace(slot_for(&mut led, host), term) == term {
            return Ok(());
        }
        let first = *leaders.entry(term).or_insert(host);
        ensure(first == host, || {
            let message = format!("{first} and {host} were both elected leader in term {term}");
            InvariantError::new(message).hosts(&[host, first])
        })
    })
}

/// One vote (section 5.2): each server votes for at most one candidate in a given term, even across
/// crashes.
///
/// Checks granted votes as they leave their host. A candidate's vote for itself is also a message.
pub(super) fn one_vote() -> Box<dyn Invariant<Raft>> {
    let mut granted: VecMap<(NodeId, Term), NodeId> = VecMap::new();
    let about = "a host votes for at most one candidate in a term";
    invariant::<Raft>("one-vote", about, Watch::SENT, move |seen, _| {
        let Observation::Sent { from, to, message: &Message::VoteReply { term, granted: true } } =
            *seen
        else {
            return Ok(());
        };
        let first = *granted.entry((from, term)).or_insert(to);
        ensure(first == to, || {
            InvariantError::new(format!("{from} voted in term {term} for {first} and for {to}"))
                .hosts(&[from, first, to])
                .item(format!("term {term}"))
        })
    })
}

/// Lease disjoint (thesis, section 6.4.1): no other host is elected while a leader holds a lease.
///
/// Checks the leases of all other hosts at the moment a host becomes leader. The invariant holds
/// while clocks drift by at most `clock_drift_ppm`.
pub(super) fn lease_disjoint() -> Box<dyn Invariant<Raft>> {
    let mut led: Vec<Option<Term>> = Vec::new();
    let about = "no host is elected while another leader relies on its lease";
    state_invariant::<Raft>("lease-disjoint", about, move |host, node, world| {
        let leads = node.is_leader().then_some(node.term());
        let before = replace(slot_for(&mut led, host), leads);
        let Some(term) = leads.filter(|_| before != leads) else { return Ok(()) };
        // Check only earlier terms. A leader of a later term has already replaced `host`.
        for (other, rival) in world.nodes().filter(|(_, rival)| rival.term() < term) {
            let now = world.monotonic_clock(other);
            if let Some(until) = rival.lease_until().filter(|until| now < *until) {
                let left = until - now;
                return violation(
                    InvariantError::new(format!(
                        "{host} leads term {term}, while the lease of {other} lasts for another \
                     {left:.1?}"
                    ))
                    .hosts(&[host, other]),
                );
            }
        }
        Ok(())
    })
}

/// Leader Append-Only (figure 3): a leader never overwrites or deletes entries in its log; it only
/// appends new entries.
pub(super) fn leader_append_only() -> Box<dyn Invariant<Raft>> {
    let mut seen: Vec<(Option<Term>, LogCursor)> = Vec::new();
    let about = "a leader only appends to its log, and never overwrites or deletes entries";
    state_invariant::<Raft>("leader-append-only", about, move |host, node, _| {
        let (led, cursor) = slot_for(&mut seen, host);
        let leads = node.is_leader().then_some(node.term());
        let still = leads.is_some() && *led == leads;
        *led = leads;
        if leads.is_none() || (still && node.log().seen_by(cursor)) {
            return Ok(());
        }
        let len = cursor.len();
        let from = node.log().changed_since(cursor);
        ensure(!still || from > len, || {
            let term = node.term();
            let message = format!(
                "{host}, leader of term {term}, rewrote its log from index {from} (last \
                 index: {len})"
            );
            InvariantError::new(message).hosts(&[host]).item(format!("index {from}"))
        })
    })
}

/// Log Matching (figure 3): if two logs contain an entry with the same index and term, then the
/// logs are identical in all entries up through the given index.
///
/// Checks every change of an in-memory log against all logs seen so far. It stores one prefix hash
/// for each pair of index and term.
pub(super) fn log_matching(shared: SharedHistory) -> Box<dyn Invariant<Raft>> {
    let mut known: VecMap<(Index, Term), (u64, NodeId)> = VecMap::new();
    let mut cursors: Vec<LogCursor> = Vec::new();
    let about = "logs that have an entry with the same index and term are identical up to it";
    state_invariant::<Raft>("log-matching", about, move |host, node, _| {
        let cursor = slot_for(&mut cursors, host);
        if node.log().seen_by(cursor) {
            return Ok(());
        }
        let from = node.log().changed_since(cursor);
        let mut history = shared.borrow_mut();
        let log = history.memory(host, node);
        for (index, entry) in (from..=log.len()).map_while(|index| Some((index, log.get(index)?))) {
            let term = entry.term;
            let (hash, first) = *known.entry((index, term)).or_insert((entry.hash, host));
            ensure(hash == entry.hash, || {
                let other = if first == host {
                    "its earlier log".into()
                } else {
                    format!("the log of {first}")
                };
                let message = format!(
                    "the log of {host} differs from {other} up to index {index}, although both \
                     have an entry of term {term} there"
                );
                InvariantError::new(message).hosts(&[host, first]).item(format!("index {index}"))
            })?;
        }
        Ok(())
    })
}

/// The commit rule (section 5.4.2): only log entries from the leader's current term are committed
/// by counting replicas.
///
/// Checks each change of a leader's commit index within one term.
pub(super) fn commit_rule() -> Box<dyn Invariant<Raft>> {
    let mut seen: Vec<(Option<Term>, Index)> = Vec::new();
    let about = "a leader commits by counting replicas only for entries of its own term";
    state_invariant::<Raft>("commit-rule", about, move |host, node, _| {
        let (index, term) = (node.commit(), node.term());
        let leads = node.is_leader().then_some(term);
        let (led, commit) = replace(slot_for(&mut seen, host), (leads, index));
        if leads.is_none() || led != leads || commit == index {
            return Ok(());
        }
        match node.log().term_at(index) {
            Some(own) if own == term => Ok(()),
            Some(other) => {
                let message = format!(
                    "{host}, leader of term {term}, committed up to index {index}, an entry of \
                     term {other}"
                );
                violation(
                    InvariantError::new(message).hosts(&[host]).item(format!("index {index}")),
                )
            }
            None => violation(format!("{host} committed up to index {index}, beyond its log")),
        }
    })
}

/// Leader Completeness (figure 3): if a log entry is committed in a given term, then that entry
/// will be present in the logs of the leaders for all higher-numbered terms.
///
/// Checks the log of each new leader against the entries committed in earlier terms.
pub(super) fn leader_completeness(shared: SharedHistory) -> Box<dyn Invariant<Raft>> {
    let mut led: Vec<Option<Term>> = Vec::new();
    let about = "a leader has every entry that was committed in an earlier term";
    state_invariant::<Raft>("leader-completeness", about, move |host, node, _| {
        let term = node.term();
        let leads = node.is_leader().then_some(term);
        let before = replace(slot_for(&mut led, host), leads);
        if leads.is_none() || before == leads {
            return Ok(());
        }
        let mut history = shared.borrow_mut();
        let index = history.committed_before(term);
        let Some(committed) = history.ledger(index) else { return Ok(()) };
        ensure(history.memory(host, node).get(index) == Some(committed.entry), || {
            let first = committed.term;
            let message = format!(
                "{host} leads term {term}, but its log lacks entries up to index {index} that \
                 were committed by term {first}"
            );
            InvariantError::new(message)
                .hosts(&[host, committed.host])
                .item(format!("index {index}"))
        })
    })
}

/// Committed prefix (section 5.4): all hosts agree on what is committed.
///
/// Checks each host's log, up to its commit index, against the ledger of committed entries.
pub(super) fn committed_prefix(shared: SharedHistory) -> Box<dyn Invariant<Raft>> {
    let mut seen: Vec<(LogCursor, Index)> = Vec::new();
    let about = "all hosts agree on what is committed";
    state_invariant::<Raft>("committed-prefix", about, move |host, node, _| {
        let index = node.commit();
        let (cursor, commit) = slot_for(&mut seen, host);
        if *commit == index && node.log().seen_by(cursor) {
            return Ok(());
        }
        let from = node.log().changed_since(cursor);
        // Changes after the commit index do not affect the committed prefix.
        if replace(commit, index) == index && from > index {
            return Ok(());
        }
        let mut history = shared.borrow_mut();
        history.record_commits(host, node);
        let Some(committed) = history.ledger(index) else {
            return ensure(index == 0, || {
                format!("{host} committed up to index {index}, beyond its log")
            });
        };
        ensure(history.memory(host, node).get(index) == Some(committed.entry), || {
            let (first, term) = (committed.host, committed.term);
            let message = match node.log().last_index() {
                last if last < index => {
                    format!("{host} committed index {index}, but its log now ends at {last}")
                }
                _ => format!(
                    "{host} committed its log up to index {index}, but {first} committed \
                     different entries in term {term}"
                ),
            };
            InvariantError::new(message).hosts(&[host, first]).item(format!("index {index}"))
        })
    })
}

/// State Machine Safety (figure 3): if a server has applied a log entry at a given index to its
/// state machine, no other server will ever apply a different log entry for the same index.
///
/// Checks every delivered entry, across all incarnations of all hosts.
pub(super) fn state_machine_safety() -> Box<dyn Invariant<Raft>> {
    let mut applied: Vec<Option<(u64, NodeId)>> = Vec::new();
    let about = "no two hosts apply different entries at one index";
    invariant::<Raft>("state-machine-safety", about, Watch::DELIVERED, move |seen, _| {
        let Observation::Delivered { host, item } = *seen else { return Ok(()) };
        let (index, digest) = (item.index, codec::digest_of(item));
        if applied.len() <= index as usize {
            applied.resize(index as usize + 1, None);
        }
        let (known, first) = *applied[index as usize].get_or_insert((digest, host));
        ensure(known == digest, || {
            let message = format!("{first} and {host} applied different entries at index {index}");
            InvariantError::new(message).hosts(&[host, first]).item(format!("index {index}"))
        })
    })
}

/// Electable (section 5.4.1): each host that could win an election has every committed entry.
///
/// At every commit, the check assumes that all hosts crash. A host without the entry must then be
/// unable to win an election. The check reads the disks and needs no actual election. The
/// documentation of `invariants` explains why comparing pairs of logs would be wrong.
pub(super) fn electable(shared: SharedHistory) -> Box<dyn Invariant<Raft>> {
    let mut checked: Index = 0;
    // For each host, the log index of its latest configuration after its previous step.
    let mut used: Vec<Index> = Vec::new();
    let about = "every host that could be elected has every committed entry";
    state_invariant::<Raft>("electable", about, move |host, node, world| {
        // Within a step, a leader commits entries before it changes the configuration. The commit
        // therefore used the previous configuration.
        let used = replace(slot_for(&mut used, host), node.configs().latest_index());
        if node.commit() <= checked {
            return Ok(());
        }
        checked = node.commit();
        let mut history = shared.borrow_mut();
        history.record_commits(host, node);
        let index = history.committed();
        let Some(committed) = history.ledger(index) else { return Ok(()) };
        let members = node.configs().at(used);
        let mut ends = Vec::new();
        let mut lacking = Vec::new();
        for voter in members.hosts().into_iter().filter(|host| members.is_voter(*host)) {
            let log = history.durable(voter, world);
            ends.push((voter, log.end()));
            if log.get(index) != Some(committed.entry) && !world.disk_has_lost_writes(voter) {
                lacking.push((voter, log.end()));
            }
        }
        for (candidate, end) in lacking {
            let grants = |voter| ends.iter().any(|(known, own)| *known == voter && *own <= end);
            ensure(!members.is_quorum(grants), || {
                let message = format!(
                    "{host} commits up to index {index}, but {candidate} lacks that entry and \
                     could be elected"
                );
                InvariantError::new(message)
                    .hosts(&[host, candidate])
                    .item(format!("index {index}"))
            })?;
        }
        Ok(())
    })
}

/// Members from the log (section 6): a server always uses the latest configuration in its log,
/// committed or not.
pub(super) fn members_from_log() -> Box<dyn Invariant<Raft>> {
    let mut seen: Vec<LogCursor> = Vec::new();
    let about = "a host uses the latest configuration in its log";
    state_invariant::<Raft>("members-from-log", about, move |host, node, _| {
        let (log, cursor) = (node.log(), slot_for(&mut seen, host));
        if log.seen_by(cursor) {
            return Ok(());
        }
        let from = log.changed_since(cursor);
        let used = node.configs().latest_index();
        let is_members = |index: Index| {
            log.get(index).is_some_and(|entry| matches!(entry.payload, Payload::Members(_)))
        };
        let later = (from.max(used + 1)..=log.last_index()).find(|index| is_members(*index));
        if let Some(later) = later {
            return violation(format!(
                "{host} uses the configuration from index {used}, but its log has a newer one at \
                 index {later}"
            ));
        }
        ensure(used <= log.base() || is_members(used), || {
            let message =
                format!("{host} uses the configuration from index {used}, which is not in its log");
            InvariantError::new(message).hosts(&[host]).item(format!("index {used}"))
        })
    })
}

/// Members change in order (section 6; thesis, section 4.1 and its erratum of July 2015). Whenever
/// a leader appends a configuration:
///
/// - the previous configuration is committed;
/// - the leader has committed an entry of its own term;
/// - every old quorum overlaps every new quorum.
pub(super) fn members_change_in_order() -> Box<dyn Invariant<Raft>> {
    // For each host, its term as leader and its configuration index, as last observed.
    let mut seen: Vec<(Option<Term>, Index)> = Vec::new();
    let about = "a membership change waits for the previous one and for a commit in the new term";
    state_invariant::<Raft>("members-change-in-order", about, move |host, node, _| {
        let (index, term) = (node.configs().latest_index(), node.term());
        let leads = node.is_leader().then_some(term);
        let before = replace(slot_for(&mut seen, host), (leads, index));
        if leads.is_none() || before.0 != leads || before.1 == index {
            return Ok(());
        }
        let [.., (previous, old), (_, new)] = node.configs().changes() else { return Ok(()) };
        let start = format!("{host} changes the members");
        ensure(*previous <= node.commit(), || {
            let message =
                format!("{start} at index {index}, before the change at {previous} is committed");
            InvariantError::new(message).hosts(&[host]).item(format!("index {previous}"))
        })?;
        ensure(node.log().term_at(node.commit()) == Some(term), || {
            let message = format!(
                "{start} at index {index}, before it has committed an entry of its own term {term}"
            );
            InvariantError::new(message).hosts(&[host]).item(format!("index {index}"))
        })?;
        ensure(quorums_overlap(old, new), || {
            format!("{start} from {old} to {new}, whose quorums need not overlap")
        })
    })
}

/// Each configuration has one voter set, or two if it is joint. The quorums overlap if an old set
/// and a new set differ by at most one host.
fn quorums_overlap(old: &Members, new: &Members) -> bool {
    let halves = |members: &Members| {
        let halves = [members.voters.clone(), members.outgoing.clone()];
        halves.into_iter().filter(|voters| !voters.is_empty()).collect::<Vec<_>>()
    };
    let new = halves(new);
    halves(old).iter().any(|old| new.iter().any(|new| differ_by_one(old, new)))
}

fn differ_by_one<T: PartialEq>(old: &[T], new: &[T]) -> bool {
    let lacks = |a: &[T], b: &[T]| a.iter().filter(|it| !b.contains(it)).count();
    lacks(old, new) + lacks(new, old) <= 1
}

/// Snapshot truth (section 7): a snapshot covers exactly the committed entries up to its last
/// index, and stores the configuration at that index.
///
/// Checks each snapshot against the ledger as soon as the host considers the snapshot durable.
pub(super) fn snapshot_truth(shared: SharedHistory) -> Box<dyn Invariant<Raft>> {
    let mut seen: Vec<Index> = Vec::new();
    // The configuration that the cluster began with.
    let mut first: Option<Members> = None;
    let about = "a snapshot covers exactly a prefix of the committed log";
    state_invariant::<Raft>("snapshot-truth", about, move |host, node, _| {
        if first.is_none() {
            first = node.configs().changes().first().map(|(_, members)| members.clone());
        }
        let snapshot = node.snapshot();
        let index = snapshot.index;
        if replace(slot_for(&mut seen, host), index) == index {
            return Ok(());
        }
        let mut history = shared.borrow_mut();
        history.record_commits(host, node);
        let state = history.snapshot_log(snapshot);
        let committed = history.ledger(index).map(|committed| committed.entry);
        ensure(state.len() == index && state.get(index) == committed, || {
            let message = format!(
                "{host} has a snapshot up to index {index} that differs from the committed log"
            );
            InvariantError::new(message).hosts(&[host]).item(format!("index {index}"))
        })?;
        let Some(members) = history.members_at(index).or(first.as_ref()) else { return Ok(()) };
        ensure(*members == snapshot.members, || {
            let wrong = &snapshot.members;
            let message = format!(
                "{host} has a snapshot up to index {index} with the members {wrong}, but the \
                 members at that index are {members}"
            );
            InvariantError::new(message).hosts(&[host]).item(format!("index {index}"))
        })
    })
}
