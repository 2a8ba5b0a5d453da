//! Takes a parsed document through the remaining stages.

use super::valid::decode_valid;
use super::{inputs, inside_defaults, pins, preset, template};
use crate::catalog::Catalog;
use crate::document::Document;
use crate::error::Errors;
use crate::files::Files;
use crate::generate::has_choices;
use crate::loaded::LoadedScenario;
use crate::migrate::write_old_defaults;
use crate::set::Setting;
use crate::vary::{SWEEP_FIELDS, VARIANT, WrittenField};

/// Runs the remaining stages on a parsed document.
///
/// # Errors
/// See [`load`](crate::load).
pub fn load_document(
    files: &dyn Files,
    mut document: Document,
    catalog: &Catalog,
) -> Result<LoadedScenario, Errors> {
    choose_point(&mut document)?;
    pins::apply_pins(&mut document)?;
    let waits_with_choices = document.waiting.iter().any(|setting| has_choices(&setting.value));
    if template::is_template(document.value()) || waits_with_choices {
        // The defaults of a template may differ from seed to seed.
        for setting in std::mem::take(&mut document.waiting) {
            document.write(&setting)?;
        }
        write_old_defaults(&mut document, catalog);
        return template::load_template(files, document, catalog);
    }
    write_old_defaults(&mut document, catalog);
    preset::expand(&mut document, catalog)?;
    let shared_fields = inside_defaults::apply_waiting(&mut document, catalog)?;
    let mut scenario = decode_valid(&mut document, catalog)?;
    scenario.defaulted.extend(shared_fields);
    scenario.loaded_inputs = inputs::read_inputs(files, &document, &scenario)?;
    Ok(LoadedScenario::new(document, scenario))
}

/// Removes the fields that describe a sweep. A varied field that has no value yet gets its first.
fn choose_point(document: &mut Document) -> Result<(), Errors> {
    let fields = document.value.as_object_mut().expect("a document is an object");
    fields.retain(|key, _| !SWEEP_FIELDS.contains(&key.as_str()));
    for WrittenField { field, target, .. } in document.varied.clone() {
        // Reading the document has applied a variant already.
        if field.path != VARIANT && !document.has_value(&target) {
            let text = format!("{}={}", field.path, field.values[0]);
            document.apply(Setting::parse(&text)?)?;
        }
    }
    Ok(())
}
