//! The protocols that scenarios can name.

use std::any::Any;
use std::fmt;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::{Arc, LazyLock};

use seedbed_interface::ranges::invalid;
use seedbed_interface::{
    AnyParams, AnyProtocol, AnyService, BugInfo, Contract, NameAndAbout, OptionsError,
};
use seedbed_sim::rng::{Purpose, Streams};
use seedbed_sim::{NodeId, Service, VecMap};
use serde_json::Value;

use crate::format;
use crate::format::catalog::GenerateRequest;
use crate::format::imports::IMPORT_PREFIX;
use crate::format::{
    Band, Callback, Catalog, Document, Entry, OptionsCheck, PROMISED, Path, ProtocolEntry,
    Scenario, ServiceEntry,
};
use crate::generate::Generator;
use crate::load::Reachable;
use crate::load::defaults::{defaults_of, keep_datagrams};
use crate::load::importer::{ImportFn, permissions_of};
use crate::load::launcher::Launcher;
use crate::load::library::{DiskAndLibrary, Library};
use crate::load::size::check_cluster_fits;
use crate::run::programs::AllowedPrograms;
use crate::run::schedule::SearchFn;
use crate::run::{
    NO_ROLE, OPTIONAL_CHECKS, PROPERTIES, RunOptions, RunOutput, RunRequest, STANDARD_MEASURES,
    programs_of,
};

type Protocol = &'static dyn AnyProtocol;

/// The protocols that scenarios can name, and the built-in scenarios.
#[derive(Clone, Default)]
pub struct Registry {
    known: VecMap<&'static str, Protocol>,
    library: Library,
    missing: Option<format::MissingProtocols>,
    constructor: Option<fn() -> Box<dyn Any>>,
    launcher: Launcher,
}

/// A scenario with one of its protocols selected. It can run with any seed, on any thread.
#[derive(Clone)]
pub struct RunPlan {
    /// The scenario.
    pub scenario: Arc<Scenario>,
    /// The external programs that its hosts start, and all else that needs consent.
    pub programs: Vec<String>,
    protocol: Protocol,
    launcher: Launcher,
}

impl fmt::Debug for Registry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.known.keys()).finish()
    }
}

impl RunPlan {
    /// Runs the scenario. The same seed gives the same run, whatever `options` records.
    #[must_use]
    pub fn run(&self, seed: u64, options: &RunOptions) -> RunOutput {
        let request =
            RunRequest { protocol: self.protocol, scenario: &self.scenario, seed, options };
        self.launcher.run(request)
    }

    /// The scenario's options for this protocol.
    pub(crate) fn params(&self) -> Rc<dyn AnyParams> {
        let given = self.scenario.params_of(self.protocol.name());
        self.protocol.params(given).expect("a plan has valid options")
    }

    /// The names of the history checks of the protocol's service.
    pub(crate) fn service_checks(&self) -> Vec<&'static str> {
        self.protocol.service().checks().into_iter().map(|(name, _)| name).collect()
    }
}

impl Registry {
    /// Creates an empty registry.
    #[must_use]
    pub fn new() -> Registry {
        Registry::default()
    }

    /// Adds a protocol, replacing any protocol of the same name.
    #[must_use]
    pub fn with(mut self, protocol: Protocol) -> Registry {
        self.known.insert(protocol.name(), protocol);
        self
    }

    /// Lets scenarios have a `search`. The package `seedbed-search` has the function.
    #[must_use]
    pub fn with_search(mut self, search: SearchFn) -> Registry {
        self.launcher.search = Some(search);
        self
    }

    /// Lets scenarios have `imports`. The `compose` module of `seedbed` provides the function.
    #[must_use]
    pub fn with_imports(mut self, import: ImportFn) -> Registry {
        self.launcher.import = Some(import);
        self
    }

    /// Checks that each import of a scenario is allowed, and still has its value.
    ///
    /// # Errors
    /// Names the imports for which that does not hold.
    pub fn check_imports(&self, scenario: &Scenario) -> Result<(), String> {
        if !scenario.imports.is_empty() {
            self.launcher.read_imports(scenario)?;
        }
        Ok(())
    }

    /// Sets the built-in scenarios.
    #[must_use]
    pub fn with_library(mut self, library: Library) -> Registry {
        self.library = library;
        self
    }

    /// Names the built-in protocols that this registry lacks, so that errors say how to get them.
    #[must_use]
    pub fn lacking(mut self, missing: format::MissingProtocols) -> Registry {
        self.missing = Some(missing);
        self
    }

