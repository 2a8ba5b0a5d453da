//! Generates the hosts and the healthy network.
//!
//! These settings last beyond the heal, so they are mild: the protocol must make progress with
//! them. `hardware.rs` makes them harsher for some seeds.

use seedbed_interface::AnyParams;
use seedbed_sim::TransportNeeds;
use serde_json::{Value, json};

use super::scope::FaultScope;
use super::{ChosenFields, Draft, Generator, chance, is_stream, merge_missing, pick};
use crate::format::Nanos;
use crate::format::generate::{GeneratorStreams, draw_between};

/// Generated faults name single hosts and links, which suits only clusters up to this size.
pub(super) const HOSTS_MAX: u64 = 100;
/// Most bugs need only three hosts, and small clusters run fastest.
const HOST_COUNTS: [u64; 12] = [1, 2, 3, 3, 3, 3, 3, 4, 5, 5, 5, 7];
const ROLE_COUNTS: [u64; 6] = [1, 1, 1, 2, 3, 4];
/// The most attempts to generate role counts that the protocol accepts.
const ATTEMPTS_MAX: u64 = 200;
/// The longest mean latency of a healthy network.
const LATENCY_MAX: u64 = 20_000_000;
/// The latencies that `Declaration::calm` promises.
const CALM_NETWORK_LATENCY: Nanos = Nanos(100_000);
const CALM_DISK_LATENCY: Nanos = Nanos(50_000);

/// Adds `nodes`, and the fields that go with them.
pub(super) fn add_nodes(
    scenario: &mut Value,
    generator: &Generator,
    params: &dyn AnyParams,
    declared: &ChosenFields,
    streams: GeneratorStreams,
) {
    let mut generated = json!({});
    if let Some(inputs) = &declared.inputs {
        generated["inputs"] = inputs.clone();
    }
    if scenario.get("nodes").is_none() {
        let mut nodes = match &declared.nodes {
            Some(nodes) => nodes.clone(),
            None => generate_nodes(generator, params, streams),
        };
        if let Some(roles) = nodes.as_object_mut() {
            roles.retain(|_, hosts| *hosts != 0);
        }
        let zones = declared.zones.clone().or_else(|| generate_zones(&nodes, streams));
        if let Some(zones) = zones.filter(|zones| *zones != json!({})) {
            generated["zones"] = zones;
        }
        if declared.spare > 0 {
            generated["spare"] = json!(declared.spare);
        }
        generated["nodes"] = nodes;
    }
    if scenario.get("zones").is_some() {
        generated.as_object_mut().and_then(|fields| fields.remove("zones"));
    }
    merge_missing(scenario, generated);
}

fn generate_nodes(
    generator: &Generator,
    params: &dyn AnyParams,
    streams: GeneratorStreams,
) -> Value {
    let roles = generator.protocol.info().roles;
    let mut rng = streams.open("nodes");
    if roles.is_empty() {
        return json!(pick(&mut rng, &HOST_COUNTS));
    }
    let mut nodes = json!({});
    for _ in 0..ATTEMPTS_MAX {
        for (role, _) in roles {
            nodes[*role] = json!(pick(&mut rng, &ROLE_COUNTS));
        }
        if params.check_roles(&|role| nodes[role].as_u64().unwrap_or(0)).is_ok() {
            break;
        }
    }
    nodes
}

/// A quarter of the clusters spread their hosts over two or three zones.
fn generate_zones(nodes: &Value, streams: GeneratorStreams) -> Option<Value> {
    let hosts = match nodes.as_object() {
        Some(roles) => roles.values().map(Value::as_u64).sum::<Option<u64>>()?,
        None => nodes.as_u64()?,
    };
    let mut rng = streams.open("zones");
    if hosts < 2 || !chance(&mut rng, 1, 4) {
        return None;
    }
    let count = rng.range(2..4).min(hosts);
    let mut zones = json!({});
    for (name, first) in ["east", "west", "north"].into_iter().zip(1..=count) {
        let members = (first..=hosts).step_by(count as usize);
        zones[name] = members.map(|number| format!("n{number}")).collect();
    }
    Some(zones)
}

