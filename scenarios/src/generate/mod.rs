//! Generates the fields that a scenario leaves to the seed, from the declarations of its protocol.
//!
//! ```text
//! validate.rs   the mistakes in a declaration
//! declared.rs   the declared fields, with their choices made
//! options.rs    `params`, and the options of workloads, from their schemas
//! pace.rs       the time scale of the protocol with these options
//! regime.rs     hundreds of clients, distant hosts and long calm periods
//! cluster.rs    hosts, zones, disks, clocks and the network
//! scope.rs      the kinds of faults that the seed may use
//! hardware.rs   wrong clocks, slow disks and thin links
//! mixed.rs      other options for some hosts
//! workloads.rs  the clients and the checks
//! silences.rs   the silences and bursts of the clients
//! faults/       the faults, and the quiet periods between them
//! ```
//!
//! A value comes from the first of these that has it: the scenario, the protocol's
//! `generated_fields`, those of its service, and the rules of this module. No rule knows any
//! protocol or any bug.

mod cluster;
mod declared;
mod faults;
mod hardware;
mod mixed;
mod options;
mod pace;
mod regime;
mod scope;
mod silences;
mod validate;
mod workloads;

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::RwLock;

use seedbed_interface::ranges::invalid;
use seedbed_interface::{
    AnyParams, AnyProtocol, Contract, Declaration, OptionsError, STEADY_PROGRESS, Vocabulary,
    decode,
};
use seedbed_sim::Rng;
use serde_json::{Value, json};

use crate::format::catalog::{GenerateError, GenerateRequest};
use crate::format::generate::{GeneratedField, GeneratorStreams};
use crate::format::{Nanos, Nodes, RandomKind, Silence};
use declared::ChosenFields;
use options::OptionTree;
use pace::Pace;
use regime::{Load, Regime, RegimeScope};
use scope::FaultScope;
use validate::Declarer;

/// The most events in a generated run. A run that needs more is unknown, and does not stall the
/// sweep.
const EVENTS_MAX: u64 = 3_000_000;
/// The most attempts to generate `params` that give a run of acceptable length.
const ATTEMPTS_MAX: u64 = 20;
/// A fixed option may be valid with only a few values of the others, so that search takes longer.
const ATTEMPTS_TO_VALID_MAX: u64 = 400;

/// Generates scenarios for one protocol.
pub(crate) struct Generator {
    protocol: &'static dyn AnyProtocol,
    words: Vocabulary,
    schema: Value,
    params: OptionTree,
    /// The name and the options of each workload of the service.
    workloads: Vec<(&'static str, OptionTree)>,
    /// The alternatives that have passed validation, as text. Most seeds repeat one of them.
    validated: RwLock<BTreeSet<String>>,
}

/// Ranks the candidates for `params`. The least is the best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ParamsCost {
    /// The estimated length of a run; see [`pace::cost`].
    Usual(u64),
    /// The options are valid, but do not suit each other.
    Unusual,
    Invalid,
}

/// The facts about a scenario to which its remaining fields must adapt.
struct GivenFields {
    spare: u64,
    heal_at: Option<Nanos>,
    is_stream: bool,
    has_own_faults: bool,
    has_own_workloads: bool,
    /// Whether it sets `checks`, `network`, `hosts`, `buggify` or `end`.
    has_own_settings: bool,
    /// Whether quiet periods may move its faults and its heal.
    has_free_timeline: bool,
    /// Whether it leaves the whole run to the seed, apart from `params` and `nodes`.
    has_free_run: bool,
    /// Whether it also leaves `nodes` to the seed.
    is_bare: bool,
}

/// The other fields of a scenario that can delay an operation.
const TIMING_FIELDS: [&str; 7] =
    ["silences", "boot_spread", "script", "actions", "faults_after", "zones", "spare"];

/// The fields with which a scenario plans the course of its run.
const TIMELINE_FIELDS: [&str; 5] = ["end", "quiet_periods", "script", "search", "actions"];

