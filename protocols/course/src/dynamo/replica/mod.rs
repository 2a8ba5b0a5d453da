//! The parts that Dynamo and Cassandra share (DeCandia et al., SOSP 2007, section 4).
//!
//! | file | mechanism | section |
//! |---|---|---|
//! | `ring.rs` | consistent hashing maps each key to N *home hosts* | 4.2, 4.3 |
//! | `storage.rs` | a replica merges each write into its row, and syncs it | 4.5 |
//! | `handoff.rs` | hints and moved rows go to their home hosts | 4.6, 4.9 |
//! | `repair.rs`, `merkle.rs` | two hosts compare Merkle trees and exchange differing rows | 4.7 |
//! | `stream.rs` | handoff and repair send their rows in batches, at a limited rate | |
//! | `gossip.rs` | hosts exchange the ring and their heartbeats | 4.8 |
//! | `scan.rs` | `read-all` reads each key from one home host | |
//!
//! A *row* is the replicated state of one key. There is no leader and no log. A replica merges each
//! row that it receives into its own, and the result does not depend on the order. Any message may
//! therefore arrive late or twice.
//!
//! A *hint* is a row that a host keeps for a home host that was unreachable. A row *moves* when a
//! change of the ring gives its key other home hosts. A host deletes a hint or a moved row only
//! after the receivers have it on disk.
//!
//! # Differences from the paper
//!
//! - Two hosts compare one tree over all the keys that they share, not one tree for each range.
//! - A new host serves requests at once. Its rows arrive by handoff and repair, so reads may be
//!   stale meanwhile.
//! - The initial hosts know each other from the start. A host that joins later first gossips with
//!   them, so all of them are *seeds* in the sense of section 4.8.2.

mod bugs;
mod gossip;
mod handoff;
mod invariants;
mod measures;
mod merkle;
mod message;
mod milestones;
mod params;
mod repair;
mod ring;
mod scan;
mod sent_replies;
mod storage;
mod stream;
mod view;

use std::fmt::{Debug, Display};

use seedbed_common::parts::journal;
use seedbed_services::kv::{Kv, KvOp, KvRet, Text};
use seedbed_sim::{Context, DiskResult, Node, NodeId, OpId, VecMap, codec};
use serde::Serialize;
use serde::de::DeserializeOwned;

pub(crate) use invariants::{acked_rows_kept, distinct_homes};
pub(crate) use measures::measures;
pub use message::{RingMessage, StoreTimer};
pub(crate) use milestones::milestones;
pub use params::{Placement, RingParams};
pub use ring::{Member, Ring};
pub(crate) use sent_replies::{RequiredReplies, SentReplies};
pub use storage::Storage;
pub(crate) use storage::{HintKey, Policy, flush_memtable};

/// The roles of hosts.
pub(crate) const ROLES: &[(&str, &str)] =
    &[("node", "stores rows and coordinates requests"), (PROXY, "only coordinates requests")];
const PROXY: &str = "proxy";

/// A store that builds on [`Storage`].
pub trait RingStore: Node<Service = Kv, Timer = StoreTimer> {
    /// The replicated state of one key. The default value stands for a key without writes.
    type Row: Clone + Debug + Display + Default + PartialEq + Serialize + DeserializeOwned;

    /// Merges `other` into `row`. This must be commutative, associative and idempotent.
    fn merge(params: &Self::Params, row: &mut Self::Row, other: &Self::Row);
    /// Drops the parts of a row that a compaction may remove at the wall-clock time `now_ns`.
    fn purge(_params: &Self::Params, _row: &mut Self::Row, _now_ns: i64) {}
    /// The reply to `read-all`.
    fn list(rows: VecMap<Text, Self::Row>) -> KvRet;
    /// Embeds a shared message.
    fn wrap(message: RingMessage<Self::Row>) -> Self::Message;
    /// The shared message in `message`, if it is one.
    fn unwrap(message: &Self::Message) -> Option<&RingMessage<Self::Row>>;
    /// The host's rows and hints.
    fn storage(&self) -> &Storage<Self>;
}

/// A client's operation that waits for its reply.
#[derive(Debug, Serialize)]
pub(crate) struct ClientRequest {
    pub(crate) id: OpId,
    pub(crate) op: KvOp,
}

/// A hash with which two hosts compare a value without sending it.
pub(crate) fn digest(value: &impl Serialize) -> u64 {
    journal::checksum_of(&codec::encode(value), 0)
}

/// Sends one of the messages that both stores share.
fn send<S: RingStore>(ctx: &mut Context<'_, S>, to: NodeId, message: RingMessage<S::Row>) {
    ctx.send(to, S::wrap(message));
}

/// A host crashes at any disk error, because its memory and its files may now differ.
pub(crate) fn crash_on_error<N: Node>(ctx: &mut Context<'_, N>, result: DiskResult) {
    if result.is_err() {
        ctx.crash();
    }
}
