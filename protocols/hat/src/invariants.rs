//! The invariant that both protocols share. Isolation levels cannot detect a lost write: a read of
//! an older value satisfies them all.

use seedbed_services::kv::Text;
use seedbed_sim::{
    Answer, Invariant, InvariantError, InvariantResult, Node, NodeId, Observation, OpId, VecMap,
    VecSet, View, Watch, ensure, invariant,
};

use crate::Stamp;

/// A store in which the write with the highest stamp wins.
pub(crate) trait StampedStore: Node {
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
                    check_write(world, host, &key, stamp)?;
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
        let message = format!("{host} lacks the acknowledged write {stamp} of {key}");
        InvariantError::new(message).hosts(&[host])
    })
}
