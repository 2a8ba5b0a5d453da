//! Files that a run is given: read from this machine, or made up.
//!
//! They are read once, when the scenario is loaded, and are a part of it from then on: a run
//! touches no file. Where a file is looked for: beside the scenario (or the base that names it),
//! and if it is not there, from where the command runs. So a scenario that has moved into a failure
//! file finds its inputs again.

mod text;

use std::collections::BTreeSet;
use std::io;
use std::path::{Path as FilePath, PathBuf};
use std::sync::Arc;

use seedbed_sim::VecMap;
use seedbed_sim::digest::Digest;
use seedbed_terms::{Content, InputFile};
use serde_json::Value;

use super::document::Document;
use super::error::Errors;
use super::extends::Files;
use super::json::{one_key, record};
use super::path::Path;
use super::spec::Scenario;
use super::units::Size;

one_key! {
    /// Files that a run is given.
    #[derive(Eq)]
    pub enum Input: "an input" {
        /// A file, or every file of a folder (not of folders in it): its path from this scenario,
        /// else from where the command runs.
        Files(String) = "files",
        /// Files of random words, the same ones for the same settings whatever the seed of the run.
        RandomText(RandomText) = "random_text",
        /// Files with whole numbers, one a line.
        Numbers(Numbers) = "numbers",
        /// Files of which only the size is known. To read and to write them takes as long as others
        /// of that size, and no memory.
        Blank(Blank) = "blank",
    }
}

impl Input {
    /// About how many bytes of memory it takes to make it up.
    fn memory(&self) -> u64 {
        let each = |count: u32, bytes: u64| u64::from(count).saturating_mul(bytes);
        match self {
            Input::Files(_) => 0,
            Input::RandomText(text) => {
                let files = each(text.files, text.size.0.saturating_add(ENTRY_BYTES));
                let words = each(text.words, ENTRY_BYTES);
                let hidden = text.hidden.iter();
                let hidden =
                    hidden.map(|(word, times)| each(*times, ENTRY_BYTES + word.len() as u64));
                hidden.fold(files.saturating_add(words), u64::saturating_add)
            }
            // Ten digits and the end of the line.
            Input::Numbers(numbers) => each(numbers.files, ENTRY_BYTES) + each(numbers.below, 11),
            Input::Blank(blank) => each(blank.files, ENTRY_BYTES),
        }
    }

    /// What is 0 of it so that nothing is left.
    fn empty_by(&self) -> Option<&'static str> {
        let counts: &[(&str, u32)] = match self {
            Input::Files(_) => &[],
            Input::RandomText(text) => &[("files", text.files), ("words", text.words)],
            Input::Numbers(numbers) => &[("files", numbers.files), ("below", numbers.below)],
            Input::Blank(blank) => &[("files", blank.files)],
        };
        counts.iter().find(|(_, count)| *count == 0).map(|(key, _)| *key)
    }
}

record! {
    /// Files of random words.
    #[derive(Eq)]
    pub struct RandomText {
        /// How many files.
        files: u32 = 1,
        /// How many bytes each has, up to the end of its last line.
        size: Size,
        /// How many different words there are. As in a real text, some are frequent and most are
        /// rare.
        words: u32 = 1_000,
        /// Another seed is another text.
        seed: u64 = 0,
        /// Words that are put in so often, at random places.
        hidden: VecMap<String, u32> = VecMap::new() => omitted,
    }
}

record! {
    /// Files with whole numbers.
    #[derive(Eq)]
    pub struct Numbers {
        /// How many files.
        files: u32 = 1,
        /// The numbers from 0 up to this one, which is not among them, spread over the files in
        /// turn.
        below: u32,
    }
}

record! {
    /// Files of which only the size is known.
    #[derive(Eq)]
    pub struct Blank {
        /// How many files.
        files: u32 = 1,
        /// How many bytes each has.
        size: Size,
    }
}

/// What the inputs of a loaded scenario came to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Given {
    /// The files, in order.
    pub files: Arc<[InputFile]>,
    /// Where those that were read lie, by the place of their entry and then by name.
    pub found: Arc<VecMap<usize, Found>>,
}

