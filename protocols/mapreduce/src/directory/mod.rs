//! A shared directory that one host serves from its disk: MapReduce's coordinator, or else the
//! first host.
//!
//! This matches the MapReduce lab of MIT 6.5840, where all processes share one file system. There
//! is no replication, so the directory is unavailable while that host is down. Each operation
//! is atomic and is synced before it is acknowledged.
//!
//! Hosts retry until they get a reply, and a late duplicate must not undo newer writes. The server
//! therefore keeps a persistent duplicate request cache, like an NFS server (Juszczak, USENIX
//! 1989). It records a request only after the operation is durable, because a crash could otherwise
//! keep the cache entry but lose the operation.
//!
//! Reads bypass that cache, so each copy of a read occupies the server's disk again. Hosts
//! therefore back off. With a fixed interval, a backlog would cause enough retries to sustain
//! itself: a *metastable failure* (Bronson et al., HotOS 2021).
//!
//! # Not implemented
//!
//! Subdirectories, permissions and file handles.

pub mod extents;
mod server;

use std::fmt;
use std::time::Duration;

use seedbed_common::units::Nanos;
use seedbed_common::{
    AnyProtocol, ClockTolerance, Content, Contract, Exemption, Guarantee, HostInfo, InitialFile,
    InputFile, OPERATIONS_RESUME, Protocol, ProtocolInfo, TestableService, Tolerance,
    default_contract, entry, options,
};
use seedbed_services::files::{self, FileOp, FileRet, FileSystem, Files, INPUT};
use seedbed_sim::{Context, Node, NodeId, OpId, Rng, VecMap, View, codec};
use serde::{Deserialize, Serialize};

use self::server::{FILE_PREFIX, FileServer, path_of};
use crate::directory::extents::{Extents, NO_VERSION};
use crate::node::{COORDINATOR, WORKER};

/// The protocols of this module, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<Directory>()]
}

/// The first retries keep their interval, so that lost messages cost little time.
const RETRIES_BEFORE_BACKOFF: u32 = 2;

/// The wait for a reply doubles at most this many times.
const DOUBLINGS_MAX: u32 = 4;

/// After this many retries, the wait no longer grows. More copies of bulk data could then fill a
/// slow link faster than it drains, so a host sends them only after a probe.
const RETRIES_BEFORE_PROBES: u32 = RETRIES_BEFORE_BACKOFF + DOUBLINGS_MAX;

options! {
    /// The options of the protocol.
    pub struct DirectoryParams {
        /// How long a host waits for a reply before it resends a request. From the third retry on,
        /// the wait doubles each time, up to 16 times this value.
        #[range("1ns..1000h", usual = "10ms..1min")]
        pub retry: Nanos = Nanos::from_millis(200),
    }
}

/// Messages between hosts and the server.
#[derive(Clone, Debug, Serialize, Deserialize, seedbed_sim::Message)]
#[message(display, size = DirectoryMessage::wire_size)]
pub enum DirectoryMessage {
    /// A request to the server.
    FileRequest {
        /// Stays the same when the request is resent.
        id: OpId,
        /// The operation.
        op: FileOp,
    },
    /// The server's reply.
    FileReply {
        /// The request that this answers.
        id: OpId,
        /// The result.
        ret: FileRet,
    },
    /// The server sends this to itself after a sync, to learn when an operation is durable.
    Durable {
        /// The host that waits for the reply.
        caller: NodeId,
        /// Its request.
        id: OpId,
        /// The result.
        ret: FileRet,
    },
    /// Replaces a late retry of a read or write. On a slow link, it queues behind the earlier
    /// copies.
    Probe {
        /// The request.
        id: OpId,
        /// The number of the retry.
        retry: u32,
    },
    /// The reply to `Probe`. If it arrives before `FileReply`, the earlier copies were probably
    /// lost.
    ProbeReply {
        /// The request.
        id: OpId,
        /// The number of the retry.
        retry: u32,
    },
}

