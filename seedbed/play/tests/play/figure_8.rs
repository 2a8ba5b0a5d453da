//! Figure 8 of the Raft paper, by clicks alone, with the paper's terms and indexes.

use seedbed_scenarios::run::Verdict;
use serde_json::{Value, json};

use crate::pictures::{LOG, tiles, until};
use crate::{MS, Page, election_at, on_host};

/// The time between two clicks.
const STEP: u64 = 200 * MS;

fn now(page: &Page) -> u64 {
    page.0.unit.scenario.actions.len() as u64 * STEP
}

fn act(page: &Page, actions: &[Value]) -> Page {
    let first = page.click(now(page), actions[0].clone());
    actions[1..].iter().fold(first, |page, action| page.click(now(&page), action.clone()))
}

fn append(host: &str, value: u64) -> Value {
    json!({ "request": { "to": host, "op": value } })
}

fn isolate(host: &str) -> Value {
    json!({ "partition": { "isolate": host } })
}

fn heal_links() -> Value {
    json!({ "heal": { "kinds": ["partition"] } })
}

/// The terms in each host's log, as the page draws them after the last click.
fn logs(page: &Page) -> [String; 5] {
    let changes = until(page, now(page) / MS);
    ["n1", "n2", "n3", "n4", "n5"]
        .map(|host| tiles(changes, host, LOG).into_values().map(|tile| tile.text).collect())
}

/// Acts out the parts (a) to (c).
fn until_the_old_entry_has_a_majority(bug: Value) -> Page {
    let params = json!({ "noop": false, "pre_vote": false, "check_quorum": false, "bug": bug });
    let page = Page::of_protocol("raft").set("params", params);
    let hold = json!({ "hold_timers": { "timer": "election" } });
    let page = act(&page, &[hold, election_at("n2"), append("n2", 1), election_at("n1")]);

    let split = json!({ "partition": { "groups": [["n1", "n2"], ["rest"]] } });
    let page = act(&page, &[split, append("n1", 2)]);
    assert_eq!(logs(&page), ["12", "12", "1", "1", "1"], "(a)");

    let page =
        act(&page, &[on_host("crash", "n1"), election_at("n5"), isolate("n5"), append("n5", 3)]);
    assert_eq!(logs(&page), ["12", "12", "1", "1", "13"], "(b)");

    let page = act(&page, &[on_host("crash", "n5"), heal_links(), isolate("n4")]);
    // n3 has already voted in term 3, so n1 needs a second election.
    let page = act(&page, &[on_host("restart", "n1"), election_at("n1"), election_at("n1")]);
    assert_eq!(logs(&page), ["12", "12", "12", "1", "13"], "(c)");
    page
}

fn let_n5_campaign(page: &Page) -> Page {
    let page = act(page, &[on_host("crash", "n1"), heal_links(), on_host("restart", "n5")]);
    let page = act(&page, &[election_at("n5"), election_at("n5")]);
    assert_eq!(page.record().verdict, Verdict::Pass, "{:?}", page.record().message);
    page
}

#[test]
fn an_entry_on_a_majority_is_overwritten_unless_a_newer_one_follows_it() {
    let page = until_the_old_entry_has_a_majority(Value::Null);
    assert_eq!(logs(&let_n5_campaign(&page)), ["12", "13", "13", "13", "13"], "(d)");
    let page = act(&page, &[append("n1", 4)]);
    assert_eq!(logs(&let_n5_campaign(&page)), ["124", "124", "124", "1", "13"], "(e)");
}

#[test]
fn a_leader_that_commits_the_old_entry_is_caught() {
    let page = until_the_old_entry_has_a_majority(json!("prior-term-commit"));
    assert!(page.record().violates("commit-rule"));
    let error = page.try_click(now(&page), on_host("crash", "n1")).err().unwrap();
    assert!(error.contains("go back in time"), "{error}");
}