/// Where an entry's files were found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// What the entry names, from where the command runs.
    pub at: PathBuf,
    /// The files, from where the command runs.
    pub files: Vec<PathBuf>,
}

/// Bytes of memory for each byte of input. A run keeps replicas, and what it computes from them.
const EXPANSION: u64 = 8;
/// What a file, a word or its place takes besides its letters.
const ENTRY_BYTES: u64 = 50;

impl Given {
    /// The scenario as JSON, with something else in the place of each path in `inputs`.
    fn replace_paths(&self, scenario: &Value, by: &dyn Fn(&Found) -> Value) -> Value {
        let mut scenario = scenario.clone();
        for (entry, found) in self.found.iter() {
            if let Some(path) = scenario.pointer_mut(&format!("/inputs/{entry}/files")) {
                *path = by(found);
            }
        }
        scenario
    }

    /// The scenario as JSON, with paths that lead from where the command runs.
    #[must_use]
    pub fn locate(&self, scenario: &Value) -> Value {
        self.replace_paths(scenario, &|found| Value::from(found.at.display().to_string()))
    }

    /// The files that were read, with their paths from where the command runs.
    pub fn read_files(&self) -> impl Iterator<Item = (&FilePath, &[u8])> {
        let paths = self.found.values().flat_map(|found| &found.files);
        // Both lists are in the same order.
        let mut files = self.files.iter();
        paths.filter_map(move |path| {
            let name = path.file_name()?.to_string_lossy();
            match &files.find(|file| file.name == name)?.content {
                Content::Bytes(bytes) => Some((path.as_path(), &bytes[..])),
                Content::Blank(_) => None,
            }
        })
    }

    /// The scenario as JSON, with what was read in the place of where it lay: the same wherever the
    /// command runs, and another one if a file has changed.
    #[must_use]
    pub fn identify(&self, scenario: &Value) -> Value {
        self.replace_paths(scenario, &|_| {
            let mut digest = Digest::new();
            for file in self.files.iter() {
                digest.fold_bytes(file.name.as_bytes());
                if let Content::Bytes(bytes) = &file.content {
                    digest.fold_bytes(bytes);
                }
            }
            Value::from(digest.value())
        })
    }
}

