//! Describes protocols and services as plain data, so that validation can look up their names. The
//! registry builds this catalog.

use std::fmt;
use std::sync::Arc;

use seedbed_interface::{OptionsError, Preset, ScenarioDefaults, ScenarioOutline, Tolerance};
use seedbed_sim::{TransportNeeds, VecMap};
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::document::Document;
use crate::error::Error;
use crate::faults::RandomKind;
use crate::generate::{GeneratedField, GeneratorStreams};
use crate::names::suggest;
use crate::path::Path;

/// Validates the raw JSON options of a workload, check, verb or `params`. Returns errors with their
/// source locations.
pub type OptionsCheck = Callback<dyn Fn(&Document, &Path, &Value) -> Vec<Error> + Send + Sync>;

impl OptionsCheck {
    /// Wraps a validation function.
    pub fn new(
        find: impl Fn(&Document, &Path, &Value) -> Vec<Error> + Send + Sync + 'static,
    ) -> OptionsCheck {
        Callback(Arc::new(find))
    }
}

/// A check that the options deserialize as `T`.
#[must_use]
pub fn options_of<T: DeserializeOwned>() -> OptionsCheck {
    let read = |value: &Value| seedbed_interface::decode::<T>(value).err();
    OptionsCheck::new(move |document, path, value| document.errors_at(path, value, &read))
}

/// The tolerance of a protocol, for its `params` and a number of hosts.
pub type ToleranceOf = dyn Fn(&Value, u64) -> Tolerance + Send + Sync;

/// Returns the problem, if any, with the number of hosts that have each role.
pub type RolesCheck = dyn Fn(&Value, &dyn Fn(&str) -> u64) -> Option<String> + Send + Sync;

/// The defaults of a protocol's scenarios, with the general rules applied.
pub type DefaultsOf = dyn Fn(&ScenarioOutline<'_>) -> ScenarioDefaults + Send + Sync;

/// The completion time of a protocol's contract, for these params and this number of hosts.
pub type CompletionTimeOf = dyn Fn(&Value, u64) -> std::time::Duration + Send + Sync;

/// The hosts that an operation names.
pub type HostsOf = dyn Fn(&Value) -> Vec<u32> + Send + Sync;

/// The input of a [`Completion`].
#[derive(Clone, Debug)]
pub struct GenerateRequest<'a> {
    /// The fields to generate. The values that the scenario has must stay.
    pub fields: Vec<GeneratedField>,
    /// The kinds of faults to leave out.
    pub without: Vec<RandomKind>,
    /// The source of all decisions.
    pub streams: GeneratorStreams,
    /// The names that a declaration may use.
    pub catalog: &'a Catalog,
}

/// Why a [`Completion`] failed.
#[derive(Clone, Debug)]
pub enum GenerateError {
    /// The scenario has a mistake. The path starts at its root.
    Scenario(OptionsError),
    /// The `generated_fields` of the protocol or its service have a mistake.
    Declaration {
        /// The error message, with the place in the source code.
        message: String,
        /// A suggested fix.
        help: Option<String>,
    },
}

impl From<OptionsError> for GenerateError {
    fn from(error: OptionsError) -> GenerateError {
        GenerateError::Scenario(error)
    }
}

/// Adds the requested fields to a scenario.
pub type Completion =
    dyn Fn(&mut Value, &GenerateRequest<'_>) -> Result<(), GenerateError> + Send + Sync;

/// A shared function that a protocol or service supplies.
pub struct Callback<F: ?Sized>(pub Arc<F>);

impl<F: ?Sized> Clone for Callback<F> {
    fn clone(&self) -> Self {
        Callback(self.0.clone())
    }
}

impl<F: ?Sized> fmt::Debug for Callback<F> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Callback")
    }
}

/// A named item in the catalog.
#[derive(Clone, Debug, Default)]
pub struct Entry {
    /// Its name in scenarios.
    pub name: String,
    /// A one-line description.
    pub about: String,
    /// Validates its options. If `None`, any options are accepted.
    pub options: Option<OptionsCheck>,
    /// The JSON schema of its options, with their ranges; `null` if it has none.
    pub schema: Value,
    /// For a measure: what a scenario must have for it to apply.
    pub need: Option<MeasureNeed>,
}

impl Entry {
    /// An entry whose options, if it has any, are not checked.
    #[must_use]
    pub fn new(name: impl Into<String>, about: impl Into<String>) -> Entry {
        Entry { name: name.into(), about: about.into(), ..Entry::default() }
    }

    /// Requires the options to deserialize as `T`.
    #[must_use]
    pub fn with_options<T: DeserializeOwned>(mut self) -> Entry {
        self.options = Some(options_of::<T>());
        self
    }
}

/// What a measure needs in order to have a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MeasureNeed {
    /// Operations, from a workload or a script.
    Clients,
    /// Operations of a service that tells reads from writes.
    Reads,
    /// A protocol with milestones of convergence.
    Convergence,
    /// The workload of this name.
    Workload(&'static str),
    /// A script.
    Script,
    /// A search over schedules.
    Search,
}

