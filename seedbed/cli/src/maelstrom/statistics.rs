//! Maelstrom's statistics, over all seeds of a test.

use seedbed_reports::align_columns;
use seedbed_scenarios::run::RunRecord;
use seedbed_scenarios::util::text::format_measure;
use seedbed_sim::control::{CLIENT_REPLY, CLIENT_REQUEST};

/// The rows that are measures of a run, each with its title.
const MEASURES: [(&str, &str); 8] = [
    ("server messages per operation", "server_messages_per_request"),
    ("latency, median", "service_time_p50_ns"),
    ("latency, 99 %", "service_time_p99_ns"),
    ("stale values", "stale_values"),
    ("stable latency, median", "stable_p50_ns"),
    ("stable latency, 95 %", "stable_p95_ns"),
    ("stable latency, 99 %", "stable_p99_ns"),
    ("stable latency, maximum", "stable_max_ns"),
];

fn operations(record: &RunRecord) -> f64 {
    (record.operations.ok + record.operations.fail + record.operations.info) as f64
}

fn client_messages(record: &RunRecord) -> f64 {
    let counts = [CLIENT_REQUEST, CLIENT_REPLY].map(|kind| record.messages.by_kind.get(kind));
    counts.into_iter().flatten().sum::<u64>() as f64
}

/// A table with the median and the range of each statistic.
pub(super) fn describe(records: &[&RunRecord]) -> String {
    let mut rows = vec![["statistics", "median", "least", "most"].map(String::from).to_vec()];
    let mut add = |title: &str, unit_of: &str, value: &dyn Fn(&RunRecord) -> Option<f64>| {
        let mut values: Vec<f64> = records.iter().filter_map(|record| value(record)).collect();
        values.retain(|value| value.is_finite());
        values.sort_by(f64::total_cmp);
        if let (Some(least), Some(most)) = (values.first(), values.last()) {
            let shown = [values[values.len() / 2], *least, *most];
            let shown = shown.map(|value| format_measure(unit_of, value));
            rows.push([&[format!("  {title}")], &shown[..]].concat());
        }
    };
    add("operations", "", &|record| Some(operations(record)));
    add("share that succeeded", "", &|record| {
        Some(record.operations.ok as f64 / operations(record))
    });
    add("client messages", "", &|record| Some(client_messages(record)));
    add("server messages", "", &|record| {
        Some(record.messages.sent as f64 - client_messages(record))
    });
    add("all messages per operation", "", &|record| {
        Some(record.messages.sent as f64 / operations(record))
    });
    for (title, name) in MEASURES {
        add(title, name, &|record| record.measures.get(name).copied());
    }
    align_columns(&rows).into_iter().map(|line| format!("  {line}\n")).collect()
}
