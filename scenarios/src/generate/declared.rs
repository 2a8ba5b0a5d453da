//! Makes the choices of the declarations for one seed.

use seedbed_interface::{Declaration, DeclaredValue, JsonField, OmittedFaults};
use serde_json::Value;

use super::merge_missing;
use crate::format::Nanos;
use crate::format::generate::{GeneratorStreams, resolve_choices};

/// The declared fields of one scenario, without choices. [`Declaration`] describes them.
///
/// The JSON values go into the scenario in their author's notation.
#[derive(Default)]
pub(super) struct ChosenFields {
    pub(super) params: Value,
    pub(super) nodes: Option<Value>,
    pub(super) spare: u64,
    pub(super) zones: Option<Value>,
    pub(super) hosts: Vec<Value>,
    pub(super) network: Option<Value>,
    pub(super) inputs: Option<Value>,
    pub(super) workloads: Option<Vec<Value>>,
    pub(super) crowds: Vec<Value>,
    pub(super) checks: Option<Vec<Value>>,
    pub(super) without_faults: Vec<OmittedFaults>,
    pub(super) mixable_options: Vec<String>,
    pub(super) warm_up: Option<Nanos>,
    pub(super) work_time: Option<Nanos>,
    pub(super) core_only: bool,
    pub(super) is_calm: bool,
}

impl ChosenFields {
    /// The fields of the protocol replace those of its service.
    pub(super) fn new(
        service: &Declaration,
        protocol: &Declaration,
        streams: GeneratorStreams,
    ) -> ChosenFields {
        let mut chosen = ChosenFields::default();
        chosen.add(service, "service", streams);
        chosen.add(protocol, "protocol", streams);
        chosen
    }

    /// The streams are named as in [`resolve_choices`]. Other names would change the digests.
    fn add(&mut self, declaration: &Declaration, stream: &str, streams: GeneratorStreams) {
        match declaration {
            Declaration::OneOf(alternatives) => {
                let chosen = streams.open(stream).pick(alternatives).expect("an alternative");
                self.add(chosen, &format!("{stream}?"), streams);
            }
            Declaration::Fields(fields) => {
                // A calm run has its own latencies, in place of those of the service.
                if fields.is_calm {
                    self.network = None;
                    self.hosts.clear();
                }
                // The crowds of a service suit only its own workloads.
                if fields.values.iter().any(|value| value.field == JsonField::Workloads) {
                    self.crowds.clear();
                }
                for DeclaredValue { field, json, .. } in &fields.values {
                    let mut value = json.clone();
                    resolve_choices(&mut value, &format!("{stream}.{}", field.key()), streams);
                    self.set(*field, value);
                }
                self.without_faults.extend_from_slice(&fields.without_faults);
                self.mixable_options.extend_from_slice(&fields.mixable_options);
                self.warm_up = fields.warm_up.or(self.warm_up);
                self.work_time = fields.work_time.or(self.work_time);
                self.core_only |= fields.core_only;
                self.is_calm |= fields.is_calm;
            }
        }
    }

    /// `validate.rs` reports a value of the wrong type.
    fn set(&mut self, field: JsonField, value: Value) {
        match field {
            JsonField::Params => {
                let earlier = std::mem::replace(&mut self.params, value);
                merge_missing(&mut self.params, earlier);
            }
            JsonField::Nodes => self.nodes = Some(value),
            JsonField::Spare => self.spare = value.as_u64().unwrap_or(0),
            JsonField::Zones => self.zones = Some(value),
            JsonField::Hosts => self.hosts = value.as_array().cloned().unwrap_or_default(),
            JsonField::Network => self.network = Some(value),
            JsonField::Inputs => self.inputs = Some(value),
            JsonField::Workloads => self.workloads = value.as_array().cloned(),
            JsonField::Crowds => self.crowds = value.as_array().cloned().unwrap_or_default(),
            JsonField::Checks => self.checks = value.as_array().cloned(),
        }
    }
}