    /// Says how to get the complete program. See [`Registry::lacking`].
    #[must_use]
    pub fn missing_help(&self) -> Option<&str> {
        self.missing.as_ref().map(|missing| missing.help.as_str())
    }

    /// Lets scenarios start this external program. Without consent, their runs are unknown.
    #[must_use]
    pub fn allowing_program(mut self, program: impl Into<String>) -> Registry {
        self.launcher.allowed.names.push(program.into());
        self
    }

    /// Lets scenarios import this variable or secret.
    #[must_use]
    pub fn allowing_import(self, name: impl fmt::Display) -> Registry {
        self.allowing_program(format!("{IMPORT_PREFIX}{name}"))
    }

    /// Lets scenarios start any program, and mount any file.
    #[must_use]
    pub fn trusting_all(mut self) -> Registry {
        self.launcher.allowed.is_unlimited = true;
        self
    }

    /// Undoes [`Registry::trusting_all`]. Programs that were allowed by name stay allowed.
    #[must_use]
    pub fn without_trust(mut self) -> Registry {
        self.launcher.allowed.is_unlimited = false;
        self
    }

    /// The external programs that scenarios may start.
    #[must_use]
    pub fn allowed_programs(&self) -> &AllowedPrograms {
        &self.launcher.allowed
    }

    /// The disk and the built-in scenarios. Scenarios may read inputs from the `allowed` folders.
    #[must_use]
    pub fn files(&self, allowed: Vec<PathBuf>) -> DiskAndLibrary {
        DiskAndLibrary { disk: format::DiskFiles { allowed }, library: self.library.clone() }
    }

    /// The name and summary of each protocol, sorted by name.
    pub fn protocols(&self) -> impl Iterator<Item = (&'static str, &'static str)> + '_ {
        self.known.values().map(|known| (known.name(), known.info().about))
    }

    /// The protocol with this name.
    #[must_use]
    pub fn protocol(&self, name: &str) -> Option<Protocol> {
        self.known.get(name).copied()
    }

    /// The bugs that can be planted in a protocol. Empty for an unknown protocol.
    #[must_use]
    pub fn bugs(&self, protocol: &str) -> &'static [BugInfo] {
        self.known.get(protocol).map_or(&[], |known| known.info().bugs)
    }

    /// The milestones and message kinds that a sweep should reach. `None` for an unknown protocol.
    #[must_use]
    pub fn reachable(&self, protocol: &str) -> Option<Reachable> {
        Some(Reachable::new(*self.known.get(protocol)?))
    }

    /// Everything that a scenario may name.
    #[must_use]
    pub fn catalog(&self) -> Catalog {
        let protocols = self.known.values();
        let services =
            protocols.clone().map(|known| known.service()).filter(|service| has_clients(*service));
        let promised = "the history checks that the protocol claims to pass with its options";
        Catalog {
            protocols: protocols
                .map(|protocol| (protocol.name().to_owned(), protocol_entry(*protocol)))
                .collect(),
            services: services
                .map(|service| (service.name().to_owned(), service_entry(service)))
                .collect(),
            checks: [
                standard_measures(),
                optional_checks(&[(PROMISED, promised)]),
                optional_checks(OPTIONAL_CHECKS),
            ]
            .concat(),
            measures: standard_measures(),
            properties: entries(PROPERTIES),
            missing: self.missing.clone(),
        }
    }

    /// Makes the fresh process of each [`Registry::run`] call this function in place of
    /// [`AnyProtocol::constructor`].
    #[must_use]
    pub fn with_constructor(mut self, constructor: fn() -> Box<dyn Any>) -> Registry {
        self.constructor = Some(constructor);
        self
    }

    /// Runs a scenario that [`Registry::plans`] accepts. Returns `None` for an unknown protocol.
    #[must_use]
    pub fn run(
        &self,
        scenario: &Scenario,
        protocol: &str,
        seed: u64,
        options: &RunOptions,
    ) -> Option<RunOutput> {
        let options = &RunOptions { constructor: self.constructor, ..options.clone() };
        Some(self.launcher.run(RunRequest {
            protocol: *self.known.get(protocol)?,
            scenario,
            seed,
            options,
        }))
    }

    /// One plan for each protocol of a validated scenario, in the order of the file.
    ///
    /// # Errors
    /// Fails if a protocol is unknown or rejects its options, or if the cluster is too large.
    pub fn plans(&self, scenario: &Scenario) -> Result<Vec<RunPlan>, OptionsError> {
        if !scenario.search.is_empty() && self.launcher.search.is_none() {
            let help = self.missing_help().unwrap_or("enable the feature `search` of seedbed");
            return Err(OptionsError::new("search", format!("this build cannot search: {help}")));
        }
        let scenario = Arc::new(scenario.clone());
        let mut plans = Vec::new();
        for name in scenario.protocol.names() {
            let Some(&protocol) = self.known.get(name) else {
                return Err(OptionsError::new("protocol", format!("unknown protocol `{name}`")));
            };
            check_cluster_fits(protocol, &scenario)?;
            let programs = [programs_of(protocol, &scenario)?, permissions_of(&scenario)].concat();
            let launcher = self.launcher.clone();
            plans.push(RunPlan { scenario: scenario.clone(), programs, protocol, launcher });
        }
        Ok(plans)
    }
}

