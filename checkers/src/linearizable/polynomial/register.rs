//! A register with unique values.

use std::fmt;
use std::hash::Hash;

use super::zones::{self, Cluster};
use super::{Access, CallInterval, Decision};
use crate::interner::Interner;
use crate::models::Call;

/// Checks a register that starts as `initial`. Returns `None` if a value is written twice or
/// `access` does not recognize a call.
pub fn unique_register<'a, V, O, R>(
    initial: &'a V,
    calls: &[Call<'a, O, R>],
    access: impl Fn(&Call<'a, O, R>) -> Option<Access<'a, V>>,
) -> Option<Decision>
where
    V: Eq + Hash + fmt::Debug,
{
    // `clusters` is indexed by the interned value.
    let mut values: Interner<&V> = Interner::default();
    values.intern(initial);
    let mut clusters = vec![Cluster::default()];
    let mut reads = Vec::new();
    let mut written = vec![usize::MAX];
    for (index, call) in calls.iter().enumerate() {
        match access(call)? {
            Access::Nothing => {}
            Access::Append(_) => return None,
            Access::Read(value) => reads.push((index, value)),
            Access::Write(value) => {
                let number = values.intern(value) as usize;
                if number < clusters.len() {
                    return None;
                }
                clusters.push(Cluster::default());
                written.push(index);
            }
        }
    }
    let mut is_read = vec![false; clusters.len()];
    for (index, value) in reads {
        let Some(number) = values.find(&value) else {
            return Some(Decision::violated([index], format!("no operation wrote {value:?}")));
        };
        is_read[number as usize] = true;
        clusters[number as usize].add(1, index);
    }
    for (number, &write) in written.iter().enumerate().skip(1) {
        if is_read[number] || calls[write].ret.is_some() {
            clusters[number].add(0, write);
        }
    }
    let intervals: Vec<CallInterval> = calls.iter().map(CallInterval::of).collect();
    Some(zones::decide(&intervals, clusters))
}
