//! Tests the choice and content of plots, using synthetic results.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use seedbed_reports::draw::to_svg;
use seedbed_reports::figure::{Curve, Figure, Role, Scale, Style, to_csv};
use seedbed_reports::{MeasureRow, measure_rows, plot, plots, results, sweep};
use seedbed_scenarios::OutputFolder;
use seedbed_scenarios::sweep::{Description, SweepReport};
use serde_json::{Value, json};
use tempfile::TempDir;

/// A temporary result folder, removed on drop.
pub(super) struct TempResults {
    folder: TempDir,
}

impl TempResults {
    /// Results with these values of `--vary` and these rows.
    pub(super) fn new(vary: Value, rows: &[Value]) -> TempResults {
        TempResults::headed(json!({ "grid": { "set": [], "vary": vary } }), rows)
    }

    /// Results with these fields in the header.
    pub(super) fn headed(mut header: Value, rows: &[Value]) -> TempResults {
        let folder = TempDir::new().unwrap();
        header["format_version"] = json!(1);
        let lines = [header].iter().chain(rows).map(|line| format!("{line}\n")).collect::<String>();
        fs::write(folder.path().join("results.jsonl"), lines).unwrap();
        TempResults { folder }
    }

    fn drawn(&self, wanted: &[&str]) -> (Vec<Figure>, Vec<String>) {
        let wanted: Vec<String> = wanted.iter().map(|name| (*name).to_owned()).collect();
        plots::figures(&results::read(&[self.path()]).unwrap(), &wanted)
    }

    pub(super) fn figures(&self) -> Vec<Figure> {
        self.drawn(&[]).0
    }

    pub(super) fn path(&self) -> PathBuf {
        self.folder.path().join("results.jsonl")
    }
}

/// The header's entry for a scenario `a` of Raft.
pub(super) fn planned(criteria: Value) -> Value {
    let description = Description::default();
    json!({ "name": "a", "description": description, "protocols": ["raft"], "criteria": criteria })
}

/// A passing run that elected a leader after `elected_ms`.
pub(super) fn run(scenario: &str, point: Value, elected_ms: u64) -> Value {
    json!({
        "scenario": scenario, "protocol": "raft", "point": point, "verdict": "pass",
        "property": null, "virtual_time_ns": 10_000_000_000_u64,
        "milestones": { "leader-elected": elected_ms * 1_000_000 },
        "milestones_after_heal": {}, "measures": { "load": elected_ms as f64 / 7.0 },
        "messages": { "by_kind": { "vote": elected_ms } }, "signature": null, "seed": 0,
    })
}

fn violating(mut run: Value, property: &str) -> Value {
    run["verdict"] = json!("fail");
    run["property"] = json!(property);
    run
}

/// Adds a time series with one-second bins.
pub(super) fn timed(mut run: Value) -> Value {
    run["series"] = json!({
        "bin_ns": 1_000_000_000, "sent": { "vote": [3, 4, 5] }, "bytes": [30, 40, 50],
        "operations": { "ok": [1, 2] }, "latency": [[100, 3]],
        "latency_by_bin": { "p50": [100, 100], "p99": [100, 100], "max": [100, 100] },
        "faults": [[2_000_000_000_u64, 3_000_000_000_u64, "crash"]],
        "host_milestones": { "heard": { "n1": 1000, "n2": 2000 } }, "hosts": 2,
    });
    run
}

pub(super) fn named<'a>(figures: &'a [Figure], name: &str) -> &'a Figure {
    let found = figures.iter().find(|figure| figure.name == name);
    let names: Vec<&str> = figures.iter().map(|figure| figure.name.as_str()).collect();
    found.unwrap_or_else(|| panic!("there is no {name} among {names:?}"))
}

#[test]
fn paths_with_one_ending_are_both_drawn() {
    let (crash, pause) = ("faults[0].crash.for", "faults[1].pause.for");
    let mut rows = Vec::new();
    for (index, (one, other)) in [(1, 1), (1, 2), (2, 1), (2, 2)].into_iter().enumerate() {
        for seed in 0..3 {
            let point = json!({ crash: format!("{one}s"), pause: format!("{other}s") });
            rows.push(run("a", point, 100 + 10 * index as u64 + seed));
        }
    }
    let vary = json!([[crash, ["1s", "2s"]], [pause, ["1s", "2s"]]]);
    let figures = TempResults::new(vary, &rows).figures();
    let by_crash = named(&figures, "time-to-leader-elected-by-crash-for");
    named(&figures, "time-to-leader-elected-by-pause-for");
    let names: Vec<&str> = by_crash.curves.iter().map(|curve| curve.name.as_str()).collect();
    assert_eq!(names, ["pause duration 1s", "pause duration 2s"]);
    assert!(by_crash.curves.iter().all(|curve| curve.points.len() == 2), "{by_crash:?}");
    let kinds = named(&figures, "messages-by-kind");
    assert_eq!(kinds.curves[1].name, "crash duration 1s, pause duration 2s");
}

