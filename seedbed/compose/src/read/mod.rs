//! Finds the files of a project, and merges them with those that they include or extend.

mod budget;
mod imports;
mod load;
mod merge;
mod names;
mod node;
mod scalars;
mod settings;
mod tags;
mod variables;
mod yaml;

use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

use seedbed_scenarios::format::error::SourceText;
use seedbed_scenarios::format::{
    Error, ErrorKind, Errors, Path as KeyPath, decode_text, read_regular,
};
use serde_json::json;

pub(crate) use budget::Resource;
pub(crate) use imports::{IMPORTS_MAX, ImportTable, ImportedValue};
use names::{add_full_names, name_of_folder, plain_name};
pub(crate) use node::{Content, Node, Result, Scope, resolve};
pub(crate) use settings::find_in_env_files;
use settings::{Selection, name_separator};
pub(crate) use variables::{Environment, Ledger, Variables};

const PROJECT_NAME: &str = "COMPOSE_PROJECT_NAME";

/// The merged files of an application.
#[derive(Debug)]
pub(crate) struct Project {
    pub name: String,
    /// The character after `name` in the names of containers and of built images.
    pub separator: char,
    /// The files that `docker compose` needs as arguments to read the same project.
    pub files: Vec<PathBuf>,
    pub tree: Node,
}

impl Project {
    /// Reads these files, or the default files of one folder. They may refer to the files in their
    /// folders, and to those in `allowed`.
    pub fn read(
        paths: &[PathBuf],
        env_files: &[PathBuf],
        shell: Variables,
        allowed: &[PathBuf],
    ) -> Result<Project> {
        let Selection { files, is_implicit, scope } =
            Selection::new(paths, env_files, shell, allowed)?;
        // The files can define the project's name, and also use it as a variable.
        let name = match scope.variables.setting(PROJECT_NAME) {
            Some(name) => Some(name.to_owned()),
            None => load::project_name(&files, &Rc::new(scope.clone()))?,
        };
        let name =
            name.as_deref().and_then(plain_name).unwrap_or_else(|| name_of_folder(&scope.folder));
        let variables = scope.variables.with_project_name(&name);
        let scope = Rc::new(Scope { variables, ..scope });
        let mut tree = load::load_files(&files, &scope, None, 0)?;
        if let Some(services) = tree.entries_mut()?.get_mut("services") {
            for service in services.entries_mut()?.values_mut() {
                merge::normalize(service)?;
                adopt(service, &scope)?;
            }
        }
        add_full_names(&mut tree, &name)?;
        let ingredients = tree.imports().ingredients_of(PROJECT_NAME);
        tree.imports().expose(&ingredients);
        let files = if is_implicit { Vec::new() } else { files };
        Ok(Project { tree, name, files, separator: name_separator(&scope.variables) })
    }

    /// One driver, which works in a copy of the current folder.
    pub fn of_command(words: &[String], variables: Variables) -> Result<Project> {
        let words = Vec::from_iter(words.iter().map(|word| word.replace('$', "$$")));
        let file = json!({
            "x-seedbed": { "root": "host", "faults": { "kinds": [] }, "driver_timeout": "1h" },
            "services": { "command": {
                "command": words,
                "init": true,
                "volumes": [".:/project"],
                "working_dir": "/project",
                "x-seedbed": { "driver": true },
            } },
        });
        let name = "command".to_owned();
        let source =
            SourceText { name: name.clone(), text: format!("{file:#}"), may_be_quoted: true };
        let scope = Scope { folder: PathBuf::new(), variables, readable: vec![".".into()] };
        let tree = yaml::parse(&Arc::new(source), &Rc::new(scope))?.remove(0).tree;
        Ok(Project { tree, name, separator: '-', files: Vec::new() })
    }
}

/// Even in an included service, an `env_file` and a variable without a value see only the variables
/// of the main project.
fn adopt(service: &mut Node, main: &Rc<Scope>) -> Result<()> {
    service.scope = main.clone();
    if service.get("environment").is_some()
        && let Some(environment) = service.entries_mut()?.get_mut("environment")
    {
        for value in environment.entries_mut()?.values_mut() {
            value.scope = main.clone();
        }
    }
    Ok(())
}

fn folder_of(file: &Path) -> PathBuf {
    file.parent().unwrap_or(file).to_owned()
}

fn file_error(file: &Path, problem: &str, named_by: Option<&Node>) -> Errors {
    error_at(named_by, format!("{}: {problem}", file.display()))
}

fn error_at(named_by: Option<&Node>, message: String) -> Errors {
    match named_by {
        Some(node) => node.error(message),
        None => Error::new(ErrorKind::Io, KeyPath::root(), message).into(),
    }
}

/// Reads a text file. An error must not quote a file that may have secrets.
pub(crate) fn read_source(
    file: &Path,
    scope: &Scope,
    named_by: Option<&Node>,
    may_be_quoted: bool,
) -> Result<Arc<SourceText>> {
    let name = file.display().to_string();
    // Projects name this file where they need none.
    if file == Path::new("/dev/null") {
        return Ok(Arc::new(SourceText { name, text: String::new(), may_be_quoted }));
    }
    scope.admit(file).map_err(|message| error_at(named_by, message))?;
    let bytes =
        read_regular(file).map_err(|error| file_error(file, &error.to_string(), named_by))?;
    match decode_text(&bytes) {
        Ok(text) => Ok(Arc::new(SourceText { name, text: text.into_owned(), may_be_quoted })),
        Err(error) => Err(Error::of_text(name, error, false).into()),
    }
}

/// The entry that `reference` names in a section of the file, such as `volumes`.
pub(crate) fn definition<'a>(tree: &'a Node, section: &str, reference: &Node) -> Result<&'a Node> {
    let name = reference.text()?;
    tree.get(section).and_then(|section| section.entry(&name)).ok_or_else(|| {
        let names = tree.entries_of(section).map(|(name, _)| name);
        reference.unknown(section.trim_end_matches('s'), &name, names)
    })
}
