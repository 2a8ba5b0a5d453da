//! Faults in scenario files. Each is an object whose single key names the kind.
//!
//! # Adding a fault kind
//!
//! 1. Write its struct inside `fault!`, in the file of its area, and implement `FaultSettings`. The
//!    fields take the attributes of serde and schemars. The macro adds the derives, and the fields
//!    that all faults have, such as `at`.
//! 2. Add it to `faults!` below. The compiler then reports each place that must know the kind.
//!    ARCHITECTURE.md lists them.
//!
//! The doc comments of structs and fields appear in the schema and in the fault catalogue.

mod chances;
mod clocks;
mod composite;
mod declare;
mod disks;
mod hosts;
mod kind;
mod network;
pub(crate) mod neutral;
mod partitions;
mod sockets;
mod trigger;

use schemars::JsonSchema;
use seedbed_interface::FaultClass;
pub use seedbed_interface::RandomKind;
use serde::de::{self, MapAccess};
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use self::chances::*;
pub use self::clocks::*;
pub use self::composite::*;
use self::declare::FaultSettings;
pub use self::declare::{Area, CommonFields, Manual};
pub use self::disks::*;
pub use self::hosts::*;
pub use self::network::*;
pub use self::partitions::*;
pub use self::sockets::*;
pub use self::trigger::*;
use super::units::Nanos;
use super::validate::Cursor;
use crate::notation::{Notations, deserialize_by_notations, only_key};

