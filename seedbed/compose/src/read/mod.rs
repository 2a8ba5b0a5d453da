//! Finds the files of a project, and merges them with those that they include or extend.

mod budget;
mod imports;
mod merge;
mod node;
mod variables;
mod yaml;

use std::env;
use std::path::{self, Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

use seedbed_scenarios::format::error::SourceText;
use seedbed_scenarios::format::{
    Error, ErrorKind, Errors, FileKind, Path as KeyPath, decode_text, read_regular,
};
use serde_json::json;

pub(crate) use budget::Resource;
pub(crate) use imports::{IMPORTS_MAX, ImportTable, ImportedValue};
use merge::{merge, normalize};
pub(crate) use node::{Content, Node, Result, Scope, resolve};
pub(crate) use variables::{Environment, Ledger, Variables, raw_definitions};

const DEFAULT_NAMES: [&str; 4] =
    ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
const PROJECT_NAME: &str = "COMPOSE_PROJECT_NAME";
/// A longer chain of `include` or `extends` counts as a cycle.
const DEPTH_MAX: usize = 16;

/// The merged files of an application.
#[derive(Debug)]
pub(crate) struct Project {
    pub name: String,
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
        let mut readable = [allowed, paths, env_files].concat();
        readable.extend(paths.iter().filter(|path| !path.is_dir()).map(|file| folder_of(file)));
        if paths.is_empty() {
            readable.push(".".into());
        }
        let shell = Scope { folder: PathBuf::new(), variables: shell, readable };
        let files = match paths {
            [] => default_files(Path::new(""), env_files, &shell)?,
            [folder] if folder.is_dir() => default_files(folder, env_files, &shell)?,
            files => files.to_vec(),
        };
        let folder = folder_of(&files[0]);
        let variables = add_env_files(&shell, &folder, env_files)?;
        let load_as = |name: &str| {
            let variables =
                variables.with_defaults([(PROJECT_NAME.into(), name.into())].into(), None);
            let scope = Scope { folder: folder.clone(), variables, ..shell.clone() };
            load_files(&files, &Rc::new(scope), None, 0)
        };
        // The files can define the project's name, and also use it as a variable.
        let absolute = path_clean::clean(path::absolute(folder.join(".")).unwrap_or_default());
        let default = absolute.file_name().unwrap_or_default().to_string_lossy();
        let default = plain_name(&default);
        let tree = load_as(&default)?;
        let own = tree.read("name", Node::text)?;
        let name =
            plain_name(variables.setting(PROJECT_NAME).or(own.as_deref()).unwrap_or(&default));
        let tree = if name == default { tree } else { load_as(&name)? };
        let ingredients = tree.imports().ingredients_of(PROJECT_NAME);
        tree.imports().expose(&ingredients);
        Ok(Project { tree, name, files })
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
        let tree = yaml::parse(&Arc::new(source), &Rc::new(scope))?.remove(0);
        Ok(Project { tree, name, files: Vec::new() })
    }
}

/// Keeps the characters that Compose allows in the name of a project.
fn plain_name(name: &str) -> String {
    let mut name = name.to_lowercase();
    name.retain(|letter| letter.is_ascii_alphanumeric() || "-_".contains(letter));
    match name.trim_start_matches(['-', '_']) {
        "" => "application".to_owned(),
        name => name.to_owned(),
    }
}

fn folder_of(file: &Path) -> PathBuf {
    file.parent().unwrap_or(file).to_owned()
}

fn default_files(folder: &Path, env_files: &[PathBuf], shell: &Scope) -> Result<Vec<PathBuf>> {
    if let Some(list) = add_env_files(shell, folder, env_files)?.setting("COMPOSE_FILE") {
        return Ok(env::split_paths(list).map(|file| folder.join(file)).collect());
    }
    let first = |names: [String; 4]| {
        names.into_iter().map(|name| folder.join(name)).find(|file| file.exists())
    };
    let main = first(DEFAULT_NAMES.map(String::from)).ok_or_else(|| {
        let problem = "no such file; name a Compose file, or the folder that has it";
        file_error(&folder.join(DEFAULT_NAMES[0]), problem, None)
    })?;
    let changes = first(DEFAULT_NAMES.map(|name| name.replace('.', ".override.")));
    Ok([main].into_iter().chain(changes).collect())
}

/// Adds the variables of these files, or else those of the folder's `.env`.
fn add_env_files(outer: &Scope, folder: &Path, files: &[PathBuf]) -> Result<Variables> {
    let default = [folder.join(".env")];
    let files = if files.is_empty() && default[0].is_file() { &default } else { files };
    let mut defined = Environment::new();
    for file in files {
        outer.variables.read_file(&read_source(file, outer, None, false)?, &mut defined)?;
    }
    Ok(outer.variables.with_defaults(defined, Some(outer.variables.origin_of(files))))
}