impl GivenFields {
    /// `scenario` is the `written` one with its generated hosts. Treats an invalid value as absent.
    /// Decoding the complete scenario reports it later.
    fn read(scenario: &Value, written: &Value, request: &GenerateRequest<'_>) -> GivenFields {
        use GeneratedField::{End, Hosts, Network};
        let wants = |field| request.fields.contains(&field);
        let has = |key: &str| scenario.get(key).is_some();
        let has_own_faults = !wants(GeneratedField::Faults) || has("faults");
        let has_own_workloads = !wants(GeneratedField::Workloads) || has("workloads");
        let has_own_settings =
            ["checks", "network", "hosts", "buggify", "end"].into_iter().any(has);
        let is_written = |key: &str| written.get(key).is_some();
        let has_own_timing = ![Hosts, Network, End].into_iter().all(wants)
            || TIMING_FIELDS.into_iter().any(is_written);
        let has_own_load = has_own_faults || has_own_workloads;
        let has_free_run = !(has_own_load || has_own_settings || has_own_timing);
        GivenFields {
            spare: scenario["spare"].as_u64().unwrap_or(0),
            heal_at: scenario["end"]["heal_at"].as_str().and_then(|text| Nanos::parse(text).ok()),
            is_stream: is_stream(&scenario["network"]),
            has_own_faults,
            has_own_workloads,
            has_own_settings,
            has_free_timeline: wants(End) && !TIMELINE_FIELDS.into_iter().any(has),
            has_free_run,
            is_bare: has_free_run && !is_written("nodes") && !has("zones") && !has("spare"),
        }
    }
}

/// One scenario while it is generated. Its options are final.
struct Draft<'a> {
    generator: &'a Generator,
    streams: GeneratorStreams,
    params: Rc<dyn AnyParams>,
    contract: Contract,
    /// The fields that the protocol and its service declare, without choices.
    declared: ChosenFields,
    /// The names of the hosts, without spare and auxiliary ones.
    hosts: Vec<String>,
    /// The role of each of them.
    roles: Vec<String>,
    pace: Pace,
    regime: Regime,
    /// An override of `params` that some hosts get, from their first boot or from a restart on.
    other_options: Option<Value>,
}

