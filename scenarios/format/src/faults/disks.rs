//! Disk faults: lost writes, corruption, I/O errors, and full or slow disks.
//!
//! Some of these faults damage stored data. With `"contract": "within"`, they damage at most as
//! many hosts as the protocol tolerates.

use seedbed_interface::FaultClass;

use super::RandomKind;
use super::check::FieldCursor;
use super::declare::{Area, FaultSettings, fault};
use super::neutral::NeutralValue;
use crate::notation::{is_one, one};
#[cfg(test)]
use crate::schema::derive::*;
use crate::selector::Targets;
use crate::units::{Nanos, Probability, Size};

const AREA: Area = Area::Disks;

/// Declares a fault that affects random disk operations, and adds the shared fields.
macro_rules! disk_operation_fault {
    (
        $(#[$about:meta])+
        pub struct $name:ident { $($own_fields:tt)* }
        $($manual:tt)+
    ) => {
        fault! {
            $(#[$about])+
            pub struct $name {
                /// The hosts whose disks are affected.
                pub select: Targets,
                /// The probability per operation.
                #[schemars(with = "ProbabilitySchema")]
                pub chance: Probability,
                /// The maximum number of affected operations per disk.
                #[schemars(extend("range" = Ranges { valid: "1..1000000000", usual: "1..1000" }))]
                pub times: Option<u32>,
                /// Affects only files whose names have this prefix. Defaults to all files.
                pub files: Option<String>,
                $($own_fields)*
            }
            lasts: "The duration. By default the fault lasts until a heal.",
            $($manual)+
        }

        impl FaultSettings for $name {
            fn check(&self, at: &FieldCursor<'_>) {
                check_files(self.files.as_ref(), at);
            }
        }
    };
}

disk_operation_fault! {
    /// Loses writes that a sync has acknowledged. The host still reads them from its cache until
    /// its power fails.
    pub struct LostWrites {}
    models: "A device that acknowledges a flush but loses the data, because of a firmware bug or \
         a cache without power-loss protection (Zheng et al., FAST 2013).",
    example: r#"{ "lost_writes": { "at": "2s", "select": "n1", "chance": "50%", "files": "log",
        "for": "2s" } }"#,
    needs: r#""contract": "beyond", "checks": []"#,
    evidence: "`faults.lost_writes` counts disks that lost a write. After a power failure, \
         acknowledged data is missing on the host.",
    fault_class: Some(FaultClass::Disks),
    traits: { shrinkable_lists: &["select"], random: Some(RandomKind::LostWrites), weight: 2 },
    neutral: |fault| NeutralValue::chance(fault.chance),
}

disk_operation_fault! {
    /// Persists only some sectors of a write, although the sync succeeds. A write within one
    /// 512-byte sector is never torn.
    pub struct TornWrites {}
    models: "A device that acknowledges a multi-sector write after persisting only part of it.",
    example: r#"{ "torn_writes": { "at": "1s", "select": "n1", "chance": "100%", "for": "3500ms" }
        }"#,
    needs: r#""contract": "beyond", "checks": []"#,
    evidence: "`faults.torn_writes` counts disks that tore a write of two sectors or more.",
    fault_class: Some(FaultClass::Disks),
    traits: { shrinkable_lists: &["select"], random: Some(RandomKind::TornWrites), weight: 2 },
    neutral: |fault| NeutralValue::chance(fault.chance),
}

disk_operation_fault! {
    /// Persists a write at the wrong location on the same disk, although the sync succeeds. The
    /// intended location keeps its old data.
    pub struct MisdirectedWrites {}
    models: "A write that firmware or a driver sends to another block (Bairavasundaram et al., \
             FAST 2008; TigerBeetle's simulator found two bugs with it).",
    example: r#"{ "misdirected_writes": { "at": "2s", "select": "n1", "chance": "50%", "times": 1,
        "for": "2s" } }"#,
    needs: r#""contract": "beyond", "checks": []"#,
    evidence: "`faults.misdirected_writes` counts disks on which a write landed elsewhere.",
    fault_class: Some(FaultClass::Disks),
    traits: {
        shrinkable_lists: &["select"],
        random: Some(RandomKind::MisdirectedWrites),
        weight: 2,
    },
    neutral: |fault| NeutralValue::chance(fault.chance),
}

