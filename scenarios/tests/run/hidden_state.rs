//! Searches of a protocol that keeps state in a field with `#[serde(skip)]`.

use std::path::Path;

use seedbed_common::{Protocol, ProtocolInfo};
use seedbed_scenarios::Registry;
use seedbed_scenarios::format::load_text;
use seedbed_scenarios::run::{RunOptions, RunOutput, Verdict};
use seedbed_sim::{Context, Message, Never, Node, NodeId};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
enum Ballot {
    Vote,
    Victory,
}

/// Wins with three votes. It has only two peers, but it also counts duplicates.
#[derive(Serialize)]
struct Candidate {
    has_votes: bool,
    #[serde(skip)]
    votes: u32,
}

impl Node for Candidate {
    type Service = ();
    type Message = Ballot;
    type Timer = Never;
    type Params = ();

    fn boot(ctx: &mut Context<'_, Self>, (): &()) -> Self {
        ctx.broadcast(Ballot::Vote);
        Candidate { has_votes: false, votes: 0 }
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, _: NodeId, ballot: Ballot) {
        let Ballot::Vote = ballot else { return };
        self.has_votes = true;
        self.votes += 1;
        if self.votes == 3 {
            ctx.broadcast(Ballot::Victory);
        }
    }
}

impl Protocol for Candidate {
    const INFO: ProtocolInfo = ProtocolInfo::new("candidate", "counts votes");
}

fn search(mut stage: Value) -> RunOutput {
    stage["timeouts"] = json!(0);
    let scenario = json!({
        "format_version": 2, "name": "test", "protocol": "candidate", "nodes": 3, "search": [stage],
    });
    let candidate = seedbed_common::entry::<Candidate>();
    let registry = Registry::new().with(candidate).with_search(seedbed_search::plan);
    let loaded = load_text(Path::new("test.json"), &scenario.to_string(), &[], &registry.catalog())
        .unwrap_or_else(|errors| panic!("{errors}"));
    let plan = registry.plans(&loaded.scenario).expect("a plan").remove(0);
    plan.run(0, &RunOptions::default())
}

#[test]
fn a_skipped_field_that_changes_the_behavior_makes_a_search_unknown() {
    let record = search(json!({})).record;
    assert_eq!(record.verdict, Verdict::Unknown);
    assert!(record.message.expect("a reason").contains("`#[serde(skip)]`"));
}

#[test]
fn a_violation_behind_a_skipped_field_is_found() {
    let output = search(json!({ "never": { "sent": "victory" } }));
    assert_eq!(output.record.verdict, Verdict::Fail);
    assert!(output.searched[0].contains("a random schedule to a violation"));
}

#[test]
fn a_goal_behind_a_skipped_field_is_reached() {
    let record = search(json!({ "until": { "sent": "victory" } })).record;
    assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
}

#[test]
fn a_skipped_field_without_an_effect_is_harmless() {
    let record = search(json!({ "never": { "sent": "victory" }, "duplicates": false })).record;
    assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
}
