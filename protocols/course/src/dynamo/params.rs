//! The options of Dynamo.

use seedbed_common::options;
use seedbed_common::units::Nanos;
use serde::{Deserialize, Serialize};

use crate::dynamo::Bug;
use crate::dynamo::replica::RingParams;

options! {
    /// The options of Dynamo.
    pub struct DynamoParams {
        /// The ring and its background work.
        #[nested(RingParams::schema)]
        pub ring: RingParams = RingParams::default(),
        /// R, the number of replies that a read waits for.
        #[range("1..1000", usual = "1..7")]
        pub r: u32 = 2,
        /// W, the number of acknowledgements that a write waits for.
        #[range("1..1000", usual = "1..7")]
        pub w: u32 = 2,
        /// Whether only home hosts count. Otherwise other hosts stand in for them.
        pub strict: bool = false,
        /// How concurrent writes end: as `siblings`, or with `last-write-wins` by wall clock.
        pub reconcile: Reconcile = Reconcile::Siblings,
        /// The most entries in the vector clock that a read returns. The paper uses 10.
        #[range("1..1000000", usual = "1..100")]
        pub clock_limit: Option<u32> = None,
        /// How long a coordinator waits for a replica before it considers that host down.
        #[range("1ms..1000h", usual = "10ms..10s")]
        pub timeout: Nanos = Nanos::from_millis(80),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

/// How concurrent writes end (section 6).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reconcile {
    /// The store keeps all of them, and clients merge them.
    Siblings,
    /// The store keeps only the latest timestamp, and ignores contexts.
    LastWriteWins,
}