#[test]
fn violations_of_other_scenarios_are_not_drawn() {
    let rows = [
        violating(run("a", json!({}), 100), "safe"),
        run("b", json!({}), 100),
        violating(run("b", json!({}), 110), "live"),
    ];
    let made = TempResults::new(json!([]), &rows);
    let rows_of = |figures: &[Figure]| match &named(figures, "seeds-to-violation").y.scale {
        Scale::Names(names) => names.clone(),
        other => panic!("{other:?}"),
    };
    assert_eq!(rows_of(&made.figures()), ["a: safe", "b: live"]);
    let (figures, _) = made.drawn(&["b"]);
    assert_eq!(rows_of(&figures), ["b: live"]);
    assert_eq!(named(&figures, "seeds-to-violation").source, "2 runs in all.");
}

#[test]
fn pictures_over_time_say_which_groups_they_leave_out() {
    let values: Vec<u64> = (1..=20).collect();
    let rows = values.iter().map(|value| timed(run("a", json!({ "params.k": value }), 100)));
    let rows: Vec<Value> = rows.collect();
    let figures = TempResults::new(json!([["params.k", values]]), &rows).figures();
    for name in ["messages-over-time", "bytes-over-time", "latency-over-time"] {
        let figure = named(&figures, name);
        assert!(figure.curves.len() < 20, "{name}");
        let says = figure.note.contains("of 20 points");
        assert!(says, "{name}: {:?}", figure.note);
    }
}

/// A late host moves only the last step of the curve.
#[test]
fn one_late_host_does_not_hide_the_others() {
    let mut rows = Vec::new();
    for seed in 0..20_u64 {
        let mut row = timed(run("a", json!({}), 100));
        let last = if seed == 0 { 9_000_000_000_u64 } else { 4_000_000 };
        let times = json!({ "n1": 1_000_000 + seed, "n2": 2_000_000, "n3": 3_000_000, "n4": last });
        row["series"]["host_milestones"] = json!({ "heard": times });
        row["series"]["hosts"] = json!(4);
        rows.push(row);
    }
    let figures = TempResults::new(json!([]), &rows).figures();
    let figure = named(&figures, "hosts-reached");
    let points: Vec<(f64, f64)> =
        figure.curves[0].points.iter().map(|point| (point.x, point.y)).collect();
    let shares: Vec<f64> = points.iter().map(|point| point.1).collect();
    assert_eq!(shares, [0.25, 0.5, 0.75, 1.0]);
    for ((time, _), expected) in points.iter().zip([0.0, 1.0, 2.0, 3.0]) {
        assert!((time / points[1].0 - expected).abs() <= 0.01 * expected, "{points:?}");
    }
}

#[test]
fn a_summary_with_series_is_not_told_to_sweep_with_series() {
    let data = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data");
    for file in ["summary.json", "results.jsonl"] {
        let (figures, hints) = plots::figures(&results::read(&[data.join(file)]).unwrap(), &[]);
        assert_eq!(hints, Vec::<String>::new(), "{file}");
        named(&figures, "bytes-over-time");
    }
    let (_, hints) = TempResults::new(json!([]), &[run("a", json!({}), 100)]).drawn(&[]);
    assert!(hints[0].contains("--series"), "{hints:?}");
}

