//! Loads a scenario that leaves fields to the seed; see [`crate::generate`].

use std::sync::Arc;

use seedbed_interface::{OptionsError, decode};
use serde::de;
use serde_json::Value;

use super::valid::decode_valid;
use super::{inputs, preset};
use crate::catalog::{Catalog, GenerateError, GenerateRequest};
use crate::document::Document;
use crate::error::{Error, ErrorKind, Errors};
use crate::files::{Files, MemoryFiles};
use crate::generate::{
    GeneratedFields, GeneratorStreams, check_choices, has_choices, resolve_choices,
};
use crate::loaded::LoadedScenario;
use crate::path::Path;
use crate::spec::{GeneratedScenario, Scenario, Template};

/// Loading validates the scenarios of this many seeds, so that it reports most mistakes in choices.
const SEEDS_VALIDATED: u64 = 20;

struct TemplateSource {
    document: Document,
    catalog: Catalog,
    /// The scenario of seed 0. Other seeds share its input files.
    first: Scenario,
}

impl TemplateSource {
    fn generate(&self, seed: u64) -> Result<GeneratedScenario, Errors> {
        let TemplateSource { document, catalog, first } = self;
        let (document, mut scenario) = generate_valid(document, catalog, seed)?;
        scenario.loaded_inputs = if scenario.inputs == first.inputs {
            first.loaded_inputs.clone()
        } else {
            // Only loading may read files, so inputs that differ by seed must be generated ones.
            inputs::read_inputs(&MemoryFiles::default(), &document, &scenario)?
        };
        Ok(GeneratedScenario { scenario, json: document.value })
    }
}

/// Whether a scenario leaves any field to the seed.
pub(crate) fn is_template(scenario: &Value) -> bool {
    scenario.get("generate").is_some_and(|generate| *generate != false) || has_choices(scenario)
}

/// Loads a template. The result has the scenario of seed 0, with [`Scenario::template`] set.
pub(crate) fn load_template(
    files: &dyn Files,
    document: Document,
    catalog: &Catalog,
) -> Result<LoadedScenario, Errors> {
    check_choices(document.value(), &Path::root()).map_err(|error| locate(&document, error))?;
    let (generated, mut first) = generate_valid(&document, catalog, 0)?;
    first.loaded_inputs = inputs::read_inputs(files, &generated, &first)?;

    let mut scenario = first.clone();
    let source = TemplateSource { document: document.clone(), catalog: catalog.clone(), first };
    let template = Template {
        json: Arc::new(document.value.clone()),
        generate: Arc::new(move |seed| source.generate(seed)),
    };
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
    preset::expand(&mut document, catalog)?;
    let name_seed = |errors: Errors| errors.of_seed(seed);
    // An error of the first seed is usually one of all seeds.
    complete(&mut document, catalog, streams)
        .map_err(|errors| if seed == 0 { errors } else { name_seed(errors) })?;
    let scenario = decode_valid(&mut document, catalog).map_err(name_seed)?;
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
