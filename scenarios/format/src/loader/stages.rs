//! Takes a parsed document through the remaining stages.

use super::valid::decode_valid;
use super::{inputs, pins, preset, template};
use crate::catalog::Catalog;
use crate::document::Document;
use crate::error::Errors;
use crate::files::Files;
use crate::loaded::LoadedScenario;
use crate::path::Path;
use crate::set::Setting;
use crate::vary::WrittenField;

/// Runs the remaining stages on a parsed document.
///
/// # Errors
/// See [`load`](crate::load).
pub fn load_document(
    files: &dyn Files,
    mut document: Document,
    catalog: &Catalog,
) -> Result<LoadedScenario, Errors> {
    if document.value().get("scenario").is_some_and(serde_json::Value::is_string) {
        let help = Some("use `sweep` to run a study".to_owned());
        let message = "this is a study, not a scenario";
        return Err(document.error(&Path::root(), message, help).into());
    }
    choose_point(&mut document)?;
    pins::apply_pins(&mut document)?;
    if template::is_template(document.value()) {
        return template::load_template(files, document, catalog);
    }
    preset::expand(&mut document, catalog)?;
    let mut scenario = decode_valid(&mut document, catalog)?;
    scenario.loaded_inputs = inputs::read_inputs(files, &document, &scenario)?;
    Ok(LoadedScenario::new(document, scenario))
}

/// Removes `vary` from a scenario. A varied field that has no value yet gets its first one.
fn choose_point(document: &mut Document) -> Result<(), Errors> {
    if document.value.as_object_mut().and_then(|fields| fields.remove("vary")).is_none() {
        return Ok(());
    }
    for WrittenField { field, target, .. } in document.varied.clone() {
        if target.find(&document.value).is_none() {
            let text = format!("{}={}", field.path, field.values[0]);
            document.apply(Setting::parse(&text)?)?;
        }
    }
    Ok(())
}