/// For a replay: the values that a variable has in the usual and in the raw format of these files.
pub(crate) fn find_in_env_files(name: &str, files: &[PathBuf], shell: Environment) -> Vec<String> {
    let variables = Variables::of_shell(shell, Rc::default());
    let scope = Scope { folder: PathBuf::new(), variables, readable: files.to_vec() };
    let (mut defined, mut raw) = (Environment::new(), Environment::new());
    for source in files.iter().flat_map(|file| read_source(file, &scope, None, false)) {
        // The caller reports each variable that is missing.
        let _ = scope.variables.read_file(&source, &mut defined);
        raw.extend(raw_definitions(&source.text));
    }
    [defined, raw].into_iter().filter_map(|mut values| values.remove(name)).collect()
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
    scope.admit(file).map_err(|message| error_at(named_by, message))?;
    let bytes =
        read_regular(file).map_err(|error| file_error(file, &error.to_string(), named_by))?;
    let name = file.display().to_string();
    match decode_text(&bytes) {
        Ok(text) => Ok(Arc::new(SourceText { name, text: text.into_owned(), may_be_quoted })),
        Err(error) => Err(Error::of_text(name, error, false).into()),
    }
}

/// The documents of a file, with one notation for each key of their services.
fn parse_file(file: &Path, scope: &Rc<Scope>, named_by: Option<&Node>) -> Result<Vec<Node>> {
    let may_be_quoted = named_by.is_none() && FileKind::of_file(file) == Some(FileKind::Compose);
    let mut documents = yaml::parse(&read_source(file, scope, named_by, may_be_quoted)?, scope)?;
    for document in &mut documents {
        if let Some(services) = document.entries_mut()?.get_mut("services") {
            for service in services.entries_mut()?.values_mut().filter(|service| service.is_map()) {
                normalize(service)?;
            }
        }
    }
    Ok(documents)
}

fn load_files(
    files: &[PathBuf],
    scope: &Rc<Scope>,
    named_by: Option<&Node>,
    depth: usize,
) -> Result<Node> {
    let mut documents = Vec::new();
    for file in files {
        for mut document in parse_file(file, scope, named_by)? {
            for entry in document.clone().items_of("include") {
                let mut included = document.with(load_included(entry, depth + 1)?.content);
                merge(&mut included, document);
                document = included;
            }
            let original = document.clone();
            if let Some(services) = document.entries_mut()?.get_mut("services") {
                for service in services.entries_mut()?.values_mut() {
                    *service = extend(service, &original, depth)?;
                }
            }
            documents.push(document);
        }
    }
    merge_documents(documents, &files[0], named_by)
}

fn merge_documents(documents: Vec<Node>, file: &Path, named_by: Option<&Node>) -> Result<Node> {
    let mut documents = documents.into_iter();
    let mut tree = documents.next().ok_or_else(|| file_error(file, "it is empty", named_by))?;
    for document in documents {
        merge(&mut tree, document);
    }
    Ok(tree)
}

fn load_included(entry: &Node, depth: usize) -> Result<Node> {
    if depth > DEPTH_MAX {
        return Err(entry.error("the files include each other"));
    }
    if entry.is_map() {
        entry.check_keys("path env_file project_directory")?;
    }
    let paths_of = |list: &[Node]| list.iter().map(Node::file).collect::<Result<Vec<_>>>();
    let files = paths_of(entry.get("path").unwrap_or(entry).items())?;
    let first = files.first().ok_or_else(|| entry.error("expected the path of a file"))?;
    let folder = entry.read("project_directory", Node::file)?.unwrap_or_else(|| folder_of(first));
    let env_files = paths_of(entry.items_of("env_file"))?;
    let variables = add_env_files(&entry.scope, &folder, &env_files)?;
    let scope = Scope { folder, variables, readable: entry.scope.readable.clone() };
    let mut tree = load_files(&files, &Rc::new(scope), Some(entry), depth)?;
    tree.entries_mut()?.retain(|key, _| key != "name" && key != "x-seedbed");
    Ok(tree)
}

/// A service of `document`, on top of the one that its `extends` names.
fn extend(service: &Node, document: &Node, depth: usize) -> Result<Node> {
    let Some(reference) = service.get("extends") else { return Ok(service.clone()) };
    if depth > DEPTH_MAX {
        return Err(reference.error("the services extend each other"));
    }
    if reference.is_map() {
        reference.check_keys("service file")?;
    }
    let other = reference.read("file", |node| {
        let file = node.file()?;
        let scope = Scope { folder: folder_of(&file), ..Scope::clone(&node.scope) };
        merge_documents(parse_file(&file, &Rc::new(scope), Some(node))?, &file, Some(node))
    })?;
    let document = other.as_ref().unwrap_or(document);
    let name = reference.get("service").unwrap_or(reference);
    let base = definition(document, "services", name)?;
    base.charge_copy()?;
    let base = extend(base, document, depth + 1)?;
    let mut extended = service.with(base.content);
    merge(&mut extended, service.clone());
    extended.entries_mut()?.remove("extends");
    Ok(extended)
}

/// The entry that `reference` names in a section of the file, such as `volumes`.
pub(crate) fn definition<'a>(tree: &'a Node, section: &str, reference: &Node) -> Result<&'a Node> {
    let name = reference.text()?;
    tree.get(section).and_then(|section| section.entry(&name)).ok_or_else(|| {
        let names = tree.entries_of(section).map(|(name, _)| name);
        reference.unknown(section.trim_end_matches('s'), &name, names)
    })
}
