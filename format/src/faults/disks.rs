//! Faults of disks: they lie, rot, fail, fill up and slow down.
//!
//! Those that lie or rot do damage. Within the contract they do it on no more hosts than the
//! protocol tolerates; the director keeps the atlas.

use seedbed_terms::Strain;

use super::chances::check_chance;
use super::kind::{Area, FaultKind, fault};
use crate::selector::Targets;
use crate::units::{Chance, Nanos, Size};
use crate::validate::At;

const AREA: Area = Area::Disks;

/// Declares a fault that strikes some of the operations of a disk, after its own fields.
macro_rules! striking_fault {
    (
        $(#[doc = $about:literal])+
        pub struct $name:ident {
            $($(#[doc = $doc:literal])+ $field:ident: $type:ty = $default:expr,)*
        }
        $($manual:tt)+
    ) => {
        fault! {
            $(#[doc = $about])+
            pub struct $name {
                /// On whose disks.
                select: Targets,
                /// The chance for each operation.
                chance: Chance,
                /// No more often than this on each disk.
                #[range("1..1000000000", usual = "1..1000")]
                times: Option<u32>,
                /// Only files whose names begin with this; all of them if absent.
                files: Option<String>,
                $($(#[doc = $doc])+ $field: $type = $default,)*
            }
            lasts: "How long; until a heal if absent.",
            $($manual)+
        }

        impl FaultKind for $name {
            fn check(&self, at: &At<'_>) {
                check_chance(self.chance, at);
                check_files(self.files.as_ref(), at);
            }
        }
    };
}

striking_fault! {
    /// Loses writes that a sync has acknowledged: they never reach the platter. The host reads them
    /// from its cache until it crashes.
    pub struct LostWrites {}
    models: "A device that acknowledges a flush and forgets the data: firmware bugs, volatile \
             caches without power-loss protection (Zheng et al., FAST 2013).",
    example: r#"{ "lost_writes": { "at": "2s", "select": "n1", "chance": "50%", "files": "log",
        "for": "2s" } }"#,
    needs: r#""contract": "beyond""#,
    evidence: "`faults.lost_writes` counts disks that lost a write; after a crash the host lacks \
               what it had acknowledged.",
    strain: Strain::Disks,
}

striking_fault! {
    /// Lets only some sectors of a write reach the platter that a sync has acknowledged. A write
    /// within one sector of 512 bytes is never torn.
    pub struct TornWrites {}
    models: "A device that says a write of several sectors is done when only some are.",
    example: r#"{ "torn_writes": { "at": "1s", "select": "n1", "chance": "100%", "for": "3500ms" }
        }"#,
    needs: r#""contract": "beyond""#,
    evidence: "`faults.torn_writes` counts disks that tore a write of two sectors or more.",
    strain: Strain::Disks,
}

striking_fault! {
    /// Lets a write that a sync has acknowledged land on another place of the same disk; its own
    /// place keeps what it had.
    pub struct MisdirectedWrites {}
    models: "A write that firmware or a driver sends to another block (Bairavasundaram et al., \
             FAST 2008; TigerBeetle's simulator found two bugs with it).",
    example: r#"{ "misdirected_writes": { "at": "2s", "select": "n1", "chance": "50%", "times": 1,
        "for": "2s" } }"#,
    needs: r#""contract": "beyond""#,
    evidence: "`faults.misdirected_writes` counts disks on which a write landed elsewhere.",
    strain: Strain::Disks,
}

striking_fault! {
    /// Lets writes fail, half of the time after a part of them; and truncations, renames, removals.
    pub struct WriteErrors {}
    models: "A bad cable or a dying disk: EIO from write, now and then, perhaps after a part.",
    example: r#"{ "write_errors": { "at": "2s", "select": "n1", "chance": "20%", "for": "2s" } }"#,
    evidence: "`faults.write_errors` counts disks on which a write failed; Raft crashes its host, \
               which restarts.",
}

striking_fault! {
    /// Lets syncs fail. What they were to write counts as written afterwards, and is not: the host
    /// reads it until it crashes.
    pub struct FailedSync {}
    models: "EIO from fsync, after which the kernel marks the pages clean: ext4, XFS and Btrfs all \
             do (Rebello et al., ATC 2020; PostgreSQL's fsyncgate).",
    example: r#"{ "failed_sync": { "at": "2s", "select": "n1", "chance": "50%", "for": "2s" } }"#,
    evidence: "`faults.failed_sync` counts disks on which a sync failed; the outputs behind it \
               never leave, and the host crashes by default.",
}

striking_fault! {
    /// Lets reads fail.
    pub struct ReadErrors {
        /// Whether a sector that could not be read once never can, until it is written again; else
        /// the next read may succeed.
        sticky: bool = false,
    }
    models: "Latent sector errors, found when a sector is read (Bairavasundaram et al., SIGMETRICS \
             2007: 3 % of disks in 32 months).",
    example: r#"{ "read_errors": { "at": "2s", "select": "n1", "chance": "50%", "sticky": true,
        "for": "3s" } }, { "crash": { "at": "2.5s", "select": "n1", "for": "200ms" } }"#,
    evidence: "`faults.read_errors` counts disks on which a read failed. Raft reads when it boots, \
               so it takes a crash.",
}

