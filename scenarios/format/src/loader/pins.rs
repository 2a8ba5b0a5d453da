//! Applies the values with which `known` avoids bugs.

use serde_json::Value;

use crate::document::Document;
use crate::error::Errors;
use crate::path::Path;
use crate::set::{Setting, SettingOrigin};

/// Sets the pinned values. Removes the pins that `--set` overrides, so that a failure file of the
/// result loads the same values again.
pub(crate) fn apply_pins(document: &mut Document) -> Result<(), Errors> {
    let count = document.value["known"].as_array().map_or(0, Vec::len);
    let mut applied: Vec<Setting> = Vec::new();
    for index in 0..count {
        let place = Path::root().key("known").index(index).key("pin");
        let Some(Value::Object(pins)) = place.find(&document.value).cloned() else { continue };
        for (key, value) in pins {
            let wrong = |document: &Document, why: &str| {
                Errors::from(document.error(
                    &place.key(&key),
                    format!("cannot pin this: {why}"),
                    None,
                ))
            };
            let path = Path::parse(&key).map_err(|why| wrong(document, &why))?;
            let overlaps = |other: &Setting| other.path.holds(&path) || path.holds(&other.path);
            if document.settings.iter().any(overlaps) {
                if let Some(Value::Object(pins)) = place.find_mut(&mut document.value) {
                    pins.remove(&key);
                }
                continue;
            }
            let pin = Setting { path, value, text: key.clone(), origin: SettingOrigin::File };
            if pin.apply(&mut document.value).is_err() {
                return Err(wrong(document, "the scenario has no such place"));
            }
            let is_undone = |earlier: &&Setting| {
                let is_replaced = earlier.path.find(&document.value) != Some(&earlier.value);
                is_replaced && (earlier.path.holds(&pin.path) || pin.path.holds(&earlier.path))
            };
            if let Some(Setting { text, value, .. }) = applied.iter().find(is_undone) {
                let why = format!("an earlier pin sets `{text}` to {value}; remove one of them");
                return Err(wrong(document, &why));
            }
            applied.push(pin);
        }
    }
    Ok(())
}
