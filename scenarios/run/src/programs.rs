//! External programs: the user's consent to start them, and the inputs that a replay depends on.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, UNIX_EPOCH};
use std::{fs, io};

use seedbed_format::imports::IMPORT_PREFIX;
use seedbed_format::programs::{MOUNT_PREFIX, find_in_path, is_env_file};
use seedbed_interface::filter::FILTER_PREFIX;
use seedbed_sim::VecMap;
use seedbed_sim::runtime::Footprint;
use serde::{Deserialize, Serialize};

use crate::util::canonical::{hash_bytes, hash_file, hex};

/// The property of a run that would have started a program without consent. Its verdict is unknown.
pub const NOT_ALLOWED: &str = "not-allowed";

/// For more programs than this, a suggested command has `--trust`.
pub const LISTED_PROGRAMS_MAX: usize = 2;

/// The programs that the command line allows. A file can name a program, but never allow it.
#[derive(Clone, Debug, Default)]
pub struct AllowedPrograms {
    /// The values of `--allow-run`.
    pub names: Vec<String>,
    /// Whether `--trust` allows all programs.
    pub is_unlimited: bool,
}

impl AllowedPrograms {
    fn allows(&self, program: &str) -> bool {
        self.is_unlimited || self.names.iter().any(|other| is_same(program, other))
    }

    /// An option `--allow-run` for each of the `programs` that is not allowed.
    pub fn missing_options<'a>(
        &self,
        programs: impl IntoIterator<Item = &'a String>,
    ) -> Vec<String> {
        let missing = programs.into_iter().filter(|program| !self.allows(program));
        missing.map(|program| option_for(program)).collect()
    }

    /// Checks that all `programs` are allowed.
    ///
    /// # Errors
    /// Names the programs that are not allowed, and the options that allow them.
    pub fn check<'a>(&self, programs: impl IntoIterator<Item = &'a String>) -> Result<(), String> {
        let missing: Vec<_> =
            programs.into_iter().filter(|program| !self.allows(program)).collect();
        let names: Vec<_> = missing.iter().map(|name| describe_program(name)).collect();
        let options = self.missing_options(missing);
        if names.is_empty() {
            return Ok(());
        }
        if names.len() > LISTED_PROGRAMS_MAX {
            return Err(format!(
                "this scenario starts programs. If you trust them and the options in the file, \
                 add `--trust`, or `{}`",
                options.join(" ")
            ));
        }
        Err(format!(
            "this scenario starts {}. If you trust that code and the options in the file, add `{}`",
            names.join(", and "),
            options.join(" ")
        ))
    }
}

/// The option that allows a program, a mount or an import.
#[must_use]
pub fn option_for(program: &str) -> String {
    let quote = |word| shlex::try_quote(word).unwrap_or_default();
    match program.strip_prefix(IMPORT_PREFIX) {
        Some(variable) => format!("--allow-env {}", quote(variable)),
        None => format!("--allow-run {}", quote(program)),
    }
}

fn describe_program(name: &str) -> String {
    if let Some(variable) = name.strip_prefix(IMPORT_PREFIX) {
        return format!("a service that gets your value of `{variable}`");
    }
    if let Some(command) = name.strip_prefix(FILTER_PREFIX) {
        return format!("`{command}` as a plain process, without a sandbox");
    }
    match name.strip_prefix(MOUNT_PREFIX) {
        Some(path) => format!("a service that mounts `{path}`"),
        None => format!("the program `{name}`"),
    }
}

/// A mount or a filter equals only itself. So does a name without a slash, which is in `PATH`.
fn is_same(program: &str, allowed: &str) -> bool {
    if program == allowed {
        return true;
    }
    let has_prefix = |name: &str| name.starts_with(MOUNT_PREFIX) || name.starts_with(FILTER_PREFIX);
    let is_path = |name: &str| name.contains('/') && !has_prefix(name);
    let are_paths = is_path(program) && is_path(allowed);
    let [program, allowed] = [program, allowed].map(|path| fs::canonicalize(path).ok());
    are_paths && program.is_some() && program == allowed
}

