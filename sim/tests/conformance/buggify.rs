//! Buggify sites, where a protocol takes a legal but unusual path.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use seedbed_sim::Probability;
use seedbed_sim::control::Buggify;

use crate::kernel::puppet::{N1, N2, World, ms};

const SITES: [&str; 8] = ["a", "b", "c", "d", "e", "f", "g", "h"];
const CALLS: u64 = 400;

/// Returns how often each site fired on each of two hosts, and the kernel's totals by site.
fn count(buggify: Buggify, seed: u64) -> ([[u64; 8]; 2], BTreeMap<&'static str, u64>) {
    let fired = Rc::new(RefCell::new([[0_u64; 8]; 2]));
    let out = fired.clone();
    let mut world = World::tuned(
        2,
        |config| {
            config.buggify = buggify;
            config.seed = seed;
        },
        move |_, ctx, _| {
            let host = ctx.me().index();
            for (site, name) in SITES.iter().enumerate() {
                out.borrow_mut()[host][site] += u64::from(ctx.buggify(name));
            }
            ctx.set_timer(0, ms(1));
        },
    );
    world.until(CALLS - 1);
    let observed = fired.take();
    (observed, world.sim.buggified())
}

/// A site is enabled for a share of the seeds, on all hosts or on none. An enabled site fires on a
/// share of its calls. Both shares are configurable.
#[test]
fn sites_are_enabled_and_fire_at_the_configured_rates() {
    for (on, fires) in [(1, 1), (2, 3), (4, 1)] {
        let buggify = Buggify {
            on: Probability::from_ratio(on, 4),
            fires: Probability::from_ratio(fires, 4),
        };
        let (mut sites_on, mut yes) = (0_u64, 0_u64);
        let seeds = 60;
        for seed in 0..seeds {
            let (observed, counted) = count(buggify, seed);
            for (site, name) in SITES.iter().enumerate() {
                let (one, other) = (observed[0][site], observed[1][site]);
                assert_eq!(one > 0, other > 0, "seed {seed}: {name} fired on only one host");
                assert_eq!(counted[name], one + other);
                sites_on += u64::from(one > 0);
                yes += one + other;
            }
        }
        // Within three standard deviations of a binomial distribution.
        let within = |seen: u64, of: u64, share: u64, what: &str| {
            let expected = of * share / 4;
            let variance = (of * share * (4 - share) / 16) as f64;
            let allowed = 3.0 * variance.sqrt();
            let off = seen.abs_diff(expected) as f64;
            assert!(off <= allowed, "{what}: {seen} of {of}, expected {expected} +- {allowed}");
        };
        within(sites_on, seeds * 8, on, "enabled sites");
        within(yes, sites_on * 2 * CALLS, fires, "calls that fired");
    }
}

#[test]
fn buggify_never_fires_when_off_and_does_not_use_the_host_rng() {
    let (observed, counted) = count(Buggify::OFF, 1);
    assert_eq!((observed, counted.len()), ([[0; 8]; 2], 0));
    let drawn = |buggify: Buggify| {
        let words = Rc::new(RefCell::new(Vec::new()));
        let out = words.clone();
        let mut world = World::tuned(
            2,
            |config| config.buggify = buggify,
            move |_, ctx, _| {
                ctx.buggify("somewhere");
                out.borrow_mut().push((ctx.me(), ctx.rng().next()));
            },
        );
        world.until(5);
        words.take()
    };
    let all = Buggify { on: Probability::ALWAYS, fires: Probability::ALWAYS };
    let words = drawn(all);
    assert_eq!(words, drawn(Buggify::OFF));
    assert_eq!([words[0].0, words[1].0], [N1, N2]);
}
