//! Benchmarks the linearizability checker, on Porcupine's files and on long generated histories.
//!
//! `cargo bench -p seedbed-checkers --bench linearizable -- [WORD]` runs the cases whose name
//! contains WORD.

use std::fmt;

use divan::Bencher;
use divan::counter::ItemsCount;
use seedbed_checkers::linearizable::{Rules, is_linearizable};
use seedbed_checkers::models::{
    Counter, Kv, Lock, Model, Queue, Register, Set, Stack, VersionedKv,
};
use seedbed_checkers::{Budget, History};

#[path = "../tests/random/support/fuzz.rs"]
#[expect(dead_code, reason = "shared with tests")]
mod fuzz;
#[path = "../tests/random/support/objects.rs"]
mod objects;
#[path = "../tests/support/public.rs"]
mod public;
#[path = "../tests/random/support/simulated.rs"]
mod simulated;

use simulated::Load;

const SEARCH_ALONE: Rules = Rules { polynomial: false, ..Rules::ALL };

fn main() {
    divan::Divan::default().sample_count(5).config_with_args().main();
}

/// The public files whose names begin with `prefix`, and the time that Porcupine takes for them.
struct PublicFiles {
    prefix: &'static str,
    texts: Vec<String>,
    porcupine_ms: f64,
}

impl fmt::Display for PublicFiles {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} (Porcupine: {:.1} ms)", self.prefix, self.porcupine_ms)
    }
}

fn public_files(prefix: &'static str) -> PublicFiles {
    let verdicts: serde_json::Value =
        serde_json::from_str(&public::text("verdicts.json")).expect("it is JSON");
    let mut files = PublicFiles { prefix, texts: Vec::new(), porcupine_ms: 0.0 };
    for (name, file) in verdicts.as_object().expect("it is an object") {
        if name.starts_with(prefix) {
            files.texts.push(public::text(name));
            files.porcupine_ms += file["porcupine_ms"].as_f64().expect("it was measured");
        }
    }
    files
}

fn check_all<M: Model>(
    bencher: Bencher<'_, '_>,
    model: &M,
    histories: &[History<M::Op, M::Ret>],
    rules: Rules,
) {
    let operations: usize = histories.iter().map(|history| history.operations().len()).sum();
    bencher.counter(ItemsCount::new(operations)).bench_local(|| {
        for history in histories {
            divan::black_box(is_linearizable(model, history, Budget::default(), rules));
        }
    });
}

#[divan::bench(args = [public_files("etcd")])]
fn porcupine_registers(bencher: Bencher<'_, '_>, files: &PublicFiles) {
    let histories: Vec<_> = files.texts.iter().map(|text| public::registers(text)).collect();
    check_all(bencher, &Register::new(None), &histories, Rules::ALL);
}

#[divan::bench(args = ["c01", "c10", "c50"].map(public_files))]
fn porcupine_stores(bencher: Bencher<'_, '_>, files: &PublicFiles) {
    let histories: Vec<_> = files.texts.iter().map(|text| public::stores(text)).collect();
    check_all(bencher, &Kv::new(String::new()), &histories, Rules::ALL);
}

#[derive(Clone, Copy)]
struct Variant {
    /// The share of operations that get no reply.
    pending_percent: u64,
    rules: Rules,
}

const VARIANTS: [Variant; 4] = [
    Variant { pending_percent: 0, rules: Rules::ALL },
    Variant { pending_percent: 0, rules: SEARCH_ALONE },
    Variant { pending_percent: 1, rules: Rules::ALL },
    Variant { pending_percent: 1, rules: SEARCH_ALONE },
];

impl Variant {
    fn load(self, operations: usize, clients: u32) -> Load {
        Load { operations, clients, crashes: self.pending_percent, seed: 7 }
    }
}

impl fmt::Display for Variant {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rules = if self.rules.polynomial { "all rules" } else { "search alone" };
        write!(formatter, "{} % pending, {rules}", self.pending_percent)
    }
}

#[divan::bench(args = VARIANTS)]
fn kv_unique_puts(bencher: Bencher<'_, '_>, variant: Variant) {
    let history = objects::unique_puts(variant.load(100_000, 50), 100);
    check_all(bencher, &Kv::new(String::new()), &[history], variant.rules);
}

#[divan::bench(args = VARIANTS)]
fn kv_appends(bencher: Bencher<'_, '_>, variant: Variant) {
    let history = objects::appends(variant.load(100_000, 50), 10);
    check_all(bencher, &Kv::new(String::new()), &[history], variant.rules);
}

#[divan::bench(args = VARIANTS)]
fn kv_all_operations(bencher: Bencher<'_, '_>, variant: Variant) {
    let history = objects::everything(variant.load(100_000, 50), 100);
    check_all(bencher, &Kv::new(String::new()), &[history], variant.rules);
}

#[divan::bench(args = VARIANTS)]
fn cas_register(bencher: Bencher<'_, '_>, variant: Variant) {
    let history = objects::cas_register(variant.load(100_000, 20));
    check_all(bencher, &Register::new(0), &[history], variant.rules);
}

#[divan::bench(args = VARIANTS)]
fn versioned_kv(bencher: Bencher<'_, '_>, variant: Variant) {
    let history = objects::versioned(variant.load(100_000, 20), 10);
    check_all(bencher, &VersionedKv::new(), &[history], variant.rules);
}

#[divan::bench(args = VARIANTS)]
fn counter(bencher: Bencher<'_, '_>, variant: Variant) {
    let history = objects::counter(variant.load(10_000, 10));
    check_all(bencher, &Counter::new(0), &[history], variant.rules);
}

#[divan::bench(args = VARIANTS)]
fn set_of_50_elements(bencher: Bencher<'_, '_>, variant: Variant) {
    let history = objects::set_elements(variant.load(100_000, 20), 50);
    check_all(bencher, &Set::new(), &[history], variant.rules);
}

#[divan::bench(args = VARIANTS)]
fn growing_set(bencher: Bencher<'_, '_>, variant: Variant) {
    let history = objects::growing_set(variant.load(10_000, 20), 100);
    check_all(bencher, &Set::new(), &[history], variant.rules);
}

#[divan::bench(args = VARIANTS)]
fn queue_of_unique_values(bencher: Bencher<'_, '_>, variant: Variant) {
    let history = objects::queue(variant.load(10_000, 10), u64::MAX);
    check_all(bencher, &Queue::new(), &[history], variant.rules);
}

#[divan::bench(args = VARIANTS)]
fn queue_of_5_values(bencher: Bencher<'_, '_>, variant: Variant) {
    let history = objects::queue(variant.load(1_000, 5), 5);
    check_all(bencher, &Queue::new(), &[history], variant.rules);
}

#[divan::bench(args = VARIANTS)]
fn stack(bencher: Bencher<'_, '_>, variant: Variant) {
    let history = objects::stack(variant.load(1_000, 5));
    check_all(bencher, &Stack::new(), &[history], variant.rules);
}

#[divan::bench(args = VARIANTS)]
fn lock(bencher: Bencher<'_, '_>, variant: Variant) {
    let history = objects::lock(variant.load(10_000, 10));
    check_all(bencher, &Lock, &[history], variant.rules);
}
