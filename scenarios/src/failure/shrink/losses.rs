//! Replaces random message loss by explicit faults that each drop one message.
//!
//! The random choices for a message depend only on its sender and its sequence number. So the
//! replacement does not affect other messages, and the run stays the same.

use seedbed_sim::control::MessageFate;
use seedbed_sim::{NodeId, VecMap};

use super::Case;
use super::noise::{LOSS, without_settings};
use super::trials::Trials;
use crate::format::{FaultKind, FaultSpec, MessageAction, MessageFault, Scenario, Targets};
use crate::run::{TraceKind, TraceLine};

/// Runs that lose more messages than this are not converted.
const LOST_MAX: usize = 2000;

/// Converts random loss into explicit faults. Returns `None` unless the result still fails.
pub(super) fn named(case: &Case, trials: &Trials<'_>) -> Option<Case> {
    let is_loss = |fault: &FaultSpec| fault.kind() == FaultKind::Loss;
    let loses = case.parsed.network.loss.is_some() || case.parsed.faults.iter().any(is_loss);
    if !loses || case.has_lasting_faults() || !case.control.meets_expectations {
        return None;
    }
    let output = trials.traced(case)?;
    let lost = lost(&output.recording.as_ref()?.lines);
    if lost.is_empty() || lost.len() > LOST_MAX {
        return None;
    }
    let explicit = case.edited(&|scenario| {
        scenario.faults.retain(|fault| !is_loss(fault));
        scenario.faults.extend_from_slice(&lost);
    });
    let scenario = without_settings(&explicit, LOSS);
    trials.first(case, &[scenario], &[case.seed])
}

/// The number of `message` faults.
pub(super) fn count(scenario: &Scenario) -> usize {
    scenario.faults.iter().filter(|fault| fault.kind() == FaultKind::Message).count()
}

/// A fault for each message that was lost.
fn lost(lines: &[TraceLine]) -> Vec<FaultSpec> {
    let mut sent: VecMap<(NodeId, NodeId, &str), u64> = VecMap::new();
    let mut faults = Vec::new();
    for line in lines.iter().filter(|line| line.what == TraceKind::Sent) {
        let ends = (line.host, line.peer, line.kind.as_deref());
        let (Some(from), Some(to), Some(kind)) = ends else { continue };
        let nth = sent.entry((from, to, kind)).or_default();
        *nth += 1;
        if line.fate == Some(MessageFate::Lost) {
            faults.push(FaultSpec::Message(MessageFault {
                from: Targets::of_hosts(&[from]),
                to: Targets::of_hosts(&[to]),
                kind: kind.to_owned(),
                nth: *nth,
                action: MessageAction::Lose,
                ..MessageFault::default()
            }));
        }
    }
    faults
}