impl DirectoryMessage {
    /// The encoded size, plus the size of any blank content.
    fn wire_size(&self) -> u64 {
        let blank_bytes = match self {
            Self::FileRequest { op, .. } => op.weight(),
            Self::FileReply { ret, .. } | Self::Durable { ret, .. } => ret.weight(),
            Self::Probe { .. } | Self::ProbeReply { .. } => 0,
        };
        codec::size_of(self) + blank_bytes
    }
}

impl fmt::Display for DirectoryMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::FileRequest { id, op } => write!(f, "{op}, request {id}"),
            Self::FileReply { id, ret } => write!(f, "{ret}, request {id}"),
            Self::Durable { id, .. } => write!(f, "request {id}"),
            Self::Probe { id, retry } | Self::ProbeReply { id, retry } => {
                write!(f, "retry {retry} of request {id}")
            }
        }
    }
}

/// The timer for resending a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Retry(OpId);

/// A forwarded request that awaits a reply.
#[derive(Debug, Serialize)]
struct PendingRequest {
    op: FileOp,
    retries: u32,
    /// The value of `retries` when the host last sent `op`. Only a later probe says anything about
    /// that copy.
    #[serde(skip)]
    last_sent: u32,
}

impl PendingRequest {
    /// The request itself, or a probe in its place.
    fn next_message(&mut self, id: OpId) -> DirectoryMessage {
        let moves_data =
            matches!(self.op, FileOp::Read(..) | FileOp::Write(..) | FileOp::Append(..));
        if moves_data && self.retries > RETRIES_BEFORE_PROBES {
            DirectoryMessage::Probe { id, retry: self.retries }
        } else {
            self.ask(id)
        }
    }

    fn ask(&mut self, id: OpId) -> DirectoryMessage {
        self.last_sent = self.retries;
        DirectoryMessage::FileRequest { id, op: self.op.clone() }
    }
}

/// A node that forwards file operations to the server.
#[derive(Debug, Serialize)]
pub struct Directory {
    #[serde(skip)]
    params: DirectoryParams,
    pending: VecMap<OpId, PendingRequest>,
    #[serde(skip)]
    server_host: NodeId,
    /// Present only on `server_host`.
    server: Option<FileServer>,
}

impl Node for Directory {
    type Service = Files;
    type Message = DirectoryMessage;
    type Timer = Retry;
    type Params = DirectoryParams;

    fn boot(ctx: &mut Context<'_, Self>, params: &DirectoryParams) -> Self {
        let server_host =
            server_among(ctx.members().iter().map(|host| (*host, ctx.role_of(*host))));
        let mut node =
            Directory { params: params.clone(), pending: VecMap::new(), server_host, server: None };
        if ctx.me() == server_host {
            match FileServer::open(ctx) {
                Ok(server) => node.server = Some(server),
                Err(error) => {
                    // The disk may work again after a restart.
                    ctx.note(|| format!("cannot open the directory: {error}"));
                    ctx.crash();
                }
            }
        }
        node
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: DirectoryMessage) {
        // After a disk error the server sends no reply, so the caller retries.
        match message {
            DirectoryMessage::FileRequest { id, op } => {
                let Some(server) = &mut self.server else { return };
                if let Err(error) = server.on_request(ctx, from, id, &op) {
                    ctx.note(|| format!("{op} failed: {error}"));
                }
            }
            DirectoryMessage::Durable { caller, id, ret } => {
                let Some(server) = &mut self.server else { return };
                if let Err(error) = server.on_durable(ctx, caller, id, ret) {
                    ctx.note(|| format!("cannot record the completed request: {error}"));
                    // The journal may now end in a partial record, which only recovery removes.
                    ctx.crash();
                }
            }
            DirectoryMessage::FileReply { id, ret } => {
                if self.pending.remove(&id).is_some() {
                    ctx.cancel_timer(Retry(id));
                    ctx.reply(id, ret);
                }
            }
            DirectoryMessage::Probe { id, retry } => {
                ctx.send(from, DirectoryMessage::ProbeReply { id, retry });
            }
            DirectoryMessage::ProbeReply { id, retry } => {
                if let Some(request) = self.pending.get_mut(&id)
                    && retry > request.last_sent
                {
                    ctx.send(self.server_host, request.ask(id));
                }
            }
        }
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, Retry(id): Retry) {
        if let Some(request) = self.pending.get_mut(&id) {
            request.retries = request.retries.saturating_add(1);
        }
        self.send_request(ctx, id);
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: FileOp) {
        if let FileOp::Seal(_) = op {
            return ctx.reject(id);
        }
        // A client that repeats its request does not end the backoff.
        self.pending.entry(id).or_insert(PendingRequest { op, retries: 0, last_sent: 0 });
        self.send_request(ctx, id);
    }

