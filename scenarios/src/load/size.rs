//! Refuses a cluster whose nodes cannot even boot within `limits.memory`.
//!
//! A node that keeps an entry for every host makes memory grow with the square of the cluster.
//! Booting two small clusters reveals that, so no protocol has to declare it.

use std::panic::{AssertUnwindSafe, catch_unwind};

use seedbed_interface::{AnyProtocol, OptionsError, Setup};
use seedbed_sim::control::Limits;
use seedbed_sim::{NodeId, SimTime};
use serde_json::{Value, json};

use crate::format::{Nodes, Scenario, Size};
use crate::run::hosts_of;

/// The sizes of the two clusters that are booted. From 128 on, a host's number takes two bytes.
const SMALL: u64 = 130;
const LARGE: u64 = 330;
/// A cluster of up to this size reaches the limit soon enough by itself.
const UNCHECKED_MAX: u64 = 2_000;
/// A role with up to this many hosts keeps them all in the small clusters.
const FIXED_ROLE_MAX: u64 = 20;

/// Fails if the hosts alone would exceed the scenario's memory limit.
pub(super) fn check_cluster_fits(
    protocol: &dyn AnyProtocol,
    scenario: &Scenario,
) -> Result<(), OptionsError> {
    let hosts = scenario.nodes.count() + u64::from(scenario.spare);
    if hosts <= UNCHECKED_MAX {
        return Ok(());
    }
    let per_pair = bytes_per_pair(protocol, scenario).unwrap_or(0);
    let needed = |hosts: u64| {
        Limits::initial_memory(hosts, 0).saturating_add((hosts * hosts).saturating_mul(per_pair))
    };
    let limit = scenario.limits.memory;
    if needed(hosts) <= limit.0 {
        return Ok(());
    }
    let unit = if needed(hosts) < 1 << 30 { 1 << 20 } else { 1 << 30 };
    let reason = if per_pair > 0 { ", because each keeps an entry for every other" } else { "" };
    let message = format!(
        "{hosts} hosts of `{}` need about {} of memory{reason}, and `limits.memory` is {limit}: \
         use fewer, or raise the limit",
        protocol.name(),
        Size(needed(hosts).div_ceil(unit).saturating_mul(unit)),
    );
    Err(OptionsError::new("nodes", message))
}

/// The memory that a node needs for each other host. `None` if it needs none, or is unknown.
fn bytes_per_pair(protocol: &dyn AnyProtocol, scenario: &Scenario) -> Option<u64> {
    // Loading a file never starts a program or a process.
    let params = protocol.params(scenario.params_of(protocol.name())).ok()?;
    let is_in_process = protocol.isolation().is_none() && params.programs().is_empty();
    if !is_in_process || !scenario.imports.is_empty() {
        return None;
    }
    // A protocol that panics does so again in its run, which reports it.
    let mean = |hosts| {
        catch_unwind(AssertUnwindSafe(|| mean_node_bytes(protocol, scenario, hosts))).ok().flatten()
    };
    let (growth, added_hosts) = (mean(LARGE)?.saturating_sub(mean(SMALL)?), LARGE - SMALL);
    // An entry takes at least a byte. State that grows more slowly may grow with the logarithm.
    (growth >= added_hosts).then(|| Limits::node_memory(growth) / added_hosts)
}

/// The mean encoded size of a node that has just booted, in a cluster of about `hosts` hosts.
fn mean_node_bytes(protocol: &dyn AnyProtocol, scenario: &Scenario, hosts: u64) -> Option<u64> {
    let scaled = |count: u64| {
        (count * hosts).div_ceil(scenario.nodes.count()).max(count.min(FIXED_ROLE_MAX))
    };
    let nodes: Value = match &scenario.nodes {
        Nodes::Plain(_) => json!(hosts),
        Nodes::Roles(roles) => {
            roles.iter().map(|(role, set)| (role.clone(), scaled(set.count()))).collect()
        }
    };
    let model = Scenario::from_json(&json!({
        "protocol": protocol.name(),
        "params": scenario.params_of(protocol.name()),
        "nodes": nodes,
        "boot_spread": "0s",
        "limits": { "events": 4 * hosts, "memory": "256MiB" },
    }));
    let model = model.ok()?;
    let (config, _) = hosts_of(protocol, &model).ok()?;
    let params = protocol.params(model.params_of(protocol.name())).ok()?;
    let count = config.hosts.len();
    let mut run = protocol.start(Setup {
        config,
        host_params: vec![params.clone(); count],
        params,
        is_checked: &|_| false,
        is_measured: &|_| false,
    });
    run.kernel_mut().run(SimTime::ZERO);
    let total: u64 = (0..count as u32).map(|index| run.memory(NodeId::host(index))).sum();
    Some(total / count as u64)
}
