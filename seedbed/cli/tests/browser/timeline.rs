//! The timeline, and the first screen of a run.

use serde_json::json;

use crate::browser::chromium::Browser;
use crate::browser::failure::{assert_shows, fail, open, two_leaders};
use crate::browser::{scratch, seedbed};

fn page_of(test: &str, arguments: &[&str]) -> Browser {
    let folder = scratch(test);
    seedbed(&folder, &[&["report", "--html", "run.html"], arguments].concat());
    let mut browser = Browser::start(&folder);
    browser.resize(1366);
    open(&mut browser, &folder.join("run.html"), "");
    browser
}

/// Clicks the label of a mark or of the axis.
fn click_label(browser: &mut Browser, label: &str) {
    browser.eval(&format!(
        "for (const text of $$('#timeline text'))
           text.toggleAttribute('data-chosen', text.textContent === {label:?})"
    ));
    browser.click("[data-chosen]");
    browser.settle();
}

#[test]
#[ignore = "needs chromium"]
fn a_click_moves_the_cluster_and_its_state() {
    let browser = &mut page_of("timeline", &["raft/quickstart"]);
    let opening = browser.text("#picture");
    assert!(opening.contains("c1-"), "the page opens on logs with entries: {opening}");
    assert!(browser.texts("[data-phase=down]").is_empty());
    click_label(browser, "no power");
    assert_eq!(browser.texts("[data-phase=down]").len(), 1);
    assert_shows(browser, "#active", "ends at 3.500s");
    assert_ne!(browser.text("#picture"), opening);

    // A point leads to the end of its operation.
    click_first_dot(browser);
    assert_shows(browser, "#sentence", "returns index");
    assert_shows(browser, "#hovered", ", after ");

    let ticks = browser.text(".axes .centred");
    browser.drag("#time-axis", 100.0);
    assert_ne!(browser.text(".axes .centred"), ticks);
    browser.click("#timeline button");
    assert_eq!(browser.text(".axes .centred"), ticks);
    browser.assert_no_overlaps(&[400, 1366]);
    click_label(browser, "6s");
    browser.save_picture("timeline.png", 1280, 880);
}

fn click_first_dot(browser: &mut Browser) {
    let place = "$('path.ok').getPointAtLength(0).matrixTransform($('path.ok').getScreenCTM())";
    let [x, y] = ["x", "y"].map(|axis| browser.eval(&format!("{place}.{axis}")));
    for phase in ["mouseMoved", "mousePressed", "mouseReleased"] {
        let event = json!({ "type": phase, "x": x, "y": y, "button": "left", "clickCount": 1 });
        browser.call("Input.dispatchMouseEvent", event);
    }
    browser.settle();
}

#[test]
#[ignore = "needs chromium"]
fn a_long_run_shows_sampled_states() {
    let browser = &mut page_of("timeline-long", &["raft/quickstart", "--set", "end.heal_at=150s"]);
    click_label(browser, "140s");
    assert_shows(browser, "#picture h2", "last sampled at 13");
    assert_eq!(browser.texts("[data-phase=leading]").len(), 1);
}

#[test]
#[ignore = "needs chromium"]
fn a_failure_opens_on_its_cause_and_clips_no_card() {
    let folder = scratch("cause");
    let browser = &mut Browser::start(&folder);
    open(browser, &fail(&folder, "mapreduce/bugs/late-report-wins", "0", &[]), "");
    assert_shows(browser, ".steps", "cannot be fetched from n2");
    assert_shows(browser, "#timeline", "unfinished attempt");
    browser.assert_no_overlaps(&[400, 1366]);

    // The check itself notices a crushed card.
    browser.eval("$('.evidence').style = 'flex: none; height: 30px; overflow: auto'");
    assert_eq!(browser.layout_defects(), json!(["clipped: card evidence"]));

    open(browser, &two_leaders(&folder), "");
    assert!(browser.texts("#picture .shape-row").is_empty(), "empty logs take no room");
    browser.save_picture("failure.png", 1366, 860);
}
