//! `"extends": "base.json"`: a file inherits the top-level fields that it does not define.

use std::path::{Path as FilePath, PathBuf};

use seedbed_interface::decode;
use seedbed_sim::VecMap;
use serde_json::{Map, Value};

use crate::error::{Error, ErrorKind, Errors};
use crate::files::{Files, may_be_quoted};
use crate::path::Path;
use crate::source::{ParsedFile, Source, parse};
use crate::spec::Scenario;

/// The maximum length of an `extends` chain.
const BASES_MAX: usize = 32;

/// A file with the fields of its bases.
pub(super) struct MergedFiles {
    /// The file itself first, then the bases.
    pub(super) sources: Vec<Source>,
    pub(super) value: Value,
    /// Which source each top-level field is from.
    pub(super) origins: VecMap<String, usize>,
}

/// Parses a file and merges its bases. A top-level field replaces the base's field entirely.
pub(super) fn read_with_bases(
    files: &dyn Files,
    path: &FilePath,
    bytes: &[u8],
) -> Result<MergedFiles, Errors> {
    let first = parse(path, bytes)?;
    if !first.source.may_be_quoted() {
        let message = "this file is not a scenario";
        let help =
            "if it is meant to be one, add `\"format_version\": 1` to see what is wrong with it";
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
    Ok(MergedFiles { sources, value: Value::Object(fields), origins })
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
