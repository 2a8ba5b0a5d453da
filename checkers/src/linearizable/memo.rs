//! The set of configurations that the search has visited.
//!
//! A *configuration* has three parts:
//!
//! - the completed calls that are linearized so far;
//! - the state of the model;
//! - the number of calls used from each class of identical pending calls.
//!
//! Its fingerprint is the XOR of one 128-bit key per call and state (Zobrist hashing), so a step
//! costs two operations. Among a billion configurations, the probability of a collision is 10^-21.
//! The keys are fixed, so even a collision is reproducible.

use rustc_hash::{FxHashMap, FxHashSet};

use crate::interner::Interner;
use crate::stable_hash::mix;

/// This many comparisons of [`Uses`] take about as long as one step of the search.
const COMPARISONS_PER_STEP: u64 = 4;

/// The Zobrist key of `index` in the namespace `sort`.
pub(super) fn key(sort: u64, index: u64) -> u128 {
    let seed = mix(index ^ (sort << 56));
    let (low, high) = (mix(seed ^ 0x5851_F42D_4C95_7F2D), mix(seed ^ 0x1405_7B7E_F767_814F));
    u128::from(high) << 64 | u128::from(low)
}

/// The number of used pending calls per class, sorted by class. Omits unused classes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Uses(Vec<(u32, u32)>);

impl Uses {
    pub fn add(&mut self, class: u32) {
        match self.0.binary_search_by_key(&class, |entry| entry.0) {
            Ok(place) => self.0[place].1 += 1,
            Err(place) => self.0.insert(place, (class, 1)),
        }
    }

    pub fn remove(&mut self, class: u32) {
        let place = self.0.binary_search_by_key(&class, |entry| entry.0);
        let place = place.expect("only a used class is removed");
        self.0[place].1 -= 1;
        if self.0[place].1 == 0 {
            self.0.remove(place);
        }
    }

    /// Whether every count is at most the corresponding count in `other`.
    fn is_within(&self, other: &Uses) -> bool {
        let mut others = other.0.iter();
        self.0.iter().all(|(class, count)| {
            others
                .find(|other| other.0 >= *class)
                .is_some_and(|other| other.0 == *class && count <= &other.1)
        })
    }
}

/// A search uses either [`Memo::add`] or [`Memo::add_used`], never both.
#[derive(Clone, Debug, Default)]
pub(super) struct Memo {
    seen: FxHashSet<u128>,
    /// The index in `visits` of the latest visit of each fingerprint.
    latest: FxHashMap<u128, u32>,
    visits: Vec<MemoVisit>,
    uses: Interner<Uses>,
    /// How many earlier visits [`Memo::add_used`] has looked at.
    comparisons: u64,
}

#[derive(Clone, Copy, Debug)]
struct MemoVisit {
    /// The pending calls that the visit used, as an ID of [`Memo::uses`].
    uses: u32,
    /// The previous visit of the same fingerprint.
    previous: Option<u32>,
}

impl Memo {
    /// Adds a configuration by its fingerprint alone. Returns true if the configuration is new.
    pub fn add(&mut self, fingerprint: u128) -> bool {
        self.seen.insert(fingerprint)
    }

    /// Adds a configuration. Returns false if an earlier visit used a subset of these pending
    /// calls.
    pub fn add_used(&mut self, fingerprint: u128, used: &Uses) -> bool {
        let previous = self.latest.get(&fingerprint).copied();
        let mut next = previous;
        while let Some(index) = next {
            self.comparisons += 1;
            let visit = self.visits[index as usize];
            if self.uses.value(visit.uses).is_within(used) {
                return false;
            }
            next = visit.previous;
        }
        let index = u32::try_from(self.visits.len()).expect("the state budget is below 2^32");
        self.visits.push(MemoVisit { uses: self.uses.intern(used.clone()), previous });
        self.latest.insert(fingerprint, index);
        true
    }

    /// The work of [`Memo::add_used`], in steps of a budget. With many pending calls, it exceeds
    /// the work of the search itself.
    pub fn steps(&self) -> u64 {
        self.comparisons / COMPARISONS_PER_STEP
    }

    pub fn len(&self) -> usize {
        self.seen.len() + self.visits.len()
    }
}
