//! `bench SIMULATOR` prints the rates of one simulator. `./compare` runs all three in turn.

#[cfg(madsim)]
mod on_madsim;
#[cfg(not(madsim))]
mod on_seedbed;
#[cfg(not(madsim))]
mod on_turmoil;
mod workloads;

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use crate::workloads::Workload;

/// Simulates a workload for some virtual time, and returns the number of received datagrams.
type Simulator = fn(Workload, Duration) -> u64;

static RECEIVED: AtomicU64 = AtomicU64::new(0);

fn count() {
    RECEIVED.store(RECEIVED.load(Relaxed) + 1, Relaxed);
}

fn take_count() -> u64 {
    RECEIVED.swap(0, Relaxed)
}

fn main() {
    let name = std::env::args().nth(1).unwrap_or_default();
    let (simulate, seconds): (Simulator, u64) = match name.as_str() {
        #[cfg(madsim)]
        "madsim" => (on_madsim::simulate, 1_000),
        #[cfg(not(madsim))]
        "seedbed" => (on_seedbed::simulate, 1_000),
        #[cfg(not(madsim))]
        "turmoil" => (on_turmoil::simulate, 200),
        _ => panic!("unknown simulator `{name}`"),
    };
    // Real time includes the process that seedbed starts. Each simulator uses one core.
    let measure = |workload, seconds| {
        let start = Instant::now();
        let received = simulate(workload, Duration::from_secs(seconds));
        (received as f64, start.elapsed().as_secs_f64())
    };
    let (received, ping_pong_time) = measure(Workload::PingPong, seconds);
    let (heartbeats, idle_time) = measure(Workload::Idle, 3 * seconds);
    let virtual_seconds = (3 * seconds) as f64;
    println!(
        "{name:<8} ping-pong: {:>8.0} messages/s   idle: {:>5.0} virtual s/s, at \
         {:.0} messages each",
        received / ping_pong_time,
        virtual_seconds / idle_time,
        heartbeats / virtual_seconds,
    );
}
