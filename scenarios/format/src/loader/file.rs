//! A scenario file that is parsed once, and then loaded at any number of points.

use std::path::Path as FilePath;

use super::extends::read_with_bases;
use super::{load_document, swap};
use crate::catalog::Catalog;
use crate::document::Document;
use crate::error::{Error, ErrorKind, Errors};
use crate::files::Files;
use crate::loaded::LoadedScenario;
use crate::migrate::current_setting;
use crate::path::Path;
use crate::set::Setting;
use crate::source::MergedFiles;
use crate::vary::SWEEP_FIELDS;

/// A scenario file in the current format, merged with its bases. No setting is applied yet.
#[derive(Clone, Debug)]
pub struct ScenarioFile(MergedFiles);

impl ScenarioFile {
    /// Reads a file and its bases. `planned` names the fields that will be set or varied later,
    /// because the meaning of an older file can depend on them.
    ///
    /// # Errors
    /// Fails if a file is unreadable, or is not a scenario.
    pub fn read(
        files: &dyn Files,
        path: &FilePath,
        planned: &[Setting],
        catalog: &Catalog,
    ) -> Result<ScenarioFile, Errors> {
        let bytes = files.read(path).map_err(|error| {
            let message = format!("cannot read `{}`: {error}", path.display());
            Error::new(ErrorKind::Io, Path::root(), message)
        })?;
        ScenarioFile::parse(files, path, &bytes, planned, catalog)
    }

    /// Like [`ScenarioFile::read`], for bytes in memory. `extends` is relative to `path`.
    ///
    /// # Errors
    /// See [`ScenarioFile::read`].
    pub fn parse(
        files: &dyn Files,
        path: &FilePath,
        bytes: &[u8],
        planned: &[Setting],
        catalog: &Catalog,
    ) -> Result<ScenarioFile, Errors> {
        read_with_bases(files, path, bytes, planned, catalog).map(ScenarioFile)
    }

    /// The path from which it was read.
    #[must_use]
    pub fn path(&self) -> &FilePath {
        &self.0.sources[0].path
    }

    /// The JSON with these settings, before any validation.
    ///
    /// # Errors
    /// Fails if a setting does not fit the file, or if the file's own grid is invalid.
    pub fn at(&self, settings: &[Setting]) -> Result<Document, Errors> {
        Document::new(self.0.clone(), settings.iter().map(current_setting).collect())
    }

    /// The valid scenario with these settings.
    ///
    /// # Errors
    /// Returns the errors of the first stage that fails.
    pub fn load(
        &self,
        files: &dyn Files,
        settings: &[Setting],
        catalog: &Catalog,
    ) -> Result<LoadedScenario, Errors> {
        let errors = match self.load_or_adapt(files, settings, catalog) {
            Err(errors) if !errors.is_skip() => errors,
            loaded => return loaded,
        };
        // A setting can cause an error in another field. Load the file without the settings to find
        // out whether they are the cause. An error in `vary` has its place already.
        let is_in_vary = errors.list().iter().all(|error| error.path().is_in_any(&SWEEP_FIELDS));
        if settings.is_empty() || is_in_vary || self.load(files, &[], catalog).is_err() {
            return Err(errors);
        }
        let flags: Vec<String> = settings.iter().map(Setting::flag).collect();
        Err(errors.of_settings(&flags))
    }

    /// Adapts the scenario if a setting has replaced its protocol.
    fn load_or_adapt(
        &self,
        files: &dyn Files,
        settings: &[Setting],
        catalog: &Catalog,
    ) -> Result<LoadedScenario, Errors> {
        let document = self.at(settings)?;
        if document.replaced_protocol.is_none() {
            return load_document(files, document, catalog);
        }
        let can_judge_file = !settings.is_empty() && swap::has_own_protocol(&document, catalog);
        let adapted = swap::load_adapted(files, document, catalog);
        // A mistake in the file is an error, and not a reason to skip it.
        if can_judge_file && adapted.as_ref().is_err_and(Errors::is_skip) {
            self.load(files, &[], catalog)?;
        }
        adapted
    }
}