impl Generator {
    pub(crate) fn new(protocol: &'static dyn AnyProtocol) -> Generator {
        let schema = (protocol.info().options)();
        let service = protocol.service();
        let workload = |((name, _), schema): ((&'static str, _), Value)| {
            let problem_of = |options: &Value| service.plan(name, options)?.err();
            (name, OptionTree::new(&schema, &problem_of))
        };
        Generator {
            protocol,
            words: protocol.vocabulary(),
            params: OptionTree::new(&schema, &|given| protocol.params(given).err().map(Into::into)),
            workloads: service.workloads().into_iter().map(workload).collect(),
            schema,
            validated: RwLock::default(),
        }
    }

    /// Adds the requested fields to `scenario`, and keeps the values that it has.
    pub(crate) fn complete(
        &self,
        scenario: &mut Value,
        request: &GenerateRequest<'_>,
    ) -> Result<(), GenerateError> {
        let streams = request.streams;
        let wants = |field| request.fields.contains(&field);
        self.read_params(&scenario["params"])?;
        let fixed_params = scenario["params"].clone();
        if wants(GeneratedField::Params) {
            scenario["params"] = self.generate_params(&scenario["params"], request)?;
        }
        let params = self.read_params(&scenario["params"])?;
        params.check().map_err(|error| error.inside("params"))?;

        let of_service = params.generated_fields_of_service();
        let of_protocol = params.generated_fields();
        self.validate(&of_service, Declarer::Service, request.catalog)?;
        self.validate(&of_protocol, Declarer::Protocol, request.catalog)?;
        let declared = ChosenFields::new(&of_service, &of_protocol, streams);
        let written = scenario.clone();
        if wants(GeneratedField::Nodes) {
            cluster::add_nodes(scenario, self, &*params, &declared, streams);
        }

        let given = GivenFields::read(scenario, &written, request);
        let (hosts, roles) = self.members(&scenario["nodes"], given.spare)?;
        let times = self.params.times(&scenario["params"]);
        let bound =
            pace::bound_of(&*params, hosts.len()) + declared.work_time.unwrap_or_default().0;
        let pace = Pace::generate(bound, &times, given.heal_at, &mut streams.open("pace"));
        let contract = params.contract(hosts.len());
        let mut draft = Draft {
            generator: self,
            streams,
            params,
            contract,
            declared,
            hosts,
            roles,
            pace,
            regime: Regime::default(),
            other_options: None,
        };
        let silences = draft.plan_times(&given, &times, request);
        if !silences.is_empty() {
            merge_missing(scenario, json!({ "silences": silences }));
        }
        // The declaration has allowed a crowd only for the options that all hosts share.
        let may_mix = draft.regime.steady.is_none() && draft.regime.load != Load::Crowd;
        if wants(GeneratedField::Params) && may_mix && draft.wants_other_options() {
            draft.other_options = draft.other_options(&scenario["params"], &fixed_params);
        }
        let (fields, scope) = draft.remaining_fields(&given, request);
        merge_missing(scenario, fields);
        let omissions = scope.describe_omissions();
        if !given.has_own_faults
            && let Some(Value::String(about)) = scenario.get_mut("about")
        {
            *about += &draft.regime.describe();
            *about += &omissions;
        }
        Ok(())
    }

    /// The names and the roles of the hosts, without spare and auxiliary ones.
    fn members(
        &self,
        nodes: &Value,
        spare: u64,
    ) -> Result<(Vec<String>, Vec<String>), OptionsError> {
        if nodes.is_null() {
            return Err(OptionsError::new(
                "generate",
                "`nodes` is missing: set it, or add it to `generate`",
            ));
        }
        let nodes: Nodes =
            decode(nodes).map_err(|error| OptionsError::from(error).inside("nodes"))?;
        let with_spare = nodes.count().saturating_add(spare);
        if nodes.count() == 0 || with_spare > cluster::HOSTS_MAX {
            let message = format!("`generate` needs 1 to {} hosts", cluster::HOSTS_MAX);
            return Err(OptionsError::new("nodes", message));
        }
        let is_auxiliary = |role: &str| self.protocol.info().auxiliary_roles.contains(&role);
        let mut members = nodes.hosts();
        members.retain(|host| !host.role.as_deref().is_some_and(is_auxiliary));
        if members.is_empty() {
            return Err(OptionsError::new(
                "nodes",
                "`generate` needs a host that is not auxiliary",
            ));
        }
        let names = members.iter().map(|host| format!("n{}", host.number)).collect();
        Ok((names, members.into_iter().map(|host| host.role.unwrap_or_default()).collect()))
    }

    fn read_params(&self, given: &Value) -> Result<Rc<dyn AnyParams>, OptionsError> {
        let params = self.protocol.params(given);
        let params = params.map_err(|error| OptionsError::from(error).inside("params"))?;
        match invalid(given, &self.schema).into_iter().next() {
            Some((path, message)) => {
                Err(OptionsError::new(path.to_string(), message).inside("params"))
            }
            None => Ok(params),
        }
    }

    /// Generates the options that `given` does not fix.
    fn generate_params(
        &self,
        given: &Value,
        request: &GenerateRequest<'_>,
    ) -> Result<Value, GenerateError> {
        let defaults = self.protocol.params(&Value::Null).expect("default params");
        let declaration = defaults.generated_fields();
        self.validate(&declaration, Declarer::Protocol, request.catalog)?;
        let is_usual = |candidate: &Value| {
            let params = self.protocol.params(candidate);
            params.is_ok_and(|params| params.check().is_ok() && are_suitable(&*params))
        };
        let default_cost = pace::cost(&*defaults, &self.params.times(&Value::Null));
        let mut cheapest: Option<(ParamsCost, Value)> = None;
        for attempt in 0..ATTEMPTS_TO_VALID_MAX {
            let has_valid = cheapest.as_ref().is_some_and(|(cost, _)| *cost != ParamsCost::Invalid);
            if attempt >= ATTEMPTS_MAX && has_valid {
                break;
            }
            let streams = request.streams.attempt(attempt);
            let mut fixed = if given.is_null() { json!({}) } else { given.clone() };
            let declared = ChosenFields::new(&Declaration::new(), &declaration, streams);
            merge_missing(&mut fixed, declared.params);
            let generated = self.params.generate(fixed, "params", streams, &is_usual);

            let cost = self.cost_of(&generated);
            if let ParamsCost::Usual(cost) = cost
                && pace::is_affordable(cost, default_cost, &mut streams.open("cost"))
            {
                return Ok(generated);
            }
            if cheapest.as_ref().is_none_or(|(least, _)| cost < *least) {
                cheapest = Some((cost, generated));
            }
        }
        Ok(cheapest.expect("at least one attempt").1)
    }

    fn cost_of(&self, options: &Value) -> ParamsCost {
        let Ok(params) = self.protocol.params(options) else { return ParamsCost::Invalid };
        if params.check().is_err() {
            ParamsCost::Invalid
        } else if !are_suitable(&*params) {
            ParamsCost::Unusual
        } else {
            ParamsCost::Usual(pace::cost(&*params, &self.params.times(options)))
        }
    }
}

impl Draft<'_> {
    /// Chooses the regime, and makes room for long periods before the heal. `times` are the
    /// protocol's options that are times. Returns the silences of the clients.
    fn plan_times(
        &mut self,
        given: &GivenFields,
        times: &[u64],
        request: &GenerateRequest<'_>,
    ) -> Vec<Silence> {
        if let (None, Some(Nanos(warm_up))) = (given.heal_at, self.declared.warm_up) {
            self.pace.warm_up = warm_up;
            self.pace.faults_from += warm_up;
            self.pace.heal_at += warm_up;
        }
        if given.has_free_run && given.has_free_timeline && !self.declared.is_calm {
            let scope = RegimeScope {
                hosts: self.hosts.len(),
                has_crowds: self.has_crowds(),
                allows_distance: self.fault_scope(&request.without).allows(RandomKind::Delay),
                promises_steady_progress: self.contract.guarantee(STEADY_PROGRESS).is_some(),
                allows_steady: given.spare == 0 && !self.declared.core_only,
            };
            self.regime = Regime::generate(&self.pace, &scope, &mut self.streams.open("regime"));
        }
        if let Some(period) = self.regime.steady {
            // A quiet period delays the heal by its length.
            self.pace.heal_at = period.at.0 + 1;
            return Vec::from_iter(self.regime.initial_silence());
        }

        let mut rng = self.streams.open("long period");
        if given.has_free_timeline && !given.has_own_faults && chance(&mut rng, 1, 8) {
            self.pace.long_outage = Some(self.pace.add_long_period(times, &mut rng));
        }
        let has_generated_clients =
            !given.has_own_workloads && !self.generator.workloads.is_empty();
        let has_free_heal =
            request.fields.contains(&GeneratedField::End) && given.heal_at.is_none();
        if !has_generated_clients || !has_free_heal {
            return Vec::new();
        }
        let mut rng = self.streams.open("silences");
        match self.declared.warm_up {
            Some(duration) if self.declared.is_calm => vec![Silence { at: Nanos::ZERO, duration }],
            // The rate of a crowd is low, so only a burst has all of its clients in flight.
            _ if self.regime.load == Load::Crowd => silences::bursts(&self.pace, &mut rng),
            _ => silences::generate(&mut self.pace, times, &mut rng),
        }
    }

