//! Warnings about scenarios that are valid, but probably not as intended.

mod inputs;

pub use self::inputs::input_warnings;
use crate::catalog::Catalog;
use crate::error::{ErrorReport, Errors};
use crate::loaded::LoadedScenario;
use crate::path::Path;
use crate::ranges::unusual;
use crate::schema::SCENARIO;

/// A warning for each value of a scenario that is outside its usual range.
#[must_use]
pub fn unusual_values(loaded: &LoadedScenario, catalog: &Catalog) -> Vec<ErrorReport> {
    let LoadedScenario { document, scenario, .. } = loaded;
    let root = Path::root();
    let mut parts = vec![(root.clone(), &*SCENARIO)];
    let of_hosts = (0..scenario.hosts.len()).map(|index| root.key("hosts").index(index));
    let of_faults = scenario.all_faults().into_iter().map(|(path, fault)| path.key(fault.key()));
    let owners: Vec<Path> = [root.clone()].into_iter().chain(of_hosts).chain(of_faults).collect();
    for name in scenario.protocol.names() {
        let protocol = &catalog.protocols[name];
        for path in owners.iter().map(|owner| owner.key("params")) {
            parts.push((
                if scenario.protocol.is_list() { path.key(name) } else { path },
                &protocol.schema,
            ));
        }
        for kind in protocol.service.iter().flat_map(|name| &catalog.services[name].workloads) {
            let paths =
                (0..scenario.workloads.len()).map(|index| root.key("workloads").index(index));
            parts.extend(paths.map(|path| (path.key(&kind.name), &kind.schema)));
        }
    }
    let mut warnings = Vec::new();
    for (path, schema) in parts {
        for (inside, message) in unusual(path.find(document.value()).unwrap_or_default(), schema) {
            warnings.push(document.error(&path.join(&inside), message, None));
        }
    }
    Errors::check(warnings).err().map(|warnings| warnings.reports()).unwrap_or_default()
}