impl FromIterator<Protocol> for Registry {
    fn from_iter<I: IntoIterator<Item = Protocol>>(protocols: I) -> Registry {
        protocols.into_iter().fold(Registry::new(), Registry::with)
    }
}

fn entries(names: &[NameAndAbout]) -> Vec<Entry> {
    names.iter().map(|(name, about)| Entry::new(*name, *about)).collect()
}

/// Entries whose options are numeric bounds.
fn bounds(names: &[NameAndAbout]) -> Vec<Entry> {
    entries(names).into_iter().map(Entry::with_options::<Band>).collect()
}

fn standard_measures() -> Vec<Entry> {
    let all = STANDARD_MEASURES.iter().map(|measure| Entry {
        need: measure.need,
        ..Entry::new(measure.key, measure.about).with_options::<Band>()
    });
    all.collect()
}

fn optional_checks(names: &[NameAndAbout]) -> Vec<Entry> {
    entries(names).into_iter().map(Entry::with_options::<format::OptionalCheck>).collect()
}

fn has_clients(service: &dyn AnyService) -> bool {
    service.name() != <() as Service>::NAME
}

fn protocol_entry(protocol: Protocol) -> ProtocolEntry {
    let (info, words) = (protocol.info(), protocol.vocabulary());
    let mut milestones = vec![
        (seedbed_sim::control::RESTARTED, "a host has booted again after a crash"),
        (seedbed_sim::control::UNSYNCED_DATA_LOST, "a crash has lost writes that were not synced"),
        (seedbed_sim::control::UNSYNCED_DATA_KEPT, "a process crash has left writes unsynced"),
    ];
    milestones.extend(words.milestones);
    let service = protocol.service();
    let mut measures = bounds(&words.measures);
    for mut measure in bounds(&service.history_measures()) {
        measure.need =
            service.workload_of_measure(&measure.name).map(format::MeasureNeed::Workload);
        measures.push(measure);
    }
    let bugs: Vec<NameAndAbout> = info.bugs.iter().map(|bug| (bug.name, bug.about)).collect();
    let names_cores = names_cores(protocol, info.roles);
    ProtocolEntry {
        about: info.about.to_owned(),
        presets: (info.presets)(),
        main_measures: words.main_measures,
        roles: entries(info.roles),
        selectors: entries(&words.selectors),
        milestones: entries(&milestones),
        kinds: words.kinds,
        bugs: entries(&bugs),
        invariants: entries(&words.invariants),
        measures,
        converges: !words.convergence_after_heal.is_empty(),
        converges_under_load: words.converges_under_load,
        has_reads: service.has_reads(),
        schema: (info.options)(),
        params: Some(params_check(protocol)),
        takes_inputs: info.takes_inputs,
        transport: words.transport,
        service: has_clients(service).then(|| service.name().to_owned()),
        names_cores,
        ..callbacks(protocol)
    }
}

fn params_check(protocol: Protocol) -> OptionsCheck {
    let schema = (protocol.info().options)();
    OptionsCheck::new(move |document, path, value| {
        let mut wrong = document.forbidden_keys(path, value, &schema);
        if wrong.is_empty() {
            wrong = document.errors_at(path, value, &|value| protocol.params(value).err());
        }
        if wrong.is_empty() {
            wrong = out_of_range(document, path, value, &schema);
        }
        match protocol.params(value) {
            Ok(params) if wrong.is_empty() => {
                wrong_options(document, path, value, params.check().err())
            }
            _ => wrong,
        }
    })
}

