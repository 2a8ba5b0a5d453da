//! Helpers for keys that both protocols share: their placement, and their description.

use seedbed_common::parts::journal;
use seedbed_common::words::bracketed;
use seedbed_services::kv::Text;
use seedbed_sim::rng::mix;
use seedbed_sim::{NodeId, VecMap};

/// The purpose of a hash. Different purposes give independent hashes of a key.
#[derive(Clone, Copy)]
pub(crate) enum HashPurpose {
    Host,
    MasterRegion,
    FirstBloomBit,
    SecondBloomBit,
}

/// Maps a key to one of `count` places.
pub(crate) fn hash_to(key: &Text, purpose: HashPurpose, count: usize) -> usize {
    let hash = mix(journal::checksum_of(key.as_bytes(), 0), purpose as u64);
    (hash % count as u64) as usize
}

/// The one of `hosts` that stores a key.
pub(crate) fn host_of(key: &Text, hosts: &[NodeId]) -> NodeId {
    hosts[hash_to(key, HashPurpose::Host, hosts.len())]
}

/// Keys with their values, such as `[a = 1, b = 2]`.
pub(crate) fn describe_writes(values: &VecMap<Text, u64>) -> String {
    bracketed(values.iter().map(|(key, value)| format!("{key} = {value}")))
}
