//! Each kind of click has its effect. [`Page`] checks that none changes the past.

use seedbed_scenarios::failure::explain::{Fate, Message, Trigger};
use seedbed_scenarios::run::Verdict;
use serde_json::{Value, json};

use crate::{MS, Page, election_at, led_raft, on_host};

/// The times of a host's events with this trigger, without its messages to itself.
fn times(page: &Page, host: &str, trigger: Trigger) -> Vec<u64> {
    let graph = &page.0.explained.graph;
    let own = graph.events.iter().filter(|event| graph.lanes[event.lane].name == host);
    let own = own.filter(|event| event.trigger != Trigger::Message || event.received.is_some());
    own.filter(|event| event.trigger == trigger).map(|event| event.time_ns).collect()
}

/// Drops, delays and delivers the first suitable message after `from_ns`.
pub(crate) fn move_a_message(page: &Page, from_ns: u64, is_wanted: fn(&Message) -> bool) {
    let graph = &page.0.explained.graph;
    let sent_ns = |message: &Message| graph.events[message.sent].time_ns;
    let mut messages = graph.messages.iter().filter(|message| message.fate == Fate::Delivered);
    let old = messages.find(|message| sent_ns(message) >= from_ns && is_wanted(message)).unwrap();
    let (from, to, now) = (&graph.lanes[old.from].name, &graph.lanes[old.to].name, sent_ns(old));
    let moved = |verb: &str, by: Value| {
        let chosen = json!({ "from": from, "to": to, "number": old.number, "by": by });
        let page = page.click(now, json!({ verb: chosen }));
        assert_eq!(page.plain_run().digest, page.record().digest);
        assert_ne!(page.record().verdict, Verdict::Fail, "{:?}", page.record().message);
        let mut messages = page.0.explained.graph.messages.iter();
        let new = messages.find(|message| message.number == old.number).unwrap();
        (new.fate, new.arrived_ns.unwrap())
    };
    assert_eq!(moved("drop_message", Value::Null), (Fate::Lost, now));
    assert_eq!(moved("deliver_message", Value::Null), (Fate::Delivered, now));
    let later = old.arrived_ns.unwrap() + 7 * MS;
    assert_eq!(moved("delay_message", json!("7ms")), (Fate::Delivered, later));
}

#[test]
fn a_click_moves_exactly_its_message() {
    let noisy =
        json!({ "latency": { "uniform": ["1ms", "60ms"] }, "loss": "5%", "duplicate": "20%" });
    let page = Page::of_protocol("kv").set("network", noisy);
    move_a_message(&page, 1000 * MS, |message| message.is_copy);
    move_a_message(&page, 1000 * MS, |message| message.kind == "client-reply");
}

#[test]
fn a_clogged_message_can_be_delivered() {
    let page = led_raft().click(500 * MS, on_host("clog", "n2"));
    let page = page.click(600 * MS, json!({ "deliver_message": { "from": "n1", "to": "n2" } }));
    let mut arrivals = times(&page, "n2", Trigger::Message);
    arrivals.retain(|time| (520 * MS..3000 * MS).contains(time));
    assert_eq!(arrivals, [600 * MS]);
}

#[test]
fn hosts_crash_restart_pause_and_resume() {
    let mut page = led_raft();
    for (at, kind, trigger) in [
        (500 * MS, "crash", Trigger::PowerFailure),
        (600 * MS, "restart", Trigger::Restart),
        (600 * MS, "pause", Trigger::Pause),
        (900 * MS, "heal", Trigger::Resume),
    ] {
        page = page.click(at, on_host(kind, "n2"));
        assert_eq!(times(&page, "n2", trigger), [at], "{kind}");
    }
    let earlier = page.click(550 * MS, on_host("crash", "n3"));
    assert_eq!(earlier.0.unit.scenario.actions.len(), 3);
    assert!(times(&earlier, "n2", Trigger::Pause).is_empty());
}

#[test]
fn one_link_of_a_partition_can_be_reconnected() {
    let page = led_raft().click(500 * MS, json!({ "partition": { "isolate": "n2" } }));
    let page = page.click(900 * MS, json!({ "reconnect": { "from": "n2", "to": "n1" } }));
    let cuts = page.trace().cuts.iter().find(|cuts| cuts.from_ns == 900 * MS).unwrap();
    assert_eq!(cuts.links, [[1, 2], [1, 3], [1, 4], [2, 1], [3, 1], [4, 1]]);
    let next = times(&page, "n2", Trigger::Message).into_iter().find(|time| *time > 520 * MS);
    assert!((900 * MS..1000 * MS).contains(&next.unwrap()));
}

