//! What there is to name: protocols and services as plain data, filled by whoever knows them.

use std::fmt;
use std::sync::Arc;

use seedbed_sim::VecMap;
use seedbed_terms::Tolerance;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::document::Document;
use super::error::Error;
use super::path::Path;
use super::units::Nanos;

/// Checks raw options (of a workload, a check, a verb, or `params`) and says what is wrong, with
/// places.
pub type OptionsCheck = Answer<dyn Fn(&Document, &Path, &Value) -> Vec<Error> + Send + Sync>;

impl OptionsCheck {
    /// A check by any means.
    pub fn new(
        find: impl Fn(&Document, &Path, &Value) -> Vec<Error> + Send + Sync + 'static,
    ) -> OptionsCheck {
        Answer(Arc::new(find))
    }
}

/// The check that options can be read as a type.
#[must_use]
pub fn options_of<T: DeserializeOwned>() -> OptionsCheck {
    let read = |value: &Value| seedbed_terms::decode::<T>(value).err();
    OptionsCheck::new(move |document, path, value| document.mistakes_at(path, value, &read))
}

/// The liveness bound that some `params` give that many hosts.
pub type BoundOf = dyn Fn(&Value, u64) -> Option<Nanos> + Send + Sync;

/// The hosts that an operation names.
pub type HostsOf = dyn Fn(&Value) -> Vec<u32> + Send + Sync;

/// Something that only the protocol or the service knows: a shared function.
pub struct Answer<F: ?Sized>(pub Arc<F>);

impl<F: ?Sized> Clone for Answer<F> {
    fn clone(&self) -> Self {
        Answer(self.0.clone())
    }
}

impl<F: ?Sized> fmt::Debug for Answer<F> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Answer")
    }
}

/// Something with a name.
#[derive(Clone, Debug, Default)]
pub struct Entry {
    /// Its name in scenarios.
    pub name: String,
    /// A line about it.
    pub about: String,
    /// What checks its options; any are taken if absent.
    pub options: Option<OptionsCheck>,
    /// The JSON schema of its options, with their ranges; `null` if it has none.
    pub schema: Value,
}

impl Entry {
    /// An entry whose options, if it has any, are not checked.
    #[must_use]
    pub fn new(name: impl Into<String>, about: impl Into<String>) -> Entry {
        Entry { name: name.into(), about: about.into(), ..Entry::default() }
    }

    /// The same with options of a type.
    #[must_use]
    pub fn with_options<T: DeserializeOwned>(mut self) -> Entry {
        self.options = Some(options_of::<T>());
        self
    }
}

/// What a scenario may name.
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
    /// Invariants that every protocol has, beside its own.
    pub invariants: Vec<Entry>,
    /// Properties that every protocol can violate (`node-panicked`).
    pub properties: Vec<Entry>,
}

/// What a protocol brings.
#[derive(Clone, Debug, Default)]
pub struct ProtocolEntry {
    /// A line about it.
    pub about: String,
    /// The host roles it knows; none if all hosts are alike.
    pub roles: Vec<Entry>,
    /// Its own selectors (`leader`).
    pub selectors: Vec<Entry>,
    /// Its milestones.
    pub milestones: Vec<Entry>,
    /// Its message kinds, nested ones included (`raft/vote`). Those of clients are everybody's.
    pub kinds: Vec<String>,
    /// Its planted bugs, the values of `params.bug`.
    pub bugs: Vec<Entry>,
    /// Its invariants, lifted ones included.
    pub invariants: Vec<Entry>,
    /// Its own measures.
    pub measures: Vec<Entry>,
    /// What checks `params`.
    pub params: Option<OptionsCheck>,
    /// The JSON schema of `params`, with their ranges; `null` if it has none.
    pub schema: Value,
    /// Whether it finds files that a scenario gives as `inputs`.
    pub takes_inputs: bool,
    /// The service that it offers.
    pub service: Option<String>,
    /// What it tolerates, of so many hosts; anything if absent.
    pub tolerance: Option<Answer<dyn Fn(u64) -> Tolerance + Send + Sync>>,
    /// Whether it names cores, for `core_only`.
    pub names_cores: bool,
    /// Its liveness bound, from its `params` and the number of hosts.
    pub liveness_bound: Option<Answer<BoundOf>>,
}

/// What a service brings to every protocol that offers it.
#[derive(Clone, Debug, Default)]
pub struct ServiceEntry {
    /// Its workloads.
    pub workloads: Vec<Entry>,
    /// Its history checkers and bounds.
    pub checks: Vec<Entry>,
    /// Its script verbs.
    pub verbs: Vec<Entry>,
    /// What checks an operation (`op` of `submit` and `agree`).
    pub operation: Option<OptionsCheck>,
    /// What checks what an operation returns (`ret` of `ask` and `submit`).
    pub ret: Option<OptionsCheck>,
    /// The hosts that an operation names, by number from 1; an operation that is wrong names none.
    pub hosts_named: Option<Answer<HostsOf>>,
}
