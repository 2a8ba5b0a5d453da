//! The values that a scenario uses but does not contain, because they may be secrets.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::schema::derive::*;

/// In `params`, `${env.KEY}` stands for the import with that key.
pub const REFERENCE_START: &str = "${env.";
/// Marks a name among the programs of a scenario that needs consent to be read, not to run.
pub const IMPORT_PREFIX: &str = "env:";

/// The origin of an imported value. `seedbed test` writes these entries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Import {
    /// The place that had the value.
    pub from: ImportOrigin,
    /// A slow hash (Argon2id), which recognises the value.
    pub check: String,
}

/// The place of an imported value. A variable of the shell can replace one of a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ImportOrigin {
    /// A variable of the shell.
    Shell,
    /// A variable in the last of these files, which may refer to those of the earlier ones.
    EnvFiles(Vec<PathBuf>),
    /// The content of a file that a service mounts.
    SecretFile(PathBuf),
}

/// The name in the key of an import. If a name has two values, the second has the key `NAME#2`.
#[must_use]
pub fn name_of(key: &str) -> &str {
    key.split_once('#').map_or(key, |(name, _)| name)
}

/// The text that stands for an import.
#[must_use]
pub fn reference_to(key: &str) -> String {
    format!("{REFERENCE_START}{key}}}")
}
