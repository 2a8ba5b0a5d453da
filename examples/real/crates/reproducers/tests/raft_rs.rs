//! raft 0.7.0 on its own `MemStorage`, with messages delivered by hand.

use std::collections::{BTreeMap, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};

use protobuf::Message as _;
use raft::eraftpb::MessageType::{MsgHeartbeat, MsgHeartbeatResponse, MsgReadIndex, MsgSnapshot};
use raft::eraftpb::{ConfChange, ConfChangeType, EntryType, Message, Snapshot};
use raft::storage::MemStorage;
use raft::{Config, RawNode, ReadOnlyOption, ReadState, StateRole};

struct Server {
    node: RawNode<MemStorage>,
    reads: Vec<ReadState>,
}

impl Server {
    fn new(config: &Config, voters: &[u64]) -> Server {
        let storage = MemStorage::new_with_conf_state((voters.to_vec(), vec![]));
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        Server { node: RawNode::new(config, storage, &logger).unwrap(), reads: Vec::new() }
    }

    /// The loop of the crate's documentation, with synchronous writes. Returns the sent messages.
    fn process(&mut self) -> Vec<Message> {
        let mut sent = Vec::new();
        while self.node.has_ready() {
            let mut ready = self.node.ready();
            self.node.store().wl().append(ready.entries()).unwrap();
            if let Some(state) = ready.hs() {
                self.node.store().wl().set_hardstate(state.clone());
            }
            self.reads.extend(ready.take_read_states());
            sent.extend(ready.take_messages());
            sent.extend(ready.take_persisted_messages());
            let mut committed = ready.take_committed_entries();
            let mut light = self.node.advance_append(ready);
            sent.extend(light.take_messages());
            committed.extend(light.take_committed_entries());
            for entry in committed {
                if entry.entry_type == EntryType::EntryConfChange {
                    let change = ConfChange::parse_from_bytes(&entry.data).unwrap();
                    self.node.apply_conf_change(&change).unwrap();
                }
            }
            self.node.advance_apply();
        }
        sent
    }
}

struct Cluster(BTreeMap<u64, Server>);

impl Cluster {
    /// The servers 1 to 3, of which 1 leads.
    fn elected(config: Config, voters: &[u64]) -> Cluster {
        let server = |id| (id, Server::new(&Config { id, ..config.clone() }, voters));
        let mut cluster = Cluster((1..=3).map(server).collect());
        cluster.at(1).campaign().unwrap();
        cluster.deliver(|_| true);
        cluster
    }

    fn at(&mut self, id: u64) -> &mut RawNode<MemStorage> {
        &mut self.0.get_mut(&id).unwrap().node
    }

    /// Delivers messages in order until there are none. Returns those that were not allowed.
    fn deliver(&mut self, is_allowed: impl Fn(&Message) -> bool) -> Vec<Message> {
        let mut queue = VecDeque::new();
        let mut withheld = Vec::new();
        loop {
            queue.extend(self.0.values_mut().flat_map(Server::process));
            let Some(message) = queue.pop_front() else { return withheld };
            if is_allowed(&message) {
                let _ = self.at(message.to).step(message);
            } else {
                withheld.push(message);
            }
        }
    }

    fn change(&mut self, leader: u64, change_type: ConfChangeType, node_id: u64) {
        let change = ConfChange { change_type, node_id, ..ConfChange::default() };
        self.at(leader).propose_conf_change(Vec::new(), change).unwrap();
    }

    /// Server 2 wins an election without server 1, and commits a write. Returns its index.
    fn write_without_1(&mut self) -> u64 {
        while self.at(2).raft.state != StateRole::Leader {
            self.at(2).campaign().unwrap();
            self.deliver(avoids(1));
        }
        self.at(2).propose(Vec::new(), b"write".to_vec()).unwrap();
        self.deliver(avoids(1));
        self.at(2).raft.raft_log.committed
    }
}

fn assert_panics(expected: &str, action: impl FnOnce()) {
    let panic = catch_unwind(AssertUnwindSafe(action)).expect_err("a panic");
    let text = panic.downcast_ref::<String>().map(String::as_str);
    let message = text.or(panic.downcast_ref::<&str>().copied()).unwrap_or_default();
    assert!(message.contains(expected), "{message}");
}

fn tick_often(node: &mut RawNode<MemStorage>) {
    for _ in 0..100 {
        node.tick();
    }
}

fn avoids(id: u64) -> impl Fn(&Message) -> bool {
    move |message| message.from != id && message.to != id
}

#[test]
fn a_duplicated_read_confirms_a_deposed_leader() {
    let mut cluster = Cluster::elected(Config::default(), &[1, 2, 3]);
    // A follower forwards a read. The network copies the request, and delays one heartbeat reply.
    cluster.at(2).read_index(b"first".to_vec());
    let request = cluster.deliver(|message| message.msg_type != MsgReadIndex).remove(0);
    cluster.at(1).step(request.clone()).unwrap();
    let is_late = |message: &Message| message.msg_type == MsgHeartbeatResponse && message.from == 3;
    let late_reply = cluster.deliver(|message| !is_late(message)).remove(0);

    let written = cluster.write_without_1();

    // This read begins after the write has committed. Server 1 can reach no other server.
    cluster.at(1).read_index(b"second".to_vec());
    cluster.at(1).step(request).unwrap();
    cluster.at(1).step(late_reply).unwrap();
    cluster.deliver(avoids(1));
    let read = &cluster.0[&1].reads[0];
    assert_eq!(read.request_ctx, b"second");
    assert!(read.index < written, "the read misses the write");
}