/// A single group has all flows in one plot. Several groups get one plot per flow.
#[test]
fn flows_are_plotted() {
    let moving = |nodes: u64, bytes: u64| {
        let mut row = timed(run("a", json!({ "nodes": nodes }), 100));
        row["series"]["flows"] = json!({ "input": [bytes, bytes], "output": [0, 0, 7] });
        row
    };
    let one = TempResults::new(json!([]), &[moving(3, 50), moving(3, 70)]).figures();
    let figure = named(&one, "flows-over-time");
    let names: Vec<&str> = figure.curves.iter().map(|curve| curve.name.as_str()).collect();
    assert_eq!(names, ["input", "output"]);
    assert_eq!(figure.curves[0].points[0].y, 60.0);
    assert_eq!(figure.curves[1].points[2].y, 7.0);
    let two =
        TempResults::new(json!([["nodes", [3, 5]]]), &[moving(3, 50), moving(5, 80)]).figures();
    let input = named(&two, "flow-over-time-input");
    let rates: Vec<f64> = input.curves.iter().map(|curve| curve.points[1].y).collect();
    assert_eq!(rates, [50.0, 80.0]);
    named(&two, "flow-over-time-output");
}

/// Restarts appear as ticks, and the heal as a vertical line.
#[test]
fn instantaneous_events_are_plotted() {
    let mut rows = Vec::new();
    for seed in 0..4_u64 {
        let mut row = timed(run("a", json!({}), 100));
        let restart = 3_000_000_000 + seed;
        let heal = 7_000_000_000_u64;
        row["series"]["faults"] = json!([
            [2_000_000_000_u64, restart, "crash"],
            [restart, restart, "restart"],
            [heal, heal, "heal"],
        ]);
        rows.push(row);
    }
    let figures = TempResults::new(json!([]), &rows).figures();
    let figure = named(&figures, "messages-over-time");
    let lanes: Vec<&str> = figure.lanes.iter().map(|lane| lane.name.as_str()).collect();
    assert_eq!(lanes, ["crash", "restart"]);
    let tick = figure.lanes[1].spans[0];
    assert_eq!((tick.from, tick.until, tick.share), (3.0, 3.0, 1.0));
    assert_eq!((figure.moments[0].x, figure.moments[0].label.as_str()), (7.0, "heal"));
    let table = to_csv(figure);
    assert!(table.contains("\nmoment,heal,7,"), "{table}");
    assert!(to_svg(figure).contains(">\nheal\n</text>"));
}

/// The p90 is unknown if more than 10% of the runs miss the milestone.
#[test]
fn a_band_with_an_unknown_upper_edge_is_open() {
    let mut rows = Vec::new();
    for nodes in [3, 5] {
        for seed in 0..10 {
            let mut row = run("a", json!({ "nodes": nodes }), 100 + seed);
            if nodes == 5 && seed < 3 {
                row["milestones"] = json!({});
            }
            rows.push(row);
        }
    }
    let figures = TempResults::new(json!([["nodes", [3, 5]]]), &rows).figures();
    let figure = named(&figures, "time-to-leader-elected-by-nodes");
    let bands: Vec<(f64, f64)> =
        figure.curves[0].points.iter().filter_map(|point| point.band).collect();
    assert!(bands[0].1.is_finite() && bands[1].1.is_infinite(), "{bands:?}");
    let table = to_csv(figure);
    assert!(table.lines().nth(2).unwrap().ends_with(','), "{table}");
}

#[test]
fn the_same_level_looks_the_same_in_every_picture() {
    let mut rows = Vec::new();
    for (nodes, loss) in [(3, 0), (3, 1), (5, 0), (5, 1)] {
        rows.push(run("a", json!({ "nodes": nodes, "loss": loss }), 100 + nodes));
    }
    rows.push(run("b", json!({ "nodes": 5 }), 10));
    rows.push(run("b", json!({ "nodes": 3 }), 10));
    let made = TempResults::new(json!([["nodes", [3, 5]], ["loss", [0, 1]]]), &rows);
    let figures = made.figures();
    let style = |figure: &str, curve: &str| {
        let curves = &named(&figures, figure).curves;
        curves.iter().find(|other| other.name == curve).unwrap().style
    };
    for level in ["hosts 3", "hosts 5"] {
        let one = style("a-time-to-leader-elected-by-loss", level);
        assert_eq!(one, style("b-messages-by-kind", level));
        let (alone, _) = made.drawn(&["b"]);
        let curves = &named(&alone, "messages-by-kind").curves;
        assert_eq!(curves.iter().find(|other| other.name == level).unwrap().style, one);
    }
    // A plot's curves get the first styles, even if the sweep varies several parameters.
    for (path, levels) in [("loss", ["hosts 3", "hosts 5"]), ("nodes", ["loss 0", "loss 1"])] {
        let looks =
            levels.map(|level| style(&format!("a-time-to-leader-elected-by-{path}"), level));
        assert_eq!(looks, [Style::of_slot(0), Style::of_slot(1)]);
    }
    let two = style("a-messages-by-kind", "hosts 3, loss 1");
    assert_eq!(two, style("a-time-to-leader-elected", "hosts 3, loss 1"));
}

