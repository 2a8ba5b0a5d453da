//! The options of the protocol.

use super::bugs::Bug;
use seedbed_services::options::options;
use seedbed_services::units::{Nanos, Size, Throughput};

options! {
    /// How files are kept.
    pub struct Params {
        /// How many bytes a chunk has at most. A record may have a quarter of that.
        #[range("64B..1GiB", usual = "256B..256MiB")]
        pub chunk: Size = Size(64 << 20),
        /// On how many chunkservers each chunk is.
        #[range("1..100", usual = "1..5")]
        pub replicas: u32 = 3,
        /// For how long a chunkserver may order the changes of a chunk: a minute in the paper. When
        /// it dies, the chunk cannot be written until the lease expires.
        #[range("1ns..1000h", usual = "500ms..5min")]
        pub lease: Nanos = Nanos::from_secs(10),
        /// How often chunkservers say what they have.
        #[range("1ns..1000h", usual = "50ms..1min")]
        pub heartbeat: Nanos = Nanos::from_millis(500),
        /// After how long a silent chunkserver is taken for dead.
        #[range("1ns..1000h", usual = "500ms..15min")]
        pub dead_after: Nanos = Nanos::from_secs(2),
        /// For how long the master and primaries wait for the answers of chunkservers.
        #[range("1ns..1000h", usual = "50ms..1min")]
        pub answer_timeout: Nanos = Nanos::from_millis(300),
        /// After how long a client tries again. Longer than `answer_timeout`, and than its data
        /// takes.
        #[range("1ns..1000h", usual = "10ms..1min")]
        pub retry: Nanos = Nanos::from_millis(500),
        /// For how long a client believes what the master has said about a chunk.
        #[range("0s..1000h", usual = "0s..1h")]
        pub cache: Nanos = Nanos::from_secs(5),
        /// For how long the chunks of a removed file are kept: three days in the paper.
        #[range("0s..1000h", usual = "1s..72h")]
        pub trash: Nanos = Nanos::from_secs(10),
        /// In which time a chunkserver reads all that it has, to see what has rotted before
        /// somebody needs it (section 5.2). Absent, only readers see it.
        #[range("1ns..1000h", usual = "1s..720h")]
        pub scan: Option<Nanos> = None,
        /// How many chunks are copied at once, in the whole cluster, when replicas are missing.
        #[range("0..1000000", usual = "1..1000")]
        pub clones: u32 = 20,
        /// How many bytes a second one such copy takes; no bound if absent.
        #[range("1B/s..1000GB/s", usual = "1kB/s..10GB/s")]
        pub clone_rate: Option<Throughput> = None,
        /// How much a chunkserver sends another one at a time when it copies a chunk.
        #[range("1B..1GiB", usual = "256B..64MiB")]
        pub piece: Size = Size(1 << 20),
        /// How much of what is written a client sends ahead at a time: each replica passes on what
        /// it has while the rest is on its way (section 3.2). All at once if absent.
        #[range("1B..1GiB", usual = "1KiB..64MiB")]
        pub push_piece: Option<Size> = None,
        /// Plants a published bug.
        pub bug: Option<Bug> = None,
        /// The role of the master where the protocol is hosted by another one; everybody else keeps
        /// chunks there.
        #[serde(skip)]
        pub master: Option<&'static str> = None,
    }
}

/// What a host is there for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    Master,
    Shadow,
    Chunkserver,
    Client,
}

pub(super) const MASTER: &str = "master";
pub(super) const SHADOW: &str = "shadow";
pub(super) const CHUNKSERVER: &str = "chunkserver";
pub(super) const CLIENT: &str = "client";

impl Params {
    /// What a host of this role is there for.
    pub(super) fn part_of(&self, role: &str) -> Part {
        match (self.master, role) {
            (Some(master), role) if master == role => Part::Master,
            (Some(_), _) => Part::Chunkserver,
            (None, MASTER) => Part::Master,
            (None, SHADOW) => Part::Shadow,
            (None, CLIENT) => Part::Client,
            (None, _) => Part::Chunkserver,
        }
    }
}
