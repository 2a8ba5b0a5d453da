//! A scenario file as JSON, merged with its base files and `--set` options. Tracks the origin of
//! each part.

mod grid;

use std::path::Path as FilePath;

use seedbed_interface::{DecodeError, DecodeErrorKind, OptionsError};
use seedbed_sim::VecMap;
use serde_json::{Map, Value};

use crate::decode::{Problem, decode, explain, find_problems, unlisted_keys};
use crate::error::{Error, ErrorKind, ErrorReport, Errors};
use crate::heading::{FORMAT_VERSION, StoredKind};
use crate::names::name_from;
use crate::path::{Path, Segment};
use crate::schema::SCENARIO;
use crate::set::Setting;
use crate::source::{MergedFiles, Source};
use crate::spec::Scenario;
use crate::study::Plots;
use crate::vary::{Variant, WrittenField};

/// A scenario file as JSON, with `extends` merged, comments removed and `--set` applied.
#[derive(Clone, Debug)]
pub struct Document {
    /// The file itself first, then the bases.
    pub(super) sources: Vec<Source>,
    pub(super) value: Value,
    /// Which source each top-level field is from.
    pub(super) origins: VecMap<String, usize>,
    pub(super) settings: Vec<Setting>,
    /// Those of the `settings` that change a part of a default, which `value` does not have yet.
    pub(super) waiting: Vec<Setting>,
    /// The fields that a sweep varies: the variants, and then `vary` in the order of the file.
    pub varied: Vec<WrittenField>,
    /// The variant whose settings are applied, with its place in the file.
    variant: Option<(Variant, Path)>,
    /// The value of `plots`. It makes the scenario a study.
    pub plots: Option<Plots>,
    /// The value of `protocol` in the file, if a setting has replaced it.
    pub(super) replaced_protocol: Option<Value>,
}

impl Document {
    /// Applies `path=value` settings to a file.
    pub(super) fn new(merged: MergedFiles, settings: Vec<Setting>) -> Result<Document, Errors> {
        let MergedFiles { sources, value, origins } = merged;
        let mut document = Document {
            sources,
            value,
            origins,
            settings: Vec::new(),
            waiting: Vec::new(),
            varied: Vec::new(),
            variant: None,
            plots: None,
            replaced_protocol: None,
        };
        add_heading(&mut document);
        let variants = document.read_sweep_fields()?;
        let own_protocol = document.value["protocol"].clone();
        let mut errors = Vec::new();
        for setting in document.choose_variant(variants, settings)? {
            errors.extend(document.apply(setting).err());
        }
        Errors::check(errors)?;
        document.replaced_protocol =
            Some(own_protocol).filter(|own| !own.is_null() && *own != document.value["protocol"]);
        Ok(document)
    }

    pub(super) fn apply(&mut self, setting: Setting) -> Result<(), Error> {
        self.waiting.retain(|earlier| !setting.path.holds(&earlier.path));
        if setting.needs_default(&self.value) {
            self.waiting.push(setting.clone());
        } else {
            self.write(&setting)?;
        }
        self.settings.push(setting);
        Ok(())
    }

    /// Puts the value of a setting into the JSON.
    pub(super) fn write(&mut self, setting: &Setting) -> Result<(), Error> {
        setting.apply(&mut self.value).map_err(|problem| {
            self.locate_in_grid(setting, &problem).unwrap_or_else(|| {
                let message = format!("in {}: {}", setting.flag(), problem.message);
                Error::new(ErrorKind::CommandLine, problem.path, message).help(problem.help)
            })
        })
    }

    /// Whether the file or a setting gives a value to the field at `path`.
    pub(super) fn has_value(&self, path: &Path) -> bool {
        let gives_it = |setting: &Setting| match path.0.strip_prefix(&setting.path.0[..]) {
            Some(inside) => Path(inside.to_vec()).find(&setting.value).is_some(),
            None => path.holds(&setting.path),
        };
        path.find(&self.value).is_some() || self.waiting.iter().any(gives_it)
    }

    /// Whether `vary` or a setting chooses the field at `path`, or a part of it.
    pub(super) fn chooses(&self, path: &Path) -> bool {
        let varied = self.varied.iter().map(|varied| &varied.target);
        let mut chosen = self.settings.iter().map(|setting| &setting.path).chain(varied);
        chosen.any(|field| path.holds(field))
    }

    /// The JSON after merging and applying settings.
    #[must_use]
    pub fn value(&self) -> &Value {
        &self.value
    }

    /// The places in files of an older format that do not mean quite what they used to.
    #[must_use]
    pub fn migration_notes(&self) -> Vec<ErrorReport> {
        self.sources.iter().flat_map(Source::migration_notes).collect()
    }

