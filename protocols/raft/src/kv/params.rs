//! The options of the protocol.

use serde::{Deserialize, Serialize};

use super::bugs::Bug;
use crate::raft;
use seedbed_services::options::options;
use seedbed_services::units::Nanos;

options! {
    /// How the store is run.
    pub struct Params {
        /// The options of the Raft that replicates the log. Its planted bugs work here, too.
        #[nested(raft::Params::schema)]
        pub raft: raft::Params = raft::Params::default(),
        /// How reads find out what is committed.
        pub reads: Reads = Reads::Barrier,
        /// How long the answer to a client's last operation is kept, in the time of the log, so
        /// that it can be given again.
        #[range("0s..1000h", usual = "1s..24h")]
        pub session_timeout: Nanos = Nanos::from_secs(60),
        /// Plants a published bug.
        pub bug: Option<Bug> = None,
    }
}

/// How reads find out what is committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reads {
    /// Whoever is asked makes sure that it knows all that was committed before, as `raft.reads`
    /// says: by a round of heartbeats, or by a lease. Any host can answer.
    Barrier,
    /// They are entries of the log like writes (thesis, section 6.4): slower, and there is nothing
    /// to be proven about them. A server that does not lead cannot append, and answers as above.
    Log,
}
