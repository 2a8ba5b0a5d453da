//! The playground behind `seedbed play`.

use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::Command;

use serde_json::json;

use crate::browser::failure::assert_shows;
use crate::browser::player::Player;

const VOTE_TO_N2: &str = "[aria-label='request-vote from n1 to n2']";
const NO_MESSAGES: &str = "#cluster:not(:has(.message))";

/// Opens a protocol with an early heal, which makes each click cheaper.
fn open_short(player: &mut Player, protocol: &str) {
    if player.count("#app") == 0 {
        player.load("#none");
    }
    let edit = json!({ "set": { "path": "end.heal_at", "value": "1s" } });
    let request = json!({ "play": { "open": { "protocol": protocol }, "edit": edit } });
    player.eval(&format!(
        "import('./engine.js').then(({{ ask }}) => ask({request})).then(({{ link }}) => {{
           location.hash = `run=${{link}}`;
           return new Promise((done) => addEventListener('hashchange', () => done()));
         }})"
    ));
    player.await_run();
}

#[track_caller]
fn elect(player: &mut Player, host: &str) {
    player.on_host(host, "Fire election");
    player.step_until(&format!("[data-host={host}][data-phase=leading]"));
}

#[test]
#[ignore = "needs chromium"]
fn each_kind_of_click_has_its_effect() {
    let mut player = Player::start("clicks");
    for check in [break_hosts, break_links, break_messages, change_time, send_requests] {
        open_short(&mut player, "raft");
        check(&mut player);
        assert_shows(&mut player, "#verdict", "No violation");
    }
    player.assert_no_requests();
}

fn break_hosts(player: &mut Player) {
    elect(player, "n1");
    for (label, status) in [
        ("Pause", "n1, paused"),
        ("Resume", "n1, leader, term 1"),
        ("Crash", "n1, no power"),
        ("Restart", "n1, follower, term 1"),
    ] {
        player.on_host("n1", label);
        assert_eq!(player.status("n1"), status);
    }
}

fn break_links(player: &mut Player) {
    for (label, cuts) in [("Cut", 1), ("Reconnect", 0)] {
        player.click("[data-link=n1-n2]");
        player.choose(label);
        assert_eq!(player.count(".link.cut"), cuts);
    }
    player.choose("Partition");
    player.choose("Split 2 from 3");
    assert_eq!(player.count(".link.cut"), 6);
    player.on_host("n1", "Reconnect");
    assert_eq!(player.count(".link.cut"), 3);
    player.choose("Heal all");
    player.on_host("n2", "Isolate");
    assert_eq!(player.count(".link.cut"), 4);
    elect(player, "n1");
    assert_eq!(player.status("n2"), "n2, follower, term 0");
}

fn break_messages(player: &mut Player) {
    player.on_host("n1", "Fire election");
    player.step_until(VOTE_TO_N2);
    player.click(VOTE_TO_N2);
    player.choose("Deliver now");
    assert_eq!(player.status("n2"), "n2, follower, term 1");
    for (label, in_flight) in [("Drop", 0), ("Delay", 1)] {
        player.apply("#undo");
        player.click(VOTE_TO_N2);
        player.choose(label);
        player.step_until("[data-phase=leading]");
        assert_eq!(player.status("n2"), "n2, follower, term 0");
        assert_eq!(player.count(VOTE_TO_N2), in_flight);
    }
}

fn change_time(player: &mut Player) {
    player.step_until("[data-phase=trying]");
    let first = player.text("[data-phase=trying] .host-name");
    let timeout = player.text("#now");
    player.set("#time", "20e6");
    player.on_host(&first, "Skew its clock");
    player.choose("Run 50% faster");
    player.step_until("[data-phase=trying]");
    assert!(player.text("#now") < timeout, "a fast clock times out sooner");

    player.apply("#undo");
    player.apply("#manual");
    player.advance(600);
    assert_eq!(player.count("[data-phase=idle]"), 5);
    player.eval("$('.timer').focus()");
    player.press("Enter");
    player.choose("Fire now");
    assert_eq!(player.status("n1"), "n1, candidate, term 1");
}

fn send_requests(player: &mut Player) {
    open_short(player, "kv");
    player.step_until("[data-phase=leading]");
    let leader = player.text("[data-phase=leading] .host-name");
    for request in ["put mine <q>", "get mine"] {
        player.request(&leader, request);
        player.step_until("#clicks li:first-child .answer");
    }
    assert_shows(player, "#clicks li:first-child .answer", "<q>");
    let link = player.fragment();
    player.load(&link);
    assert_shows(player, "#clicks", "<q>");
    assert_eq!(player.eval("$$('q').length"), 0, "the text of a link stays text");
}