/// Reads and makes up what a scenario gives to its runs.
///
/// # Errors
/// What cannot be read or made, with its place.
pub(super) fn read_inputs(
    files: &dyn Files,
    document: &Document,
    scenario: &Scenario,
) -> Result<Given, Errors> {
    let folder = document.folder_of("inputs");
    let mut free = scenario.limits.memory.0;
    let (mut given, mut found, mut errors) = (Vec::new(), VecMap::new(), Vec::new());
    for (index, input) in scenario.inputs.iter().enumerate() {
        let place = Path::root().key("inputs").index(index);
        if let Some(key) = input.empty_by() {
            let place = place.key(input.key()).key(key);
            errors.push(document.error(&place, "that is no input: write 1 at least", None));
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
    Ok(Given { files: given.into(), found: Arc::new(found) })
}

fn read_files(
    files: &dyn Files,
    folder: &FilePath,
    path: &str,
    free: &mut u64,
) -> Result<(Found, Vec<InputFile>), String> {
    let here = PathBuf::from(path);
    let beside = folder.join(path);
    let found = [&beside, &here].into_iter().find_map(|at| Some((at, files.list(at).ok()?)));
    let Some((at, paths)) = found else {
        let nor = if here == beside { String::new() } else { format!(" nor `{}`", here.display()) };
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
    Ok((Found { at: at.clone(), files: paths }, read))
}

/// Every plain file of a folder, in the order of names; a file alone is itself. Hidden ones are
/// none.
pub(super) fn list_disk(path: &FilePath) -> io::Result<Vec<PathBuf>> {
    if path.is_file() {
        return Ok(vec![path.to_owned()]);
    }
    let mut found = Vec::new();
    for entry in std::fs::read_dir(path)? {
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

/// Takes the memory for some bytes of input from what `limits.memory` has left.
fn reserve(bytes: u64, free: &mut u64) -> Result<(), String> {
    let needed = bytes.saturating_mul(EXPANSION);
    *free = free.checked_sub(needed).ok_or_else(|| {
        let needed = needed.div_ceil(1 << 20);
        format!("this input needs about {needed}MiB of memory: raise `limits.memory`")
    })?;
    Ok(())
}

impl Numbers {
    fn files(&self) -> Vec<InputFile> {
        let text = |file: u32| {
            let numbers = (file..self.below).step_by(self.files as usize);
            let text: String = numbers.map(|number| format!("{number}\n")).collect();
            Content::Bytes(text.into_bytes().into())
        };
        (0..self.files).map(|file| file_of("numbers", file, text(file))).collect()
    }
}

impl Blank {
    fn files(&self) -> Vec<InputFile> {
        (0..self.files).map(|file| file_of("blank", file, Content::Blank(self.size.0))).collect()
    }
}

/// Numbered so that the order of names is the order of files.
fn file_of(stem: &str, number: u32, content: Content) -> InputFile {
    InputFile { name: format!("{stem}-{number:05}"), content }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(file: &InputFile) -> String {
        match &file.content {
            Content::Bytes(bytes) => String::from_utf8(bytes.to_vec()).unwrap(),
            Content::Blank(_) => panic!("{} is blank", file.name),
        }
    }

    #[test]
    fn numbers_are_spread_over_files() {
        let files = Numbers { files: 3, below: 8 }.files();
        let texts: Vec<String> = files.iter().map(text).collect();
        assert_eq!(texts, ["0\n3\n6\n", "1\n4\n7\n", "2\n5\n"]);
        assert_eq!(files[2].name, "numbers-00002");
    }

    #[test]
    fn what_would_fill_the_memory_is_refused() {
        let many = u32::MAX;
        let text = |files, words, hidden: &[(&str, u32)]| {
            let hidden = hidden.iter().map(|(word, times)| ((*word).to_owned(), *times)).collect();
            Input::RandomText(RandomText { files, size: Size(10), words, seed: 1, hidden })
        };
        let refused = [
            text(many, 10, &[]),
            text(1, many, &[]),
            text(1, 10, &[("needle", many)]),
            Input::Numbers(Numbers { files: many, below: 1 }),
            Input::Numbers(Numbers { files: 1, below: many }),
            Input::Blank(Blank { files: many, size: Size(0) }),
        ];
        for input in refused {
            assert!(reserve(input.memory(), &mut (4 << 30)).is_err(), "{input:?}");
        }
        let sorted = Input::Blank(Blank { files: 15_000, size: Size(64 << 20) });
        for input in [text(100, 1000, &[("needle", 9)]), sorted] {
            assert_eq!(reserve(input.memory(), &mut (4 << 30)), Ok(()), "{input:?}");
        }
    }

    #[test]
    fn a_text_is_as_long_as_it_says_and_holds_what_is_hidden() {
        let hidden = VecMap::from([("needle".to_owned(), 7)]);
        let settings = RandomText { files: 3, size: Size(20_000), words: 500, seed: 1, hidden };
        let files = settings.files();
        assert_eq!(files, settings.files());
        assert_ne!(files, RandomText { seed: 2, ..settings.clone() }.files());
        let all: String = files.iter().map(text).collect();
        assert_eq!(all.split(|c: char| !c.is_alphabetic()).filter(|it| *it == "needle").count(), 7);
        for file in &files {
            assert!((20_000..20_200).contains(&file.content.len()), "{:?}", file.content);
            assert!(text(file).ends_with('\n'));
        }
        let mut counts: VecMap<String, usize> = VecMap::new();
        for word in all.split(|c: char| !c.is_alphabetic()).filter(|word| !word.is_empty()) {
            *counts.entry(word.to_lowercase()).or_default() += 1;
        }
        let most = counts.values().max().unwrap();
        assert!((100..=501).contains(&counts.len()), "{} words", counts.len());
        assert!(*most > 20 * 10_000 / counts.len() / 10, "the most frequent word: {most}");
    }
}
