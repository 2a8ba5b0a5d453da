//! The names of external programs and their files.

use std::env;
use std::path::{Path, PathBuf};

/// In a program's argument or variable, this text stands for the folder in which seedbed runs.
pub const PROJECT_PLACEHOLDER: &str = "{{ project }}";
/// Marks a path among the programs of a scenario that needs consent to be mounted, not to run.
pub const MOUNT_PREFIX: &str = "mount:";
/// Begins the note with which a host reports a step of an upgrade.
pub const DEPLOYMENT_NOTE: &str = "deployment: ";
/// Begins the note that says with which disks the services of a run start.
pub const BOOT_NOTE: &str = "boot: ";
/// Follows the description of a packet, and precedes the ids that are encoded or cut off in it.
pub const HIDDEN_VALUES: &str = " | also has: ";
/// The folder beside a core file that has its program and its libraries, under their own paths.
pub const CORE_ROOT: &str = "root";
/// The folder beside it with a link to each library, under the name that programs ask for.
pub const CORE_LIBRARIES: &str = "libraries";
/// The folders in the `PATH` of every program.
pub const SYSTEM_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// Finds a program in the user's `PATH`, or else in the system's folders. The folder of the result
/// has no links, so `/bin` and `/usr/bin` give the same path.
#[must_use]
pub fn find_in_path(name: &str) -> Option<PathBuf> {
    let own = env::var_os("PATH").unwrap_or_default();
    let mut folders = env::split_paths(&own).chain(env::split_paths(SYSTEM_PATH));
    let folder =
        folders.find(|folder| folder.is_absolute() && is_executable(&folder.join(name)))?;
    Some(folder.canonicalize().ok()?.join(name))
}

/// Whether a path names a file with a permission to execute it.
#[must_use]
pub fn is_executable(path: &Path) -> bool {
    let Ok(metadata) = path.metadata() else { return false };
    #[cfg(unix)]
    if std::os::unix::fs::MetadataExt::mode(&metadata) & 0o111 == 0 {
        return false;
    }
    metadata.is_file()
}

/// Programs often read `.env` themselves. Its hash would let anyone test a guess of a password.
#[must_use]
pub fn is_env_file(path: &str) -> bool {
    path.ends_with(".env") || path.contains("/.env.")
}