#[test]
#[ignore = "needs chromium"]
fn a_run_can_be_undone_shared_and_downloaded() {
    let mut player = Player::start("keep");
    open_short(&mut player, "raft");
    elect(&mut player, "n1");
    player.on_host("n1", "Crash");
    let link = player.fragment();
    player.apply("#undo");
    assert_eq!(player.status("n1"), "n1, leader, term 1");
    player.apply("#redo");
    assert_eq!(player.fragment(), link);

    player.set("#time", "20e6");
    player.on_host("n2", "Pause");
    assert_shows(&mut player, "#notice", "replaced your later");
    assert!(!player.text("#clicks").contains("crash"));

    player.click("#open-options");
    player.fill("[name=nodes]", "many");
    player.press("Enter");
    player.wait_for("$('#options [role=alert]')");
    player.fill("[name=nodes]", "3");
    player.choose("Apply");
    assert_shows(&mut player, "#notice", "restarted");
    assert_eq!((player.count(".host"), player.count("#clicks")), (3, 0));

    for damaged in [&link[..link.len() - 9], "#run=<q>", "#protocol=<q>", "#%"] {
        player.load(damaged);
        assert_shows(&mut player, "#notice", "Error");
        assert_eq!(player.eval("$$('q, #cluster').length"), 0, "{damaged}");
    }
    player.choose("Start a new run");
    assert_eq!(player.count(".host"), 5);

    player.load(&link);
    assert_eq!(player.status("n1"), "n1, no power");
    player.click("#open-share");
    let text = player.eval("decodeURIComponent($('#download').href.split(',')[1])");
    fs::write(player.folder.join("kept.json"), text.as_str().unwrap()).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_seedbed"));
    let output = command.current_dir(&player.folder).args(["run", "kept.json"]).output().unwrap();
    let digest = player.text("#share code");
    assert_eq!(digest.len(), 16);
    assert!(String::from_utf8_lossy(&output.stdout).contains(&digest), "{output:?}");
}

/// Follows the steps of `docs/guides/playground.md`.
#[test]
#[ignore = "needs chromium"]
fn figure_8_overwrites_an_entry_of_a_majority() {
    let mut player = Player::start("figure-8");
    begin_figure_8(&mut player, "");
    player.advance(150);
    let terms = |player: &mut Player| -> String {
        let entries = player.texts("[data-index='1'] .shape-tile");
        entries.iter().filter_map(|entry| entry.chars().find(char::is_ascii_digit)).collect()
    };
    assert_eq!(terms(&mut player), "11112");
    // (d) n5 returns.
    act(&mut player, "n1", &["Crash"]);
    act(&mut player, "n5", &["Restart", "Reconnect", "Fire election", "Fire election"]);
    assert_eq!(terms(&mut player), "12222");
    assert_shows(&mut player, "#verdict", "No violation");
}

#[test]
#[ignore = "needs chromium"]
fn figure_8_with_the_bug_stops_at_the_violation() {
    let mut player = Player::start("figure-8-bug");
    begin_figure_8(&mut player, "prior-term-commit");
    assert_shows(&mut player, "#verdict", "Violation ahead");
    assert_eq!(player.count("#cause"), 0);
    player.set("#speed", "0.1");
    player.click("#play");
    player.wait_for("$('#cause')");
    assert_eq!(player.text("#play"), "Play");
    assert_shows(&mut player, "#cause", "an entry of term 1");
}

/// Lets the messages arrive after each click.
fn act(player: &mut Player, host: &str, labels: &[&str]) {
    for label in labels {
        player.on_host(host, label);
        player.advance(150);
    }
}

/// Ends when n1 starts the election of part (c).
fn begin_figure_8(player: &mut Player, bug: &str) {
    open_short(player, "raft");
    player.click("#open-options");
    player.set("[name=bug]", bug);
    player.click("[name='params.noop']");
    player.choose("Apply");
    player.apply("#manual");
    // (a) Only n2 gets the entry of n1.
    act(player, "n1", &["Fire election"]);
    player.open_menu("n1");
    for label in ["n3", "n4", "n5", "Send"] {
        player.choose(label);
    }
    player.advance(150);
    // (b) n5 stores another entry at the same index.
    act(player, "n1", &["Crash"]);
    act(player, "n5", &["Fire election", "Isolate", "Send", "Crash"]);
    // (c) n1 copies its old entry to a majority.
    act(player, "n1", &["Restart", "Reconnect", "Fire election"]);
    player.on_host("n1", "Fire election");
}

/// Presses Tab until every control in `scope` has had the focus.
#[track_caller]
fn assert_tab_reaches_all(player: &mut Player, scope: &str) {
    // The menu of a host has its timers.
    let controls = "button:enabled, input, select, summary, a, [role=button]:not(.timer)";
    let count = player.eval(&format!(
        "window.missed = new Set($$({controls:?}, $({scope:?})));
         addEventListener('focusin', ({{ target }}) => missed.delete(target));
         missed.size"
    ));
    for _ in 0..count.as_u64().unwrap() + 8 {
        player.press("Tab");
    }
    assert_eq!(player.eval("[...missed].map((control) => control.outerHTML)"), json!([]));
}

