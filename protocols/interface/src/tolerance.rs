//! The faults that a protocol claims to tolerate.

/// The faults that a protocol tolerates. Scenarios within the contract do not exceed them. The
/// default tolerates none.
///
/// ```
/// # use seedbed_interface::*;
/// // A majority must stay up, and clocks do not affect safety.
/// fn tolerance(_params: &(), hosts: usize) -> Tolerance {
///     Tolerance { crashes: (hosts - 1) / 2, clocks: true, ..Tolerance::default() }
/// }
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tolerance {
    /// How many hosts may be down at once. More crashes affect only liveness, provided that the
    /// hosts keep their disks.
    pub crashes: usize,
    /// Whether a host may come back with a blank disk.
    pub amnesia: bool,
    /// How many hosts may silently lose data through lost, torn or misdirected writes.
    pub lost_copies: usize,
    /// How many hosts may have detectable corruption (bit rot) at once.
    pub damaged_copies: usize,
    /// Whether clocks may jump, freeze, or drift by more than 500 ppm.
    pub clocks: bool,
    /// Whether the protocol detects corrupted messages itself.
    pub corruption: bool,
    /// Whether the protocol detects misdirected messages itself.
    pub misdirection: bool,
    /// Whether the protocol takes silence for a crash, so that it needs every message to arrive in
    /// time. It then tolerates crashes and duplicates, but no other fault.
    pub needs_synchrony: bool,
    /// Whether the protocol has no recovery, so that it tolerates no restart at all.
    pub lacks_recovery: bool,
}

impl Tolerance {
    /// The tolerance of a protocol that replicates its state in memory: one host must survive.
    #[must_use]
    pub fn of_memory(hosts: usize) -> Tolerance {
        Tolerance { crashes: hosts.saturating_sub(1), amnesia: true, ..Tolerance::default() }
    }

    /// Whether any fault of this class is tolerated. The number of crashes is checked separately.
    #[must_use]
    pub fn tolerates(&self, fault_class: FaultClass) -> bool {
        match fault_class {
            FaultClass::Crashes => !self.lacks_recovery,
            FaultClass::Amnesia => self.amnesia,
            FaultClass::Corruption => self.corruption,
            FaultClass::Misdirection => self.misdirection,
            FaultClass::Disks => self.lost_copies > 0,
            FaultClass::Rot => self.damaged_copies > 0,
            FaultClass::Clocks => self.clocks,
        }
    }
}

/// A class of faults that can exceed a protocol's tolerance.
///
/// ```
/// # use seedbed_interface::FaultClass;
/// /// The body of a protocol's `holds_beyond_tolerance`: wrong clocks break only its leases.
/// fn holds_beyond_tolerance(fault_class: FaultClass, property: &str) -> bool {
///     fault_class == FaultClass::Clocks && property != "one-lease-holder"
/// }
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FaultClass {
    /// Too many hosts are down at once. They keep their disks and restart no later than the heal.
    Crashes,
    /// Hosts come back with blank disks.
    Amnesia,
    /// Disks lose, tear or misdirect acknowledged writes.
    Disks,
    /// Bits on disks flip.
    Rot,
    /// Clocks jump, freeze or drift excessively.
    Clocks,
    /// Messages are corrupted in transit.
    Corruption,
    /// Messages reach the wrong host.
    Misdirection,
}
