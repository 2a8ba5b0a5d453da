//! The options of Raft.

use std::num::NonZeroU32;
use std::time::Duration;

use seedbed_common::options;
use seedbed_common::units::{Nanos, Size};
use seedbed_sim::NodeId;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};

use crate::bugs::Bug;

const DRIFT_PPM_MAX: u32 = 100_000;

options! {
    /// The options of Raft, set in a scenario's `params`.
    pub struct RaftParams {
        /// The range of the random election timeout. A host starts an election if it hears from no
        /// leader for this long. The paper suggests 150 to 300 ms (section 9.3). The lower bound
        /// must be well above `heartbeat` plus the message latency, or healthy leaders are deposed.
        /// A narrow range causes repeated split votes.
        #[range("1ns..1000h", usual = "10ms..10s")]
        #[serde(deserialize_with = "ordered_range")]
        pub election_timeout: [Nanos; 2] = [Nanos::from_millis(150), Nanos::from_millis(300)],
        /// The interval between a leader's heartbeats. Heartbeats also trigger retransmission and
        /// carry the commit index, so followers lag by up to this time. Use a third of the shortest
        /// election timeout to tolerate one lost heartbeat. Much shorter intervals only add
        /// traffic.
        #[range("1ns..1000h", usual = "1ms..10s")]
        pub heartbeat: Nanos = Nanos::from_millis(50),
        /// Whether a host counts its election timeout in ticks of one `heartbeat`, as etcd does.
        /// Hosts tick at different instants, so a voter may still trust the old leader when the
        /// first candidate asks. That election fails, and the failover takes a second timeout.
        pub ticks: bool = false,
        /// Whether a leader announces each commit at once, as etcd does. Followers then apply
        /// entries sooner, but a single write takes twice the messages.
        pub announce_commits: bool = false,
        /// How often each member sends an empty message to each other one. Raft needs none, but
        /// a transport such as etcd's checks its links that way. Idle traffic then grows with the
        /// square of the cluster's size.
        #[range("1ms..1000h", usual = "400ms..10s")]
        pub keep_alive: Option<Nanos> = None,
        /// The maximum number of entries in an append-entries message. With 1, a lagging follower
        /// needs one message for each missed entry.
        #[range("1..1000000", usual = "1..10000")]
        pub batch_max: u32 = 1024,
        /// The maximum size of the entries in an append-entries message. The entry that reaches it
        /// is the last one. A leader starts with smaller messages, and keeps them small on a thin
        /// link.
        #[range("1B..1GiB", usual = "1KiB..16MiB")]
        pub batch_size: Size = Size(64 << 10),
        /// The maximum number of unacknowledged messages with entries per follower (thesis, section
        /// 10.2.2). With 1, requests accumulate into batches, which saves messages but adds up to a
        /// round trip of latency. A larger window causes more retransmissions on a network that
        /// reorders, and can saturate a follower's disk, because each message costs a sync.
        #[range("1..1000000", usual = "1..512")]
        pub window: u32 = 4,
        /// Whether a leader sends entries to its followers while it writes them to its own disk
        /// (thesis, section 10.2.1). `false` adds the leader's disk latency to every commit.
        pub parallel_write: bool = true,
        /// Whether a leader sends neither heartbeats nor entries while one of its syncs takes
        /// longer than a `heartbeat`, as in etcd. If its disk hangs, the followers then replace it
        /// after one election timeout.
        pub waits_for_disk: bool = false,
        /// Whether a new leader appends a no-op entry (section 8). A leader must commit an entry of
        /// its own term before it can commit earlier entries, serve reads or change the membership.
        /// With `false`, these wait for the next client append, possibly forever. Use `false` when
        /// the index of a client's command matters, as in course labs.
        pub noop: bool = true,
        /// Whether a host starts an election only after confirming that a majority would vote for
        /// it (thesis, section 9.6). Without pre-vote, a partitioned host rejoins with a high term
        /// and deposes a healthy leader. It costs one round trip per election.
        pub pre_vote: bool = true,
        /// Whether a leader steps down after an election timeout without replies from a majority
        /// (thesis, section 6.2). The leader also steps down when its disk stalls for four to
        /// eight of the longest election timeouts. In addition, hosts with an active leader ignore
        /// candidates (end of section 6). Without this option, a leader that can send but not
        /// receive remains leader, and removed hosts disrupt the cluster.
        pub check_quorum: bool = true,
        /// Whether a leader that cannot reach a voter hands over to a follower that can. The voter
        /// reports the cut link in its pre-votes, so this needs `pre_vote`. Neither the paper nor
        /// etcd has this rule. Without it, the leader stays, and the voter serves no read until the
        /// link is back.
        pub avoid_cut_links: bool = true,
        /// How a leader confirms its leadership before it answers a read: `index` (a round of
        /// heartbeats) or `lease` (no messages, but needs bounded clock drift).
        pub reads: Reads = Reads::Index,
        /// The maximum clock drift that leases assume, in parts per million. Leases are shortened
        /// accordingly. A larger actual drift can cause stale reads.
        #[range("0..100000", usual = "0..20000")]
        pub clock_drift_ppm: u32 = 500,
        /// The algorithm for membership changes: `joint` (joint consensus) or `single` (one voter
        /// at a time).
        pub membership: Membership = Membership::Joint,
        /// A host takes a snapshot after this number of applied entries (section 7). The log keeps
        /// the entries since the previous snapshot, so slightly lagging followers need no snapshot.
        /// Omit it to disable this threshold. A snapshot of the `log` service has all entries, so
        /// beyond 600 of them, the log must also have grown by an eighth.
        #[range("1..1000000000", usual = "1..100000")]
        pub snapshot_entries: Option<NonZeroU32> = None,
        /// A host takes a snapshot when its log has grown by this size since the last one. Omit it
        /// to disable this threshold. Beyond 600 entries of the `log` service, the log must also
        /// have grown by an eighth.
        #[range("0B..1024GiB", usual = "100B..1GiB")]
        pub snapshot_size: Option<Size> = None,
        /// The maximum size of a snapshot chunk. One chunk is in flight at a time, so each takes a
        /// round trip. A leader starts with smaller chunks, and keeps them small on a thin link.
        #[range("1B..1GiB", usual = "16B..16MiB")]
        pub snapshot_chunk: Size = Size(16 << 10),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
        /// Whether another protocol embeds Raft and supplies the snapshots. That protocol sets this
        /// field.
        #[serde(skip)]
        pub embedded: bool = false,
        /// The initial members, if they are not all hosts. The embedding protocol sets this field.
        #[serde(skip)]
        pub members: Option<Vec<NodeId>> = None,
        /// The group that this node's notes name, on a host in several groups. The embedding
        /// protocol sets this field.
        #[serde(skip)]
        pub group: Option<u32> = None,
    }
}