    /// The file that a top-level field is from.
    pub(super) fn source_of(&self, field: &str) -> &Source {
        &self.sources[self.origins.get(field).copied().unwrap_or(0)]
    }

    /// The folder of the file that a top-level field is from.
    pub(super) fn folder_of(&self, field: &str) -> &FilePath {
        self.source_of(field).path.parent().unwrap_or(FilePath::new(""))
    }

    /// Decodes the JSON as a scenario. Validation checks the names later.
    ///
    /// # Errors
    /// Returns the unknown keys, missing keys and values of the wrong type.
    pub fn decode(&self) -> Result<Scenario, Errors> {
        decode(&self.value, &SCENARIO).map_err(|problems| {
            let errors = problems.into_iter().map(|problem| self.locate(ErrorKind::Shape, problem));
            Errors::check(errors.collect()).expect_err("a failed decode has at least one error")
        })
    }

    /// Returns the errors that `read` finds in raw options of this document. `null` counts as an
    /// empty object.
    #[must_use]
    pub fn errors_at(
        &self,
        path: &Path,
        value: &Value,
        read: &dyn Fn(&Value) -> Option<Box<DecodeError>>,
    ) -> Vec<Error> {
        let nothing = Value::Object(Map::new());
        let value = if value.is_null() { &nothing } else { value };
        let problems = find_problems(value, &Value::Null, read).into_iter();
        let outward = |problem: Problem| Problem { path: path.join(&problem.path), ..problem };
        problems.map(|problem| self.locate(ErrorKind::Shape, outward(problem))).collect()
    }

    /// Returns an error for each key of raw options that their schema forbids.
    #[must_use]
    pub fn forbidden_keys(&self, path: &Path, options: &Value, schema: &Value) -> Vec<Error> {
        let outward = |problem: Problem| Problem { path: path.join(&problem.path), ..problem };
        let problems = unlisted_keys(options, schema).into_iter();
        problems.map(|problem| self.locate(ErrorKind::Shape, outward(problem))).collect()
    }

    /// Finds the file position or `--set` option that caused a problem.
    #[must_use]
    pub fn locate(&self, kind: ErrorKind, problem: Problem) -> Error {
        let unknown_key = problem.unknown_key.clone().map(|key| (problem.path.clone(), key));
        self.find_origin(kind, problem).of_key(unknown_key)
    }

    fn find_origin(&self, kind: ErrorKind, problem: Problem) -> Error {
        // The path may be deeper than the JSON, because a single name is short for a one-item list.
        let path = problem.path.existing(&self.value);
        // A setting also creates the objects on its path.
        let setting = self.settings.iter().rev().find(|setting| {
            setting.path.holds(&path) || (problem.in_key && path.holds(&setting.path))
        });
        if let Some(error) = setting.and_then(|setting| self.locate_in_grid(setting, &problem)) {
            return error;
        }
        if let Some(setting) = setting.filter(|setting| setting.path.holds(&path)) {
            let message = format!("{} (from {})", problem.message, setting.flag());
            return Error::new(ErrorKind::CommandLine, path, message).help(problem.help);
        }
        let source = match path.0.first() {
            Some(Segment::Key(key)) => self.source_of(key),
            Some(Segment::Index(_)) | None => &self.sources[0],
        };
        let place = source.place(&path, problem.in_key);
        Error::new(kind, path, problem.message).at(place).help(problem.help)
    }

    /// Locates an error that a protocol or service found in the raw options at `path`.
    #[must_use]
    pub fn error_in_options(&self, path: &Path, options: &Value, error: OptionsError) -> Error {
        let inside = Path::parse(&error.path).unwrap_or_default();
        let kind = error.cause.map_or(DecodeErrorKind::Custom(error.message), |cause| *cause);
        let problem = explain(&kind, &inside, options);
        let path = path.join(&problem.path);
        self.locate(ErrorKind::Meaning, Problem { path, ..problem })
    }

    /// An error with this message at a path.
    #[must_use]
    pub fn error(&self, path: &Path, message: impl Into<String>, help: Option<String>) -> Error {
        self.locate(ErrorKind::Meaning, Problem::value(path, message).help(help))
    }
}

/// Adds `kind`, `format_version` and `name`, unless the file has them.
fn add_heading(document: &mut Document) {
    let stem = document.sources[0].path.file_stem().unwrap_or_default().to_string_lossy();
    let fields = document.value.as_object_mut().expect("a document is an object");
    fields.entry("kind").or_insert(StoredKind::Scenario.to_string().into());
    fields.entry("format_version").or_insert(FORMAT_VERSION.into());
    fields.entry("name").or_insert(name_from(&stem).into());
}