disk_operation_fault! {
    /// Fails writes, truncations and changes of names. Half of the failed writes are partly
    /// applied.
    pub struct WriteErrors {}
    models: "A bad cable or a failing disk: write sometimes returns EIO, possibly after a \
         partial write.",
    example: r#"{ "write_errors": { "at": "2s", "select": "n1", "chance": "20%", "for": "2s" } }"#,
    evidence: "`faults.write_errors` counts disks on which a write failed. A Raft host then \
         crashes and restarts.",
    fault_class: None,
    traits: {
        shrinkable_lists: &["select"],
        random: Some(RandomKind::WriteErrors),
        weight: 2,
        may_crash_host: true,
    },
    neutral: |fault| NeutralValue::chance(fault.chance),
}

disk_operation_fault! {
    /// Fails syncs. The data is marked clean but is not persisted. The host can still read it until
    /// its power fails, even after a process crash.
    pub struct FailedSync {}
    models: "EIO from fsync, after which the kernel marks the pages clean: ext4, XFS and Btrfs all \
             do (Rebello et al., ATC 2020; PostgreSQL's fsyncgate).",
    example: r#"{ "failed_sync": { "at": "2s", "select": "n1", "chance": "50%", "for": "2s" } }"#,
    evidence: "`faults.failed_sync` counts disks on which a sync failed. Messages that wait for \
         the sync are never sent, and by default the host reboots.",
    fault_class: None,
    traits: {
        shrinkable_lists: &["select"],
        random: Some(RandomKind::FailedSync),
        weight: 2,
        may_crash_host: true,
    },
    neutral: |fault| NeutralValue::chance(fault.chance),
}

disk_operation_fault! {
    /// Fails reads.
    pub struct ReadErrors {
        /// Whether a failed sector stays unreadable until it is rewritten. Otherwise the next read
        /// may succeed.
        #[serde(default)]
        pub sticky: bool,
    }
    models: "Latent sector errors, found when a sector is read (Bairavasundaram et al., SIGMETRICS \
             2007: 3 % of disks in 32 months).",
    example: r#"{ "read_errors": { "at": "2s", "select": "n1", "chance": "50%", "sticky": true,
        "for": "3s" } }, { "crash": { "at": "2.5s", "select": "n1", "for": "200ms" } }"#,
    evidence: "`faults.read_errors` counts disks on which a read failed. Raft reads only at \
         boot, so combine this fault with a crash.",
    fault_class: None,
    traits: {
        shrinkable_lists: &["select"],
        random: Some(RandomKind::ReadErrors),
        weight: 1,
        may_crash_host: true,
    },
    neutral: |fault| NeutralValue::chance(fault.chance),
}

fault! {
    /// Flips bits on disk. They stay flipped until they are overwritten. A heal does not repair
    /// them.
    pub struct BitRot {
        /// The hosts whose disks are affected.
        pub select: Targets,
        /// The number of bits to flip. Defaults to 1. If `contract` is `within`, each bit is in a
        /// different record.
        #[schemars(extend("range" = Ranges { valid: "1..10000", usual: "1..100" }))]
        #[serde(default = "one::<u32>", skip_serializing_if = "is_one")]
        pub places: u32,
        /// Affects only files whose names have this prefix. Defaults to all files.
        pub files: Option<String>,
        /// Affects only the byte offsets `[start, end]`, excluding `end`.
        #[schemars(extend("range" = Ranges { valid: "0..1000000000000", usual: "0..1073741824" }))]
        pub bytes: Option<(u64, u64)>,
    }
    lasts: "The time until the original bits are restored. By default the damage is permanent.",
    models: "Silent media corruption: the disk consistently returns different bytes than were \
         written (Bairavasundaram et al., FAST 2008).",
    example: r#"{ "bit_rot": { "at": "2s", "select": "n1", "files": "log" } }, { "crash": { "at":
        "3s", "select": "n1", "for": "200ms" } }"#,
    evidence: "Raft's milestone `disk-damage-noticed`. Raft reads the data only after a crash.",
    fault_class: Some(FaultClass::Rot),
    traits: { shrinkable_lists: &["select"], random: Some(RandomKind::BitRot), weight: 3 },
}

