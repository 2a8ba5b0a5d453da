//! The paths under which a program sees itself, its interpreter and its project.
//!
//! Interpreters search their own path, and its length moves the stack. A run therefore repeats in
//! another clone only if these paths are fixed.
//!
//! | real folder | path in the sandbox |
//! |---|---|
//! | the *project*, in which seedbed runs | [`PROJECT_FOLDER`] |
//! | its three parents | the parents of that path, so that `../library` works |
//! | the installation of a program in the user's own `PATH` | `/seedbed/tools/NAME` |

use std::collections::BTreeMap;
use std::env;
use std::fs::{self, File};
use std::io::Read;
use std::path::{self, Path, PathBuf};

use seedbed_format::programs::{PROJECT_PLACEHOLDER, SYSTEM_PATH, find_in_path, is_executable};

use super::cannot;
use crate::container::Root;
use crate::wire::{HOME_FOLDER, Launch, PROJECT_FOLDER, RealFile};

/// The outermost stand-in for a parent of the project.
pub(super) const PARENTS_FOLDER: &str = "/seedbed/up3";
/// The name of the mount point of a real parent. It lies beside the parent's stand-in.
pub(super) const PARENT_MOUNT: &str = ".parent";
const TOOLS_FOLDER: &str = "/seedbed/tools";
/// The software in these folders has the same path for all users.
const SYSTEM_FOLDERS: [&str; 8] =
    ["/usr", "/bin", "/sbin", "/lib", "/etc", "/opt", "/nix", "/snap"];

/// A real folder that has another path in the sandbox.
#[derive(Debug)]
pub(super) struct MovedFolder {
    /// Relative for the project and its parents, and absolute for a tool.
    pub(super) real: PathBuf,
    pub(super) inside: PathBuf,
    /// For a parent: the folder that links to each of its entries. A mount of the parent itself
    /// could not give the project a fixed name.
    pub(super) stand_in: Option<PathBuf>,
}

#[derive(Debug, Default)]
pub(super) struct Layout {
    /// Invariant: a parent precedes its children.
    pub(super) moved: Vec<MovedFolder>,
    /// The paths that must stay visible, even if they lie in the real `/tmp`.
    pub(super) needed: Vec<PathBuf>,
    /// The choices that depend on the caller, for the footprint.
    pub(super) settings: BTreeMap<String, String>,
    /// The file that the command names.
    pub(super) program: Option<RealFile>,
    /// The folders of the scripts and programs that the command names by an absolute path.
    own_folders: Vec<PathBuf>,
    /// The folders that precede those of the system in the program's `PATH`.
    search_path: Vec<PathBuf>,
    /// Replaces [`HOME_FOLDER`].
    home: Option<PathBuf>,
}

impl Layout {
    /// Finds the program, and rewrites the command and the environment for the sandbox.
    pub(super) fn arrange(launch: &mut Launch) -> Result<Layout, String> {
        if launch.container.is_some() {
            return Ok(Layout::for_container(launch));
        }
        let name = launch.command[0].clone();
        let real = locate(&name)?;
        let mut layout = Layout { moved: project_folders(), ..Layout::default() };
        layout.note_named_paths(launch);
        layout.needed.extend(path::absolute(&real));

        let mut variables = BTreeMap::from_iter(launch.environment.drain(..));
        match interpreter_of(&real) {
            Some(path) if path.contains('/') => layout.needed.push(path.into()),
            // With its own `PATH`, the scenario chooses the interpreter.
            Some(name) if !variables.contains_key("PATH") => {
                if let Some(found) = find_in_path(&name) {
                    layout.add_tool(&name, &found);
                }
            }
            _ => {}
        }
        let inside = if name.contains('/') {
            layout.path_inside(&real)
        } else {
            layout.add_tool(&name, &real)
        };
        layout.add_later_tools(&launch.tools);
        layout.program = Some(RealFile { name, path: text_of(&real), is_program: true });

        launch.command[0] = text_of(&inside);
        for text in launch.command[1..].iter_mut().chain(variables.values_mut()) {
            *text = text.replace(PROJECT_PLACEHOLDER, PROJECT_FOLDER);
        }
        launch.environment = layout.with_defaults(variables);

        let project = if is_root(Path::new(".")) { "/" } else { PROJECT_FOLDER };
        layout.settings.insert("the project's path".to_owned(), project.to_owned());
        Ok(layout)
    }

