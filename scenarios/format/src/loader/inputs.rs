//! Reads or generates the input files of a scenario.

use std::collections::BTreeSet;
use std::path::{Path as FilePath, PathBuf};
use std::sync::Arc;

use seedbed_interface::{Content, InputFile};
use seedbed_sim::VecMap;

use crate::document::Document;
use crate::error::Errors;
use crate::files::Files;
use crate::inputs::{Input, InputPaths, LoadedInputs, reserve};
use crate::path::Path;
use crate::spec::Scenario;

/// Reads or generates the inputs of a scenario.
///
/// # Errors
/// Returns an error for each input that cannot be read or generated.
pub(super) fn read_inputs(
    files: &dyn Files,
    document: &Document,
    scenario: &Scenario,
) -> Result<LoadedInputs, Errors> {
    let folder = document.folder_of("inputs");
    let mut free = scenario.limits.memory.0;
    let (mut given, mut found, mut errors) = (Vec::new(), VecMap::new(), Vec::new());
    for (index, input) in scenario.inputs.iter().enumerate() {
        let place = Path::root().key("inputs").index(index);
        if let Some(key) = input.empty_by() {
            let place = place.key(input.key()).key(key);
            errors.push(document.error(&place, "must be at least 1", None));
            continue;
        }
        let made = match input {
            Input::Files(path) => {
                read_files(files, folder, path, &mut free).map(|(place, read)| {
                    found.insert(index, place);
                    read
                })
            }
            Input::RandomText(text) => reserve(input.memory(), &mut free).map(|()| text.files()),
            Input::Numbers(numbers) => reserve(input.memory(), &mut free).map(|()| numbers.files()),
            Input::Blank(blank) => reserve(input.memory(), &mut free).map(|()| blank.files()),
        };
        match made {
            Ok(made) => given.extend(made),
            Err(message) => errors.push(document.error(&place, message, None)),
        }
    }
    let mut names = BTreeSet::new();
    if let Some(name) = given.iter().map(|file| &file.name).find(|name| !names.insert(*name)) {
        let message = format!("several input files are named `{name}`");
        errors.push(document.error(&Path::root().key("inputs"), message, None));
    }
    Errors::check(errors)?;
    Ok(LoadedInputs { files: given.into(), found: Arc::new(found) })
}

fn read_files(
    files: &dyn Files,
    folder: &FilePath,
    path: &str,
    free: &mut u64,
) -> Result<(InputPaths, Vec<InputFile>), String> {
    let here = PathBuf::from(path);
    let beside = folder.join(path);
    let found = [&beside, &here].into_iter().find_map(|at| Some((at, files.list(at).ok()?)));
    let Some((at, paths)) = found else {
        let nor = if here == beside { String::new() } else { format!(" or `{}`", here.display()) };
        return Err(format!("there is no regular file or folder `{}`{nor}", beside.display()));
    };
    if let Some(outside) = [at].into_iter().chain(&paths).find(|path| !files.allows(folder, path)) {
        let real = files.identity(outside);
        let (name, real) = (outside.display(), real.display());
        return Err(format!(
            "`{name}` is outside the folder of this file. If you trust the file, pass \
             `--allow-read {real}`"
        ));
    }
    if paths.is_empty() {
        return Err(format!("the folder `{}` has no files", at.display()));
    }
    let read = paths.iter().map(|path| {
        let bytes = files.read(path);
        let bytes = bytes.map_err(|error| format!("cannot read `{}`: {error}", path.display()))?;
        reserve(bytes.len() as u64, free)?;
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        Ok(InputFile { name, content: Content::Bytes(bytes.into()) })
    });
    let read = read.collect::<Result<_, String>>()?;
    Ok((InputPaths { at: at.clone(), files: paths }, read))
}
