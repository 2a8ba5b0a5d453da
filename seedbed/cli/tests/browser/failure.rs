//! The pages and pictures of real failures.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::json;

use crate::browser::chromium::Browser;
use crate::browser::{ROOT, scratch, seedbed};

/// Runs a scenario of the library, and returns the page that `run` wrote.
pub fn fail(folder: &Path, name: &str, seed: &str, options: &[&str]) -> PathBuf {
    let scenario = format!("{ROOT}/scenarios/library/{name}.json");
    seedbed(folder, &[&["run", &scenario, "--seed", seed], options].concat());
    folder.join(format!("failures/{}-{seed}.html", name.replace('/', "-")))
}

pub fn two_leaders(folder: &Path) -> PathBuf {
    fail(folder, "raft/bugs/stale-vote-counted", "409", &[])
}

/// Runs a command on the failure file of a page.
fn process(folder: &Path, command: &str, page: &Path, options: &[&str]) {
    let file = page.strip_prefix(folder).unwrap().with_extension("json");
    seedbed(folder, &[&[command, file.to_str().unwrap()], options].concat());
}

pub fn open(browser: &mut Browser, page: &Path, fragment: &str) {
    browser.open(page, fragment);
    browser.wait_for("$('#timeline')");
    browser.settle();
}

/// Switches to the space-time diagram, and unfolds its tools and the commands.
pub fn unfold(browser: &mut Browser) {
    browser.wait_for("$('#timeline')");
    browser.click("#commands summary");
    browser.click("#show-diagram");
    browser.click("#show-tools");
    browser.settle();
}

#[track_caller]
pub fn assert_shows(browser: &mut Browser, selector: &str, part: &str) {
    let text = browser.text(selector);
    assert!(text.contains(part), "{selector} lacks {part:?}: {text}");
}

#[test]
fn report_remakes_the_page_and_the_picture_of_the_guide() {
    let folder = scratch("bytes");
    let page = two_leaders(&folder);
    let file = page.with_extension("json");
    seedbed(
        &folder,
        &["report", file.to_str().unwrap(), "--html", "again.html", "--svg", "again.svg"],
    );
    assert!(fs::read(page).unwrap() == fs::read(folder.join("again.html")).unwrap());
    let picture = fs::read_to_string(folder.join("again.svg")).unwrap();
    let golden = Path::new(ROOT).join("docs/pictures/two-leaders.svg");
    snapbox::assert_data_eq!(picture, snapbox::Data::read_from(&golden, None).raw());
}

#[test]
#[ignore = "needs chromium"]
fn the_page_of_a_sweep_leads_to_its_failures() {
    let folder = scratch("sweep");
    let mut browser = Browser::start(&folder);
    let scenario = format!("{ROOT}/scenarios/library/raft/storm.json");
    let bug = "params.bug=commit-regresses";
    seedbed(
        &folder,
        &["sweep", &scenario, "--set", bug, "--seeds", "4", "--series", "--out", "a b"],
    );
    browser.open(&folder.join("a b/index.html"), "");
    browser.assert_no_overlaps(&[400, 2000, 1280]);
    browser.assert_no_requests();
    browser.click("a[href^=failures][href$=html]");
    unfold(&mut browser);
    assert_shows(&mut browser, ".command", "/a b/failures/'raft-storm-");
}

#[test]
#[ignore = "needs chromium"]
fn keys_and_clicks_explore_the_run() {
    let folder = scratch("explore");
    let mut browser = Browser::start(&folder);
    let page = two_leaders(&folder);
    for check in [select_events, move_the_view, search_and_filter] {
        open(&mut browser, &page, "");
        unfold(&mut browser);
        check(&mut browser);
    }

    browser.click(".steps li button");
    let shown = browser.text("#inspector");
    let number = shown.split_whitespace().nth(1).unwrap();
    browser.wait_for(&format!("location.hash.includes('event={number}&')"));
    let link = browser.eval("location.hash");
    open(&mut browser, &page, link.as_str().unwrap());
    unfold(&mut browser);
    assert_eq!(browser.text("#inspector"), shown);
    open(&mut browser, &page, "#event=20");
    unfold(&mut browser);
    assert_shows(&mut browser, "#event", "Event 20 ");
    assert_eq!(browser.texts(".selected").len(), 1, "the view follows the event");
    browser.assert_no_requests();
}

fn select_events(browser: &mut Browser) {
    let violation = browser.text("#event");
    assert_shows(browser, "#event", "leads term 3");
    assert_shows(browser, "#state", "voted_for n4");
    assert!(!browser.text("#state").contains("role.candidate"), "removed fields are gone");
    browser.press("ArrowLeft");
    assert_ne!(browser.text("#event"), violation);
    browser.press("ArrowRight");
    assert_eq!(browser.text("#event"), violation);
    browser.click(".steps .cause");
    browser.press("ArrowUp");
    browser.press("ArrowDown");
    assert_shows(browser, "#event", "late vote-reply");
    assert_shows(browser, "#changes", "[n3] → [n2 n3]");
    browser.press("c");
    assert_shows(browser, "#state", "State of n2");
    browser.click("#diagram .violation");
    assert_eq!(browser.text("#event"), violation);
    browser.click("#event button");
    assert_shows(browser, "#state", "State of n2");
    browser.click(".steps li button");
    browser.press("Tab");
    browser.press("Enter");
    assert_eq!(browser.text("[aria-current=true] b"), "2");
}

