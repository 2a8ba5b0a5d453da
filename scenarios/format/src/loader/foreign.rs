//! The error for a file that is not clearly a scenario.
//!
//! It may be a short scenario with a wrong key, or the configuration of something else, with
//! passwords in it. So the error shows no value, and only a key that resembles one of ours.

use seedbed_interface::decode;

use super::unknown_keys::guess_setting;
use crate::catalog::Catalog;
use crate::error::{Error, ErrorKind};
use crate::heading::FORMAT_VERSION;
use crate::path::Path;
use crate::schema::{self, SCENARIO};
use crate::source::ParsedFile;
use crate::spec::Scenario;

pub(super) fn describe_foreign_file(file: &ParsedFile, catalog: &Catalog) -> Error {
    let ParsedFile { source, value } = file;
    let error_at = |path: &Path, message: &str, help: String| {
        let error = Error::new(ErrorKind::Shape, Path::root(), message);
        error.at(source.place(path, true)).help(Some(help))
    };
    let add_version =
        format!("add `\"format_version\": {FORMAT_VERSION}` to see what is wrong with it");
    let keys = value.as_object().into_iter().flat_map(|fields| fields.keys());
    let unknown = keys.filter(|key| schema::keys(&SCENARIO).all(|known| known != *key));
    let unknown = Vec::from_iter(unknown.map(|key| Path::root().key(key)));
    let has_protocol =
        value["protocol"].as_str().is_some_and(|name| catalog.protocols.contains_key(name));
    if has_protocol || value["extends"].is_string() {
        for path in &unknown {
            if let Some(help) = guess_setting(path, value, catalog) {
                return error_at(path, &format!("unknown key `{path}`"), help);
            }
        }
    }
    if has_protocol && let Some(path) = unknown.first() {
        let help = format!("if this file is a scenario, {add_version}");
        return error_at(path, "a scenario has no such key", help);
    }
    let path = decode::<Scenario>(value).err().map(|cause| cause.path).unwrap_or_default();
    error_at(
        &path,
        "this file is not a scenario",
        format!("if it is meant to be one, {add_version}"),
    )
}
