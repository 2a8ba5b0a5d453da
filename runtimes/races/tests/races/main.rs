//! Tests of the switch points. Cargo.toml builds this package without optimisation, as users do.

#![expect(clippy::disallowed_methods, reason = "hosted code may start threads")]

mod counters;
mod guide;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod messages;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod optimised;
mod switches;

/// Runs two tasks at once.
async fn twice<F: Future<Output = ()> + Send + 'static>(task: impl Fn() -> F) {
    for handle in [tokio::spawn(task()), tokio::spawn(task())] {
        handle.await.unwrap();
    }
}

fn leak<T>(value: T) -> &'static T {
    Box::leak(Box::new(value))
}