fault! {
    /// Flips bits on the platter. They stay flipped, whoever reads them, until the place is written
    /// again; a heal does not mend them.
    pub struct BitRot {
        /// On whose disks.
        select: Targets,
        /// How many bits, each in another record of the protocol within the contract; one if
        /// absent.
        #[range("1..10000", usual = "1..100")]
        places: u32 = 1 => omitted,
        /// Only files whose names begin with this; all of them if absent.
        files: Option<String>,
        /// Only bytes from the first to before the second of these offsets.
        #[range("0..1000000000000", usual = "0..1073741824")]
        bytes: Option<(u64, u64)>,
    }
    lasts: "How long until the bits are as before: the rot is a mask over good bytes. For ever if \
            absent.",
    models: "Silent corruption on the medium: the disk returns other bytes than were written, \
             again and again (Bairavasundaram et al., FAST 2008).",
    example: r#"{ "bit_rot": { "at": "2s", "select": "n1", "files": "log" } }, { "crash": { "at":
        "3s", "select": "n1", "for": "200ms" } }"#,
    evidence: "The milestone `disk-damage-noticed` of Raft; without a crash nobody reads it.",
    strain: Strain::Rot,
}

impl FaultKind for BitRot {
    fn check(&self, at: &At<'_>) {
        check_files(self.files.as_ref(), at);
        if let Some((start, end)) = self.bytes
            && start >= end
        {
            at.key("bytes").wrong(format!("there is no byte from {start} to {end}"));
        }
    }
}

fault! {
    /// Fills disks up: writes fail after the part that fits, until something is cut or removed.
    pub struct DiskFull {
        /// Whose disks.
        select: Targets,
        /// How many bytes more fit than there are when it begins.
        free: Option<Size>,
        /// How many bytes fit in all, instead of `free`.
        capacity: Option<Size>,
    }
    lasts: "How long; until a heal if absent.",
    models: "ENOSPC: a log that nobody rotated, a neighbour that fills the volume.",
    example: r#"{ "disk_full": { "at": "2s", "select": "n1", "free": "100B", "for": "2s" } }"#,
    evidence: "Raft crashes its host at each write that does not fit, and it restarts: the \
               milestone `restarted`.",
}

impl FaultKind for DiskFull {
    fn check(&self, at: &At<'_>) {
        if self.free.is_some() == self.capacity.is_some() {
            let help = "`free` counts from what is there, `capacity` from nothing";
            at.wrong_help("write one of `free` and `capacity`", help);
        }
    }
}

fault! {
    /// Slows disks down: every sync and every read takes longer.
    pub struct DiskSlow {
        /// Whose disks.
        select: Targets,
        /// So many times as long; to the hundredth.
        #[range("1..1000000", usual = "1..10000")]
        factor: Option<f64>,
        /// So much longer, after the factor.
        by: Option<Nanos>,
    }
    lasts: "How long; until a heal if absent.",
    models: "Fail-slow hardware: a disk 10 to 1000 times as slow that still works (Gunawi et al., \
             FAST 2018).",
    example: r#"{ "disk_slow": { "at": "2s", "select": "leader", "factor": 50, "for": "2s" } }"#,
    evidence: "Operations take longer; `faults.disk_slow` counts.",
}

impl FaultKind for DiskSlow {
    fn check(&self, at: &At<'_>) {
        let factor = self.factor.is_none_or(|factor| factor == 1.0);
        if factor && self.by.is_none_or(|by| by == Nanos::ZERO) {
            let help = "write a `factor` above 1, or `by`";
            at.wrong_help("this disk is as fast as ever", help);
        }
    }
}

fault! {
    /// Lets disks answer nothing: syncs do not complete and reads do not return while it lasts.
    pub struct DiskStuck {
        /// Whose disks.
        select: Targets,
    }
    lasts: "How long; until a heal if absent.",
    models: "A controller that hangs, a network volume that is away: no answer and no error.",
    example: r#"{ "disk_stuck": { "at": "2s", "select": "n1", "for": "1s" } }"#,
    evidence: "Nothing that waits for a sync leaves the host; `faults.disk_stuck` counts.",
}

impl FaultKind for DiskStuck {}

fn check_files(files: Option<&String>, at: &At<'_>) {
    if files.is_some_and(String::is_empty) {
        at.key("files").wrong_help("this names no file", "leave it out for all files");
    }
}
