//! The effect of each call on the times of files; see inode(7).

use seedbed_sim::disk::{FileTime, FileTimes};
use serde::{Deserialize, Serialize};

use super::path_calls::Action;
use super::requests::PathRequest;
use crate::machine::{SECOND_NS, WALL_CLOCK_AT_START_S};

const DAY_S: i64 = 86_400;
const START: FileTime = FileTime { seconds: WALL_CLOCK_AT_START_S as i64, nanos: 0 };

/// The times of a file that the program has not created: the start of the run.
pub const INSTALLED: FileTimes = FileTimes::at(START);

/// Converts a reading of the wall clock.
pub fn file_time(wall_ns: u64) -> FileTime {
    FileTime { seconds: (wall_ns / SECOND_NS) as i64, nanos: (wall_ns % SECOND_NS) as u32 }
}

/// One of the two arguments of `utimensat`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NewTime {
    /// `UTIME_NOW`.
    Now,
    /// `UTIME_OMIT`.
    Unchanged,
    /// Any other value.
    At(FileTime),
}

/// The reason why the times of an inode change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeChange {
    /// The inode is new.
    Creation,
    /// A read. The rule is that of the default mount option, `relatime`.
    Read,
    /// A change of a file's data, or of a folder's names.
    Content,
    /// A change of the mode, the owner or the links.
    Status,
    /// The program sets the times of access and modification.
    Explicit([NewTime; 2]),
}

impl TimeChange {
    /// Returns the new times.
    pub fn apply(self, old: FileTimes, now: FileTime) -> FileTimes {
        let choose = |new, old| match new {
            NewTime::Now => now,
            NewTime::Unchanged => old,
            NewTime::At(time) => time,
        };
        match self {
            TimeChange::Creation => FileTimes::at(now),
            TimeChange::Read => {
                let is_stale = old.accessed <= old.modified.max(old.changed)
                    || old.accessed.seconds <= now.seconds - DAY_S;
                if is_stale { FileTimes { accessed: now, ..old } } else { old }
            }
            TimeChange::Content => FileTimes { modified: now, changed: now, ..old },
            TimeChange::Status => FileTimes { changed: now, ..old },
            TimeChange::Explicit([NewTime::Unchanged, NewTime::Unchanged]) => old,
            TimeChange::Explicit([accessed, modified]) => FileTimes {
                accessed: choose(accessed, old.accessed),
                modified: choose(modified, old.modified),
                changed: now,
                ..old
            },
        }
    }
}

impl PathRequest {
    /// The existing inodes that the call changes if it succeeds.
    pub fn time_changes(&self) -> Vec<(u64, TimeChange)> {
        use TimeChange::{Content, Explicit, Status};
        let (folder, file) = (Some(self.place.folder), self.place.inode);
        let source_folder = self.source.as_ref().map(|source| source.folder);
        let source = self.source.as_ref().and_then(|source| source.inode);
        let changes: &[(Option<u64>, TimeChange)] = match self.action {
            _ if self.action.opens_unnamed_file() => &[],
            _ if self.creates() => &[(folder, Content)],
            Action::Open { flags, .. } if flags & libc::O_TRUNC != 0 => &[(file, Content)],
            Action::Open { .. } | Action::Create { .. } => &[],
            Action::Link => &[(folder, Content), (source, Status)],
            Action::RemoveFile | Action::RemoveFolder => &[(folder, Content), (file, Status)],
            Action::Rename { .. } if source == file => &[],
            Action::Rename { .. } => {
                &[(source_folder, Content), (folder, Content), (source, Status), (file, Status)]
            }
            Action::SetMode(_) | Action::SetOwner { .. } => &[(file, Status)],
            Action::SetTimes(times) => &[(file, Explicit(times))],
            Action::SetLength(_) => &[(file, Content)],
        };
        changes.iter().filter_map(|(inode, change)| Some(((*inode)?, *change))).collect()
    }
}
