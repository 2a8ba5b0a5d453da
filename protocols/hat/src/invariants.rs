//! The invariant that both protocols share. Isolation levels cannot detect a lost write: a read of
//! an older value satisfies them all.

use seedbed_common::services::kv::Text;
use seedbed_sim::{
    Answer, Invariant, InvariantError, Node, NodeId, Observation, OpId, VecMap, VecSet, View,
    Watch, ensure, invariant,
};

use crate::Stamp;

/// A store in which the write with the highest stamp wins.
pub(crate) trait StampedStore: Node {
    /// The client request and the writes that a message asks its receiver to store.
    fn writes_in(message: &Self::Message) -> Option<(OpId, Stamp, Vec<Text>)>;

    /// Whether this host has the write of a key with this stamp, or a newer one.
    fn has_write(&self, key: &Text, stamp: Stamp) -> bool;
}

/// Checks the hosts of a write when its client gets the reply, and again after each restart.
pub(crate) fn writes_kept<N: StampedStore>() -> Box<dyn Invariant<N>> {
    let mut sent = VecMap::<OpId, VecMap<(NodeId, Text), Stamp>>::new();
    let mut acknowledged = VecMap::<NodeId, VecMap<Text, Stamp>>::new();
    let mut restarted = VecSet::new();
    let about = "a host keeps each acknowledged write until a newer one replaces it";
    let watches = Watch::SENT | Watch::REPLIED | Watch::BOOTED | Watch::RECEIVED;
    invariant("writes-kept", about, watches, move |seen, world: &View<'_, N>| {
        let check = |host, key: &Text, stamp| {
            let node = world.node(host).filter(|_| !world.disk_has_lost_writes(host));
            ensure(node.is_none_or(|node| node.has_write(key, stamp)), || {
                let message = format!("{host} lacks the acknowledged write {stamp:?} of {key}");
                InvariantError::new(message).hosts(&[host])
            })
        };
        match *seen {
            Observation::Sent { to, message, .. } => {
                let Some((op, stamp, keys)) = N::writes_in(message) else { return Ok(()) };
                sent.entry(op).or_default().extend(keys.into_iter().map(|key| ((to, key), stamp)));
            }
            Observation::Replied { op, answer: Answer::Done(_), .. } => {
                for ((host, key), stamp) in sent.remove(&op).unwrap_or_default() {
                    check(host, &key, stamp)?;
                    let newest = acknowledged.entry(host).or_default().entry(key).or_insert(stamp);
                    *newest = stamp.max(*newest);
                }
            }
            // A boot may end in a crash, with an empty state. A message shows that the host is up.
            Observation::Booted { host, .. } => _ = restarted.insert(host),
            Observation::Received { to, .. } if restarted.remove(&to) => {
                for (key, stamp) in acknowledged.get(&to).into_iter().flatten() {
                    check(to, key, *stamp)?;
                }
            }
            _ => {}
        }
        Ok(())
    })
}
