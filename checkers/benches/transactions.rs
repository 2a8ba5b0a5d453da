//! Benchmarks the transaction checker on list-append histories, excluding parsing.
//!
//! ```console
//! $ cargo bench -p seedbed-checkers --bench transactions
//! ```

#[path = "../tests/transactions/rng.rs"]
mod rng;
#[path = "../tests/transactions/store.rs"]
mod store;

use divan::Bencher;
use divan::counter::ItemsCount;
use seedbed_checkers_extra::transactions::{IsolationLevel, Options, check};

/// The numbers of transactions.
const SIZES: [usize; 3] = [10_000, 100_000, 1_000_000];

fn main() {
    divan::Divan::default().sample_count(3).config_with_args().main();
}

fn measure(bencher: Bencher<'_, '_>, level: IsolationLevel, transactions: usize) {
    let load = store::Load {
        lists: true,
        transactions,
        processes: 30,
        active_keys: 300,
        writes_per_key: 32,
        reads: 50,
    };
    let history = store::run(1, load);
    bencher.counter(ItemsCount::new(transactions)).bench_local(|| {
        let verdict = check(level, &history, &Options::default());
        assert!(verdict.is_pass(), "{verdict}");
    });
}

#[divan::bench(args = SIZES)]
fn serializable(bencher: Bencher<'_, '_>, transactions: usize) {
    measure(bencher, IsolationLevel::Serializable, transactions);
}

#[divan::bench(args = SIZES)]
fn strict_serializable(bencher: Bencher<'_, '_>, transactions: usize) {
    measure(bencher, IsolationLevel::StrictSerializable, transactions);
}

#[divan::bench(args = SIZES)]
fn snapshot_isolation(bencher: Bencher<'_, '_>, transactions: usize) {
    measure(bencher, IsolationLevel::SnapshotIsolation, transactions);
}
