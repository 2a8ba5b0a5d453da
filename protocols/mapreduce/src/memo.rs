//! Remembers the results of a job's functions, for later attempts and later seeds.
//!
//! The seeds of a sweep usually have the same input, and computing its tasks costs more than
//! simulating the cluster. The functions must be deterministic, so no run of a correct job depends
//! on this file. To reveal one that is not, a result is computed several times at first, and then
//! again at ever longer intervals. After any difference, it is never used again.

use std::any::TypeId;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use seedbed_services::jobs::JobSpec;
use seedbed_sim::codec;
use serde::Serialize;

use crate::compute::TaskError;
use crate::jobs::SideEffects;

/// The memory of one memo. It forgets everything when it is full.
const BYTES_MAX: usize = 32 << 20;
/// An entry needs about this many times the bytes of its input.
const EXPANSION: usize = 4;
/// It also needs about this much for each reduce task.
const PARTITION_BYTES: usize = 256;
/// The uses of a result that always compute it.
const FIRST_USES: u64 = 4;

/// Everything on which a result may depend.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct MemoKey {
    /// The type of the [`JobSet`](crate::JobSet). Two sets may use the same name.
    jobs: TypeId,
    encoded: Vec<u8>,
    /// An estimate of the memory of its entry.
    bytes: usize,
}

impl MemoKey {
    /// Returns `None` for an input that is too large to keep.
    pub(crate) fn new(jobs: TypeId, spec: &JobSpec, input: &impl Serialize) -> Option<MemoKey> {
        let all = (&spec.run, &spec.argument, spec.reduces, input);
        let of_partitions = (spec.reduces as usize).saturating_mul(PARTITION_BYTES);
        let of_input = (codec::size_of(&all) as usize).saturating_mul(EXPANSION);
        let bytes = of_input.saturating_add(of_partitions);
        (bytes <= BYTES_MAX).then(|| MemoKey { jobs, encoded: codec::encode(&all), bytes })
    }
}

struct MemoEntry<T> {
    /// `None` if it has varied.
    result: Option<(T, SideEffects)>,
    uses: u64,
}

struct MemoContent<T> {
    entries: BTreeMap<MemoKey, MemoEntry<T>>,
    bytes: usize,
}

pub(crate) struct Memo<T>(Mutex<MemoContent<T>>);

impl<T: Clone + PartialEq> Memo<T> {
    pub(crate) const fn new() -> Memo<T> {
        Memo(Mutex::new(MemoContent { entries: BTreeMap::new(), bytes: 0 }))
    }

    /// Returns the result of `compute`, and calls it only if that is not known.
    pub(crate) fn recall(
        &self,
        key: Option<MemoKey>,
        compute: impl FnOnce() -> Result<(T, SideEffects), TaskError>,
    ) -> Result<(T, SideEffects), TaskError> {
        let Some(key) = key else { return compute() };
        let known = self.lock().take_use(&key);
        if let Some(result) = known {
            return Ok(result);
        }
        let (output, effects) = compute()?;
        let result = effects.without_seed().map(|effects| (output.clone(), effects));
        self.lock().add(key, result);
        Ok((output, effects))
    }

    fn lock(&self) -> MutexGuard<'_, MemoContent<T>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<T: Clone + PartialEq> MemoContent<T> {
    /// Returns `None` if this use must compute the result.
    fn take_use(&mut self, key: &MemoKey) -> Option<(T, SideEffects)> {
        let entry = self.entries.get_mut(key)?;
        entry.uses += 1;
        let is_check_due = entry.uses <= FIRST_USES || entry.uses.is_power_of_two();
        if is_check_due { None } else { entry.result.clone() }
    }

    /// `result` is `None` if it depends on the seed.
    fn add(&mut self, key: MemoKey, result: Option<(T, SideEffects)>) {
        if let Some(entry) = self.entries.get_mut(&key) {
            if entry.result != result {
                entry.result = None;
            }
            return;
        }
        if self.bytes + key.bytes > BYTES_MAX {
            self.entries.clear();
            self.bytes = 0;
        }
        self.bytes += key.bytes;
        self.entries.insert(key, MemoEntry { result, uses: 1 });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::jobs::ReduceEmitter;

    /// How often 20 attempts call a function, which gets the number of its call.
    fn count_calls(function: fn(u64, &mut ReduceEmitter<'_>) -> u64) -> u64 {
        let (memo, mut calls) = (Memo::new(), 0);
        for seed in 0..20 {
            let key = MemoKey { jobs: TypeId::of::<()>(), encoded: Vec::new(), bytes: 0 };
            let compute = || {
                calls += 1;
                let (mut text, mut effects) = (String::new(), SideEffects::with_seed(seed));
                let emitter = &mut ReduceEmitter { text: &mut text, effects: &mut effects };
                Ok((function(calls, emitter), effects))
            };
            memo.recall(Some(key), compute).unwrap();
        }
        calls
    }

    #[test]
    fn a_result_is_used_again_unless_it_varies_or_is_random() {
        // The uses 1 to 4, 8 and 16
        assert_eq!(count_calls(|_, _| 7), 6);
        // The uses 1 to 4, and all from 8 on
        assert_eq!(count_calls(|call, _| call.max(4)), 17);
        assert_eq!(count_calls(|_, emitter| emitter.random(1)), 20);
    }
}
