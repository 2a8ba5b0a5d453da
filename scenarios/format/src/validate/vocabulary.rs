//! The names that a scenario's protocols define.

use std::cell::OnceCell;

use seedbed_interface::Tolerance;
use seedbed_sim::TransportNeeds;
use seedbed_sim::control::{CLIENT_REPLY, CLIENT_REQUEST};

use crate::catalog::{Catalog, Entry, ProtocolEntry, ServiceEntry};
use crate::measure_names::measure_name;
use crate::names::suggest;
use crate::spec::Scenario;

/// The names that are valid for every protocol of the scenario.
pub(super) struct Vocabulary<'a> {
    /// The protocols that exist.
    pub(super) protocols: Vec<(String, &'a ProtocolEntry)>,
    /// The numbers of all hosts, spare ones included, in order.
    pub(super) hosts: Vec<u32>,
    /// The service that the protocols offer.
    pub(super) service: Option<&'a ServiceEntry>,
    /// Whether all protocols are known. If not, unknown names are not reported.
    pub(super) is_complete: bool,
    pub(super) roles: Vec<&'a str>,
    pub(super) selectors: Vec<&'a str>,
    pub(super) milestones: Vec<&'a str>,
    pub(super) kinds: Vec<&'a str>,
    /// The milestones, message kinds and operations of any of the protocols.
    reachable: Vec<&'a str>,
    pub(super) invariants: Vec<&'a str>,
    pub(super) measures: Vec<&'a Entry>,
    pub(super) checks: Vec<&'a Entry>,
    pub(super) properties: Vec<&'a str>,
    /// The host roles that the scenario gives.
    pub(super) host_roles: Vec<String>,
    pub(super) host_names: Vec<String>,
    pub(super) zones: Vec<String>,
    /// The number of clients, if every workload specifies it.
    pub(super) clients: Option<u64>,
    /// The cache of `contract::tolerances`.
    pub(super) tolerances: OnceCell<Vec<(String, Tolerance)>>,
}

fn names(entries: &[Entry]) -> Vec<&str> {
    entries.iter().map(|entry| entry.name.as_str()).collect()
}