impl Draft<'_> {
    /// The value of `hosts`. Without a `scope`, all disks are fast and all clocks are right.
    pub(super) fn host_settings(&self, scope: Option<&FaultScope>) -> Value {
        let mut rng = self.streams.open("hosts");
        let slowest = (self.pace.shortest / 5).min(LATENCY_MAX);
        let usual = draw_between(&mut rng, slowest / 50, slowest);
        let sync = self.regime.sync().unwrap_or(usual);
        let latency = if self.declared.is_calm {
            json!(CALM_DISK_LATENCY)
        } else {
            json!({ "uniform": [Nanos(sync / 10), Nanos(sync)] })
        };
        let mut settings = vec![json!({ "select": "all", "disk": { "latency": latency } })];
        if let Some(scope) = scope {
            settings.extend(self.wrong_clocks(scope));
            settings.extend(self.slow_disks(scope));
            settings.extend(self.hosts_with_other_options());
        }
        settings.extend_from_slice(&self.declared.hosts);
        Value::from(settings)
    }

    /// The value of `network`. If `is_calm`, the network loses and delays nothing by itself.
    pub(super) fn network(&self, is_calm: bool) -> Value {
        let mut rng = self.streams.open("network");
        let slowest = (self.pace.shortest / 10).min(LATENCY_MAX);
        let mean = draw_between(&mut rng, slowest / 10, slowest);
        let needs_synchrony = self.contract.tolerance.needs_synchrony();
        let is_calm = is_calm || self.declared.is_calm || needs_synchrony;
        let latency = if self.declared.is_calm {
            json!(CALM_NETWORK_LATENCY)
        } else if let Some(latency) = self.regime.latency(&self.pace) {
            latency
        } else if is_calm || chance(&mut rng, 1, 2) {
            json!({ "uniform": [Nanos(mean / 5), Nanos(2 * mean)] })
        } else {
            json!({ "exponential": { "mean": Nanos(mean), "min": Nanos(mean / 5) } })
        };
        let mut generated = json!({ "latency": latency });

        let mut sometimes = |field: &str, percent_max: u64| {
            if !is_calm && chance(&mut rng, 1, 2) {
                generated[field] = json!(format!("{}%", rng.range(1..percent_max + 1)));
            }
        };
        sometimes("loss", 2);
        sometimes("reorder", 5);
        if self.can_duplicate() {
            sometimes("duplicate", 5);
        }
        // These priorities end at the heal.
        if !is_calm && self.hosts.len() > 2 && chance(&mut rng, 1, 8) {
            generated["priorities"] = json!(rng.range(1..4));
        }
        let mut network = self.declared.network.clone().unwrap_or_else(|| json!({}));
        merge_missing(&mut network, generated);
        network
    }

    /// Fits a generated `network` to the streams that the scenario has asked for.
    pub(super) fn adapt_to_streams(&self, network: &mut Value) {
        network.as_object_mut().and_then(|network| network.remove("duplicate"));
        // The network still loses messages after the heal. If each loss stalled its stream for
        // longer than the protocol's timeouts, no leader would last.
        let retransmit = Nanos((self.pace.shortest / 5).clamp(1, 2 * LATENCY_MAX));
        merge_missing(network, json!({ "retransmit": retransmit }));
    }

    /// Streams never duplicate a message.
    pub(super) fn can_duplicate(&self) -> bool {
        let needs = self.generator.words.transport;
        let has_streams = needs.contains(TransportNeeds::STREAMS)
            || self.declared.network.as_ref().is_some_and(is_stream);
        !has_streams || needs.contains(TransportNeeds::DATAGRAMS)
    }
}