    /// The supervisor finds the program later, inside the container. Only the root `host` shows
    /// the project and the user's own programs.
    fn for_container(launch: &mut Launch) -> Layout {
        let mut layout = Layout::default();
        let variables = BTreeMap::from_iter(launch.environment.clone());
        if launch.container.as_ref().is_some_and(|container| container.root == Root::Host) {
            layout.moved = project_folders();
            layout.note_named_paths(launch);
            layout.add_later_tools(&launch.command[..1]);
            layout.add_later_tools(&launch.tools);
        }
        launch.environment = layout.with_defaults(variables);
        layout
    }

    fn with_defaults(&self, mut variables: BTreeMap<String, String>) -> Vec<(String, String)> {
        let own_path = String::from_iter(self.search_path.iter().map(|path| text_of(path) + ":"));
        variables.entry("PATH".to_owned()).or_insert(own_path + SYSTEM_PATH);
        let home = self.home.as_deref().unwrap_or(Path::new(HOME_FOLDER));
        variables.entry("HOME".to_owned()).or_insert(text_of(home));
        variables.into_iter().collect()
    }

    fn note_named_paths(&mut self, launch: &Launch) {
        for path in launch.command.iter().map(Path::new).filter(|path| path.is_absolute()) {
            self.needed.push(path.to_owned());
            if path.is_file() && !is_of_system(path) {
                let folder = path.parent().filter(|folder| !is_root(folder));
                self.own_folders.push(folder.unwrap_or(path).to_owned());
            }
        }
        for (_, value) in &launch.environment {
            self.needed.extend(env::split_paths(value).filter(|path| path.is_absolute()));
        }
    }

    /// The path in the sandbox of a path that the user has written.
    fn path_inside(&self, real: &Path) -> PathBuf {
        if real.is_absolute() {
            return real.to_owned();
        }
        let plain = real.strip_prefix(".").unwrap_or(real);
        let below = |moved: &MovedFolder| {
            Some((moved.inside.clone(), plain.strip_prefix(&moved.real).ok()?))
        };
        match self.moved.iter().find_map(below) {
            None => Path::new(PROJECT_FOLDER).join(plain),
            Some((_, rest)) if rest.starts_with("..") => {
                real.canonicalize().unwrap_or_else(|_| real.to_owned())
            }
            Some((parent, rest)) => parent.join(rest),
        }
    }

    /// Makes a program from the user's `PATH` available, and returns its path in the sandbox.
    fn add_tool(&mut self, name: &str, real: &Path) -> PathBuf {
        let inside = self.move_tool(name, real).unwrap_or_else(|| real.to_owned());
        self.needed.push(real.to_owned());
        self.search_path.extend(inside.parent().map(Path::to_owned));
        self.settings.insert(format!("the path of {name}"), text_of(&inside));
        inside
    }

    /// A missing program is reported when its command starts.
    fn add_later_tools(&mut self, names: &[String]) {
        for name in names {
            if name.starts_with('/') {
                self.needed.push(name.into());
            } else if !name.contains('/')
                && !self.moved.iter().any(|tool| tool.inside == Path::new(TOOLS_FOLDER).join(name))
                && let Some(found) = find_in_path(name)
            {
                self.add_tool(name, &found);
            }
        }
    }

    /// Returns `None` if the program keeps its real path.
    fn move_tool(&mut self, name: &str, real: &Path) -> Option<PathBuf> {
        let folder = real.parent()?;
        if folder.ends_with("shims") {
            // The shim of a version manager, such as pyenv, has its own path built in. The manager
            // lives in a hidden folder of the home folder, and finds its settings through `HOME`.
            let is_visible = |part: &&std::ffi::OsStr| !part.as_encoded_bytes().starts_with(b".");
            let home = PathBuf::from_iter(folder.iter().take_while(is_visible));
            self.home = Some(home).filter(|home| home != folder);
            return None;
        }
        let project = env::current_dir().ok().filter(|project| !is_root(project));
        if let Some(rest) = project.and_then(|project| real.strip_prefix(project).ok()) {
            return Some(Path::new(PROJECT_FOLDER).join(rest));
        }
        // A program in `bin` may need `../lib`.
        let prefix = folder.parent().filter(|prefix| !is_root(prefix) && !is_of_system(real))?;
        let is_relative_link = real.read_link().is_ok_and(|target| target.is_relative());
        if is_relative_link && !real.canonicalize().ok()?.starts_with(prefix) {
            return None;
        }
        let inside = Path::new(TOOLS_FOLDER).join(name);
        let program = inside.join(real.strip_prefix(prefix).ok()?);
        self.moved.push(MovedFolder { real: prefix.to_owned(), inside, stand_in: None });
        Some(program)
    }