fn move_the_view(browser: &mut Browser) {
    const TICKS: &str = "#diagram .note";
    let home = browser.text(TICKS);
    for key in ["+", "-", ",", ".", "9", "t"] {
        browser.press(key);
        assert_ne!(browser.text(TICKS), home, "{key}");
        browser.press("0");
        assert_eq!(browser.text(TICKS), home);
    }
    browser.drag("#stage", 150.0);
    assert_ne!(browser.text(TICKS), home);
    browser.click("[data-action=story]");
    assert_eq!(browser.text(TICKS), home);
    let colour = "getComputedStyle($('#diagram .faint')).color";
    let grey = browser.eval(colour);
    browser.click("#past");
    assert_ne!(browser.eval(colour), grey);
}

fn search_and_filter(browser: &mut Browser) {
    let arrows = browser.texts("#diagram .arrow").len();
    browser.press("/");
    for key in "n3 leads".chars() {
        browser.press(&key.to_string());
    }
    browser.press("Enter");
    assert_shows(browser, "#event", "leads term");
    assert!(!browser.text("#state").contains("State of n4"));
    browser.eval("$('#search').value = ''; $('#search').dispatchEvent(new Event('input'))");
    browser.press("Escape");
    browser.press("0");
    browser.eval("$('#kind').focus()");
    browser.press("r");
    browser.press("Escape");
    assert_eq!(browser.eval("$('#kind').value"), "request-vote");
    let votes = browser.texts("#diagram .arrow").len();
    assert!((1..arrows / 2).contains(&votes), "{votes} of {arrows}");
    browser.click("#matches");
    assert_shows(browser, "#event", "request-vote (");
}

#[test]
#[ignore = "needs chromium"]
fn the_first_screen_tells_the_explanation_without_overlaps() {
    let folder = scratch("layout");
    let mut browser = Browser::start(&folder);
    for (name, seed, sign) in [
        ("raft/bugs/stale-vote-counted", "409", "#diagram .culprit.late circle"),
        ("raft/bugs/deaf-leader-stays", "1", ".evidence"),
        ("kv/bugs/reads-own-state", "0", "#diagram .band.cited"),
        ("mapreduce/bugs/over-forgotten", "1", "#diagram .band.down"),
    ] {
        let page = fail(&folder, name, seed, &[]);
        browser.resize(1366);
        open(&mut browser, &page, "");
        for part in ["h1", "#stage", ".steps li", "#verdict"] {
            let bottom = browser.eval(&format!("$('{part}').getBoundingClientRect().bottom"));
            assert!((1.0..=800.0).contains(&bottom.as_f64().unwrap()), "{name}: {part}");
        }
        assert_shows(&mut browser, "#verdict", "Violated");
        assert!(browser.texts("#inspector, .command, #details p").is_empty(), "these are folded");
        browser.assert_no_overlaps(&[400, 1366]);
        browser.click("#show-cluster");
        browser.settle();
        assert_eq!(browser.texts(".wait").is_empty(), !name.ends_with("deaf-leader-stays"));
        browser.assert_no_overlaps(&[400, 1280]);
        browser.click(".host-name");
        assert_eq!(browser.texts("#menu .fields").len(), 1);
        assert!(!browser.text("#menu").contains("Crash"), "the page is read-only");
        browser.press("Escape");

        unfold(&mut browser);
        assert!(!browser.texts(sign).is_empty(), "{name}: {sign}");
        assert_eq!(browser.texts("#diagram .number").len(), browser.texts(".steps li").len());
        browser.assert_no_overlaps(&[1280, 2000, 400]);
        browser.press("9");
        browser.press("a");
        browser.assert_no_overlaps(&[400, 1280]);
        browser.emulate("print", "light");
        browser.assert_no_overlaps(&[840]);
        browser.emulate("screen", "light");
    }
    browser.open(&Path::new(ROOT).join("docs/pictures/two-leaders.svg"), "");
    browser.assert_no_overlaps(&[800]);
    browser.assert_no_requests();
}

#[test]
#[ignore = "needs chromium"]
fn the_reader_can_unfold_the_other_events() {
    let folder = scratch("unfold");
    let mut browser = Browser::start(&folder);
    open(&mut browser, &two_leaders(&folder), "");
    assert_shows(&mut browser, ".evidence", "leader in term 3");
    assert_shows(&mut browser, ".steps li", "fault: delay");
    let key_events = browser.texts(".steps li").len();
    browser.click("#unfold");
    assert!(browser.texts(".steps li").len() > key_events);
    browser.assert_no_overlaps(&[400, 1366]);
    browser.click("#unfold");
    assert_eq!(browser.texts(".steps li").len(), key_events);
}

