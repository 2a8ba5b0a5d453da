//! The names of measures.
//!
//! A measure has one name, such as `failover_time`. Its *key* in JSON records adds the unit of a
//! time: `failover_time_ns`. Files may give either, and a loaded scenario has only keys.

use crate::catalog::{Catalog, Entry};
use crate::expect::{Check, Expect};
use crate::spec::Scenario;

const TIME_UNIT: &str = "_ns";

/// The name of the measure with this key.
#[must_use]
pub fn measure_name(key: &str) -> &str {
    key.strip_suffix(TIME_UNIT).unwrap_or(key)
}

/// Replaces the names in a scenario with keys, and adds the descriptions of its measures.
/// Validation reports the unknown names.
pub(crate) fn resolve(scenario: &mut Scenario, catalog: &Catalog) {
    let protocols = scenario.protocol.names().filter_map(|name| catalog.protocols.get(name));
    let known: Vec<&Entry> =
        protocols.flat_map(|protocol| &protocol.measures).chain(&catalog.measures).collect();
    let find = |name: &str| {
        let by_key = known.iter().find(|entry| entry.name == name);
        by_key.or_else(|| known.iter().find(|entry| measure_name(&entry.name) == name))
    };
    for measure in &mut scenario.measures {
        if let Some(part) = &mut measure.part {
            let Some(entry) = find(&part.of) else { continue };
            part.of.clone_from(&entry.name);
            if part.of.ends_with(TIME_UNIT) {
                measure.name = format!("{}{TIME_UNIT}", measure_name(&measure.name));
            }
            let about = format!("{} of some operations", measure_name(&part.of));
            measure.about.get_or_insert(about);
        } else if let Some(entry) = find(&measure.name) {
            measure.name.clone_from(&entry.name);
            measure.about.get_or_insert_with(|| entry.about.clone());
        }
    }
    for check in scenario.checks.iter_mut().flatten() {
        if let Check::Checker(bound) = check
            && let Some(entry) = find(&bound.name)
        {
            bound.name.clone_from(&entry.name);
        }
    }
    // A missed bound violates the property that has the name of its measure.
    if let Expect::Violation(expected) = &mut scenario.expect {
        expected.property = measure_name(&expected.property).to_owned();
    }
    for failure in scenario.known.iter_mut().filter_map(|known| known.failure.as_mut()) {
        *failure = measure_name(failure).to_owned();
    }
}
