//! Tells a user which files a host finds when it restarts, and which ones it then discards.

use std::fmt;

use super::DiskView;

/// A text names this many files.
const FILES_MAX: usize = 8;

/// The paths of a disk's files, with their lengths in bytes.
#[derive(Default)]
pub(crate) struct Listing(Vec<(String, u64)>);

impl Listing {
    #[cold]
    pub(crate) fn of(disk: &DiskView<'_>) -> Listing {
        let with_length = |path: &str| (path.to_owned(), disk.len(path).unwrap_or(0));
        Listing(disk.list("").map(with_length).collect())
    }

    /// Names the files that `disk` lacks or has shortened, as in `removes log.2`.
    #[cold]
    pub(crate) fn describe_discarded(&self, disk: &DiskView<'_>) -> Option<String> {
        let mut phrases = Vec::new();
        for (path, before) in &self.0 {
            match disk.len(path) {
                // A listing cannot tell whether the file was removed or renamed to that one.
                None if disk.list("").any(|other| disk.len(other) == Some(*before)) => {}
                None => phrases.push(format!("removes {path}")),
                Some(after) if after < *before => {
                    phrases.push(format!("cuts {path} from {before} to {after} bytes"));
                }
                Some(_) => {}
            }
        }
        (!phrases.is_empty()).then(|| join_first(phrases))
    }
}

/// Such as `log (512 B), state (16 B)`. Empty if there is no file.
impl fmt::Display for Listing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let files = self.0.iter().map(|(path, length)| format!("{path} ({length} B)"));
        f.write_str(&join_first(files.collect()))
    }
}

fn join_first(mut phrases: Vec<String>) -> String {
    if phrases.len() > FILES_MAX {
        let others = phrases.drain(FILES_MAX - 1..).len();
        phrases.push(format!("{others} more"));
    }
    phrases.join(", ")
}
