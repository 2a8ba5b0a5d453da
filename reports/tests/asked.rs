//! Tests that the picture and the page show what was asked.

use std::collections::BTreeSet;
use std::fs;

use seedbed_reports::draw::to_svg;
use seedbed_reports::figure::{Figure, Scale};
use seedbed_reports::{plot_panels_as_svg, plots, results, sweep};
use seedbed_scenarios::OutputFolder;
use serde_json::{Value, json};

use crate::pictures::{TempResults, named, planned, run, timed};

/// The header of a sweep that varies `path`, and names these measures. Of the main measures, `flat`
/// comes first.
fn header(path: &str, values: &[Value], measures: &[&str]) -> Value {
    let own = Vec::from_iter(measures.iter().map(|name| json!({ "name": name })));
    let criteria = json!({
        "seeds": 1, "expect": "pass", "sometimes": {}, "measures": own, "planted": false,
        "checked": [], "faults": [],
    });
    let main = ["flat", "a", "b", "messages"].map(|name| json!({ "name": name, "about": "it" }));
    let of_hosts = [["heard", "the host has heard"]];
    let marked = json!({ "first": [], "after_heal": [], "measures": main, "of_hosts": of_hosts });
    json!({
        "grid": { "set": [], "vary": [[path, values]] },
        "study": { "vary": [{ "path": path, "values": values }], "plots": {} },
        "scenarios": [planned(criteria)], "reachable": { "raft": { "convergence": marked } },
    })
}

/// One run for each value. All measures but `flat` grow from one to the next.
fn question(path: &str, values: &[Value], measures: &[&str]) -> TempResults {
    let row = |(rank, value): (u64, &Value)| {
        let mut row = run("a", json!({ path: value }), 100);
        row["measures"] = json!({ "flat": 0, "a": rank, "b": rank, "c": rank, "messages": rank });
        row
    };
    let rows = Vec::from_iter((1..).zip(values).map(row));
    TempResults::headed(header(path, values, measures), &rows)
}

fn by_hosts(measures: &[&str]) -> TempResults {
    question("nodes", &[json!(3), json!(5)], measures)
}

fn panels(made: &TempResults) -> Vec<Figure> {
    plots::pictures(&results::read(&[made.path()]).unwrap(), &[]).remove(0).1
}

fn page(made: &TempResults) -> String {
    sweep::page(&results::read(&[made.path()]).unwrap(), &[None], &[], sweep::PageLinks::NONE)
}

/// The titles of the plots in a part of a page.
fn titles(page: &str) -> Vec<&str> {
    let figures = page.split("<figure class=\"card\"><h2>").skip(1);
    figures.filter_map(|rest| rest.split("</h2>").next()).collect()
}

fn opening_titles(page: &str) -> Vec<&str> {
    titles(page.split_once("<b>Details</b>").unwrap().0)
}

#[test]
fn each_named_measure_is_shown_even_if_it_is_constant_or_has_no_value() {
    let made = by_hosts(&["c", "flat", "absent", "b", "a"]);
    let expected = ["C", "Flat", "Absent", "B", "A"].map(|name| format!("{name}, by hosts"));
    let panels = panels(&made);
    assert_eq!(Vec::from_iter(panels.iter().map(|panel| panel.title.clone())), expected);
    let folder = tempfile::tempdir().unwrap();
    let written = plot_panels_as_svg(&OutputFolder::typed(folder.path()), "plot", &panels).unwrap();
    let svg = fs::read_to_string(&written.files[0]).unwrap();
    assert!(expected.iter().all(|title| svg.contains(title)), "{svg}");
    assert_eq!(opening_titles(&page(&made)), expected);
}

#[test]
fn a_constant_measure_fills_no_spare_place() {
    let names = |measures: &[&str]| {
        Vec::from_iter(panels(&by_hosts(measures)).into_iter().map(|panel| panel.name))
    };
    assert_eq!(names(&["c"]), ["c-by-nodes"]);
    assert_eq!(names(&[]), ["a-by-nodes", "messages-by-nodes"]);
    let page = page(&by_hosts(&[]));
    assert_eq!(opening_titles(&page), ["A, by hosts", "Messages, by hosts", "B, by hosts"]);
}

