//! The crate `omnipaxos` as the service `log`. It covers snapshots, batches and reconfiguration.
//! Reads go through the log, because the crate has no other linearizable read.
//!
//! A change of members ends one instance of the crate with a stop sign. The crate leaves the rest
//! to the application: each host starts a new instance, and new members fetch the log so far.

mod protocol;
mod storage;

use std::cell::Cell;
use std::panic::{self, AssertUnwindSafe};
use std::rc::Rc;

use omnipaxos::util::LogEntry;
use omnipaxos::{ClusterConfig, OmniPaxos};
use seedbed::prelude::*;
use seedbed_services::log::{AppliedLog, Log, LogOp, LogRet, Proposal};
use seedbed_sim::codec;

use self::protocol::{Msg, Packet, PaxosParams};
use self::storage::{Entry, PaxosStorage};
use crate::{host_of, id_of};

/// The journal of all configurations that this host has started.
const CONFIGURATIONS: &str = "configurations";

type PaxosCtx<'a> = Context<'a, OmniPaxosLog>;
type Paxos = OmniPaxos<Entry, PaxosStorage>;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Configuration {
    cluster: ClusterConfig,
    /// The entries of all earlier configurations.
    prefix: Vec<Option<Proposal>>,
}

#[derive(Serialize)]
pub struct OmniPaxosLog {
    /// `None` while this host is not a member.
    #[serde(serialize_with = "protocol::summary")]
    paxos: Option<Paxos>,
    configuration: Configuration,
    log: AppliedLog,
    /// The peers whose streams have broken, until their next message.
    disconnected: BTreeSet<NodeId>,
    #[serde(skip)]
    has_disk_failed: Rc<Cell<bool>>,
    #[serde(skip)]
    params: PaxosParams,
}

impl Node for OmniPaxosLog {
    type Service = Log;
    type Message = Msg;
    type Timer = ();
    type Params = PaxosParams;

    fn boot(ctx: &mut PaxosCtx, params: &PaxosParams) -> Self {
        storage::USES_SNAPSHOTS.set(params.snapshots);
        let mut host = OmniPaxosLog {
            paxos: None,
            configuration: Configuration { cluster: cluster(1, ctx.members()), prefix: Vec::new() },
            log: AppliedLog::default(),
            disconnected: BTreeSet::new(),
            has_disk_failed: Rc::default(),
            params: params.clone(),
        };
        ctx.set_timer((), params.tick.duration());
        host.step(ctx, |host, ctx| {
            let last = journal::open(&mut ctx.disk(), CONFIGURATIONS)?.pop();
            host.open(ctx, last.unwrap_or(host.configuration.clone()))
        });
        host
    }

    fn on_message(&mut self, ctx: &mut PaxosCtx, from: NodeId, message: Msg) {
        let own = self.configuration.cluster.configuration_id;
        self.step(ctx, |host, ctx| {
            match (message, &mut host.paxos) {
                (Msg::Paxos(packet), Some(paxos)) if packet.configuration == own => {
                    if host.disconnected.remove(&from) {
                        paxos.reconnected(id_of(from));
                    }
                    paxos.handle_incoming(packet.message);
                }
                (Msg::Paxos(Packet { configuration: other, .. }) | Msg::Hello(other), _) => {
                    if other < own {
                        ctx.send(from, Msg::Start(host.configuration.clone()));
                    } else if other > own {
                        ctx.send(from, Msg::Hello(own));
                    }
                }
                (Msg::Start(next), _) if next.cluster.configuration_id > own => {
                    host.start(ctx, next)?
                }
                (Msg::Start(_), _) => {}
            }
            Ok(())
        });
    }

    fn on_timer(&mut self, ctx: &mut PaxosCtx, (): ()) {
        ctx.set_timer((), self.params.tick.duration());
        let most = self.params.snapshot_entries.filter(|_| self.params.snapshots);
        self.step(ctx, |host, ctx| {
            let Some(paxos) = &mut host.paxos else {
                // The new members may not know that they have been chosen.
                ctx.broadcast(Msg::Hello(host.configuration.cluster.configuration_id));
                return Ok(());
            };
            paxos.tick();
            if most.is_some_and(|most| paxos.get_decided_idx() >= paxos.get_compacted_idx() + most)
            {
                paxos.snapshot(None, true).expect("the decided entries can be compacted");
            }
            Ok(())
        });
    }

    fn describe_timer((): ()) -> String {
        "tick".to_owned()
    }

    fn on_disconnect(&mut self, _: &mut PaxosCtx, peer: NodeId) {
        self.disconnected.insert(peer);
    }

    fn on_request(&mut self, ctx: &mut PaxosCtx, id: OpId, op: LogOp) {
        self.step(ctx, |host, ctx| {
            host.propose(ctx, id, op);
            Ok(())
        });
    }
}

fn cluster(configuration_id: u32, hosts: &[NodeId]) -> ClusterConfig {
    let nodes = hosts.iter().copied().map(id_of).collect();
    ClusterConfig { configuration_id, nodes, flexible_quorum: None }
}