#[test]
fn held_timers_fire_only_by_hand() {
    let held = Page::of_protocol("raft").click(0, json!({ "hold_timers": {} }));
    assert_eq!(times(&held, "n1", Trigger::Timer)[0], 5000 * MS, "the heal releases them");
    assert_eq!(held.record().verdict, Verdict::Pass);
    let page = held.click(1000 * MS, election_at("n1"));
    let page = page.click(2000 * MS, json!({ "release_timers": {} }));
    assert_eq!(times(&page, "n1", Trigger::Timer)[..2], [1000 * MS, 2000 * MS]);
    assert_eq!(times(&page, "n2", Trigger::Timer)[0], 2000 * MS);
}

#[test]
fn a_fast_clock_fires_more_timers() {
    let page = led_raft();
    let fast =
        page.click(20 * MS, json!({ "clock_drift": { "select": "n1", "drift": "500000ppm" } }));
    assert!(
        times(&fast, "n1", Trigger::Timer).len() > times(&page, "n1", Trigger::Timer).len() + 40
    );
}

#[test]
fn a_request_gets_its_reply() {
    let page = led_raft().request(500 * MS, "n2", "41");
    assert!(page.reply().unwrap().contains("n1"), "a follower names the leader");
    let page = page.request(600 * MS, "n1", "42").request(900 * MS, "n3", "read");
    assert!(page.reply().unwrap().contains("42"), "{:?}", page.reply());
    let operations = page.record().operations;
    assert_eq!((operations.ok, operations.fail, page.record().verdict), (2, 1, Verdict::Pass));
}

#[test]
fn a_click_without_effect_is_refused() {
    let page = led_raft();
    for (action, expected) in [
        (on_host("restart", "n1"), "changes nothing"),
        (on_host("crash", "n9"), "unknown host `n9`"),
        (on_host("fire_timr", "n1"), "`fire_timer`"),
        (election_at("n1"), "heartbeat"),
        (json!({ "drop_message": { "from": "n2", "to": "n3" } }), "no such datagram"),
        (json!({ "delay_message": { "from": "n1", "to": "n3" } }), "`by` is missing"),
        (json!({ "reconnect": { "from": "n2", "to": "n3" } }), "no partition"),
    ] {
        let error = page.try_click(500 * MS, action).err().unwrap();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_click_extends_a_run_with_random_faults_or_priorities() {
    let random = json!({
        "from": "2800ms", "until": "3s", "kinds": ["crash"], "times": [30, 30],
        "for": ["1ms", "5ms"],
    });
    let calm = Page::of_protocol("kv");
    let stormy = calm.set("faults", json!([{ "random": random }]));
    for page in [stormy, calm.set("network.priorities", json!(3))] {
        let end = page.record().virtual_time_ns;
        for at in [2850 * MS, 2999 * MS, 3000 * MS, end] {
            let clicked = page.click(at, json!({ "partition": { "isolate": "n1" } }));
            assert!(clicked.record().virtual_time_ns >= at + 5000 * MS);
        }
        let longer = page.edit_at(end, json!({ "extend": { "at_ns": end } })).unwrap();
        assert!(longer.record().virtual_time_ns >= end + 10_000 * MS);
        assert_eq!(longer.record().verdict, page.record().verdict);
    }
}

#[test]
fn a_fault_after_the_heal_still_ends() {
    let crash = json!({ "crash": { "select": "n1", "for": "1s" } });
    let page = Page::of_protocol("raft").click(4000 * MS, crash);
    assert_eq!(times(&page, "n1", Trigger::Restart), [5000 * MS]);
}

#[test]
fn several_clicks_in_one_edit_must_each_have_an_effect() {
    let page = Page::of_protocol("paxos");
    let [crash, restart] = ["crash", "restart"]
        .map(|kind| json!({ "click": { "at_ns": 500 * MS, "action": on_host(kind, "n1") } }));
    let together = page.edit(json!({ "all": [crash, restart] })).unwrap();
    assert!(page.edit(json!({ "all": [restart, crash] })).err().unwrap().contains("no effect"));
    assert_eq!(together.0.session, page.edit(crash).unwrap().edit(restart).unwrap().0.session);
}

#[test]
fn options_that_depend_on_each_other_change_together() {
    let page = Page::of_protocol("dynamo");
    let [replicas, reads, writes] = ["params.ring.replicas", "params.r", "params.w"]
        .map(|path| json!({ "set": { "path": path, "value": 1 } }));
    let changed = page.edit(json!({ "all": [replicas, reads, writes] })).unwrap();
    assert_eq!(changed.0.unit.scenario.params["ring"]["replicas"], 1);
    assert!(page.edit(replicas).is_err());
}
