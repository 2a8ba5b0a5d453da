//! Adapts a scenario to another protocol, for `--set protocol=NAME`.
//!
//! The scenario loses the options, milestones and measures of its own protocol. It does not apply
//! to the other protocol if its hosts, workloads, faults or script cannot stay as they are.

use serde_json::Value;

use super::stages::load_document;
use crate::catalog::Catalog;
use crate::document::Document;
use crate::error::{Error, ErrorKind, Errors};
use crate::files::Files;
use crate::loaded::LoadedScenario;
use crate::path::{Path, Segment};
use crate::vary::SWEEP_FIELDS;

/// Loads a document in which `--set` has replaced the protocol.
pub(crate) fn load_adapted(
    files: &dyn Files,
    mut document: Document,
    catalog: &Catalog,
) -> Result<LoadedScenario, Errors> {
    require_same_service(&document, catalog)?;
    let mut dropped = Vec::new();
    // Each round removes a part of the document.
    loop {
        let errors = match load_document(files, document.clone(), catalog) {
            Ok(loaded) => return Ok(LoadedScenario { dropped, ..loaded }),
            Err(errors) => errors,
        };
        let name = document.value["protocol"].as_str().unwrap_or_default().to_owned();
        let is_of_settings = |error: &Error| {
            let is_varied = error.path().is_in_any(&SWEEP_FIELDS);
            is_varied || (error.is_command_line() && !is_at(error, "protocol"))
        };
        if !catalog.protocols.contains_key(&name) || errors.list().iter().any(is_of_settings) {
            return Err(errors);
        }
        if errors.list().iter().any(|error| error.kind() == ErrorKind::Declaration) {
            return Err(errors);
        }

        let skip = |why: &dyn std::fmt::Display| {
            Errors::skipped(format!("this scenario does not apply to `{name}`: {why}"))
        };
        if document.value["expect"].is_object() {
            return Err(skip(&"it expects a violation by its own protocol"));
        }
        if let Some(error) = errors.list().iter().find(|error| removable_part(error).is_none()) {
            return Err(skip(error));
        }
        let first = &errors.list()[0];
        let change = removable_part(first).and_then(|path| remove(&mut document.value, &path));
        dropped.push(change.ok_or_else(|| skip(first))?);
    }
}

/// Whether this program also has the protocol that the file names.
pub(crate) fn has_own_protocol(document: &Document, catalog: &Catalog) -> bool {
    let own = document.replaced_protocol.as_ref().and_then(Value::as_str);
    own.is_some_and(|name| catalog.protocols.contains_key(name))
}

/// A scenario with generated workloads would load for any service, and pass without testing its
/// own.
fn require_same_service(document: &Document, catalog: &Catalog) -> Result<(), Errors> {
    let service_of = |name: &Value| Some(&catalog.protocols.get(name.as_str()?)?.service);
    let other = &document.value["protocol"];
    if document.value.get("generate").is_some()
        && let Some(Some(own)) = document.replaced_protocol.as_ref().and_then(service_of)
        && service_of(other).is_some_and(|service| service.as_ref() != Some(own))
    {
        let name = other.as_str().unwrap_or_default();
        let why = format!("this scenario does not apply to `{name}`: it needs the service `{own}`");
        return Err(Errors::skipped(why));
    }
    Ok(())
}

fn is_at(error: &Error, path: &str) -> bool {
    error.path().to_string() == path
}

/// The part with the error, if the scenario still has a meaning without it.
fn removable_part(error: &Error) -> Option<Path> {
    let segments = &error.path().0;
    let Some(Segment::Key(field)) = segments.first() else { return None };
    let depth = match field.as_str() {
        "params" if error.path().last_key() != Some("bug") => segments.len().max(2),
        "checks" if segments.get(2) == Some(&Segment::Key("without".to_owned())) => {
            if segments.len() > 3 { 4 } else { 2 }
        }
        "checks" | "sometimes" | "unreachable" | "measures" | "known" => 2,
        _ => return None,
    };
    Some(Path(segments.get(..depth)?.to_vec()))
}

/// Removes the value at a path, and names it.
fn remove(scenario: &mut Value, path: &Path) -> Option<String> {
    let parent = path.parent();
    match (parent.find_mut(scenario)?, path.0.last()?) {
        (Value::Object(fields), Segment::Key(key)) => fields.remove(key).map(|_| path.to_string()),
        (Value::Array(items), Segment::Index(index)) if *index < items.len() => {
            let item = items.remove(*index);
            let names = [&item, &item["name"], &item["milestone"]["name"]];
            let name = names.into_iter().find_map(Value::as_str).map(str::to_owned);
            let name = name.or_else(|| item.as_object()?.keys().next().cloned());
            let list = parent.last_key().unwrap_or_default();
            Some(format!("{} in {list}", name.unwrap_or_default()))
        }
        _ => None,
    }
}
