//! Keeps the results of two versions of an external program apart.
//!
//! Each row has the hashes of the program's files. The header could not have them, because only a
//! run shows which modules a script imports, and which programs it starts.

use std::collections::BTreeMap;
use std::io::BufRead;
use std::path::{Path, PathBuf};

use serde::Deserialize;

use super::store::{StoreError, open_results, results_of};
use crate::run::programs::hash_program_file;

/// The hashes of files by name, as in a row.
#[derive(Default, Deserialize)]
struct ProgramHashes {
    program_files: BTreeMap<String, String>,
}

impl ProgramHashes {
    /// Adds the hashes in a folder's results. Returns the first file that has two hashes.
    fn add_results(&mut self, folder: &Path) -> Result<Option<String>, StoreError> {
        for path in results_of(folder) {
            let (_, rows) = open_results(&path)?;
            for line in rows.split(b'\n') {
                let line = line.map_err(StoreError::io(&path))?;
                // Most sweeps have no program, and need not parse their rows twice.
                let line = str::from_utf8(&line).ok().filter(|line| line.contains("program_files"));
                // The reader of the whole row reports any damage.
                let row = line.and_then(|line| serde_json::from_str::<ProgramHashes>(line).ok());
                for (name, hash) in row.unwrap_or_default().program_files {
                    if *self.program_files.entry(name.clone()).or_insert(hash.clone()) != hash {
                        return Ok(Some(name));
                    }
                }
            }
        }
        Ok(None)
    }
}

/// Refuses to resume results whose program has changed since.
pub(super) fn require_unchanged_program(folder: &Path) -> Result<(), StoreError> {
    let mut hashes = ProgramHashes::default();
    let changed = hashes.add_results(folder)?.or_else(|| {
        let mut files = hashes.program_files.into_iter();
        let (name, _) =
            files.find(|(name, hash)| hash_program_file(name).as_ref() != Some(hash))?;
        Some(name)
    });
    let Some(name) = changed else { return Ok(()) };
    Err(StoreError::Refused(format!(
        "`{}` cannot be resumed: it was made with another version of `{name}`. Use --overwrite to \
         start again",
        folder.display()
    )))
}

/// Refuses to merge the results of different programs.
pub(super) fn require_same_program(shards: &[PathBuf]) -> Result<(), StoreError> {
    let mut hashes = ProgramHashes::default();
    for folder in shards {
        if let Some(name) = hashes.add_results(folder)? {
            return Err(StoreError::Refused(format!(
                "`{}` has runs with another version of `{name}`: run all shards with one version",
                folder.display()
            )));
        }
    }
    Ok(())
}
