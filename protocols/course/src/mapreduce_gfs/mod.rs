//! [`MapReduce`] with its input and output in [`Gfs`].
//!
//! This is a family of its own, so that neither of the two depends on the other.

use seedbed_common::{AnyProtocol, entry};
use seedbed_mapreduce::MapReduce;

use crate::gfs::Gfs;

/// The protocols of this module, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<MapReduce<Gfs>>()]
}
