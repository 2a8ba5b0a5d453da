//! A parallel loop.

use std::sync::atomic::{AtomicUsize, Ordering};

/// The usual stack size of a main thread, so that a run behaves the same on a worker thread.
pub const STACK_BYTES: usize = 8 << 20;

/// Calls `work` for each number in `0..count` on `threads` threads, including the current one. A
/// thread stops when `work` returns false.
///
/// # Panics
/// Panics if a thread cannot be spawned or a worker panics.
pub fn parallel_for(threads: usize, count: usize, work: &(dyn Fn(usize) -> bool + Sync)) {
    let next = AtomicUsize::new(0);
    let work_on = || {
        let numbers = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
        numbers.take_while(|number| *number < count).all(work);
    };
    std::thread::scope(|scope| {
        for _ in 1..threads.min(count) {
            let builder = std::thread::Builder::new().stack_size(STACK_BYTES);
            builder.spawn_scoped(scope, work_on).expect("cannot spawn a thread");
        }
        work_on();
    });
}
