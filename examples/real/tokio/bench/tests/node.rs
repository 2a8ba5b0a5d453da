//! The store of `bench::store` as a `Node`, with the same clients and messages.

use std::collections::VecDeque;

use bench::CLIENTS;
use seedbed::clients::{ClientState, Outcome};
use seedbed::prelude::*;

const PRIMARY: NodeId = NodeId::host(0);

/// A write has a value, and a read has none. Both return the value of the key.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Request {
    key: u32,
    value: Option<Vec<u8>>,
}

service!(Store = "store": Request => Vec<u8>);

impl TestableService for Store {
    fn workloads() -> Vec<WorkloadKind<Self>> {
        let about = "each client writes and reads its own key in turn";
        vec![WorkloadKind::from_fn("rounds", about, Target::Host(PRIMARY), next_request)]
    }
}

/// Checks each result, as the tokio client does.
fn next_request(client: &mut ClientState<'_, Store>) -> Request {
    let value_of = |count: u64| [(count / 2).to_le_bytes()[0]; 100];
    let count = client.count() - 1;
    if let Some((_, outcome)) = client.last {
        assert!(matches!(outcome, Outcome::Ok(value) if *value == value_of(count - 1)));
    }
    Request { key: client.number, value: count.is_multiple_of(2).then(|| value_of(count).into()) }
}

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
enum Replication {
    Write { key: u32, value: Vec<u8> },
    Written { value: Vec<u8> },
}

#[derive(Default, Serialize)]
struct Replica {
    values: BTreeMap<u32, Vec<u8>>,
    /// The primary handles one request at a time.
    queue: VecDeque<(OpId, Request)>,
    /// The backups that have yet to confirm the first request.
    missing: usize,
}

impl Replica {
    /// Answers requests until one of them has to wait for the backups.
    fn work(&mut self, ctx: &mut Context<'_, Self>) {
        while self.missing == 0
            && let Some((id, Request { key, value })) = self.queue.front_mut()
        {
            if let Some(value) = value.take() {
                self.values.insert(*key, value.clone());
                ctx.broadcast(Replication::Write { key: *key, value });
                self.missing = ctx.members().len() - 1;
            } else {
                ctx.reply(*id, self.values.get(key).cloned().unwrap_or_default());
                self.queue.pop_front();
            }
        }
    }
}

impl Node for Replica {
    type Service = Store;
    type Message = Replication;
    type Timer = Never;
    type Params = ();

    fn boot(_: &mut Context<'_, Self>, (): &()) -> Self {
        Replica::default()
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, request: Request) {
        self.queue.push_back((id, request));
        self.work(ctx);
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: Replication) {
        match message {
            Replication::Write { key, value } => {
                self.values.insert(key, value.clone());
                ctx.send(from, Replication::Written { value });
            }
            Replication::Written { .. } => {
                self.missing -= 1;
                self.work(ctx);
            }
        }
    }
}

impl Protocol for Replica {
    const INFO: ProtocolInfo = ProtocolInfo::new("replica", "a primary with two backups");
}

/// A round of the tokio clients takes about 100 ms. Each client here has one more request due, so
/// that it sends at least as many.
fn scenario(rounds: u64) -> serde_json::Value {
    let rate = format!("{}/100ms", 2 * CLIENTS);
    json!({
        "name": "store",
        "protocol": "replica",
        "nodes": 3,
        "boot_spread": "0s",
        "network": { "latency": { "uniform": ["1ms", "10ms"] } },
        "workloads": [{ "rounds": { "clients": CLIENTS, "rate": rate, "even": true } }],
        "checks": [],
        "end": { "heal_at": format!("{}ms", 100 * rounds + 50) },
    })
}

macro_rules! simulation {
    ($name:ident, $seeds:tt, $rounds:tt) => {
        #[test]
        fn $name() {
            let sweep = seedbed::sweep::<super::Replica>(super::scenario($rounds));
            sweep.seeds($seeds).assert_passes();
        }
    };
}

mod store {
    bench::sizes!(simulation);
}
