//! Reads untrusted files safely, and detects their kind.

use std::fs::{self, File};
use std::io::{self, Read, Take};
use std::path::{Path, PathBuf};

use seedbed_sim::VecMap;
use serde_json::{Map, Value};

use crate::comments::without_comments;
use crate::names::nearest;
use crate::schema::{self, SCENARIO};

/// The longest file that is read into memory, in bytes.
const FILE_MAX: u64 = 1 << 30;

/// Opens a regular file. Reading stops at the length in the file's metadata, so files in `/proc`
/// read as empty.
///
/// # Errors
/// Fails for a folder, device or pipe. For a missing file, the error suggests a similar name.
pub fn open_regular(path: &Path) -> io::Result<Take<File>> {
    let metadata = fs::metadata(path).map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => {
            let hint = nearest_path(path).map(|meant| format!("; did you mean `{meant}`?"));
            io::Error::new(error.kind(), format!("no such file{}", hint.unwrap_or_default()))
        }
        _ => error,
    })?;
    if !metadata.is_file() {
        let kind = if metadata.is_dir() { "a folder" } else { "a device or a pipe" };
        let message = format!("it is {kind}, not a regular file");
        return Err(io::Error::new(io::ErrorKind::InvalidInput, message));
    }
    Ok(File::open(path)?.take(metadata.len()))
}

/// Reads a regular file.
///
/// # Errors
/// Fails like [`open_regular`], or if the file is larger than 1 GiB.
pub fn read_regular(path: &Path) -> io::Result<Vec<u8>> {
    let (mut file, mut bytes) = (open_regular(path)?, Vec::new());
    if file.limit() > FILE_MAX {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "it is larger than 1GiB"));
    }
    file.read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// The existing path closest to a misspelt one.
#[must_use]
pub fn nearest_path(path: &Path) -> Option<String> {
    let mut found = PathBuf::new();
    for part in path {
        if found.join(part).exists() {
            found.push(part);
            continue;
        }
        let entries = fs::read_dir(Path::new(".").join(&found)).ok()?.flatten();
        let mut names: Vec<String> =
            entries.flat_map(|entry| entry.file_name().into_string()).collect();
        names.sort();
        let near = |name: &str| nearest(name, names.iter().map(String::as_str));
        let part = part.to_str()?;
        found.push(near(part).or_else(|| near(&format!("{part}.json")))?);
    }
    found.exists().then(|| found.display().to_string())
}

/// A file system: the disk, or memory in tests.
pub trait Files {
    /// Reads a file.
    ///
    /// # Errors
    /// Fails if the file cannot be read.
    fn read(&self, path: &Path) -> io::Result<Vec<u8>>;

    /// The canonical path of a file, used to detect cycles.
    fn identity(&self, path: &Path) -> PathBuf;

    /// The path that a file in `folder` means by `written`.
    fn resolve(&self, folder: &Path, written: &str) -> PathBuf {
        folder.join(written)
    }

    /// Lists the files in a folder, sorted. For a file, returns only that file.
    ///
    /// # Errors
    /// Fails if the path is neither a file nor a folder.
    fn list(&self, path: &Path) -> io::Result<Vec<PathBuf>>;

    /// Whether a scenario in `folder` may read `path` as an input.
    fn allows(&self, folder: &Path, path: &Path) -> bool {
        self.identity(path).starts_with(self.identity(folder))
    }
}

/// The real file system.
#[derive(Clone, Debug, Default)]
pub struct DiskFiles {
    /// Folders from which inputs may be read, in addition to the scenario's folder.
    pub allowed: Vec<PathBuf>,
}

/// Files in memory, by path.
#[derive(Clone, Debug, Default)]
pub struct MemoryFiles(pub VecMap<PathBuf, Vec<u8>>);

impl Files for DiskFiles {
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        read_regular(path)
    }

    fn identity(&self, path: &Path) -> PathBuf {
        fs::canonicalize(path).unwrap_or_else(|_| path.to_owned())
    }

    fn list(&self, path: &Path) -> io::Result<Vec<PathBuf>> {
        list_disk(path)
    }

    fn allows(&self, folder: &Path, path: &Path) -> bool {
        let real = |path: &Path| Path::new(".").join(path).canonicalize();
        let roots = self.allowed.iter().map(PathBuf::as_path).chain([folder]);
        real(path).is_ok_and(|path| roots.flat_map(real).any(|root| path.starts_with(root)))
    }
}

impl Files for MemoryFiles {
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        let found = self.0.get(&self.identity(path)).cloned();
        found.ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, "no such file"))
    }

    fn list(&self, path: &Path) -> io::Result<Vec<PathBuf>> {
        let path = self.identity(path);
        let is_in = |file: &&PathBuf| **file == path || file.parent() == Some(&path);
        let found: Vec<PathBuf> = self.0.keys().filter(is_in).cloned().collect();
        if found.is_empty() {
            return Err(io::Error::new(io::ErrorKind::NotFound, "no such file or folder"));
        }
        Ok(found)
    }

    /// Resolves `.` and `..`.
    fn identity(&self, path: &Path) -> PathBuf {
        let mut plain = PathBuf::new();
        for part in path.components() {
            match part {
                std::path::Component::CurDir => {}
                std::path::Component::ParentDir => {
                    plain.pop();
                }
                std::path::Component::Normal(_)
                | std::path::Component::RootDir
                | std::path::Component::Prefix(_) => plain.push(part),
            }
        }
        plain
    }
}

