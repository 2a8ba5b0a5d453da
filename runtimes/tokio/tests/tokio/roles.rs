//! The verdicts on clients that do not return, and on servers that do.

use seedbed::prelude::*;
use seedbed_scenarios::run::RunOptions;
use seedbed_tokio::{Host, Result, programs};
use serde_json::Value;

use crate::probe::run;

programs!(Roles { client => client, exits => idle, failing => fail, hangs => idle });

/// The other roles of the scenario choose the client's mistake.
async fn client(host: Host<Roles>) -> Result {
    if !host.members_with("exits").is_empty() && host.incarnation() == 1 {
        std::process::exit(3);
    }
    if !host.members_with("hangs").is_empty() {
        return idle(host).await;
    }
    tokio::time::sleep(Duration::from_secs(10)).await;
    Ok(())
}

async fn idle(_: Host<Roles>) -> Result {
    std::future::pending().await
}

async fn fail(_: Host<Roles>) -> Result {
    Err("the log is corrupt".into())
}

fn scenario(role: &str, without: Option<&str>) -> Value {
    let checks = Vec::from_iter(without.map(|name| json!({ "without": [name] })));
    let end = json!({ "heal_at": "1s", "settle": "5s" });
    json!({ "nodes": { "client": 1, role: 1 }, "end": end, "checks": checks })
}

#[track_caller]
fn assert_verdict(scenario: Value, start: &str) {
    let record = run::<Roles>(scenario, 0, &RunOptions::default()).record;
    let (property, message) = (record.property.unwrap_or_default(), record.message);
    let text = format!("{:?} {property}: {}", record.verdict, message.unwrap_or_default());
    assert!(text.starts_with(start), "{text}");
}

#[test]
fn a_run_waits_for_a_slow_client_and_fails_for_a_stuck_one() {
    assert_verdict(scenario("client", None), "Pass");
    assert_verdict(scenario("hangs", None), "Fail clients-done: a client has not returned");
    assert_verdict(scenario("hangs", Some("clients-done")), "Pass");
}

#[test]
fn a_client_under_a_lasting_fault_is_unknown() {
    let script = json!([{ "wait": "1s" }, { "pause": { "select": "client" } }]);
    assert_verdict(json!({ "nodes": { "client": 1 }, "script": script }), "Unknown clients-done");
}

#[test]
fn only_a_server_may_rely_on_a_supervisor() {
    let error = "Fail keeps-running: the program on n2 exited with an error: the log is corrupt";
    assert_verdict(scenario("failing", None), error);
    assert_verdict(scenario("failing", Some("keeps-running")), "Pass");
    let exit = "Fail clients-done: the program on n1 exited with code 3";
    assert_verdict(scenario("exits", Some("keeps-running")), exit);
}
