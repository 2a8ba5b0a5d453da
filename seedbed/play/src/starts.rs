//! The scenario with which each protocol opens: no faults, few clients, and visible latencies.

use std::sync::LazyLock;

use serde::Deserialize;
use serde_json::{Map, Value, json};

use crate::Session;
use crate::sandbox::Sandbox;

/// The fields that some protocols add to the calm scenario, or replace in it.
#[derive(Deserialize)]
struct CalmStart {
    protocols: Vec<String>,
    #[serde(flatten)]
    fields: Map<String, Value>,
}

static STARTS: LazyLock<Vec<CalmStart>> = LazyLock::new(|| {
    serde_json::from_str(include_str!("../starts.json")).expect("a test opens each start")
});

/// The page lists these protocols first.
pub(crate) const CORE: [&str; 4] = ["raft", "kv", "gossip", "mapreduce"];

/// For another protocol, these fields come from its declarations.
const GENERATED_FIELDS: [&str; 6] = ["nodes", "params", "workloads", "inputs", "network", "zones"];

/// With this seed, a slow client sends its first requests early.
const SEED_WITH_CLIENTS: u64 = 9;

fn listed(protocol: &str) -> Option<&'static CalmStart> {
    STARTS.iter().find(|start| start.protocols.iter().any(|name| name == protocol))
}

/// The protocols that the page can open without a scenario.
pub(crate) fn protocols(sandbox: &Sandbox) -> Vec<&'static str> {
    let opens =
        |name| of_protocol(sandbox, name).is_ok_and(|own| sandbox.load(&own.scenario).is_ok());
    let names = sandbox.runner.registry.protocols().map(|(name, _)| name);
    let mut names = Vec::from_iter(names.filter(|name| listed(name).is_some() || opens(name)));
    names.sort_by_key(|name| CORE.iter().position(|core| core == name).unwrap_or(CORE.len()));
    names
}

/// The start of the user's own protocol, or else of Raft.
pub(crate) fn first(sandbox: &Sandbox) -> Result<Session, String> {
    let names = protocols(sandbox).into_iter();
    let name = names.min_by_key(|name| (listed(name).is_some(), *name != "raft"));
    of_protocol(
        sandbox,
        name.ok_or("no protocol of this program opens by itself: name a scenario")?,
    )
}

pub(crate) fn of_protocol(sandbox: &Sandbox, name: &str) -> Result<Session, String> {
    let mut scenario = json!({
        "format_version": 2,
        "name": format!("{name}/play"),
        "protocol": name,
        "nodes": 5,
        "network": { "latency": { "uniform": ["10ms", "15ms"] } },
        "workloads": [],
        "end": { "heal_at": "20s" },
        "checks": [{ "promised": { "optional": "a player may go beyond what is promised" } }],
    });
    let fields = match listed(name) {
        Some(start) => start.fields.clone(),
        None => generated_fields(sandbox, name)?,
    };
    for (key, value) in fields {
        scenario[key] = value;
    }
    let seed = if scenario["workloads"] == json!([]) { 0 } else { SEED_WITH_CLIENTS };
    Ok(Session::new(scenario, seed))
}

fn generated_fields(sandbox: &Sandbox, protocol: &str) -> Result<Map<String, Value>, String> {
    let file =
        json!({ "format_version": 2, "name": "play", "protocol": protocol, "generate": true });
    let generated = sandbox.open_text(&file.to_string())?.scenario;
    let field = |key: &&str| Some(((*key).to_owned(), generated.get(key)?.clone()));
    Ok(GENERATED_FIELDS.iter().filter_map(field).collect())
}
