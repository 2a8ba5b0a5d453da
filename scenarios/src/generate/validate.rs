//! Finds the mistakes in the JSON values of a declaration, in every branch of their choices.
//!
//! The values go into small sample scenarios, which the ordinary reader checks. For options and
//! roles, only names and types count here. Their combinations depend on the rest of the scenario.

use std::path::Path as FilePath;

use seedbed_interface::ranges::invalid;
use seedbed_interface::{Declaration, DeclaredValue, DecodeErrorKind, JsonField, OptionsError};
use serde_json::{Value, json};

use super::Generator;
use super::cluster::HOSTS_MAX;
use crate::format::catalog::GenerateError;
use crate::format::decode::explain;
use crate::format::generate::{check_choices, sample_choices};
use crate::format::names::{nearest, suggest};
use crate::format::{
    Catalog, Error, FORMAT_VERSION, MemoryFiles, Named, PROMISED, Path, Problem, Segment,
    parse_document, validate,
};

/// The generator remembers at most this many valid alternatives.
const REMEMBERED_MAX: usize = 1_000;

/// The source of a declaration.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Declarer {
    Protocol,
    Service,
}

impl Generator {
    /// Returns the first mistake in any alternative of the declaration.
    pub(super) fn validate(
        &self,
        declaration: &Declaration,
        declarer: Declarer,
        catalog: &Catalog,
    ) -> Result<(), GenerateError> {
        let values = match declaration {
            Declaration::Fields(fields) => {
                self.check_mixable(&fields.mixable_options)?;
                &fields.values
            }
            Declaration::OneOf(alternatives) => {
                for alternative in alternatives {
                    self.validate(alternative, declarer, catalog)?;
                }
                return Ok(());
            }
        };
        let mut text = String::new();
        for DeclaredValue { field, json, location } in values {
            text += &format!("{location} {}: {json}\n", field.key());
        }
        if values.is_empty() || self.validated.read().expect("not poisoned").contains(&text) {
            return Ok(());
        }
        Validator { generator: self, catalog, declarer, values }.check()?;
        let mut validated = self.validated.write().expect("not poisoned");
        if validated.len() < REMEMBERED_MAX {
            validated.insert(text);
        }
        Ok(())
    }

    fn check_mixable(&self, names: &[String]) -> Result<(), GenerateError> {
        let Some(name) = names.iter().find(|name| self.params.nested(name).is_none()) else {
            return Ok(());
        };
        let protocol = self.protocol.name();
        let message =
            format!("protocol `{protocol}` declares the unknown option `{name}` as mixable");
        let help = suggest(name, self.params.names().iter().map(String::as_str));
        Err(GenerateError::Declaration { message, help })
    }
}

/// Checks one alternative of a declaration.
struct Validator<'a> {
    generator: &'a Generator,
    catalog: &'a Catalog,
    declarer: Declarer,
    values: &'a [DeclaredValue],
}