impl OmniPaxosLog {
    /// Runs a handler, and then passes on the outputs of the crate.
    fn step(
        &mut self,
        ctx: &mut PaxosCtx,
        handler: impl FnOnce(&mut Self, &mut PaxosCtx) -> DiskResult,
    ) {
        let result = panic::catch_unwind(AssertUnwindSafe(|| {
            handler(self, ctx)?;
            self.flush(ctx)
        }));
        match result {
            Ok(Ok(())) => {}
            // The crate panics on purpose if its storage fails. Any other panic is a finding.
            Err(panic) if !self.has_disk_failed.get() => panic::resume_unwind(panic),
            Ok(Err(_)) | Err(_) => ctx.reboot(),
        }
    }

    fn propose(&mut self, ctx: &mut PaxosCtx, id: OpId, op: LogOp) {
        let is_leader = self.status().kind == RoleKind::Leader;
        let Some(paxos) = &mut self.paxos else { return ctx.try_elsewhere(id, None) };
        let leader = paxos.get_current_leader().map(|(leader, _)| host_of(leader));
        let is_proposed = match op {
            // The crate has no learners, and needs two members.
            LogOp::Members { voters, .. } if voters.len() < 2 => return ctx.reject(id),
            LogOp::Members { voters, .. } => {
                let next = cluster(self.configuration.cluster.configuration_id + 1, &voters);
                let proposal = self.log.wait_for(id, LogOp::Barrier);
                paxos.reconfigure(next, Some(codec::encode(&proposal))).is_ok()
            }
            LogOp::Lead(heir) if heir != ctx.me() => return ctx.try_elsewhere(id, Some(heir)),
            LogOp::Lead(_) => {
                paxos.try_become_leader();
                return ctx.reply(id, LogRet::Done);
            }
            LogOp::Append(_) if !is_leader => return ctx.try_elsewhere(id, leader),
            LogOp::Append(_) | LogOp::Read | LogOp::Barrier => {
                let proposal = self.log.wait_for(id, op).expect("an entry");
                paxos.append(Entry(proposal)).is_ok()
            }
        };
        if !is_proposed {
            ctx.try_elsewhere(id, None);
        } else if is_leader {
            let length = paxos.get_accepted_idx() + paxos.get_batched_len();
            ctx.accepted(id, (self.configuration.prefix.len() + length) as u64);
        }
    }

    /// Sends the messages of the crate once its writes are durable, and applies its decisions.
    fn flush(&mut self, ctx: &mut PaxosCtx) -> DiskResult {
        let Some(paxos) = &mut self.paxos else { return Ok(()) };
        let Configuration { cluster, prefix } = &self.configuration;
        let mut messages = Vec::new();
        paxos.take_outgoing_messages(&mut messages);
        ctx.sync();
        for message in messages {
            let to = host_of(message.get_receiver());
            ctx.send(to, Msg::Paxos(Packet { configuration: cluster.configuration_id, message }));
        }

        let applied = self.log.entries().len() - prefix.len();
        for entry in paxos.read_decided_suffix(applied).unwrap_or_default() {
            match entry {
                LogEntry::Decided(Entry(proposal)) => self.log.apply(ctx, Some(proposal)),
                LogEntry::Snapshotted(entry) => {
                    let entries =
                        entry.snapshot.0.into_iter().map(|Entry(proposal)| Some(proposal));
                    self.log.install(ctx, prefix.iter().cloned().chain(entries).collect());
                }
                LogEntry::StopSign(sign, true) => {
                    let proposal = sign.metadata.expect("the operator's request");
                    self.log.apply(ctx, codec::decode(&proposal).expect("a proposal"));
                    let prefix = self.log.entries().to_vec();
                    self.start(ctx, Configuration { cluster: sign.next_config, prefix })?;
                    return self.flush(ctx);
                }
                other => panic!("the decided suffix has {other:?}"),
            }
        }
        Ok(())
    }

    /// Leaves the current configuration for ever.
    fn start(&mut self, ctx: &mut PaxosCtx, next: Configuration) -> DiskResult {
        journal::append(&mut ctx.disk(), CONFIGURATIONS, &next)?;
        ctx.file_system().sync_all()?;
        self.open(ctx, next)
    }

    /// Creates or recovers this host's instance of the crate.
    fn open(&mut self, ctx: &mut PaxosCtx, configuration: Configuration) -> DiskResult {
        self.log.install(ctx, configuration.prefix.clone());
        let cluster = configuration.cluster.clone();
        self.configuration = configuration;
        self.paxos = None;
        if cluster.nodes.contains(&id_of(ctx.me())) {
            let name = format!("log-{}", cluster.configuration_id);
            let storage =
                PaxosStorage::open(&ctx.file_system(), &name, self.has_disk_failed.clone())?;
            let paxos = cluster.build_for_server(self.params.config(id_of(ctx.me())), storage);
            self.paxos = Some(paxos.expect("`nodes` must be at least 2"));
        }
        Ok(())
    }
}
