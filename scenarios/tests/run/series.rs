//! Series. The tests recompute each value from the trace or from shorter runs.

use seedbed_scenarios::run::{
    RunOptions, RunOutput, Series, SeriesOptions, TraceKind, TraceLevel, TraceLine,
};
use seedbed_sim::VecMap;
use serde_json::{Value, json};

use super::plan;
use super::stores::run_with;

/// A workload with timed faults, an open-ended crash and an instantaneous repair.
fn storm() -> Value {
    json!({ "workloads": [{ "adds": { "clients": 2 } }],
        "network": { "latency": { "uniform": ["1ms", "10ms"] }, "loss": "5%" },
        "faults": [
            { "partition": { "at": "300ms", "groups": [["n1"], ["rest"]], "for": "250ms" } },
            { "pause": { "at": "700ms", "select": "n2", "for": "100ms" } },
            { "crash": { "at": "900ms", "select": ["n2", "n3"] } },
            { "restart": { "at": "1200ms", "select": "n2" } },
            { "clog": { "at": "1500ms", "select": "n1", "for": "5s" } } ] })
}

fn with_series(over: Value, seed: u64, bin_ns: Option<u64>, trace: TraceLevel) -> RunOutput {
    let series = Some(SeriesOptions { bin_ns });
    plan(over).run(seed, &RunOptions { series, trace, ..RunOptions::default() })
}

fn series_of(output: &RunOutput) -> &Series {
    output.record.series.as_ref().expect("series are enabled")
}

/// Counts lines by kind and bin. Rows have no trailing empty bins.
fn binned<'a>(lines: impl Iterator<Item = &'a TraceLine>, bin_ns: u64) -> VecMap<String, Vec<u64>> {
    let mut rows: VecMap<String, Vec<u64>> = VecMap::new();
    for line in lines {
        let row = rows.entry(line.kind.clone().expect("a kind")).or_default();
        let bin = (line.time_ns / bin_ns) as usize;
        row.resize(row.len().max(bin + 1), 0);
        row[bin] += 1;
    }
    rows
}

#[test]
fn message_counts_match_the_trace() {
    for (seed, bin_ns) in [(1, None), (2, Some(7_000_000)), (3, Some(1_000_000_000))] {
        let output = with_series(storm(), seed, bin_ns, TraceLevel::Full);
        let series = series_of(&output);
        // The run heals at 2 s and ends at 4 s. Its idle tail would need wider bins.
        assert_eq!(series.bin_ns, bin_ns.unwrap_or(20_000_000));
        let until_ns = series.until_ns.expect("the run has an idle tail");
        let sent = super::lines(&output).iter().filter(|line| line.what == TraceKind::Sent);
        let sent = sent.filter(|line| line.time_ns < until_ns);
        assert_eq!(series.sent, binned(sent, series.bin_ns));
        assert!(series.sent.len() >= 4, "{:?}", series.sent);
    }
}

/// If a run stops at the end of a bin, its byte count must equal the sum of the bins so far.
#[test]
fn byte_counts_match_shorter_runs() {
    let whole = with_series(storm(), 4, Some(250_000_000), TraceLevel::Off);
    let bytes = &series_of(&whole).bytes;
    for bins in [1, 3, 8, bytes.len()] {
        let until_ns = Some(bins as u64 * 250_000_000 - 1);
        let early = plan(storm()).run(4, &RunOptions { until_ns, ..RunOptions::default() });
        assert_eq!(bytes[..bins].iter().sum::<u64>(), early.record.messages.bytes, "{bins}");
    }
}

/// A sort reads all bytes once, moves them once, and writes them once.
#[test]
fn flows_add_up_to_the_input_size() {
    let options =
        RunOptions { series: Some(SeriesOptions { bin_ns: None }), ..RunOptions::default() };
    let sort = json!({ "protocol": "mapreduce", "nodes": { "coordinator": 1, "worker": 3 },
        "params": { "backup_after": null },
        "inputs": [{ "blank": { "files": 5, "size": "2MB" } }],
        "workloads": [{ "job": { "run": "sort", "reduces": 4 } }],
        "end": { "heal_at": "10s", "settle": "70s" } });
    let record = run_with(sort, &options);
    let series = record.series.as_ref().expect("series are enabled");
    let sums = series.flows.iter().map(|(name, row)| (name.as_str(), row.iter().sum()));
    let wanted = [("input", 10_000_000), ("output", 10_000_000), ("shuffle", 10_000_000_u64)];
    assert_eq!(sums.collect::<Vec<_>>(), wanted, "{:?}", record.message);
}

