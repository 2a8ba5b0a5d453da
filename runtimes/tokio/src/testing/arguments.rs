//! Checks the arguments of faults, and converts them to the types of scenarios.

use std::ops::RangeInclusive;
use std::time::Duration;

use seedbed_format::{Nanos, Probability, SignedNanos, Targets};

use super::sim::{Hosts, name_of, resolve_all};
use super::state::{BODY_HOST, BODY_HOST_NAME};

#[track_caller]
pub(super) fn selectors(hosts: &dyn Hosts) -> Targets {
    Targets::of_hosts(&resolve_all(hosts))
}

/// The selectors of a fault that the body of the test could not survive.
#[track_caller]
pub(super) fn victims(hosts: &dyn Hosts) -> Targets {
    assert!(
        !resolve_all(hosts).contains(&BODY_HOST),
        "the host `{BODY_HOST_NAME}` allows only faults of links: move the code into a client"
    );
    selectors(hosts)
}

/// The selectors of each side of a partition.
#[track_caller]
pub(super) fn disjoint(groups: &[Vec<&str>]) -> Vec<Targets> {
    assert!(groups.len() >= 2, "a partition needs at least two groups");
    let (mut seen, mut sides) = (Vec::new(), Vec::new());
    for group in groups {
        for host in resolve_all(group) {
            assert!(!seen.contains(&host), "`{}` is on two sides of the partition", name_of(host));
            seen.push(host);
        }
        sides.push(selectors(group));
    }
    sides
}

#[track_caller]
pub(super) fn at_least_one(number: u64) -> u64 {
    assert!(number > 0, "the number must be at least 1");
    number
}

#[track_caller]
pub(super) fn nanos(duration: Duration) -> Nanos {
    const TEN_YEARS: Duration = Duration::from_secs(10 * 365 * 24 * 3600);
    assert!(duration <= TEN_YEARS, "the duration is {duration:?}, but must be at most ten years");
    Nanos(duration.as_nanos() as u64)
}

#[track_caller]
pub(super) fn positive(duration: Duration) -> Nanos {
    assert!(!duration.is_zero(), "the duration must be greater than 0");
    nanos(duration)
}

#[track_caller]
pub(super) fn time_range(range: RangeInclusive<Duration>) -> (Nanos, Nanos) {
    assert!(!range.is_empty(), "the range {range:?} is empty: write the shorter time first");
    (nanos(*range.start()), positive(*range.end()))
}

#[track_caller]
pub(super) fn forwards(duration: Duration) -> SignedNanos {
    SignedNanos(positive(duration).0 as i64)
}

#[track_caller]
pub(super) fn chance(probability: f64) -> Probability {
    match Probability::from_float(probability) {
        Ok(chance) if probability > 0.0 => chance,
        _ => panic!("the probability is {probability}, but must be above 0 and at most 1"),
    }
}
