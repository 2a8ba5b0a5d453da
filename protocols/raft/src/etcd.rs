//! The preset `etcd`, and the behaviour that only it needs. File names are those of etcd 3.4.23.
//! docs/reference/fidelity.md compares the results with the real program.

use std::time::Duration;

use seedbed_common::Preset;
use seedbed_common::generate::json;

use crate::message::Message;
use crate::node::{Ctx, Raft, Timer};
use crate::params::RaftParams;

pub(crate) fn presets() -> Vec<Preset> {
    let params = json!({
        // The defaults of `--heartbeat-interval`, `--election-timeout`, `--pre-vote` and
        // `--snapshot-count`.
        "heartbeat": "100ms",
        "election_timeout": ["1s", "2s"],
        "pre_vote": false,
        "snapshot_entries": 100_000,
        // `tickElection` and `stepLeader` in raft/raft.go.
        "ticks": true,
        "announce_commits": true,
        // One loop in etcdserver/raft.go ticks, sends, and waits for the write-ahead log.
        "waits_for_disk": true,
        // `CheckQuorum`, `maxInflightMsgs` and `maxSizePerMsg` in etcdserver/raft.go. etcd limits a
        // batch only by its size.
        "check_quorum": true,
        "window": 512,
        "batch_size": "1MiB",
        "batch_max": 10_000,
        // A leader that still hears from a majority stays, even if one link is cut (etcd#8129).
        "avoid_cut_links": false,
        // etcdserver/api/rafthttp sends each peer 2.2 messages a second: two link heartbeats in
        // 5/3 s, and two probes and two answers in 4 s.
        "keep_alive": "455ms",
    });
    // TCP and IP take 52 bytes. The rest is fitted to the traffic of three and five hosts.
    let network = json!({ "transport": "stream", "overhead": "100B" });
    vec![Preset { name: "etcd", about: "etcd 3.4 with its default flags", params, network }]
}

impl Raft {
    /// Whether this leader must hold back heartbeats and entries, because
    /// its sync has lasted for a whole heartbeat.
    #[inline]
    pub(crate) fn is_blocked_by_disk(&self) -> bool {
        self.params.waits_for_disk
            && self.as_leader().is_some_and(|leader| leader.sync_age.is_some_and(|age| age >= 2))
    }

    pub(crate) fn set_keep_alive_timer(&self, ctx: &mut Ctx<'_>) {
        if let Some(interval) = self.params.keep_alive {
            ctx.set_timer(Timer::KeepAlive, interval.duration());
        }
    }

    pub(crate) fn send_keep_alives(&self, ctx: &mut Ctx<'_>) {
        for host in self.members().hosts() {
            if host != ctx.me() {
                ctx.send(host, Message::KeepAlive);
            }
        }
        self.set_keep_alive_timer(ctx);
    }
}

/// The instants at which a host ticks. No timer fires at them.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ticks {
    length_ns: u64,
    /// Real hosts start at unrelated times, so each boot has a random phase.
    phase_ns: u64,
}

impl Ticks {
    pub(crate) fn start(ctx: &mut Ctx<'_>, params: &RaftParams) -> Option<Ticks> {
        let length_ns = params.heartbeat.0;
        params.ticks.then(|| Ticks { length_ns, phase_ns: ctx.rng().below(length_ns) })
    }

    /// The time until a timeout fires that starts at `start`. It ends at a tick, and the tick in
    /// progress counts as a whole one.
    pub(crate) fn delay(self, start: Duration, timeout: Duration) -> Duration {
        let since_tick_ns = (start.as_nanos() as u64 + self.phase_ns) % self.length_ns;
        let count = (timeout.as_nanos() as u64 / self.length_ns).max(1);
        Duration::from_nanos(count * self.length_ns - since_tick_ns)
    }
}

#[test]
fn a_lease_ends_before_a_follower_has_counted_its_ticks() {
    let heartbeat = seedbed_common::units::Nanos::from_millis(40);
    let params = RaftParams { ticks: true, heartbeat, ..RaftParams::default() };
    let ticks = Ticks { length_ns: heartbeat.0, phase_ns: heartbeat.0 - 1 };
    assert!(params.lease() < ticks.delay(Duration::ZERO, params.election_timeout_min()));
}

#[test]
fn a_timeout_ends_at_a_tick() {
    let millis = Duration::from_millis;
    let ticks = Ticks { length_ns: 100_000_000, phase_ns: 30_000_000 };
    assert_eq!(ticks.delay(millis(70), millis(1_099)), millis(1_000));
    assert_eq!(ticks.delay(millis(169), millis(1_000)), millis(901));
}
