//! Applies the settings that change one part of a default, such as `workloads[0].kv.rate` in a file
//! without `workloads`.
//!
//! A default depends on the protocol and the faults, which other settings may change. So these
//! settings wait in the document until it can be decoded.

use serde_json::json;

use super::defaults::decode_completed;
use super::unknown_keys::with_advice;
use crate::catalog::Catalog;
use crate::document::Document;
use crate::error::Errors;
use crate::path::{Path, Segment};
use crate::set::{DEFAULTED_FIELDS, Setting};

/// Writes out each default for which a setting waits, and applies those settings. Returns the
/// fields that still count as defaults, because the points of a grid share them.
pub(super) fn apply_waiting(
    document: &mut Document,
    catalog: &Catalog,
) -> Result<Vec<&'static str>, Errors> {
    let mut shared_fields = Vec::new();
    let waiting = std::mem::take(&mut document.waiting);
    for key in DEFAULTED_FIELDS {
        let settings = Vec::from_iter(waiting.iter().filter(|one| one.path.is_in_any(&[key])));
        let Some(first) = settings.first() else { continue };
        if document.value[key].is_null() {
            let mut completed = document.clone();
            decode_completed(&mut completed, catalog)
                .map_err(|errors| with_advice(errors, document, catalog))?;
            // A default number of hosts has no parts.
            let default = completed.value[key].take();
            if default.is_object() || default.is_array() {
                document.value[key] = default;
                replace_other_workload(document, first);
                if ["inputs", "end"].contains(&key) {
                    shared_fields.push(key);
                }
            }
        }
        for setting in settings {
            document.write(setting)?;
        }
    }
    Ok(shared_fields)
}

/// A setting that names another workload than the default one asks for that workload.
fn replace_other_workload(document: &mut Document, setting: &Setting) {
    if let [Segment::Key(key), Segment::Index(index), Segment::Key(name), ..] = &setting.path.0[..]
        && key == "workloads"
        && let Some(workload) = Path::root().key(key).index(*index).find_mut(&mut document.value)
        && workload.get(name).is_none()
    {
        *workload = json!({});
    }
}
