//! The server of `servers::raft` as seedbed's `kv` service.

use seedbed::clients::Answer;
use seedbed::prelude::*;
use seedbed::properties::NamedSelector;
use seedbed_services::kv::{Applied, Keys, Kv, KvOp, KvRet, Sessions};
use seedbed_sim::runtime::net::Payload;
use seedbed_tokio::{Decoder, Host, Program, Result, hosted};
use serde_json::{Value, from_str, to_string};
use servers::raft::{Machine, Options, Reply, Server, ServerState};
use tokio::runtime::Builder;

bugs! {
    UnsyncedLog = "unsynced-log" breaks "linearizable" {
        about: "The store acknowledges entries without a sync.",
    }
}

options! {
    pub struct StoreParams {
        /// The heartbeat interval. It is also the timeout of each call that appends entries.
        #[range("1ms..1h", usual = "50ms..500ms")]
        heartbeat: Nanos = Nanos::from_millis(50),
        /// The entries between two snapshots.
        #[range("1..1000000", usual = "2..200")]
        snapshot_entries: u64 = 50,
        /// The workers of a multi-thread runtime, or 0 for a current-thread runtime.
        #[range("0..64", usual = "0..3")]
        workers: usize = 0,
        /// The store delays a purge of the log until its snapshot is durable.
        purge_waits: bool = false,
        /// The store syncs each new commit index.
        sync_committed: bool = true,
        /// The store makes a leader that restarts win a new election.
        resigns_at_boot: bool = false,
        /// A mistake to plant in the store.
        bug: Option<Bug> = None,
    }
}

/// The part of openraft's metrics that invariants and pages see.
#[derive(Default, Serialize)]
pub struct OpenraftStore {
    #[serde(skip)]
    status: Status,
    last_index: Option<u64>,
    applied: Option<u64>,
    snapshot: Option<u64>,
    purged: Option<u64>,
}

hosted!(OpenraftStore, service = Kv, params = StoreParams);

impl Program for OpenraftStore {
    const KINDS: &'static [&'static str] = &["append", "vote", "snapshot", "read-index", "reply"];
    const DEDUPLICATES: bool = true;

    async fn main(host: Host<Self>) -> Result {
        let machine = KvMachine { host: host.clone(), state: KvState::default() };
        let server = Server::start(options_of(&host), Box::new(machine)).await?;
        tokio::select! {
            result = publish_metrics(&host, &server) => result,
            result = host.serve(|id, op| execute(server.clone(), id, op)) => result,
        }
    }

    fn runtime(params: &StoreParams) -> Builder {
        if params.workers == 0 {
            return Builder::new_current_thread();
        }
        let mut builder = Builder::new_multi_thread();
        builder.worker_threads(params.workers);
        builder
    }

    /// A call is a JSON object whose only key names it.
    fn kind_of(payload: &Payload) -> usize {
        let key = payload.bytes.strip_prefix(b"{\"").unwrap_or_default();
        let named = Self::KINDS.iter().position(|kind| key.starts_with(kind.as_bytes()));
        named.unwrap_or(Self::KINDS.len() - 1)
    }

    fn decoder(_: &Payload) -> Option<Box<dyn Decoder>> {
        Some(Box::new(CallDecoder))
    }
}

/// Summarises a call for pages. They quote any other bytes, such as a reply or a part of a line.
struct CallDecoder;

impl Decoder for CallDecoder {
    fn describe(&mut self, bytes: &[u8]) -> Option<String> {
        let call: BTreeMap<String, Value> = serde_json::from_slice(bytes).ok()?;
        let (name, body) = call.first_key_value()?;
        let index =
            |id: &Value| id["index"].as_u64().map_or("none".to_owned(), |at| at.to_string());
        let details = match name.as_str() {
            "append" => format!(
                "{} entries after {}, commit {}",
                body["entries"].as_array()?.len(),
                index(&body["prev_log_id"]),
                index(&body["leader_commit"]),
            ),
            "vote" => format!("last index {}", index(&body["last_log_id"])),
            "snapshot" => format!("through index {}", index(&body["meta"]["last_log_id"])),
            _ => return None,
        };
        Some(format!("term {}, {details}", body["vote"]["leader_id"]["term"]))
    }
}

/// openraft knows `n1` as member 1.
fn id_of(host: NodeId) -> u64 {
    host.index() as u64 + 1
}

