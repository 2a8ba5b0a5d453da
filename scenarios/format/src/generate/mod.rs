//! Scenarios that leave fields to the seed.
//!
//! Such a scenario is a *template*. For each seed it gives an ordinary scenario, which is validated
//! and run like any file. Generation has two stages:
//!
//! 1. [`resolve_choices`] replaces each `$one_of`, `$some_of` and `$between` with a value.
//! 2. If the template has `generate`, the protocol's [`Completion`] fills in the fields that it
//!    names.

mod choices;
mod range;

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use seedbed_interface::{OptionsError, decode};
use seedbed_sim::rng::{Purpose, Rng, Streams};
use serde::de::{self, SeqAccess};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::extends::{Files, MemoryFiles};
use crate::notation::{Notations, deserialize_by_notations, read_list};
use crate::{
    Catalog, Document, Error, ErrorKind, Errors, LoadedScenario, Path, RandomKind, Scenario, inputs,
};
pub use choices::{check_choices, resolve_choices, sample_choices};
pub use range::{Magnitude, MagnitudeUnit, draw_between};

/// Loading validates the scenarios of this many seeds, so that it reports most mistakes in choices.
const SEEDS_VALIDATED: u64 = 20;

/// A top-level field that a seed can generate from the declarations of the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum GeneratedField {
    /// Each option within its usual range.
    Params,
    /// The number of hosts of each role, with `spare`, `zones` and `inputs`.
    Nodes,
    /// The disks and clocks of the hosts.
    Hosts,
    /// Latency, loss, duplication and reordering.
    Network,
    /// The mix and rate of client operations.
    Workloads,
    /// The tolerated faults, with `buggify`.
    Faults,
    /// The time of the heal, and `settle`.
    End,
    /// The guarantees of the protocol.
    Checks,
}

/// The value of `generate`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct GeneratedFields(pub Vec<GeneratedField>);

impl Notations for GeneratedFields {
    const EXPECTED: &str = "true, or a list of fields";

    fn from_bool<E: de::Error>(is_on: bool) -> Result<Self, E> {
        use GeneratedField::{Checks, End, Faults, Hosts, Network, Nodes, Params, Workloads};
        let all = vec![Params, Nodes, Hosts, Network, Workloads, Faults, End, Checks];
        Ok(GeneratedFields(if is_on { all } else { Vec::new() }))
    }

    fn from_list<'de, A: SeqAccess<'de>>(list: A) -> Result<Self, A::Error> {
        read_list(list).map(GeneratedFields)
    }
}

deserialize_by_notations!(GeneratedFields);

impl JsonSchema for GeneratedFields {
    fn schema_name() -> Cow<'static, str> {
        "GeneratedFields".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "The fields that the seed generates. `true` stands for all of them.",
            "anyOf": [
                { "type": "boolean" },
                { "type": "array", "items": generator.subschema_for::<GeneratedField>() },
            ],
        })
    }
}

/// The random streams of one generated scenario. Each decision has a stream of its own, so that a
/// fixed value, such as a planted bug, does not shift the other decisions.
#[derive(Clone, Copy, Debug)]
pub struct GeneratorStreams {
    seed: u64,
    attempt: u64,
}

impl GeneratorStreams {
    /// The streams of a seed.
    #[must_use]
    pub fn new(seed: u64) -> GeneratorStreams {
        GeneratorStreams { seed, attempt: 0 }
    }

    /// Other streams, for another attempt to generate an acceptable value.
    #[must_use]
    pub fn attempt(self, attempt: u64) -> GeneratorStreams {
        GeneratorStreams { attempt, ..self }
    }

    /// The stream of the decision with this name.
    #[must_use]
    pub fn open(self, name: &str) -> Rng {
        Streams::new(self.seed).open_named(Purpose::Scenario, self.attempt, name)
    }
}

/// The input of a [`Completion`].
#[derive(Clone, Debug)]
pub struct GenerateRequest<'a> {
    /// The fields to generate. The values that the scenario has must stay.
    pub fields: Vec<GeneratedField>,
    /// The kinds of faults to leave out.
    pub without: Vec<RandomKind>,
    /// The source of all decisions.
    pub streams: GeneratorStreams,
    /// The names that a declaration may use.
    pub catalog: &'a Catalog,
}

/// Why a [`Completion`] failed.
#[derive(Clone, Debug)]
pub enum GenerateError {
    /// The scenario has a mistake. The path starts at its root.
    Scenario(OptionsError),
    /// The `generated_fields` of the protocol or its service have a mistake.
    Declaration {
        /// The error message, with the place in the source code.
        message: String,
        /// A suggested fix.
        help: Option<String>,
    },
}

impl From<OptionsError> for GenerateError {
    fn from(error: OptionsError) -> GenerateError {
        GenerateError::Scenario(error)
    }
}