    fn describe_timer(Retry(id): Retry) -> String {
        format!("retry of request {id}")
    }
}

/// The host that serves the directory. `hosts` pairs each member with its role.
fn server_among<'a>(hosts: impl Iterator<Item = (NodeId, &'a str)> + Clone) -> NodeId {
    let coordinator = hosts.clone().find(|(_, role)| *role == COORDINATOR);
    coordinator.or(hosts.clone().next()).expect("a cluster has a host").0
}

impl Directory {
    fn send_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId) {
        let Some(request) = self.pending.get_mut(&id) else { return };
        ctx.send(self.server_host, request.next_message(id));
        let doublings = request.retries.saturating_sub(RETRIES_BEFORE_BACKOFF).min(DOUBLINGS_MAX);
        let wait = self.params.retry.duration().saturating_mul(2_u32.pow(doublings));
        ctx.set_timer(Retry(id), wait);
    }
}

impl Protocol for Directory {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: DirectoryParams::schema,
        takes_inputs: true,
        ..ProtocolInfo::new("directory", "a shared directory served by the first host")
    };

    fn contract(params: &DirectoryParams, hosts: usize) -> Contract {
        Contract {
            tolerance: Tolerance {
                crashes: hosts,
                // Section 3.3 of the MapReduce paper: the tasks of a lost worker just run again.
                replaceable_roles: &[WORKER],
                clocks: ClockTolerance::TIMEOUTS_ONLY,
                ..Tolerance::default()
            },
            guarantees: Guarantee::all([Files::guarantees(), vec![OPERATIONS_RESUME]].concat()),
            completion_time: Duration::from_secs(2) + 20 * params.retry.duration(),
            ..default_contract::<Self>(hosts)
        }
    }

    /// The server, and about half of the other hosts.
    fn liveness_core(
        _: &DirectoryParams,
        hosts: &[(NodeId, &str)],
        rng: &mut Rng,
    ) -> Option<Vec<NodeId>> {
        let server = server_among(hosts.iter().copied());
        let all = hosts.iter().map(|(host, _)| *host);
        Some(all.filter(|host| *host == server || rng.below(2) == 0).collect())
    }

    fn place_inputs(
        _: &DirectoryParams,
        inputs: &[InputFile],
        hosts: &[HostInfo<'_>],
    ) -> Vec<InitialFile> {
        let server = server_among(hosts.iter().map(|info| (info.host, info.role)));
        let place = |file: &InputFile| {
            let path = path_of(&[INPUT, &file.name].concat());
            (server, path, extents::encode_file(&file.content, NO_VERSION).into())
        };
        inputs.iter().map(place).collect()
    }

    fn outputs(world: &View<'_, Self>) -> Vec<(String, Vec<u8>)> {
        files::outputs(world)
    }

    fn exemptions() -> Vec<Exemption> {
        vec![Exemption::not_offered(&["seal"], "only GFS seals files")]
    }
}

impl FileSystem for Directory {
    const MAPREDUCE: (&'static str, &'static str) =
        ("mapreduce", "MapReduce over a plain directory that all hosts share");

    fn collect_files(world: &View<'_, Self>, prefix: &str) -> Option<Vec<(String, Content)>> {
        let hosts = world.members().iter().map(|host| (*host, world.role_of(*host)));
        let disk = world.disk(server_among(hosts));
        let read = |path: &str| {
            let (extents, _) = Extents::inspect(&disk, path)?;
            let content = extents.peek(&disk, path, 0..u64::MAX).ok()?;
            Some((path[FILE_PREFIX.len()..].to_owned(), content))
        };
        disk.list(&path_of(prefix)).map(read).collect()
    }
}
