//! Generates the fields that a scenario leaves to the seed, from the declarations of its protocol.
//!
//! ```text
//! options.rs    `params`, and the options of workloads, from their schemas
//! pace.rs       the time scale of the generated protocol
//! cluster.rs    hosts, zones, disks, clocks and the network
//! workloads.rs  the clients and the checks
//! faults.rs     the faults
//! ```
//!
//! A value comes from the first of these that has it: the scenario, the protocol's
//! `generated_fields`, those of its service, and the rules of this module. No rule knows any
//! protocol or any bug.

mod cluster;
mod faults;
mod options;
mod pace;
mod workloads;

use std::rc::Rc;

use seedbed_interface::ranges::invalid;
use seedbed_interface::{AnyParams, AnyProtocol, OptionsError, Vocabulary, decode};
use seedbed_sim::Rng;
use serde_json::{Map, Value, json};

use crate::format::generate::{GenerateRequest, GeneratedField, GeneratorStreams, resolve_choices};
use crate::format::{Nanos, Nodes, RandomKind};
use options::OptionTree;
use pace::Pace;

/// The most events in a generated run. A run that needs more is unknown, and does not stall the
/// sweep.
const EVENTS_MAX: u64 = 3_000_000;
/// The seed generates `params` at most this often, until they make a run of acceptable length.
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
}

/// One scenario while it is generated. Its options are final.
struct Draft<'a> {
    generator: &'a Generator,
    streams: GeneratorStreams,
    params: Rc<dyn AnyParams>,
    /// The fields that the protocol and its service declare, without choices.
    declared: Map<String, Value>,
    /// The names of the hosts, without spare and auxiliary ones.
    hosts: Vec<String>,
    pace: Pace,
}

impl Generator {
    pub(crate) fn new(protocol: &'static dyn AnyProtocol) -> Generator {
        let schema = protocol.options();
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
        }
    }

    /// Adds the requested fields to `scenario`, and keeps the values that it has.
    pub(crate) fn complete(
        &self,
        scenario: &mut Value,
        request: &GenerateRequest,
    ) -> Result<(), OptionsError> {
        let streams = request.streams;
        let wants = |field| request.fields.contains(&field);
        self.read_params(&scenario["params"])?;
        if wants(GeneratedField::Params) {
            scenario["params"] = self.generate_params(&scenario["params"], streams);
        }
        let params = self.read_params(&scenario["params"])?;
        params.check().map_err(|error| error.inside("params"))?;

        let declared = declared_fields(&*params, streams);
        if wants(GeneratedField::Nodes) {
            cluster::add_nodes(scenario, self, &*params, &declared, streams);
        }
        if scenario["nodes"].is_null() {
            return Err(OptionsError::new(
                "generate",
                "`nodes` is missing: set it, or add it to `generate`",
            ));
        }
        let nodes: Nodes = decode(&scenario["nodes"])
            .map_err(|error| OptionsError::from(error).inside("nodes"))?;
        let with_spare = nodes.count().saturating_add(scenario["spare"].as_u64().unwrap_or(0));
        if nodes.count() == 0 || with_spare > cluster::HOSTS_MAX {
            let message = format!("`generate` needs 1 to {} hosts", cluster::HOSTS_MAX);
            return Err(OptionsError::new("nodes", message));
        }
        let is_auxiliary = |role: &str| self.protocol.auxiliary_roles().contains(&role);
        let mut members = nodes.hosts();
        members.retain(|host| !host.role.as_deref().is_some_and(is_auxiliary));
        if members.is_empty() {
            return Err(OptionsError::new(
                "nodes",
                "`generate` needs a host that is not auxiliary",
            ));
        }
        let hosts: Vec<String> = members.iter().map(|host| format!("n{}", host.number)).collect();
        let times = self.params.times(&scenario["params"]);
        let heal_at = scenario["end"]["heal_at"].as_str().and_then(|text| Nanos::parse(text).ok());
        let mut pace =
            Pace::generate(&*params, hosts.len(), &times, heal_at, &mut streams.open("pace"));
        if heal_at.is_none()
            && let Some(warm_up) = declared.get("warm_up")
        {
            let warm_up: Nanos =
                decode(warm_up).map_err(|error| OptionsError::from(error).inside("warm_up"))?;
            pace.faults_from += warm_up.0;
            pace.heal_at += warm_up.0;
        }

        let draft = Draft { generator: self, streams, params, declared, hosts, pace };
        draft.fill(scenario, request);
        Ok(())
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
    fn generate_params(&self, given: &Value, streams: GeneratorStreams) -> Value {
        let defaults = self.protocol.params(&Value::Null).expect("default params");
        let is_usual = |candidate: &Value| {
            let params = self.protocol.params(candidate);
            params.is_ok_and(|params| params.check().is_ok() && params.check_usual().is_ok())
        };
        let default_cost = pace::cost(&*defaults, &self.params.times(&Value::Null));
        let mut cheapest: Option<(u64, Value)> = None;
        for attempt in 0..ATTEMPTS_TO_VALID_MAX {
            let has_valid = cheapest.as_ref().is_some_and(|(cost, _)| *cost < u64::MAX);
            if attempt >= ATTEMPTS_MAX && has_valid {
                break;
            }
            let streams = streams.attempt(attempt);
            let mut fixed = if given.is_null() { json!({}) } else { given.clone() };
            let mut declared = resolved(defaults.generated_fields(), "protocol", streams);
            merge_missing(&mut fixed, declared.remove("params").unwrap_or_default());
            let generated = self.params.generate(fixed, "params", streams, &is_usual);

            let params =
                self.protocol.params(&generated).ok().filter(|params| params.check().is_ok());
            let cost = params.map_or(u64::MAX, |params| {
                let cost = pace::cost(&*params, &self.params.times(&generated));
                if params.check_usual().is_ok() { cost } else { u64::MAX - 1 }
            });
            if pace::is_affordable(cost, default_cost, &mut streams.open("cost")) {
                return generated;
            }
            if cheapest.as_ref().is_none_or(|(least, _)| cost < *least) {
                cheapest = Some((cost, generated));
            }
        }
        cheapest.expect("at least one attempt").1
    }
}