#[test]
fn operations_and_latencies_match_the_trace() {
    let output = with_series(storm(), 5, Some(50_000_000), TraceLevel::Full);
    let series = series_of(&output);
    let ended = super::lines(&output).iter().filter(|line| line.what == TraceKind::Ended);
    let ended = ended.filter(|line| series.until_ns.is_none_or(|until| line.time_ns < until));
    assert_eq!(series.operations, binned(ended, series.bin_ns));
    // The workload is a closed loop, so each operation starts at its intended time.
    let mut begun = VecMap::new();
    let (mut first_success, mut after_start_up) = (None, Vec::new());
    let mut by_bin: VecMap<usize, Vec<u64>> = VecMap::new();
    for line in super::lines(&output) {
        let Some(op) = line.operation else { continue };
        // Latencies exclude the final operation.
        if line.what == TraceKind::Invoke && line.text != "7777" {
            begun.insert(op, line.time_ns);
        } else if line.what == TraceKind::Ended && line.kind.as_deref() == Some("ok") {
            let Some(start) = begun.remove(&op) else { continue };
            let bin = (line.time_ns / series.bin_ns) as usize;
            by_bin.entry(bin).or_default().push(line.time_ns - start);
            if start >= *first_success.get_or_insert(line.time_ns) {
                after_start_up.push(line.time_ns - start);
            }
        }
    }
    assert!(by_bin.len() > 5);
    assert_eq!(series.latency, after_start_up.into_iter().collect());
    for (bin, latencies) in &mut by_bin {
        latencies.sort_unstable();
        let middle = latencies[latencies.len().div_ceil(2) - 1];
        assert_eq!(series.latency_by_bin.p50[*bin], middle);
        assert_eq!(series.latency_by_bin.max[*bin], latencies[latencies.len() - 1]);
    }
    let empty = (0..series.latency_by_bin.max.len()).filter(|bin| !by_bin.contains_key(bin));
    for bin in empty {
        assert_eq!(series.latency_by_bin.max[bin], 0);
    }
}

#[test]
fn fault_spans_end_at_expiry_or_heal() {
    let output = with_series(storm(), 6, None, TraceLevel::Off);
    let faults = series_of(&output).faults.iter();
    let spans: Vec<(u64, u64, &str)> = faults
        .map(|(from, until, kind)| (from / 1_000_000, until / 1_000_000, kind.as_str()))
        .collect();
    assert_eq!(
        spans,
        [
            (300, 550, "partition"),
            (700, 800, "pause"),
            // n3 stays down until the run heals.
            (900, 2000, "crash"),
            (1200, 1200, "restart"),
            (1500, 2000, "clog"),
            (2000, 2000, "heal"),
        ]
    );
    let crash = json!({ "at": "400ms", "select": "n2" });
    let early = json!({ "params": { "calm": 100 }, "faults": [{ "crash": crash }] });
    let stopped = with_series(early, 6, None, TraceLevel::Off);
    let end = stopped.record.virtual_time_ns;
    assert!(end < 2_000_000_000);
    assert_eq!(series_of(&stopped).faults, [(400_000_000, end, "crash".to_owned())]);
}

#[test]
fn host_milestone_times_match_the_trace() {
    let output = with_series(storm(), 7, None, TraceLevel::Full);
    let mut heard: VecMap<String, u64> = VecMap::new();
    let mut tenth: VecMap<String, u64> = VecMap::new();
    for line in super::lines(&output) {
        let host = line.host.map(|host| host.to_string()).unwrap_or_default();
        if line.what == TraceKind::Handled && line.kind.as_deref() == Some("tick") {
            let count = heard.entry(host.clone()).or_default();
            *count += 1;
            if *count == 10 {
                tenth.entry(host).or_insert(line.time_ns);
            }
        } else if line.what == TraceKind::Boot {
            heard.insert(host, 0);
        }
    }
    let series = series_of(&output);
    assert_eq!(series.host_milestones, VecMap::from([("heard-ten".to_owned(), tenth)]));
    assert_eq!((series.host_milestones["heard-ten"].len(), series.hosts), (3, 3));
    assert!(!output.record.milestones.contains_key("heard-ten"), "the milestone is per host");
}

#[test]
fn recording_series_does_not_change_the_run() {
    for seed in 0..5 {
        let plain = plan(storm()).run(seed, &RunOptions::default()).record;
        assert_eq!(plain.series, None);
        for bin_ns in [None, Some(1_000_000), Some(3_333_333)] {
            let mut recorded = with_series(storm(), seed, bin_ns, TraceLevel::Off).record;
            assert!(recorded.series.take().is_some());
            assert_eq!(recorded, plain);
        }
    }
}

/// A script's duration is not known in advance, so bins start narrow and grow.
#[test]
fn bins_grow_when_the_duration_is_unknown() {
    let of = |wait: &str| {
        let script = json!({ "end": null, "script": [{ "wait": wait }] });
        with_series(script, 1, None, TraceLevel::Full)
    };
    for (wait, bin_ms) in [("150ms", 1), ("350ms", 2), ("1s", 10), ("3s", 20), ("5s", 100)] {
        let output = of(wait);
        let series = series_of(&output);
        assert_eq!(series.bin_ns, bin_ms * 1_000_000, "{wait}");
        assert!(series.bytes.len() <= 200);
        let sent = super::lines(&output).iter().filter(|line| line.what == TraceKind::Sent);
        assert_eq!(series.sent, binned(sent, series.bin_ns), "{wait}");
    }
}