/// How a leader confirms its leadership before it answers a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reads {
    /// A majority acknowledges a heartbeat sent after the read arrived (section 8; thesis, section
    /// 6.4). This costs a round trip and does not depend on clocks.
    Index,
    /// A majority acknowledged a heartbeat so recently that no other leader can exist yet (thesis,
    /// section 6.4.1). This needs no messages, but is safe only with bounded clock drift. Hosts
    /// with an active leader ignore candidates, as with `check_quorum`.
    Lease,
}

/// The algorithm for membership changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Membership {
    /// Joint consensus (section 6): any change takes two steps.
    Joint,
    /// One voter at a time (thesis, section 4.1), so old and new majorities overlap.
    Single,
}

impl RaftParams {
    /// The shortest election timeout.
    pub fn election_timeout_min(&self) -> Duration {
        let [shortest, _] = self.election_timeout;
        shortest.duration()
    }

    /// The longest election timeout.
    pub fn election_timeout_max(&self) -> Duration {
        let [shortest, longest] = self.election_timeout;
        longest.max(shortest).duration()
    }

    /// The shortest time for which a follower waits for its leader. With `ticks`, the first tick
    /// can come at once.
    pub(crate) fn shortest_wait(&self) -> Duration {
        if !self.ticks {
            return self.election_timeout_min();
        }
        let ([Nanos(shortest), _], Nanos(tick)) = (self.election_timeout, self.heartbeat);
        Duration::from_nanos((shortest / tick).saturating_sub(1) * tick)
    }