#[test]
fn a_server_with_a_higher_term_and_old_members_is_never_reached() {
    let mut cluster = Cluster::elected(Config::default(), &[1, 3]);
    cluster.change(1, ConfChangeType::AddNode, 2);
    cluster.deliver(|_| true);
    cluster.0.insert(4, Server::new(&Config::new(4), &[1, 3]));

    // Without server 3, the voters become 3 and 4. Server 3 still knows only 1, 2 and 3.
    cluster.change(1, ConfChangeType::AddNode, 4);
    cluster.deliver(avoids(3));
    cluster.at(1).transfer_leader(4);
    cluster.deliver(avoids(3));
    for removed in [1, 2] {
        cluster.change(4, ConfChangeType::RemoveNode, removed);
        cluster.deliver(avoids(3));
    }
    // Meanwhile, server 3 has timed out a few times.
    for _ in 0..3 {
        cluster.at(3).campaign().unwrap();
        cluster.deliver(avoids(3));
    }

    // The application has stopped the removed servers. The voters have a perfect network.
    let committed = cluster.at(4).raft.raft_log.committed;
    cluster.at(4).propose(Vec::new(), b"write".to_vec()).unwrap();
    for _ in 0..10_000 {
        cluster.at(3).tick();
        cluster.at(4).tick();
        cluster.deliver(|message| message.to > 2);
    }
    assert_eq!(cluster.at(4).raft.state, StateRole::Leader);
    assert_eq!(cluster.at(4).raft.raft_log.committed, committed, "nothing commits");
}

#[test]
fn an_election_during_the_write_of_a_snapshot_panics() {
    let mut node = Server::new(&Config::new(2), &[1, 2, 3]).node;
    let mut snapshot = Snapshot::default();
    snapshot.mut_metadata().index = 10;
    snapshot.mut_metadata().term = 1;
    snapshot.mut_metadata().mut_conf_state().voters = vec![1, 2, 3];
    let mut message =
        Message { msg_type: MsgSnapshot, from: 1, to: 2, term: 1, ..Message::default() };
    message.set_snapshot(snapshot);
    node.step(message).unwrap();

    // The storage shows the snapshot, as `advance_append_async` demands. The disk is slow, so the
    // election timeout comes before `on_persist_ready`.
    let ready = node.ready();
    node.store().wl().apply_snapshot(ready.snapshot().clone()).unwrap();
    node.advance_append_async(ready);
    assert_panics("error getting unapplied entries", || tick_often(&mut node));
}

#[test]
fn the_only_voter_panics_if_it_campaigns_during_a_write() {
    let mut cluster = Cluster::elected(Config::default(), &[1, 2]);
    // The leader removes itself, and appends a write behind that change.
    cluster.change(1, ConfChangeType::RemoveNode, 1);
    let reply = cluster.deliver(|message| message.to != 1).remove(0);
    cluster.at(1).propose(Vec::new(), b"write".to_vec()).unwrap();
    let write = cluster.deliver(|_| false).remove(0);
    cluster.at(1).step(reply).unwrap();
    cluster.at(1).ping();
    let heartbeat =
        cluster.deliver(|_| false).into_iter().find(|sent| sent.msg_type == MsgHeartbeat);
    cluster.at(2).step(heartbeat.unwrap()).unwrap();
    cluster.deliver(|_| false);

    // Server 2 has applied the change. Its election timeout comes before `on_persist_ready`.
    let node = cluster.at(2);
    node.step(write).unwrap();
    let ready = node.ready();
    node.store().wl().append(ready.entries()).unwrap();
    node.advance_append_async(ready);
    assert_panics("assertion `left == right` failed", || tick_often(node));
}

#[test]
fn a_lease_outlasts_the_election_of_another_leader() {
    let config = Config {
        check_quorum: true,
        read_only_option: ReadOnlyOption::LeaseBased,
        // This range has one value, which the default range also has.
        min_election_tick: 20,
        max_election_tick: 21,
        ..Config::default()
    };
    let mut cluster = Cluster::elected(config, &[1, 2, 3]);
    // Server 1 is cut off. All clocks are perfect, and no server pauses or restarts.
    for _ in 0..20 {
        for id in 1..=3 {
            cluster.at(id).tick();
            cluster.deliver(avoids(1));
        }
    }
    let written = cluster.write_without_1();

    cluster.at(1).read_index(b"read".to_vec());
    cluster.deliver(avoids(1));
    assert!(cluster.0[&1].reads[0].index < written, "the read misses the write");
}

#[test]
fn a_removed_leader_panics() {
    let mut cluster = Cluster::elected(Config::default(), &[1, 2, 3]);
    cluster.change(1, ConfChangeType::RemoveNode, 1);
    let mut held = cluster.deliver(|message| message.to != 1);
    // The followers acknowledge this write after the leader has applied its removal.
    cluster.at(1).propose(Vec::new(), b"write".to_vec()).unwrap();
    held.extend(cluster.deliver(|message| message.to != 1));
    assert_panics("on a `None` value", || {
        for message in held {
            let _ = cluster.at(1).step(message);
            cluster.deliver(|_| true);
        }
    });
}
