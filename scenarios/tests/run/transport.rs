//! Scenarios of a protocol that states its transport.

use std::path::Path;

use seedbed_common::{Protocol, ProtocolInfo};
use seedbed_scenarios::Registry;
use seedbed_scenarios::format::load_text;
use seedbed_scenarios::run::{RunOptions, RunOutput, TraceKind, TraceLevel};
use seedbed_sim::runtime::net::{ConnectionCalls, ConnectionEvent, ConnectionId};
use seedbed_sim::{Context, Message, Node, NodeId, TransportNeeds};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::lines;

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
struct Hello;

/// After 100 ms, each host greets its peers on their streams, and connects to a closed port of n1.
#[derive(Serialize)]
struct Greeter {}

impl Node for Greeter {
    type Service = ();
    type Message = Hello;
    type Timer = ();
    type Params = ();
    const TRANSPORT: TransportNeeds = TransportNeeds::STREAMS.union(TransportNeeds::CONNECTIONS);

    fn boot(ctx: &mut Context<'_, Self>, (): &()) -> Self {
        ctx.set_timer((), std::time::Duration::from_millis(100));
        Greeter {}
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, (): ()) {
        ctx.broadcast(Hello);
        ConnectionCalls::of(ctx).connect(NodeId::host(0), 80);
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, _: Hello) {}

    fn on_connection(
        &mut self,
        _: &mut Context<'_, Self>,
        _: ConnectionId,
        _: ConnectionEvent<Hello>,
    ) {
    }
}

impl Protocol for Greeter {
    const INFO: ProtocolInfo = ProtocolInfo::new("greeter", "greets its peers");
}

/// Runs a scenario with these top-level fields, or returns its errors.
fn run(fields: &Value) -> Result<RunOutput, String> {
    let mut scenario = json!({
        "format_version": 2, "name": "test", "protocol": "greeter", "nodes": 2, "boot_spread": "0",
        "contract": "beyond", "end": { "heal_at": "2s", "settle": "5s" },
    });
    for (key, value) in fields.as_object().expect("an object") {
        scenario[key] = value.clone();
    }
    let registry =
        Registry::new().with(seedbed_common::entry::<Greeter>()).with_search(seedbed_search::plan);
    let loaded = load_text(Path::new("test.json"), &scenario.to_string(), &[], &registry.catalog())
        .map_err(|errors| errors.to_string())?;
    let plan = registry.plans(&loaded.scenario).expect("a plan").remove(0);
    Ok(plan.run(7, &RunOptions { trace: TraceLevel::Full, ..RunOptions::default() }))
}

/// A run with the line types of connections and streams.
pub(super) fn traced_greetings() -> RunOutput {
    let kill = json!({ "crash": { "at": "1s", "select": "n2", "lose": "nothing" } });
    run(&json!({ "faults": [kill] })).expect("a valid scenario")
}

#[test]
fn a_scenario_without_a_transport_gets_streams_and_can_set_their_timeouts() {
    let output = run(&json!({
        "network": { "latency": "1ms", "dead_link": "300ms" },
        "faults": [{ "partition": { "at": "0", "for": "1s", "isolate": "n1" } }],
        "sometimes": { "stream-broken": "1%" },
    }))
    .expect("a valid scenario");
    assert_eq!(output.record.milestones["stream-broken"], 400_000_000);
    let failures = lines(&output).iter().filter(|line| line.what == TraceKind::Connection);
    let failures: Vec<_> = failures.map(|line| (line.time_ns, line.text.as_str())).collect();
    let expected = [
        (100_000_000, "gets an error on its connection to n1:80 (refused)"),
        (400_000_000, "gets an error on its connection to n1:80 (timed out)"),
    ];
    assert_eq!(failures, expected);
}

#[test]
fn a_scenario_cannot_contradict_the_protocol() {
    let fault = |fault: Value| json!({ "faults": [fault] });
    let cases = [
        (json!({ "network": { "transport": "datagram" } }), "network.transport: `greeter` needs"),
        (json!({ "network": { "duplicate": "1%" } }), "network.duplicate: streams never"),
        (json!({ "search": [{}] }), "`greeter` needs them in order"),
        (fault(json!({ "reset": { "at": "1s" } })), "`reset` needs sockets, but `greeter` has"),
        (fault(json!({ "delay": { "at": "1s", "by": "1s", "ports": [80] } })), "`ports` needs"),
        (fault(json!({ "crash": { "at": "1s", "select": "n1", "address": "new" } })), "`address`"),
    ];
    for (fields, expected) in cases {
        let Err(errors) = run(&fields) else { panic!("{fields} must be invalid") };
        assert!(errors.contains(expected), "{errors}");
    }
}
