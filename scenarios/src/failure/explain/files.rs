//! Says what crashes have done to the files of a host.

use seedbed_sim::disk::{LostChange, LostChangeKind};

use super::graph::{Event, EventGraph};
use super::phrases::join;
use crate::format::FaultKind;
use crate::util::text::seconds;

/// A sentence names this many lost operations.
const LOSSES_MAX: usize = 4;

impl Event {
    /// The changes to files that a power failure has lost.
    pub(super) fn losses(&self) -> Vec<LostChange> {
        // The directory of a volume without a name is named after its path.
        let unescape = |path: &String| path.replace("volume-%2F", "/").replace("%2F", "/");
        let readable = |LostChange { kind, path, from }: &LostChange| LostChange {
            kind: *kind,
            path: unescape(path),
            from: from.as_ref().map(unescape),
        };
        self.lost.iter().flat_map(|lost| &lost.changes).map(readable).collect()
    }

    /// Such as `the power failure lost the write to log`. A lost rename is always named, because
    /// programs rely on renames.
    pub(super) fn describe_losses(&self) -> Option<String> {
        let mut losses = self.losses();
        let is_abridged = losses.len() > LOSSES_MAX;
        if is_abridged {
            losses.sort_by_key(|loss| loss.kind != LostChangeKind::Rename);
            losses.truncate(LOSSES_MAX - 1);
        }
        let mut parts = Vec::from_iter(losses.iter().map(LostChange::to_string));
        parts.extend(is_abridged.then(|| "more".to_owned()));
        (!parts.is_empty()).then(|| format!("the power failure lost: {}", join(&parts)))
    }
}

impl EventGraph {
    /// What a host has lost before this restart, and which files it finds.
    pub(super) fn describe_files_at(&self, restart: usize) -> Vec<String> {
        let outages = self.outages_before(restart).into_iter().map(|event| &self.events[event]);
        let mut lines = Vec::from_iter(outages.filter_map(Event::describe_losses));
        let kept = if lines.is_empty() { "; the crash lost no write" } else { "" };
        let Event { lane, time_ns, .. } = self.events[restart];
        let rot = self.faults.iter().rfind(|fault| {
            let is_in_force = (fault.from_ns..=fault.until_ns).contains(&time_ns);
            fault.kind == FaultKind::BitRot && fault.lanes.contains(&lane) && is_in_force
        });
        lines.extend(
            rot.map(|fault| format!("its disk has had bit rot since {}", seconds(fault.from_ns))),
        );
        match self.events[restart].text.as_str() {
            // The files of a program may be on a volume, which the trace does not list.
            "" if self.has_programs => {}
            "" => lines.push("it finds no file on its disk".to_owned()),
            files => lines.push(format!("it finds the files {files}{kept}")),
        }
        lines
    }
}
