//! The top-level type of a scenario file.

use seedbed_interface::FaultClass;
use seedbed_sim::{VecMap, VecSet};
use serde_json::Value;

use super::end::{End, Limits};
use super::expect::{Check, Contract, Expect, Measure};
use super::faults::Fault;
use super::hosts::{HOSTS_MAX, HostSettings, Nodes};
use super::inputs::{Input, LoadedInputs};
use super::json::{
    JsonType, Named, Read, read_one_or_many, record, serde_by_json, write_one_or_many, wrong_type,
};
use super::network::NetworkSettings;
use super::path::Path;
use super::script::Step;
use super::search::SearchStage;
use super::selector::Targets;
use super::units::{Nanos, Probability};

/// The version of the format that this build reads.
pub const FORMAT_VERSION: u32 = 1;

record! {
    /// A scenario: the system to simulate, its workload, its faults, and the checks.
    pub struct Scenario {
        /// The location of the JSON schema, for editors.
        schema as "$schema": Option<String>,
        /// The version of the format: 1.
        format_version: u32,
        /// A base file that supplies the top-level fields missing here. The path is absolute or
        /// relative to this file. Loading merges the base and removes this field.
        extends: Option<String>,
        /// The scenario's name, such as `kv/cut-leader`.
        name: String,
        /// A description in one or two sentences.
        about: String = String::new() => omitted,
        /// The protocol, or a list of protocols that offer the same service. Each protocol runs
        /// separately.
        protocol: Protocols,
        /// The protocol's options. With several protocols, an object keyed by protocol name.
        params: Value = Value::Null => omitted,
        /// The hosts: a number, a list of names, or an object that maps roles to hosts.
        nodes: Nodes,
        /// The number of extra hosts, which stay off until a `join` fault boots them.
        #[range("0..1000000", usual = "0..1000")]
        spare: u32 = 0 => omitted,
        /// Named sets of hosts (by host name or role): `{"east": ["n1", "n2"]}`. Clients in a zone
        /// use its network settings. A fault on a zone affects only its hosts.
        zones: VecMap<String, Targets> = VecMap::new() => omitted,
        /// Clock, disk, CPU and `params` settings for specific hosts. Later entries win.
        hosts: Vec<HostSettings> = Vec::new() => omitted,
        /// The network's latency, loss, bandwidth and transport.
        network: NetworkSettings = NetworkSettings::default(),
        /// Each host boots at a random time between 0 and this value. `"0"` boots all hosts at
        /// once, in order.
        boot_spread: Nanos = Nanos::from_millis(10),
        /// Files to place on the hosts before the first boot, for protocols that store files.
        inputs: Vec<Input> = Vec::new() => omitted,
        /// The client workloads. Each entry maps a workload name to its options.
        workloads: Vec<Named> = Vec::new() => omitted,
        /// The faults to inject.
        faults: Vec<Fault> = Vec::new() => omitted,
        /// The stages of a search over schedules. The search starts when the hosts have booted. A
        /// `script` or an `end` continues the run afterwards, in simulated time.
        search: Vec<SearchStage> = Vec::new() => omitted,
        /// A sequence of operator actions and assertions.
        script: Vec<Step> = Vec::new() => omitted,
        /// How a run ends. Required unless there is a script or a search. By default, a run ends
        /// with them.
        end: Option<End>,
        /// Resource limits. A run that exceeds one ends with the verdict `unknown`.
        limits: Limits = Limits::default(),
        /// Checks on each run, in addition to the invariants.
        checks: Vec<Check> = Vec::new() => omitted,
        /// Maps milestones to the minimum share of seeds that must reach them.
        sometimes: VecMap<String, Probability> = VecMap::new() => omitted,
        /// Milestones and message kinds that this scenario need not reach. A sweep exempts a name
        /// only if all of the protocol's scenarios list it.
        unreachable: Vec<String> = Vec::new() => omitted,
        /// Numbers to measure in each run. A sweep checks their bounds, if any.
        measures: Vec<Measure> = Vec::new() => omitted,
        /// How many seeds `sweep` runs by default.
        seeds: u64 = 200,
        /// The expected result of a sweep: `"pass"`, or a specific violation.
        expect: Expect = Expect::default(),
        /// Whether the faults stay `within` the protocol's stated tolerance, or go `beyond` it.
        contract: Contract = Contract::default(),
        /// Enables swarm testing: each seed disables a random subset of the fault kinds.
        swarm: bool = false,
        /// Enables unusual but legal protocol behaviour, such as sending late or giving up early.
        /// `true` enables each buggify point in 25% of the seeds. An enabled point fires 25% of the
        /// time.
        buggify: BuggifySettings = BuggifySettings::OFF => omitted,
        /// Times at which the run switches to another seed.
        reseeds: Vec<Reseed> = Vec::new() => omitted,
    }
    not_in_files {
        /// The loaded contents of `inputs`.
        given: LoadedInputs,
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
    /// The `params` of one of its protocols; `null` if the file gives none.
    #[must_use]
    pub fn params_of(&self, protocol: &str) -> &Value {
        if self.protocol.is_list() {
            self.params.get(protocol).unwrap_or(&Value::Null)
        } else {
            &self.params
        }
    }

    /// Whether `measures` or `checks` request this optional measure.
    #[must_use]
    pub fn wants_measure(&self, name: &str) -> bool {
        let is_bounded = |check: &Check| matches!(check, Check::Checker(it) if it.name == name);
        self.measures.iter().any(|measure| measure.name == name)
            || self.checks.iter().any(is_bounded)
    }

    /// Whether `checks` disables this invariant.
    #[must_use]
    pub fn is_without(&self, invariant: &str) -> bool {
        let is_it = |name: &String| name == invariant;
        self.checks.iter().any(|it| matches!(it, Check::Without(names) if names.iter().any(is_it)))
    }

    /// All faults in `faults` and `script`, each with its path. A sequence is followed by its
    /// nested faults.
    #[must_use]
    pub fn all_faults(&self) -> Vec<(Path, &Fault)> {
        let (faults, script) = (Path::root().key("faults"), Path::root().key("script"));
        let placed = self.faults.iter().enumerate();
        let mut found: Vec<(Path, &Fault)> =
            placed.map(|(index, fault)| (faults.index(index), fault)).collect();
        let mut pending = vec![(script, &self.script)];
        while let Some((path, steps)) = pending.pop() {
            for (index, step) in steps.iter().enumerate() {
                let place = path.index(index);
                let inside = place.key(step.key());
                pending.extend(step.lists().into_iter().map(|(key, it)| (inside.key(key), it)));
                if let Step::Fault(fault) = step {
                    found.push((place, fault));
                }
            }
        }
        let with_inner = found.into_iter().flat_map(|(place, fault)| {
            let steps = place.key(fault.key()).key("steps");
            let inner = fault.inner().map(move |(step, inner)| (steps.index(step), inner));
            std::iter::once((place, fault)).chain(inner)
        });
        with_inner.collect()
    }

    /// The classes of fault that a protocol must tolerate in this scenario, including those of the
    /// network settings.
    #[must_use]
    pub fn fault_classes(&self) -> VecSet<FaultClass> {
        let faults = self.all_faults().into_iter().flat_map(|(_, fault)| match fault {
            Fault::Random(random) => {
                random.kinds.iter().filter_map(|kind| kind.fault_class()).collect()
            }
            other => other.fault_class().into_iter().collect::<Vec<_>>(),
        });
        let mut fault_classes: VecSet<FaultClass> = faults.collect();
        fault_classes.extend(self.network.fault_classes());
        fault_classes.retain(|fault_class| !self.network.shields_from(*fault_class));
        fault_classes
    }

    /// The fault kinds that the scenario uses, named as in the counters of a run.
    #[must_use]
    pub fn fault_kinds(&self) -> VecSet<&'static str> {
        let kinds = self.all_faults().into_iter().flat_map(|(_, fault)| match fault {
            Fault::Random(random) => random.kinds.iter().map(|kind| kind.key()).collect(),
            Fault::Sequence(_) => Vec::new(),
            other => vec![other.key()],
        });
        kinds.chain(self.network.priorities.map(|_| "priorities")).collect()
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
        let path = |place: Path, fault: &Fault| place.key(fault.key()).key("params").to_string();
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

impl JsonType for Protocols {
    const NAME: &'static str = "Protocols";

    fn read(value: &Value) -> Read<Self> {
        read_one_or_many(value, "a name").map(Protocols)
    }

    fn write(&self) -> Value {
        write_one_or_many(&self.0)
    }
}

record! {
    /// Switches to another seed during a run. The new seed determines all later random choices:
    /// latencies, losses, choices of hosts and clients, and pending `random` faults. Earlier events
    /// do not change.
    ///
    /// Use it to estimate how likely an outcome was, or to explore from an interesting state.
    #[derive(Copy, Eq)]
    pub struct Reseed {
        /// The time of the switch.
        at: Nanos,
        /// The new seed.
        seed: u32,
    }
}

serde_by_json!(Reseed, Scenario);

/// FoundationDB uses 25% for both probabilities.
const QUARTER: Probability = Probability::from_ratio(1, 4);

/// How often a protocol's `buggify` points fire. Written `true`, `false` (the default), or as an
/// object with both probabilities.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BuggifySettings {
    /// The probability that a point is enabled in a run.
    pub on: Probability,
    /// The probability that an enabled point fires each time it is reached.
    pub fires: Probability,
}

impl BuggifySettings {
    /// All points are disabled.
    pub const OFF: BuggifySettings =
        BuggifySettings { on: Probability::NEVER, fires: Probability::NEVER };

    /// Whether nothing ever fires.
    #[must_use]
    pub fn is_off(&self) -> bool {
        self.on == Probability::NEVER || self.fires == Probability::NEVER
    }
}

record! {
    /// The object form of `buggify`.
    struct Chances {
        /// The probability that a point is enabled.
        on: Probability = QUARTER,
        /// The probability that an enabled point fires.
        fires: Probability = QUARTER,
    }
}

impl JsonType for BuggifySettings {
    const NAME: &'static str = "Buggify";

    fn read(value: &Value) -> Read<Self> {
        match value {
            Value::Bool(true) => Ok(BuggifySettings { on: QUARTER, fires: QUARTER }),
            Value::Bool(false) => Ok(BuggifySettings::OFF),
            Value::Object(_) => {
                let Chances { on, fires } = Chances::read(value)?;
                Ok(BuggifySettings { on, fires })
            }
            _ => {
                let expected = "true, false, or { \"on\": \"25%\", \"fires\": \"25%\" }";
                Err(wrong_type(value, expected))
            }
        }
    }

    fn write(&self) -> Value {
        Chances { on: self.on, fires: self.fires }.write()
    }
}
