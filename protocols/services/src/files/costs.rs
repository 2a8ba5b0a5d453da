//! Measures that compare the costs of replicated file systems.

use seedbed_common::Measure;
use seedbed_common::parts::tally::{Formula, tallied};
use seedbed_sim::{Answer, Node, NodeId, Observation, VecMap, VecSet, View, Watch};

use super::{FileRet, Files};

/// A replica or fragment on a disk.
#[derive(Clone, Copy, Debug)]
pub struct StoredPiece {
    /// Identifies the chunk or stripe that it belongs to.
    pub whole: (u32, u64),
    /// The length of that chunk or stripe.
    pub whole_bytes: u64,
    /// Its own length.
    pub bytes: u64,
}

/// A file system that supports [`cost_measures`].
pub trait StorageCosts: Node<Service = Files> {
    /// The file data on the disk of a host.
    fn pieces(world: &View<'_, Self>, host: NodeId) -> Vec<StoredPiece>;
    /// The bytes that this message carries for a repair.
    fn repair_bytes(message: &Self::Message) -> u64;
    /// The encoded size of the file metadata in this host's memory.
    fn metadata_bytes(&self) -> u64;
}

#[derive(Default)]
struct CostTally {
    down: VecSet<NodeId>,
    lost: u64,
    repair_reads: u64,
    stored_per_byte: Option<f64>,
    files_per_mib: Option<f64>,
}

/// The costs of storage, repair and metadata. The last `list` of a run triggers the count.
pub fn cost_measures<N: StorageCosts>() -> Vec<Box<dyn Measure<N>>> {
    tallied(
        Watch::SENT | Watch::BOOTED | Watch::CRASHED | Watch::REPLIED,
        CostTally::observe::<N>,
        vec![
            Formula::<CostTally>::new(
                "stored_per_byte",
                "bytes on disks for each byte of a file, at the last `list`",
                |tally| tally.stored_per_byte,
            )
            .absent_because("no `list` succeeded while file data was stored"),
            Formula::<CostTally>::new(
                "read_per_lost_byte",
                "repair reads for each byte on the last crashed disk",
                |tally| ratio(tally.repair_reads, tally.lost),
            )
            .absent_because("no host with file data crashed"),
            Formula::<CostTally>::new(
                "files_per_mib",
                "files in the last `list` for each MiB of metadata in memory",
                |tally| tally.files_per_mib,
            )
            .absent_because("no `list` succeeded while metadata was in memory"),
        ],
    )
}

fn ratio(part: u64, whole: u64) -> Option<f64> {
    (whole > 0).then(|| part as f64 / whole as f64)
}

impl CostTally {
    fn observe<N: StorageCosts>(&mut self, seen: &Observation<'_, N>, world: &View<'_, N>) {
        match *seen {
            Observation::Sent { message, .. } => self.repair_reads += N::repair_bytes(message),
            Observation::Booted { host, .. } => _ = self.down.remove(&host),
            // The power can fail while the process is already down.
            Observation::Crashed { host } if self.down.insert(host) => {
                let lost = N::pieces(world, host).iter().map(|piece| piece.bytes).sum();
                if lost > 0 {
                    self.lost = lost;
                    self.repair_reads = 0;
                }
            }
            Observation::Replied { answer: Answer::Done(FileRet::Listed(files)), .. } => {
                // Each chunk or stripe counts once, however many pieces it has.
                let mut wholes = VecMap::new();
                let mut stored = 0;
                let mut memory = 0;
                for (host, node) in world.nodes() {
                    memory += node.metadata_bytes();
                    for piece in N::pieces(world, host) {
                        stored += piece.bytes;
                        wholes.insert(piece.whole, piece.whole_bytes);
                    }
                }
                self.stored_per_byte = ratio(stored, wholes.values().sum());
                self.files_per_mib = ratio((files.len() as u64) << 20, memory);
            }
            _ => {}
        }
    }
}
