//! The patterns of the schema match every text that the reader takes for a value.

use seedbed_extent::extent;
use seedbed_scenarios::format::{
    Bandwidth, Comparison, Drift, Nanos, Probability, Selector, SignedNanos, Size, Speed,
    Throughput,
};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::assert_accepted;

const SIGNS: &[&str] = &["", " ", "+", "-", " - "];
const NUMBERS: &[&str] = &["0", "1", "01", "0.5", ".5", "1.", "5e-1"];
const SPACES: &[&str] = &["", " ", "\u{a0}"];
const TIME_UNITS: &str = "|h|hr|hrs|hour|hours|m|min|mins|minute|minutes|s|sec|secs|second|seconds|\
    ms|msec|msecs|milli|millis|millisecond|milliseconds|us|\u{b5}s|\u{3bc}s|usec|\u{b5}secs|micro|\
    micros|microseconds|ns|nsec|nanos|nanosecond|d|day|w|S|MS";
const SIZE_UNITS: &str = "|B|b|byte|bytes|kB|KB|kb|KiB|MB|MiB|GB|GiB|TB|TiB";

/// Each text that consists of one item of each list.
fn texts(parts: &[&[&str]]) -> Vec<String> {
    let mut texts = vec![String::new()];
    for items in parts {
        let longer =
            |text: &String| Vec::from_iter(items.iter().map(|item| format!("{text}{item}")));
        texts = texts.iter().flat_map(longer).collect();
    }
    texts
}

/// A number with one of these units, and all that may surround them.
fn quantities(units: &str) -> Vec<String> {
    let units = Vec::from_iter(units.split('|'));
    texts(&[SIGNS, NUMBERS, extent(&SPACES[..2], SPACES), &units, &SPACES[..2]])
}

/// `place` makes a scenario that has the text where a `T` belongs.
#[track_caller]
fn check<T: DeserializeOwned>(texts: &[String], place: fn(&str) -> Value) {
    let is_read = |text: &&String| serde_json::from_value::<T>(json!(text)).is_ok();
    let read = Vec::from_iter(texts.iter().filter(is_read));
    assert!(read.len() > 5, "the reader takes only {read:?}");
    for text in read {
        assert_accepted(&place(text), format!("{text:?}"));
    }
}

fn host(settings: &str, value: Value) -> Value {
    json!({ "hosts": [{ "select": "all", settings: value }] })
}

#[test]
fn durations() {
    let mut all = quantities(TIME_UNITS);
    let first = ["1h", "1 hour", "0d", "0 weeks"];
    let last = ["30m", "30 mins 1.5s", "1m, 2s", "01:02:03", "1s ago", "1s,"];
    all.extend(texts(&[SIGNS, &first, &["", " ", ",", ", ", " , "], &last, SPACES]));
    check::<Nanos>(&all, |text| json!({ "boot_spread": text }));
    check::<SignedNanos>(&all, |text| host("clock", json!({ "offset": text })));
}

#[test]
fn sizes_and_rates() {
    check::<Size>(&quantities(SIZE_UNITS), |text| json!({ "limits": { "memory": text } }));
    let sizes = quantities(SIZE_UNITS);
    let sizes = Vec::from_iter(sizes.iter().map(String::as_str));
    let per_second = texts(&[&sizes, &["/s", "/s ", "/ s", "/sec"]]);
    check::<Throughput>(&per_second, |text| host("disk", json!({ "throughput": text })));
    let bits = quantities("bit|BIT|bits|kbit|Kbit/s|MBIT|gbit/s|tbit|bps|kbps|Kbps|Mbps|mbps|Gbps");
    check::<Bandwidth>(&bits, |text| json!({ "network": { "bandwidth": text } }));
}

#[test]
fn shares() {
    let all = quantities("|%|ppm");
    check::<Probability>(&all, |text| json!({ "network": { "loss": text } }));
    check::<Speed>(&all, |text| host("cpu", json!(text)));
    check::<Drift>(&all, |text| host("clock", json!({ "drift": text })));
}

#[test]
fn selectors_and_comparisons() {
    let words = ["n1", "n1..n3", "_a-b/c.d", "zürich", "东京", "é٣", "30", "30%", "30 %"];
    let selectors =
        texts(&[&["", "$", "host:", "random:"], &words, &["", "+1", "+01", " ", ":0", ":30 %"]]);
    check::<Selector>(&selectors, |text| json!({ "hosts": [{ "select": text }] }));
    let comparisons = texts(&[SPACES, &["<", ">=", "=", "==", "!="], SPACES, NUMBERS, SPACES]);
    check::<Comparison>(
        &comparisons,
        |text| json!({ "script": [{ "if": { "alive": text, "steps": [] } }] }),
    );
}
