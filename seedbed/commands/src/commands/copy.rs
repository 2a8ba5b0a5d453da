//! `copy`: writes a built-in scenario to a file, for editing.
//!
//! The copy is self-contained. It has the fields that the original inherits through `extends`, and
//! keeps their comments and layout.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use clap::Args;
use clap::builder::Resettable;
use jsonc_parser::common::Ranged;
use jsonc_parser::{CollectOptions, ParseOptions, parse_to_ast};
use seedbed_scenarios::OutputFile;
use seedbed_scenarios::format::names::name_from;
use seedbed_scenarios::format::{Files, decode_text};
use seedbed_scenarios::load::library::Library;
use serde_json::{Value, json};

use crate::flags::{OutputFlags, with_note};
use crate::text::shell_path;
use crate::{CommandError, Console, Exit, Testbed};

/// The arguments of `copy`.
#[derive(Debug, Args)]
#[command(mut_arg(
    "out",
    with_note(
        "PATH is the new file. By default, `raft/quickstart` becomes `raft-quickstart.json`"
    )
))]
// The user edits the copy, so even the default file needs `--overwrite`.
#[command(mut_arg("overwrite", |flag| flag.requires(Resettable::Reset)))]
pub struct CopyArgs {
    /// A name that `list scenarios` prints, such as `raft/quickstart`.
    name: String,
    /// Short for `--out FILE`.
    #[arg(conflicts_with = "out")]
    file: Option<PathBuf>,
    #[command(flatten)]
    output: OutputFlags,
}

impl CopyArgs {
    pub fn execute(&self, testbed: &Testbed, console: &Console) -> Result<Exit, CommandError> {
        let library = &testbed.files.library;
        let Some(original) = library.find(&self.name) else {
            if Path::new(&self.name).exists() {
                let message = format!("`{}` is on disk: `copy` takes a built-in name", self.name);
                return Err(CommandError::usage(message));
            }
            return Err(testbed.unknown(&self.name));
        };
        if library.is_folder(&original) {
            let name = &self.name;
            let message =
                format!("`{name}` is a folder: choose one name from `list scenarios {name}`");
            return Err(CommandError::usage(message));
        }
        let target = self.target();
        let text = copy_of(testbed, &original, &target)?;
        self.output.claim_files([&target])?;
        OutputFile::in_typed_folder(&target).write(&text)?;
        let (program, shown, typed) = (&console.program, target.display(), shell_path(&target));
        console.print_result(
            || json!({ "file": shown.to_string() }),
            || format!("Wrote {shown}. After editing:\n  {program} sweep {typed}\n"),
        );
        Ok(Exit::Success)
    }

    fn target(&self) -> PathBuf {
        let default = format!("{}.json", self.name.trim_end_matches(".json").replace('/', "-"));
        match self.file.as_ref().or(self.output.out.as_ref()) {
            None => PathBuf::from(default),
            Some(folder) if folder.is_dir() || folder.to_string_lossy().ends_with('/') => {
                folder.join(default)
            }
            Some(file) if file.extension().is_some_and(is_scenario_extension) => file.clone(),
            // A sweep of the folder would skip a file with another extension.
            Some(file) => PathBuf::from(format!("{}.json", file.display())),
        }
    }
}

fn is_scenario_extension(extension: &OsStr) -> bool {
    extension.eq_ignore_ascii_case("json") || extension.eq_ignore_ascii_case("jsonc")
}

/// The text of the copy at `target`.
fn copy_of(testbed: &Testbed, original: &Path, target: &Path) -> Result<String, CommandError> {
    let loaded = testbed.load(original)?;
    let mut fields = read_fields(&testbed.files.library, original)?;
    let kind =
        SourceField { key: "kind".to_owned(), text: "\n  \"kind\": \"scenario\"".to_owned() };
    fields.insert(0, kind);
    set_field(&mut fields, "name", &name_for(target));
    if !loaded.scenario.loaded_inputs.found.is_empty() {
        // The input files stay in the library.
        let located = loaded.scenario.loaded_inputs.locate(loaded.document.value());
        set_field(&mut fields, "inputs", &located["inputs"]);
    }
    Ok(text_of(&fields))
}

/// The `name` of a copy. Results then tell the copy from its original.
fn name_for(target: &Path) -> Value {
    let stem = target.file_stem().unwrap_or_default().to_string_lossy();
    json!(name_from(&stem))
}

/// A top-level field of a file.
struct SourceField {
    key: String,
    /// The source text from the previous comma to the end of the value, including comments.
    text: String,
}

/// The fields of a built-in file, followed by those that it inherits.
fn read_fields(library: &Library, path: &Path) -> Result<Vec<SourceField>, CommandError> {
    let bytes = library.read(path).map_err(CommandError::disk(path))?;
    let text = decode_text(&bytes).map_err(|error| CommandError::bad_file(path, error))?;
    let parsed = parse_to_ast(&text, &CollectOptions::default(), &ParseOptions::default())
        .map_err(|error| CommandError::bad_file(path, error))?;
    let object = parsed.value.as_ref().and_then(|value| value.as_object());
    let object = object.ok_or_else(|| CommandError::bad_file(path, "expected a JSON object"))?;

    let mut fields = Vec::new();
    let mut start = object.start();
    for property in &object.properties {
        let source = text[start..property.end()].trim_start().trim_start_matches(['{', ',']);
        start = property.end();
        let key = property.name.as_str();
        // Both hold paths that are relative to the original.
        if key != "$schema" && key != "extends" {
            fields.push(SourceField { key: key.to_owned(), text: source.to_owned() });
        }
    }
    if let Some(base) = object.get_string("extends") {
        let base = path.with_file_name(&*base.value);
        for inherited in read_fields(library, &base)? {
            let is_overridden = fields.iter().any(|field| field.key == inherited.key);
            if !is_overridden && inherited.key != "$comment" {
                fields.push(inherited);
            }
        }
    }
    Ok(fields)
}

fn set_field(fields: &mut [SourceField], key: &str, value: &Value) {
    if let Some(field) = fields.iter_mut().find(|field| field.key == key) {
        field.text = format!("\n  \"{key}\": {value}");
    }
}

fn text_of(fields: &[SourceField]) -> String {
    let texts: Vec<&str> = fields.iter().map(|field| field.text.as_str()).collect();
    format!("{{{}\n}}\n", texts.join(","))
}