#[test]
fn sources_count_the_runs_that_are_drawn() {
    let rows: Vec<Value> = [3, 3, 5, 5, 5]
        .into_iter()
        .map(|nodes| timed(run("a", json!({ "nodes": nodes }), 100)))
        .collect();
    let figures = TempResults::new(json!([["nodes", [3, 5]]]), &rows).figures();
    let one = &named(&figures, "messages-over-time-hosts-5").source;
    assert_eq!(one, "Scenario a (raft), hosts 5, 3 runs.");
    let all = &named(&figures, "messages-over-time").source;
    assert_eq!(all, "Scenario a (raft), 5 runs in 2 groups.");
}

#[test]
fn unfinished_results_are_said_to_be_unfinished() {
    let made = TempResults::new(json!([]), &[run("a", json!({}), 100), run("a", json!({}), 110)]);
    let criteria = json!({
        "seeds": 300, "expect": "pass", "sometimes": {}, "measures": [], "planted": false,
        "checked": [], "faults": [],
    });
    let header = json!({
        "format_version": 2, "grid": { "set": [], "vary": [] },
        "seeds": { "range": { "from": "0", "count": "300" } },
        "scenarios": [planned(criteria)],
    });
    let text = fs::read_to_string(made.path()).unwrap();
    let rows: String = text.split_inclusive('\n').skip(1).collect();
    fs::write(made.path(), format!("{header}\n{}", &rows[..rows.len() - 9])).unwrap();
    let (_, hints) = made.drawn(&[]);
    assert!(hints[0].contains("has 1 of 300 runs"), "{hints:?}");
    assert!(hints[0].contains("--resume") && hints[1].contains("was cut"), "{hints:?}");
    fs::rename(made.path(), made.folder.path().join("results.part.jsonl")).unwrap();
    let error = results::read(&[made.folder.path().to_owned()]).unwrap_err();
    assert!(error.to_string().contains("results.part.jsonl"), "{error}");
}

#[test]
fn the_same_results_twice_are_refused() {
    let made = TempResults::new(json!([]), &[run("a", json!({}), 100)]);
    let error = results::read(&[made.folder.path().to_owned(), made.path()]).unwrap_err();
    assert!(error.to_string().contains("name them once"), "{error}");
}

#[test]
fn degenerate_plots_show_a_message() {
    let mut rows = Vec::new();
    for _ in 0..3 {
        let mut row = timed(run("a", json!({}), 100));
        row["milestones_after_heal"] = json!({ "leader-elected": 0 });
        row["virtual_time_ns"] = json!(9_000_000);
        row["series"]["bin_ns"] = json!(3_600_000_000_000_u64);
        row["series"]["sent"] = json!({ "vote": [3] });
        rows.push(row);
    }
    rows[0]["series"]["host_milestones"]["rare"] = json!({ "n1": 77 });
    let elected = ["leader-elected"];
    let convergence = json!({ "first": elected, "after_heal": elected, "measures": [] });
    let header = json!({ "reachable": { "raft": { "convergence": convergence } } });
    let figures = TempResults::headed(header, &rows).figures();
    let at_once = named(&figures, "convergence-after-heal");
    assert!(at_once.is_empty() && at_once.if_empty.contains("immediately"), "{at_once:?}");
    let one_bin = named(&figures, "messages-over-time");
    assert!(one_bin.is_empty() && one_bin.if_empty.contains("one bin of 1h"), "{one_bin:?}");
    let reached = named(&figures, "hosts-reached");
    assert!(reached.full_note().ends_with("for lack of values: rare."), "{reached:?}");
}

#[test]
fn latencies_say_what_is_left_out() {
    let rows: Vec<Value> = (0..3).map(|_| timed(run("a", json!({}), 100))).collect();
    let figures = TempResults::new(json!([]), &rows).figures();
    for name in ["operation-latency", "latency-over-time"] {
        let note = &named(&figures, name).note;
        assert!(note.contains("success"), "{name}: {note}");
    }
    // The mean of per-run percentiles differs from the pooled percentile, so the label says so.
    let names = named(&figures, "latency-over-time").curves.iter().map(|curve| &curve.name);
    assert!(names.clone().any(|name| name == "p99 of a run, averaged"), "{figures:?}");
}

