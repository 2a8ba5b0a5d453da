//! Timestamps in all their spellings, and files whose lines give another order.

use seedbed_checkers::Verdict;
use seedbed_histories::formats::read;

use super::{checked, one_source, outcome};
use crate::support::cases::{at_least, cases};
use crate::transactions::rng::Rng;

/// A write of 1, and then a read of `value` by another process. An empty time is left out.
fn write_then_read(times: [&str; 4], value: &str) -> String {
    let records = [(0, "invoke", "write", "1"), (0, "ok", "write", "1")];
    let records = [records, [(1, "invoke", "read", "null"), (1, "ok", "read", value)]].concat();
    let line = |((process, kind, f, value), time): ((u32, &str, &str, &str), &str)| {
        let time = if time.is_empty() { String::new() } else { format!(r#", "time": {time}"#) };
        format!(r#"{{"process": {process}, "type": "{kind}", "f": "{f}", "value": {value}{time}}}"#)
    };
    records.into_iter().zip(times).map(line).collect::<Vec<_>>().join("\n")
}

fn as_edn(json: &str) -> String {
    let keywords = json.replace("{\"", "{:").replace(", \"", ", :").replace("\": ", " ");
    keywords.replace("null", "nil").replace(":time \"2", ":time #inst \"2")
}

fn as_case([write_start, write_end, start, end]: [&str; 4]) -> String {
    format!(
        r#"{{"ops": [{{"process": 1, "f": "read", "value": null, "start": {start}, "end": {end}}},
        {{"process": 0, "f": "write", "value": 1, "start": {write_start}, "end": {write_end}}}]}}"#
    )
}

fn judged(text: &str) -> String {
    outcome(&checked(text, "register").unwrap()).to_owned()
}

fn reason(text: &str) -> String {
    let result = checked(text, "register").unwrap();
    assert_eq!((outcome(&result), &result.timeline), ("unknown", &None), "{text}");
    result.verdict.to_string()
}

