//! The files of this folder, embedded in the program.
//!
//! The library is a package of its own, so that an edited scenario recompiles almost nothing.

use std::path::Path;

use include_dir::{Dir, include_dir};

static LIBRARY: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR");

/// Each file with its content. Paths are relative to the library, such as `raft/quickstart.json`.
#[must_use]
pub fn files() -> Vec<(&'static Path, &'static [u8])> {
    let mut files = Vec::new();
    // The files at the top level belong to this package, not to the library.
    let mut folders: Vec<&Dir<'_>> = LIBRARY.dirs().collect();
    while let Some(folder) = folders.pop() {
        files.extend(folder.files().map(|file| (file.path(), file.contents())));
        folders.extend(folder.dirs());
    }
    files
}