#[test]
fn lists_of_hosts_are_counted_if_that_tells_them_apart() {
    let axis =
        |values: &[Value]| panels(&question("faults[0].delay.to", values, &["a"]))[0].x.clone();
    let counted = axis(&[json!([]), json!(["n2"]), json!(["leader+1", "leader+2", "leader+3"])]);
    assert_eq!(counted.scale, Scale::Marked(vec![0.0, 1.0, 3.0]));
    assert!(counted.label.ends_with("number of hosts"), "{counted:?}");
    assert!(axis(&[json!(["n1", "n2"]), json!(["n3", "n4"])]).has_names());
    assert!(axis(&[json!(["random:50%"]), json!(["n3", "n4"])]).has_names());
}

#[test]
fn an_axis_labels_each_value_that_was_tried() {
    let values = [1, 2, 4, 8, 9, 16, 32].map(Value::from);
    let svg = to_svg(&panels(&question("reduces", &values, &["flat"]))[0]);
    let has_label = |label: &str| svg.contains(&format!(">\n{label}\n</text>"));
    assert!(values.iter().all(|value| has_label(&value.to_string())) && !has_label("50"), "{svg}");
}

#[test]
fn a_rumor_shows_its_first_doublings() {
    // The number of hosts that have heard doubles each second.
    let heard = |host: u64| {
        let seconds = host.next_power_of_two().ilog2();
        (format!("n{host}"), u64::from(seconds) * 1_000_000_000)
    };
    let mut row = timed(run("a", json!({ "nodes": 128 }), 100));
    row["series"]["host_milestones"]["heard"] = (1..=128).map(heard).collect();
    row["series"]["hosts"] = json!(128);
    let made = TempResults::headed(header("nodes", &[json!(128)], &[]), &[row]);
    let figures = made.figures();
    let heights =
        |name| Vec::from_iter(named(&figures, name).curves[0].points.iter().map(|point| point.y));
    let doublings = [1.0, 2.0, 4.0, 8.0, 16.0, 32.0, 64.0, 128.0];
    assert_eq!(heights("hosts-reached"), doublings.map(|hosts| hosts / 128.0));
    assert_eq!(heights("hosts-reached-doublings"), doublings);
    assert!(opening_titles(&page(&made)).contains(&"Doublings of the hosts reached"));
}

#[test]
fn the_kinds_have_their_counts_and_their_total_without_clients() {
    let mut row = run("a", json!({ "nodes": 3 }), 100);
    row["measures"] = json!({ "messages": 70 });
    row["messages"] = json!({
        "by_kind": { "append": 90, "vote": 10, "client-request": 8, "client-reply": 7 },
        "idle_by_kind": { "append": 30 },
    });
    let figures = TempResults::headed(header("nodes", &[json!(3)], &[]), &[row]).figures();
    let rows = |name| {
        let figure = named(&figures, name);
        let rows = figure.y.names().iter().zip(&figure.guides);
        Vec::from_iter(rows.map(|(kind, guide)| format!("{kind} {}", guide.label)))
    };
    assert_eq!(rows("messages-by-kind"), ["append 60", "vote 10", "messages, in all 70"]);
    assert_eq!(rows("client-messages"), ["client-request 8", "client-reply 7"]);
}

#[test]
fn no_two_plots_of_a_page_share_a_title() {
    let row = |(scenario, nodes): (&str, u64)| {
        timed(run(scenario, json!({ "nodes": nodes }), 100 * nodes))
    };
    let rows = [("a", 3), ("a", 5), ("b", 3), ("b", 5)].map(row);
    let two_scenarios = TempResults::new(json!([["nodes", [3, 5]]]), &rows);
    let mut study = header("nodes", &[json!(3), json!(5)], &[]);
    study["study"]["plots"]["measures"] = json!([
        { "name": "load", "title": "Load" },
        { "name": "load", "title": "Load", "against": "nodes" },
    ]);
    for made in [two_scenarios, TempResults::headed(study, &rows[..2])] {
        let page = page(&made);
        let titles = titles(&page);
        assert!(titles.len() > 2, "{titles:?}");
        assert_eq!(BTreeSet::from_iter(&titles).len(), titles.len(), "{titles:?}");
    }
}
