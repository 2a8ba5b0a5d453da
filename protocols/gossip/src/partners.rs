//! The choice of a partner: uniformly at random, or by distance (section 3).

use std::num::NonZeroU32;

use seedbed_sim::{NodeId, Rng};

use super::node::GossipCtx;

/// This exponent already selects only adjacent hosts, so a larger exponent changes nothing.
const EXPONENT_MAX: u32 = 64;
/// The weight of distance 1. Small enough that the sum of all buckets fits in a `u64`.
const NEAREST_WEIGHT: u64 = 1 << 56;

/// Picks `count` different hosts, or all other members if there are fewer.
pub(super) fn choose_different(
    ctx: &mut GossipCtx<'_>,
    nearness: Option<NonZeroU32>,
    count: u32,
) -> Vec<NodeId> {
    let count = (count as usize).min(ctx.members().len().saturating_sub(1));
    let mut partners = Vec::with_capacity(count);
    while partners.len() < count {
        let Some(mut partner) = choose(ctx, nearness) else { break };
        // With `nearness`, further draws would repeat the closest hosts almost for ever. A repeated
        // host therefore gives way to the next one on the ring.
        while nearness.is_some() && (partners.contains(&partner) || partner == ctx.me()) {
            let members = ctx.members();
            partner = members[members.partition_point(|host| *host <= partner) % members.len()];
        }
        if !partners.contains(&partner) {
            partners.push(partner);
        }
    }
    partners
}

/// Picks another host. With `nearness`, it prefers hosts that are close on the ring of all hosts.
pub(super) fn choose(ctx: &mut GossipCtx<'_>, nearness: Option<NonZeroU32>) -> Option<NodeId> {
    let hosts = ctx.members().len();
    // A host that joined later is not on the ring, and follows all members.
    if ctx.members()[hosts - 1] < ctx.me() {
        let drawn = ctx.rng().below(hosts as u64) as usize;
        return Some(ctx.members()[drawn]);
    }
    if hosts < 2 {
        return None;
    }
    let index = match nearness {
        Some(exponent) => {
            let own_index = ctx.members().partition_point(|host| *host < ctx.me());
            (own_index + random_offset(hosts, exponent, ctx.rng())?) % hosts
        }
        None => {
            // Draw among all hosts but one, and skip this host.
            let drawn = ctx.rng().below(hosts as u64 - 1) as usize;
            if ctx.members()[drawn] < ctx.me() { drawn } else { drawn + 1 }
        }
    };
    let partner = ctx.members()[index];
    assert_ne!(partner, ctx.me(), "a partner is another host");
    Some(partner)
}

/// Picks a random offset on a ring of hosts. Distance d has weight `1/d^exponent`.
///
/// Distances are grouped into buckets: 1, 2-3, 4-7, and so on. This function picks a bucket as if
/// all its distances had the weight of the first one. Rejection sampling then corrects that. It
/// needs neither floats nor a table of all distances.
fn random_offset(hosts: usize, exponent: NonZeroU32, rng: &mut Rng) -> Option<usize> {
    let farthest = hosts as u64 / 2;
    let buckets = farthest.checked_ilog2()? + 1;
    let exponent = exponent.get().min(EXPONENT_MAX);

    // Bucket b has 2^b distances, and its first one has the weight 1/2^(b * exponent).
    let weight = |bucket: u32| NEAREST_WEIGHT.checked_shr(bucket * (exponent - 1)).unwrap_or(0);
    let total_weight = (0..buckets).map(weight).sum();
    loop {
        let mut drawn = rng.below(total_weight);
        let mut bucket = 0;
        while drawn >= weight(bucket) {
            drawn -= weight(bucket);
            bucket += 1;
        }
        let first_in_bucket = 1 << bucket;
        let distance = first_in_bucket + rng.below(first_in_bucket);
        if distance > farthest {
            continue;
        }

        // Keep the distance with probability (first_in_bucket / distance)^exponent.
        let is_kept = (0..exponent).all(|_| rng.below(distance) < first_in_bucket);
        if is_kept {
            assert!(0 < distance && distance < hosts as u64, "an offset leads to another host");
            let is_clockwise = rng.below(2) == 0;
            return Some(if is_clockwise { distance as usize } else { hosts - distance as usize });
        }
    }
}

/// The distance between two positions on the ring.
pub(super) fn distance(one: usize, other: usize, hosts: usize) -> usize {
    let apart = one.abs_diff(other);
    apart.min(hosts - apart)
}

#[cfg(test)]
mod tests {
    use seedbed_sim::rng::{Purpose, Streams};

    use super::*;

    #[test]
    fn the_chance_falls_with_the_power_of_the_distance() {
        let mut rng = Streams::new(3).open(Purpose::Host, 0);
        for exponent in 1..4 {
            let exponent = NonZeroU32::new(exponent).expect("not 0");
            let mut counts = [0_u32; 9];
            for _ in 0..200_000 {
                let offset = random_offset(17, exponent, &mut rng).expect("a partner");
                counts[distance(0, offset, 17)] += 1;
            }
            assert_eq!(counts[0], 0, "a host never contacts itself");
            for far in 2..9_u32 {
                let share = f64::from(counts[far as usize]) / f64::from(counts[1]);
                let expected = f64::from(far).powi(-(exponent.get() as i32));
                assert!((share - expected).abs() < 0.02, "{exponent} {far}: {counts:?}");
            }
        }
        assert_eq!(random_offset(1, NonZeroU32::MIN, &mut rng), None);
        let offset = random_offset(9, NonZeroU32::MAX, &mut rng).expect("a partner");
        assert_eq!(distance(0, offset, 9), 1);
    }
}
