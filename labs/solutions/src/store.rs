//! A key/value store with sessions (section 8 of the Raft paper).

use seedbed::prelude::{BTreeMap, Deserialize, NodeId, OpId, Serialize};
use seedbed_labs::kv::{Operation, Reply, Store, StoreContext, decode, encode};

use crate::mistake;

/// The content of a log entry.
#[derive(Serialize, Deserialize)]
struct Request {
    id: OpId,
    op: Operation,
}

/// The content of a snapshot.
#[derive(Default, Serialize, Deserialize)]
struct Replicated {
    values: BTreeMap<String, String>,
    /// The number of each client's latest write.
    sessions: BTreeMap<NodeId, u64>,
}

#[derive(Default, Serialize)]
pub struct KvStore {
    state: Replicated,
    /// The requests that this server has started, by index.
    waiting: BTreeMap<u64, OpId>,
    snapshot_every: Option<u64>,
}

impl KvStore {
    fn read(&self, key: &str) -> Reply {
        Reply::Value(self.state.values.get(key).cloned().unwrap_or_default())
    }

    fn is_repeated(&self, id: OpId) -> bool {
        self.state.sessions.get(&id.client).is_some_and(|latest| *latest >= id.number)
    }

    fn execute(&mut self, Request { id, op }: Request) -> Reply {
        let checks_sessions = !mistake("no-sessions") && !mistake("sessions-checked-on-arrival");
        match op {
            Operation::Get { key } => return self.read(&key),
            _ if self.is_repeated(id) && checks_sessions => return Reply::Done,
            Operation::Put { key, value } if !mistake("put-appends") => {
                self.state.values.insert(key, value);
            }
            Operation::Put { key, value } | Operation::Append { key, value } => {
                *self.state.values.entry(key).or_default() += &value
            }
        }
        self.state.sessions.insert(id.client, id.number);
        Reply::Done
    }
}

impl Store for KvStore {
    fn new(snapshot_every: Option<u64>) -> KvStore {
        KvStore { snapshot_every, ..KvStore::default() }
    }

    fn on_request(&mut self, ctx: &mut StoreContext<'_>, id: OpId, op: Operation) {
        let is_get = matches!(op, Operation::Get { .. });
        if !is_get && self.is_repeated(id) && !mistake("no-sessions") {
            return ctx.reply(id, Reply::Done);
        }
        let Some(index) = ctx.start(encode(&Request { id, op: op.clone() })) else {
            return ctx.not_leader(id);
        };
        self.waiting.insert(index, id);
        match op {
            Operation::Get { key } if mistake("leader-reads-locally") => {
                ctx.reply(id, self.read(&key))
            }
            _ if !is_get && mistake("replies-before-commit") => ctx.reply(id, Reply::Done),
            _ => {}
        }
    }

    fn on_command(&mut self, ctx: &mut StoreContext<'_>, index: u64, command: String) {
        let request: Request = decode(&command);
        let id = request.id;
        let reply = self.execute(request);
        match self.waiting.remove(&index) {
            Some(waiting) if waiting == id || mistake("replies-by-index") => {
                ctx.reply(waiting, reply)
            }
            // Another leader has replaced the entry.
            Some(waiting) => ctx.not_leader(waiting),
            None => {}
        }
        let is_due = self.snapshot_every.is_some_and(|every| index.is_multiple_of(every));
        if is_due && !mistake("no-snapshots") {
            ctx.snapshot(index, encode(&self.state));
        }
    }

    fn on_snapshot(&mut self, _: &mut StoreContext<'_>, index: u64, data: String) {
        self.state = decode(&data);
        if mistake("sessions-not-in-snapshot") {
            self.state.sessions.clear();
        }
        self.waiting.retain(|at, _| *at > index);
    }
}