impl Draft<'_> {
    /// Adds the fields that depend on the options and the hosts.
    fn fill(&self, scenario: &mut Value, request: &GenerateRequest) {
        let wants = |field| request.fields.contains(&field);
        let has_own_faults = !wants(GeneratedField::Faults) || scenario.get("faults").is_some();
        let has_own_workloads =
            !wants(GeneratedField::Workloads) || scenario.get("workloads").is_some();
        let mut without = request.without.clone();
        without.extend(
            decode::<Vec<RandomKind>>(self.declared("generate_without")).unwrap_or_default(),
        );
        // Any of these fields could give a leader a good reason to step down.
        let own_fields = ["checks", "network", "hosts", "buggify", "end"];
        let may_generate_all = !has_own_faults
            && !has_own_workloads
            && own_fields.iter().all(|field| scenario.get(field).is_none());
        let tests_leader = may_generate_all && without.is_empty() && self.tests_stable_leader();

        let mut generated = json!({ "limits": { "events": EVENTS_MAX } });
        if wants(GeneratedField::End) {
            generated["end"] =
                json!({ "heal_at": Nanos(self.pace.heal_at), "settle": Nanos(self.pace.bound) });
        }
        if wants(GeneratedField::Hosts) {
            generated["hosts"] = self.host_settings();
        }
        if wants(GeneratedField::Network) {
            generated["network"] = self.network(tests_leader || has_own_faults);
        }
        if !has_own_workloads {
            generated["workloads"] = self.workloads(tests_leader);
        }
        if wants(GeneratedField::Checks) {
            // The declared checks may rely on the declared workloads, and on the absence of faults.
            let has_declared_world = !has_own_workloads
                && (!has_own_faults || self.declared("generate_without").is_null());
            generated["checks"] = self.checks(has_declared_world, tests_leader);
        }
        if tests_leader {
            generated["faults"] = self.follower_faults();
        } else if !has_own_faults {
            let spare = scenario["spare"].as_u64().unwrap_or(0);
            let is_stream = scenario["network"]["transport"] == "stream";
            generated["faults"] = self.faults(&without, spare, is_stream);
            if self.is_core_only() && wants(GeneratedField::End) {
                generated["end"]["core_only"] = json!(true);
            }
            if chance(&mut self.streams.open("buggify"), 1, 3) {
                generated["buggify"] = json!(true);
            }
        }
        if scenario["network"]["transport"] == "stream" {
            generated["network"].as_object_mut().and_then(|network| network.remove("duplicate"));
        }
        merge_missing(scenario, generated);
    }

    /// Whether the protocol asks for a heal that reaches only a core of the hosts.
    fn is_core_only(&self) -> bool {
        self.declared("end")["core_only"] == true && self.hosts.len() >= 3
    }

    /// A field that the protocol or its service declares, or `null`.
    fn declared(&self, field: &str) -> &Value {
        self.declared.get(field).unwrap_or(&Value::Null)
    }
}

/// Whether the protocol declares that the scenario of this seed must have no crash.
pub(crate) fn excludes_crashes(params: &dyn AnyParams, seed: u64) -> bool {
    let declared = declared_fields(params, GeneratorStreams::new(seed));
    let without = declared.get("generate_without").and_then(Value::as_array);
    without.is_some_and(|kinds| kinds.contains(&json!(RandomKind::Crash)))
}

fn declared_fields(params: &dyn AnyParams, streams: GeneratorStreams) -> Map<String, Value> {
    let mut fields = resolved(params.generated_fields_of_service(), "service", streams);
    fields.extend(resolved(params.generated_fields(), "protocol", streams));
    fields
}

/// The fields of a declaration, with its choices made.
fn resolved(mut fields: Value, name: &str, streams: GeneratorStreams) -> Map<String, Value> {
    resolve_choices(&mut fields, name, streams);
    match fields {
        Value::Object(fields) => fields,
        _ => Map::new(),
    }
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
