//! Generates sequences of calls, and compares each result with that of the real kernel.
//!
//! By default the sequences are few and fixed. `cargo xtask audit linux/differential` tries many
//! new ones.

mod files;
mod sockets;

use std::fmt::Debug;

use nix::errno::Errno;
use proptest::prelude::*;
use proptest::test_runner::{RngSeed, TestRunner};
use serde::Serialize;

use crate::harness::{Runtime, Subject, Trial};

const CASES_DEFAULT: u64 = 16;

fn setting(variable: &str) -> Option<u64> {
    Some(std::env::var(variable).ok()?.parse().expect("a number"))
}

/// `interpreter` reads a sequence from its input, and records the result of each call.
fn compare<S>(runtime: Runtime, sequences: S, interpreter: Subject)
where
    S: Strategy<Value: Serialize>,
{
    let seed = setting("DIFFERENTIAL_SEED").unwrap_or(0);
    let cases = setting("DIFFERENTIAL_CASES").unwrap_or(CASES_DEFAULT) as u32;
    let mut runner = TestRunner::new(ProptestConfig {
        cases,
        rng_seed: RngSeed::Fixed(seed),
        // A runtime must not pass by refusing most sequences.
        max_global_rejects: cases,
        max_shrink_iters: 300,
        failure_persistence: None,
        ..ProptestConfig::default()
    });
    let result = runner.run(&sequences, |sequence| {
        let input = serde_json::to_string(&sequence).unwrap();
        let trial = Trial::new(runtime, interpreter).input(input);
        let (real, run) = (trial.run_natively(), trial.run(seed));
        let Some(differences) = run.differences_from(&real) else { return Ok(()) };
        if run.is_not_simulated() && real.starts_with(&run.entries) {
            return Err(TestCaseError::reject(run.describe()));
        }
        // Another process of the real machine can take a port that the sequence has closed.
        prop_assume!(trial.run_natively() == real, "the native results vary");
        Err(TestCaseError::fail(differences))
    });
    if let Err(error) = result {
        panic!("DIFFERENTIAL_SEED={seed} differs from Linux: {error}\n{runner}");
    }
}

/// The result of a C function, as the text of an entry.
fn checked<T: Debug + PartialEq + From<i8>>(result: T) -> nix::Result<String> {
    if result == T::from(-1) { Err(Errno::last()) } else { Ok(format!("{result:?}")) }
}

/// Describes bytes by their runs, such as `3*7 4096*0`.
fn describe_bytes(bytes: &[u8]) -> String {
    let runs = bytes.chunk_by(u8::eq).map(|run| format!("{}*{}", run.len(), run[0]));
    Vec::from_iter(runs).join(" ")
}

/// Combines up to `most` of the flags.
fn some_of(flags: &'static [i32], most: usize) -> impl Strategy<Value = i32> {
    let combine = |chosen: Vec<i32>| chosen.into_iter().fold(0, |all, flag| all | flag);
    prop::sample::subsequence(flags, 0..=most).prop_map(combine)
}

/// Puts a new descriptor into a slot, and closes the old one. An empty slot holds -1.
fn replace(slot: &mut i32, descriptor: i32) -> nix::Result<String> {
    let old = std::mem::replace(slot, Errno::result(descriptor)?);
    unsafe { libc::close(old) };
    Ok(String::new())
}
