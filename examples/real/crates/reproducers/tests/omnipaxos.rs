//! omnipaxos 0.2.4 on its own `MemoryStorage`, with messages delivered by hand.

use std::collections::{BTreeMap, VecDeque};

use omnipaxos::messages::Message;
use omnipaxos::messages::sequence_paxos::{PaxosMessage, PaxosMsg};
use omnipaxos::storage::{Entry, Snapshot, Storage};
use omnipaxos::util::LogEntry;
use omnipaxos::{ClusterConfig, OmniPaxos, ServerConfig};
use omnipaxos_storage::memory_storage::MemoryStorage;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Put(u64, u64);

/// The snapshot of the crate's tutorial.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Table(BTreeMap<u64, u64>);

impl Entry for Put {
    type Snapshot = Table;
}

impl Snapshot<Put> for Table {
    fn create(entries: &[Put]) -> Table {
        Table(entries.iter().map(|Put(key, value)| (*key, *value)).collect())
    }

    fn merge(&mut self, delta: Table) {
        self.0.extend(delta.0);
    }

    fn use_snapshots() -> bool {
        true
    }
}

type Server = OmniPaxos<Put, MemoryStorage<Put>>;

fn config(configuration_id: u32) -> ClusterConfig {
    ClusterConfig { configuration_id, nodes: vec![1, 2, 3], flexible_quorum: None }
}

fn server(pid: u64, storage: MemoryStorage<Put>) -> Server {
    let own = ServerConfig {
        pid,
        election_tick_timeout: 1,
        resend_message_tick_timeout: 1,
        ..ServerConfig::default()
    };
    config(1).build_for_server(own, storage).unwrap()
}

struct Cluster(BTreeMap<u64, Server>);

impl Cluster {
    fn new() -> Cluster {
        Cluster((1..=3).map(|pid| (pid, server(pid, MemoryStorage::default()))).collect())
    }

    /// A cluster in which server 1 leads.
    fn elected() -> Cluster {
        let mut cluster = Cluster::new();
        cluster.deliver(|_| true);
        // The first call gives a ballot of round 1, which would lose against that of server 3.
        cluster.at(1).try_become_leader();
        cluster.at(1).try_become_leader();
        cluster.settle(|_| true);
        assert_eq!(cluster.at(1).get_current_leader(), Some((1, true)));
        cluster
    }

    fn at(&mut self, pid: u64) -> &mut Server {
        self.0.get_mut(&pid).unwrap()
    }

    /// Delivers messages in order until there are none. Returns those that were not allowed.
    fn deliver(&mut self, is_allowed: impl Fn(&Message<Put>) -> bool) -> Vec<Message<Put>> {
        let mut queue = VecDeque::new();
        let mut withheld = Vec::new();
        loop {
            for server in self.0.values_mut() {
                let mut sent = Vec::new();
                server.take_outgoing_messages(&mut sent);
                queue.extend(sent);
            }
            let Some(message) = queue.pop_front() else { return withheld };
            if is_allowed(&message) {
                self.at(message.get_receiver()).handle_incoming(message);
            } else {
                withheld.push(message);
            }
        }
    }

    /// Lets much time pass.
    fn settle(&mut self, is_allowed: impl Fn(&Message<Put>) -> bool) {
        for _ in 0..1_000 {
            for server in self.0.values_mut() {
                server.tick();
            }
            self.deliver(&is_allowed);
        }
    }

    fn decided_keys(&mut self, pid: u64) -> Vec<u64> {
        let mut keys = Vec::new();
        for entry in self.at(pid).read_decided_suffix(0).unwrap_or_default() {
            match entry {
                LogEntry::Decided(Put(key, _)) => keys.push(key),
                LogEntry::Snapshotted(entry) => keys.extend(entry.snapshot.0.keys()),
                other => panic!("unexpected {other:?}"),
            }
        }
        keys
    }
}

fn avoids_3(message: &Message<Put>) -> bool {
    message.get_sender() != 3 && message.get_receiver() != 3
}