/// Adds the requested fields to a scenario.
pub type Completion =
    dyn Fn(&mut Value, &GenerateRequest<'_>) -> Result<(), GenerateError> + Send + Sync;

/// A scenario that leaves fields to the seed. Cloning is cheap.
#[derive(Clone)]
pub struct Template(Arc<TemplateSource>);

struct TemplateSource {
    document: Document,
    catalog: Catalog,
    /// The scenario of seed 0. Other seeds share its input files.
    first: Scenario,
}

impl fmt::Debug for Template {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Template").field(self.0.document.value()).finish()
    }
}

impl PartialEq for Template {
    fn eq(&self, other: &Template) -> bool {
        self.0.document.value() == other.0.document.value()
    }
}

impl Template {
    /// The ordinary scenario of a seed.
    ///
    /// # Errors
    /// Fails if the seed generates an invalid scenario.
    pub fn generate(&self, seed: u64) -> Result<LoadedScenario, Errors> {
        let TemplateSource { document, catalog, first } = &*self.0;
        let (document, mut scenario) = generate_valid(document, catalog, seed)?;
        scenario.given = if scenario.inputs == first.inputs {
            first.given.clone()
        } else {
            // Only loading may read files, so inputs that differ by seed must be generated ones.
            inputs::read_inputs(&MemoryFiles::default(), &document, &scenario)?
        };
        Ok(LoadedScenario::new(document, scenario))
    }
}

/// Whether a scenario leaves any field to the seed.
pub(crate) fn is_template(scenario: &Value) -> bool {
    scenario.get("generate").is_some_and(|generate| *generate != false)
        || choices::has_choices(scenario)
}

/// Loads a template. The result has the scenario of seed 0, with [`Scenario::template`] set.
pub(crate) fn load_template(
    files: &dyn Files,
    document: Document,
    catalog: &Catalog,
) -> Result<LoadedScenario, Errors> {
    check_choices(document.value(), &Path::root()).map_err(|error| locate(&document, error))?;
    let (generated, mut first) = generate_valid(&document, catalog, 0)?;
    first.given = inputs::read_inputs(files, &generated, &first)?;

    let mut scenario = first.clone();
    let source = TemplateSource { document: document.clone(), catalog: catalog.clone(), first };
    let template = Template(Arc::new(source));
    for seed in 1..SEEDS_VALIDATED {
        template.generate(seed)?;
    }
    scenario.template = Some(template);
    Ok(LoadedScenario::new(document, scenario))
}

fn generate_valid(
    template: &Document,
    catalog: &Catalog,
    seed: u64,
) -> Result<(Document, Scenario), Errors> {
    let mut document = template.clone();
    let streams = GeneratorStreams::new(seed);
    resolve_choices(&mut document.value, "scenario", streams);
    let name_seed = |errors: Errors| errors.of_seed(seed);
    // An error of the first seed is usually one of all seeds.
    complete(&mut document, catalog, streams)
        .map_err(|errors| if seed == 0 { errors } else { name_seed(errors) })?;
    let scenario = crate::decode_valid(&mut document, catalog).map_err(name_seed)?;
    Ok((document, scenario))
}

/// Replaces `generate` and `generate_without` with the fields that they ask for.
fn complete(
    document: &mut Document,
    catalog: &Catalog,
    streams: GeneratorStreams,
) -> Result<(), Errors> {
    let GeneratedFields(fields) = take_field(document, "generate")?;
    if fields.is_empty() {
        return Ok(());
    }
    let without = take_field(document, "generate_without")?;
    let place = Path::root().key("protocol");
    let Some(name) = document.value["protocol"].as_str() else {
        let help = "name one, or choose it with `--protocol NAME`".to_owned();
        return Err(document
            .error(&place, "`generate` needs exactly one protocol", Some(help))
            .into());
    };
    let Some(completion) = catalog.protocols.get(name).and_then(|entry| entry.completion.as_ref())
    else {
        let (message, help) = catalog.unknown_protocol(name);
        return Err(document.error(&place, message, Some(help)).into());
    };
    let request = GenerateRequest { fields, without, streams, catalog };
    (completion.0)(&mut document.value, &request).map_err(|error| match error {
        GenerateError::Scenario(error) => locate(document, error),
        GenerateError::Declaration { message, help } => {
            Error::new(ErrorKind::Declaration, Path::root(), message).help(help).into()
        }
    })
}

/// Removes a top-level field, and decodes it.
fn take_field<T: de::DeserializeOwned + Default>(
    document: &mut Document,
    key: &str,
) -> Result<T, Errors> {
    let decoded = document.value.get(key).map_or(Ok(T::default()), decode);
    let decoded = decoded.map_err(|error| locate(document, OptionsError::from(error).inside(key)));
    if let Some(fields) = document.value.as_object_mut() {
        fields.remove(key);
    }
    decoded
}

fn locate(document: &Document, error: OptionsError) -> Errors {
    document.error_in_options(&Path::root(), document.value(), error).into()
}
