//! The options of Raft.

use std::num::NonZeroU32;
use std::time::Duration;

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};

use super::bugs::Bug;
use seedbed_services::options::options;
use seedbed_services::units::{Nanos, Size};

/// The most that `clock_drift_ppm` may be.
const DRIFT_PPM_MAX: u32 = 100_000;

options! {
    /// The options of Raft, as a scenario's `params` give them.
    pub struct Params {
        /// A follower that hears from no leader for a time drawn uniformly from this range becomes
        /// a candidate; so does a candidate that neither wins nor loses. The paper suggests 150 to
        /// 300 ms (section 9.3). The lower bound must be well above `heartbeat` plus the time that
        /// a message takes, or healthy leaders are deposed; a narrow range makes elections split
        /// again and again.
        #[range("1ns..1000h", usual = "10ms..10s")]
        #[serde(deserialize_with = "ordered_range")]
        pub election_timeout: [Nanos; 2] = [Nanos::from_millis(150), Nanos::from_millis(300)],
        /// How often a leader tells its followers that it is alive. It also sends lost entries
        /// again and spreads the commit index, so followers lag by up to this. A third of the lower
        /// election timeout, or less, survives the loss of single messages. Much less is only
        /// traffic.
        #[range("1ns..1000h", usual = "1ms..10s")]
        pub heartbeat: Nanos = Nanos::from_millis(50),
        /// How many entries an append-entries message carries at most. 64 keeps messages short
        /// beside what an election timeout allows; 1 makes a follower that was away take a round
        /// trip for each entry that it missed.
        #[range("1..1000000", usual = "1..10000")]
        pub batch_max: u32 = 64,
        /// How many messages with entries may be on their way to a follower before it has answered
        /// the first (thesis, section 10.2.2). With 1, what clients ask meanwhile gathers into one
        /// batch: fewer messages, and a round trip more until a busy leader's newest entry is sent.
        /// On a network that reorders, more of them in flight are more that come out of order and
        /// are sent again.
        #[range("1..1000000", usual = "1..256")]
        pub window: u32 = 4,
        /// Whether a leader sends entries to its followers while its own disk still writes them
        /// (thesis, section 10.2.1). `false` adds its disk's latency to every commit.
        pub parallel_write: bool = true,
        /// Whether a new leader appends an entry without a command (section 8). Until a leader has
        /// committed an entry of its own term it cannot commit earlier ones, nor answer a read, nor
        /// change the membership: with `false`, all of them wait for the next append of a client,
        /// and reads after the last append are refused for ever if a leader was elected since.
        /// `false` is for experiments in which the index of a client's command matters, as in
        /// course labs.
        pub noop: bool = true,
        /// Whether a host asks around before it begins an election, and begins none unless a
        /// majority would vote for it (thesis, section 9.6). Without it, a host that was cut off
        /// comes back with a high term and deposes a healthy leader. Costs a round trip an
        /// election.
        pub pre_vote: bool = true,
        /// Whether a leader that no majority answers for an election timeout steps down (thesis,
        /// section 6.2), and hosts that hear from a leader ignore candidates (section 6, at its
        /// end). Without it, a leader that can send but not receive stays in office, and hosts that
        /// were removed disturb those that were not. This option also makes a leader step down when
        /// its disk stalls for four of the longest election timeouts.
        pub check_quorum: bool = true,
        /// How a leader makes sure that it still leads before it answers a read.
        pub reads: Reads = Reads::Index,
        /// With leases: by how many millionths the clock of any host may run too fast or too slow.
        /// A lease ends that much earlier. A clock that is worse makes stale reads.
        #[range("0..100000", usual = "0..20000")]
        pub clock_drift_ppm: u32 = 500,
        /// How the cluster passes from one configuration to another.
        pub membership: Membership = Membership::Joint,
        /// A host takes a snapshot after this number of applied entries (section 7).
        /// The log keeps what was appended since the snapshot before, so that followers that lag a
        /// little need none. Never, if absent.
        #[range("1..1000000000", usual = "1..100000")]
        pub snapshot_entries: Option<NonZeroU32> = None,
        /// A host takes a snapshot when its log takes so much of its disk, and did not while it
        /// took the last one. Never, if absent. A snapshot holds all that a client can read, so its
        /// size grows with the log's history: a size well above that of a few hundred entries saves
        /// work.
        #[range("0B..1024GiB", usual = "100B..1GiB")]
        pub snapshot_size: Option<Size> = None,
        /// A snapshot is sent in pieces of at most this size. One piece is on its way at a time, so
        /// a snapshot takes a round trip for each.
        #[range("1B..1GiB", usual = "16B..16MiB")]
        pub snapshot_chunk: Size = Size(16 << 10),
        /// Plants a published bug.
        pub bug: Option<Bug> = None,
        /// Whether another protocol keeps its state in this log, and so gives it its snapshots. It
        /// says so itself.
        #[serde(skip)]
        pub hosted: bool = false,
    }
}

