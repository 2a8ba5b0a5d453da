//! The options that both stores share.

use std::time::Duration;

use seedbed_common::generate::{Declaration, between, json, one_of};
use seedbed_common::units::{Nanos, Throughput};
use seedbed_common::{OPERATIONS_RESUME, options};
use serde::{Deserialize, Serialize};

options! {
    /// The options of the ring and its background work.
    pub struct RingParams {
        /// N, the number of home hosts of each key.
        #[range("1..1000", usual = "1..7")]
        pub replicas: u32 = 3,
        /// Whether each zone has N home hosts of its own.
        pub per_zone: bool = false,
        /// The number of virtual nodes of each host.
        #[range("1..4096", usual = "1..256")]
        pub tokens: u32 = 16,
        /// Whether each host draws its tokens at its first boot. By default they depend only on
        /// its name, so that a key has the same home hosts in every run.
        pub random_tokens: bool = false,
        /// How keys map to hosts: `ring`, or `modulo` the number of hosts.
        pub placement: Placement = Placement::Ring,
        /// How often a host gossips and retries its handoffs.
        #[range("1ms..1000h", usual = "50ms..10s")]
        pub gossip: Nanos = Nanos::from_millis(100),
        /// How often a host compares its rows with the next peer. `null` turns this off.
        #[range("1ms..1000h", usual = "100ms..1000h")]
        pub repair: Option<Nanos> = Some(Nanos::from_millis(500)),
        /// The rate at which a host sends the rows of handoffs and repairs, to all peers together.
        /// By default only the links limit it, and client requests may then time out.
        #[range("1kB/s..1000GB/s", usual = "100kB/s..1GB/s")]
        pub stream_rate: Option<Throughput> = None,
        /// The number of changes after which a host writes its memtable to an SSTable.
        #[range("1..1000000", usual = "1..10000")]
        pub memtable: u32 = 100,
        /// The time after its boot at which a host leaves the ring and hands its rows over. Set it
        /// for single hosts, in `hosts`.
        #[range("1ns..1000h", usual = "100ms..1h")]
        pub leave_after: Option<Nanos> = None,
    }
}

/// How keys map to hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Placement {
    /// Consistent hashing.
    Ring,
    /// The hash of the key, modulo the number of hosts.
    Modulo,
}

impl RingParams {
    /// Hints and read repair can miss a write. Only anti-entropy makes the replicas converge.
    pub(crate) fn guarantees(&self) -> Vec<&'static str> {
        if self.repair.is_some() {
            vec!["eventual-convergence", OPERATIONS_RESUME]
        } else {
            vec![OPERATIONS_RESUME]
        }
    }

    /// The time for handoff and repair to reach every replica.
    pub(crate) fn convergence_bound(&self, hosts: usize) -> Duration {
        // In each repair period, a host compares its rows with one more peer.
        let peers = hosts.max(2) as u32 - 1;
        let repair_cycle = self.repair.map_or(Duration::ZERO, Nanos::duration) * peers;
        self.gossip.duration() * 20 + repair_cycle * 2
    }

    /// The clusters of generated scenarios.
    pub(crate) fn generated_fields(&self) -> Declaration {
        let replicas = self.replicas;
        Declaration::new()
            .params(json!({ "ring": {
                "replicas": one_of([1, 2, 3, 3, 3, 4]),
                // Quorums for each zone need zones of the right size.
                "per_zone": false,
                // Without repair, a replica that has missed a write stays behind.
                "repair": between("100ms", "2s"),
                // This option is for single hosts.
                "leave_after": null,
            }}))
            .nodes(one_of([json!(replicas), between(replicas + 1, replicas + 3)]))
            // With one ring over several zones, a zone may have no replica for a local quorum.
            .zones(json!({}))
            .spare(one_of([0, 0, 1]))
    }

    /// Lets the first host leave the ring in half of the seeds.
    pub(crate) fn generated_leave(&self, fields: Declaration) -> Declaration {
        let leave_after = between(self.gossip, Nanos(10 * self.gossip.0));
        let host = json!({ "select": "n1", "params": { "ring": { "leave_after": leave_after } } });
        Declaration::one_of([fields.clone(), fields.hosts(json!([host]))])
    }
}
