//! All `unsafe` code of this crate.

pub(super) mod capabilities;
pub(super) mod clock_page;
pub(super) mod cpu;
pub(super) mod entry;
pub(super) mod file_tag;
pub(super) mod kernel;
pub(super) mod signals;
