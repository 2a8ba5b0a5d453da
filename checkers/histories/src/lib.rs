//! Reads the histories of other tools, and checks them. This is the library behind
//! `seedbed check-history`.
//!
//! - [`formats`] reads the files and folders of Jepsen, Maelstrom, etcd and others.
//! - [`check`] chooses a checker by the names of a model and a level.
//! - [`etcd`] is the model of etcd's store, for the histories of its robustness tests.

// The order of a hash table differs between platforms.
#![warn(clippy::iter_over_hash_type)]

pub mod check;
pub mod etcd;
pub mod formats;
