//! Storage and batch processing: GFS, MapReduce and a simple shared directory.

pub mod directory;
mod extents;
pub mod gfs;
pub mod mapreduce;

use seedbed_common::{AnyProtocol, entry};

/// The protocols of this package, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![
        entry::<directory::Directory>(),
        entry::<gfs::Gfs>(),
        entry::<mapreduce::MapReduce<directory::Directory>>(),
        entry::<mapreduce::MapReduce<gfs::Gfs>>(),
    ]
}
