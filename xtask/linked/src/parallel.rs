//! Runs simulations on all cores.

use std::sync::Mutex;

use seedbed_scenarios::util::threads::parallel_for;

/// Calls `work` on every item in parallel. `done` receives each item's index and result, in any
/// order.
pub fn on_all_cores<T: Sync, R>(
    items: &[T],
    work: impl Fn(&T) -> R + Sync,
    done: impl FnMut(usize, R) + Send,
) {
    silence_node_panics();
    let done = Mutex::new(done);
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    parallel_for(cores, items.len(), &|index| {
        let result = work(&items[index]);
        let mut done = done.lock().expect("no other thread has panicked");
        done(index, result);
        true
    });
}

/// Prints only the panics of this package. A planted bug may make a handler panic, which is an
/// expected way for a run to fail.
fn silence_node_panics() {
    std::panic::set_hook(Box::new(|info| {
        if info.location().is_some_and(|place| place.file().starts_with("xtask")) {
            eprintln!("{info}");
        }
    }));
}