/// An entry with the functions through which validation asks the protocol.
fn callbacks(protocol: Protocol) -> ProtocolEntry {
    // Protocol code may panic on a value outside its range, so it sees only valid options.
    let schema = Arc::new((protocol.info().options)());
    let read = move |given: &Value| {
        protocol.params(given).ok().filter(|_| invalid(given, &schema).is_empty())
    };
    let read_for_roles = read.clone();
    let contract = move |given: &Value, hosts: u64| {
        let params = read(given).or_else(|| read(&Value::Null)).expect("default params");
        contract_of(&*params, hosts)
    };
    let (contract_for_defaults, contract_for_time) = (contract.clone(), contract.clone());
    let generator = LazyLock::new(move || Generator::new(protocol));
    ProtocolEntry {
        tolerance: Some(Callback(Arc::new(move |given, hosts| contract(given, hosts).tolerance))),
        defaults: Some(Callback(Arc::new(move |outline| {
            defaults_of(protocol, &contract_for_defaults(outline.params, outline.hosts), outline)
        }))),
        completion_time: Some(Callback(Arc::new(move |given, hosts| {
            contract_for_time(given, hosts).completion_time
        }))),
        check_roles: Some(Callback(Arc::new(move |given, count| {
            read_for_roles(given)?.check_roles(count).err()
        }))),
        completion: Some(Callback(Arc::new(
            move |scenario: &mut Value, request: &GenerateRequest<'_>| {
                generator.complete(scenario, request)?;
                keep_datagrams(protocol, scenario);
                Ok(())
            },
        ))),
        ..ProtocolEntry::default()
    }
}

/// Validation also asks about numbers of hosts that it rejects.
fn contract_of(params: &dyn AnyParams, hosts: u64) -> Contract {
    params.contract(hosts.clamp(1, format::HOSTS_MAX.into()) as usize)
}

/// Whether the protocol defines a core. Tests this on a cluster with every role and at least five
/// hosts.
fn names_cores(protocol: Protocol, roles: &[NameAndAbout]) -> bool {
    let role_of =
        |index: usize| roles.get(index % roles.len().max(1)).map_or(NO_ROLE, |role| role.0);
    let count = roles.len().max(5);
    let hosts: Vec<(NodeId, &str)> =
        (0..count).map(|index| (NodeId::host(index as u32), role_of(index))).collect();
    let mut rng = Streams::new(0).open(Purpose::Fault, 0);
    let params = protocol.params(&Value::Null).expect("default params");
    params.liveness_core(&hosts, &mut rng).is_some()
}

fn service_entry(service: &'static dyn AnyService) -> ServiceEntry {
    let workload = |((name, about), schema): (NameAndAbout, Value)| {
        let ranges = schema.clone();
        let options = OptionsCheck::new(move |document, path, options| {
            if options.is_array() {
                return vec![document.error(path, "expected an object, found a list", None)];
            }
            let wrong = out_of_range(document, path, options, &ranges);
            if !wrong.is_empty() {
                return wrong;
            }
            let wrong = service.plan(name, options).and_then(Result::err);
            wrong_options(document, path, options, wrong)
        });
        Entry { options: Some(options), schema, ..Entry::new(name, about) }
    };
    ServiceEntry {
        workloads: service.workloads().into_iter().map(workload).collect(),
        checks: entries(&service.checks()),
        operation_kinds: service.operation_kinds(),
        operation: Some(OptionsCheck::new(|document, path, op| {
            wrong_options(document, path, op, service.parse_op(op).err())
        })),
        ret: Some(OptionsCheck::new(|document, path, ret| {
            document.errors_at(path, ret, &|ret| service.check_ret(ret).err())
        })),
        hosts_named: Some(Callback(Arc::new(|op| {
            let hosts = service.parse_op(op).map(|op| service.hosts_named(&op));
            hosts.unwrap_or_default().iter().map(|host| host.index() as u32 + 1).collect()
        }))),
        ..ServiceEntry::default()
    }
}

fn out_of_range(
    document: &Document,
    path: &Path,
    options: &Value,
    schema: &Value,
) -> Vec<format::Error> {
    let error = |(inside, message)| document.error(&path.join(&inside), message, None);
    invalid(options, schema).into_iter().map(error).collect()
}

fn wrong_options(
    document: &Document,
    path: &Path,
    options: &Value,
    error: Option<OptionsError>,
) -> Vec<format::Error> {
    let wrong = |error: OptionsError| document.error_in_options(path, options, error);
    error.map(wrong).into_iter().collect()
}
