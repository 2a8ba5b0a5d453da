//! Lets the kernel skip invariants whose input has not changed.

use seedbed_sim::digest::Digest;

use crate::{Raft, Role};

impl Raft {
    /// Hashes the state that invariants read. Most heartbeats leave the hash unchanged.
    #[inline]
    pub(crate) fn fingerprint(&self) -> u64 {
        // Hash the term first. As a start value, its change could cancel one of the log's version.
        let mut fingerprint = Digest::new();
        fingerprint.fold(self.term);
        // The log's version also covers its length and its configurations.
        fingerprint.fold2(self.log.version(), self.commit);
        let vote = self.voted_for.map_or(0, |host| u64::from(host.number()) + 1);
        fingerprint.fold2(self.snapshot.index, vote);
        if let Role::Leader(leader) = &self.role {
            // One step changes one match index, so a sum suffices. An index below the commit index
            // decides nothing, so the invariants check it at the next change.
            let mut matched: u64 = 1;
            for progress in &leader.progress {
                matched = matched.wrapping_add(progress.matched.max(self.commit));
            }
            fingerprint.fold2(matched, leader.persisted);
        }
        fingerprint.value()
    }
}