#[test]
fn published_curves_are_drawn_beneath_ours() {
    let mut rows = Vec::new();
    for (nodes, seed) in (0..40).map(|index| (3 + 2 * (index / 20), index % 20)) {
        let mut row = run("a", json!({ "nodes": nodes }), 100 + seed);
        row["measures"] = json!({ "split": u64::from(seed < nodes) });
        rows.push(row);
    }
    let (elected, split) = ("milestones.leader-elected", "split");
    let vary = json!([{ "path": "nodes", "values": [3, 5] }]);
    let plots = json!({
        "measures": [
            { "name": elected, "title": "T" },
            { "name": split, "title": "S", "against": "nodes", "statistic": "mean" },
        ],
        "published": [
            { "measure": elected, "label": "paper", "source": "somewhere", "curves": [
                { "at": { "nodes": 5 }, "x": ["90ms", 130e6], "y": [0, 1] } ] },
            { "measure": split, "label": "formula", "source": "elsewhere", "curves": [
                { "against": "nodes", "x": [3, 4, 5], "y": [0.15, 0.2, 0.25] } ] },
        ],
    });
    let study = json!({ "vary": vary, "plots": plots });
    let grid = json!({ "set": [], "vary": [["nodes", [3, 5]]] });
    let figures = TempResults::headed(json!({ "grid": grid, "study": study }), &rows).figures();
    let points = |curve: &Curve| -> Vec<(f64, f64)> {
        curve.points.iter().map(|point| (point.x, point.y)).collect()
    };
    let times = named(&figures, "time-to-leader-elected");
    let (paper, ours) = (&times.curves[0], &times.curves[3]);
    assert_eq!((paper.role, paper.name.as_str()), (Role::Published, "paper, hosts 5"));
    assert_eq!(points(paper), [(90.0, 0.0), (130.0, 1.0)]);
    assert_eq!((ours.name.as_str(), ours.style), ("hosts 5", paper.style));
    assert!(times.source.contains("broad pale lines"), "{}", times.source);
    let chances = named(&figures, "split-by-nodes");
    assert_eq!(points(&chances.curves[0]), [(3.0, 0.15), (4.0, 0.2), (5.0, 0.25)]);
    assert_eq!(points(&chances.curves[1]), [(3.0, 0.15), (5.0, 0.25)]);
    // A probability of 3/20, with a band of three standard errors that is clamped at 0.
    let (low, high) = chances.curves[1].points[0].band.unwrap();
    assert!(low == 0.0 && (high - 0.15 - 3.0 * 0.0819).abs() < 1e-3, "{low} {high}");
    // The broad line is drawn first, so that the measured curve is on top.
    let svg = to_svg(times);
    let [broad, thin] = ["stroke-width=\"28\"", "stroke-width=\"8\""].map(|width| svg.find(width));
    assert!(broad.unwrap() < thin.unwrap());
}

/// Ten runs that reach the milestones `m0` to `m11`.
fn with_milestones(checked: Value, mut marked: Value) -> Vec<Figure> {
    let row = |seed: u64| {
        let mut row = run("a", json!({}), 100);
        row["milestones"] = (0..12).map(|index| (format!("m{index}"), index + seed)).collect();
        row["milestones_after_heal"] = row["milestones"].clone();
        row
    };
    let sometimes: Value =
        [1, 2, 3, 4, 5, 6, 99].iter().map(|number| (format!("m{number}"), 0.5)).collect();
    let criteria = json!({
        "seeds": 10, "expect": "pass", "sometimes": sometimes, "measures": [], "planted": false,
        "checked": checked, "faults": [],
    });
    let rows: Vec<Value> = (0..10).map(row).collect();
    marked["measures"] = json!([]);
    let header = json!({
        "scenarios": [planned(criteria)], "reachable": { "raft": { "convergence": marked } },
    });
    TempResults::headed(header, &rows).figures()
}

/// The distinct values of `key` among the curves.
fn distinct(figure: &Figure, key: fn(&Curve) -> String) -> Vec<String> {
    figure.curves.iter().map(key).collect::<BTreeSet<String>>().into_iter().collect()
}

