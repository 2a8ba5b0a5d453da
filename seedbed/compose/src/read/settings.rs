//! The variables that configure Compose itself, and the files and values that they select.

use std::env;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use super::node::{Result, Scope};
use super::variables::{Environment, Variables};
use super::{error_at, file_error, folder_of, read_source};

const MAIN_NAMES: [&str; 4] =
    ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
const OVERRIDE_NAMES: [&str; 4] = [
    "compose.override.yml",
    "compose.override.yaml",
    "docker-compose.override.yml",
    "docker-compose.override.yaml",
];
const DISABLE_ENV_FILE: &str = "COMPOSE_DISABLE_ENV_FILE";
/// A replay tries at most this many ways to divide the files of a variable.
const DIVISIONS_MAX: usize = 8;

/// The Compose files of a project, and the context in which they are read.
pub(super) struct Selection {
    pub files: Vec<PathBuf>,
    /// Whether `COMPOSE_FILE` of the current folder has chosen the files.
    pub is_implicit: bool,
    pub scope: Scope,
}

impl Selection {
    /// Follows the arguments as Compose does. A folder in `paths` acts as the current folder.
    pub fn new(
        paths: &[PathBuf],
        env_files: &[PathBuf],
        shell: Variables,
        allowed: &[PathBuf],
    ) -> Result<Selection> {
        let (current, named) = match paths {
            [folder] if folder.is_dir() => (folder.as_path(), &[][..]),
            files => (Path::new(""), files),
        };
        let mut env_files = env_files.to_vec();
        if let Some(list) = shell.setting("COMPOSE_ENV_FILES").filter(|_| env_files.is_empty()) {
            let names = list.split(',').filter(|name| !name.is_empty());
            env_files.extend(names.map(|name| current.join(name)));
        }
        let mut readable = [allowed, paths, &env_files].concat();
        readable.extend(named.iter().map(|file| folder_of(file)));
        if paths.is_empty() {
            readable.push(".".into());
        }
        let start = named.first().map_or(current.to_owned(), |file| folder_of(file));
        let variables = shell.with_defaults(working_folder(), None);
        let mut scope = Scope { folder: start.clone(), variables, readable };

        let are_named = !env_files.is_empty();
        if !are_named {
            env_files = dot_env(&scope, &start)?;
        }
        scope.variables = add_settings(&scope, &env_files)?;
        if are_named || uses_dot_env(&scope.variables)? {
            scope.variables = add_env_files(&scope, &env_files)?;
        }
        let listed = scope.variables.setting("COMPOSE_FILE");
        let is_implicit = paths.is_empty() && listed.is_some();
        let files = match (named, listed) {
            ([], Some(list)) => split_file_list(list, current, &scope.variables),
            ([], None) => default_files(current)?,
            (named, _) => named.to_vec(),
        };
        scope.folder = folder_of(&files[0]);
        if !are_named && path_clean::clean(&scope.folder) != path_clean::clean(&start) {
            scope.variables = add_env_files(&scope, &dot_env(&scope, &scope.folder)?)?;
        }
        Ok(Selection { files, is_implicit, scope })
    }
}

/// Compose defines `PWD` even if no shell has started it.
fn working_folder() -> Environment {
    env::current_dir().iter().map(|path| ("PWD".to_owned(), path.display().to_string())).collect()
}

fn split_file_list(list: &str, current: &Path, variables: &Variables) -> Vec<PathBuf> {
    match variables.setting("COMPOSE_PATH_SEPARATOR") {
        Some(separator) => list.split(separator).map(|file| current.join(file)).collect(),
        None => env::split_paths(list).map(|file| current.join(file)).collect(),
    }
}

fn default_files(folder: &Path) -> Result<Vec<PathBuf>> {
    let first = |names: [&str; 4]| {
        names.into_iter().map(|name| folder.join(name)).find(|file| file.exists())
    };
    let main = first(MAIN_NAMES).ok_or_else(|| {
        let problem = "no such file; name a Compose file, or the folder that has it";
        file_error(&folder.join(MAIN_NAMES[0]), problem, None)
    })?;
    Ok([main].into_iter().chain(first(OVERRIDE_NAMES)).collect())
}

