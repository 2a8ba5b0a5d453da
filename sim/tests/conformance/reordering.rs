//! The rate and delay of reordered messages.

use seedbed_sim::control::{KernelFault, LinkConfig, Shaping};
use seedbed_sim::{Distribution, Probability};

use crate::conformance::wire::{Report, assert_share, transmit};
use crate::kernel::puppet::{N1, N2, spread};

const COUNT: u64 = 20_000;
const MS: u64 = 1_000_000;

fn plain() -> Report {
    transmit(COUNT, |config| config.network.everywhere.latency = spread(), [])
}

/// Returns the extra delay of each message, in send order. Runs twice: with reordering as a link
/// setting, and as a fault.
fn held(reorder: Probability, by: Option<Distribution>) -> [Vec<u64>; 2] {
    let own = |link: &mut LinkConfig| {
        (link.latency, link.reorder, link.reorder_delay) = (spread(), reorder, by.clone());
    };
    let shaping = Shaping { reorder, reorder_delay: by.clone(), ..Shaping::default() };
    let fault = KernelFault::Shape(vec![(N1, N2)].into(), shaping);
    [
        transmit(COUNT, |config| own(&mut config.network.everywhere), []),
        transmit(COUNT, |config| config.network.everywhere.latency = spread(), [fault]),
    ]
    .map(|report| {
        let pairs = report.outcomes.iter().zip(plain().outcomes);
        pairs.map(|(here, there)| here.after_ns.unwrap() - there.after_ns.unwrap()).collect()
    })
}

#[test]
fn the_default_reorder_delay_is_uniform_up_to_eight_mean_latencies() {
    let longest = 8 * spread().mean_ns();
    for held in held(Probability::from_ratio(1, 4), None) {
        let late: Vec<_> = held.into_iter().filter(|by| *by > 0).collect();
        assert_share(late.len() as u64, COUNT, 0.25, 1.0);
        assert!(late.iter().all(|by| *by <= longest));
        for quarter in 1..4 {
            let within = late.iter().filter(|by| **by <= longest * quarter / 4).count();
            assert_share(within as u64, late.len() as u64, quarter as f64 / 4.0, 1.0);
        }
    }
}

/// Models the "long reordering" of the MIT 6.824 labs: two thirds of the messages are delayed by
/// 200 to 2199 ms, with short delays more likely.
#[test]
fn the_reorder_delay_follows_the_configured_distribution() {
    // These deciles roughly follow the product of two uniform variables.
    let product = [0, 18, 48, 91, 147, 222, 321, 455, 642, 928, 1999];
    let table: Vec<u64> = product.iter().map(|by| (200 + by) * MS).collect();
    for held in
        held(Probability::from_ratio(2, 3), Some(Distribution::Empirical(table.clone().into())))
    {
        let late: Vec<_> = held.into_iter().filter(|by| *by > 0).collect();
        assert_share(late.len() as u64, COUNT, 2.0 / 3.0, 1.0);
        assert!(late.iter().all(|by| (200 * MS..2200 * MS).contains(by)));
        for (tenth, longest) in table.iter().enumerate().take(10).skip(1) {
            let within = late.iter().filter(|by| *by <= longest).count();
            assert_share(within as u64, late.len() as u64, tenth as f64 / 10.0, 1.0);
        }
    }
}