/// The inputs of a run's external programs, as a failure file stores them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExternalInputs {
    /// The programs, as the scenario names them.
    pub programs: Vec<String>,
    /// The hash of each file that the programs have read, and outside the project after `@` the
    /// time of its last change. For a folder, the hash of its names.
    pub files: VecMap<String, String>,
    /// The CPU, the kernel, and the paths of programs from `PATH`.
    pub settings: VecMap<String, String>,
    /// The system calls that were refused.
    pub refused_calls: Vec<String>,
}

impl ExternalInputs {
    /// Hashes the files of a footprint. Returns `None` if the run had no external program.
    #[must_use]
    pub fn of(programs: &[String], footprint: &Footprint) -> Option<ExternalInputs> {
        // The scenario of a Rust test does not name the programs that the test starts.
        if programs.is_empty() && footprint.files.is_empty() {
            return None;
        }
        let hashed = |(name, path): (&String, &String)| Some((name.clone(), hash_path(path).ok()?));
        let public = footprint.files.iter().filter(|(name, _)| !is_env_file(name));
        Some(ExternalInputs {
            programs: programs.to_vec(),
            files: public.filter_map(hashed).collect(),
            settings: footprint.settings.clone().into_iter().collect(),
            refused_calls: footprint.refused_calls.iter().cloned().collect(),
        })
    }

    /// Whether a file of the programs has another content now. `footprint` is that of a new run.
    #[must_use]
    pub fn has_changed_program(&self, footprint: &Footprint) -> bool {
        let hashes = hash_program_files(footprint);
        hashes.iter().filter(|(name, _)| !is_interpreter(name)).any(|(name, now)| {
            self.files.get(name).is_some_and(|before| before.split('@').next() != Some(now))
        })
    }

    /// Describes each input that differs now. `footprint` is that of a new run.
    #[must_use]
    pub fn changes(&self, footprint: &Footprint) -> Vec<String> {
        let mut changes = Vec::new();
        for (name, before) in &self.settings {
            if let Some(now) = footprint.settings.get(name).filter(|now| *now != before) {
                changes.push(format!("{name} was `{before}`, and is now `{now}`"));
            }
        }
        for (path, before) in &self.files {
            // A failure file must not make seedbed read a file that its programs do not read.
            let Some(real) = footprint.files.get(path) else {
                let is_real_path = path.contains('/') && !path.starts_with("/seedbed/");
                if !footprint.files.is_empty() && is_real_path && !Path::new(path).exists() {
                    changes.push(format!("{path} no longer exists"));
                }
                continue;
            };
            match hash_path(real) {
                Ok(now) if now == *before => {}
                Ok(_) if Path::new(real).is_dir() => {
                    changes.push(format!("the folder {path} has other entries"));
                }
                Ok(now) if now.split('@').next() == before.split('@').next() => {
                    changes.push(format!("{path} has another modification time"));
                }
                Ok(_) => changes.push(format!("{path} has another content")),
                Err(error) => changes.push(format!("{path} cannot be read: {error}")),
            }
        }
        let is_new = |name: &&String| !self.files.contains_key(*name) && !is_env_file(name);
        for name in footprint.program_files.iter().filter(is_new) {
            changes.push(format!("{name} is read only by the new run"));
        }
        changes
    }
}

/// Whether a command only runs the program under test. Another machine has another build of it,
/// which changes a run but fixes nothing.
fn is_interpreter(command: &str) -> bool {
    const INTERPRETERS: &str =
        "bash bb bun deno dotnet elixir env erl escript java lua node perl php pypy python ruby sh";
    let name = command.rsplit_once("/bin/").filter(|_| command.starts_with('/'));
    let name = name.map_or(command, |(_, name)| name);
    let name = name.trim_end_matches(|letter: char| letter.is_ascii_digit() || letter == '.');
    INTERPRETERS.split(' ').any(|interpreter| interpreter == name)
}

/// The hash of each file that belongs to the programs of a run, by name.
pub(crate) fn hash_program_files(footprint: &Footprint) -> VecMap<String, String> {
    let hashed = |name: &String| Some((name.clone(), hash_program_file(name)?));
    footprint.program_files.iter().filter(|name| !is_env_file(name)).filter_map(hashed).collect()
}