/// The folder's `.env`, if it has one and Compose would read it.
fn dot_env(scope: &Scope, folder: &Path) -> Result<Vec<PathBuf>> {
    let is_used = uses_dot_env(&scope.variables)?;
    Ok(Vec::from_iter(Some(folder.join(".env")).filter(|file| is_used && file.is_file())))
}

fn uses_dot_env(variables: &Variables) -> Result<bool> {
    match variables.setting(DISABLE_ENV_FILE) {
        None | Some("0" | "f" | "F" | "false" | "False" | "FALSE") => Ok(true),
        Some("1" | "t" | "T" | "true" | "True" | "TRUE") => Ok(false),
        Some(_) => Err(error_at(None, format!("{DISABLE_ENV_FILE} must be `true` or `false`"))),
    }
}

/// The character between the parts of the names that Compose gives to containers and images.
pub(super) fn name_separator(variables: &Variables) -> char {
    let setting = variables.setting("COMPOSE_COMPATIBILITY").unwrap_or_default();
    match setting.trim().to_lowercase().as_str() {
        "1" | "t" | "true" | "y" => '_',
        _ => '-',
    }
}

fn read_env_files(outer: &Scope, files: &[PathBuf]) -> Result<Environment> {
    let mut defined = Environment::new();
    for file in files {
        outer.variables.read_file(&read_source(file, outer, None, false)?, &mut defined)?;
    }
    Ok(defined)
}

/// Adds the variables of these files that are not set yet.
pub(super) fn add_env_files(outer: &Scope, files: &[PathBuf]) -> Result<Variables> {
    let origin = outer.variables.origin_of(files);
    Ok(outer.variables.with_defaults(read_env_files(outer, files)?, Some(origin)))
}

/// Compose first takes its own variables from the files, and then reads them again. So a line can
/// use `COMPOSE_PROJECT_NAME` above its definition, and `.env` can disable the rest of itself.
fn add_settings(outer: &Scope, files: &[PathBuf]) -> Result<Variables> {
    let incomplete = outer.variables.ledger.incomplete.take();
    let mut settings = read_env_files(outer, files)?;
    outer.variables.ledger.incomplete.replace(incomplete);
    settings.retain(|name, _| name.starts_with("COMPOSE_"));
    Ok(outer.variables.with_defaults(settings, Some(outer.variables.origin_of(files))))
}

/// For a replay: the values that a variable can have had in these files. The scenario does not say
/// which of them took precedence, nor which had the raw format.
pub(crate) fn find_in_env_files(name: &str, files: &[PathBuf], shell: Environment) -> Vec<String> {
    let shell = Variables::of_shell(shell, Rc::default()).with_defaults(working_folder(), None);
    let shell = Scope { folder: PathBuf::new(), variables: shell, readable: files.to_vec() };
    let mut divisions = vec![Vec::from_iter(files.chunks(1))];
    for first in (1..=files.len()).take(DIVISIONS_MAX) {
        divisions.push(<[_; 2]>::from(files.split_at(first)).into());
    }
    let mut values = Vec::new();
    for groups in divisions {
        let mut scope = shell.clone();
        // The caller reports each variable that is missing.
        if let Some(Ok(variables)) = groups.first().map(|first| add_settings(&scope, first)) {
            scope.variables = variables;
        }
        for group in groups {
            let mut defined = Environment::new();
            for source in group.iter().flat_map(|file| read_source(file, &scope, None, false)) {
                let _ = scope.variables.read_file(&source, &mut defined);
                let mut raw = Environment::new();
                let _ = scope.variables.read_raw_file(&source.text, &mut raw);
                values.extend(raw.remove(name));
            }
            values.extend(defined.get(name).cloned());
            scope.variables = scope.variables.with_defaults(defined, None);
        }
    }
    values.sort();
    values.dedup();
    values
}
