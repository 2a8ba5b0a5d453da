//! Invariants of all broadcast protocols.

use seedbed_sim::{
    Invariant, InvariantError, Node, NodeId, Observation, VecMap, VecSet, Watch, ensure, invariant,
};

use super::Broadcast;

/// A host delivers each value at most once per incarnation, however often it receives the value.
pub fn delivered_once<N: Node<Service = Broadcast>>() -> Box<dyn Invariant<N>> {
    let mut values: VecMap<u64, VecSet<NodeId>> = VecMap::new();
    let watches = Watch::DELIVERED | Watch::CRASHED;
    invariant::<N>(
        "delivered-once",
        "a host delivers a value only once",
        watches,
        move |seen, _| match *seen {
            Observation::Crashed { host } => {
                for hosts in values.values_mut() {
                    hosts.remove(&host);
                }
                Ok(())
            }
            Observation::Delivered { host, item } => {
                ensure(values.entry(*item).or_default().insert(host), || {
                    let message = format!("{host} delivered value {item} twice");
                    InvariantError::new(message).hosts(&[host]).item(item.to_string())
                })
            }
            _ => Ok(()),
        },
    )
}
