//! Correlated loss: the loss rate stays the same, but losses come in bursts.

use seedbed_extent::extent;
use seedbed_sim::Probability;
use seedbed_sim::control::{KernelFault, LinkConfig, Shaping};

use crate::conformance::wire::{Report, assert_share, transmit};
use crate::kernel::puppet::{N1, N2, spread};

const COUNT: u64 = 100_000;

fn percent(share: u64) -> Probability {
    Probability::from_ratio(share, 100)
}

/// Runs twice: with the loss as a link setting, and as a fault.
fn lossy(loss: Probability, correlation: Probability) -> [Report; 2] {
    let own = |link: &mut LinkConfig| {
        (link.loss, link.loss_correlation) = (loss, correlation);
    };
    let shaping = Shaping { loss, loss_correlation: correlation, ..Shaping::default() };
    let fault = KernelFault::Shape(vec![(N1, N2)].into(), shaping);
    [
        transmit(COUNT, |config| own(&mut config.network.everywhere), []),
        transmit(COUNT, |config| config.network.everywhere.latency = spread(), [fault]),
    ]
}

/// Counts the runs of consecutive losses.
fn bursts(report: &Report) -> u64 {
    let mut before = false;
    let starts = report.outcomes.iter().filter(|outcome| {
        let lost = outcome.fate == "lost";
        !std::mem::replace(&mut before, lost) && lost
    });
    starts.count() as u64
}

/// Pairs of loss and correlation, in percent.
fn loss_settings() -> Vec<(u64, u64)> {
    extent(vec![(20, 25)], vec![(20, 25), (5, 90), (50, 50), (30, 0)])
}

/// The tolerance uses the variance of a two-state Markov chain.
#[test]
fn correlation_does_not_change_the_loss_rate() {
    for (loss, correlation) in loss_settings() {
        for report in lossy(percent(loss), percent(correlation)) {
            let lost = report.count(|outcome| outcome.fate == "lost");
            assert_eq!(lost, report.counts.lost);
            let c = correlation as f64 / 100.0;
            assert_share(lost, COUNT, loss as f64 / 100.0, (1.0 + c) / (1.0 - c));
        }
    }
}

/// The mean burst length is `1 / ((1 - loss) (1 - correlation))` messages.
#[test]
fn mean_burst_length_matches_the_formula() {
    for (loss, correlation) in loss_settings() {
        for report in lossy(percent(loss), percent(correlation)) {
            let (lost, bursts) = (report.counts.lost as f64, bursts(&report) as f64);
            let goes_on = 1.0 - (1.0 - loss as f64 / 100.0) * (1.0 - correlation as f64 / 100.0);
            let expected = 1.0 / (1.0 - goes_on);
            // Burst lengths are geometrically distributed. This is the standard error of their
            // mean.
            let sigma = goes_on.sqrt() / (1.0 - goes_on) / bursts.sqrt();
            let off = (lost / bursts - expected).abs();
            assert!(off <= 3.0 * sigma, "{loss} {correlation}: {}", lost / bursts);
        }
    }
}

/// Correlation changes which messages are lost. Delivered messages keep their latency.
#[test]
fn correlation_does_not_change_latencies() {
    let play = |correlation| {
        let tune = |link: &mut LinkConfig| {
            link.latency = spread();
            (link.loss, link.loss_correlation) = (percent(20), correlation);
        };
        transmit(1000, |config| tune(&mut config.network.everywhere), [])
    };
    let plain = transmit(1000, |config| config.network.everywhere.latency = spread(), []);
    let mut sets = Vec::new();
    for report in [play(Probability::NEVER), play(percent(60))] {
        let pairs = report.outcomes.iter().zip(&plain.outcomes);
        let (lost, kept): (Vec<_>, Vec<_>) =
            pairs.enumerate().partition(|(_, pair)| pair.0.fate == "lost");
        assert!(lost.len() > 100);
        assert!(kept.iter().all(|(_, (there, here))| there.after_ns == here.after_ns));
        sets.push(lost.into_iter().map(|(index, _)| index).collect::<Vec<_>>());
    }
    assert_ne!(sets[0], sets[1]);
}

/// The Markov chain keeps advancing while the link is cut.
#[test]
fn a_cut_does_not_change_later_losses() {
    let play = |cut: bool| {
        let mut wire = crate::conformance::wire::Wire::new(2, |config| {
            let link = &mut config.network.everywhere;
            (link.loss, link.loss_correlation) = (percent(20), percent(80));
        });
        wire.send(10, 100);
        let hold =
            cut.then(|| wire.world.sim.inject(KernelFault::Cut(vec![(N1, N2)].into())).unwrap());
        wire.send(20, 101).send(30, 102);
        if let Some(hold) = hold {
            wire.world.sim.release(hold);
        }
        wire.send(40, 400);
        wire.finish().outcomes
    };
    let (whole, cut) = (play(false), play(true));
    assert!(cut[100..303].iter().filter(|outcome| outcome.fate == "cut").count() > 100);
    assert_eq!(whole[303..], cut[303..]);
}
