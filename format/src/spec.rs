//! A scenario: everything that a file can say, typed.

use seedbed_sim::{VecMap, VecSet};
use seedbed_terms::Strain;
use serde_json::Value;

use super::end::{End, Limits};
use super::expect::{Check, Contract, Expect, Measure};
use super::faults::Fault;
use super::hosts::{HOSTS_MAX, HostSettings, Nodes};
use super::inputs::{Given, Input};
use super::json::{
    JsonType, Named, Read, read_one_or_many, record, serde_by_json, write_one_or_many, wrong_type,
};
use super::network::NetworkSettings;
use super::path::Path;
use super::script::Step;
use super::selector::Targets;
use super::units::{Chance, Nanos};

/// The version of the format that this build reads.
pub const FORMAT_VERSION: u32 = 1;

record! {
    /// A scenario: what is built, what load it gets, what goes wrong, and what must hold.
    pub struct Scenario {
        /// Where editors find this schema.
        schema as "$schema": Option<String>,
        /// The version of the format: 1.
        format_version: u32,
        /// Another file whose fields this one takes where it has none of its own: relative to this
        /// file, or absolute. `None` in a scenario that was loaded, since they are merged by then.
        extends: Option<String>,
        /// The scenario's name: `kv/cut-leader`.
        name: String,
        /// What it is about, in a sentence or two.
        about: String = String::new() => omitted,
        /// The protocol, or a list of protocols that offer the same service: one run for each.
        protocol: Protocols,
        /// The protocol's settings, in its own words; keyed by protocol if there are several.
        params: Value = Value::Null => omitted,
        /// The hosts.
        nodes: Nodes,
        /// How many more hosts there are that do not run at first.
        #[range("0..1000000", usual = "0..1000")]
        spare: u32 = 0 => omitted,
        /// Named sets of hosts (by host name or role): `{"east": ["n1", "n2"]}`.
        zones: VecMap<String, Targets> = VecMap::new() => omitted,
        /// What is different about some hosts; a later entry wins.
        hosts: Vec<HostSettings> = Vec::new() => omitted,
        /// The network.
        network: NetworkSettings = NetworkSettings::default(),
        /// Each host boots at a time drawn between zero and this; `"0"` boots all together, in
        /// order.
        boot_spread: Nanos = Nanos::from_millis(10),
        /// Files that hosts are delivered with, for protocols that keep some.
        inputs: Vec<Input> = Vec::new() => omitted,
        /// What clients do: one key each, the workload's name, with its options.
        workloads: Vec<Named> = Vec::new() => omitted,
        /// What goes wrong.
        faults: Vec<Fault> = Vec::new() => omitted,
        /// What an operator does, step by step.
        script: Vec<Step> = Vec::new() => omitted,
        /// How a run ends. Without it, a scripted scenario ends with its script; any other needs
        /// it.
        end: Option<End>,
        /// What ends a run as unknown.
        limits: Limits = Limits::default(),
        /// What is checked beside the invariants.
        checks: Vec<Check> = Vec::new() => omitted,
        /// Milestones that must be reached in at least a share of the seeds.
        sometimes: VecMap<String, Chance> = VecMap::new() => omitted,
        /// Numbers that are measured; those with a bound are judged over a sweep.
        measures: Vec<Measure> = Vec::new() => omitted,
        /// How many seeds `sweep` runs by default.
        seeds: u64 = 200,
        /// What a sweep must find.
        expect: Expect = Expect::default(),
        /// Whether the faults stay within what the protocol tolerates.
        contract: Contract = Contract::default(),
        /// Whether each seed switches a random subset of the fault kinds off.
        swarm: bool = false,
        /// Whether the protocol misbehaves within its rights: sends late, gives up early. `true`
        /// lets each of its places do so in a quarter of the seeds, a quarter of the time.
        buggify: BuggifySettings = BuggifySettings::OFF => omitted,
        /// From when on other seeds decide.
        reseeds: Vec<Reseed> = Vec::new() => omitted,
    }
    not_in_files {
        /// What `inputs` came to when the scenario was loaded.
        given: Given,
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

    /// Whether its runs are to have a measure that is not taken unless somebody wants it.
    #[must_use]
    pub fn wants_measure(&self, name: &str) -> bool {
        let is_bounded = |check: &Check| matches!(check, Check::Checker(it) if it.name == name);
        self.measures.iter().any(|measure| measure.name == name)
            || self.checks.iter().any(is_bounded)
    }

    /// Whether its `checks` take an invariant out.
    #[must_use]
    pub fn is_without(&self, invariant: &str) -> bool {
        let is_it = |name: &String| name == invariant;
        self.checks.iter().any(|it| matches!(it, Check::Without(names) if names.iter().any(is_it)))
    }

    /// Every fault in it, with the path of the object with its key: placed ones, those in the
    /// script, and after each sequence those inside it.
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

    /// The ways in which its faults and its network ask a protocol to tolerate something.
    #[must_use]
    pub fn strains(&self) -> VecSet<Strain> {
        let faults = self.all_faults().into_iter().flat_map(|(_, fault)| match fault {
            Fault::Random(random) => random.kinds.iter().filter_map(|kind| kind.strain()).collect(),
            other => other.strain().into_iter().collect::<Vec<_>>(),
        });
        let mut strains: VecSet<Strain> = faults.collect();
        strains.extend(self.network.strains());
        strains.retain(|strain| !self.network.shields_from(*strain));
        strains
    }

    /// The kinds under which its faults are counted when they take effect.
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

    /// The `params` of one of its protocols as the hosts of an entry of `hosts` get them: fields of
    /// the entry replace those of the scenario, object by object.
    #[must_use]
    pub fn params_of_host(&self, protocol: &str, host: &HostSettings) -> Value {
        let mut params = self.params_of(protocol).clone();
        if let Some(of_host) = &host.params {
            self.merge_params(protocol, &mut params, of_host);
        }
        params
    }

    /// What faults put over the `params` of hosts, each with its path: also those in sequences and
    /// in the script.
    #[must_use]
    pub fn fault_params(&self) -> Vec<(String, &Value)> {
        let faults = self.all_faults().into_iter();
        let path = |place: Path, fault: &Fault| place.key(fault.key()).key("params").to_string();
        faults.filter_map(|(place, fault)| Some((path(place, fault), fault.params()?))).collect()
    }

    /// Puts what a file gives as `params` of some hosts, or of a fault, over those of one of its
    /// protocols.
    pub fn merge_params(&self, protocol: &str, params: &mut Value, over: &Value) {
        Scenario::merge_keyed_params(protocol, self.protocol.is_list(), params, over);
    }

    /// The same, where it is known whether what is given is keyed by protocol.
    pub fn merge_keyed_params(protocol: &str, keyed: bool, params: &mut Value, over: &Value) {
        let over = if keyed { over.get(protocol) } else { Some(over) };
        if let Some(over) = over {
            merge(params, over);
        }
    }
}

/// Puts the fields of one JSON value over those of another; whatever is not an object replaces.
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
    /// A moment from which another seed decides all that is still to be drawn: latencies and
    /// losses, what hosts and clients draw, and faults of a `random` that have not struck yet.
    /// Everything before it is as it was.
    ///
    /// So that one asks how likely a run was to end as it did, or looks further where it became
    /// interesting.
    #[derive(Copy, Eq)]
    pub struct Reseed {
        /// When.
        at: Nanos,
        /// The other seed.
        seed: u32,
    }
}

serde_by_json!(Reseed, Scenario);

/// A quarter, which is what FoundationDB uses for both.
const QUARTER: Chance = Chance { parts: 1 << 30 };

/// How often the places say yes that a protocol has marked with `buggify`. Written `true`, `false`
/// (the default), or with both chances.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BuggifySettings {
    /// The chance that a place is on, drawn for each place and seed.
    pub on: Chance,
    /// The chance that a place that is on fires, each time that the protocol comes by.
    pub fires: Chance,
}

impl BuggifySettings {
    /// No place is on.
    pub const OFF: BuggifySettings = BuggifySettings { on: Chance::NEVER, fires: Chance::NEVER };

    /// Whether nothing ever fires.
    #[must_use]
    pub fn is_off(&self) -> bool {
        self.on == Chance::NEVER || self.fires == Chance::NEVER
    }
}

record! {
    /// Both chances.
    struct Chances {
        /// The chance that a place is on.
        on: Chance = QUARTER,
        /// The chance that a place that is on fires.
        fires: Chance = QUARTER,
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
