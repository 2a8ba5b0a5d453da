//! Shared code for the examples that measure planted bugs.

use std::path::PathBuf;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Calls `work` on every item in parallel. `done` receives each item's index and result, in any
/// order.
pub fn on_all_cores<T: Sync, R>(
    items: &[T],
    work: impl Fn(&T) -> R + Sync,
    done: impl FnMut(usize, R) + Send,
) {
    let next = AtomicUsize::new(0);
    let done = Mutex::new(done);
    let worker = || {
        loop {
            let index = next.fetch_add(1, Ordering::Relaxed);
            let Some(item) = items.get(index) else { return };
            let result = work(item);
            let mut done = done.lock().expect("no other thread has panicked");
            done(index, result);
        }
    };
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| (0..cores).for_each(|_| drop(scope.spawn(worker))));
}

/// Prints only panics of the examples themselves. A planted bug may make a handler panic, which is
/// an expected way for a run to fail.
pub fn silence_node_panics() {
    std::panic::set_hook(Box::new(|info| {
        if info.location().is_some_and(|place| place.file().contains("examples")) {
            eprintln!("{info}");
        }
    }));
}

/// The path of `file` in `docs/reference`.
pub fn reference(file: &str) -> PathBuf {
    let docs = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference");
    PathBuf::from(docs).join(file)
}
