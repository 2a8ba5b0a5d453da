//! The events that an explanation looks for after each kind of fault.

use super::graph::FaultSpan;
use crate::format::FaultKind;

/// The effect of a fault, as far as the rules treat it specially.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Symptom {
    /// It only ends other faults, so it is not listed as a cause.
    None,
    /// A host loses state. The explanation shows the crash and the restart, however early they are.
    Crash,
    /// The fault adds a delay to chosen messages. The explanation shows the last such message, and
    /// its reply.
    LateMessages,
    /// The default for a new kind. The explanation lists the fault if the failure needs it. The
    /// general rules show its effects, such as lost messages, pauses and disk errors.
    General,
}

impl FaultSpan {
    pub(super) fn symptom(&self) -> Symptom {
        use FaultKind as K;
        match self.kind {
            K::Heal => Symptom::None,
            K::Crash | K::NewAddress => Symptom::Crash,
            K::Delay => Symptom::LateMessages,
            K::Partition
            | K::Clog
            | K::SwizzleClog
            | K::Unclog
            | K::Restart
            | K::Pause
            | K::Slow
            | K::Leave
            | K::Join
            | K::RollingRestart
            | K::ClockStep
            | K::ClockDrift
            | K::ClockStrobe
            | K::ClockFreeze
            | K::LostWrites
            | K::TornWrites
            | K::MisdirectedWrites
            | K::BitRot
            | K::ReadErrors
            | K::WriteErrors
            | K::FailedSync
            | K::DiskFull
            | K::DiskSlow
            | K::DiskStuck
            | K::Loss
            | K::Duplicate
            | K::Reorder
            | K::Corrupt
            | K::Misdirect
            | K::Bandwidth
            | K::Message
            | K::Sequence
            | K::Random
            | K::PartialPartition
            | K::PortPartition
            | K::DnsErrors
            | K::DnsSlow
            | K::Reset
            | K::Timer
            | K::Priorities => Symptom::General,
        }
    }
}