fn body(message: &Message<Put>) -> Option<&PaxosMsg<Put>> {
    match message {
        Message::SequencePaxos(PaxosMessage { msg, .. }) => Some(msg),
        Message::BLE(_) => None,
    }
}

#[test]
fn a_delta_snapshot_loses_decided_entries() {
    let mut cluster = Cluster::elected();
    cluster.at(1).append(Put(10, 0)).unwrap();
    cluster.deliver(|_| true);
    assert_eq!(cluster.decided_keys(3), [10]);

    // Server 3 misses one entry, and then reconnects.
    cluster.at(1).append(Put(20, 0)).unwrap();
    cluster.deliver(|message| message.get_receiver() != 3);
    cluster.at(3).reconnected(1);
    cluster.deliver(|_| true);

    assert_eq!(cluster.decided_keys(1), [10, 20]);
    assert_eq!(cluster.decided_keys(3), [20], "the key 10 is lost");
}

#[test]
fn a_stop_sign_counts_twice() {
    let mut cluster = Cluster::elected();
    // Server 3 is down. Server 2 accepts the stop sign, but its reply is lost with its connection.
    cluster.at(1).reconfigure(config(2), None).unwrap();
    cluster.deliver(|message| message.get_receiver() == 2);
    assert_eq!(cluster.at(2).get_accepted_idx(), 1);

    cluster.at(2).reconnected(1);
    cluster.deliver(avoids_3);
    assert_eq!(cluster.at(1).get_accepted_idx(), 1);
    assert_eq!(cluster.at(2).get_accepted_idx(), 2, "the log has only one entry");

    cluster.settle(avoids_3);
    assert!(cluster.at(1).is_reconfigured().is_none(), "a majority never decides the stop sign");
    assert!(cluster.at(1).append(Put(10, 0)).is_err(), "and takes no other entry");
}

#[test]
fn a_leader_decides_beyond_the_end_of_its_log() {
    let mut cluster = Cluster::elected();
    cluster.at(1).reconfigure(config(2), None).unwrap();
    cluster.deliver(|message| message.get_receiver() != 1);
    // This time, both followers count the stop sign twice.
    cluster.at(2).reconnected(1);
    cluster.at(3).reconnected(1);
    cluster.deliver(|_| true);
    assert_eq!(cluster.at(1).get_accepted_idx(), 1);
    assert_eq!(cluster.at(1).get_decided_idx(), 2);
}

#[test]
fn a_recovered_server_never_follows_a_lower_ballot() {
    // Server 3 promises its own ballot, and crashes before its messages leave. The others elect 2.
    let mut cluster = Cluster::new();
    cluster.at(3).try_become_leader();
    let mut storage = MemoryStorage::default();
    storage.set_promise(cluster.at(3).get_promise()).unwrap();
    cluster.deliver(avoids_3);
    cluster.settle(avoids_3);
    assert_eq!(cluster.at(2).get_current_leader(), Some((2, true)));

    cluster.0.insert(3, server(3, storage));
    cluster.at(2).append(Put(10, 0)).unwrap();
    cluster.settle(|_| true);
    assert_eq!(cluster.decided_keys(1), [10]);
    assert_eq!(cluster.decided_keys(3), [], "server 3 never catches up");
}

/// The assertion is a `debug_assert`. Without it, the server truncates its decided entries.
#[test]
#[should_panic(expected = "would overwrite decided entries")]
fn a_late_accept_sync_overwrites_decided_entries() {
    let mut cluster = Cluster::elected();
    let is_sync = |message: &Message<Put>| matches!(body(message), Some(PaxosMsg::AcceptSync(_)));
    cluster.at(3).reconnected(1);
    let late = cluster.deliver(|message| !is_sync(message)).remove(0);

    cluster.at(3).reconnected(1);
    cluster.deliver(|_| true);
    cluster.at(1).append(Put(10, 0)).unwrap();
    cluster.deliver(|_| true);

    // The old message arrives during another synchronisation.
    cluster.at(3).reconnected(1);
    cluster.deliver(|message| !is_sync(message));
    cluster.at(3).handle_incoming(late);
}
