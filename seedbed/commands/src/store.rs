//! A folder in which each test gets a new folder for its results.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use seedbed_scenarios::OutputFolder;

use crate::CommandError;

/// Locks `STORE/NAME/N` with the next free number, and points the link `STORE/latest` there.
pub fn new_folder(store: &OutputFolder, name: &str) -> Result<OutputFolder, CommandError> {
    let parent = store.folder(name);
    parent.create()?;
    let mut number = 1;
    loop {
        let folder = parent.folder(number.to_string());
        match fs::create_dir(&*folder) {
            Ok(()) => {
                point_latest_to(store, &Path::new(name).join(number.to_string()));
                return Ok(folder.lock()?);
            }
            Err(error) if error.kind() == ErrorKind::AlreadyExists => number += 1,
            Err(error) => return Err(CommandError::disk(&folder)(error)),
        }
    }
}

/// The link is only a convenience, so errors are ignored.
fn point_latest_to(store: &Path, target: &Path) {
    let link = store.join("latest");
    if link.is_symlink() {
        let _ = fs::remove_file(&link);
    }
    #[cfg(unix)]
    let _ = std::os::unix::fs::symlink(target, link);
    #[cfg(not(unix))]
    let _ = target;
}
