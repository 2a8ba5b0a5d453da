//! The top-level type of a scenario file.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use seedbed_sim::control::HostNames;
use seedbed_sim::{NodeId, VecMap, VecSet};
use serde::de::{self, SeqAccess};
use serde::{Deserialize, Serialize, Serializer};
use serde_json::Value;
use serde_with::skip_serializing_none;

use crate::buggify::BuggifySettings;
use crate::end::{End, Limits};
use crate::error::Errors;
use crate::expect::{Check, ContractMode, Expect, Measure, MeasureOrName, PROMISED, read_measures};
use crate::faults::{FaultKind, FaultSpec, RandomKind};
use crate::generate::GeneratedFields;
use crate::host_names::NamedHost;
use crate::hosts::{HOSTS_MAX, HostSet, HostSettings, Nodes};
use crate::inputs::{Input, LoadedInputs};
use crate::known::KnownBug;
use crate::named::Named;
use crate::network::NetworkSettings;
use crate::notation::{
    Notations, deserialize_by_notations, is_default, one, read_list, write_one_or_many,
};
use crate::path::Path;
use crate::ranges::Ranges;
use crate::script::{Step, TimedAction};
use crate::search::SearchStage;
use crate::selector::{Selector, Targets};
use crate::units::{Nanos, Probability, ProbabilitySchema};
use crate::vary::VariedFields;

/// The version of the format that this build reads.
pub const FORMAT_VERSION: u32 = 1;

