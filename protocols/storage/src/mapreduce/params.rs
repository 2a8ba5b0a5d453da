//! The options of the protocol.

use std::time::Duration;

use super::bugs::Bug;
use seedbed_services::options::options;
use seedbed_services::units::{Chance, Nanos, Size, Throughput};

options! {
    /// How jobs are run.
    #[serde(bound(deserialize = "F: Default + serde::Deserialize<'de>"))]
    pub struct Params<F> {
        /// The options of the file system that input and output are in. Its planted bugs work here,
        /// too.
        pub files: F = F::default(),
        /// How many map tasks a worker runs at once.
        #[range("0..1000", usual = "1..16")]
        pub map_slots: u32 = 1,
        /// How many reduce tasks a worker runs at once, beside them.
        #[range("0..1000", usual = "1..16")]
        pub reduce_slots: u32 = 1,
        /// How often a worker says that it is there, and asks for work.
        #[range("1ns..1000h", usual = "1ms..10s")]
        pub heartbeat: Nanos = Nanos::from_millis(500),
        /// After how long a silent worker is taken for dead: ten seconds in the lab.
        #[range("1ns..1000h", usual = "1s..10min")]
        pub worker_timeout: Nanos = Nanos::from_secs(10),
        /// After how long a task that is still running is given to an idle worker as well, where no
        /// other task waits (section 3.6, backup tasks). Never, if `null`.
        #[range("1ns..1000h", usual = "500ms..10min")]
        pub backup_after: Option<Nanos> = Some(Nanos::from_secs(10)),
        /// How many of the map tasks must be done before reduce tasks begin to fetch. All of them,
        /// in the lab.
        #[range("0%..100%", usual = "0%..100%")]
        pub reduce_after: Chance = Chance::ALWAYS,
        /// From how many workers a reduce task fetches at once.
        #[range("1..1000000", usual = "1..100")]
        pub fetches: u32 = 5,
        /// A reduce task fetches from a worker once this number of map tasks has ended there, or
        /// all have. It fetches the others later.
        #[range("1..1000000", usual = "1..1000")]
        pub fetch_batch: u32 = 1,
        /// How long a reduce task waits for what it fetches until it asks again.
        #[range("1ns..1000h", usual = "100ms..5min")]
        pub fetch_timeout: Nanos = Nanos::from_secs(2),
        /// How many bytes a map task gets through in a second, on a host of full speed.
        #[range("1B/s..1000GB/s", usual = "100B/s..10GB/s")]
        pub map_rate: Throughput = Throughput(20_000_000),
        /// How many bytes a reduce task gets through in a second, on a host of full speed.
        #[range("1B/s..1000GB/s", usual = "100B/s..10GB/s")]
        pub reduce_rate: Throughput = Throughput(20_000_000),
        /// How much of its output a reduce task writes at once.
        #[range("1B..1GiB", usual = "256B..64MiB")]
        pub piece: Size = Size(256 * 1024),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

/// How long so many bytes take at a rate.
pub(super) fn time_for(bytes: u64, rate: Throughput) -> Duration {
    let nanos = u128::from(bytes) * 1_000_000_000 / u128::from(rate.0.max(1));
    Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
}
