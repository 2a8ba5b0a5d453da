//! The first stage, which makes a [`Document`] from a file and its bases.

use std::path::Path as FilePath;

use super::file::ScenarioFile;
use crate::catalog::Catalog;
use crate::document::Document;
use crate::error::Errors;
use crate::files::Files;
use crate::set::Setting;

/// Reads a file and its base files, and applies `path=value` settings. The catalog tells an old
/// name of a built-in protocol from the same name in a user's own.
///
/// # Errors
/// Fails if a file is unreadable or not a JSON object, or if a setting is invalid.
pub fn read_document(
    files: &dyn Files,
    path: &FilePath,
    settings: &[String],
    catalog: &Catalog,
) -> Result<Document, Errors> {
    let settings = Setting::parse_all(settings)?;
    ScenarioFile::read(files, path, &settings, catalog)?.at(&settings)
}

/// Like [`read_document`], for bytes in memory. `extends` is relative to `path`.
///
/// # Errors
/// See [`read_document`].
pub fn parse_document(
    files: &dyn Files,
    path: &FilePath,
    bytes: &[u8],
    settings: &[String],
    catalog: &Catalog,
) -> Result<Document, Errors> {
    let settings = Setting::parse_all(settings)?;
    ScenarioFile::parse(files, path, bytes, &settings, catalog)?.at(&settings)
}