#[test]
#[ignore = "needs chromium"]
fn the_shrunk_run_comes_first_on_every_medium() {
    let folder = scratch("media");
    let mut browser = Browser::start(&folder);
    let page = fail(&folder, "raft/bugs/vote-not-persisted", "3", &[]);
    process(&folder, "shrink", &page, &[]);
    open(&mut browser, &page, "");
    unfold(&mut browser);
    assert_shows(&mut browser, ".command", "shrunk.json");
    assert_eq!(browser.texts("#diagram .name").len(), 1);
    browser.click("nav a");
    unfold(&mut browser);
    browser.wait_for("$$('#diagram .name').length > 1");
    assert!(!browser.text(".command").contains("shrunk.json"));

    for (media, scheme, is_dark) in
        [("screen", "light", false), ("screen", "dark", true), ("print", "dark", false)]
    {
        browser.emulate(media, scheme);
        let mut is_dim = |selector: &str, property: &str| {
            browser
                .eval(&format!("getComputedStyle($('{selector}')).{property}.match(/\\d+/) < 128"))
        };
        assert_eq!(is_dim("body", "backgroundColor"), is_dark);
        assert_eq!(is_dim(".band.idle", "fill"), is_dark);
        assert_eq!(is_dim("h1", "color"), !is_dark);
        assert_eq!(browser.texts(".still").len(), 2 * usize::from(media == "print"));
        assert_eq!(browser.texts("main").len(), usize::from(media == "screen"));
    }
    let fetch = "fetch('data:,').then(() => 'allowed', () => 'blocked')";
    assert_eq!(browser.eval(fetch), "blocked");

    browser.emulate("screen", "light");
    browser.call("Emulation.setScriptExecutionDisabled", json!({ "value": true }));
    browser.open(&page, "");
    assert_shows(&mut browser, ".still", "candidate");
    assert_shows(&mut browser, ".document ol", "candidate");
    assert!(browser.texts("main").is_empty());
}

/// Sets `delay` to the milliseconds from a key press to the end of the next frame.
const STOPWATCH: &str =
    "addEventListener('keydown', (press) => window.delay = new Promise((done) =>
    requestAnimationFrame(() => setTimeout(() => done(performance.now() - press.timeStamp)))))";

/// The CPU time of the page's main thread. It distinguishes a slow page from a busy machine.
fn cpu_ms(browser: &mut Browser) -> f64 {
    let answer = browser.call("Performance.getMetrics", json!({}));
    let metric =
        answer["metrics"].as_array().unwrap().iter().find(|metric| metric["name"] == "ThreadTime");
    metric.unwrap()["value"].as_f64().unwrap() * 1000.0
}

#[test]
#[ignore = "needs chromium"]
fn long_runs_open_and_redraw_quickly() {
    // Timings are unreliable while other tests run, so only `xtask speed browser` checks them.
    let is_timed = std::env::var_os("BROWSER_TIMING").is_some();
    let folder = scratch("speed");
    let mut browser = Browser::start(&folder);
    browser.call("Performance.enable", json!({}));
    let mut is_fast = true;
    for (end, events) in [("end.heal_at=15s", 10_000), ("end.heal_at=260s", 200_000)] {
        // In one folder, the second failure would get another file name.
        let folder = scratch(&format!("speed-{events}"));
        let page =
            fail(&folder, "raft/bugs/index-from-zero", "0", &["--set", "faults=[]", "--set", end]);
        open(&mut browser, &page, "");
        let open_ms = browser.eval("performance.now()").as_f64().unwrap();
        println!("{events} events: open {open_ms:.0} ms, CPU {:.0} ms", cpu_ms(&mut browser));
        assert_eq!(
            browser.eval(&format!("$('nav').innerText.match(/(\\d+) events/)[1] >= {events}")),
            true
        );
        if !is_timed {
            return;
        }
        is_fast &= open_ms < 5000.0;
        browser.eval(STOPWATCH);
        browser.click("#show-cluster");
        for key in ["ArrowLeft", "[", "0", "ArrowLeft", "9", "p", "+", ","] {
            // The first two keys redraw the cluster, and the others redraw the diagram.
            if key == "0" {
                unfold(&mut browser);
            }
            let before = cpu_ms(&mut browser);
            let mut times = [0; 9].map(|_| {
                browser.press(key);
                browser.eval("delay").as_f64().unwrap()
            });
            times.sort_by(f64::total_cmp);
            let cpu = (cpu_ms(&mut browser) - before) / 9.0;
            println!("  {key}: median {:.0} ms, CPU {cpu:.0} ms", times[4]);
            is_fast &= events > 10_000 || times[4] < 50.0;
        }
    }
    assert!(is_fast, "limits: 5000 ms to open, and 50 ms for a key at 10,000 events");
}
