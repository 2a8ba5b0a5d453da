//! The names that generated scenarios can use. They come from the registry and the library, so the
//! generator picks up new names automatically.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use seedbed_scenarios::format::{Catalog, Entry, FaultSpec};
use serde_json::Value;

/// The names that are valid in scenarios of one protocol.
pub struct Names {
    pub protocol: String,
    pub selectors: Vec<String>,
    pub milestones: Vec<String>,
    pub kinds: Vec<String>,
    pub invariants: Vec<String>,
    pub properties: Vec<String>,
    /// History checkers, which take no options.
    pub checkers: Vec<String>,
    /// The checks that take a range of allowed values.
    pub bounds: Vec<String>,
    pub measures: Vec<String>,
    /// The values that library scenarios use for each key of `params`.
    pub params: BTreeMap<String, Vec<Value>>,
    /// The option values that library scenarios use, by workload name and option.
    pub workloads: BTreeMap<String, BTreeMap<String, Vec<Value>>>,
    /// The example from each fault's manual, by fault name.
    pub examples: BTreeMap<String, Vec<Value>>,
}

fn names(entries: &[Entry]) -> Vec<String> {
    entries.iter().map(|entry| entry.name.clone()).collect()
}

impl Names {
    /// Collects the names of `protocol` and the option values from its library folder.
    pub fn new(catalog: &Catalog, protocol: &str) -> Names {
        let entry = &catalog.protocols[protocol];
        let service = entry.service.as_ref().map(|service| &catalog.services[service]);
        let mut kinds = entry.kinds.clone();
        kinds.extend(["client-request", "client-reply"].map(str::to_owned));
        let checkers = names(service.map_or(&[], |service| &service.checks));
        let mut bounds = names(&catalog.checks);
        bounds.retain(|name| {
            !["stable-leader", "steady-progress", "steady-traffic", "operations-resume"]
                .contains(&name.as_str())
        });
        // Only a search has a value for these, so most scenarios would be refused.
        let mut measures = names(&catalog.measures);
        measures.retain(|name| !name.starts_with("search_"));
        let invariants = names(&entry.invariants);
        let properties =
            [&invariants[..], &checkers, &bounds, &names(&catalog.properties)].concat();
        let mut found = Names {
            protocol: protocol.to_owned(),
            selectors: names(&entry.selectors),
            milestones: names(&entry.milestones),
            kinds,
            invariants,
            properties,
            checkers,
            bounds,
            measures,
            params: BTreeMap::new(),
            workloads: BTreeMap::new(),
            examples: BTreeMap::new(),
        };
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("library").join(protocol);
        for path in json_files(&folder) {
            let text = std::fs::read_to_string(path).expect("a readable scenario");
            found.learn(&serde_json::from_str(&text).expect("the library is JSON"));
        }
        // The writer chooses each option on its own, so a heartbeat must suit the default timeout.
        found.params.insert("heartbeat".to_owned(), ["20ms", "100ms"].map(Value::from).to_vec());
        for (name, manual) in FaultSpec::MANUALS {
            let faults: Vec<Value> =
                serde_json::from_str(&format!("[{}]", manual.example)).expect("an example");
            found.examples.insert((*name).to_owned(), faults);
        }
        found
    }

    /// Records a scenario's params and workload options, which the schema does not describe.
    fn learn(&mut self, scenario: &Value) {
        for (key, value) in scenario["params"].as_object().into_iter().flatten() {
            note(self.params.entry(key.clone()).or_default(), value);
        }
        for workload in scenario["workloads"].as_array().into_iter().flatten() {
            for (name, options) in workload.as_object().into_iter().flatten() {
                let known = self.workloads.entry(name.clone()).or_default();
                for (key, value) in options.as_object().into_iter().flatten() {
                    note(known.entry(key.clone()).or_default(), value);
                }
            }
        }
    }
}

fn note(known: &mut Vec<Value>, value: &Value) {
    if !known.contains(value) {
        known.push(value.clone());
    }
}

/// Returns all JSON files below `folder`, sorted by path.
pub fn json_files(folder: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut folders = vec![folder.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder).expect("a readable folder") {
            let path = entry.expect("a readable entry").path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "json") {
                found.push(path);
            }
        }
    }
    found.sort();
    found
}
