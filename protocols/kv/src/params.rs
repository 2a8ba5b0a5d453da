//! The options of the protocol.

use seedbed_common::options;
use seedbed_common::params::Schema;
use seedbed_common::units::Nanos;
use serde::{Deserialize, Serialize};

use crate::bugs::Bug;
use seedbed_raft as raft;

options! {
    /// The options of the key/value store.
    pub struct KvParams {
        /// How servers keep reads linearizable: through the `log`, by a `barrier`, or under a
        /// `lease`. Through the log, a read goes to the leader like a write. With a barrier, any
        /// server answers once it has caught up with the leader's commit index (the read index),
        /// which the leader confirms with a round of heartbeats. A lease saves that round, but
        /// needs bounded clock drift.
        pub reads: ReadPath = ReadPath::Barrier,
        /// The options of the underlying Raft, including its planted bugs.
        #[nested(raft::RaftParams::schema)]
        pub raft: raft::RaftParams = raft::RaftParams::default(),
        /// How long the reply to a client's last operation is kept for retries, measured by the
        /// timestamps in the log.
        #[range("0s..1000h", usual = "1s..24h")]
        pub session_timeout: Nanos = Nanos::from_secs(60),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

impl KvParams {
    /// The options with which Raft runs. The store's `reads` decides that of Raft.
    pub(crate) fn for_raft(&self) -> raft::RaftParams {
        let reads = match self.reads {
            ReadPath::Log | ReadPath::Barrier => raft::Reads::Index,
            ReadPath::Lease => raft::Reads::Lease,
        };
        raft::RaftParams { reads, embedded: true, ..self.raft.clone() }
    }

    /// The options that a scenario may set. They lack `raft.reads`, which would have no effect.
    pub(crate) fn public_schema() -> Schema {
        let mut schema = KvParams::schema();
        let raft = &mut schema["properties"]["raft"];
        for keyword in ["properties", "default"] {
            raft[keyword].as_object_mut().expect("Raft has options").remove("reads");
        }
        raft["additionalProperties"] = false.into();
        schema
    }
}

/// How servers keep reads linearizable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ReadPath {
    /// Reads go through the log like writes (thesis, section 6.4). This costs a write to the disks,
    /// but is trivially correct. A follower cannot append, so it redirects the client.
    Log,
    /// The server first catches up with the leader's commit index, which the leader confirms with a
    /// round of heartbeats (thesis, section 6.4). Any host can answer.
    Barrier,
    /// Like `Barrier`, but the leader needs no round while it holds a lease (thesis, section
    /// 6.4.1). A follower must still ask it for the commit index.
    Lease,
}