/// A scenario: the system to simulate, its workload, its faults, and the checks.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Scenario {
    /// The location of the JSON schema, for editors.
    #[serde(rename = "$schema")]
    pub schema: Option<String>,
    /// The version of the format: 1.
    #[schemars(range(min = 1, max = 1))]
    #[serde(default = "one::<u32>")]
    pub format_version: u32,
    /// A base file that supplies the top-level fields missing here. The path is absolute or
    /// relative to this file. Loading merges the base and removes this field.
    pub extends: Option<String>,
    /// The scenario's name, such as `kv/cut-leader`. Defaults to the name of its file.
    #[serde(default, skip_serializing_if = "is_default")]
    pub name: String,
    /// A description in one or two sentences.
    #[serde(default, skip_serializing_if = "is_default")]
    pub about: String,
    /// The protocol, or a list of protocols that offer the same service. Each protocol runs
    /// separately.
    pub protocol: Protocols,
    /// The fields that each seed generates from the declarations of the protocol. Values that the
    /// file gives for them stay. Loading removes this field.
    #[serde(default, skip_serializing_if = "is_default")]
    pub generate: GeneratedFields,
    /// The kinds of faults that `generate` leaves out.
    #[serde(default, skip_serializing_if = "is_default")]
    pub generate_without: Vec<RandomKind>,
    /// The protocol's options. With several protocols, an object keyed by protocol name.
    #[serde(default, skip_serializing_if = "is_default")]
    pub params: Value,
    /// The hosts: a number, a list of names, or an object that maps roles to hosts. If the protocol
    /// needs roles, it divides a number among them.
    #[serde(default = "default_nodes")]
    pub nodes: Nodes,
    /// Names for the hosts `n1`, `n2` and so on: `["db", "web"]`. Selectors, name lookups and
    /// reports use them. Select a host with a name such as `all` or `n2` as `host:all`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub names: Vec<NamedHost>,
    /// The number of extra hosts, which stay off until a `join` fault boots them.
    #[schemars(extend("range" = Ranges { valid: "0..1000000", usual: "0..1000" }))]
    #[serde(default, skip_serializing_if = "is_default")]
    pub spare: u32,
    /// Named sets of hosts (by host name or role): `{"east": ["n1", "n2"]}`. Clients in a zone
    /// use its network settings. A fault on a zone affects only its hosts.
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(with = "BTreeMap<String, Targets>")]
    pub zones: VecMap<String, Targets>,
    /// Clock, disk, CPU and `params` settings for specific hosts. Later entries win.
    #[serde(default, skip_serializing_if = "is_default")]
    pub hosts: Vec<HostSettings>,
    /// The network's latency, loss, bandwidth and transport.
    #[serde(default)]
    pub network: NetworkSettings,
    /// Each host boots at a random time between 0 and this value. `"0"` boots all hosts at
    /// once, in order.
    #[serde(default = "default_boot_spread")]
    pub boot_spread: Nanos,
    /// Files to place on the hosts before the first boot, for protocols that store files.
    #[serde(default, skip_serializing_if = "is_default")]
    pub inputs: Vec<Input>,
    /// The client workloads. Each entry maps a workload name to its options. A scenario without
    /// `script`, `search` and `end` gets a light workload by default.
    #[serde(default, skip_serializing_if = "is_default")]
    pub workloads: Vec<Named>,
    /// Periods in which no workload starts an operation. A burst follows each of them.
    #[serde(default, skip_serializing_if = "is_default")]
    pub silences: Vec<Silence>,
    /// Allows the workloads to complete no operation without making the run vacuous. The text gives
    /// the reason.
    pub optional_workloads: Option<String>,
    /// The faults to inject.
    #[serde(default, skip_serializing_if = "is_default")]
    pub faults: Vec<FaultSpec>,
    /// A milestone before which no entry of `faults` fires. Their times and `end.heal_at` then
    /// count from that milestone, and not from the start of the run.
    pub faults_after: Option<String>,
    /// The stages of a search over schedules. The search starts when the hosts have booted. A
    /// `script` or an `end` continues the run afterwards, in simulated time.
    #[serde(default, skip_serializing_if = "is_default")]
    pub search: Vec<SearchStage>,
    /// A sequence of operator actions and assertions.
    #[serde(default, skip_serializing_if = "is_default")]
    pub script: Vec<Step>,
    /// Actions by hand, in order of time. The playground writes one for each click. An action never
    /// changes an earlier event, and the run lasts at least 5 s beyond the last one.
    #[serde(default, skip_serializing_if = "is_default")]
    pub actions: Vec<TimedAction>,
    /// How a run ends. By default, it ends with its script or search. Without those, the heal
    /// follows the last fault by the time that the protocol needs to recover.
    pub end: Option<End>,
    /// Resource limits. A run that exceeds one ends with the verdict `unknown`.
    #[serde(default)]
    pub limits: Limits,
    /// Checks on each run, in addition to the invariants. The default is each history check that
    /// the protocol promises. A list replaces the default, so `[]` leaves only the invariants.
    /// A list that has only `without` keeps the default.
    pub checks: Option<Vec<Check>>,
    /// Maps milestones to the minimum share of seeds that must reach them.
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(with = "BTreeMap<String, ProbabilitySchema>")]
    pub sometimes: VecMap<String, Probability>,
    /// Milestones, message kinds and operations that this scenario need not reach. A sweep exempts
    /// a name only if all of the protocol's scenarios list it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub unreachable: Vec<String>,
    /// Numbers to measure in each run. A sweep shows them first, and checks their bounds, if any.
    #[serde(default, skip_serializing_if = "is_default", deserialize_with = "read_measures")]
    #[schemars(with = "Vec<MeasureOrName>")]
    pub measures: Vec<Measure>,
    /// The fields that `sweep` varies, like `--vary`: `{"nodes": [3, 5, 7]}`. Other commands take
    /// a field's first value, unless the file or `--set` gives one. Loading removes this field.
    #[serde(default, skip_serializing_if = "is_default")]
    pub vary: VariedFields,
    /// The seed that `run`, `explain` and `export` use without `--seed`. `shrink` writes this
    /// field. `sweep` ignores it.
    pub default_seed: Option<u64>,
    /// How many seeds `sweep` runs by default.
    #[serde(default = "default_seeds")]
    #[schemars(range(min = 1))]
    pub seeds: u64,
    /// The expected result of a sweep: `"pass"`, or a specific violation.
    #[serde(default)]
    pub expect: Expect,
    /// Known bugs. A sweep counts their failures, or avoids them, and fails only on new ones.
    #[serde(default, skip_serializing_if = "is_default")]
    pub known: Vec<KnownBug>,
    /// Whether the faults stay `within` the protocol's stated tolerance, or go `beyond` it.
    #[serde(default)]
    pub contract: ContractMode,
    /// Enables swarm testing: each seed disables a random subset of the fault kinds.
    #[serde(default)]
    pub swarm: bool,
    /// Enables unusual but legal protocol behaviour, such as sending late or giving up early.
    /// `true` enables each buggify point in 25% of the seeds. An enabled point fires 25% of the
    /// time.
    #[serde(default, skip_serializing_if = "is_default")]
    pub buggify: BuggifySettings,
    /// Times at which the run switches to another seed.
    #[serde(default, skip_serializing_if = "is_default")]
    pub reseeds: Vec<Reseed>,
    /// The loaded contents of `inputs`.
    #[serde(skip)]
    pub given: LoadedInputs,
    /// Those of `nodes`, `inputs`, `workloads` and `end` that loading has completed.
    #[serde(skip)]
    pub defaulted: Vec<&'static str>,
    /// Set if the file leaves fields to the seed. The other fields are then those of seed 0.
    #[serde(skip)]
    pub template: Option<Template>,
}

