//! A protocol's options, with the overrides of hosts and faults.

use serde_json::Value;

use super::Scenario;
use crate::faults::FaultSpec;
use crate::hosts::HostSettings;
use crate::path::Path;

impl Scenario {
    /// The `params` of one of its protocols; `null` if the file gives none.
    #[must_use]
    pub fn params_of(&self, protocol: &str) -> &Value {
        if self.protocol.is_list() {
            self.params.get(protocol).unwrap_or(&Value::Null)
        } else {
            &self.params
        }
    }

    /// A protocol's `params` for an entry of `hosts`. The entry's fields override the scenario's,
    /// recursively.
    #[must_use]
    pub fn params_of_host(&self, protocol: &str, host: &HostSettings) -> Value {
        let mut params = self.params_of(protocol).clone();
        if let Some(of_host) = &host.params {
            self.merge_params(protocol, &mut params, of_host);
        }
        params
    }

    /// The `params` overrides of all faults, with their paths. Includes sequences and the script.
    #[must_use]
    pub fn fault_params(&self) -> Vec<(String, &Value)> {
        let faults = self.all_faults().into_iter();
        let path =
            |place: Path, fault: &FaultSpec| place.key(fault.key()).key("params").to_string();
        faults.filter_map(|(place, fault)| Some((path(place, fault), fault.params()?))).collect()
    }

    /// Applies the `params` override of a host or fault to a protocol's `params`.
    pub fn merge_params(&self, protocol: &str, params: &mut Value, over: &Value) {
        Scenario::merge_keyed_params(protocol, self.protocol.is_list(), params, over);
    }

    /// Like [`Scenario::merge_params`]. `keyed` says whether `over` is keyed by protocol.
    pub fn merge_keyed_params(protocol: &str, keyed: bool, params: &mut Value, over: &Value) {
        let over = if keyed { over.get(protocol) } else { Some(over) };
        if let Some(over) = over {
            merge(params, over);
        }
    }
}

/// Merges objects recursively. Any other value replaces the base.
fn merge(base: &mut Value, over: &Value) {
    match (base, over) {
        (Value::Object(base), Value::Object(over)) => {
            for (key, value) in over {
                merge(base.entry(key.clone()).or_insert(Value::Null), value);
            }
        }
        (base, over) => *base = over.clone(),
    }
}
