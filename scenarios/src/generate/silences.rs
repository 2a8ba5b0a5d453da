//! Generates the periods in which no client starts an operation.
//!
//! Steady traffic keeps sessions, leases and caches fresh, and seldom fills a batch. A silence lets
//! them expire. At its end, all clients send their backlog at once.

use seedbed_sim::Rng;

use super::pace::{LongPeriod, Pace};
use crate::format::generate::draw_between;
use crate::format::{Nanos, Silence};

/// `times` are the protocol's options that are times. A long silence delays the heal.
pub(super) fn generate(pace: &mut Pace, times: &[u64], rng: &mut Rng) -> Vec<Silence> {
    match rng.below(6) {
        0 => {
            let LongPeriod { at, duration } = pace.add_long_period(times, rng);
            vec![Silence { at, duration }]
        }
        1 => bursts(pace, rng),
        _ => Vec::new(),
    }
}

/// A series of silences, which pack most operations into the short gaps between them.
pub(super) fn bursts(pace: &Pace, rng: &mut Rng) -> Vec<Silence> {
    let count = rng.range(2..8);
    let period = pace.heal_at / (count + 2);
    let duration = Nanos(draw_between(rng, period / 2, period / 8 * 7));
    (1..=count).map(|number| Silence { at: Nanos(number * period), duration }).collect()
}