/// How a leader makes sure that it still leads before it answers a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reads {
    /// It hears from a majority after the read has come (section 8; thesis, section 6.4): a round
    /// trip each, and safe whatever clocks do.
    Index,
    /// It has heard from a majority so lately that none of them can have voted for another (thesis,
    /// section 6.4.1): no messages, and only as safe as the clocks. Needs `check_quorum`.
    Lease,
}

/// How the cluster passes from one configuration to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Membership {
    /// Through one that is both (section 6): any change in two steps.
    Joint,
    /// One host at a time (thesis, section 4.1): majorities that differ by one host overlap.
    Single,
}

impl Params {
    /// The bounds between which election timeouts are drawn.
    pub fn election_timeout(&self) -> (Duration, Duration) {
        let [low, high] = self.election_timeout;
        (Duration::from_nanos(low.0), Duration::from_nanos(high.0.max(low.0)))
    }

    /// Whether a host that hears from a leader ignores candidates.
    pub fn is_loyal(&self) -> bool {
        self.check_quorum || self.reads == Reads::Lease
    }

    /// The time between two heartbeats.
    pub fn heartbeat(&self) -> Duration {
        Duration::from_nanos(self.heartbeat.0)
    }

    /// How long after it has asked a majority, on its own clock, a leader may rely on their answer.
    /// They grant no other vote within the shortest election timeout; their clocks may run fast
    /// meanwhile, and the leader's slow.
    pub fn lease(&self) -> Duration {
        let millionths = 1_000_000 - 2 * self.clock_drift_ppm.min(DRIFT_PPM_MAX);
        self.election_timeout().0 * millionths / 1_000_000
    }
}

fn ordered_range<'de, D: Deserializer<'de>>(deserializer: D) -> Result<[Nanos; 2], D::Error> {
    let [low, high] = <[Nanos; 2]>::deserialize(deserializer)?;
    if low > high {
        return Err(D::Error::custom("the lower bound comes first: [\"150ms\", \"300ms\"]"));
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
        let params: Params = serde_json::from_str(text).expect("good options");
        assert_eq!(params.election_timeout(), (Duration::from_secs(1), Duration::from_secs(2)));
        assert_eq!(params.heartbeat(), Duration::from_millis(50));
        assert_eq!((params.noop, params.bug), (false, Some(Bug::PriorTermCommit)));
    }

    #[test]
    fn options_that_cannot_work_are_refused() {
        let wrong =
            |text: &str| serde_json::from_str::<Params>(text).expect_err("bad options").to_string();
        assert!(wrong(r#"{ "election_timeout": ["2s", "1s"] }"#).contains("lower bound"));
        assert!(wrong(r#"{ "snapshot_entries": 0 }"#).contains("nonzero"));
        assert!(wrong(r#"{ "reads": "leases" }"#).contains("unknown variant"));
        assert!(wrong(r#"{ "heart_beat": "50ms" }"#).contains("unknown field"));
        assert!(wrong(r#"{ "bug": "no-such-bug" }"#).contains("unknown variant"));
    }

    /// While the slowest clock allowed shows a whole lease, the fastest shows no more than the
    /// shortest election timeout.
    #[test]
    fn a_lease_ends_before_any_follower_may_vote() {
        for ppm in [0, 500, 20_000, DRIFT_PPM_MAX] {
            let params = Params { clock_drift_ppm: ppm, ..Params::default() };
            let lease = params.lease().as_nanos() * 1_000_000 / u128::from(1_000_000 - ppm);
            let seen = lease * u128::from(1_000_000 + ppm) / 1_000_000;
            let shortest = params.election_timeout().0.as_nanos();
            assert!(seen <= shortest && seen * 10 > shortest * 9 - shortest, "{ppm}: {seen}");
        }
    }
}
