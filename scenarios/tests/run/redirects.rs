//! The final reads follow a redirect, unless the contract says that every host serves them.

use std::path::Path;

use seedbed_common::{Contract, Protocol, ProtocolInfo, default_contract, entry};
use seedbed_scenarios::Registry;
use seedbed_scenarios::format::load_text;
use seedbed_scenarios::run::{RunOptions, RunRecord, Verdict};
use seedbed_services::kv::{Keys, Kv, KvOp};
use seedbed_sim::{Context, Message, Node, NodeId, OpId};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
struct Unused;

/// The first host has all keys, and the others send their clients there.
#[derive(Debug, Default, Serialize)]
struct CentralStore {
    keys: Keys,
    ignores_reads: bool,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct CentralParams {
    /// Whether the other hosts neither answer nor redirect a read.
    ignores_reads: bool,
    claims_every_host: bool,
}

impl Node for CentralStore {
    type Service = Kv;
    type Message = Unused;
    type Timer = ();
    type Params = CentralParams;

    fn boot(_: &mut Context<'_, Self>, params: &CentralParams) -> Self {
        CentralStore { ignores_reads: params.ignores_reads, ..CentralStore::default() }
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, _: Unused) {}

    fn on_timer(&mut self, _: &mut Context<'_, Self>, (): ()) {}

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: KvOp) {
        let first = ctx.members()[0];
        if ctx.me() == first {
            ctx.reply(id, self.keys.apply(&op));
        } else if !(self.ignores_reads && op.is_read()) {
            ctx.try_elsewhere(id, Some(first));
        }
    }
}

impl Protocol for CentralStore {
    const INFO: ProtocolInfo = ProtocolInfo::new("central", "a store on the first host");

    fn contract(params: &CentralParams, hosts: usize) -> Contract {
        let serves_reads_on_every_host = params.claims_every_host;
        Contract { serves_reads_on_every_host, ..default_contract::<Self>(hosts) }
    }
}

fn run(params: Value) -> RunRecord {
    let registry = Registry::new().with(entry::<CentralStore>());
    // The clients' pause after a refusal is longer than this timeout.
    let workloads = json!([{ "kv": { "clients": 2, "rate": "10/s", "timeout": "10ms" } }]);
    let scenario = json!({
        "protocol": "central", "nodes": 3, "params": params, "workloads": workloads,
        "network": { "latency": "1ms" },
    });
    let text = scenario.to_string();
    let loaded = load_text(Path::new("test.json"), &text, &[], &registry.catalog()).unwrap();
    registry.plans(&loaded.scenario).unwrap()[0].run(0, &RunOptions::default()).record
}

#[test]
fn a_store_may_redirect_reads_to_its_leader() {
    let record = run(json!({}));
    assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
}

#[test]
fn silence_is_no_redirect() {
    assert!(run(json!({ "ignores_reads": true })).violates("clients-finished"));
}

#[test]
fn a_store_that_claims_to_serve_reads_everywhere_must_do_so() {
    let record = run(json!({ "claims_every_host": true }));
    assert!(record.violates("clients-finished"));
    assert!(record.message.unwrap().contains("`serves_reads_on_every_host`"));
}