fn options_of(host: &Host<OpenraftStore>) -> Options {
    let members =
        host.members().into_iter().map(|member| (id_of(member), format!("{member}:7000")));
    let params = host.params();
    Options {
        heartbeat: params.heartbeat.duration(),
        snapshot_entries: params.snapshot_entries,
        purge_waits: params.purge_waits,
        sync_committed: params.sync_committed,
        resigns_at_boot: params.resigns_at_boot,
        sync_entries: params.bug != Some(Bug::UnsyncedLog),
        ..Options::new(id_of(host.me()), members.collect(), "/data".into())
    }
}

/// Returns when openraft has stopped.
async fn publish_metrics(host: &Host<OpenraftStore>, server: &Server) -> Result {
    let mut receiver = server.metrics();
    loop {
        let metrics = receiver.borrow_and_update().clone();
        metrics.running_state?;
        let (name, kind) = match metrics.state {
            ServerState::Leader => ("leader", RoleKind::Leader),
            ServerState::Candidate => ("candidate", RoleKind::Candidate),
            _ => ("follower", RoleKind::Follower),
        };
        host.publish(OpenraftStore {
            status: Status { name: name.into(), epoch: Some(metrics.current_term), kind },
            last_index: metrics.last_log_index,
            applied: metrics.last_applied.map(|id| id.index),
            snapshot: metrics.snapshot.map(|id| id.index),
            purged: metrics.purged.map(|id| id.index),
        });
        receiver.changed().await?;
    }
}

async fn execute(server: Server, id: OpId, op: KvOp) -> Answer<KvRet> {
    let reply = if op.is_read() {
        server.read(to_string(&op).expect("JSON")).await
    } else {
        server.write(to_string(&(id, op)).expect("JSON")).await
    };
    match reply {
        // The result is `null` for the late copy of an operation that its client has given up.
        Reply::Done(result) => from_str(&result).map_or(Answer::Unknown, Answer::Done),
        Reply::NotLeader(leader) => {
            Answer::TryElsewhere { hint: leader.map(|id| NodeId::host(id as u32 - 1)) }
        }
        Reply::Unknown => Answer::Unknown,
    }
}

#[derive(Default, Serialize, Deserialize)]
struct KvState {
    keys: Keys,
    sessions: Sessions,
    /// The number of commands so far.
    commands: u64,
}

/// Reports each command, so that the service can compare the hosts.
struct KvMachine {
    host: Host<OpenraftStore>,
    state: KvState,
}

impl Machine for KvMachine {
    fn apply(&mut self, command: &str) -> String {
        let (id, op): (OpId, KvOp) = from_str(command).expect("a command of `execute`");
        let KvState { keys, sessions, commands } = &mut self.state;
        if sessions.latest(id.client) < Some(id.number) {
            sessions.record(id, 0, keys.apply(&op));
        }
        *commands += 1;
        self.host.deliver(Applied { index: *commands, op: Some(op) });
        to_string(&sessions.cached_reply(id)).expect("JSON")
    }

    fn query(&self, query: &str) -> String {
        to_string(&self.state.keys.read(&from_str(query).expect("a query"))).expect("JSON")
    }

    fn save(&self) -> String {
        to_string(&self.state).expect("JSON")
    }

    fn load(&mut self, snapshot: &str) {
        let before = self.state.commands;
        self.state = from_str(snapshot).expect("a snapshot of `save`");
        if self.state.commands != before {
            self.host.deliver(Applied { index: self.state.commands, op: None });
        }
    }
}

impl Protocol for OpenraftStore {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: StoreParams::schema,
        bugs: BUGS,
        ..ProtocolInfo::new("openraft", "the crate openraft 0.9.26, with files and TCP")
    };

    fn properties(_: &Self::Params) -> Properties<Self> {
        Properties {
            selectors: vec![NamedSelector::<Self>::new(
                "leader",
                "the leader with the highest term",
                |world| {
                    let leaders =
                        world.nodes().filter(|(_, node)| node.status.kind == RoleKind::Leader);
                    let latest = leaders.max_by_key(|(_, node)| node.status.epoch);
                    latest.map(|(host, _)| host).into_iter().collect()
                },
            )],
            ..Properties::default()
        }
    }

    fn contract(params: &StoreParams, hosts: usize) -> Contract {
        Contract {
            tolerance: Tolerance { crashes: (hosts - 1) / 2, ..Tolerance::default() },
            completion_time: 60 * params.heartbeat.duration(),
            ..default_contract::<Self>(hosts)
        }
    }

    fn status(&self) -> Status {
        self.status.clone()
    }
}
