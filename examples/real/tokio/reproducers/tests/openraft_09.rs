//! openraft 0.9.26 on tokio's paused clock. A copy of a node's `Disk` stands for a crash.

mod store_09;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use openraft::error::{Fatal, InstallSnapshotError, RPCError, RaftError};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use openraft::{
    CommittedLeaderId, Config, EmptyNode, Entry, EntryPayload, LogId, Membership, Raft,
    RaftNetwork, RaftNetworkFactory, StoredMembership, Vote,
};
use store_09::{Disk, INSTALL_TIME, Register, Store, Types};
use tokio::time::sleep;

const LEADER: u64 = 1;
const FOLLOWER: u64 = 2;
const OTHER_FOLLOWER: u64 = 3;
const ROUND_TRIP: Duration = Duration::from_millis(10);
/// Enough time for the nodes to finish all pending work.
const SETTLE_TIME: Duration = Duration::from_secs(1);

/// The leader's link to its follower. The follower sends no requests, so its link has no peer.
#[derive(Clone)]
struct Link {
    peer: Option<Raft<Types>>,
}

type RpcResult<T, E = RaftError<u64>> = Result<T, RPCError<u64, EmptyNode, E>>;

impl RaftNetworkFactory<Types> for Link {
    type Network = Link;

    async fn new_client(&mut self, _: u64, _: &EmptyNode) -> Link {
        self.clone()
    }
}

impl RaftNetwork<Types> for Link {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> RpcResult<AppendEntriesResponse<u64>> {
        sleep(ROUND_TRIP).await;
        Ok(self.peer.as_ref().unwrap().append_entries(request).await.unwrap())
    }

    async fn vote(
        &mut self,
        request: VoteRequest<u64>,
        _: RPCOption,
    ) -> RpcResult<VoteResponse<u64>> {
        sleep(ROUND_TRIP).await;
        Ok(self.peer.as_ref().unwrap().vote(request).await.unwrap())
    }

    async fn install_snapshot(
        &mut self,
        _: InstallSnapshotRequest<Types>,
        _: RPCOption,
    ) -> RpcResult<InstallSnapshotResponse<u64>, RaftError<u64, InstallSnapshotError>> {
        unreachable!("the leader keeps its whole log")
    }
}

struct Node {
    raft: Raft<Types>,
    store: Store,
}

impl Node {
    async fn start(id: u64, disk: Disk, peer: Option<Raft<Types>>) -> Result<Node, Fatal<u64>> {
        // Election timeouts are random, so they are off. `initialize` still starts an election.
        let config = Arc::new(Config { enable_elect: false, ..Config::default() });
        let store = Store::open(disk);
        let raft = Raft::new(id, config, Link { peer }, store.clone(), store.clone()).await?;
        Ok(Node { raft, store })
    }

    /// Stops the node, and returns its disk as it was before the shutdown.
    async fn crash(self) -> Disk {
        let disk = self.store.disk().clone();
        self.raft.shutdown().await.unwrap();
        disk
    }
}

fn members() -> Membership<u64, EmptyNode> {
    Membership::new(vec![BTreeSet::from([LEADER, FOLLOWER, OTHER_FOLLOWER])], None)
}

fn log_id(index: u64) -> LogId<u64> {
    // `initialize` writes entry 0 before the first election.
    if index == 0 { LogId::default() } else { LogId::new(CommittedLeaderId::new(1, LEADER), index) }
}

/// A request that appends and commits the entries from `first` to `last`. Entry 0 holds the
/// members, entry 1 is the leader's blank entry, and each later entry writes its own index.
fn append_request(first: u64, last: u64) -> AppendEntriesRequest<Types> {
    let entry = |index| {
        let payload = match index {
            0 => EntryPayload::Membership(members()),
            1 => EntryPayload::Blank,
            _ => EntryPayload::Normal(index),
        };
        Entry { log_id: log_id(index), payload }
    };
    AppendEntriesRequest {
        vote: Vote::new_committed(1, LEADER),
        prev_log_id: first.checked_sub(1).map(log_id),
        entries: (first..=last).map(entry).collect(),
        leader_commit: Some(log_id(last)),
    }
}

/// The test acts as the leader. It commits entries 0 to 3 on a follower, and then sends a snapshot
/// up to entry 10. The follower crashes `delay` later.
async fn crash_follower_after_snapshot_arrives(delay: Duration) -> Disk {
    let follower = Node::start(FOLLOWER, Disk::default(), None).await.unwrap();
    assert!(follower.raft.append_entries(append_request(0, 3)).await.unwrap().is_success());
    sleep(SETTLE_TIME).await;
    assert_eq!(follower.store.register().value, 3);

    let membership = StoredMembership::new(Some(log_id(0)), members());
    let snapshot = Register { applied: Some(log_id(10)), membership, value: 10 }.to_snapshot();
    let raft = follower.raft.clone();
    tokio::spawn(async move {
        raft.install_full_snapshot(Vote::new_committed(1, LEADER), snapshot).await
    });
    sleep(delay).await;
    follower.crash().await
}