    /// Whether a host that hears from a leader ignores candidates.
    pub fn has_leader_stickiness(&self) -> bool {
        self.check_quorum || self.reads == Reads::Lease
    }

    /// Whether a voter that is cut off from the leader tells the other voters.
    pub(crate) fn reports_cut_links(&self) -> bool {
        self.pre_vote && self.avoid_cut_links
    }

    /// The time between two heartbeats.
    pub fn heartbeat(&self) -> Duration {
        self.heartbeat.duration()
    }

    /// The lease duration on the leader's clock, from the start of a confirmed round. Followers
    /// withhold votes for the shortest election timeout. The lease is shorter, because the
    /// followers' clocks may run fast while the leader's clock runs slow.
    pub fn lease(&self) -> Duration {
        let millionths = 1_000_000 - 2 * self.clock_drift_ppm.min(DRIFT_PPM_MAX);
        self.shortest_wait() * millionths / 1_000_000
    }
}

fn ordered_range<'de, D: Deserializer<'de>>(deserializer: D) -> Result<[Nanos; 2], D::Error> {
    let [low, high] = <[Nanos; 2]>::deserialize(deserializer)?;
    if low > high {
        return Err(D::Error::custom(
            "the lower bound must come first, as in [\"150ms\", \"300ms\"]",
        ));
    }
    Ok([low, high])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_read_as_scenarios_write_them() {
        let text =
            r#"{ "election_timeout": ["1s", "2s"], "noop": false, "bug": "prior-term-commit" }"#;
        let params: RaftParams = serde_json::from_str(text).expect("good options");
        assert_eq!(params.election_timeout_min(), Duration::from_secs(1));
        assert_eq!(params.election_timeout_max(), Duration::from_secs(2));
        assert_eq!(params.heartbeat(), Duration::from_millis(50));
        assert_eq!((params.noop, params.bug), (false, Some(Bug::PriorTermCommit)));
    }

    #[test]
    fn options_that_cannot_work_are_refused() {
        let wrong = |text: &str| {
            serde_json::from_str::<RaftParams>(text).expect_err("bad options").to_string()
        };
        assert!(wrong(r#"{ "election_timeout": ["2s", "1s"] }"#).contains("lower bound"));
        assert!(wrong(r#"{ "snapshot_entries": 0 }"#).contains("nonzero"));
        assert!(wrong(r#"{ "reads": "leases" }"#).contains("unknown variant"));
        assert!(wrong(r#"{ "heart_beat": "50ms" }"#).contains("unknown field"));
        assert!(wrong(r#"{ "bug": "no-such-bug" }"#).contains("unknown variant"));
    }

    /// A lease ends before any election timeout, even if the leader has the slowest allowed clock
    /// and a follower has the fastest.
    #[test]
    fn a_lease_ends_before_any_follower_may_vote() {
        for ppm in [0, 500, 20_000, DRIFT_PPM_MAX] {
            let params = RaftParams { clock_drift_ppm: ppm, ..RaftParams::default() };
            let lease = params.lease().as_nanos() * 1_000_000 / u128::from(1_000_000 - ppm);
            let seen = lease * u128::from(1_000_000 + ppm) / 1_000_000;
            let shortest = params.election_timeout_min().as_nanos();
            assert!(seen <= shortest && seen * 10 > shortest * 9 - shortest, "{ppm}: {seen}");
        }
    }
}
