//! Numbers for distinct values.

use std::hash::Hash;

use indexmap::IndexSet;
use rustc_hash::FxBuildHasher;

/// Assigns consecutive IDs to distinct values, in order of first appearance. So no ID depends on a
/// hash. IDs are `u32`, because the searches store millions of them.
#[derive(Clone, Debug)]
pub struct Interner<T>(IndexSet<T, FxBuildHasher>);

impl<T> Default for Interner<T> {
    fn default() -> Interner<T> {
        Interner(IndexSet::default())
    }
}

impl<T: Eq + Hash> Interner<T> {
    pub fn intern(&mut self, value: T) -> u32 {
        let (index, _) = self.0.insert_full(value);
        id_of(index)
    }

    pub fn find(&self, value: &T) -> Option<u32> {
        self.0.get_index_of(value).map(id_of)
    }

    pub fn value(&self, id: u32) -> &T {
        &self.0[id as usize]
    }

    pub fn into_values(self) -> Vec<T> {
        self.0.into_iter().collect()
    }

    #[expect(clippy::len_without_is_empty, reason = "no checker asks that")]
    pub fn len(&self) -> usize {
        self.0.len()
    }
}

fn id_of(index: usize) -> u32 {
    u32::try_from(index).expect("fewer than 2^32 values")
}