#[tokio::test(start_paused = true)]
async fn a_follower_cannot_restart_after_a_crash_during_a_snapshot_install() {
    let disk = crash_follower_after_snapshot_arrives(INSTALL_TIME / 2).await;

    // The bug: openraft has purged the log, although `install_snapshot` has not returned.
    assert_eq!(disk.purged, Some(log_id(10)));
    assert!(disk.log.is_empty());
    assert!(disk.snapshot.is_none());

    let error = Node::start(FOLLOWER, disk, None).await.err().expect("the restart must fail");
    assert_eq!(
        error.to_string(),
        "when Read LogIndex(0): \
         Failed to get log entries, expected index: [0, 4), got [None, None)"
    );
}

#[tokio::test(start_paused = true)]
async fn without_save_committed_the_follower_restarts_and_then_stops() {
    let mut disk = crash_follower_after_snapshot_arrives(INSTALL_TIME / 2).await;
    // The default `read_committed` returns `None`.
    disk.committed = None;
    let follower = Node::start(FOLLOWER, disk, None).await.unwrap();

    // With debug assertions, openraft panics on its invariant `purge_upto <= committed`. Without
    // them, it accepts entry 11, and then stops because it cannot read entry 0.
    let _ = follower.raft.append_entries(append_request(11, 11)).await;
    sleep(SETTLE_TIME).await;
    let state = follower.raft.with_raft_state(|_| ()).await;
    assert!(matches!(state, Err(Fatal::Panicked | Fatal::StorageError(_))), "{state:?}");
    assert_eq!(follower.store.register().applied, None);
}

#[tokio::test(start_paused = true)]
async fn a_follower_restarts_after_a_finished_snapshot_install() {
    let disk = crash_follower_after_snapshot_arrives(INSTALL_TIME * 2).await;
    assert_eq!(disk.purged, Some(log_id(10)));

    let follower = Node::start(FOLLOWER, disk, None).await.unwrap();
    assert_eq!(follower.store.register().value, 10);
    assert!(follower.raft.append_entries(append_request(11, 11)).await.unwrap().is_success());
    sleep(SETTLE_TIME).await;
    assert_eq!(follower.store.register().value, 11);
}

/// How the store saves the commit index.
enum CommitIndex {
    /// The store does not implement `save_committed`.
    NotSaved,
    /// `save_committed` does not sync, and the crash loses its last write.
    LastSaveLost,
    Durable,
}

/// The leader of two nodes acknowledges writes of 1 and 2, and restarts. Returns the value of a
/// read that follows a successful `ensure_linearizable`.
async fn read_after_leader_restart(commit_index: CommitIndex) -> u64 {
    let follower = Node::start(FOLLOWER, Disk::default(), None).await.unwrap();
    let leader = Node::start(LEADER, Disk::default(), Some(follower.raft.clone())).await.unwrap();
    leader.raft.initialize(BTreeSet::from([LEADER, FOLLOWER])).await.unwrap();
    sleep(SETTLE_TIME).await;

    let first_write = leader.raft.client_write(1).await.unwrap().log_id;
    if let CommitIndex::NotSaved = commit_index {
        // A read waits for the leader's blank entry. The snapshot restores that entry at startup.
        leader.raft.trigger().snapshot().await.unwrap();
        sleep(SETTLE_TIME).await;
    }
    let second_write = leader.raft.client_write(2).await.unwrap().log_id;

    let mut disk = leader.crash().await;
    assert_eq!(disk.committed, Some(second_write));
    match commit_index {
        CommitIndex::NotSaved => disk.committed = None,
        CommitIndex::LastSaveLost => disk.committed = Some(first_write),
        CommitIndex::Durable => {}
    }

    // The node resumes as the leader of the same term, without an election or a new blank entry.
    let leader = Node::start(LEADER, disk, Some(follower.raft.clone())).await.unwrap();
    leader.raft.ensure_linearizable().await.unwrap();
    let value = leader.store.register().value;

    // The second write is not lost: the leader applies it later.
    sleep(SETTLE_TIME).await;
    assert_eq!(leader.store.register().value, 2);
    value
}

#[tokio::test(start_paused = true)]
async fn a_restarted_leader_serves_a_stale_read_without_save_committed() {
    assert_eq!(read_after_leader_restart(CommitIndex::NotSaved).await, 1);
}

#[tokio::test(start_paused = true)]
async fn a_restarted_leader_serves_a_stale_read_if_save_committed_does_not_sync() {
    assert_eq!(read_after_leader_restart(CommitIndex::LastSaveLost).await, 1);
}

#[tokio::test(start_paused = true)]
async fn a_restarted_leader_reads_the_last_write_if_save_committed_is_durable() {
    assert_eq!(read_after_leader_restart(CommitIndex::Durable).await, 2);
}