/// The hash of a program's file. A name without a slash is looked up in `PATH`.
pub fn hash_program_file(name: &str) -> Option<String> {
    /// The hashes by path, size and time. Each run asks, and a server has many megabytes.
    static KNOWN: Mutex<BTreeMap<(PathBuf, u64, Duration), u64>> = Mutex::new(BTreeMap::new());

    let path = if name.contains('/') { name.into() } else { find_in_path(name)? };
    let metadata = fs::metadata(&path).ok().filter(fs::Metadata::is_file)?;
    let version = (path.clone(), metadata.len(), modification_time(&metadata).ok()?);
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    let hash = known.get(&version).copied().or_else(|| hash_file(&path).ok())?;
    known.insert(version, hash);
    Some(hex(hash))
}

fn modification_time(metadata: &fs::Metadata) -> io::Result<Duration> {
    Ok(metadata.modified()?.duration_since(UNIX_EPOCH).unwrap_or_default())
}

/// The hash of a regular file's content, or of the names in a folder.
fn hash_path(path: &str) -> io::Result<String> {
    let path = Path::new(path);
    let metadata = fs::metadata(path)?;
    if metadata.is_file() {
        let content = hex(hash_file(path)?);
        // A program does not see the times of the project's files.
        if path.is_relative() {
            return Ok(content);
        }
        return Ok(format!("{content}@{}", modification_time(&metadata)?.as_secs()));
    }
    let mut names = Vec::new();
    for entry in fs::read_dir(path)? {
        names.push(entry?.file_name().to_string_lossy().into_owned());
    }
    names.sort();
    Ok(hex(hash_bytes(names.join("/").as_bytes())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_is_allowed_under_any_of_its_paths() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| format!("{}/{name}", folder.path().display());
        fs::write(path("node"), "").unwrap();
        fs::write(path("other"), "").unwrap();
        let names = vec![path("node"), "python3".to_owned()];
        let allowed = AllowedPrograms { names, is_unlimited: false };
        for program in [path("node"), path("./node"), "python3".to_owned()] {
            assert_eq!(allowed.check([&program]), Ok(()));
        }
        for program in [path("other"), path("missing"), "node".to_owned(), "./python3".to_owned()] {
            let error = allowed.check([&program]).unwrap_err();
            assert!(error.ends_with(&format!("add `--allow-run {program}`")), "{error}");
        }
    }

    #[test]
    #[cfg(unix)]
    fn another_interpreter_is_no_change_of_the_program() {
        for (command, is_changed) in [("sh", false), ("/bin/sh", false), ("ls", true)] {
            let files = [(command.to_owned(), "another hash".to_owned())].into_iter().collect();
            let inputs = ExternalInputs { files, ..ExternalInputs::default() };
            let program_files = [command.to_owned()].into();
            let footprint = Footprint { program_files, ..Footprint::default() };
            assert_eq!(inputs.has_changed_program(&footprint), is_changed, "{command}");
        }
    }

    #[test]
    fn changes_name_files_folders_and_settings() {
        let folder = tempfile::tempdir().unwrap();
        let (root, script) = (folder.path(), folder.path().join("node.py"));
        fs::write(&script, "one").unwrap();
        let name_of = |path: &Path| path.display().to_string();
        let mut footprint = Footprint {
            files: [root, &script].map(|path| (name_of(path), name_of(path))).into(),
            program_files: [name_of(&script)].into(),
            settings: [("kernel".to_owned(), "6.1".to_owned())].into(),
            ..Footprint::default()
        };
        let inputs = ExternalInputs::of(&["node.py".to_owned()], &footprint).unwrap();
        assert_eq!(inputs.changes(&footprint), [""; 0]);

        fs::File::options().write(true).open(&script).unwrap().set_modified(UNIX_EPOCH).unwrap();
        let touched = format!("{} has another modification time", script.display());
        assert_eq!(inputs.changes(&footprint), [touched]);
        assert!(!inputs.has_changed_program(&footprint));

        fs::write(&script, "three").unwrap();
        fs::write(root.join("json.py"), "").unwrap();
        footprint.settings.insert("kernel".to_owned(), "6.8".to_owned());
        let expected = [
            "kernel was `6.1`, and is now `6.8`".to_owned(),
            format!("the folder {} has other entries", root.display()),
            format!("{} has another content", script.display()),
        ];
        assert_eq!(inputs.changes(&footprint), expected);
        assert!(inputs.has_changed_program(&footprint));
    }
}