    /// The fields that depend on the options and the hosts, and the faults that they may have.
    fn remaining_fields(
        &self,
        given: &GivenFields,
        request: &GenerateRequest<'_>,
    ) -> (Value, FaultScope) {
        let wants = |field| request.fields.contains(&field);
        let GivenFields { has_own_faults, has_own_workloads, has_own_settings, .. } = *given;
        let mut scope = self.fault_scope(&request.without);
        let may_generate_all = !has_own_faults && !has_own_workloads && !has_own_settings;
        let is_steady = self.regime.steady.is_some();
        let has_storm = !has_own_faults && !self.declared.is_calm && !is_steady;

        let mut generated = json!({ "limits": { "events": EVENTS_MAX } });
        if !has_own_workloads {
            generated["workloads"] = self.workloads();
        }
        let value_bytes = hardware::largest_size(&generated["workloads"]);
        if wants(GeneratedField::End) {
            generated["end"] =
                json!({ "heal_at": Nanos(self.pace.heal_at), "settle": Nanos(self.pace.bound) });
            if has_storm && may_generate_all {
                self.choose_lasting_faults(&mut scope, &generated["workloads"]);
            }
            if has_storm && scope.is_core_only {
                generated["end"]["core_only"] = json!(true);
            }
        }
        if wants(GeneratedField::Hosts) {
            generated["hosts"] = self.host_settings(has_storm.then_some(&scope));
        }
        if wants(GeneratedField::Network) {
            generated["network"] = self.network(has_own_faults || is_steady);
            let mut links = self.distant_links();
            if has_storm {
                links.extend(self.thin_links(&scope, value_bytes));
            }
            if !links.is_empty() {
                merge_missing(&mut generated["network"], json!({ "links": links }));
            }
            if given.is_stream {
                self.adapt_to_streams(&mut generated["network"]);
            }
        }
        if wants(GeneratedField::Checks) {
            generated["checks"] = self.checks(self.has_declared_world(given), &scope);
        }
        if has_storm {
            let periods = if given.has_free_timeline { self.quiet_periods() } else { Vec::new() };
            generated["faults"] = self.faults(&scope, given, &periods, value_bytes);
            if !periods.is_empty() {
                generated["quiet_periods"] = json!(periods);
            }
            if chance(&mut self.streams.open("buggify"), 1, 3) {
                generated["buggify"] = json!(true);
            }
        } else if !has_own_faults {
            generated["faults"] = json!([]);
        }
        if let Some(period) = self.regime.steady {
            generated["quiet_periods"] = json!([period]);
        }
        (generated, scope)
    }

