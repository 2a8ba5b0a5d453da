//! The options of Cassandra.

use seedbed_common::options;
use seedbed_common::units::Nanos;
use seedbed_services::kv::Consistency;

use super::Bug;
use crate::dynamo::replica::RingParams;

options! {
    /// The options of Cassandra.
    pub struct CassandraParams {
        /// The ring and its background work.
        #[nested(RingParams::schema)]
        pub ring: RingParams = RingParams::default(),
        /// The level of a read that names none: `one`, `quorum`, `local-quorum`, `all` or `serial`.
        pub read: Consistency = Consistency::Quorum,
        /// The level of a write that names none. It must not be `serial`.
        pub write: Consistency = Consistency::Quorum,
        /// Whether a read asks all replicas for the row at once, and takes the first replies.
        pub speculate: bool = false,
        /// Whether a read writes the merged row back to the replicas that were behind.
        pub read_repair: bool = true,
        /// How long a tombstone is kept. It must exceed the longest outage plus the time to repair.
        #[range("0s..87600h", usual = "1s..1000h")]
        pub grace: Nanos = Nanos::from_secs(10 * 24 * 3600),
        /// A coordinator keeps no hints for a host that has been down for this long.
        #[range("0s..87600h", usual = "0s..24h")]
        pub hint_window: Nanos = Nanos::from_secs(3 * 3600),
        /// How often a replica syncs its commit log. It then acknowledges writes before the sync.
        #[range("1ms..1000h", usual = "10ms..1min")]
        pub sync_period: Option<Nanos> = None,
        /// The step of timestamps. Writes within one step tie.
        #[range("1ns..1000h", usual = "1us..1s")]
        pub resolution: Nanos = Nanos(1000),
        /// The threshold of the phi accrual failure detector.
        #[range("1..16", usual = "3..16")]
        pub phi: u32 = 8,
        /// How long a coordinator waits for replicas in each step.
        #[range("1ms..1000h", usual = "10ms..10s")]
        pub timeout: Nanos = Nanos::from_millis(80),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}
