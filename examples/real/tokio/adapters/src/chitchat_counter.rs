//! seedbed's `counter` service on the crate chitchat, with its own UDP transport.
//!
//! Each host gossips its additions as keys of its own state. From time to time it folds them into
//! one key and deletes the others, so the crate must spread both new keys and tombstones.

use std::io::ErrorKind;

use chitchat::transport::UdpTransport;
use chitchat::{
    Chitchat, ChitchatConfig, ChitchatId, FailureDetectorConfig, NodeState, ProtocolVersion,
    spawn_chitchat,
};
use seedbed::clients::Answer;
use seedbed::contract::Guarantee;
use seedbed::prelude::*;
use seedbed_services_extra::counter::{Counter, CounterOp, CounterRet};
use seedbed_sim::runtime::net::Payload;
use seedbed_tokio::{Host, Program, Result, hosted};

const PORT: u16 = 7280;
/// The key with the sum of all folded additions.
const FOLDED: &str = "folded";
/// A host folds its additions when it has this many keys.
const KEYS_MAX: usize = 8;
/// The sum of this host's additions.
const SUM_FILE: &str = "/data/sum";

options! {
    pub struct GossipParams {
        /// The time between two rounds of gossip.
        #[range("1ms..1h", usual = "100ms..1s")]
        interval: Nanos = Nanos::from_millis(500),
        /// How long a deleted key is remembered.
        #[range("1ms..1000h", usual = "1s..1h")]
        tombstone_lifetime: Nanos = Nanos::from_millis(3_600_000),
    }
}

#[derive(Default, Serialize)]
pub struct ChitchatCounter {
    own_sum: i64,
}

hosted!(ChitchatCounter, service = Counter, params = GossipParams);

impl Program for ChitchatCounter {
    const KINDS: &'static [&'static str] = &["syn", "syn-ack", "ack"];

    async fn main(host: Host<Self>) -> Result {
        let mut own_sum = load_sum()?;
        let initial = vec![(FOLDED.to_owned(), own_sum.to_string())];
        let gossip = spawn_chitchat(config_of(&host), initial, &UdpTransport).await?;
        loop {
            host.publish(ChitchatCounter { own_sum });
            let (id, op) = host.next_request().await;
            let ret = match op {
                CounterOp::Read => CounterRet::Value(gossip.with_chitchat(total).await),
                CounterOp::Add(amount) => {
                    own_sum += amount;
                    tokio::task::spawn_blocking(move || store_sum(own_sum)).await??;
                    gossip.with_chitchat(|state| add(state.self_node_state(), id, amount)).await;
                    CounterRet::Done
                }
            };
            host.answer(id, Answer::Done(ret));
        }
    }

    /// The kind follows two bytes of magic and the version.
    fn kind_of(payload: &Payload) -> usize {
        usize::from(payload.bytes[3])
    }
}

fn config_of(host: &Host<ChitchatCounter>) -> ChitchatConfig {
    let (address, params) = (host.address_of(host.me(), PORT), host.params());
    ChitchatConfig {
        chitchat_id: ChitchatId::new(host.me().to_string(), host.incarnation().into(), address),
        cluster_id: "test".to_owned(),
        gossip_interval: params.interval.duration(),
        listen_addr: address,
        seed_nodes: host.members().iter().take(2).map(|seed| format!("{seed}:{PORT}")).collect(),
        failure_detector_config: FailureDetectorConfig {
            initial_interval: params.interval.duration(),
            ..FailureDetectorConfig::default()
        },
        marked_for_deletion_grace_period: params.tombstone_lifetime.duration(),
        catchup_callback: None,
        extra_liveness_predicate: None,
        protocol_version: ProtocolVersion::V0,
    }
}

fn sum_of(state: &NodeState) -> i64 {
    state.key_values().map(|(_, value)| value.parse::<i64>().expect("a number")).sum()
}

fn add(state: &mut NodeState, id: OpId, amount: i64) {
    state.set(id, amount);
    if state.num_key_values() < KEYS_MAX {
        return;
    }
    let sum = sum_of(state);
    let keys: Vec<String> = state.key_values().map(|(key, _)| key.to_owned()).collect();
    for key in keys.iter().filter(|key| *key != FOLDED) {
        state.delete(key);
    }
    state.set(FOLDED, sum);
}

/// Counts only the latest generation of each host, which the sorted map lists last.
fn total(gossip: &mut Chitchat) -> i64 {
    let sums = gossip.node_states().iter().map(|(id, state)| (&id.node_id, sum_of(state)));
    let mut latest = BTreeMap::new();
    latest.extend(sums);
    latest.values().sum()
}

fn load_sum() -> Result<i64> {
    std::fs::File::open("/data")?.sync_all()?;
    match std::fs::read_to_string(SUM_FILE) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(0),
        text => Ok(text?.parse()?),
    }
}

fn store_sum(sum: i64) -> std::io::Result<()> {
    let temporary = format!("{SUM_FILE}.new");
    std::fs::write(&temporary, sum.to_string())?;
    std::fs::File::open(&temporary)?.sync_all()?;
    std::fs::rename(temporary, SUM_FILE)?;
    std::fs::File::open("/data")?.sync_all()
}

impl Protocol for ChitchatCounter {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: GossipParams::schema,
        ..ProtocolInfo::new("chitchat", "a counter on the crate chitchat 0.13.0")
    };

    fn contract(params: &GossipParams, hosts: usize) -> Contract {
        Contract {
            // A read during a fold or a reset may see only a part of a host's keys.
            guarantees: Guarantee::all(["all-counted", "replicas-equal"]),
            convergence_time: 30 * params.interval.duration(),
            ..default_contract::<Self>(hosts)
        }
    }
}