/// Lists the regular, non-hidden files in a folder, sorted by name. For a file, returns only that
/// file.
fn list_disk(path: &Path) -> io::Result<Vec<PathBuf>> {
    if path.is_file() {
        return Ok(vec![path.to_owned()]);
    }
    let mut found = Vec::new();
    for entry in fs::read_dir(path)? {
        let path = entry?.path();
        let is_hidden =
            path.file_name().is_some_and(|name| name.to_string_lossy().starts_with('.'));
        if path.is_file() && !is_hidden {
            found.push(path);
        }
    }
    found.sort();
    Ok(found)
}

/// A kind of file that seedbed reads or writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileKind {
    /// A scenario, or a part of one.
    Scenario,
    /// A failure file.
    Failure,
    /// The trace of a failed test.
    Trace,
    /// `results.jsonl` or `summary.json` of a sweep.
    Results,
    /// A history of client operations.
    History,
    /// Any other JSON.
    Other,
}

impl FileKind {
    /// Detects the kind of a file from its first JSON value. Returns `None` if that value is
    /// unreadable.
    #[must_use]
    pub fn of_file(path: &Path) -> Option<FileKind> {
        let mut start = Vec::new();
        open_regular(path).ok()?.take(1 << 24).read_to_end(&mut start).ok()?;
        let text = String::from_utf8_lossy(&start);
        if text.trim_start_matches(['[', '(', ' ', '\n']).starts_with("{:") {
            return Some(FileKind::History);
        }
        let first_line = |_| serde_json::from_str(text.lines().next().unwrap_or_default());
        let commented = |_| serde_json::from_str(&without_comments(&text));
        let value: Value =
            serde_json::from_str(&text).or_else(first_line).or_else(commented).ok()?;
        let kind = value.get(0).unwrap_or(&value).as_object().map_or(FileKind::Other, FileKind::of);
        // Only a history can be a list.
        Some(if value.is_array() && kind != FileKind::History { FileKind::Other } else { kind })
    }

    fn of(fields: &Map<String, Value>) -> FileKind {
        let has = |keys: &[&str]| keys.iter().all(|key| fields.contains_key(*key));
        let is_telling = |key: &str| {
            !["name", "about", "$schema", "format_version"].contains(&key) && has(&[key])
        };
        if has(&["scenario", "digest", "checkpoints"]) {
            FileKind::Failure
        } else if has(&["seedbed_trace"]) {
            FileKind::Trace
        } else if has(&["scenarios", "grid"]) || has(&["signatures", "as_expected"]) {
            FileKind::Results
        } else if has(&["verdict", "digest"]) || has(&["compilerOptions"]) {
            FileKind::Other
        } else if has(&["type", "f"]) || has(&["process"]) {
            FileKind::History
        } else if schema::keys(&SCENARIO).any(is_telling)
            || (has(&["name"]) && (has(&["format_version"]) || has(&["about"])))
        {
            FileKind::Scenario
        } else {
            FileKind::Other
        }
    }
}

/// Whether a text is clearly a scenario, even an invalid one. Errors quote only such
/// texts, because other files may contain secrets.
pub(super) fn may_be_quoted(text: &str) -> bool {
    let text = without_comments(text);
    let Ok(Value::Object(fields)) = serde_json::from_str(&text) else {
        let compact: String = text.split_whitespace().collect();
        let marks = [r#""format_version":1"#, "scenario.schema.json"];
        let is_marked = marks.iter().any(|mark| compact.contains(mark));
        let has = |key: &str| compact.contains(&format!("\"{key}\":"));
        return compact.starts_with('{') && (is_marked || has_main_keys(&has));
    };
    let keys: Vec<&str> = schema::keys(&SCENARIO).chain(["$comment"]).collect();
    let is_foreign = |key: &&String| {
        !keys.contains(&key.as_str()) && nearest(key, keys.iter().copied()).is_none()
    };
    let foreign = fields.keys().filter(is_foreign).count();
    let has = |key: &str| fields.contains_key(key);
    let base = fields.get("extends").and_then(Value::as_str);
    let extends_library = base.is_some_and(|base| base.starts_with("builtin:"));
    match fields.get("format_version") {
        Some(Value::Number(_)) => foreign * 2 < fields.len(),
        _ if has_main_keys(&has) || extends_library => foreign * 2 < fields.len(),
        _ => {
            foreign == 0
                && ["extends", "protocol", "faults", "vary", "variants"].into_iter().any(has)
        }
    }
}

/// Whether a file has the keys of the shortest scenarios.
fn has_main_keys(has: &dyn Fn(&str) -> bool) -> bool {
    let is_varied = has("vary") || has("variants");
    (has("protocol") && (has("workloads") || has("faults") || is_varied))
        || (has("extends") && is_varied)
}
