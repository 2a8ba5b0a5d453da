//! The properties of each kind of fault.
//!
//! `ended_by` and `as_random` have no wildcard, so that the compiler asks about each new kind.

use std::cmp::Ordering;
use std::fmt;

use seedbed_interface::FaultClass;

use super::{FaultKind, RandomKind};

impl FaultKind {
    /// The kind with this name.
    #[must_use]
    pub fn from_key(key: &str) -> Option<FaultKind> {
        FaultKind::ALL.iter().copied().find(|kind| kind.key() == key)
    }

    /// The repairs that may end a fault of this kind. The shrinker removes a repair only together
    /// with the faults that it may end.
    ///
    /// This describes the injector, and a test compares the two. `unclog` ends every clog of the
    /// kernel, and `restart` every hold that keeps a host down.
    #[must_use]
    pub fn ended_by(self) -> &'static [FaultKind] {
        use FaultKind as K;
        match self {
            K::Crash | K::NewAddress | K::RollingRestart => &[K::Heal, K::Restart],
            K::Leave => &[K::Join, K::Restart],
            K::Clog | K::SwizzleClog => &[K::Heal, K::Unclog],
            K::Random => &[K::Heal, K::Restart, K::Unclog],
            K::Reset => &[],
            // The steps of a sequence have kinds of their own.
            K::Heal | K::Restart | K::Unclog | K::Join | K::Sequence | K::Timer => &[],
            K::Partition
            | K::Pause
            | K::Slow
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
            | K::Delay
            | K::Corrupt
            | K::Misdirect
            | K::Bandwidth
            | K::Message
            | K::PartialPartition
            | K::PortPartition
            | K::DnsErrors
            | K::DnsSlow
            | K::Priorities => &[K::Heal],
        }
    }

    /// The name under which `random` and generated scenarios choose this kind. Return `None` only
    /// if they cannot choose its settings. Otherwise add a variant to [`RandomKind`].
    #[must_use]
    pub fn as_random(self) -> Option<RandomKind> {
        use FaultKind as K;
        match self {
            K::Crash => Some(RandomKind::Crash),
            K::Pause => Some(RandomKind::Pause),
            K::Slow => Some(RandomKind::Slow),
            K::ClockStep => Some(RandomKind::ClockStep),
            K::ClockDrift => Some(RandomKind::ClockDrift),
            K::ClockStrobe => Some(RandomKind::ClockStrobe),
            K::ClockFreeze => Some(RandomKind::ClockFreeze),
            K::Partition => Some(RandomKind::Partition),
            K::PartialPartition => Some(RandomKind::PartialPartition),
            K::Clog => Some(RandomKind::Clog),
            K::LostWrites => Some(RandomKind::LostWrites),
            K::TornWrites => Some(RandomKind::TornWrites),
            K::MisdirectedWrites => Some(RandomKind::MisdirectedWrites),
            K::BitRot => Some(RandomKind::BitRot),
            K::ReadErrors => Some(RandomKind::ReadErrors),
            K::WriteErrors => Some(RandomKind::WriteErrors),
            K::FailedSync => Some(RandomKind::FailedSync),
            K::DiskFull => Some(RandomKind::DiskFull),
            K::DiskSlow => Some(RandomKind::DiskSlow),
            K::DiskStuck => Some(RandomKind::DiskStuck),
            K::SwizzleClog => Some(RandomKind::SwizzleClog),
            K::Loss => Some(RandomKind::Loss),
            K::Duplicate => Some(RandomKind::Duplicate),
            K::Reorder => Some(RandomKind::Reorder),
            K::Delay => Some(RandomKind::Delay),
            K::Corrupt => Some(RandomKind::Corrupt),
            K::Misdirect => Some(RandomKind::Misdirect),
            K::Bandwidth => Some(RandomKind::Bandwidth),
            K::DnsErrors => Some(RandomKind::DnsErrors),
            K::DnsSlow => Some(RandomKind::DnsSlow),
            K::Reset => Some(RandomKind::Reset),
            K::NewAddress => Some(RandomKind::NewAddress),
            K::PortPartition => Some(RandomKind::PortPartition),
            K::Unclog
            | K::Heal
            | K::Restart
            | K::Leave
            | K::Join
            | K::RollingRestart
            | K::Message
            | K::Sequence
            | K::Random
            | K::Timer
            | K::Priorities => None,
        }
    }

    /// The kind under which a scenario states this one outside of `random`.
    #[must_use]
    pub fn as_explicit(self) -> FaultKind {
        match self {
            FaultKind::PartialPartition | FaultKind::PortPartition => FaultKind::Partition,
            FaultKind::NewAddress => FaultKind::Crash,
            other => other,
        }
    }

    /// Whether it applies only to programs with sockets.
    #[must_use]
    pub fn needs_sockets(self) -> bool {
        self.as_random().is_some_and(|kind| RandomKind::FOR_SOCKETS.contains(&kind))
    }

    /// Whether it ends other faults. Swarm testing never switches off such a kind.
    #[must_use]
    pub fn is_repair(self) -> bool {
        FaultKind::ALL.iter().any(|other| other.ended_by().contains(&self))
    }

    /// Whether it only injects other faults.
    #[must_use]
    pub fn is_composite(self) -> bool {
        matches!(self, FaultKind::Sequence | FaultKind::Random)
    }

    /// Whether all messages between running hosts still arrive in time. A protocol that needs
    /// synchrony tolerates only these kinds.
    #[must_use]
    pub fn keeps_synchrony(self) -> bool {
        use FaultKind as K;
        matches!(self, K::Crash | K::Restart | K::RollingRestart | K::Heal | K::Duplicate)
    }

    /// The class of fault that a protocol must tolerate, with the default settings of this kind.
    #[must_use]
    pub fn fault_class(self) -> Option<FaultClass> {
        self.as_explicit().manual()?.fault_class
    }
}

impl From<RandomKind> for FaultKind {
    fn from(random: RandomKind) -> FaultKind {
        let found = FaultKind::ALL.iter().find(|kind| kind.as_random() == Some(random));
        *found.expect("`FaultKind::as_random` returns every `RandomKind`")
    }
}

impl fmt::Display for FaultKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.key())
    }
}

/// Swarm testing draws one number for each kind in this order. So the order of the declarations
/// does not affect any run.
impl Ord for FaultKind {
    fn cmp(&self, other: &FaultKind) -> Ordering {
        self.key().cmp(other.key())
    }
}

impl PartialOrd for FaultKind {
    fn partial_cmp(&self, other: &FaultKind) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
