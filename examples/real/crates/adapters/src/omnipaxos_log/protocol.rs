//! The options of the adapter, and what it tells seedbed about the crate.

use omnipaxos::ServerConfig;
use omnipaxos::messages::Message::{BLE, SequencePaxos};
use omnipaxos::messages::ballot_leader_election::{BLEMessage, HeartbeatMsg};
use omnipaxos::messages::sequence_paxos::{PaxosMessage, PaxosMsg};
use seedbed::contract::ClockTolerance;
use seedbed::generate::{Declaration, between};
use seedbed::prelude::*;
use seedbed::{OptionsError, message_kinds};
use seedbed_services::log::generated_with_operator;

use super::{Configuration, Entry, OmniPaxosLog, Paxos};

options! {
    pub struct PaxosParams {
        /// The period of `tick`. The crate resends and flushes its batch in each tick.
        #[range("1ms..1h", usual = "10ms..1s")]
        pub tick: Nanos = Nanos::from_millis(50),
        /// The length of a round of heartbeats.
        #[range("1ms..1h", usual = "50ms..5s")]
        pub election_timeout: Nanos = Nanos::from_millis(150),
        /// The number of entries that the crate collects before it stores them.
        #[range("1..1000000", usual = "1..10")]
        pub batch_size: usize = 1,
        /// Whether the entry type has snapshots. The crate then uses them to synchronise logs.
        pub snapshots: bool = true,
        /// With `snapshots`, the adapter compacts the log after this many entries.
        #[range("1..1000000", usual = "2..1000")]
        pub snapshot_entries: Option<usize> = None,
    }
}

impl PaxosParams {
    pub fn config(&self, pid: u64) -> ServerConfig {
        ServerConfig {
            pid,
            election_tick_timeout: self.election_timeout.0.div_ceil(self.tick.0),
            resend_message_tick_timeout: 1,
            flush_batch_tick_timeout: 1,
            batch_size: self.batch_size,
            buffer_size: 16,
            ..ServerConfig::default()
        }
    }
}

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum Msg {
    /// A message of the crate, with the id of its configuration.
    Paxos(#[message(flatten)] Packet),
    /// The id of the sender's configuration.
    Hello(u32),
    /// A later configuration than the receiver has.
    Start(Configuration),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Packet {
    pub configuration: u32,
    pub message: omnipaxos::messages::Message<Entry>,
}

impl Message for Packet {
    message_kinds!(|packet| packet.message => {
        BLE(BLEMessage { msg: HeartbeatMsg::Request(_), .. }) => "heartbeat",
        BLE(_) => "heartbeat-reply",
        SequencePaxos(PaxosMessage { msg: PaxosMsg::PrepareReq(_), .. }) => "prepare-req",
        SequencePaxos(PaxosMessage { msg: PaxosMsg::Prepare(_), .. }) => "prepare",
        SequencePaxos(PaxosMessage { msg: PaxosMsg::Promise(_), .. }) => "promise",
        SequencePaxos(PaxosMessage { msg: PaxosMsg::AcceptSync(_), .. }) => "accept-sync",
        SequencePaxos(PaxosMessage { msg: PaxosMsg::AcceptDecide(_), .. }) => "accept-decide",
        SequencePaxos(PaxosMessage { msg: PaxosMsg::Accepted(_), .. }) => "accepted",
        SequencePaxos(PaxosMessage { msg: PaxosMsg::NotAccepted(_), .. }) => "not-accepted",
        SequencePaxos(PaxosMessage { msg: PaxosMsg::Decide(_), .. }) => "decide",
        SequencePaxos(PaxosMessage { msg: PaxosMsg::ProposalForward(_), .. }) => "forward",
        SequencePaxos(_) => "stop-sign",
    });
}

impl Protocol for OmniPaxosLog {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: PaxosParams::schema,
        ..ProtocolInfo::new("omnipaxos", "the crate omnipaxos 0.2.4")
    };

    fn contract(params: &PaxosParams, hosts: usize) -> Contract {
        Contract {
            tolerance: Tolerance {
                crashes: (hosts - 1) / 2,
                clocks: ClockTolerance::ANY,
                ..Tolerance::default()
            },
            suitable_options: check_suitable_options(params),
            completion_time: 30 * params.election_timeout.duration(),
            ..default_contract::<Self>(hosts)
        }
    }

    fn status(&self) -> Status {
        let Some(paxos) = &self.paxos else { return Status::default() };
        let (name, kind) = match paxos.get_current_leader() {
            Some((leader, true)) if leader == paxos.get_pid() => ("leader", RoleKind::Leader),
            Some((leader, _)) if leader == paxos.get_pid() => ("candidate", RoleKind::Candidate),
            _ => ("follower", RoleKind::Follower),
        };
        // The term 1003002 is round 3 of n2, in configuration 1.
        let ballot = paxos.get_promise();
        let round = u64::from(ballot.config_id) * 1_000 + u64::from(ballot.n);
        Status { name: name.into(), epoch: Some(round * 1_000 + ballot.pid), kind }
    }

    fn generated_fields(_: &PaxosParams) -> Declaration {
        generated_with_operator()
            // The crate needs at least two hosts.
            .nodes(between(2, 5))
            // The paper assumes links that keep the order of messages (Ng et al. 2023, section 3).
            .network(json!({ "transport": "stream" }))
    }
}

fn check_suitable_options(params: &PaxosParams) -> Result<(), OptionsError> {
    if params.election_timeout < params.tick {
        return Err(OptionsError::new("election_timeout", "allow at least one tick"));
    }
    Ok(())
}

/// The state that pages show. `OmniPaxos` has neither `Serialize` nor `Debug`.
pub fn summary<S: serde::Serializer>(paxos: &Option<Paxos>, to: S) -> Result<S::Ok, S::Error> {
    let Some(paxos) = paxos else { return to.serialize_none() };
    to.collect_map([
        ("accepted", paxos.get_accepted_idx()),
        ("decided", paxos.get_decided_idx()),
        ("compacted", paxos.get_compacted_idx()),
    ])
}
