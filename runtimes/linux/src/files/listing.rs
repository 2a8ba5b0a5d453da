//! `getdents64`. A real file system lists in no useful order, so the seed chooses one.
//!
//! As in ext4, a hash of each name is its position in the folder. A listing therefore neither skips
//! nor repeats a name if the program creates or removes others meanwhile.

use seedbed_sim::digest::Digest;
use seedbed_sim::rng::mix;

use super::require;
use crate::errno::CallResult;

/// The position after all names. Every file system accepts it in `lseek`.
const END: u64 = i32::MAX as u64;

/// A name in a folder.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ListedName {
    /// The name.
    pub name: Vec<u8>,
    /// The number that `stat` reports.
    pub inode: u64,
    /// Only the kind matters.
    pub mode: u32,
}

impl ListedName {
    fn position(&self, salt: u64) -> u64 {
        let mut hash = Digest::new();
        hash.fold_bytes(&self.name);
        mix(hash.value(), salt) % END
    }

    /// Appends a `struct linux_dirent64`.
    fn encode(&self, next_position: u64, records: &mut Vec<u8>) {
        const NAME_OFFSET: usize = 19;
        let length = (NAME_OFFSET + self.name.len() + 1).next_multiple_of(8);
        let end = records.len() + length;
        records.extend(self.inode.to_ne_bytes());
        records.extend(next_position.to_ne_bytes());
        records.extend((length as u16).to_ne_bytes());
        records.push(((self.mode & libc::S_IFMT) >> 12) as u8);
        records.extend(&self.name);
        records.resize(end, 0);
    }
}

/// The result of one call.
#[derive(Debug)]
pub struct Listing {
    /// The bytes for the caller's buffer.
    pub records: Vec<u8>,
    /// The new position of the open folder.
    pub position: u64,
}

impl Listing {
    /// Lists the names from `position` on that fit into `room` bytes. `salt` decides the order.
    pub fn read(
        position: u64,
        room: usize,
        salt: u64,
        all_names: impl FnOnce() -> CallResult<Vec<ListedName>>,
    ) -> CallResult<Listing> {
        let names = if position < END { all_names()? } else { Vec::new() };
        let mut rest = Vec::from_iter(names.into_iter().map(|name| (name.position(salt), name)));
        rest.retain(|(own, _)| *own >= position);
        rest.sort();
        let mut records = Vec::new();
        // No position lies between two names with the same hash, so one call returns both.
        for group in rest.chunk_by(|one, other| one.0 == other.0) {
            let (position, before) = (group[0].0, records.len());
            for (_, name) in group {
                name.encode(position + 1, &mut records);
            }
            if records.len() > room {
                require(before > 0, libc::EINVAL)?;
                records.truncate(before);
                return Ok(Listing { records, position });
            }
        }
        Ok(Listing { records, position: END })
    }
}
