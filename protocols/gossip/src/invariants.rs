//! The part that the invariants of both protocols share.

use seedbed_common::parts::monitor::Step;
use seedbed_sim::{InvariantResult, Node, codec};

/// The last checksum of a host that matched its values. Most comparisons repeat it.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct VerifiedChecksum {
    checksum: u64,
    value_count: usize,
}

impl VerifiedChecksum {
    /// A checksum depends only on the present values, and not on how the host came to have them.
    pub(crate) fn verify<'a, N: Node>(
        &mut self,
        step: &Step<'_, N>,
        checksum: u64,
        values: impl ExactSizeIterator<Item = &'a u64>,
    ) -> InvariantResult {
        let claimed = VerifiedChecksum { checksum, value_count: values.len() };
        if std::mem::replace(self, claimed) == claimed {
            return Ok(());
        }
        let actual = values.fold(0, |sum, value| sum ^ codec::digest_of(value));
        step.ensure(checksum == actual, || "sent a checksum that does not match its values".into())
    }
}
