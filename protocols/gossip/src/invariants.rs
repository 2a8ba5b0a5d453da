//! The promise that holds at every moment.
//!
//! Gossip promises little else before it has converged. The checks of the service `broadcast` judge
//! the final state, and measures show how fast and how cheaply the hosts get there.

use seedbed_sim::{Invariant, InvariantError, Observation, Watch, ensure, invariant};

use super::Gossip;

/// Section 2: no host delivers a value for which it has a death certificate.
pub(super) fn withdrawn_not_known() -> Box<dyn Invariant<Gossip>> {
    let about = "no host accepts a value that it knows was withdrawn";
    invariant::<Gossip>("withdrawn-not-known", about, Watch::DELIVERED, |seen, world| {
        let Observation::Delivered { host, item: value } = *seen else { return Ok(()) };
        let has_certificate = world.node(host).is_some_and(|node| node.certificates.has(*value));
        ensure(!has_certificate, || {
            InvariantError::new(format!("{host} accepted {value}, which it knows was withdrawn"))
                .hosts(&[host])
                .item(value.to_string())
        })
    })
}
