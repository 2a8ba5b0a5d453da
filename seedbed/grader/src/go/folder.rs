//! Finds the parts of a folder of MIT's course.
//!
//! | years | Raft | store | peculiarity |
//! |---|---|---|---|
//! | 2020 | `raft` | `kvraft` | no `go.mod`, and no `Snapshot` |
//! | 2021 to 2024 | `raft` | `kvraft` | `CondInstallSnapshot` until 2022 |
//! | 2025 | `raft1` | `kvraft1` | the packages `raftapi` and `tester1` |
//! | 2026 | `raft1` | `kvraft1` | the tests start each server from `main` as a process |

use std::fs;
use std::path::{Path, PathBuf};

use seedbed_commands::CommandError;

use crate::lab::LabName;

/// The name that a folder without `go.mod` gets as a module.
pub(super) const IMPLIED_MODULE: &str = "course";

pub(crate) struct CourseFolder {
    /// The folder with `labrpc`, which is usually `src`.
    pub(super) root: PathBuf,
    /// The import path of `root`. `None` if it has no module.
    pub(super) module: Option<String>,
    /// The current folder, from `root`. It is empty outside the packages.
    current: PathBuf,
}

impl CourseFolder {
    /// Looks in `current`, its parents, and `src`.
    pub(crate) fn around(current: &Path) -> Option<CourseFolder> {
        let source = current.join("src");
        let root = source.ancestors().find(|folder| folder.join("labrpc").is_dir())?;
        Some(CourseFolder {
            root: root.to_owned(),
            module: root.ancestors().find_map(|folder| import_path(folder, root)),
            current: current.strip_prefix(root).map(Path::to_owned).unwrap_or_default(),
        })
    }

    /// The lab and its package: that of `--lab`, or else that of the current folder, or else Raft.
    pub(super) fn choose(
        &self,
        chosen: Option<LabName>,
    ) -> Result<(LabName, String), CommandError> {
        let current = self.current.to_string_lossy();
        let of_current = match current.split('/').next().unwrap_or_default().trim_end_matches('1') {
            "raft" | "" => Some(LabName::Raft),
            "kvraft" | "kvsrv" => Some(LabName::Kv),
            "mr" | "mrapps" | "main" => Some(LabName::Mapreduce),
            _ => None,
        };
        let problem = match chosen.or(of_current) {
            Some(LabName::Kv) if of_current == Some(LabName::Kv) => {
                return Ok((LabName::Kv, current.into()));
            }
            Some(LabName::Kv) => return Ok((LabName::Kv, self.package("kvraft")?)),
            Some(LabName::Raft) => return Ok((LabName::Raft, self.package("raft")?)),
            Some(LabName::Mapreduce) => {
                "seedbed does not run the course's MapReduce lab: its tests build and load Go \
                 plugins, and `grade` builds only static programs\n  \
                 help: `seedbed new --lab mapreduce` writes our own lab, in Rust"
                    .to_owned()
            }
            None => format!(
                "seedbed has no tests for `{current}`\n  help: add `--lab raft` or `--lab kv`"
            ),
        };
        Err(CommandError::usage(problem))
    }

    /// A folder that has moved on to a later year may have both packages.
    fn package(&self, name: &str) -> Result<String, CommandError> {
        let mut names = vec![format!("{name}1"), name.to_owned()];
        names.retain(|name| !sources_in(&self.root.join(name)).is_empty());
        names.into_iter().min_by_key(|name| !self.current.starts_with(name)).ok_or_else(|| {
            unknown_layout(&format!(
                "{} has no Go files in `{name}` or `{name}1`",
                self.root.display()
            ))
        })
    }

    fn raft_has(&self, part: &str) -> bool {
        sources_in(&self.root.join("raft")).iter().any(|(_, text)| text.contains(part))
    }

    /// Whether the course's service ignores a command that a snapshot has overtaken. Only that of
    /// 2021 does, and its tester is the last without the method `ingestSnap`.
    pub(super) fn ignores_overtaken_commands(&self) -> bool {
        self.raft_has(") CondInstallSnapshot(") && !self.raft_has(") ingestSnap(")
    }

    /// The year or years whose skeleton the folder resembles.
    pub(super) fn years(&self) -> &'static str {
        if self.root.join("main/raft1d.go").exists() {
            "2026"
        } else if self.root.join("raft1").exists() {
            "2025"
        } else if self.ignores_overtaken_commands() {
            "2021"
        } else if self.raft_has(") CondInstallSnapshot(") {
            "2022"
        } else if self.raft_has(") Snapshot(") {
            "2023 or 2024"
        } else {
            "2020"
        }
    }
}

pub(crate) fn unknown_layout(problem: &str) -> CommandError {
    CommandError::usage(format!(
        "unknown layout of the course: {problem}\n  help: seedbed knows the folders of MIT 6.824 \
         and 6.5840 from 2020 to 2026, with `labrpc` beside `raft` or `raft1`"
    ))
}

/// The import path of `inner`, if `folder` has a `go.mod`.
fn import_path(folder: &Path, inner: &Path) -> Option<String> {
    let text = fs::read_to_string(folder.join("go.mod")).ok()?;
    let module =
        text.lines().find_map(|line| line.strip_prefix("module"))?.split_whitespace().next()?;
    let path = Path::new(module.trim_matches('"')).join(inner.strip_prefix(folder).ok()?);
    Some(path.to_string_lossy().trim_end_matches('/').to_owned())
}

/// The paths in a folder, sorted.
pub(super) fn entries_of(folder: &Path) -> Vec<PathBuf> {
    let mut paths = Vec::from_iter(
        fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path()),
    );
    paths.sort();
    paths
}

/// The path and the text of each Go file of a package.
pub(super) fn sources_in(package: &Path) -> Vec<(PathBuf, String)> {
    let files = entries_of(package)
        .into_iter()
        .filter(|path| path.extension().is_some_and(|end| end == "go"));
    files.filter_map(|path| Some((path.clone(), fs::read_to_string(path).ok()?))).collect()
}
