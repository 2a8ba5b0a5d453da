//! The input files of a run, read from disk or generated.
//!
//! Inputs are read once, when the scenario is loaded, so a run does no file I/O. The loader first
//! tries a path relative to the scenario file, then relative to the working directory. Scenarios
//! embedded in failure files need this fallback.

mod text;

use std::path::{Path as FilePath, PathBuf};
use std::sync::Arc;

use seedbed_interface::{Content, InputFile};
use seedbed_sim::VecMap;
use seedbed_sim::digest::Digest;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use strum::IntoStaticStr;

use crate::notation::{is_default, one};
use crate::schema::derive::*;
use crate::units::Size;

/// Input files for a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, IntoStaticStr)]
#[serde(rename_all = "snake_case", expecting = "an input")]
#[strum(serialize_all = "snake_case")]
pub enum Input {
    /// A file, or all files directly in a folder. The path is relative to this scenario, or
    /// else to the working directory.
    Files(String),
    /// Files of random words. The text depends only on these settings, not on the seed of the
    /// run.
    RandomText(RandomText),
    /// Files with one integer per line.
    Numbers(Numbers),
    /// Files with a size but no content. Reading and writing them takes the usual time but no
    /// memory.
    Blank(Blank),
}

impl Input {
    /// The name in scenario files.
    #[must_use]
    pub fn key(&self) -> &'static str {
        self.into()
    }

    /// The approximate memory needed to generate it, in bytes.
    pub(crate) fn memory(&self) -> u64 {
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
            // Each number takes up to ten digits and a newline.
            Input::Numbers(numbers) => each(numbers.files, ENTRY_BYTES) + each(numbers.below, 11),
            // A file system keeps an entry per chunk. This assumes the 64 MiB chunks of GFS.
            Input::Blank(blank) => each(blank.files, ENTRY_BYTES * (1 + (blank.size.0 >> 26))),
        }
    }

    /// The name of the first count field that is 0. Such a field makes the input empty.
    pub(crate) fn empty_by(&self) -> Option<&'static str> {
        let counts: &[(&str, u32)] = match self {
            Input::Files(_) => &[],
            Input::RandomText(text) => &[("files", text.files), ("words", text.words)],
            Input::Numbers(numbers) => &[("files", numbers.files), ("below", numbers.below)],
            Input::Blank(blank) => &[("files", blank.files)],
        };
        counts.iter().find(|(_, count)| *count == 0).map(|(key, _)| *key)
    }
}

/// Files of random words.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RandomText {
    /// The number of files.
    #[serde(default = "one::<u32>")]
    #[schemars(range(min = 1))]
    pub files: u32,
    /// The size of each file, rounded up to a whole line.
    pub size: Size,
    /// The vocabulary size. As in real text, a few words are frequent and most are rare.
    #[serde(default = "default_words")]
    #[schemars(range(min = 1))]
    pub words: u32,
    /// The seed for the text.
    #[serde(default)]
    pub seed: u64,
    /// Words to insert at random positions, each with its number of occurrences.
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(with = "BTreeMap<String, u32>")]
    pub hidden: VecMap<String, u32>,
}

fn default_words() -> u32 {
    1_000
}

/// Files with whole numbers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Numbers {
    /// The number of files.
    #[serde(default = "one::<u32>")]
    #[schemars(range(min = 1))]
    pub files: u32,
    /// The files contain the numbers from 0 to `below` - 1, distributed round-robin.
    #[schemars(range(min = 1))]
    pub below: u32,
}

/// Files with a size but no content.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Blank {
    /// The number of files.
    #[serde(default = "one::<u32>")]
    #[schemars(range(min = 1))]
    pub files: u32,
    /// The size of each file.
    pub size: Size,
}

/// The loaded inputs of a scenario.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LoadedInputs {
    /// The files, in order.
    pub files: Arc<[InputFile]>,
    /// The paths of the files read from disk, by index in `inputs`.
    pub found: Arc<VecMap<usize, InputPaths>>,
}