impl<'a> Vocabulary<'a> {
    pub(super) fn new(scenario: &Scenario, catalog: &'a Catalog) -> Vocabulary<'a> {
        let wanted = &scenario.protocol;
        let protocols: Vec<(String, &ProtocolEntry)> = wanted
            .names()
            .filter_map(|name| Some((name.to_owned(), catalog.protocols.get(name)?)))
            .collect();
        let is_complete = protocols.len() == wanted.0.len() && !protocols.is_empty();
        let common = |of: fn(&'a ProtocolEntry) -> Vec<&'a str>| -> Vec<&'a str> {
            let mut lists = protocols.iter().map(|(_, entry)| of(entry));
            let first = lists.next().unwrap_or_default();
            lists.fold(first, |kept, list| {
                kept.into_iter().filter(|name| list.contains(name)).collect()
            })
        };
        let service = protocols.first().and_then(|(_, entry)| entry.service.as_ref());
        let service = service.and_then(|name| catalog.services.get(name));
        let own_measures = common(|entry| names(&entry.measures));
        let first = protocols.first().into_iter().flat_map(|(_, entry)| &entry.measures);
        let mut measures =
            Vec::from_iter(first.filter(|entry| own_measures.contains(&entry.name.as_str())));
        let mut checks: Vec<&Entry> = catalog.checks.iter().collect();
        checks.extend(&measures);
        measures.extend(&catalog.measures);
        checks.extend(service.into_iter().flat_map(|service| &service.checks));
        let invariants = common(|entry| names(&entry.invariants));
        let mut properties = invariants.clone();
        properties.extend(checks.iter().map(|entry| entry.name.as_str()));
        properties.extend(names(&catalog.properties));
        let mut kinds = common(|entry| entry.kinds.iter().map(String::as_str).collect());
        if service.is_some() {
            kinds.extend([CLIENT_REQUEST, CLIENT_REPLY]);
        }
        let mut milestones = common(|entry| names(&entry.milestones));
        let all_need_streams = is_complete
            && protocols.iter().all(|(_, entry)| entry.transport.contains(TransportNeeds::STREAMS));
        if scenario.network.is_stream() || all_need_streams {
            milestones.push(seedbed_sim::control::STREAM_BROKEN);
        }
        let mut reachable = service.map(|entry| entry.operation_kinds.clone()).unwrap_or_default();
        for (_, entry) in &protocols {
            reachable.extend(names(&entry.milestones));
            reachable.extend(entry.kinds.iter().map(String::as_str));
        }
        let hosts = scenario.nodes.hosts().into_iter().map(|host| host.number);
        let clients = scenario.workloads.iter().map(|workload| workload.options.get("clients"));
        Vocabulary {
            hosts: hosts.chain(scenario.spare_hosts()).collect(),
            is_complete,
            tolerances: OnceCell::new(),
            service,
            roles: common(|entry| names(&entry.roles)),
            selectors: common(|entry| names(&entry.selectors)),
            milestones,
            kinds,
            reachable,
            invariants,
            measures,
            checks,
            properties,
            host_roles: scenario.nodes.roles().map(str::to_owned).collect(),
            host_names: scenario.names.iter().map(|host| host.name.clone()).collect(),
            zones: scenario.zones.keys().cloned().collect(),
            clients: clients
                .map(|count| count?.as_u64())
                .try_fold(0_u64, |sum, count| Some(sum.saturating_add(count?))),
            protocols,
        }
    }

    /// The name of a protocol that has at least one of these needs.
    pub(super) fn protocol_that_needs(&self, needs: TransportNeeds) -> Option<&str> {
        let found = self.protocols.iter().find(|(_, entry)| entry.transport.intersects(needs));
        found.map(|(name, _)| name.as_str())
    }

    /// Whether there is a host of this number.
    pub(super) fn has_host(&self, number: u32) -> bool {
        self.hosts.binary_search(&number).is_ok()
    }

    pub(super) fn has_host_role(&self, name: &str) -> bool {
        self.host_roles.iter().any(|role| role == name)
    }

    pub(super) fn has_zone(&self, name: &str) -> bool {
        self.zones.binary_search_by(|zone| zone.as_str().cmp(name)).is_ok()
    }

    /// The error message and help if the protocols do not define this name.
    pub(super) fn missing(&self, sort: NameKind, name: &str) -> Option<(String, String)> {
        let (what, valid) = match sort {
            NameKind::Milestone => ("milestone", &self.milestones),
            NameKind::Kind => ("message kind", &self.kinds),
            NameKind::Reachable => ("operation, milestone or message kind", &self.reachable),
            NameKind::Invariant => ("invariant", &self.invariants),
            NameKind::Property => ("property", &self.properties),
        };
        let names = valid.iter().map(|key| measure_name(key));
        if !self.is_complete || valid.contains(&name) || names.clone().any(|known| known == name) {
            return None;
        }
        let help = suggest(measure_name(name), names);
        let help = help.unwrap_or_else(|| format!("it defines no {what}"));
        Some((format!("{} has no {what} `{name}`", self.owner()), help))
    }

    pub(super) fn measure(&self, key: &str) -> Option<&'a Entry> {
        self.measures.iter().copied().find(|measure| measure.name == key)
    }

    /// Why no run of the scenario can have a value for this measure, and what to change.
    pub(super) fn unmet_need(&self, measure: &Entry, scenario: &Scenario) -> Option<String> {
        let need = measure.need?;
        let of_protocols =
            self.protocols.iter().find_map(|(_, entry)| need.unmet_by_protocol(entry));
        of_protocols.map(str::to_owned).or_else(|| need.unmet_by_scenario(scenario))
    }

    /// "protocol `raft`", or "protocols `raft` and `viewstamped`".
    pub(super) fn owner(&self) -> String {
        match self.protocols.as_slice() {
            [(one, _)] => format!("protocol `{one}`"),
            many => {
                let names: Vec<String> = many.iter().map(|(name, _)| format!("`{name}`")).collect();
                format!("protocols {}", names.join(" and "))
            }
        }
    }
}

/// The kind of a name. It selects the vocabulary list to search.
#[derive(Clone, Copy)]
pub(crate) enum NameKind {
    Milestone,
    Kind,
    Reachable,
    Invariant,
    Property,
}