/// All names that a scenario can use.
#[derive(Clone, Debug, Default)]
pub struct Catalog {
    /// The protocols by name.
    pub protocols: VecMap<String, ProtocolEntry>,
    /// The services by name.
    pub services: VecMap<String, ServiceEntry>,
    /// Checks that every protocol has, beside `milestone` and `without`.
    pub checks: Vec<Entry>,
    /// Measures that every protocol has.
    pub measures: Vec<Entry>,
    /// Properties that every protocol can violate (`node-panicked`).
    pub properties: Vec<Entry>,
    /// The built-in protocols that this program lacks, if it knows them.
    pub missing: Option<MissingProtocols>,
}

/// Built-in protocols that a program was built without.
#[derive(Clone, Debug)]
pub struct MissingProtocols {
    /// Their names.
    pub names: Vec<&'static str>,
    /// Says how to get the complete program.
    pub help: String,
}

impl Catalog {
    /// The schema of a workload's options. `null` if none of the protocols has that workload.
    pub(crate) fn workload_schema<'a>(
        &self,
        mut protocols: impl Iterator<Item = &'a str>,
        workload: &str,
    ) -> &Value {
        let entry = protocols.find_map(|name| {
            let service = self.services.get(self.protocols.get(name)?.service.as_ref()?)?;
            service.workloads.iter().find(|entry| entry.name == workload)
        });
        entry.map_or(&Value::Null, |entry| &entry.schema)
    }

    /// The message and the help of the error about a protocol that is not in this catalog.
    pub(crate) fn unknown_protocol(&self, name: &str) -> (String, String) {
        if let Some(missing) = &self.missing
            && missing.names.contains(&name)
        {
            return (format!("this build lacks the protocol `{name}`"), missing.help.clone());
        }
        let help = suggest(name, self.protocols.keys().map(String::as_str));
        let help = help.unwrap_or_else(|| "this program has no protocols".to_owned());
        (format!("unknown protocol `{name}`"), help)
    }
}

/// The catalog entry of a protocol.
#[derive(Clone, Debug, Default)]
pub struct ProtocolEntry {
    /// A one-line description.
    pub about: String,
    /// The values of `preset`.
    pub presets: Vec<Preset>,
    /// Its host roles. Empty if all hosts are alike.
    pub roles: Vec<Entry>,
    /// Its own selectors (`leader`).
    pub selectors: Vec<Entry>,
    /// Its milestones.
    pub milestones: Vec<Entry>,
    /// Its message kinds, including nested ones (`raft/request-vote`). Client message kinds are
    /// common to all protocols.
    pub kinds: Vec<String>,
    /// Its planted bugs, the values of `params.bug`.
    pub bugs: Vec<Entry>,
    /// Its invariants, including those of embedded protocols.
    pub invariants: Vec<Entry>,
    /// Its own measures.
    pub measures: Vec<Entry>,
    /// The measures that every run takes.
    pub main_measures: &'static [&'static str],
    /// Whether it has milestones of convergence.
    pub converges: bool,
    /// Whether it can do so while clients write.
    pub converges_under_load: bool,
    /// Whether its service tells reads from writes.
    pub has_reads: bool,
    /// Supplies the fields that a scenario leaves out.
    pub defaults: Option<Callback<DefaultsOf>>,
    /// The time in which it expects to serve its clients again after a fault.
    pub completion_time: Option<Callback<CompletionTimeOf>>,
    /// Validates `params`.
    pub params: Option<OptionsCheck>,
    /// The JSON schema of `params`, with their ranges; `null` if it has none.
    pub schema: Value,
    /// Whether it reads a scenario's `inputs`.
    pub takes_inputs: bool,
    /// The transports that it depends on.
    pub transport: TransportNeeds,
    /// The service that it offers.
    pub service: Option<String>,
    /// The faults that it tolerates for a given number of hosts. If `None`, it tolerates all
    /// faults.
    pub tolerance: Option<Callback<ToleranceOf>>,
    /// Validates the roles in `nodes`, for its `params`.
    pub check_roles: Option<Callback<RolesCheck>>,
    /// Whether it defines cores, which `core_only` requires.
    pub names_cores: bool,
    /// Generates the fields that a scenario leaves to the seed.
    pub completion: Option<Callback<Completion>>,
}

/// The catalog entry of a service, shared by all protocols that offer it.
#[derive(Clone, Debug, Default)]
pub struct ServiceEntry {
    /// Its workloads.
    pub workloads: Vec<Entry>,
    /// Its history checkers and bounds.
    pub checks: Vec<Entry>,
    /// The kinds of its operations.
    pub operation_kinds: Vec<&'static str>,
    /// Its script verbs.
    pub verbs: Vec<Entry>,
    /// Validates an operation (`op` of `submit` and `agree`).
    pub operation: Option<OptionsCheck>,
    /// Validates an operation's result (`ret` of `ask` and `submit`).
    pub ret: Option<OptionsCheck>,
    /// Returns the hosts that an operation names, numbered from 1. Empty for an invalid operation.
    pub hosts_named: Option<Callback<HostsOf>>,
}
