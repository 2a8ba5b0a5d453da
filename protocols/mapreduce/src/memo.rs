//! Remembers the results of a job's functions, for later attempts and later seeds.
//!
//! The seeds of a sweep usually have the same input, and computing its tasks costs more than
//! simulating the cluster. No run depends on this file: a result is used again only if it has drawn
//! no random number, and a second computation has confirmed it. A job that is not deterministic
//! therefore still shows its differences.

use std::any::TypeId;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::thread::LocalKey;

use seedbed_services::jobs::JobSpec;
use seedbed_sim::codec;
use serde::Serialize;

use crate::compute::TaskError;
use crate::jobs::SideEffects;

/// The inputs that one memo keeps. It forgets all of them when it is full.
const BYTES_MAX: usize = 4 << 20;
/// An estimate of the memory that even the smallest entry needs.
const ENTRY_BYTES: usize = 256;

/// Everything on which a result may depend.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct MemoKey {
    /// The type of the [`JobSet`](crate::JobSet). Two sets may use the same name.
    jobs: TypeId,
    encoded: Vec<u8>,
}

impl MemoKey {
    /// Returns `None` for an input that is too large to keep.
    pub(crate) fn new(jobs: TypeId, spec: &JobSpec, input: &impl Serialize) -> Option<MemoKey> {
        let all = (&spec.run, &spec.argument, spec.reduces, input);
        let fits = codec::size_of(&all) <= BYTES_MAX as u64;
        fits.then(|| MemoKey { jobs, encoded: codec::encode(&all) })
    }
}

enum Remembered<T> {
    SeenOnce(T),
    Confirmed(T),
    Varies,
}

pub(crate) struct Memo<T> {
    results: BTreeMap<MemoKey, Remembered<(T, SideEffects)>>,
    bytes: usize,
}

impl<T: Clone + PartialEq> Memo<T> {
    pub(crate) const fn new() -> RefCell<Memo<T>> {
        RefCell::new(Memo { results: BTreeMap::new(), bytes: 0 })
    }

    /// Returns the result of `compute`, and calls it only if that is not known.
    pub(crate) fn recall(
        memo: &'static LocalKey<RefCell<Memo<T>>>,
        key: Option<MemoKey>,
        compute: impl FnOnce() -> Result<(T, SideEffects), TaskError>,
    ) -> Result<(T, SideEffects), TaskError> {
        let Some(key) = key else { return compute() };
        if let Some(known) = memo.with_borrow(|memo| memo.confirmed(&key)) {
            return Ok(known);
        }
        let (output, effects) = compute()?;
        if let Some(effects) = effects.without_seed() {
            memo.with_borrow_mut(|memo| memo.add(key, (output.clone(), effects)));
        }
        Ok((output, effects))
    }

    fn confirmed(&self, key: &MemoKey) -> Option<(T, SideEffects)> {
        match self.results.get(key)? {
            Remembered::Confirmed(result) => Some(result.clone()),
            Remembered::SeenOnce(_) | Remembered::Varies => None,
        }
    }

    fn add(&mut self, key: MemoKey, result: (T, SideEffects)) {
        if let Some(known) = self.results.get_mut(&key) {
            *known = match known {
                Remembered::SeenOnce(first) if *first == result => Remembered::Confirmed(result),
                _ => Remembered::Varies,
            };
            return;
        }
        let bytes = key.encoded.len() + ENTRY_BYTES;
        if self.bytes + bytes > BYTES_MAX {
            self.results.clear();
            self.bytes = 0;
        }
        self.bytes += bytes;
        self.results.insert(key, Remembered::SeenOnce(result));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::jobs::ReduceEmitter;

    thread_local! {
        static MEMO: RefCell<Memo<u32>> = const { Memo::new() };
    }

    /// How often five attempts call a function, which gets the number of its call.
    fn count_calls(input: u8, function: fn(u32, &mut ReduceEmitter<'_>) -> u32) -> u32 {
        let mut calls = 0;
        for seed in 0..5 {
            let key = MemoKey { jobs: TypeId::of::<()>(), encoded: vec![input] };
            let compute = || {
                calls += 1;
                let mut effects = SideEffects::with_seed(seed);
                let emitter =
                    &mut ReduceEmitter { text: &mut String::new(), effects: &mut effects };
                Ok((function(calls, emitter), effects))
            };
            Memo::recall(&MEMO, Some(key), compute).unwrap();
        }
        calls
    }

    #[test]
    fn only_a_confirmed_result_without_random_numbers_is_used_again() {
        assert_eq!(count_calls(0, |_, _| 7), 2);
        assert_eq!(count_calls(1, |call, _| call.min(2)), 5);
        assert_eq!(count_calls(2, |_, emitter| emitter.random(1) as u32), 5);
    }
}