impl Validator<'_> {
    fn check(&self) -> Result<(), GenerateError> {
        let mut samples = Vec::new();
        for value in self.values {
            check_choices(&value.json, &path_of(value.field)).map_err(|error| {
                let path = Path::parse(&error.path).unwrap_or_default();
                self.locate(Some(value), Problem::value(&path, error.message))
            })?;
            samples.push(sample_choices(&value.json));
        }
        for round in 0..samples.iter().map(Vec::len).max().unwrap_or(0) {
            let mut scenario = self.base_scenario();
            for (value, samples) in self.values.iter().zip(&samples) {
                let sample = &samples[round % samples.len()];
                if value.field == JsonField::Params {
                    self.check_params(sample)
                        .map_err(|problem| self.locate(Some(value), problem))?;
                } else if value.field == JsonField::Crowds {
                    self.check_crowds(sample)
                        .map_err(|problem| self.locate(Some(value), problem))?;
                } else {
                    scenario[value.field.key()] = sample.clone();
                }
            }
            self.check_scenario(scenario)
                .map_err(|problem| self.locate(self.value_at(&problem.path), problem))?;
        }
        Ok(())
    }

    /// A scenario with every host and role that a declaration may name.
    fn base_scenario(&self) -> Value {
        let roles = self.generator.protocol.info().roles;
        let nodes = if roles.is_empty() {
            json!(HOSTS_MAX)
        } else {
            roles.iter().map(|(role, _)| (*role, HOSTS_MAX)).collect()
        };
        json!({
            "format_version": FORMAT_VERSION,
            "name": "sample",
            "protocol": self.generator.protocol.name(),
            "nodes": nodes,
            "end": { "heal_at": "1h", "settle": "1h" },
            // The tolerance depends on the options, which this scenario lacks.
            "contract": "beyond",
        })
    }

    /// A crowd has the notation of a workload.
    fn check_crowds(&self, crowds: &Value) -> Result<(), Problem> {
        let mut scenario = self.base_scenario();
        scenario[JsonField::Workloads.key()] = crowds.clone();
        self.check_scenario(scenario)
    }

    fn check_params(&self, params: &Value) -> Result<(), Problem> {
        let path = path_of(JsonField::Params);
        if self.declarer == Declarer::Service {
            return Err(Problem::key(&path, "only a protocol can declare `params`"));
        }
        if let Err(error) = self.generator.protocol.params(params) {
            check_decoding(error.into(), params, &path)?;
        }
        match invalid(params, &self.generator.schema).into_iter().next() {
            Some((inside, message)) => Err(Problem::value(&path.join(&inside), message)),
            None => Ok(()),
        }
    }

    fn check_scenario(&self, mut sample: Value) -> Result<(), Problem> {
        // Unlike a file, a declaration may have a role without hosts, and a milestone as a check.
        for (_, hosts) in sample["nodes"].as_object_mut().into_iter().flatten() {
            if *hosts == 0 {
                *hosts = json!(1);
            }
        }
        for check in sample.get_mut("checks").and_then(Value::as_array_mut).into_iter().flatten() {
            if self.milestones().any(|name| *check == name) {
                *check = json!(PROMISED);
            }
        }
        let (files, text) = (MemoryFiles::default(), sample.to_string());
        let document = parse_document(
            &files,
            FilePath::new("sample"),
            text.as_bytes(),
            &[],
            &Catalog::default(),
        )
        .expect("a JSON object");
        let mut scenario =
            document.decode().map_err(|errors| self.problem_of(&errors.list()[0], &sample))?;
        for (index, workload) in scenario.workloads.iter().enumerate() {
            self.check_workload(workload, &path_of(JsonField::Workloads).index(index))?;
        }

        // This placeholder leaves the number of clients open, so a selector may name any client.
        scenario.workloads = vec![Named { name: String::new(), options: Value::Null }];
        let Err(errors) = validate(&document, &scenario, self.catalog) else { return Ok(()) };
        match errors.list().iter().find(|error| self.is_mistake(error.path())) {
            Some(error) => Err(self.problem_of(error, &sample)),
            None => Ok(()),
        }
    }

    /// Whether an error at this path of a sample scenario is a mistake of the declaration.
    fn is_mistake(&self, path: &Path) -> bool {
        match self.value_at(path).map(|value| value.field) {
            None | Some(JsonField::Params | JsonField::Workloads) => false,
            // The necessary number of hosts depends on the options.
            Some(JsonField::Nodes) => *path != path_of(JsonField::Nodes),
            Some(_) => true,
        }
    }

    fn check_workload(&self, workload: &Named, path: &Path) -> Result<(), Problem> {
        let Named { name, options } = workload;
        let path = path.key(name);
        let service = self.generator.protocol.service();
        let entry = self.catalog.services.get(service.name());
        let known = entry.map_or(&[][..], |entry| &entry.workloads);
        let Some(entry) = known.iter().find(|entry| entry.name == *name) else {
            let help = suggest(name, known.iter().map(|entry| entry.name.as_str()));
            return Err(Problem::key(&path, format!("unknown workload `{name}`")).help(help));
        };

        // A service may panic on a value outside its range. Such a value can follow from `params`,
        // so it is an error only in a scenario that uses the workload.
        let mut options = options.clone();
        for (inside, _) in invalid(&options, &entry.schema) {
            remove_option(&mut options, &inside);
        }
        while let Some(Err(error)) = service.plan(name, &options) {
            // The generator omits an option that is `null`, so only its name must be right.
            let inside = Path::parse(&error.path).unwrap_or_default();
            let is_omitted = inside.0.len() == 1 && inside.find(&options) == Some(&Value::Null);
            let is_unknown =
                matches!(error.cause.as_deref(), Some(DecodeErrorKind::UnknownKey(..)));
            if is_unknown || !is_omitted || remove_option(&mut options, &inside).is_none() {
                return check_decoding(error, &options, &path);
            }
        }
        Ok(())
    }

    fn milestones(&self) -> impl Iterator<Item = &'static str> {
        self.generator.words.milestones.iter().map(|(name, _)| *name)
    }

    fn problem_of(&self, error: &Error, sample: &Value) -> Problem {
        let path = error.path();
        let mut help = error.report().help;
        // The reader does not know that a milestone is valid here.
        if path.parent() == path_of(JsonField::Checks)
            && let Some(check) = path.find(sample).and_then(Value::as_str)
            && let Some(milestone) = nearest(check, self.milestones())
        {
            help = suggest(check, [milestone]);
        }
        Problem::value(path, error.message()).help(help)
    }

    fn value_at(&self, path: &Path) -> Option<&DeclaredValue> {
        self.values.iter().find(|value| path_of(value.field).holds(path))
    }

    fn locate(&self, value: Option<&DeclaredValue>, problem: Problem) -> GenerateError {
        let Problem { path, message, help, .. } = problem;
        let protocol = self.generator.protocol;
        let mut declarer = format!("protocol `{}`", protocol.name());
        if self.declarer == Declarer::Service {
            declarer = format!("service `{}` of {declarer}", protocol.service().name());
        }
        let place = value.map(|value| format!(" at {}", value.location)).unwrap_or_default();
        let message = format!("{declarer} declares an invalid `{path}`{place}: {message}");
        GenerateError::Declaration { message, help }
    }
}

fn path_of(field: JsonField) -> Path {
    Path::root().key(field.key())
}

/// Fails if `error` is about a name or a type. The generator may still add missing options, or
/// resolve a conflict between two of them.
fn check_decoding(error: OptionsError, options: &Value, path: &Path) -> Result<(), Problem> {
    match error.cause.as_deref() {
        None | Some(DecodeErrorKind::MissingKey(_)) => Ok(()),
        Some(kind) => {
            let problem = explain(kind, &Path::parse(&error.path).unwrap_or_default(), options);
            Err(Problem { path: path.join(&problem.path), ..problem })
        }
    }
}

/// Removes the top-level option that contains `path`.
fn remove_option(options: &mut Value, path: &Path) -> Option<Value> {
    let Segment::Key(key) = path.0.first()? else { return None };
    options.as_object_mut()?.remove(key)
}
