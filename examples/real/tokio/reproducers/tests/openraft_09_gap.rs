//! A deposed leader of openraft 0.9.26 keeps replicating, and sends a request with a gap.

#[allow(dead_code, reason = "the other tests use the rest")]
mod store_09;

use std::collections::BTreeSet;
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use openraft::error::{InstallSnapshotError, RPCError, RaftError, Unreachable};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use openraft::{
    CommittedLeaderId, Config, EmptyNode, Entry, EntryPayload, LogId, Membership, Raft,
    RaftNetwork, RaftNetworkFactory, Vote,
};
use store_09::{Disk, Store, Types};
use tokio::time::sleep;

const LEADER: u64 = 1;
const FOLLOWER: u64 = 2;
const LAST_INDEX: u64 = 10;
/// Shorter than the 500 ms for which a replication task waits after `Unreachable`.
const PAUSE: Duration = Duration::from_millis(100);

type RpcResult<T, E = RaftError<u64>> = Result<T, RPCError<u64, EmptyNode, E>>;

/// The link to a follower that is down. It records the requests that have entries.
#[derive(Clone, Default)]
struct DeadLink(Arc<Mutex<Vec<AppendEntriesRequest<Types>>>>);

impl RaftNetworkFactory<Types> for DeadLink {
    type Network = DeadLink;

    async fn new_client(&mut self, _: u64, _: &EmptyNode) -> DeadLink {
        self.clone()
    }
}

impl RaftNetwork<Types> for DeadLink {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> RpcResult<AppendEntriesResponse<u64>> {
        if !request.entries.is_empty() {
            self.0.lock().unwrap().push(request);
        }
        Err(Unreachable::new(&io::Error::other("the follower is down")).into())
    }

    async fn vote(&mut self, _: VoteRequest<u64>, _: RPCOption) -> RpcResult<VoteResponse<u64>> {
        unreachable!("elections are off")
    }

    async fn install_snapshot(
        &mut self,
        _: InstallSnapshotRequest<Types>,
        _: RPCOption,
    ) -> RpcResult<InstallSnapshotResponse<u64>, RaftError<u64, InstallSnapshotError>> {
        unreachable!("only a node that still leads decides to send a snapshot")
    }
}

fn log_id(index: u64) -> LogId<u64> {
    if index == 0 { LogId::default() } else { LogId::new(CommittedLeaderId::new(1, LEADER), index) }
}

/// The disk of a leader in term 1, which has committed its whole log.
fn disk_of_leader() -> Disk {
    let members = Membership::new(vec![BTreeSet::from([LEADER, FOLLOWER])], None);
    let entry = |index| {
        let payload = match index {
            0 => EntryPayload::Membership(members.clone()),
            _ => EntryPayload::Normal(index),
        };
        (index, Entry { log_id: log_id(index), payload })
    };
    Disk {
        vote: Some(Vote::new_committed(1, LEADER)),
        committed: Some(log_id(LAST_INDEX)),
        log: (0..=LAST_INDEX).map(entry).collect(),
        ..Disk::default()
    }
}

/// Purges all but the last entry while the leader waits to retry. Returns the number of entries
/// that each later request skips.
async fn gaps_after_a_purge(is_deposed: bool) -> Vec<u64> {
    let config = Config { enable_elect: false, enable_heartbeat: false, ..Config::default() };
    let (store, link) = (Store::open(disk_of_leader()), DeadLink::default());
    let raft = Raft::new(LEADER, Arc::new(config), link.clone(), store.clone(), store);
    let raft = raft.await.unwrap();
    sleep(PAUSE).await;
    if is_deposed {
        let vote = Vote::new_committed(2, FOLLOWER);
        let heartbeat =
            AppendEntriesRequest { vote, prev_log_id: None, entries: vec![], leader_commit: None };
        assert!(raft.append_entries(heartbeat).await.unwrap().is_success());
    }
    raft.trigger().snapshot().await.unwrap();
    sleep(PAUSE).await;
    raft.trigger().purge_log(LAST_INDEX - 1).await.unwrap();
    link.0.lock().unwrap().clear();
    // This ends after the first retry, and before the second.
    sleep(5 * PAUSE).await;

    let gap_of = |request: &AppendEntriesRequest<Types>| {
        request.entries[0].log_id.index - request.prev_log_id.map_or(0, |id| id.index + 1)
    };
    link.0.lock().unwrap().iter().map(gap_of).collect()
}

#[tokio::test(start_paused = true)]
async fn a_deposed_leader_sends_entries_with_a_gap() {
    let gaps = gaps_after_a_purge(true).await;
    assert!(matches!(gaps[..], [gap] if gap > 0), "{gaps:?}");
}

#[tokio::test(start_paused = true)]
async fn a_leader_keeps_the_entries_that_it_is_sending() {
    assert_eq!(gaps_after_a_purge(false).await, [0]);
}
