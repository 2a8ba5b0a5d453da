//! Turns a complete document into a valid scenario.

use super::clients::fit_clients;
use super::{defaults, unknown_keys};
use crate::catalog::Catalog;
use crate::document::Document;
use crate::error::Errors;
use crate::measure_names;
use crate::spec::Scenario;
use crate::validate::validate;

/// Stages 2 and 3, for a document that leaves nothing to the seed.
pub(super) fn decode_valid(document: &mut Document, catalog: &Catalog) -> Result<Scenario, Errors> {
    decode_and_validate(document, catalog)
        .map_err(|errors| unknown_keys::with_advice(errors, document, catalog))
}

fn decode_and_validate(document: &mut Document, catalog: &Catalog) -> Result<Scenario, Errors> {
    let mut scenario = defaults::decode_completed(document, catalog)?;
    if mark_baselines(document, &scenario) {
        scenario = Scenario { defaulted: scenario.defaulted, ..document.decode()? };
    }
    measure_names::resolve(&mut scenario, catalog);
    validate(document, &scenario, catalog)?;
    // Only a valid latency has a mean.
    if fit_clients(&mut document.value, &scenario, catalog) {
        scenario.workloads = document.decode()?.workloads;
    }
    Ok(scenario)
}

/// Makes each neutral fault optional if `vary` or `--set` chooses its neutral value. Returns
/// whether the document has changed.
fn mark_baselines(document: &mut Document, scenario: &Scenario) -> bool {
    let mut has_changed = false;
    for (place, fault) in scenario.all_faults() {
        let place = place.key(fault.key());
        let Some(neutral) = fault.neutral_value() else { continue };
        if neutral.keys.iter().any(|key| document.chooses(&place.key(*key)))
            && let Some(fields) = place.find_mut(&mut document.value)
        {
            fields["optional"] = "a neutral value makes this the baseline".into();
            has_changed = true;
        }
    }
    has_changed
}
