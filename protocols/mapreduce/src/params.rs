//! The options of the protocol.

use std::time::Duration;

use seedbed_common::options;
use seedbed_common::units::{Nanos, Probability, Size, Throughput};

use crate::bugs::Bug;

options! {
    /// How jobs are run.
    #[serde(bound(deserialize = "F: Default + serde::Deserialize<'de>"))]
    pub struct MapReduceParams<F> {
        /// How many map tasks a worker runs at once. The coordinator's value counts for all.
        #[range("0..1000", usual = "1..16")]
        pub map_slots: u32 = 1,
        /// How many reduce tasks a worker runs at once, in addition to its map tasks. The
        /// coordinator's value counts for all.
        #[range("0..1000", usual = "1..16")]
        pub reduce_slots: u32 = 1,
        /// How often a worker sends a heartbeat, which also asks for work. It must be shorter than
        /// `worker_timeout`.
        #[range("1ns..1000h", usual = "1ms..10s")]
        pub heartbeat: Nanos = Nanos::from_millis(500),
        /// How long a worker may be silent before it is presumed dead: 10 seconds in the MIT lab.
        #[range("1ns..1000h", usual = "1s..10min")]
        pub worker_timeout: Nanos = Nanos::from_secs(10),
        /// How long a task runs before an idle worker may start a backup attempt (section 3.6).
        /// `null` disables backups.
        #[range("1ns..1000h", usual = "500ms..10min")]
        pub backup_after: Option<Nanos> = Some(Nanos::from_secs(10)),
        /// How long an attempt may make no progress before its worker ends it as failed: 10 minutes
        /// in Hadoop. Reading a line, emitting, counting and waiting for map output are progress.
        /// By default, attempts never time out.
        #[range("1ns..1000h", usual = "1s..1h")]
        pub task_timeout: Option<Nanos> = None,
        /// A job fails once this number of attempts of one task have timed out or crashed: 4 in
        /// Hadoop. Attempts that are cancelled, or lost with their worker, do not count. By
        /// default, jobs never fail.
        #[range("1..1000000", usual = "1..10")]
        pub max_attempts: Option<u32> = None,
        /// The share of map tasks that must finish before reduce tasks start: 100% in the MIT lab.
        #[range("0%..100%", usual = "0%..100%")]
        pub reduce_after: Probability = Probability::ALWAYS,
        /// The maximum number of concurrent fetches per reduce task.
        #[range("1..1000000", usual = "1..100")]
        pub fetches: u32 = 5,
        /// A reduce task waits until a worker has this number of new map outputs, then fetches them
        /// together. Ignored once all map tasks have finished.
        #[range("1..1000000", usual = "1..1000")]
        pub fetch_batch: u32 = 1,
        /// A reply to a fetch ends with the map output that reaches this size, and the reduce task
        /// asks again for the rest. The reply should arrive within `fetch_timeout`, because three
        /// timeouts in a row make the map tasks run again.
        #[range("1B..1024GiB", usual = "256B..256MiB")]
        pub fetch_size: Size = Size(16 << 20),
        /// How long a reduce task waits before it retries a fetch. After six retries, the wait
        /// doubles each time.
        #[range("1ns..1000h", usual = "100ms..5min")]
        pub fetch_timeout: Nanos = Nanos::from_secs(2),
        /// The throughput of a map task on a host at full speed.
        #[range("1B/s..1000GB/s", usual = "100B/s..10GB/s")]
        pub map_rate: Throughput = Throughput(20_000_000),
        /// The throughput of a reduce task on a host at full speed.
        #[range("1B/s..1000GB/s", usual = "100B/s..10GB/s")]
        pub reduce_rate: Throughput = Throughput(20_000_000),
        /// The amount of output that a reduce task writes per request.
        #[range("1B..1GiB", usual = "256B..64MiB")]
        pub piece: Size = Size(256 * 1024),
        /// The options of the file system that stores input and output, including its planted bugs.
        pub files: F = F::default(),
        /// The map command of the job `streaming`, such as `python3 map.py`. It reads input lines,
        /// and prints lines with a key, a tab and a value. It runs without a sandbox.
        pub map: Option<String> = None,
        /// The reduce command of that job. It reads those lines, sorted by key, and prints the
        /// output.
        pub reduce: Option<String> = None,
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

/// The CPU time for computing over `bytes` on a host at full speed.
pub(crate) fn processing_time(bytes: u64, rate: Throughput) -> Duration {
    let nanos = u128::from(bytes) * 1_000_000_000 / u128::from(rate.0.max(1));
    Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
}
