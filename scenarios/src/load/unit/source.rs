//! What a command needs to run a seed of a unit again.

use std::collections::BTreeSet;
use std::path::Path;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::format::imports::name_of;
use crate::load::library::is_built_in;

/// The file of a scenario. Results record it, so that `merge` and `report` can print commands too.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnitSource {
    /// The path as the user has given it.
    pub file: String,
    /// Whether the file lists several protocols, so that a command must choose one.
    pub has_protocol_list: bool,
    /// What the command line must allow.
    pub permissions: Permissions,
}

/// The consent that a scenario needs from the command line.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Permissions {
    /// For `--allow-read`.
    pub folders: BTreeSet<String>,
    /// For `--allow-env`.
    pub variables: BTreeSet<String>,
    /// For `--allow-run`.
    pub programs: BTreeSet<String>,
}

impl Permissions {
    /// The folders of a scenario's inputs. A copy of it needs them if it is in another folder.
    #[must_use]
    pub fn of_inputs(scenario: &Value) -> Permissions {
        let inputs = scenario["inputs"].as_array().into_iter().flatten();
        let paths = inputs.filter_map(|input| input["files"].as_str());
        let folders = paths.filter(|path| !is_built_in(Path::new(path))).map(str::to_owned);
        Permissions { folders: folders.collect(), ..Permissions::default() }
    }

    /// Adds the variables and secrets that a scenario imports.
    pub fn add_imports_of(&mut self, scenario: &Value) {
        let keys = scenario["imports"].as_object().into_iter().flat_map(|imports| imports.keys());
        self.variables.extend(keys.map(|key| name_of(key).to_owned()));
    }
}
