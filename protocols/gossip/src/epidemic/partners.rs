//! Peer selection by distance.

use std::num::NonZeroU32;

use seedbed_sim::Rng;

/// This exponent already selects only adjacent hosts, so a larger exponent changes nothing.
const POWER_MAX: u32 = 64;
/// The weight of distance 1. Small enough that the sum of all buckets fits in a `u64`.
const NEXT: u64 = 1 << 56;

/// Picks a random offset on a ring of hosts. Distance d has weight `1/d^power` (section 3).
///
/// Distances are grouped into buckets: 1, 2-3, 4-7, and so on. This function picks a bucket, then a
/// distance in that bucket. Rejection sampling corrects the weights within the bucket.
pub fn step(hosts: usize, power: NonZeroU32, rng: &mut Rng) -> Option<usize> {
    let farthest = hosts as u64 / 2;
    let parts = farthest.checked_ilog2()? + 1;
    let power = power.get().min(POWER_MAX);
    let weight = |part: u32| NEXT.checked_shr(part * (power - 1)).unwrap_or(0);
    let all = (0..parts).map(weight).sum();
    loop {
        let mut drawn = rng.below(all);
        let mut part = 0;
        while drawn >= weight(part) {
            drawn -= weight(part);
            part += 1;
        }
        let nearest = 1 << part;
        let distance = nearest + rng.below(nearest);
        if distance <= farthest && (0..power).all(|_| rng.below(distance) < nearest) {
            let distance = distance as usize;
            return Some(if rng.below(2) == 0 { distance } else { hosts - distance });
        }
    }
}

/// The distance between two positions on the ring.
pub fn distance(one: usize, other: usize, hosts: usize) -> usize {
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
        for power in 1..4 {
            let power = NonZeroU32::new(power).expect("not 0");
            let mut counts = [0_u32; 9];
            for _ in 0..200_000 {
                let step = step(17, power, &mut rng).expect("somebody");
                counts[distance(0, step, 17)] += 1;
            }
            assert_eq!(counts[0], 0, "a host never contacts itself");
            for far in 2..9_u32 {
                let share = f64::from(counts[far as usize]) / f64::from(counts[1]);
                let expected = f64::from(far).powi(-(power.get() as i32));
                assert!((share - expected).abs() < 0.02, "{power} {far}: {counts:?}");
            }
        }
        assert_eq!(step(1, NonZeroU32::MIN, &mut rng), None);
        assert_eq!(step(9, NonZeroU32::MAX, &mut rng).map(|step| distance(0, step, 9)), Some(1));
    }
}
