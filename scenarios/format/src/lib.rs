//! Scenario files: their types, reader, validation and schema.
//!
//! Loading has four stages. Each reports all errors that it finds, and errors stop the later
//! stages.
//!
//! 1. `document`, `extends`, `set`: parse the text into one JSON object. This rejects duplicate
//!    keys, merges base files, removes comments and applies `--set`. [`Document`] records the
//!    origin of each value.
//! 2. `decode`: convert the JSON to a [`Scenario`]. This finds unknown keys, missing keys and wrong
//!    types. `defaults` adds the fields that the file may leave out.
//! 3. [`validate()`]: check names against a [`Catalog`], and times against the end of the run.
//! 4. [`inputs`]: read the input files.
//!
//! A scenario that leaves fields to the seed passes stages 2 to 4 once for each seed; see
//! [`generate`].
//!
//! **Every error has a location.** The types derive serde's traits and `JsonSchema`, but do not
//! read through `tag`, `flatten` or `untagged`, which lose the location. A variant is an object
//! with one key. Mutually exclusive fields are all `Option`s, and a method (`placement()`,
//! `shape()`, `condition()`) returns the one that is set.
//!
//! **Raw options** (`params`, workloads, checks, verbs, operations) stay JSON. The protocol or
//! service decodes them, and [`Document::errors_at`] locates their errors.

pub mod catalog;
mod comments;
pub mod decode;
mod defaults;
pub mod demands;
mod document;
pub mod end;
pub mod error;
pub mod expect;
pub mod extends;
pub mod faults;
mod files;
pub mod generate;
mod host_names;
pub mod hosts;
pub mod inputs;
mod json;
mod known;
pub mod latency;
mod measure_names;
mod named;
pub mod names;
pub mod network;
mod notation;
pub mod placement;
mod position;
pub mod programs;
mod removed;
mod renamed;
pub mod schema;
pub mod script;
pub mod search;
pub mod selector;
pub mod set;
pub mod spec;
pub mod speed;
pub mod study;
mod swap;
pub use seedbed_interface::{path, ranges, units};
pub mod validate;
mod vary;
pub mod wan;
mod zones;

pub use catalog::{
    Callback, Catalog, Entry, MissingProtocols, OptionsCheck, ProtocolEntry, ServiceEntry,
    options_of,
};
pub use comments::without_comments;
pub use decode::Problem;
pub use defaults::{share_defaults, workload_warnings};
pub use document::Document;
pub use end::*;
pub use error::{Error, ErrorKind, ErrorReport, Errors};
pub use expect::*;
pub use extends::{DiskFiles, Files, MemoryFiles};
pub use faults::*;
pub use files::{FileKind, nearest_path, open_regular, read_regular};
pub use host_names::NamedHost;
pub use hosts::*;
pub use inputs::{Blank, Input, InputPaths, LoadedInputs, Numbers, RandomText, input_warnings};
pub use known::KnownBug;
pub use latency::*;
pub use measure_names::measure_name;
pub use named::Named;
pub use network::*;
pub use placement::*;
pub use schema::{schema, schema_text, study_schema_text, unusual_values};
pub use script::*;
pub use search::*;
pub use seedbed_interface::{Path, Segment};
pub use selector::*;
pub use set::Setting;
pub use spec::*;
pub use speed::Speed;
pub use study::{
    PlotSpec, PlotStatistic, Published, PublishedCurve, PublishedPoint, Study, StudyVariant,
    settings_at,
};
pub use units::*;
pub use validate::validate;
pub use vary::{VariedField, VariedFields, WrittenField};
pub use wan::Wan;
pub use zones::{HostGroup, host_groups, zone_warnings};

/// The page that defines seedbed's own terms. Help texts that use those terms link to it.
pub const GLOSSARY: &str = "docs/reference/glossary.md";

use std::path::Path as FilePath;

