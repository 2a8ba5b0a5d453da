//! Counts the replies that replicas have sent, for the invariant `reply-quorum` of both stores.

use std::collections::BTreeMap;
use std::fmt::Display;

use seedbed_common::parts::numbering::short_number;
use seedbed_common::words;
use seedbed_sim::{InvariantError, InvariantResult, NodeId, VecSet, violation};

/// The replies that one request needs.
pub(crate) struct RequiredReplies {
    pub(crate) count: usize,
    /// The hosts whose replies count. `None` in a sloppy quorum, where all do.
    pub(crate) among: Option<Vec<NodeId>>,
}

struct Tally {
    required: RequiredReplies,
    senders: VecSet<NodeId>,
}

/// The replies to all requests. `S` names the step of an operation that a request serves.
pub(crate) struct SentReplies<S> {
    /// By coordinator and request number. A restarted host does not repeat a number.
    tallies: BTreeMap<(NodeId, u64), Tally>,
    /// The request numbers of each coordinator and step. A client's retry adds another one.
    attempts: BTreeMap<(NodeId, S), Vec<u64>>,
}

impl<S: Ord + Display> SentReplies<S> {
    pub(crate) fn new() -> Self {
        SentReplies { tallies: BTreeMap::new(), attempts: BTreeMap::new() }
    }

    pub(crate) fn has_request(&self, coordinator: NodeId, request: u64) -> bool {
        self.tallies.contains_key(&(coordinator, request))
    }

    pub(crate) fn add_request(
        &mut self,
        coordinator: NodeId,
        request: u64,
        step: S,
        required: RequiredReplies,
    ) {
        self.tallies.insert((coordinator, request), Tally { required, senders: VecSet::new() });
        self.attempts.entry((coordinator, step)).or_default().push(request);
    }

    pub(crate) fn add_reply(&mut self, coordinator: NodeId, request: u64, sender: NodeId) {
        if let Some(tally) = self.tallies.get_mut(&(coordinator, request))
            && tally.required.among.as_ref().is_none_or(|hosts| hosts.contains(&sender))
        {
            tally.senders.insert(sender);
        }
    }

    /// Checks that one attempt of the step has its quorum. Replies to different attempts do not add
    /// up.
    pub(crate) fn check(&self, coordinator: NodeId, step: S) -> InvariantResult {
        self.check_with_limit(coordinator, step, usize::MAX)
    }

    /// Like [`Self::check`], but requires at most `limit` replies.
    pub(crate) fn check_with_limit(
        &self,
        coordinator: NodeId,
        step: S,
        limit: usize,
    ) -> InvariantResult {
        let key = (coordinator, step);
        let needed = |tally: &Tally| tally.required.count.min(limit);
        let mut latest = None;
        for &request in self.attempts.get(&key).into_iter().flatten() {
            let tally = &self.tallies[&(coordinator, request)];
            if tally.senders.len() >= needed(tally) {
                return Ok(());
            }
            latest = Some((request, tally));
        }
        let (_, step) = key;
        let error = match latest {
            Some((request, tally)) => InvariantError::new(format!(
                "{coordinator} completed {step} with replies from the replicas {}, but needs {}",
                words::bracketed(&tally.senders),
                needed(tally)
            ))
            .item(format!("request {}", short_number(request))),
            None => format!("{coordinator} completed {step} without asking a quorum").into(),
        };
        violation(error.hosts(&[coordinator]))
    }
}
