//! Tests that a plot hides nothing: its axes suit its values, and it names what it leaves out.

use seedbed_reports::draw::to_svg;
use seedbed_reports::figure::{Figure, Scale};
use seedbed_reports::{results, sweep};
use serde_json::{Value, json};

use crate::pictures::{TempResults, named, planned, run, timed};

/// One run for each number of hosts, whose measure `load` follows from that number.
fn by_hosts(load: fn(f64) -> Option<f64>) -> Vec<Figure> {
    let sizes = [8, 16, 32, 64, 128];
    let row = |nodes: u32| {
        let mut row = run("a", json!({ "nodes": nodes }), 100);
        row["measures"] = load(nodes.into()).map_or(json!({}), |load| json!({ "load": load }));
        row
    };
    TempResults::new(json!([["nodes", sizes]]), &sizes.map(row)).figures()
}

#[test]
fn both_logarithmic_and_proportional_growth_are_straight_lines() {
    let slow = to_svg(named(&by_hosts(|hosts| Some(hosts.log2())), "load-by-nodes"));
    assert!(slow.contains("hosts, log scale") && !slow.contains("load, log scale"));
    let proportional = to_svg(named(&by_hosts(Some), "load-by-nodes"));
    assert!(proportional.contains("hosts, log scale") && proportional.contains("load, log scale"));
}

#[test]
fn one_high_value_does_not_squeeze_the_others() {
    let rows =
        [100, 110, 120, 3000].map(|time| run("a", json!({ "k": time.to_string() + "x" }), time));
    let scale = |rows: &[Value]| {
        named(&TempResults::new(json!([]), rows).figures(), "load").x.scale.clone()
    };
    assert_eq!([scale(&rows), scale(&rows[..3])], [Scale::Logarithmic, Scale::Auto]);

    let rows = [(1, 100), (2, 110), (3, 3000)].map(|(k, time)| run("a", json!({ "k": k }), time));
    let figures = TempResults::new(json!([]), &rows).figures();
    assert_eq!(named(&figures, "load-by-k").y.scale, Scale::Logarithmic);
}

#[test]
fn a_series_without_values_is_named() {
    let figures = by_hosts(|hosts| (hosts > 8.0).then_some(hosts));
    assert!(to_svg(named(&figures, "load")).contains("lack of values: hosts 8."));
}

#[test]
fn a_line_with_a_missing_point_is_not_called_flat() {
    let is_flat = |load| named(&by_hosts(load), "load-by-nodes").without_flat_line().is_empty();
    assert!(is_flat(|_| Some(1.0)));
    assert!(!is_flat(|hosts| (hosts > 8.0).then_some(1.0)));
}

#[test]
fn a_note_stands_above_the_data() {
    let svg = to_svg(named(&by_hosts(|hosts| (hosts > 8.0).then_some(hosts)), "load-by-nodes"));
    let height_of = |text: &str| {
        let (before, _) = svg.split_once(&format!(">\n{text}\n</text>")).expect(text);
        let (_, rest) = before.rsplit_once(" y=\"").unwrap();
        rest.split('"').next().unwrap().parse::<i32>().unwrap()
    };
    // 200 is the highest tick of the y axis.
    assert!(height_of("no value") < height_of("200"));
}

/// A comparison of a protocol that marks the milestones `of_hosts`. The scenario names `load`.
fn comparison(of_hosts: Value) -> TempResults {
    let row = |(nodes, start_ms): (u64, u64)| {
        let mut row = timed(run("a", json!({ "nodes": nodes }), 100 + nodes));
        let start = start_ms * 1_000_000;
        row["series"]["host_milestones"]["heard"] = json!({ "n1": start, "n2": start + 5_000_000 });
        row["measures"]["other"] = json!(nodes);
        row
    };
    let criteria = json!({
        "seeds": 2, "expect": "pass", "sometimes": {}, "measures": [{ "name": "load" }],
        "planted": false, "checked": [], "faults": [],
    });
    let marked = json!({ "first": [], "after_heal": [], "measures": [], "of_hosts": of_hosts });
    let header = json!({
        "scenarios": [planned(criteria)], "reachable": { "raft": { "convergence": marked } },
    });
    TempResults::headed(header, &[(3, 10), (3, 900), (5, 10), (5, 900)].map(row))
}

#[test]
fn a_page_opens_with_the_hosts_reached_if_the_protocol_marks_them() {
    let opens_with_curve = |made: &TempResults| {
        let results = results::read(&[made.path()]).unwrap();
        let page = sweep::page(&results, &[None], &[], sweep::PageLinks::NONE);
        page.split_once("<b>Details</b>").unwrap().0.contains("share of hosts")
    };
    let marked = comparison(json!([["heard", "the host has heard"]]));
    assert!(opens_with_curve(&marked) && !opens_with_curve(&comparison(json!([]))));

    // The runs begin to spread at different times, but each takes 5 ms.
    for curve in &named(&marked.figures(), "hosts-reached").curves {
        let last = curve.points.last().unwrap();
        assert!((last.x - 5.0).abs() < 0.05 && last.y == 1.0, "{curve:?}");
    }
}

#[test]
fn only_the_measures_that_were_asked_for_are_drawn() {
    let names =
        Vec::from_iter(comparison(json!([])).figures().into_iter().map(|figure| figure.name));
    let count = |word: &str| names.iter().filter(|name| name.contains(word)).count();
    assert_eq!([count("load"), count("other"), count("leader-elected")], [2, 0, 0], "{names:?}");
}
