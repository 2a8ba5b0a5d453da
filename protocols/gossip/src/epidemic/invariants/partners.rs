//! The invariant of the choice of partners (section 3).

use std::num::NonZeroU32;

use seedbed_sim::{
    Invariant, InvariantResult, NodeId, Observation, VecMap, Watch, ensure, invariant,
};

use super::{Epidemic, EpidemicMessage, starts_contact};
use crate::epidemic::partners::distance;

/// A fair choice fails one comparison with a probability below `2 / e^CONFIDENCE`.
const CONFIDENCE: u128 = 32;
/// The weight of an adjacent host. It is large, so that rounding does not matter.
const NEAREST_WEIGHT: u128 = 1 << 64;

/// The contacts of all hosts with the same `nearness`.
struct ContactCounts {
    /// The index is the number of clockwise steps from the host to its partner.
    by_offset: Vec<u64>,
    total: u64,
}

/// The bounds on the time to reach all hosts hold only for the configured distribution.
pub(super) fn partners_random() -> Box<dyn Invariant<Epidemic>> {
    let mut all_counts: VecMap<Option<NonZeroU32>, ContactCounts> = VecMap::new();
    let about = "hosts choose their partners uniformly, or by distance with `nearness`";
    invariant::<Epidemic>("partners-random", about, Watch::SENT, move |seen, world| {
        let Observation::Sent { from, to, message } = *seen else { return Ok(()) };
        let Some(node) = world.node(from) else { return Ok(()) };
        let starts_comparison = matches!(
            message,
            EpidemicMessage::Checksum(_) | EpidemicMessage::Recent { wants_reply: true, .. }
        );
        if !starts_comparison && !starts_contact(node, message) {
            return Ok(());
        }
        let ring = world.members();
        let (Some(own), Some(partner)) = (position(ring, from), position(ring, to)) else {
            return Ok(());
        };
        let nearness = node.params.nearness;
        let no_contacts = || ContactCounts { by_offset: vec![0; ring.len()], total: 0 };
        let counts = all_counts.entry(nearness).or_insert_with(no_contacts);
        counts.by_offset[(ring.len() + partner - own) % ring.len()] += 1;
        counts.total += 1;
        if counts.total.is_power_of_two() { counts.check(nearness) } else { Ok(()) }
    })
}

/// The position of a host on the ring. Spare hosts have none.
fn position(ring: &[NodeId], host: NodeId) -> Option<usize> {
    // Members are usually numbered without gaps.
    if ring.get(host.index()) == Some(&host) {
        return Some(host.index());
    }
    ring.binary_search(&host).ok()
}

impl ContactCounts {
    /// Compares each count with its mean, by Bernstein's inequality.
    #[cold]
    fn check(&self, nearness: Option<NonZeroU32>) -> InvariantResult {
        let hosts = self.by_offset.len();
        let weight = |offset: usize| {
            let Some(exponent) = nearness else { return 1 };
            let falloff = (distance(0, offset, hosts) as u128).saturating_pow(exponent.get());
            // Both directions lead to the host on the opposite side.
            let directions = if 2 * offset == hosts { 2 } else { 1 };
            directions * NEAREST_WEIGHT / falloff
        };
        let total_weight: u128 = (1..hosts).map(weight).sum();
        for (offset, &count) in self.by_offset.iter().enumerate().skip(1) {
            let mean = u128::from(self.total) * weight(offset) / total_weight;
            let deviation_max = (2 * CONFIDENCE * mean).isqrt() + CONFIDENCE;
            ensure(mean.abs_diff(count.into()) <= deviation_max, || {
                let total = self.total;
                format!("{count} of {total} contacts had the offset {offset}, not about {mean}")
            })?;
        }
        Ok(())
    }
}