/// Four increasing times, and how the evidence shows the interval between the last two.
const SPELLINGS: [([&str; 4], &str); 11] = [
    (["1", "2.0", "3e0", "4"], "3 ns to 4 ns"),
    (["-2", "-1", "0", "1"], "2 ns to 3 ns"),
    (["0.5", "1", "1.5E0", "25e-1"], "1.5 s to 2.5 s"),
    (["1.5e-10", "1.6e-10", "1.7e-10", "1"], "2 ns to 1 s"),
    (["1700000000.5", "1700000001", "1700000001.5", "1700000002"], "1700000001.5 s to"),
    (["1700000000", "1700000000.000000001", "1700000000.000000002", "1.8e9"], ".000000002 s to"),
    (["1700000000000.5", "1700000000001", "1700000000500", "1700000001000"], "1700000000.5 s to"),
    (["1700000000000000000", "1700000000000000001", "1700000000000000002", "2e18"], "2 s to"),
    (
        [
            r#""2026-01-31T12:00:00Z""#,
            r#""2026-01-31T14:00:00.000000001+02:00""#,
            r#""2026-01-31T07:00:00.5-0500""#,
            r#""2026-01-31 12:00:02+00""#,
        ],
        "500 ms to 2 s",
    ),
    (
        [
            r#""2026-01-31 23:59:59""#,
            r#""2026-01-31 23:59:59,250""#,
            r#""2026-02-01T00:00""#,
            r#""2026-02-01T00:00:01""#,
        ],
        "1 s to 2 s",
    ),
    ([r#""0.5""#, r#""1""#, r#""1.5""#, r#""3""#], "1.5 s to 3 s"),
];

#[test]
fn every_spelling_of_a_time_keeps_its_order() {
    for (times @ [first, second, third, fourth], interval) in SPELLINGS {
        let stale = write_then_read(times, "null");
        for text in [as_edn(&stale), as_case(times), stale] {
            let result = checked(&text, "register").unwrap();
            let Verdict::Fail(explanation) = result.verdict else { panic!("{text}") };
            let read = &explanation.operations[1].line;
            assert!(read.contains(interval), "{read}\n{text}");
            assert!(result.timeline.unwrap().bars.iter().any(|bar| bar.details.contains(interval)));
        }
        let overlapping = [first, third, second, fourth];
        assert_eq!(judged(&as_case(overlapping)), "pass");
        let text = write_then_read(overlapping, "null");
        for text in [as_edn(&text), text] {
            assert!(reason(&text).contains("decrease on line 3"));
        }
    }
}

#[test]
fn a_timestamp_may_have_another_key() {
    let text = write_then_read(["3", "4", "1", "2"], "1");
    for key in ["time_ns", "time_ms", "timestamp", "ts", "Time"] {
        assert!(reason(&text.replace("time", key)).contains("decrease on line 3"), "{key}");
    }
    let both = write_then_read(["1", "2", "3", "4"], "1").replace('}', r#", "ts": [7]}"#);
    assert_eq!(judged(&both), "pass");
}

#[test]
fn an_unreadable_time_is_a_located_error() {
    let date = r#""2026-01-31T12:00:00Z""#;
    let wrong = [
        ("1", r#""yesterday""#, "`time` must be a number such as"),
        ("1", r#""31/01/2026 12:00""#, "`time` must be"),
        ("1", "true", "`time` must be"),
        ("1", "[1]", "`time` must be"),
        ("1", "1e30", "`time` must be"),
        ("1", date, "this time is a date with a zone, but that on line 3 is a number"),
        (date, r#""2026-01-31 12:00:01""#, "this time is a date without a zone"),
        (r#""0001-01-01T00:00:00Z""#, date, "this time is centuries after that on line 1"),
    ];
    for (other, time, problem) in wrong {
        let text = write_then_read([other, other, other, time], "1");
        for text in [as_edn(&text), text] {
            let error = read(&text, None).unwrap_err().to_string();
            assert!(error.starts_with(&format!("line 4: {problem}")), "{error}");
        }
    }
    let error = read(&as_case(["1", "true", "3", "4"]), None).unwrap_err().to_string();
    assert!(error.starts_with("line 2: `end` must be"), "{error}");
}

#[test]
fn a_missing_time_does_not_discard_the_others() {
    assert_eq!(judged(&write_then_read(["1", "2", "3", ""], "1")), "pass");
    assert_eq!(judged(&write_then_read(["", "2", "3", "null"], "null")), "linearizable");
    assert!(reason(&write_then_read(["1", "", "3", "4"], "null")).contains("line 2 has none"));
    let error = read(&write_then_read(["3", "4", "1", ""], "1"), None).unwrap_err().to_string();
    assert!(error.starts_with("line 4: this record has no `time`"), "{error}");
    let error = read(&as_case(["null", "2", "3", "4"]), None).unwrap_err().to_string();
    assert!(error.starts_with("line 2: this operation has no `start`"), "{error}");
}

#[test]
fn a_nemesis_and_a_timeout_need_no_time() {
    let others = r#"
        {"process": "nemesis", "type": "info", "f": "start", "time": "soon"}
        {"process": "chaos", "type": "info", "f": "start", "time": 0}
        {"process": 2, "type": "invoke", "f": "read", "time": 5}
        {"process": 2, "type": "info", "f": "read"}"#;
    let source = one_source(&(write_then_read(["1", "2", "3", "4"], "1") + others));
    assert_eq!((source.time_order, source.notes), (None, Vec::new()));
}

#[test]
fn a_coarse_clock_does_not_hide_a_stale_read() {
    assert_eq!(judged(&write_then_read(["1", "2", "2", "3"], "null")), "pass");
    for times in [["0.5", "1.5", "1.5", "2"], ["0"; 4], [r#""2026-01-31T12:00:00Z""#; 4]] {
        assert!(reason(&write_then_read(times, "null")).contains("line 3 has the same time"));
        assert_eq!(judged(&write_then_read(times, "1")), "pass");
        assert_eq!(judged(&write_then_read(times, "7")), "linearizable");
    }
}

#[test]
fn times_that_are_slightly_out_of_order_keep_the_verdict() {
    for times in [["10", "20", "19", "30"], ["10", "9", "30", "29"]] {
        assert_eq!(judged(&write_then_read(times, "1")), "pass");
        assert_eq!(judged(&write_then_read(times, "7")), "linearizable");
    }
    assert_eq!(judged(&write_then_read(["10", "9", "30", "29"], "null")), "linearizable");
}

#[test]
fn times_order_the_operations_of_one_process_too() {
    let text = write_then_read(["3", "4", "1", "2"], "null").replace(": 1, \"type", ": 0, \"type");
    assert!(reason(&text).contains("fails in the order of its lines, but passes by its"));
    let completions: Vec<&str> = text.lines().filter(|line| !line.contains("invoke")).collect();
    assert!(reason(&completions.join("\n")).contains("decrease on line 2"));
}

#[derive(Clone)]
struct RandomRecord {
    tick: usize,
    process: usize,
    is_end: bool,
    is_write: bool,
    value: usize,
}

/// A run of a correct register, sorted by time. Each operation takes effect as it completes. If
/// `is_stale`, a last client reads the first value, which has been overwritten.
fn random_run(rng: &mut Rng, is_stale: bool) -> Vec<RandomRecord> {
    let mut records: Vec<RandomRecord> = Vec::new();
    let mut push = |process, is_end, is_write, value| {
        let tick = records.len() + 1;
        records.push(RandomRecord { tick, process, is_end, is_write, value });
    };
    for value in [1, 2] {
        let process = rng.below(3);
        push(process, false, true, value);
        push(process, true, true, value);
    }
    let (mut stored, mut open) = (2, [None; 3]);
    let steps: Vec<usize> = (0..rng.below(16)).map(|_| rng.below(3)).collect();
    for (step, process) in steps.iter().copied().chain(0..3).enumerate() {
        if let Some((is_write, value)) = open[process].take() {
            stored = if is_write { value } else { stored };
            push(process, true, is_write, stored);
        } else if step < steps.len() {
            let &mut (is_write, value) = open[process].insert((rng.percent(50), step + 3));
            push(process, false, is_write, value);
        }
    }
    push(3, false, false, 0);
    push(3, true, false, if is_stale { 1 } else { stored });
    records
}

fn random_text(records: &[RandomRecord], spelling: usize) -> String {
    let line = |&RandomRecord { tick, process, is_end, is_write, value }| {
        let time = match spelling {
            0 => tick.to_string(),
            1 => (1_700_000_000.0 + f64::from(u32::try_from(tick).unwrap()) / 4.0).to_string(),
            _ => format!(r#""2026-01-31T1{0}:00:{tick:02}+0{0}:00""#, process),
        };
        let kind = if is_end { "ok" } else { "invoke" };
        let f = if is_write { "write" } else { "read" };
        let value = if is_write || is_end { value.to_string() } else { "null".to_owned() };
        format!(
            r#"{{"process":{process},"type":"{kind}","f":"{f}","value":{value},"time":{time}}}"#
        )
    };
    records.iter().map(line).collect::<Vec<_>>().join("\n")
}

#[test]
fn joined_logs_never_get_the_wrong_verdict() {
    let mut unknown = [0, 0];
    for seed in 0..cases(4_000) {
        let rng = &mut Rng(seed);
        let (is_stale, spelling) = (rng.percent(50), rng.below(3));
        let truth = if is_stale { "linearizable" } else { "pass" };
        let mut records = random_run(rng, is_stale);
        let sorted = random_text(&records, spelling);
        assert_eq!(judged(&sorted), truth, "{sorted}");
        assert_eq!(one_source(&sorted).time_order, None, "a sorted history is checked once");

        let ranks = [(); 4].map(|()| rng.next());
        records.sort_by_key(|record| ranks[record.process]);
        let joined = random_text(&records, spelling);
        let by_lines = judged(&joined.replace("\"time\"", "\"unread\""));
        let expected = if by_lines == truth { truth } else { "unknown" };
        assert_eq!(judged(&joined), expected, "{joined}");
        unknown[usize::from(is_stale)] += u64::from(by_lines != truth);
    }
    assert!(unknown.iter().all(|count| *count > at_least(100)), "{unknown:?}");
}
