//! The shared file system.
//!
//! It is memory that all hosts of a run reach at once, and it never fails. A network file system
//! would force the student to write each task as a state machine.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// The coordinator boots first, and resets the content for its run.
pub(super) type SharedFiles = Rc<RefCell<JobFiles>>;

#[derive(Debug, Default)]
pub(super) struct JobFiles {
    pub(super) current: Directory,
    /// The inputs for which no call of `map` has ended.
    pub(super) unmapped: BTreeSet<String>,
    pub(super) is_finished: bool,
    /// The sorted lines that each output file must have.
    pub(super) correct_output: Vec<Vec<String>>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Directory(pub(super) BTreeMap<String, SharedFile>);

#[derive(Clone, Debug)]
pub(super) struct SharedFile {
    pub(super) content: Rc<str>,
    /// Whether a write has begun and not ended.
    pub(super) is_partial: bool,
    /// A mistake of the handler that wrote it. It explains a wrong output.
    pub(super) suspicion: Option<Suspicion>,
}

#[derive(Clone, Debug)]
pub(super) enum Suspicion {
    /// The handler read this file while another host was writing it.
    ReadPartial(String),
    /// The handler tried to read this file before it existed.
    ReadMissing(String),
    /// The handler called `reduce` before any worker had finished the map of this input.
    ReducedEarly(String),
}

#[derive(Clone, Debug)]
pub(super) enum FileChange {
    Write { name: String, file: SharedFile },
    Rename { from: String, to: String },
}

impl Directory {
    pub(super) fn apply(&mut self, change: FileChange) {
        match change {
            FileChange::Write { name, file } => {
                self.0.insert(name, file);
            }
            FileChange::Rename { from, to } => {
                if let Some(file) = self.0.remove(&from) {
                    self.0.insert(to, file);
                }
            }
        }
    }
}