impl FaultSettings for BitRot {
    fn check(&self, at: &FieldCursor<'_>) {
        check_files(self.files.as_ref(), at);
        if let Some((start, end)) = self.bytes
            && start >= end
        {
            at.key("bytes").error(format!(
                "the byte range from {start} to {end} is empty; the \
                 end must be greater than the start"
            ));
        }
    }
}

fault! {
    /// Fills disks. A write stores the part that fits and then fails. Truncating or removing a file
    /// frees space again.
    pub struct DiskFull {
        /// The hosts whose disks are affected.
        pub select: Targets,
        /// The free space left when the fault starts.
        pub free: Option<Size>,
        /// The total capacity. An alternative to `free`.
        pub capacity: Option<Size>,
    }
    lasts: "The duration. By default the fault lasts until a heal.",
    models: "ENOSPC: an unrotated log, or another process that fills the volume.",
    example: r#"{ "disk_full": { "at": "2s", "select": "n1", "free": "100B", "for": "2s" } }"#,
    evidence: "The milestone `restarted`: a Raft host crashes when a write does not fit.",
    fault_class: None,
    traits: {
        shrinkable_lists: &["select"],
        random: Some(RandomKind::DiskFull),
        weight: 1,
        may_crash_host: true,
    },
}

impl FaultSettings for DiskFull {
    fn check(&self, at: &FieldCursor<'_>) {
        if self.free.is_some() == self.capacity.is_some() {
            let help = "`free` is the remaining space, and `capacity` is the total size";
            at.error_with_help("exactly one of `free` and `capacity` is required", help);
        }
    }
}

fault! {
    /// Slows disks down: every sync and every read takes longer.
    pub struct DiskSlow {
        /// The hosts whose disks are affected.
        pub select: Targets,
        /// How many times as long each operation takes, with a precision of 0.01.
        #[schemars(extend("range" = Ranges { valid: "1..1000000", usual: "1..10000" }))]
        pub factor: Option<f64>,
        /// Extra latency, added after `factor` is applied.
        pub by: Option<Nanos>,
    }
    lasts: "The duration. By default the fault lasts until a heal.",
    models: "Fail-slow hardware: a disk that works, but 10 to 1000 times slower (Gunawi et al., \
             FAST 2018).",
    example: r#"{ "disk_slow": { "at": "2s", "select": "leader", "factor": 50, "for": "2s" } }"#,
    evidence: "The counter `faults.disk_slow`. Operations take longer.",
    fault_class: None,
    traits: { shrinkable_lists: &["select"], random: Some(RandomKind::DiskSlow), weight: 2 },
    neutral: |fault| NeutralValue::when(
        fault.factor.unwrap_or(1.0) == 1.0 && fault.by.unwrap_or_default() == Nanos::ZERO,
        &["factor", "by"],
        "this fault does not slow the disk: set `factor` above 1, or `by` above 0",
    ),
}

impl FaultSettings for DiskSlow {}

fault! {
    /// The disk stops responding. Syncs and reads block until the fault ends.
    pub struct DiskStuck {
        /// The hosts whose disks are affected.
        pub select: Targets,
    }
    lasts: "The duration. By default the fault lasts until a heal.",
    models: "A hung controller or an unreachable network volume: no response and no error.",
    example: r#"{ "disk_stuck": { "at": "2s", "select": "n1", "for": "1s" } }"#,
    evidence: "The counter `faults.disk_stuck`. Messages that wait for a sync are not sent.",
    fault_class: None,
    traits: { shrinkable_lists: &["select"], random: Some(RandomKind::DiskStuck), weight: 2 },
}

impl FaultSettings for DiskStuck {}

fn check_files(files: Option<&String>, at: &FieldCursor<'_>) {
    if files.is_some_and(String::is_empty) {
        at.key("files").error_with_help("`files` is empty", "omit it to match all files");
    }
}
