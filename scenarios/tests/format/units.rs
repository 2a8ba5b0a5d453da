//! Parsing and formatting of values with units.

use proptest::prelude::*;
use seedbed_scenarios::format::{
    Bandwidth, Comparison, Drift, Nanos, Probability, Rate, Selector, SignedNanos, Size,
};

#[test]
fn durations_are_exact() {
    let read = |text: &str| Nanos::parse(text).map(|time| time.0);
    assert_eq!(read("10ms"), Ok(10_000_000));
    assert_eq!(read("1.5s"), Ok(1_500_000_000));
    assert_eq!(read("2min"), Ok(120_000_000_000));
    assert_eq!(read("3 us"), Ok(3_000));
    assert_eq!(read("3µs"), Ok(3_000));
    assert_eq!(read("0"), Ok(0));
    assert_eq!(read("0.000000001s"), Ok(1));
    for wrong in
        ["10", "", "ms", "1.5ns", "-1s", "1e3s", "1..5s", "5.s", "5parsecs", "99999999999h"]
    {
        assert!(read(wrong).is_err(), "{wrong} was accepted");
    }
}

#[test]
fn values_may_be_spelt_as_people_type_them() {
    for (text, milliseconds) in [
        ("1m30s", 90_000),
        ("1h 30min", 5_400_000),
        ("1 minute, 0.5 seconds", 60_500),
        ("2 seconds", 2_000),
        ("2sec", 2_000),
        (".5s", 500),
        (" 1.5 hours ", 5_400_000),
        ("2\u{a0}ms", 2),
        ("1000\u{3bc}s", 1),
        ("1000000.0ns", 1),
        ("0.00000250000000000000000h", 9),
    ] {
        assert_eq!(Nanos::parse(text), Ok(Nanos::from_millis(milliseconds)), "{text}");
    }
    assert_eq!(Nanos::parse("0.0000000001h"), Ok(Nanos(360)));
    assert_eq!(SignedNanos::parse("-1m30s"), Ok(SignedNanos(-90_000_000_000)));
    for text in ["10Mbit", "10 Mbit/s", "10Mbps", "10000Kbit", ".01Gbit"] {
        assert_eq!(Bandwidth::parse(text), Ok(Bandwidth(10_000_000)), "{text}");
    }
    for (text, same) in [("0.5/s", "1/2s"), ("2.5 / second", "5/2s"), ("3.0/.5s", "3/500ms")] {
        assert_eq!(Rate::parse(text).unwrap(), Rate::parse(same).unwrap(), "{text}");
    }
    assert_eq!(Probability::parse("1 %").unwrap(), Probability::parse("1%").unwrap());
    assert_eq!(Size::parse(".5 KiB"), Ok(Size(512)));
}

#[test]
fn an_ambiguous_value_is_refused_with_its_cause() {
    for text in ["1,500ms", "1 500ms", "1m1,5s"] {
        assert!(Nanos::parse(text).unwrap_err().contains("with a point"), "{text}");
    }
    for text in ["1h30", "30s1m", "1m30s ago"] {
        assert!(Nanos::parse(text).unwrap_err().contains("`1h30m`"), "{text}");
    }
    assert!(Size::parse("1,5kB").unwrap_err().contains("with a point"));
    assert!(Rate::parse("10").unwrap_err().contains("`10/s`"));
}

#[test]
fn chances_lie_between_zero_and_one() {
    assert_eq!(Probability::parse("100%"), Ok(Probability::ALWAYS));
    assert_eq!(Probability::parse("0%"), Ok(Probability::NEVER));
    assert_eq!(Probability::parse("50%").map(|chance| chance.cases()), Ok(1 << 31));
    assert_eq!(Probability::parse("1%"), Probability::parse("0.01"));
    for wrong in ["101%", "1.5", "-1%", "%", "", "NaN", "inf", "1e-3", "5 %%"] {
        assert!(Probability::parse(wrong).is_err(), "{wrong} was accepted");
    }
    let above = Probability::parse("5").expect_err("5 is above 1");
    assert!(above.contains("did you mean \"5%\"?"), "{above}");
}

