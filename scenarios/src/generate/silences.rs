//! Generates the periods in which no client starts an operation.
//!
//! Steady traffic keeps sessions, leases and caches fresh, and seldom fills a batch. A silence lets
//! them expire. At its end, all clients send their backlog at once.

use seedbed_sim::Rng;

use super::pace::Pace;
use super::pick;
use crate::format::generate::draw_between;
use crate::format::{Nanos, Silence};

/// A silence outlasts an option of up to this many shortest periods, even if that exceeds the
/// protocol's bound. Longer ones would make the run too slow.
const PERIODS_MAX: u64 = 400;

/// `times` are the protocol's options that are times. A long silence delays the heal.
pub(super) fn generate(pace: &mut Pace, times: &[u64], rng: &mut Rng) -> Vec<Silence> {
    match rng.below(6) {
        0 => vec![long_silence(pace, times, rng)],
        1 => bursts(pace, rng),
        _ => Vec::new(),
    }
}

fn long_silence(pace: &mut Pace, times: &[u64], rng: &mut Rng) -> Silence {
    let longest = pace.bound.max(PERIODS_MAX * pace.shortest);
    let mut expiries = times.to_vec();
    expiries.retain(|time| (pace.shortest..=longest).contains(time));
    expiries.push(pace.bound / 4);
    // The pauses of any workload outlast the short options.
    let expiry = pick(rng, &expiries).max(pick(rng, &expiries));
    // A periodic task may need a second period to notice the expiry.
    let length = draw_between(rng, expiry, 2 * expiry + pace.shortest);
    let at = draw_between(rng, pace.heal_at / 4, pace.heal_at / 4 * 3);
    pace.heal_at = pace.heal_at.max(at + length + pace.heal_at / 4);
    Silence { at: Nanos(at), duration: Nanos(length) }
}

/// A series of silences, which pack most operations into the short gaps between them.
fn bursts(pace: &Pace, rng: &mut Rng) -> Vec<Silence> {
    let count = rng.range(2..8);
    let period = pace.heal_at / (count + 2);
    let duration = Nanos(draw_between(rng, period / 2, period / 8 * 7));
    (1..=count).map(|number| Silence { at: Nanos(number * period), duration }).collect()
}
