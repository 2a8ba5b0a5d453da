//! Snapshot files: a checksum, followed by the encoded snapshot.
//!
//! A file gets its final name only after its data is durable. An invalid file with a temporary name
//! was therefore torn by a crash, and an invalid file with a final name is corrupt.

use seedbed_sim::digest::Digest;
use seedbed_sim::{DiskHandle, DiskResult};

use super::{RecoveryError, read_words};
use crate::compaction::Snapshot;
use crate::log::Index;

/// The file name prefix of snapshots.
pub(super) const SNAPSHOT: &str = "snapshot-";
/// The suffix of a snapshot file that may be incomplete.
const PART: &str = ".part";
const CHECKSUM_BYTES: usize = 8;
/// The seed of snapshot checksums.
const SEED: u64 = 0x736e_6170_7368_6f74;

fn final_name(index: Index) -> String {
    format!("{SNAPSHOT}{index}")
}

fn part_name(index: Index) -> String {
    format!("{SNAPSHOT}{index}{PART}")
}

pub(super) fn is_final_name(name: &str) -> bool {
    name.strip_prefix(SNAPSHOT).is_some_and(|index| index.parse::<Index>().is_ok())
}

/// Writes a snapshot under its temporary name.
pub(super) fn write_part(mut disk: DiskHandle<'_>, index: Index, content: &[u8]) -> DiskResult {
    let part = part_name(index);
    if disk.exists(&part) {
        disk.remove(&part)?;
    }
    let bytes = [&checksum_of(content).to_le_bytes(), content].concat();
    disk.append(&part, &bytes)
}

/// Gives the durable snapshot at `index` its final name, and deletes all other snapshots.
pub(super) fn finalize(disk: &mut DiskHandle<'_>, index: Index) -> DiskResult {
    let name = final_name(index);
    let part = part_name(index);
    if disk.exists(&part) {
        disk.rename(&part, &name)?;
    }
    for other in disk.list(SNAPSHOT) {
        if other != name {
            disk.remove(&other)?;
        }
    }
    Ok(())
}

/// Reads the latest complete snapshot and deletes the others.
pub(super) fn recover(disk: &mut DiskHandle<'_>) -> Result<Option<Snapshot>, RecoveryError> {
    let mut latest: Option<Snapshot> = None;
    for name in disk.list(SNAPSHOT) {
        match read_snapshot(&disk.read(&name)?) {
            // A complete file counts under either name, because a crash may have undone the rename.
            Some(found) => {
                if latest.as_ref().is_none_or(|known| known.index < found.index) {
                    latest = Some(found);
                }
            }
            None if is_final_name(&name) => return Err(RecoveryError::Corrupt(name)),
            None => disk.remove(&name)?,
        }
    }
    if let Some(latest) = &latest {
        finalize(disk, latest.index)?;
    }
    Ok(latest)
}

/// Decodes a snapshot file if its checksum is valid.
pub(super) fn read_snapshot(bytes: &[u8]) -> Option<Snapshot> {
    let [checksum] = read_words(bytes)?;
    let content = &bytes[CHECKSUM_BYTES..];
    if checksum == checksum_of(content) { Snapshot::decode(content) } else { None }
}

fn checksum_of(content: &[u8]) -> u64 {
    let mut digest = Digest::from_value(SEED);
    digest.fold_bytes(content);
    digest.value()
}