#[test]
fn other_units_are_exact() {
    assert_eq!(SignedNanos::parse("-5ms"), Ok(SignedNanos(-5_000_000)));
    assert_eq!(SignedNanos::parse("+1ns"), Ok(SignedNanos(1)));
    assert_eq!(Drift::parse("-20ppm"), Ok(Drift { ppm: -20 }));
    assert_eq!(Size::parse("64KiB"), Ok(Size(65_536)));
    assert_eq!(Size::parse("1.5kB"), Ok(Size(1_500)));
    assert_eq!(Rate::parse("50/s"), Ok(Rate { count: 50, per: Nanos::from_secs(1) }));
    assert_eq!(Rate::parse("3/10ms"), Ok(Rate { count: 3, per: Nanos::from_millis(10) }));
    assert_eq!(Rate::parse("50/s").map(|rate| rate.mean_interval()), Ok(Nanos::from_millis(20)));
    assert_eq!(Bandwidth::parse("1.5mbit"), Ok(Bandwidth(1_500_000)));
    assert_eq!(Bandwidth::parse("64 kbit"), Ok(Bandwidth(64_000)));
    assert_eq!(Bandwidth(1_500_000).to_string(), "1500kbit");
    for wrong in ["64", "0bit", "1.5bit", "mbit", "1MB", "1mbps", "-1bit", "99999999999gbit"] {
        assert!(Bandwidth::parse(wrong).is_err(), "{wrong} was accepted");
    }
    for wrong in ["20", "1.5ppm", "ppm", "--2ppm", "9999999ppm"] {
        assert!(Drift::parse(wrong).is_err(), "{wrong} was accepted");
    }
    for wrong in ["50", "0/s", "50/0s", "50/", "/s", "50/year", "-1/s"] {
        assert!(Rate::parse(wrong).is_err(), "{wrong} was accepted");
    }
    for wrong in ["64", "1.5B", "KiB", "64kb"] {
        assert!(Size::parse(wrong).is_err(), "{wrong} was accepted");
    }
}

#[test]
fn comparisons_parse_and_evaluate() {
    let holds = |text: &str, number| Comparison::parse(text).map(|c| c.holds(number));
    assert_eq!(holds("<3", 2), Ok(true));
    assert_eq!(holds("<3", 3), Ok(false));
    assert_eq!(holds("<=3", 3), Ok(true));
    assert_eq!(holds("!=3", 3), Ok(false));
    assert_eq!(holds("=3", 3), Ok(true));
    assert_eq!(holds(">= 3", 3), Ok(true));
    assert_eq!(holds(">3", 3), Ok(false));
    for wrong in ["3", "<", "<-1", "=>3", ""] {
        assert!(Comparison::parse(wrong).is_err(), "{wrong} was accepted");
    }
}

#[test]
fn selectors_parse_to_the_right_variant() {
    let bound = |name: &str, offset| Selector::Bound { name: name.to_owned(), offset };
    let named = |name: &str, offset| Selector::Named { name: name.to_owned(), offset };
    assert_eq!(Selector::parse("n12"), Ok(Selector::Host(12)));
    assert_eq!(Selector::parse("c1"), Ok(Selector::Client(1)));
    assert_eq!(Selector::parse("rest"), Ok(Selector::Rest));
    assert_eq!(Selector::parse("$L1+2"), Ok(bound("L1", 2)));
    assert_eq!(Selector::parse("leader+1"), Ok(named("leader", 1)));
    assert_eq!(Selector::parse("n0"), Ok(named("n0", 0)));
    assert_eq!(Selector::parse("node"), Ok(named("node", 0)));
    for text in ["follower:3", "worker:50%", "random:0", "n2..n9:2", "$L1:1"] {
        assert_eq!(Selector::parse(text).map(|selector| selector.to_string()).as_deref(), Ok(text));
    }
    for wrong in ["n1:2", "leader+1:2", "rest:2", "all:", "all:01", "all:101%", "all:1:1"] {
        assert!(Selector::parse(wrong).is_err(), "{wrong} was accepted");
    }
    for wrong in ["", "$", "+1", "leader+", "leader+x", "n1+1", "all+1", "a b", "1n"] {
        assert!(Selector::parse(wrong).is_err(), "{wrong} was accepted");
    }
}

proptest! {
    #[test]
    fn values_round_trip(number: u64, parts in 0..=(1_u64 << 32), signed: i64) {
        let time = Nanos(number);
        prop_assert_eq!(Nanos::parse(&time.to_string()), Ok(time));
        let chance = Probability::from_ratio(parts, 1 << 32);
        prop_assert_eq!(Probability::parse(&chance.to_string()), Ok(chance));
        let size = Size(number);
        prop_assert_eq!(Size::parse(&size.to_string()), Ok(size));
        let offset = SignedNanos(signed.max(-i64::MAX));
        prop_assert_eq!(SignedNanos::parse(&offset.to_string()), Ok(offset));
        let rate = Rate { count: number.max(1), per: Nanos(number.max(1)) };
        prop_assert_eq!(Rate::parse(&rate.to_string()), Ok(rate));
    }

    #[test]
    fn parsers_never_panic(text in ".{0,20}") {
        let _ = (Nanos::parse(&text), SignedNanos::parse(&text), Probability::parse(&text));
        let _ = (Size::parse(&text), Rate::parse(&text), Drift::parse(&text));
        let _ = (Selector::parse(&text), Comparison::parse(&text));
    }
}