#[test]
fn convergence_draws_the_marked_milestones_in_distinct_styles() {
    let marked = [0, 1, 2, 3, 4, 5, 6, 99].map(|number| format!("m{number}"));
    let figures = with_milestones(json!(["m9"]), json!({ "first": marked, "after_heal": ["m0"] }));
    let first = named(&figures, "convergence");
    assert_eq!(distinct(first, |curve| curve.name.clone()).join(" "), "m0 m1 m2 m3 m4 m5 m6");
    assert_eq!(distinct(first, |curve| format!("{:?}", curve.style.colour())).len(), 7);
    assert!(first.note.contains("m99 (10 of 10)"), "{:?}", first.note);
    assert_eq!(
        distinct(named(&figures, "convergence-after-heal"), |curve| curve.name.clone()),
        ["m0"]
    );
    // If the protocol marks none, `checks` decides. `sometimes` names incidents.
    let figures = with_milestones(json!(["m9"]), json!({ "first": [], "after_heal": [] }));
    assert_eq!(distinct(named(&figures, "convergence"), |curve| curve.name.clone()), ["m9"]);
}

#[test]
fn a_flat_line_becomes_a_sentence() {
    let row = |seed: u64| {
        let mut row = timed(run("a", json!({}), if seed == 0 { 140 } else { 70 }));
        row["series"]["bytes"] = json!(vec![30; 10]);
        row
    };
    let made = TempResults::new(json!([]), &(0..20).map(row).collect::<Vec<Value>>());
    let figures = made.figures();
    let page =
        sweep::page(&results::read(&[made.path()]).unwrap(), &[None], &[], sweep::PageLinks::NONE);
    for (name, sentence) in [
        ("bytes-over-time", "bytes per second: 30 throughout."),
        ("messages-by-kind", "messages sent in a run: 70 for vote."),
    ] {
        let figure = named(&figures, name);
        let written = plot(&OutputFolder::typed(made.folder.path()), figure).unwrap();
        assert_eq!(written.sentence.as_deref(), Some(sentence));
        let [table] = &written.files[..] else { panic!("{name} has a picture") };
        assert!(fs::read_to_string(table).unwrap().contains("\ncurve,"), "{name}");
        assert!(page.contains(sentence) && !page.contains(&format!("<title>{}<", figure.title)));
    }
    assert!(page.contains("<title>Messages by kind over virtual time<"));
}

#[test]
fn the_page_of_saved_results_has_verdicts_and_coverage() {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/results.jsonl");
    let report = SweepReport::read(&file).unwrap();
    let results = results::read(&[file]).unwrap();
    let page = sweep::page(&results, &[Some(&report)], &[], sweep::PageLinks::NONE);
    for words in ["2 scenarios: 8 of 8 seeds passed", "nodes=5", "8 of 8 runs</td><td>95 %", "<svg"]
    {
        assert!(page.contains(words), "{words}");
    }
}

#[test]
fn a_row_of_violations_names_only_the_settings_that_differ() {
    let row = |timeout: [&str; 2]| {
        let point = json!({ "params.election_timeout": timeout, "network.loss": "1%" });
        violating(run("wan", point, 100), "clients-finished")
    };
    let made = TempResults::new(json!([]), &[row(["150ms", "300ms"]), row(["1s", "2s"])]);
    let svg = to_svg(named(&made.figures(), "seeds-to-violation"));
    assert!(svg.contains("\nelection timeout 150ms\u{2013}300ms: clients-finished\n"), "{svg}");
}

#[test]
fn unfinished_runs_rank_last_and_unmeasured_runs_are_counted() {
    let mut rows = vec![run("a", json!({}), 100); 9];
    for (position, row) in rows.iter_mut().enumerate().take(5) {
        if position < 3 {
            row["measures"] = json!({ "job_time_ns": 10 + position });
        } else {
            row["unfinished"] = json!(["job_time_ns"]);
        }
    }
    let main = json!({ "name": "job_time_ns", "about": "" });
    let convergence = json!({ "first": [], "after_heal": [], "measures": [main] });
    let header = json!({ "reachable": { "raft": { "convergence": convergence } } });
    let results = results::read(&[TempResults::headed(header, &rows).path()]).unwrap();
    let MeasureRow { median, max, remark, .. } =
        &measure_rows(&results.sources, &results.groups[0])[0];
    assert_eq!([&median.text, &max.text], ["12 ns", "never"]);
    assert_eq!(remark, "only in 5 of 9 runs; 2 of 5 never finished");
}