#[test]
#[ignore = "needs chromium"]
fn the_keyboard_reaches_every_control() {
    let mut player = Player::start("keyboard");
    open_short(&mut player, "raft");
    player.press(" ");
    player.wait_for("$('#time').valueAsNumber > 20e6");
    player.press(" ");
    assert_eq!(player.text("#play"), "Play");
    player.step_until(".message");
    assert_tab_reaches_all(&mut player, "body");

    player.eval("$('[data-host=n3]').focus()");
    player.press("Enter");
    assert_tab_reaches_all(&mut player, "#menu");
    player.press("Escape");
    player.wait_for("!$('#menu') && document.activeElement.dataset.host === 'n3'");
    player.press("Enter");
    player.press("Enter");
    player.await_run();
    assert_eq!(player.status("n3"), "n3, no power");
}

/// `cargo xtask pictures playground` takes the README's picture from this test.
#[test]
#[ignore = "needs chromium"]
fn a_partitioned_leader_is_readable_at_every_width() {
    let mut player = Player::start("scene");
    open_short(&mut player, "raft");
    player.apply("#manual");
    elect(&mut player, "n1");
    for command in [r#""x=1""#, r#""y=2""#] {
        player.request("n1", command);
        player.step_until("#clicks li:first-child .answer");
    }
    player.choose("Partition");
    player.choose("Split 2 from 3");
    player.request("n1", r#""x=3""#);
    player.step_until(NO_MESSAGES);
    elect(&mut player, "n4");
    player.request("n4", r#""x=4""#);
    player.step_until("#clicks li:first-child .answer");
    player.apply("#manual");
    player.request("n4", r#""y=5""#);
    player.advance(7);
    assert_eq!(player.count("[data-phase=leading]"), 2);
    player.assert_no_overlaps(&[400, 900, 1280]);
    player.save_picture("playground.png", 1160, 750);
}

#[test]
#[ignore = "needs chromium; the audit runs it"]
fn every_protocol_opens_and_plays() {
    let mut player = Player::start("protocols");
    player.load("");
    player.click("#open-chooser");
    let names = player.eval("$$('[data-protocol]').map((button) => button.dataset.protocol)");
    let protocols: Vec<String> = serde_json::from_value(names).unwrap();
    assert!(protocols.len() >= 40, "{protocols:?}");
    let mut failed = Vec::new();
    for protocol in protocols {
        println!("{protocol}");
        player.press("Escape");
        if catch_unwind(AssertUnwindSafe(|| open_and_play(&mut player, &protocol))).is_err() {
            failed.push(protocol);
        }
    }
    assert!(failed.is_empty(), "{failed:?}");
    player.assert_no_requests();
}

fn open_and_play(player: &mut Player, protocol: &str) {
    player.click("#open-chooser");
    player.apply(&format!("[data-protocol='{protocol}']"));
    assert_eq!(player.text("#open-chooser"), protocol);
    assert_shows(player, "#verdict", "No violation");
    player.eval("window.start = $('#time').valueAsNumber");
    player.click("#play");
    player.wait_for("$('#time').valueAsNumber > start");
    player.click("#play");
    // Some protocols send no message until they get a request.
    if player.count(".cluster-legend [data-tone]") == 0 {
        player.on_host("n1", "Send");
    } else {
        player.set("#time", "0");
    }
    player.step_until(".message, .answer");
    player.step_until("#picture :is(.shape, .fields p)");
    player.assert_no_overlaps(&[400, 1280]);
}

/// Resolves to the milliseconds from a click on Crash until a frame shows the crashed host.
const TIME_A_CRASH: &str = "new Promise((done) => {
    const start = performance.now();
    $('#menu button').click();
    requestAnimationFrame(function check() {
      if (!document.querySelector('[data-phase=down]')) requestAnimationFrame(check);
      else setTimeout(() => done(performance.now() - start));
    });
})";

#[test]
#[ignore = "needs chromium"]
fn a_click_shows_its_effect_quickly() {
    let mut player = Player::start("click-speed");
    player.load("#protocol=raft");
    player.step_until("[data-phase=leading]");
    let mut times = [0; 5].map(|_| {
        player.open_menu("n1");
        let time = player.eval(TIME_A_CRASH).as_f64().unwrap();
        player.apply("#undo");
        time
    });
    times.sort_by(f64::total_cmp);
    println!("a crash shows after {times:.0?} ms");
    // Timings are unreliable while other tests run, so only `xtask speed browser` checks them.
    assert!(std::env::var_os("BROWSER_TIMING").is_none() || times[2] < 200.0, "limit: 200 ms");
}
