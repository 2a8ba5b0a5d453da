//! Loads a scenario file. The documentation of the crate describes the stages.

mod clients;
mod defaults;
mod extends;
mod file;
mod foreign;
mod inputs;
mod inside_defaults;
mod pins;
mod preset;
mod read;
mod stages;
mod swap;
mod template;
mod unknown_keys;
mod valid;

use std::path::Path as FilePath;

pub use self::file::ScenarioFile;
pub use self::read::{parse_document, read_document};
pub use self::stages::load_document;
use crate::catalog::Catalog;
use crate::error::Errors;
use crate::files::{DiskFiles, Files};
use crate::loaded::LoadedScenario;
use crate::set::Setting;
use crate::spec::Scenario;

/// Loads a scenario file from disk, through all stages.
///
/// # Errors
/// Returns the errors of the first stage that fails.
pub fn load(
    path: &FilePath,
    settings: &[String],
    catalog: &Catalog,
) -> Result<LoadedScenario, Errors> {
    load_from(&DiskFiles::default(), path, settings, catalog)
}

/// Like [`load`], from the given file system.
///
/// # Errors
/// See [`load`].
pub fn load_from(
    files: &dyn Files,
    path: &FilePath,
    settings: &[String],
    catalog: &Catalog,
) -> Result<LoadedScenario, Errors> {
    let settings = Setting::parse_all(settings)?;
    ScenarioFile::read(files, path, &settings, catalog)?.load(files, &settings, catalog)
}

/// Like [`load`], for text in memory, such as a scenario embedded in a failure file. `path` appears
/// in errors, and `extends` is relative to it.
///
/// # Errors
/// See [`load`].
pub fn load_text(
    path: &FilePath,
    text: &str,
    settings: &[String],
    catalog: &Catalog,
) -> Result<LoadedScenario, Errors> {
    let files = DiskFiles::default();
    let document = parse_document(&files, path, text.as_bytes(), settings, catalog)?;
    load_document(&files, document, catalog)
}

/// Gives all points of a grid the latest default `end`, and the largest default `inputs`.
/// Otherwise a plot would show the effect of the defaults, and not that of the varied field.
///
/// # Errors
/// Fails if a point is invalid with these values.
pub fn share_defaults(
    files: &dyn Files,
    points: &mut [LoadedScenario],
    catalog: &Catalog,
) -> Result<(), Errors> {
    let length: fn(&Scenario) -> u64 =
        |scenario| scenario.end.as_ref().map_or(0, |end| end.faults_end().0);
    let file_count: fn(&Scenario) -> u64 = |scenario| scenario.loaded_inputs.files.len() as u64;
    for (key, size_of) in [("end", length), ("inputs", file_count)] {
        let has_default = |point: &LoadedScenario| {
            let scenario = &point.scenario;
            let is_fixed =
                key == "end" && defaults::heals_with_last_fault(scenario, &point.document, catalog);
            scenario.defaulted.contains(&key) && scenario.template.is_none() && !is_fixed
        };
        let candidates = points.iter().filter(|point| has_default(point));
        let Some(largest) = candidates.max_by_key(|point| size_of(&point.scenario)) else {
            continue;
        };
        let shared = largest.document.value[key].clone();
        let is_inside =
            |setting: &Setting| setting.path.is_in_any(&[key]) && setting.path.0.len() > 1;
        for point in points.iter_mut() {
            if has_default(point) && point.document.value[key] != shared {
                point.document.value[key] = shared.clone();
                for setting in point.document.settings.clone().into_iter().filter(is_inside) {
                    point.document.write(&setting)?;
                }
                let defaulted = std::mem::take(&mut point.scenario.defaulted);
                let again = load_document(files, point.document.clone(), catalog)?;
                point.scenario = Scenario { defaulted, ..again.scenario };
            }
        }
    }
    Ok(())
}
