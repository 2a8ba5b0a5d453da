//! `"extends": "base.json"`: a file inherits the top-level fields that it does not define.

use std::path::{Path as FilePath, PathBuf};

use seedbed_interface::decode;
use seedbed_sim::VecMap;
use serde_json::{Map, Value};

use super::foreign::describe_foreign_file;
use crate::catalog::Catalog;
use crate::error::{Error, ErrorKind, Errors};
use crate::file_kind::is_clearly_scenario;
use crate::files::Files;
use crate::migrate::ScenarioMigration;
use crate::path::Path;
use crate::set::Setting;
use crate::source::{MergedFiles, ParsedFile, Source, parse};
use crate::spec::Scenario;

/// The maximum length of an `extends` chain.
const BASES_MAX: usize = 32;

/// Parses a file and merges its bases. A top-level field replaces the base's field entirely.
pub(super) fn read_with_bases(
    files: &dyn Files,
    path: &FilePath,
    bytes: &[u8],
    settings: &[Setting],
    catalog: &Catalog,
) -> Result<MergedFiles, Errors> {
    let chain = vec![files.identity(path)];
    let mut reader = ChainReader { files, chain, migration: ScenarioMigration::default() };
    let first = reader.parse(path, bytes)?;
    if !first.source.may_be_quoted() {
        return Err(describe_foreign_file(&first, catalog).into());
    }
    let (mut parsed, mut next) = (Vec::new(), Some(first));
    while let Some(mut file) = next {
        next = reader.read_base(&mut file)?;
        parsed.push(file);
    }
    reader.migration.finish(&mut parsed, settings, catalog)?;

    let (mut sources, mut fields, mut origins) = (Vec::new(), Map::new(), VecMap::new());
    for ParsedFile { source, value } in parsed {
        let Value::Object(own) = value else { unreachable!("a parsed file is an object") };
        for (key, value) in own {
            origins.entry(key.clone()).or_insert(sources.len());
            fields.entry(key).or_insert(value);
        }
        sources.push(source);
    }
    Ok(MergedFiles { sources, value: Value::Object(fields), origins })
}

/// Follows `extends` from one file to the next.
struct ChainReader<'a> {
    files: &'a dyn Files,
    /// The files so far, which reveal a cycle.
    chain: Vec<PathBuf>,
    migration: ScenarioMigration,
}

impl ChainReader<'_> {
    fn parse(&mut self, path: &FilePath, bytes: &[u8]) -> Result<ParsedFile, Errors> {
        let mut file = parse(path, bytes)?;
        self.migration.begin(&mut file)?;
        // The keys of an older format looked foreign until now.
        if !file.source.may_be_quoted() && file.value.as_object().is_some_and(is_clearly_scenario) {
            file.source.allow_quoting();
        }
        Ok(file)
    }

    /// Removes `extends` from a file's fields, and reads the base file.
    fn read_base(&mut self, file: &mut ParsedFile) -> Result<Option<ParsedFile>, Errors> {
        let source = &file.source;
        let base = match file.value.as_object_mut().and_then(|fields| fields.remove("extends")) {
            None => return Ok(None),
            Some(Value::String(base)) => base,
            Some(_) => {
                let message = "expected the path of a file";
                return Err(error_at_extends(source, ErrorKind::Shape, message, None));
            }
        };
        let folder = source.path.parent().unwrap_or(FilePath::new(""));
        let path = self.files.resolve(folder, &base);
        let identity = self.files.identity(&path);
        if self.chain.contains(&identity) || self.chain.len() > BASES_MAX {
            let names: Vec<String> = self
                .chain
                .iter()
                .chain([&identity])
                .map(|path| path.display().to_string())
                .collect();
            let message = "this file extends itself, directly or through its bases";
            let help = Some(names.join(" -> "));
            return Err(error_at_extends(source, ErrorKind::Meaning, message, help));
        }
        let bytes = self.files.read(&path).map_err(|error| {
            let message = format!("cannot read `{}`: {error}", path.display());
            let help = "`extends` is relative to the file that contains it".to_owned();
            error_at_extends(source, ErrorKind::Io, &message, Some(help))
        })?;
        self.chain.push(identity);
        match self.parse(&path, &bytes) {
            Ok(base) if base.source.may_be_quoted() || is_fragment(&base) => Ok(Some(base)),
            Err(errors) if !errors.list().iter().any(Error::is_in_private_file) => Err(errors),
            Ok(_) | Err(_) => {
                let message = format!("`{}` is not a scenario", path.display());
                let help =
                    "its content is not shown; run `validate` on that file to locate the error";
                Err(error_at_extends(source, ErrorKind::Shape, &message, Some(help.to_owned())))
            }
        }
    }
}

/// Whether a file holds valid fields of a scenario, and nothing else.
fn is_fragment(base: &ParsedFile) -> bool {
    let error = decode::<Scenario>(&base.value).err();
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