fn default_nodes() -> Nodes {
    Nodes::Plain(HostSet::Count(5))
}

fn default_boot_spread() -> Nanos {
    Nanos::from_millis(10)
}

fn default_seeds() -> u64 {
    200
}

/// A scenario that leaves fields to the seed. Cloning is cheap.
#[derive(Clone)]
pub struct Template {
    pub(crate) json: Arc<Value>,
    pub(crate) generate: Arc<dyn Fn(u64) -> Result<GeneratedScenario, Errors> + Send + Sync>,
}

/// The ordinary scenario that a [`Template`] gives for one seed.
#[derive(Clone, Debug)]
pub struct GeneratedScenario {
    /// The scenario.
    pub scenario: Scenario,
    /// The same, as a file would have it.
    pub json: Value,
}

impl Template {
    /// The ordinary scenario of a seed.
    ///
    /// # Errors
    /// Fails if the seed generates an invalid scenario.
    pub fn generate(&self, seed: u64) -> Result<GeneratedScenario, Errors> {
        (self.generate)(seed)
    }
}

impl fmt::Debug for Template {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Template").field(&self.json).finish()
    }
}

impl PartialEq for Template {
    fn eq(&self, other: &Template) -> bool {
        self.json == other.json
    }
}

/// One protocol, or several that offer the same service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Protocols(pub Vec<String>);

impl Protocols {
    /// The protocols' names, in the order of the file.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }

    /// Whether the file gives a list, so that `params` are keyed by protocol.
    #[must_use]
    pub fn is_list(&self) -> bool {
        self.0.len() != 1
    }
}

impl Scenario {
    /// The field `names` as a table.
    #[must_use]
    pub fn host_names(&self) -> HostNames {
        let mut names = HostNames::default();
        for (index, host) in (0..).zip(&self.names) {
            names.insert(NodeId::host(index), &host.name, &host.aliases);
        }
        names
    }

