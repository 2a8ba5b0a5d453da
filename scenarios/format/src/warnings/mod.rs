//! Warnings about scenarios that are valid, but probably not as intended.

mod inputs;

pub use self::inputs::input_warnings;
use crate::catalog::Catalog;
use crate::error::{ErrorReport, Errors};
use crate::expect::Measure;
use crate::loaded::LoadedScenario;
use crate::measure_names::{TIME_TO_CONVERGE, measure_name};
use crate::path::Path;
use crate::ranges::unusual;
use crate::schema::SCENARIO;

/// Warns if the scenario asks how long its hosts need to converge after a heal that ends no fault.
/// The answer is then about zero, however slowly they spread their work.
#[must_use]
pub fn convergence_warning(loaded: &LoadedScenario) -> Option<ErrorReport> {
    let LoadedScenario { document, scenario, .. } = loaded;
    let is_convergence = |measure: &Measure| measure_name(&measure.name) == TIME_TO_CONVERGE;
    let index = scenario.measures.iter().position(is_convergence)?;
    let heals = scenario.end.as_ref().is_some_and(|end| end.heal_at.is_some());
    let may_have_faults = !scenario.faults.is_empty() || !scenario.script.is_empty();
    if !heals || may_have_faults || scenario.template.is_some() {
        return None;
    }
    let message = "this measure counts from the heal, but there is no fault to recover from";
    let help = "add a fault, or measure the work itself: for example, gossip has `spread_time`, \
                and Raft has `milestones.leader-elected`";
    let path = Path::root().key("measures").index(index);
    Errors::from(document.error(&path, message, Some(help.to_owned()))).reports().pop()
}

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