/// Declares the kinds of faults.
macro_rules! faults {
    ($($(#[doc = $doc:literal])+ $variant:ident($type:ident) = $name:literal,)+) => {
        /// A fault. One object with one key, which names its kind.
        #[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
        pub enum Fault {
            $($(#[doc = $doc])+ #[serde(rename = $name)] $variant($type),)+
        }

        /// A kind of fault, without its settings. Kinds are ordered by their keys.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
        pub enum FaultKind {
            $($(#[doc = $doc])+ $variant,)+
            /// A bridge, ring or one-way partition that `random` has chosen. It is not a [`Fault`].
            PartialPartition,
            /// A partition of one port that `random` has chosen. It is not a [`Fault`].
            PortPartition,
            /// A crash with a new address that `random` has chosen. It is not a [`Fault`].
            NewAddress,
            /// The delays of `network.priorities`. They are not a [`Fault`].
            Priorities,
            /// An action that fires, holds or releases timers. It is not a [`Fault`].
            Timer,
        }

        impl FaultKind {
            /// All kinds, in the order in which the documentation lists them.
            pub const ALL: &'static [FaultKind] = &[
                $(FaultKind::$variant,)+
                FaultKind::PartialPartition,
                FaultKind::PortPartition,
                FaultKind::NewAddress,
                FaultKind::Priorities,
                FaultKind::Timer,
            ];

            /// The name in scenarios, records and traces.
            #[must_use]
            pub const fn key(self) -> &'static str {
                match self {
                    $(FaultKind::$variant => $name,)+
                    FaultKind::PartialPartition => "partial_partition",
                    FaultKind::PortPartition => "port_partition",
                    FaultKind::NewAddress => "new_address",
                    FaultKind::Priorities => "priorities",
                    FaultKind::Timer => "timer",
                }
            }

            /// The entry in the catalogue. `None` for a kind that is not a [`Fault`].
            #[must_use]
            pub fn manual(self) -> Option<Manual> {
                match self {
                    $(FaultKind::$variant => Some($type::MANUAL),)+
                    FaultKind::PartialPartition | FaultKind::Priorities | FaultKind::Timer => None,
                    FaultKind::PortPartition | FaultKind::NewAddress => None,
                }
            }
        }

        impl Fault {
            /// The keys, in the order in which the documentation lists them.
            pub const NAMES: &'static [&'static str] = &[$($name),+];

            /// The catalogue entry of each kind.
            pub const MANUALS: &'static [(&'static str, Manual)] = &[$(($name, $type::MANUAL)),+];

            /// The kind of this fault.
            #[must_use]
            pub fn kind(&self) -> FaultKind {
                match self { $(Fault::$variant(_) => FaultKind::$variant,)+ }
            }

            /// Reads a fault from an object whose key, `kind`, has already been read.
            pub(crate) fn read_kind<'de, A: MapAccess<'de>>(
                kind: &str,
                mut object: A,
            ) -> Result<Fault, A::Error> {
                match kind {
                    $($name => object.next_value().map(Fault::$variant),)+
                    _ => Err(de::Error::unknown_variant(kind, Fault::NAMES)),
                }
            }

            fn settings(&self) -> &dyn FaultSettings {
                match self { $(Fault::$variant(fault) => fault,)+ }
            }
        }
    };
}

faults! {
    /// Partitions the network: into groups or halves, around a bridge, as a ring, or from clients.
    Partition(Partition) = "partition",
    /// Buffers the messages on links, and delivers them when the clog ends.
    Clog(Clog) = "clog",
    /// Clogs hosts one by one, and unclogs them in another order.
    SwizzleClog(SwizzleClog) = "swizzle_clog",
    /// Releases the messages buffered on clogged links.
    Unclog(Unclog) = "unclog",
    /// Ends active faults, such as partitions, clogs and pauses. Crashed hosts restart.
    Heal(Heal) = "heal",
    /// Crashes hosts: a power failure, or with `"lose": "nothing"` a crash of the process.
    Crash(Crash) = "crash",
    /// Restarts hosts that are down, with their old disk or a blank one.
    Restart(Restart) = "restart",
    /// Pauses a host's process. Its disk and clocks keep running.
    Pause(Pause) = "pause",
    /// Slows the CPUs of hosts.
    Slow(Slow) = "slow",
    /// Shuts hosts down gracefully. A heal does not restart them.
    Leave(Leave) = "leave",
    /// Boots spare hosts, or hosts that have left.
    Join(Join) = "join",
    /// Restarts hosts one at a time, optionally with new `params`.
    RollingRestart(RollingRestart) = "rolling_restart",
    /// Steps the wall clock of hosts once.
    ClockStep(ClockStep) = "clock_step",
    /// Makes the clocks of hosts run faster or slower.
    ClockDrift(ClockDrift) = "clock_drift",
    /// Makes the wall clock of hosts jump back and forth.
    ClockStrobe(ClockStrobe) = "clock_strobe",
    /// Freezes the clocks of hosts.
    ClockFreeze(ClockFreeze) = "clock_freeze",
    /// Loses writes that a sync has acknowledged.
    LostWrites(LostWrites) = "lost_writes",
    /// Persists only some sectors of a write, although the sync succeeds.
    TornWrites(TornWrites) = "torn_writes",
    /// Persists writes at the wrong location, although the sync succeeds.
    MisdirectedWrites(MisdirectedWrites) = "misdirected_writes",
    /// Flips bits on disk.
    BitRot(BitRot) = "bit_rot",
    /// Fails disk reads.
    ReadErrors(ReadErrors) = "read_errors",
    /// Fails disk writes.
    WriteErrors(WriteErrors) = "write_errors",
    /// Fails syncs. The data is marked clean but is not persisted.
    FailedSync(FailedSync) = "failed_sync",
    /// Fills a disk up.
    DiskFull(DiskFull) = "disk_full",
    /// Slows a disk down.
    DiskSlow(DiskSlow) = "disk_slow",
    /// The disk stops responding.
    DiskStuck(DiskStuck) = "disk_stuck",
    /// Loses messages.
    Loss(Loss) = "loss",
    /// Delivers messages twice.
    Duplicate(Duplicate) = "duplicate",
    /// Delays some messages, so that later ones overtake them.
    Reorder(Reorder) = "reorder",
    /// Adds a delay to the network latency.
    Delay(Delay) = "delay",
    /// Flips bits of messages.
    Corrupt(Corrupt) = "corrupt",
    /// Delivers messages to the wrong host.
    Misdirect(Misdirect) = "misdirect",
    /// Limits the bandwidth of links.
    Bandwidth(Throttle) = "bandwidth",
    /// Loses, duplicates or delays one specific message.
    Message(MessageFault) = "message",
    /// Fails the lookups of host names.
    DnsErrors(DnsErrors) = "dns_errors",
    /// Delays the lookups of host names.
    DnsSlow(DnsSlow) = "dns_slow",
    /// Resets TCP connections while both processes keep running.
    Reset(Reset) = "reset",
    /// Runs a list of steps in order. Each step is a fault or a `wait`.
    Sequence(Sequence) = "sequence",
    /// Injects random faults. Each run chooses their number, kinds, times and targets.
    Random(RandomFaults) = "random",
}

impl Notations for Fault {
    const EXPECTED: &str = "a fault, an object with one key";

    fn from_object<'de, A: MapAccess<'de>>(mut object: A) -> Result<Self, A::Error> {
        let kind = only_key(&mut object, "a fault")?;
        Fault::read_kind(&kind, object)
    }
}

deserialize_by_notations!(Fault);

impl Fault {
    /// The JSON key of this fault.
    #[must_use]
    pub fn key(&self) -> &'static str {
        self.kind().key()
    }

    /// The class of fault that a protocol must tolerate. Ignores nested faults.
    pub(crate) fn fault_class(&self) -> Option<FaultClass> {
        self.settings().fault_class()
    }

    /// The common fields. `None` for `random`, which chooses its own times.
    #[must_use]
    pub fn common(&self) -> Option<CommonFields<'_>> {
        match self {
            Fault::Random(_) => None,
            other => Some(other.settings().common()),
        }
    }

    /// The value of `for`, if set. `None` for `random`, which chooses its own durations.
    #[must_use]
    pub fn duration(&self) -> Option<Nanos> {
        self.settings().duration()
    }

    /// The fault's own name, if the file gives one.
    #[must_use]
    pub fn name(&self) -> Option<&str> {
        self.settings().common().name
    }

    /// The reason why the fault may have no effect, if the file gives one.
    #[must_use]
    pub fn optional(&self) -> Option<&str> {
        self.settings().common().optional
    }

    /// The faults in a sequence, with their step indexes. Empty for other kinds.
    pub fn inner(&self) -> impl Iterator<Item = (usize, &Fault)> {
        let steps = match self {
            Fault::Sequence(sequence) => &sequence.steps[..],
            _ => &[],
        };
        steps.iter().enumerate().filter_map(|(index, step)| match step {
            SequenceStep::Wait(_) => None,
            SequenceStep::Fault(fault) => Some((index, &**fault)),
        })
    }

    /// The `params` overrides that this fault applies to hosts.
    #[must_use]
    pub fn params(&self) -> Option<&Value> {
        self.settings().params()
    }

    /// Validates the fields specific to its kind.
    pub(crate) fn check_kind(&self, inside: &Cursor<'_>) {
        self.settings().check(inside);
    }
}
