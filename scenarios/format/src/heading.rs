//! The two fields with which each stored file says what it is: `kind` and `format_version`.

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The version of the format that this build writes. All kinds of files share it.
pub const FORMAT_VERSION: u32 = 2;

/// The `kind` of a file that seedbed writes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, strum::Display)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum StoredKind {
    /// A scenario or a study.
    #[default]
    Scenario,
    /// A failure file, or an entry of `seedbed-regressions`.
    Failure,
    /// The `results.jsonl` of a sweep or a shard.
    Results,
    /// The `summary.json` of a sweep.
    Summary,
    /// The `run.json` of a single run.
    Run,
    /// The smallest scenario that `shrink` has found so far.
    ShrunkRun,
    /// The trace of a failed test.
    Trace,
    /// The `marks.json` of a graded lab.
    Marks,
}

impl StoredKind {
    /// Writes this kind and the current version into a JSON object.
    pub fn stamp(self, file: &mut Value) {
        file["kind"] = self.to_string().into();
        file["format_version"] = FORMAT_VERSION.into();
    }
}

/// The reason why this build cannot read a file with its `format_version`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VersionError {
    /// A later seedbed has written it, in this version.
    Newer(u64),
    /// The field is not a version at all.
    Invalid,
}

impl fmt::Display for VersionError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            VersionError::Newer(version) => write!(
                formatter,
                "this file has format version {version}, but this seedbed reads only up to \
                 version {FORMAT_VERSION}: upgrade seedbed"
            ),
            VersionError::Invalid => {
                write!(formatter, "the format version must be a number from 1 to {FORMAT_VERSION}")
            }
        }
    }
}

/// The version that a file states, if it states one. Ask this before anything else, because a newer
/// version may have any other fields.
///
/// # Errors
/// Fails if this build cannot read that version.
pub fn stated_version(file: &Value) -> Result<Option<u32>, VersionError> {
    let Some(stated) = file.get("format_version") else { return Ok(None) };
    let version = stated.as_u64().filter(|version| *version > 0).ok_or(VersionError::Invalid)?;
    let readable = u32::try_from(version).ok().filter(|version| *version <= FORMAT_VERSION);
    readable.map(Some).ok_or(VersionError::Newer(version))
}
