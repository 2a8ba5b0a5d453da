//! `"extends": "base.json"`: a file inherits the top-level fields that it does not define.

use std::io;
use std::path::{Path as FilePath, PathBuf};

use seedbed_interface::decode;
use seedbed_sim::VecMap;
use serde_json::{Map, Value};

use super::document::{Document, ParsedFile, Source, parse};
use super::error::{Error, ErrorKind, Errors};
use super::files::{may_be_quoted, read_regular};
use super::inputs::list_disk;
use super::path::Path;
use super::spec::Scenario;

/// A file system: the disk, or memory in tests.
pub trait Files {
    /// Reads a file.
    ///
    /// # Errors
    /// Fails if the file cannot be read.
    fn read(&self, path: &FilePath) -> io::Result<Vec<u8>>;

    /// The canonical path of a file, used to detect cycles.
    fn identity(&self, path: &FilePath) -> PathBuf;

    /// The path that a file in `folder` means by `written`.
    fn resolve(&self, folder: &FilePath, written: &str) -> PathBuf {
        folder.join(written)
    }

    /// Lists the files in a folder, sorted. For a file, returns only that file.
    ///
    /// # Errors
    /// Fails if the path is neither a file nor a folder.
    fn list(&self, path: &FilePath) -> io::Result<Vec<PathBuf>>;

    /// Whether a scenario in `folder` may read `path` as an input.
    fn allows(&self, folder: &FilePath, path: &FilePath) -> bool {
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
    fn read(&self, path: &FilePath) -> io::Result<Vec<u8>> {
        read_regular(path)
    }

    fn identity(&self, path: &FilePath) -> PathBuf {
        std::fs::canonicalize(path).unwrap_or_else(|_| path.to_owned())
    }

    fn list(&self, path: &FilePath) -> io::Result<Vec<PathBuf>> {
        list_disk(path)
    }

    fn allows(&self, folder: &FilePath, path: &FilePath) -> bool {
        let real = |path: &FilePath| FilePath::new(".").join(path).canonicalize();
        let roots = self.allowed.iter().map(PathBuf::as_path).chain([folder]);
        real(path).is_ok_and(|path| roots.flat_map(real).any(|root| path.starts_with(root)))
    }
}

impl Files for MemoryFiles {
    fn read(&self, path: &FilePath) -> io::Result<Vec<u8>> {
        let found = self.0.get(&self.identity(path)).cloned();
        found.ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, "no such file"))
    }

    fn list(&self, path: &FilePath) -> io::Result<Vec<PathBuf>> {
        let path = self.identity(path);
        let is_in = |file: &&PathBuf| **file == path || file.parent() == Some(&path);
        let found: Vec<PathBuf> = self.0.keys().filter(is_in).cloned().collect();
        if found.is_empty() {
            return Err(io::Error::new(io::ErrorKind::NotFound, "no such file or folder"));
        }
        Ok(found)
    }

    /// Resolves `.` and `..`.
    fn identity(&self, path: &FilePath) -> PathBuf {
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

/// The maximum length of an `extends` chain.
const BASES_MAX: usize = 32;

/// Parses a file and merges its bases. A top-level field replaces the base's field entirely.
pub(super) fn read_with_bases(
    files: &dyn Files,
    path: &FilePath,
    bytes: &[u8],
) -> Result<Document, Errors> {
    let first = parse(path, bytes)?;
    if !first.source.may_be_quoted() {
        let message = "this file is not a scenario";
        let help = "a scenario has `protocol` and `nodes`, or `extends`";
        let error = Error::new(ErrorKind::Shape, Path::root(), message).help(Some(help.to_owned()));
        let cause = decode::<Scenario>(&Value::Object(first.fields)).err();
        let path = cause.map(|cause| cause.path).unwrap_or_default();
        return Err(error.at(first.source.place(&path, true)).into());
    }
    let (mut sources, mut fields, mut origins) = (Vec::new(), Map::new(), VecMap::new());
    let mut chain = vec![files.identity(path)];
    let mut next = Some(first);
    while let Some(mut parsed) = next {
        next = read_base(files, &mut parsed, &mut chain)?;
        for (key, value) in parsed.fields {
            origins.entry(key.clone()).or_insert(sources.len());
            fields.entry(key).or_insert(value);
        }
        sources.push(parsed.source);
    }
    let value = Value::Object(fields);
    Ok(Document {
        sources,
        value,
        origins,
        settings: Vec::new(),
        varied: Vec::new(),
        replaced_protocol: None,
    })
}

/// Removes `extends` from a file's fields, and reads the base file.
fn read_base(
    files: &dyn Files,
    parsed: &mut ParsedFile,
    chain: &mut Vec<PathBuf>,
) -> Result<Option<ParsedFile>, Errors> {
    let source = &parsed.source;
    let base = match parsed.fields.remove("extends") {
        None => return Ok(None),
        Some(Value::String(base)) => base,
        Some(_) => {
            let message = "expected the path of a file";
            return Err(error_at_extends(source, ErrorKind::Shape, message, None));
        }
    };
    let folder = source.path.parent().unwrap_or(FilePath::new(""));
    let path = files.resolve(folder, &base);
    let identity = files.identity(&path);
    if chain.contains(&identity) || chain.len() > BASES_MAX {
        let names: Vec<String> =
            chain.iter().chain([&identity]).map(|path| path.display().to_string()).collect();
        let message = "this file extends itself, directly or through its bases";
        let help = Some(names.join(" -> "));
        return Err(error_at_extends(source, ErrorKind::Meaning, message, help));
    }
    let bytes = files.read(&path).map_err(|error| {
        let message = format!("cannot read `{}`: {error}", path.display());
        let help = "`extends` is relative to the file that contains it".to_owned();
        error_at_extends(source, ErrorKind::Io, &message, Some(help))
    })?;
    chain.push(identity);
    match parse(&path, &bytes) {
        Ok(base) if base.source.may_be_quoted() || is_fragment(&base) => Ok(Some(base)),
        Err(errors) if may_be_quoted(&String::from_utf8_lossy(&bytes)) => Err(errors),
        Ok(_) | Err(_) => {
            let message = format!("`{}` is not a scenario", path.display());
            let help = "its content is not shown; run `validate` on that file to locate the error"
                .to_owned();
            Err(error_at_extends(source, ErrorKind::Shape, &message, Some(help)))
        }
    }
}

/// Whether a file holds valid fields of a scenario, and nothing else.
fn is_fragment(base: &ParsedFile) -> bool {
    let error = decode::<Scenario>(&Value::Object(base.fields.clone())).err();
    // An error at the root is a missing field, which a fragment may have. serde reports it last.
    error.is_none_or(|error| error.path == Path::root())
}

fn error_at_extends(
    source: &Source,
    kind: ErrorKind,
    message: &str,
    help: Option<String>,
) -> Errors {
    let path = Path::root().key("extends");
    let place = source.place(&path, false);
    Error::new(kind, path, message).at(place).help(help).into()
}