/// The resolved paths of one `files` input.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InputPaths {
    /// The named file or folder, relative to the working directory.
    pub at: PathBuf,
    /// Its files, relative to the working directory.
    pub files: Vec<PathBuf>,
}

/// Bytes of memory per byte of input. A run also stores replicas and derived data.
const EXPANSION: u64 = 8;
/// The memory overhead per file, word or word position.
const ENTRY_BYTES: u64 = 50;

impl LoadedInputs {
    /// Copies the scenario JSON and replaces each path in `inputs`.
    fn replace_paths(&self, scenario: &Value, by: &dyn Fn(&InputPaths) -> Value) -> Value {
        let mut scenario = scenario.clone();
        for (entry, found) in self.found.iter() {
            if let Some(path) = scenario.pointer_mut(&format!("/inputs/{entry}/files")) {
                *path = by(found);
            }
        }
        scenario
    }

    /// The scenario JSON, with input paths relative to the working directory.
    #[must_use]
    pub fn locate(&self, scenario: &Value) -> Value {
        self.replace_paths(scenario, &|found| Value::from(found.at.display().to_string()))
    }

    /// The files read from disk, with paths relative to the working directory.
    pub fn read_files(&self) -> impl Iterator<Item = (&FilePath, &[u8])> {
        let paths = self.found.values().flat_map(|found| &found.files);
        // The paths and the files are in the same order, so one pass over the files is enough.
        let mut files = self.files.iter();
        paths.filter_map(move |path| {
            let name = path.file_name()?.to_string_lossy();
            match &files.find(|file| file.name == name)?.content {
                Content::Bytes(bytes) => Some((path.as_path(), &bytes[..])),
                Content::Blank(_) => None,
            }
        })
    }

    /// The scenario JSON, with input paths replaced by a digest of the contents. The result is
    /// independent of the working directory, and changes if a file changes.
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

/// Subtracts the memory needed for an input of this size from `free`, the unused part of
/// `limits.memory`.
pub(crate) fn reserve(bytes: u64, free: &mut u64) -> Result<(), String> {
    let needed = bytes.saturating_mul(EXPANSION);
    *free = free.checked_sub(needed).ok_or_else(|| {
        let needed = needed.div_ceil(1 << 20);
        format!("this input needs about {needed}MiB of memory: raise `limits.memory`")
    })?;
    Ok(())
}

impl Numbers {
    pub(crate) fn files(&self) -> Vec<InputFile> {
        let text = |file: u32| {
            let numbers = (file..self.below).step_by(self.files as usize);
            let text: String = numbers.map(|number| format!("{number}\n")).collect();
            Content::Bytes(text.into_bytes().into())
        };
        (0..self.files).map(|file| file_of("numbers", file, text(file))).collect()
    }
}

impl Blank {
    pub(crate) fn files(&self) -> Vec<InputFile> {
        (0..self.files).map(|file| file_of("blank", file, Content::Blank(self.size.0))).collect()
    }
}

/// Pads the number with zeros, so that names sort in file order.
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
    fn oversized_inputs_are_rejected() {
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
    fn text_has_the_requested_size_and_hidden_words() {
        let hidden = VecMap::from([("needle".to_owned(), 7)]);
        let settings = RandomText { files: 3, size: Size(20_000), words: 500, seed: 1, hidden };
        let files = settings.files();
        assert_eq!(files, settings.files());
        assert_ne!(files, RandomText { seed: 2, ..settings.clone() }.files());
        let all: String = files.iter().map(text).collect();
        assert_eq!(
            all.split(|c: char| !c.is_alphabetic()).filter(|word| *word == "needle").count(),
            7
        );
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

    #[test]
    fn the_chunks_of_blank_files_need_memory() {
        let input = Input::Blank(Blank { files: 1_000, size: Size(1 << 50) });
        assert!(reserve(input.memory(), &mut (4 << 30)).is_err());
    }
}
