use omnipaxos::messages::Message as Packet;
use omnipaxos::util::LogEntry;
use omnipaxos::{ClusterConfig, OmniPaxos, ServerConfig, storage};
use omnipaxos_storage::memory_storage::MemoryStorage;
use seedbed::generate::Declaration;
use seedbed::prelude::*;
use seedbed_services::log::{AppliedLog, Log, LogOp, Proposal};

const TICK: Duration = Duration::from_millis(50);

// The crate wants a type for entries, and one for snapshots.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Entry(Proposal);

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Snapshot(Vec<Entry>);

impl storage::Entry for Entry {
    type Snapshot = Snapshot;
}

impl storage::Snapshot<Entry> for Snapshot {
    fn create(entries: &[Entry]) -> Snapshot {
        Snapshot(entries.to_vec())
    }
    fn merge(&mut self, delta: Snapshot) {
        self.0.extend(delta.0);
    }
    fn use_snapshots() -> bool {
        true
    }
}

#[derive(Serialize)]
struct Host {
    #[serde(skip)]
    paxos: OmniPaxos<Entry, MemoryStorage<Entry>>,
    log: AppliedLog,
}

impl Node for Host {
    type Service = Log;
    type Message = Foreign<Packet<Entry>>;
    type Timer = ();
    type Params = ();

    fn boot(ctx: &mut Context<'_, Self>, _: &()) -> Host {
        let pid = |host: &NodeId| host.index() as u64 + 1;
        let nodes = ctx.members().iter().map(pid).collect();
        let cluster = ClusterConfig { configuration_id: 1, nodes, flexible_quorum: None };
        let server = ServerConfig {
            pid: pid(&ctx.me()),
            election_tick_timeout: 3,
            resend_message_tick_timeout: 1,
            buffer_size: 16,
            ..ServerConfig::default()
        };
        let paxos = cluster.build_for_server(server, MemoryStorage::default()).unwrap();
        ctx.set_timer((), TICK);
        Host { paxos, log: AppliedLog::default() }
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, _: NodeId, message: Self::Message) {
        self.paxos.handle_incoming(message.0);
        self.pass_on_outputs(ctx);
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, _: ()) {
        ctx.set_timer((), TICK);
        self.paxos.tick();
        self.pass_on_outputs(ctx);
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: LogOp) {
        let Some(proposal) = self.log.wait_for(id, op) else { return ctx.reject(id) };
        self.paxos.append(Entry(proposal)).unwrap();
        self.pass_on_outputs(ctx);
    }
}

impl Host {
    fn pass_on_outputs(&mut self, ctx: &mut Context<'_, Self>) {
        let mut packets = Vec::new();
        self.paxos.take_outgoing_messages(&mut packets);
        for packet in packets {
            ctx.send(NodeId::host(packet.get_receiver() as u32 - 1), Foreign(packet));
        }
        for entry in self.paxos.read_decided_suffix(self.log.index() as usize).unwrap_or_default() {
            match entry {
                LogEntry::Decided(Entry(proposal)) => self.log.apply(ctx, Some(proposal)),
                LogEntry::Snapshotted(entry) => {
                    let proposals = entry.snapshot.0.into_iter().map(|entry| Some(entry.0));
                    self.log.install(ctx, proposals.collect());
                }
                other => panic!("the decided suffix has {other:?}"),
            }
        }
    }
}

impl Protocol for Host {
    const INFO: ProtocolInfo = ProtocolInfo::new("first", "a first adapter");

    fn contract(_: &(), hosts: usize) -> Contract {
        Contract {
            // The storage is in memory, so a host must not restart.
            tolerance: Tolerance { lacks_recovery: true, ..Tolerance::default() },
            ..default_contract::<Self>(hosts)
        }
    }

    /// The crate needs several hosts, and links that keep the order of messages.
    fn generated_fields(_: &()) -> Declaration {
        Declaration::new().nodes(3).network(json!({ "transport": "stream" }))
    }
}

fn main() -> std::process::ExitCode {
    seedbed::main(Registry::new().with::<Host>())
}