    /// Describes a file of the real machine, given its path in the sandbox.
    pub(super) fn real_file(&self, path: &Path) -> RealFile {
        let resolved = if path.starts_with("/seedbed") { path.canonicalize().ok() } else { None };
        let path = resolved.as_deref().unwrap_or(path);
        let below =
            |moved: &MovedFolder| Some(moved.real.join(path.strip_prefix(&moved.inside).ok()?));
        let real = self.moved.iter().find_map(below).unwrap_or_else(|| path.to_owned());
        let is_own = real.is_relative() || self.own_folders.iter().any(|own| path.starts_with(own));
        RealFile {
            name: text_of(if real.is_relative() { &real } else { path }),
            path: text_of(&real),
            is_program: is_own && !is_compiled_python(path) && path.is_file(),
        }
    }
}

/// Whether a path lies in Python's cache of compiled modules.
pub(super) fn is_compiled_python(path: &Path) -> bool {
    path.iter().any(|part| part == "__pycache__")
}

/// Installed Python packages keep their times and caches. Each boot would otherwise compile them.
pub(super) fn is_installed_python(path: &Path) -> bool {
    path.iter().any(|part| part == "site-packages")
}

pub(super) fn is_root(folder: &Path) -> bool {
    folder.canonicalize().is_ok_and(|folder| folder.parent().is_none())
}

fn is_of_system(path: &Path) -> bool {
    SYSTEM_FOLDERS.iter().any(|folder| path.starts_with(folder))
}

fn text_of(path: &Path) -> String {
    path.to_string_lossy().into_owned()
}

/// The project and its parents, outermost first.
fn project_folders() -> Vec<MovedFolder> {
    let project = Path::new(PROJECT_FOLDER);
    let mut folders =
        vec![MovedFolder { real: ".".into(), inside: project.into(), stand_in: None }];
    let mut real = PathBuf::new();
    for stand_in in project.ancestors().skip(1).filter(|path| path.starts_with(PARENTS_FOLDER)) {
        real.push("..");
        let inside = stand_in.with_file_name(PARENT_MOUNT);
        folders.push(MovedFolder { real: real.clone(), inside, stand_in: Some(stand_in.into()) });
    }
    folders.reverse();
    folders
}

/// The real path of an executable. A name without a slash is looked up in `PATH`.
fn locate(program: &str) -> Result<PathBuf, String> {
    if !program.contains('/') {
        return find_in_path(program)
            .ok_or_else(|| format!("`{program}` is not in PATH; for a file, write ./NAME"));
    }
    if !fs::metadata(program).map_err(cannot(&format!("find `{program}`")))?.is_file() {
        return Err(format!("`{program}` is not a file"));
    }
    if !is_executable(Path::new(program)) {
        return Err(format!("`{program}` is not executable: run `chmod +x {program}`"));
    }
    Ok(program.into())
}

/// The first line of a script, after `#!`.
pub(super) fn interpreter_line(script: &Path) -> Option<String> {
    /// Linux reads only this much of the line.
    const LINE_BYTES_MAX: u64 = 256;

    let mut start = Vec::new();
    File::open(script).ok()?.take(LINE_BYTES_MAX).read_to_end(&mut start).ok()?;
    Some(String::from_utf8_lossy(&start).strip_prefix("#!")?.lines().next()?.to_owned())
}

/// The interpreter in the first line of a script: a path, or the name that `env` looks up.
fn interpreter_of(script: &Path) -> Option<String> {
    let line = interpreter_line(script)?;
    let mut words = line.split_whitespace();
    let first = words.next()?;
    if !first.ends_with("/env") {
        return Some(first.to_owned());
    }
    words.find(|word| !word.starts_with('-') && !word.contains('=')).map(str::to_owned)
}
