//! The names that a test gives its hosts.

use std::collections::BTreeMap;

use seedbed_sim::NodeId;
use serde::{Deserialize, Serialize};

use super::{RunOutput, TraceKind};

/// The name of each host, by its id such as `n2`. Empty unless a test has named its hosts.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct HostNames(BTreeMap<String, String>);

impl HostNames {
    pub(super) fn insert(&mut self, host: NodeId, name: String) {
        self.0.insert(host.to_string(), name);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The name of a host, or else its id.
    #[must_use]
    pub fn of(&self, host: NodeId) -> String {
        let id = host.to_string();
        self.0.get(&id).cloned().unwrap_or(id)
    }

    /// Replaces the first `count` ids in a text.
    fn replace(&self, text: &mut String, mut count: usize) {
        let is_separator = |letter: char| !letter.is_alphanumeric();
        for piece in std::mem::take(text).split_inclusive(is_separator) {
            let word = piece.trim_end_matches(is_separator);
            match self.0.get(word).filter(|_| count > 0) {
                Some(name) => {
                    count -= 1;
                    text.extend([name, &piece[word.len()..]]);
                }
                None => text.push_str(piece),
            }
        }
    }

    /// Uses the names in seedbed's own texts. The text of a violation begins with its host, and may
    /// then quote the test, whose words must stay as they are.
    pub(super) fn apply(self, mut output: RunOutput) -> RunOutput {
        if self.is_empty() {
            return output;
        }
        if let Some(message) = &mut output.record.message {
            // The hosts of a test have programs, and not handlers.
            *message = message.trim_start_matches("a handler of ").to_owned();
            self.replace(message, 1);
        }
        let lists = [&mut output.faults_active, &mut output.conditions, &mut output.drawn];
        for text in lists.into_iter().flatten() {
            self.replace(text, usize::MAX);
        }
        for line in output.recording.iter_mut().flat_map(|recording| &mut recording.lines) {
            match line.what {
                TraceKind::Violation => self.replace(&mut line.text, 1),
                TraceKind::Fault | TraceKind::Connection | TraceKind::ConnectionCall => {
                    self.replace(&mut line.text, usize::MAX);
                }
                _ => {}
            }
        }
        RunOutput { host_names: self, ..output }
    }
}
