//! Fits the clients to a scenario that is slower than their defaults assume.
//!
//! Clients that give up too soon, or that queue behind their own operations, would make a plot
//! describe them and not the system.

use std::time::Duration;

use serde_json::{Value, json};

use crate::catalog::Catalog;
use crate::faults::FaultSpec;
use crate::latency::Latency;
use crate::spec::Scenario;
use crate::units::Nanos;

/// An operation takes up to two exchanges, and a client should have time for eight attempts that
/// each last twice as long.
const EXCHANGES_PER_TIMEOUT: u32 = 32;
/// The clients of a default workload keep up with their rate while an exchange takes this long.
const EXCHANGE_MAX: Duration = Duration::from_millis(200);
/// They become at most this many times as numerous.
const GROWTH_MAX: u64 = 100;
/// No timeout is longer than this.
const TIMEOUT_MAX: Duration = Duration::from_secs(3600);

/// Raises the `timeout` of each workload that states none. If the workloads are the default ones,
/// also adds clients. Returns whether anything has changed.
pub(super) fn fit_clients(file: &mut Value, scenario: &Scenario, catalog: &Catalog) -> bool {
    let (exchange, slowness) = (exchange_time(scenario), slowness(scenario, catalog));
    let for_network = Duration::from_secs(exchange.saturating_mul(EXCHANGES_PER_TIMEOUT).as_secs());
    let growth = (exchange.div_duration_f64(EXCHANGE_MAX).ceil() as u64).min(GROWTH_MAX);
    let mut has_changed = false;
    for (index, workload) in scenario.workloads.iter().enumerate() {
        let schema = catalog.workload_schema(scenario.protocol.names(), &workload.name);
        let usual = schema["properties"]["timeout"]["default"].as_str();
        let Some(Ok(usual)) = usual.map(Nanos::parse) else { continue };
        let options = file["workloads"][index].get_mut(&workload.name);
        let Some(Value::Object(options)) = options else { continue };
        if options.contains_key("timeout") {
            continue;
        }
        let timeout = usual.duration().saturating_mul(slowness).max(for_network).min(TIMEOUT_MAX);
        if timeout > usual.duration() {
            options.insert("timeout".to_owned(), json!(Nanos(timeout.as_nanos() as u64)));
            has_changed = true;
        }
        let has_default_rate =
            scenario.defaulted.contains(&"workloads") && options.contains_key("rate");
        if let Some(clients) = options.get("clients").and_then(Value::as_u64)
            && has_default_rate
            && growth > 1
        {
            options.insert("clients".to_owned(), json!(clients * growth));
            has_changed = true;
        }
    }
    has_changed
}

/// How many times as long as with their default options the protocols need to recover.
fn slowness(scenario: &Scenario, catalog: &Catalog) -> u32 {
    let of_protocol = |name: &str| {
        let completion_time = catalog.protocols.get(name)?.completion_time.as_ref()?;
        let time_with = |params| (completion_time.0)(params, scenario.nodes.count()).as_nanos();
        time_with(scenario.params_of(name)).checked_div(time_with(&Value::Null))
    };
    let slowest = scenario.protocol.names().filter_map(of_protocol).fold(1, u128::max);
    u32::try_from(slowest).unwrap_or(u32::MAX)
}

/// The mean time of the slowest round trip, with one sync. Single links do not count, because most
/// operations need not wait for one distant host. The default workload also allows for `delay`.
fn exchange_time(scenario: &Scenario) -> Duration {
    let mean = |latency: &Latency| Duration::from_nanos(latency.distribution().mean_ns());
    let network = &scenario.network;
    let mut latencies = Vec::from_iter(network.latency.as_ref());
    latencies.extend(network.zones.values().flat_map(|row| row.values()));
    if let Some(wan) = network.wan {
        for from in scenario.zones.keys() {
            latencies.extend(scenario.zones.keys().filter_map(|to| wan.latency(from, to)));
        }
    }
    if scenario.defaulted.contains(&"workloads") {
        for (_, fault) in scenario.all_faults() {
            if let FaultSpec::Delay(delay) = fault {
                latencies.push(&delay.by);
            }
        }
    }
    let disks = scenario.hosts.iter().filter_map(|host| host.disk.as_ref()?.latency.as_ref());
    let one_way = latencies.into_iter().map(mean).max().unwrap_or_default();
    one_way.saturating_mul(2).saturating_add(disks.map(mean).max().unwrap_or_default())
}
