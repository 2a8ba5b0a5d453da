//! `bench SIMULATOR` prints one simulator's rates per CPU second. `./compare` runs all three.

#[cfg(madsim)]
mod on_madsim;
#[cfg(not(madsim))]
mod on_seedbed;
#[cfg(all(feature = "turmoil", not(madsim)))]
mod on_turmoil;
mod workloads;

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use crate::workloads::Workload;

/// Simulates a workload for some virtual time with the seeds from 1 to the given one. Returns the
/// number of received datagrams.
type Simulator = fn(Workload, Duration, u64) -> u64;

/// One tick of turmoil, in which all hosts start.
const BOOT_TIME: Duration = Duration::from_millis(1);

static RECEIVED: AtomicU64 = AtomicU64::new(0);

fn count() {
    RECEIVED.store(RECEIVED.load(Relaxed) + 1, Relaxed);
}

#[cfg(any(madsim, feature = "turmoil"))]
fn take_count() -> u64 {
    RECEIVED.swap(0, Relaxed)
}

fn main() {
    let name = std::env::args().nth(1).unwrap_or_default();
    let (simulate, seconds, boots): (Simulator, u64, u64) = match name.as_str() {
        #[cfg(madsim)]
        "madsim" => (on_madsim::simulate, 1_000, 10_000),
        #[cfg(not(madsim))]
        "seedbed" => (on_seedbed::simulate, 1_000, 200),
        #[cfg(all(feature = "turmoil", not(madsim)))]
        "turmoil" => (on_turmoil::simulate, 200, 2_000),
        _ => panic!("unknown simulator `{name}`"),
    };
    let measure = |workload, time, seeds| {
        let start = cpu_seconds();
        let received = simulate(workload, time, seeds);
        (received as f64, cpu_seconds() - start)
    };
    let time = Duration::from_secs(seconds);
    let (received, ping_pong_time) = measure(Workload::PingPong, time, 1);
    let (heartbeats, idle_time) = measure(Workload::Idle, 3 * time, 1);
    let (_, boot_time) = measure(Workload::Boot, BOOT_TIME, boots);
    let virtual_seconds = (3 * seconds) as f64;
    println!(
        "{name:<8} ping-pong: {:>8.0} messages/s   idle: {:>5.0} virtual s/s, at \
         {:.0} messages each   boot: {:>5.0} us/seed",
        received / ping_pong_time,
        virtual_seconds / idle_time,
        heartbeats / virtual_seconds,
        boot_time * 1e6 / boots as f64,
    );
}

/// The CPU time of this process, its children, and those that they have waited for. seedbed runs
/// each seed in a child of a child. The fields are those of proc_pid_stat(5).
fn cpu_seconds() -> f64 {
    const TICKS_PER_SECOND: f64 = 100.0;
    // The last seed has sent its result, but its parent may not have waited for it yet.
    std::thread::sleep(Duration::from_millis(200));
    let own_id = std::process::id().to_string();
    let mut ticks = 0;
    for entry in std::fs::read_dir("/proc").expect("Linux has /proc").flatten() {
        let Ok(line) = std::fs::read_to_string(entry.path().join("stat")) else { continue };
        let Some((_, after_name)) = line.rsplit_once(") ") else { continue };
        let fields: Vec<&str> = after_name.split(' ').collect();
        let (parent, times) = (fields[1], &fields[11..15]);
        if entry.file_name() == *own_id || parent == own_id {
            ticks += times.iter().map(|time| time.parse::<u64>().expect("a number")).sum::<u64>();
        }
    }
    ticks as f64 / TICKS_PER_SECOND
}
