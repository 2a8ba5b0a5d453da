//! Stores without consensus, as baselines for real ones.
//!
//! Both offer the same service as the key/value store on Raft, with a fraction of its code and of
//! its messages. [`PrimaryBackup`] takes over without a vote. [`LastWriterWins`] never coordinates.
//! Both are correct while all hosts can communicate. During a partition they lose writes, which the
//! check `linearizable` reports.
//!
//! | | replies when the write is on | loses |
//! |---|---|---|
//! | [`PrimaryBackup`] | all backups that seem alive | writes to a primary presumed dead |
//! | [`LastWriterWins`] | one host | the write with the earlier wall-clock timestamp |
//!
//! With one host, [`PrimaryBackup`] is the server from the first key/value lab of MIT 6.5840.

mod last_writer;
mod primary_backup;

pub use last_writer::{LastWriterWins, LastWriterWinsParams};
pub use primary_backup::{PrimaryBackup, PrimaryBackupParams};

use seedbed_common::{AnyProtocol, entry};

/// The protocols of this module, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<PrimaryBackup>(), entry::<LastWriterWins>()]
}
