//! The options of the protocol.

use seedbed_common::options;
use seedbed_common::units::{Nanos, Size, Throughput};

use crate::gfs::bugs::Bug;

options! {
    /// The options of GFS.
    pub struct GfsParams {
        /// The chunk size. An appended record may be at most a quarter of it.
        #[range("64B..1GiB", usual = "256B..256MiB")]
        pub chunk: Size = Size(64 << 20),
        /// The number of replicas of each chunk.
        #[range("1..100", usual = "1..5")]
        pub replicas: u32 = 3,
        /// The duration of a lease: one minute in the paper. If the primary fails, the chunk cannot
        /// be written until the lease expires.
        #[range("1ns..1000h", usual = "500ms..5min")]
        pub lease: Nanos = Nanos::from_secs(10),
        /// The interval between a chunkserver's heartbeats. It must be shorter than `dead_after`.
        #[range("1ns..1000h", usual = "50ms..1min")]
        pub heartbeat: Nanos = Nanos::from_millis(500),
        /// How long a chunkserver may be silent before it is presumed dead. After its boot, the
        /// master also waits at least this long for reports before it repairs anything.
        #[range("1ns..1000h", usual = "500ms..15min")]
        pub dead_after: Nanos = Nanos::from_secs(2),
        /// How long the master and primaries wait for replies from chunkservers.
        #[range("1ns..1000h", usual = "50ms..1min")]
        pub answer_timeout: Nanos = Nanos::from_millis(300),
        /// How long a client waits before it retries. Should exceed both `answer_timeout` and the
        /// time to transfer the data.
        #[range("1ns..1000h", usual = "10ms..1min")]
        pub retry: Nanos = Nanos::from_millis(500),
        /// How long a client caches chunk locations.
        #[range("0s..1000h", usual = "0s..1h")]
        pub cache: Nanos = Nanos::from_secs(5),
        /// How long the chunks of a removed file are kept: three days in the paper.
        #[range("0s..1000h", usual = "1s..72h")]
        pub trash: Nanos = Nanos::from_secs(10),
        /// How often a chunkserver checks each replica for corruption (section 5.2). By default,
        /// only reads detect corruption.
        #[range("1ns..1000h", usual = "1s..720h")]
        pub scan: Option<Nanos> = None,
        /// The maximum number of concurrent clones in the cluster during re-replication.
        #[range("0..1000000", usual = "1..1000")]
        pub clones: u32 = 20,
        /// The maximum number of concurrent clones that one chunkserver sends or receives.
        #[range("1..1000000", usual = "1..100")]
        pub clones_per_server: u32 = 4,
        /// How many new chunks a chunkserver gets within the time of a `lease`, before the master
        /// prefers fuller ones that have got fewer.
        #[range("1..1000000", usual = "1..100")]
        pub creations_per_server: u32 = 4,
        /// The bandwidth limit of a clone for which no writer waits. Unlimited by default.
        #[range("1B/s..1000GB/s", usual = "1kB/s..10GB/s")]
        pub clone_rate: Option<Throughput> = None,
        /// The amount of data per message when a chunk is cloned.
        #[range("1B..1GiB", usual = "256B..64MiB")]
        pub piece: Size = Size(1 << 20),
        /// The amount of data per message when a client pushes a write. Replicas forward each piece
        /// as it arrives (section 3.2). By default, the data is sent in one message.
        #[range("1B..1GiB", usual = "1KiB..64MiB")]
        pub push_piece: Option<Size> = None,
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
        /// The role that runs the master when GFS is embedded in another protocol. All other hosts
        /// are then chunkservers.
        #[serde(skip)]
        pub master: Option<&'static str> = None,
        /// With `master`, limits the chunkservers to this role.
        #[serde(skip)]
        pub chunkservers: Option<&'static str> = None,
    }
}

/// The part that a host plays in GFS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GfsRole {
    Master,
    Shadow,
    Chunkserver,
    Client,
}

pub(crate) const MASTER: &str = "master";
pub(crate) const SHADOW: &str = "shadow";
pub(crate) const CHUNKSERVER: &str = "chunkserver";
pub(crate) const CLIENT: &str = "client";

impl GfsParams {
    /// Translates a host's role in the scenario.
    pub(crate) fn role_kind(&self, role: &str) -> GfsRole {
        // When GFS is embedded, the roles are those of the enclosing protocol.
        if let Some(master_role) = self.master {
            return if role == master_role {
                GfsRole::Master
            } else if self.chunkservers.is_none_or(|chunkserver_role| role == chunkserver_role) {
                GfsRole::Chunkserver
            } else {
                GfsRole::Client
            };
        }
        match role {
            MASTER => GfsRole::Master,
            SHADOW => GfsRole::Shadow,
            CLIENT => GfsRole::Client,
            _ => GfsRole::Chunkserver,
        }
    }
}
