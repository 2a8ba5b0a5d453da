//! A scenario file as JSON, merged with its base files and `--set` options. Tracks the origin of
//! each part.

use std::path::Path as FilePath;

use schemars::Schema;
use seedbed_interface::{DecodeError, DecodeErrorKind, OptionsError};
use seedbed_sim::VecMap;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use crate::decode::{Problem, decode, explain, find_problems};
use crate::error::{Error, ErrorKind, Errors};
use crate::extends::{MergedFiles, read_with_bases};
use crate::files::Files;
use crate::path::{Path, Segment};
use crate::schema::{SCENARIO, STUDY};
use crate::set::Setting;
use crate::source::Source;
use crate::spec::{FORMAT_VERSION, Scenario};
use crate::study::Study;
use crate::vary::{VariedFields, WrittenField};

/// A scenario file as JSON, with `extends` merged, comments removed and `--set` applied.
#[derive(Clone, Debug)]
pub struct Document {
    /// The file itself first, then the bases.
    pub(super) sources: Vec<Source>,
    pub(super) value: Value,
    /// Which source each top-level field is from.
    pub(super) origins: VecMap<String, usize>,
    pub(super) settings: Vec<Setting>,
    /// The entries of `vary`, in the order of the file.
    pub varied: Vec<WrittenField>,
    /// The value of `protocol` in the file, if a setting has replaced it.
    pub(super) replaced_protocol: Option<Value>,
}

impl Document {
    /// Reads a file and its base files, and applies `path=value` settings.
    ///
    /// # Errors
    /// Fails if a file is unreadable or not a JSON object, or if a setting is invalid.
    pub fn read(
        files: &dyn Files,
        path: &FilePath,
        settings: &[String],
    ) -> Result<Document, Errors> {
        let bytes = files.read(path).map_err(|error| {
            let message = format!("cannot read `{}`: {error}", path.display());
            Errors::from(Error::new(ErrorKind::Io, Path::root(), message))
        })?;
        Document::from_bytes(files, path, &bytes, settings)
    }

    /// Like [`Document::read`], for bytes in memory. `extends` is relative to `path`.
    ///
    /// # Errors
    /// See [`Document::read`].
    pub fn from_bytes(
        files: &dyn Files,
        path: &FilePath,
        bytes: &[u8],
        settings: &[String],
    ) -> Result<Document, Errors> {
        let MergedFiles { sources, value, origins } = read_with_bases(files, path, bytes)?;
        let mut document = Document {
            sources,
            value,
            origins,
            settings: Vec::new(),
            varied: Vec::new(),
            replaced_protocol: None,
        };
        add_heading(&mut document);
        document.varied = read_vary(&document)?;
        let own_protocol = document.value["protocol"].clone();
        let mut errors = Vec::new();
        for text in settings {
            if let Err(error) = Setting::parse(text).and_then(|setting| document.apply(setting)) {
                errors.push(error);
            }
        }
        Errors::check(errors)?;
        document.replaced_protocol =
            Some(own_protocol).filter(|own| !own.is_null() && *own != document.value["protocol"]);
        Ok(document)
    }

    pub(super) fn apply(&mut self, setting: Setting) -> Result<(), Error> {
        if let Err(problem) = setting.apply(&mut self.value) {
            return Err(self.locate_in_vary(&setting, &problem).unwrap_or_else(|| {
                let message = format!("in `--set {}`: {}", setting.text, problem.message);
                Error::new(ErrorKind::CommandLine, problem.path, message).help(problem.help)
            }));
        }
        self.settings.push(setting);
        Ok(())
    }

    /// Whether `vary` or a setting chooses the field at `path`, or a part of it.
    pub(super) fn chooses(&self, path: &Path) -> bool {
        let varied = self.varied.iter().map(|varied| &varied.target);
        let mut chosen = self.settings.iter().map(|setting| &setting.path).chain(varied);
        chosen.any(|field| path.holds(field))
    }

    /// Locates the problem of a setting, if the file's `vary` has that setting.
    fn locate_in_vary(&self, setting: &Setting, problem: &Problem) -> Option<Error> {
        let varied = self.varied.iter().find(|varied| varied.target == setting.path)?;
        let index = varied.field.values.iter().position(|value| *value == setting.value)?;
        let is_in_path = problem.in_key && problem.path.holds(&setting.path);
        let path = if is_in_path { varied.place.clone() } else { varied.place.index(index) };
        let place = self.source_of("vary").place(&path, is_in_path);
        let error = Error::new(ErrorKind::Meaning, path, &problem.message);
        Some(error.at(place).help(problem.help.clone()))
    }

    /// The JSON after merging and applying settings.
    #[must_use]
    pub fn value(&self) -> &Value {
        &self.value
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
        self.read_as(&SCENARIO)
    }

    /// Reads the JSON as a study.
    ///
    /// # Errors
    /// Returns the unknown keys, missing keys and values of the wrong type.
    pub fn decode_study(&self) -> Result<Study, Errors> {
        let vary = VariedFields(self.varied.iter().map(|varied| varied.field.clone()).collect());
        Ok(Study { vary, ..self.read_as(&STUDY)? })
    }

    fn read_as<T: DeserializeOwned>(&self, schema: &Schema) -> Result<T, Errors> {
        decode(&self.value, schema.as_value()).map_err(|problems| {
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

    /// Finds the file position or `--set` option that caused a problem.
    #[must_use]
    pub fn locate(&self, kind: ErrorKind, problem: Problem) -> Error {
        // The path may be deeper than the JSON, because a single name is short for a one-item list.
        let path = problem.path.existing(&self.value);
        // A setting also creates the objects on its path.
        let setting = self.settings.iter().rev().find(|setting| {
            setting.path.holds(&path) || (problem.in_key && path.holds(&setting.path))
        });
        if let Some(error) = setting.and_then(|setting| self.locate_in_vary(setting, &problem)) {
            return error;
        }
        if let Some(setting) = setting.filter(|setting| setting.path.holds(&path)) {
            let message = format!("{} (from {})", problem.message, Setting::flag_of(&setting.text));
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

/// Adds `format_version` and `name`, which scenarios and studies share.
fn add_heading(document: &mut Document) {
    let stem = document.sources[0].path.file_stem().unwrap_or_default().to_string_lossy();
    let name = stem.replace(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_', "-");
    let fields = document.value.as_object_mut().expect("a document is an object");
    fields.entry("format_version").or_insert(FORMAT_VERSION.into());
    fields.entry("name").or_insert(name.into());
}

/// Reads `vary`, in the order of the file.
fn read_vary(document: &Document) -> Result<Vec<WrittenField>, Errors> {
    let Some(written) = document.value.get("vary") else { return Ok(Vec::new()) };
    let root = Path::root().key("vary");
    Errors::check(document.errors_at(&root, written, &|value| {
        seedbed_interface::decode::<VariedFields>(value).err()
    }))?;
    let VariedFields(fields) = seedbed_interface::decode(written).unwrap_or_default();
    let mut all = Vec::new();
    for (index, field) in fields.into_iter().enumerate() {
        let entry = if written.is_array() { root.index(index) } else { root.key(&field.path) };
        let target = field.check().map_err(|why| document.error(&entry, why, None))?;
        let place = if written.is_array() { entry.key("values") } else { entry };
        all.push(WrittenField { field, place, target });
    }
    // A JSON object does not keep the order of its keys.
    all.sort_by_key(|one| document.source_of("vary").place(&one.place, false).span.start);
    Ok(all)
}
