//! A Merkle tree over rows (Dynamo, section 4.7).
//!
//! The hash of a tree node covers all rows below it. Two hosts with equal hashes for a node can
//! therefore skip its whole subtree.
//!
//! A node covers the keys whose ring positions start with the same bits. Those bits are its number.
//! Each level adds four bits, so a node has 16 children, and the tree has 4096 leaves. A leaf can
//! cover several keys. A key has the same leaf on every host, whichever other keys the host has.

use std::fmt;

use seedbed_common::words;
use seedbed_sim::rng::mix;
use seedbed_sim::{VecMap, VecSet};
use serde::{Deserialize, Serialize};

use super::ring::position_of;

const BITS_PER_LEVEL: u32 = 4;
/// The root has depth 0.
pub(super) const LEAF_DEPTH: u32 = 3;

/// The hashes of all children of some nodes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TreeLevel {
    /// The depth of the children.
    pub(super) depth: u32,
    /// The nodes one level up whose hashes differed. The receiver compares only their children.
    parents: VecSet<u32>,
    /// The hash of each child. Children without rows are left out.
    hashes: VecMap<u32, u64>,
}

/// The tree stores only its rows, and computes the hashes of a level on demand.
pub(super) struct MerkleTree {
    rows: Vec<HashedRow>,
}

struct HashedRow {
    leaf: u32,
    /// Covers the key and the contents.
    hash: u64,
}

/// The leaf that covers a key.
pub(super) fn leaf_of(key: &str) -> u32 {
    (position_of(key) >> (64 - BITS_PER_LEVEL * LEAF_DEPTH)) as u32
}

impl MerkleTree {
    /// Builds the tree from the key and the digest of each row.
    pub(super) fn new<'a>(digests: impl Iterator<Item = (&'a str, u64)>) -> MerkleTree {
        let rows = digests.map(|(key, digest)| HashedRow {
            leaf: leaf_of(key),
            hash: mix(digest, position_of(key)),
        });
        MerkleTree { rows: rows.collect() }
    }

    /// The root has the number 0, and counts as its own parent.
    pub(super) fn root(&self) -> TreeLevel {
        self.level(0, VecSet::from([0]))
    }

    /// The nodes at `depth` whose parent is in `parents`.
    pub(super) fn level(&self, depth: u32, parents: VecSet<u32>) -> TreeLevel {
        let mut hashes: VecMap<u32, u64> = VecMap::new();
        for row in &self.rows {
            let node = row.leaf >> (BITS_PER_LEVEL * (LEAF_DEPTH - depth));
            let parent = node >> BITS_PER_LEVEL;
            if parents.contains(&parent) {
                // A node's hash is the sum over its rows, which equals the sum over its children.
                let hash = hashes.entry(node).or_default();
                *hash = hash.wrapping_add(row.hash);
            }
        }
        TreeLevel { depth, parents, hashes }
    }

    /// The nodes of another tree's level whose hashes differ from this tree's. That includes nodes
    /// that only one of the trees has.
    pub(super) fn differences(&self, theirs: &TreeLevel) -> VecSet<u32> {
        let ours = self.level(theirs.depth, theirs.parents.clone());
        let nodes = ours.hashes.keys().chain(theirs.hashes.keys()).copied();
        nodes.filter(|node| ours.hashes.get(node) != theirs.hashes.get(node)).collect()
    }
}

impl fmt::Display for TreeLevel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "depth {}, {}", self.depth, words::count(self.hashes.len(), "hash", "hashes"))
    }
}
