//! The general rules for the fields that neither a scenario nor its protocol supplies.

use std::time::Duration;

use seedbed_interface::{AnyProtocol, AnyService, Contract, ScenarioDefaults, ScenarioOutline};
use serde_json::{Value, json};

use crate::run::NO_ROLE;

/// At this rate, these clients keep up until an operation takes about half a second.
const CLIENTS: u32 = 10;
const RATE: &str = "10/s";

pub(super) fn defaults_of(
    protocol: &dyn AnyProtocol,
    contract: &Contract,
    outline: &ScenarioOutline<'_>,
) -> ScenarioDefaults {
    let info = protocol.info();
    let own = (info.defaults)(outline);
    let roles = match info.roles {
        [] | [(NO_ROLE, _), ..] => None,
        _ if own.roles.is_some() => own.roles,
        [(only, _)] => Some(json!({ *only: outline.hosts })),
        [(first, _), (second, _), ..] => {
            Some(json!({ *first: 1, *second: outline.hosts.saturating_sub(1) }))
        }
    };
    ScenarioDefaults {
        roles,
        workloads: own.workloads.or_else(|| light_workload(protocol.service(), contract)),
        aftermath: own.aftermath.or(Some(contract.recovery_time())),
        ..own
    }
}

/// A generated scenario has datagrams unless it says otherwise, because they give more faults.
pub(super) fn keep_datagrams(protocol: &dyn AnyProtocol, scenario: &mut Value) {
    let outline = ScenarioOutline { hosts: 1, params: &Value::Null, last_fault: Duration::ZERO };
    let network = &scenario["network"];
    let is_open = network.is_null() || (network.is_object() && network["transport"].is_null());
    if is_open && (protocol.info().defaults)(&outline).runs_on_streams {
        scenario["network"]["transport"] = json!("datagram");
    }
}

/// The first workload of the service. Without a `rate`, its clients would send as fast as they can.
/// They retry and space their operations evenly if they know how, so that the measures describe the
/// system. They are sticky if the protocol promises nothing to other clients.
fn light_workload(service: &dyn AnyService, contract: &Contract) -> Option<Value> {
    let ((name, _), schema) = service.workloads().into_iter().next()?;
    let mut light = json!({ "clients": CLIENTS, "rate": RATE });
    for (option, value) in service.default_options().as_object().into_iter().flatten() {
        light[option] = value.clone();
    }
    for option in ["retries", "even"] {
        if schema["properties"][option].is_object() {
            light[option] = json!(true);
        }
    }
    if contract.guarantees.iter().any(|guarantee| guarantee.needs_sticky_clients) {
        light["sticky"] = json!(true);
    }
    let candidates = [light, json!({})];
    let is_valid = |options: &Value| matches!(service.plan(name, options), Some(Ok(_)));
    candidates.into_iter().find(is_valid).map(|options| json!([{ name: options }]))
}
