//! Says what crashes have done to the files of a host.

use super::graph::{Event, EventGraph, Trigger};
use super::phrases::join;
use crate::format::FaultKind;
use crate::util::text::seconds;

/// A sentence names this many lost operations.
const LOSSES_MAX: usize = 4;

impl Event {
    /// The disk operations that a power failure has lost, such as `write to a.tmp`.
    pub(super) fn losses(&self) -> Vec<String> {
        let is_power_failure = matches!(self.trigger, Trigger::PowerFailure | Trigger::Reboot);
        let losses = self.detail().filter(|_| is_power_failure).into_iter();
        // A remark may follow the list.
        let losses = losses.filter_map(|text| text.split("; ").next());
        let losses = losses.flat_map(|text| text.split(", ")).filter(|loss| *loss != "…");
        // The directory of a volume without a name is named after its path.
        losses.map(|loss| loss.replace("volume-%2F", "/").replace("%2F", "/")).collect()
    }

    /// The part of a crash's or a boot's text that names files.
    fn detail(&self) -> Option<&str> {
        Some(self.text.split_once(": ")?.1)
    }

    /// Such as `the power failure lost the write to log`. A lost rename is always named, because
    /// programs rely on renames.
    pub(crate) fn describe_losses(&self) -> Option<String> {
        let mut losses = self.losses();
        if losses.len() > LOSSES_MAX {
            losses.sort_by_key(|loss| !loss.starts_with("rename"));
            losses.truncate(LOSSES_MAX - 1);
            losses.push("more".to_owned());
        }
        (!losses.is_empty()).then(|| format!("the power failure lost: {}", join(&losses)))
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
        match self.events[restart].detail() {
            Some(files) => lines.push(format!("it finds the files {files}{kept}")),
            // The files of a program may be on a volume, which the trace does not list.
            None if self.has_programs => {}
            None => lines.push("it finds no file on its disk".to_owned()),
        }
        lines
    }
}