    /// The declared checks may rely on the declared workloads, and on the absence of faults.
    fn has_declared_world(&self, given: &GivenFields) -> bool {
        if self.declared.is_calm {
            return given.is_bare;
        }
        let may_have_omitted_faults =
            given.has_own_faults && !self.declared.without_faults.is_empty();
        !given.has_own_workloads && !may_have_omitted_faults
    }
}

/// Whether the protocol declares that the scenario of this seed must have no crash.
pub(crate) fn excludes_crashes(params: &dyn AnyParams, seed: u64) -> bool {
    let (service, protocol) = (params.generated_fields_of_service(), params.generated_fields());
    let declared = ChosenFields::new(&service, &protocol, GeneratorStreams::new(seed));
    let mut omissions = declared.without_faults.iter();
    declared.is_calm || omissions.any(|omitted| omitted.kinds.contains(&RandomKind::Crash))
}

/// Whether valid options also suit each other. The number of hosts is not yet known.
fn are_suitable(params: &dyn AnyParams) -> bool {
    params.contract(pace::TYPICAL_HOSTS).suitable_options.is_ok()
}

/// Whether the value of `network` asks for streams.
fn is_stream(network: &Value) -> bool {
    network["transport"] == "stream"
}

/// Adds the fields of `more` that `object` lacks, at any depth. A value with alternatives, such as
/// a latency, stays whole.
fn merge_missing(object: &mut Value, more: Value) {
    let (Value::Object(fields), Value::Object(more)) = (object, more) else { return };
    for (key, value) in more {
        match fields.get_mut(&key) {
            Some(_) if key == "latency" => {}
            Some(field) => merge_missing(field, value),
            None => drop(fields.insert(key, value)),
        }
    }
}

/// True in `cases` of `all` cases.
fn chance(rng: &mut Rng, cases: u64, all: u64) -> bool {
    rng.below(all) < cases
}

/// One of the items. There must be at least one.
fn pick<T: Clone>(rng: &mut Rng, items: &[T]) -> T {
    rng.pick(items).expect("at least one item").clone()
}