/// A valid scenario and its source document.
#[derive(Clone, Debug)]
pub struct LoadedScenario {
    /// The JSON, with source locations.
    pub document: Document,
    /// The scenario.
    pub scenario: Scenario,
    /// The parts that were dropped, because `--set` chose a protocol to which they do not apply.
    pub dropped: Vec<String>,
    /// A warning for each option or check of the file that no longer exists.
    pub removed: Vec<ErrorReport>,
}

impl LoadedScenario {
    fn new(document: Document, scenario: Scenario) -> LoadedScenario {
        LoadedScenario { document, scenario, dropped: Vec::new(), removed: Vec::new() }
    }
}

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
    let loaded = Document::read(files, path, settings).and_then(|mut read| {
        defaults::resolve_aliases(&mut read, catalog);
        if read.replaced_protocol.is_none() {
            return load_document(files, read, catalog);
        }
        let can_judge_file = swap::has_own_protocol(&read, catalog);
        let adapted = swap::load_adapted(files, read, catalog);
        // A mistake in the file is an error, and not a reason to skip it.
        if can_judge_file && adapted.as_ref().is_err_and(Errors::is_skip) {
            load_from(files, path, &[], catalog)?;
        }
        adapted
    });
    let errors = match loaded {
        Err(errors) if !errors.is_skip() => errors,
        loaded => return loaded,
    };
    // A setting can cause an error in another field. Load the file without the settings to find out
    // whether they are the cause. An error in `vary` has its place already.
    let is_in_vary = errors.list().iter().all(|error| Path::root().key("vary").holds(error.path()));
    let is_file_right =
        !settings.is_empty() && !is_in_vary && load_from(files, path, &[], catalog).is_ok();
    Err(if is_file_right { errors.of_settings(settings) } else { errors })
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
    load_document(&files, Document::from_bytes(&files, path, text.as_bytes(), settings)?, catalog)
}

/// Runs the remaining stages on a parsed document.
///
/// # Errors
/// See [`load`].
pub fn load_document(
    files: &dyn Files,
    mut document: Document,
    catalog: &Catalog,
) -> Result<LoadedScenario, Errors> {
    if document.value().get("scenario").is_some_and(serde_json::Value::is_string) {
        let help = Some("use `sweep` to run a study".to_owned());
        let message = "this is a study, not a scenario";
        return Err(document.error(&Path::root(), message, help).into());
    }
    vary::choose_point(&mut document)?;
    defaults::resolve_aliases(&mut document, catalog);
    known::apply_pins(&mut document)?;
    let mut removed = Vec::new();
    loop {
        match load_as_written(files, document.clone(), catalog) {
            Ok(loaded) => return Ok(LoadedScenario { removed, ..loaded }),
            Err(errors) if renamed::kinds::update(&mut document, &errors, catalog) => {}
            Err(errors) => removed.push(removed::drop_one(&mut document, &errors).ok_or(errors)?),
        }
    }
}

fn load_as_written(
    files: &dyn Files,
    mut document: Document,
    catalog: &Catalog,
) -> Result<LoadedScenario, Errors> {
    if generate::is_template(document.value()) {
        return generate::load_template(files, document, catalog);
    }
    let mut scenario = decode_valid(&mut document, catalog)?;
    scenario.given = inputs::read_inputs(files, &document, &scenario)?;
    Ok(LoadedScenario::new(document, scenario))
}

/// Stages 2 and 3, for a document that leaves nothing to the seed.
fn decode_valid(document: &mut Document, catalog: &Catalog) -> Result<Scenario, Errors> {
    let mut scenario = defaults::decode_completed(document, catalog)?;
    if faults::neutral::mark_baselines(document, &scenario) {
        scenario = Scenario { defaulted: scenario.defaulted, ..document.decode()? };
    }
    measure_names::resolve(&mut scenario, catalog);
    validate(document, &scenario, catalog)?;
    Ok(scenario)
}