    /// Turns the name of a host into its id. Any other selector stays as it is.
    #[must_use]
    pub fn with_host_id<'a>(&self, selector: &'a Selector) -> Cow<'a, Selector> {
        let is_meant = |host: &NamedHost| selector.host_name() == Some(&host.name);
        match self.names.iter().position(is_meant) {
            Some(index) => Cow::Owned(Selector::Host(index as u32 + 1)),
            None => Cow::Borrowed(selector),
        }
    }

    /// The `params` of one of its protocols; `null` if the file gives none.
    #[must_use]
    pub fn params_of(&self, protocol: &str) -> &Value {
        if self.protocol.is_list() {
            self.params.get(protocol).unwrap_or(&Value::Null)
        } else {
            &self.params
        }
    }

    /// Whether a selector names one of the `zones`.
    #[must_use]
    pub fn is_zone(&self, selector: &Selector) -> bool {
        selector.plain_name().is_some_and(|name| self.zones.contains_key(name))
    }

    /// Whether `measures` or `checks` request this optional measure.
    #[must_use]
    pub fn wants_measure(&self, name: &str) -> bool {
        self.measures.iter().any(|measure| measure.name == name) || self.has_check(name)
    }

    /// The entries of `checks`. There are none if the file omits the field.
    #[must_use]
    pub fn named_checks(&self) -> &[Check] {
        self.checks.as_deref().unwrap_or_default()
    }

    /// Whether the run makes the checks that the protocol promises.
    #[must_use]
    pub fn checks_promises(&self) -> bool {
        let Some(checks) = &self.checks else { return true };
        let only_disables = checks.iter().all(|check| matches!(check, Check::Without(_)));
        self.has_check(PROMISED) || (only_disables && !checks.is_empty())
    }

    /// Whether `checks` names this history checker, bound or invariant.
    #[must_use]
    pub fn has_check(&self, name: &str) -> bool {
        self.named_checks()
            .iter()
            .any(|check| matches!(check, Check::Checker(named) if named.name == name))
    }

    /// Whether a run must complete work of its clients, and judge the result, to pass.
    #[must_use]
    pub fn expects_work(&self) -> bool {
        !self.workloads.is_empty() && self.optional_workloads.is_none()
    }

    /// Whether `checks` disables this invariant.
    #[must_use]
    pub fn is_without(&self, invariant: &str) -> bool {
        let is_wanted = |name: &String| name == invariant;
        self.named_checks()
            .iter()
            .any(|check| matches!(check, Check::Without(names) if names.iter().any(is_wanted)))
    }

    /// All steps of the script, including the nested ones, each with its path.
    #[must_use]
    pub fn script_steps(&self) -> Vec<(Path, &Step)> {
        let mut found = Vec::new();
        let mut pending = vec![(Path::root().key("script"), &self.script)];
        while let Some((path, steps)) = pending.pop() {
            for (index, step) in steps.iter().enumerate() {
                let place = path.index(index);
                let inside = place.key(step.key());
                pending.extend(step.lists().into_iter().map(|(key, list)| (inside.key(key), list)));
                found.push((place, step));
            }
        }
        found
    }

    /// All faults in `faults` and `script`, each with its path. A sequence is followed by its
    /// nested faults.
    #[must_use]
    pub fn all_faults(&self) -> Vec<(Path, &FaultSpec)> {
        let faults = Path::root().key("faults");
        let placed = self.faults.iter().enumerate();
        let mut found: Vec<(Path, &FaultSpec)> =
            placed.map(|(index, fault)| (faults.index(index), fault)).collect();
        for (place, step) in self.script_steps() {
            if let Step::Fault(fault) = step {
                found.push((place, fault));
            }
        }
        found.into_iter().flat_map(|(place, fault)| fault.with_inner(place)).collect()
    }

    /// The fault kinds that the scenario uses.
    #[must_use]
    pub fn fault_kinds(&self) -> VecSet<FaultKind> {
        let kinds = self.all_faults().into_iter().flat_map(|(_, fault)| match fault {
            FaultSpec::Random(random) => {
                random.kinds.iter().copied().map(FaultKind::from).collect()
            }
            FaultSpec::Sequence(_) => Vec::new(),
            other => vec![other.kind()],
        });
        // A step that holds up a message or a timer demands as much as a fault that does so.
        let mut steps = self.script_steps();
        steps.retain(|(_, step)| !matches!(step, Step::Fault(_)) && !step.keeps_synchrony());
        let kinds = kinds.chain(steps.iter().filter_map(|(_, step)| step.kind().recorded_as()));
        kinds.chain(self.network.priorities.map(|_| FaultKind::Priorities)).collect()
    }

    /// The numbers of the spare hosts: they follow the last host.
    pub fn spare_hosts(&self) -> impl Iterator<Item = u32> {
        let members = if self.spare == 0 { Vec::new() } else { self.nodes.hosts() };
        let last = members.last().map_or(0, |host| host.number);
        let spare = self.spare.min(HOSTS_MAX);
        (1..=spare).filter_map(move |further| last.checked_add(further))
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

impl Notations for Protocols {
    const EXPECTED: &str = "a name, or a list of them";

    fn from_text<E: de::Error>(text: &str) -> Result<Self, E> {
        Ok(Protocols(vec![text.to_owned()]))
    }

    fn from_list<'de, A: SeqAccess<'de>>(list: A) -> Result<Self, A::Error> {
        read_list(list).map(Protocols)
    }
}

deserialize_by_notations!(Protocols);

impl Serialize for Protocols {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        write_one_or_many(&self.0, serializer)
    }
}

impl JsonSchema for Protocols {
    fn schema_name() -> Cow<'static, str> {
        "Protocols".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "A protocol, or a list of protocols that offer the same service.",
            "anyOf": [
                { "type": "string" },
                {
                    "type": "array",
                    "items": { "type": "string" },
                    "minItems": 1,
                    "uniqueItems": true,
                },
            ],
        })
    }
}

/// A period in which no workload starts an operation. Clients with a `rate` then send the
/// operations that were due meanwhile, as fast as they can. Pending and final operations go on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Silence {
    /// The start, counted from the start of the run.
    pub at: Nanos,
    /// The length.
    #[serde(rename = "for")]
    pub duration: Nanos,
}

/// Switches to another seed during a run. The new seed determines all later random choices:
/// latencies, losses, choices of hosts and clients, and pending `random` faults. Earlier events
/// do not change.
///
/// Use it to estimate how likely an outcome was, or to explore from an interesting state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Reseed {
    /// The time of the switch.
    pub at: Nanos,
    /// The new seed.
    pub seed: u32,
}
