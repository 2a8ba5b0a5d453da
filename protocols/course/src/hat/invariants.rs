//! The invariants that both protocols share. Isolation levels cannot detect a lost write: a read of
//! an older value satisfies them all.

use std::collections::{BTreeMap, BTreeSet};

use seedbed_services::kv::Text;
use seedbed_services_extra::transactions::{ReadValues, Transactions};
use seedbed_sim::{
    Answer, Invariant, InvariantError, InvariantResult, Node, NodeId, Observation, OpId, VecMap,
    VecSet, View, Watch, ensure, invariant,
};

use crate::hat::Stamp;

/// A store in which the write with the highest stamp wins.
pub(crate) trait StampedStore: Node<Service = Transactions> {
    /// The writes that a coordinator's message asks its receiver to store.
    fn writes_in(message: &Self::Message) -> Option<SentWrites<'_>>;

    /// Whether this host has the write of a key with this stamp, or a newer one.
    fn has_write(&self, key: &Text, stamp: Stamp) -> bool;
}

/// The writes in one message.
pub(crate) struct SentWrites<'m> {
    /// The client request that they belong to.
    pub(crate) request: OpId,
    pub(crate) stamp: Stamp,
    /// Whether the transaction takes its stamp after its reads, and not when it begins.
    pub(crate) is_stamped_at_commit: bool,
    pub(crate) values: &'m VecMap<Text, u64>,
}

/// Checks the hosts of a write when its client gets the reply, and again after each restart.
pub(crate) fn writes_kept<N: StampedStore>() -> Box<dyn Invariant<N>> {
    let mut writes = TrackedWrites::default();
    let about = "a host keeps each acknowledged write until a newer one replaces it";
    let watches = Watch::SENT | Watch::REPLIED | Watch::BOOTED | Watch::RECEIVED;
    invariant("writes-kept", about, watches, move |seen, world: &View<'_, N>| {
        writes.observe(seen, world)
    })
}

#[derive(Default)]
struct TrackedWrites {
    /// For each request without a reply: the stamp that each host has been sent for each key.
    sent: VecMap<OpId, VecMap<(NodeId, Text), Stamp>>,
    /// For each host: the highest acknowledged stamp of each key.
    acknowledged: VecMap<NodeId, VecMap<Text, Stamp>>,
    /// The hosts that have booted, and have not been checked since.
    restarted: VecSet<NodeId>,
}

impl TrackedWrites {
    fn observe<N: StampedStore>(
        &mut self,
        seen: &Observation<'_, N>,
        world: &View<'_, N>,
    ) -> InvariantResult {
        match *seen {
            Observation::Sent { to, message, .. } => {
                let Some(writes) = N::writes_in(message) else { return Ok(()) };
                let sent = self.sent.entry(writes.request).or_default();
                for key in writes.values.keys() {
                    sent.insert((to, key.clone()), writes.stamp);
                }
            }
            Observation::Replied { op, answer: Answer::Done(_), .. } => {
                for ((host, key), stamp) in self.sent.remove(&op).unwrap_or_default() {
                    // A restarted host gets its check below.
                    if !self.restarted.contains(&host) {
                        check_write(world, host, &key, stamp)?;
                    }
                    let of_host = self.acknowledged.entry(host).or_default();
                    let newest = of_host.entry(key).or_insert(stamp);
                    *newest = stamp.max(*newest);
                }
            }
            // A boot may end in a crash, with an empty state. The check therefore waits for a
            // message, which shows that the host is up.
            Observation::Booted { host, .. } => {
                self.restarted.insert(host);
            }
            Observation::Received { to, .. } if self.restarted.remove(&to) => {
                for (key, stamp) in self.acknowledged.get(&to).into_iter().flatten() {
                    check_write(world, to, key, *stamp)?;
                }
            }
            _ => {}
        }
        Ok(())
    }
}

fn check_write<N: StampedStore>(
    world: &View<'_, N>,
    host: NodeId,
    key: &Text,
    stamp: Stamp,
) -> InvariantResult {
    let Some(node) = world.node(host) else { return Ok(()) };
    // No protocol can keep a write that the disk has lost after a sync.
    ensure(world.disk_has_lost_writes(host) || node.has_write(key, stamp), || {
        let message = format!("the write {stamp} of {key} was acknowledged, but {host} lacks it");
        InvariantError::new(message).hosts(&[host])
    })
}

/// The last writer wins only if the stamps follow causality (Lamport 1978). Otherwise a write is
/// stored and acknowledged, but the one that it should replace hides it.
pub(crate) fn stamps_ordered<N: StampedStore>() -> Box<dyn Invariant<N>> {
    let mut stamps = TrackedStamps::default();
    let about = "a commit's stamp is not behind a write that it has read";
    let watches = Watch::SENT | Watch::REPLIED;
    invariant("stamps-ordered", about, watches, move |seen, _: &View<'_, N>| match *seen {
        Observation::Sent { from, message, .. } => {
            if let Some(writes) = N::writes_in(message) {
                stamps.on_sent(from, &writes);
            }
            Ok(())
        }
        Observation::Replied { host, op, answer: Answer::Done(reads) } => {
            stamps.on_replied(host, op, reads)
        }
        _ => Ok(()),
    })
}

#[derive(Default)]
struct TrackedStamps {
    /// The stamp with which each coordinator commits each request, until it replies.
    commits: VecMap<(NodeId, OpId), Stamp>,
    /// The stamps of all commits so far. A retry may leave even after the reply.
    sent: BTreeSet<Stamp>,
    /// The lowest stamp with which each value was written.
    of_values: BTreeMap<u64, Stamp>,
}

impl TrackedStamps {
    fn on_sent(&mut self, host: NodeId, writes: &SentWrites<'_>) {
        let SentWrites { request, stamp, is_stamped_at_commit, values } = *writes;
        for value in values.values() {
            let lowest = self.of_values.entry(*value).or_insert(stamp);
            *lowest = stamp.min(*lowest);
        }
        // Only the first copy comes from the step that takes the stamp.
        if is_stamped_at_commit && self.sent.insert(stamp) {
            self.commits.insert((host, request), stamp);
        }
    }

    fn on_replied(&mut self, host: NodeId, request: OpId, reads: &ReadValues) -> InvariantResult {
        let Some(stamp) = self.commits.remove(&(host, request)) else { return Ok(()) };
        for read in reads.iter().flatten().filter_map(|value| self.of_values.get(value)) {
            ensure(*read <= stamp, || {
                let text =
                    format!("{request} has read the write {read}, but has the stamp {stamp}");
                InvariantError::new(text).hosts(&[host]).item(request)
            })?;
        }
        Ok(())
    }
}
