//! The options of the protocol.

use seedbed_common::options;
use seedbed_common::units::Nanos;
use serde::{Deserialize, Serialize};

use crate::bugs::Bug;
use seedbed_raft as raft;

options! {
    /// The options of the key/value store.
    pub struct KvParams {
        /// The options of the underlying Raft, including its planted bugs.
        #[nested(raft::RaftParams::schema)]
        pub raft: raft::RaftParams = raft::RaftParams::default(),
        /// How servers keep reads linearizable: `barrier` (catch up with the leader's commit index)
        /// or `log` (the leader appends reads to its log).
        pub reads: ReadPath = ReadPath::Barrier,
        /// How long the reply to a client's last operation is kept for retries, measured by the
        /// timestamps in the log.
        #[range("0s..1000h", usual = "1s..24h")]
        pub session_timeout: Nanos = Nanos::from_secs(60),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

/// How servers keep reads linearizable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ReadPath {
    /// The server first catches up with the leader's commit index. The leader confirms that index
    /// with a heartbeat round or a lease (see `raft.reads`). Any host can answer.
    Barrier,
    /// Reads go through the log like writes (thesis, section 6.4). This is slower, but trivially
    /// correct. Followers cannot append, so they still use the barrier.
    Log,
}
