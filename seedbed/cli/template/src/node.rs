//! A register with a fixed primary.
//!
//! The first host orders all operations, and copies each new version to the backups. It replies
//! when a majority has that version on disk. There is no failover: clients wait while it is down.

use std::fmt;

use seedbed::prelude::*;

use crate::service::{Op, Ret, SharedRegister};

/// The file that holds a host's versions.
const LOG: &str = "log";

/// A record in the log. The last one is the host's latest version.
#[derive(Default, Serialize, Deserialize)]
struct Record {
    version: u64,
    value: u64,
}

/// The memory of a host. A crash loses it.
#[derive(Serialize)]
pub struct Replica {
    #[serde(skip)]
    params: Params,
    is_primary: bool,
    version: u64,
    value: u64,
    /// On the primary: the latest durable version of each host.
    acked: BTreeMap<NodeId, u64>,
    /// On the primary: the operations that have no reply yet.
    waiting: BTreeMap<OpId, PendingReply>,
}

#[derive(Serialize)]
struct PendingReply {
    /// The version that a majority must have on disk first.
    version: u64,
    result: Ret,
}

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(display)]
pub enum Msg {
    /// The primary asks a backup to store its latest version.
    Store { version: u64, value: u64 },
    /// The sender has this version, or a later one, on disk.
    Ack { version: u64 },
}

/// The explanation of a failure shows this text after the message's kind: `ack (version 3)`.
impl fmt::Display for Msg {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Msg::Store { version, value } => write!(f, "version {version}, value {value}"),
            Msg::Ack { version } => write!(f, "version {version}"),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Timer {
    Resend,
}

options! {
    /// The scenario's `params`.
    pub struct Params {
        /// The time after which the primary sends a version again.
        #[range("1ms..1min", usual = "10ms..1s")]
        resend: Nanos = Nanos::from_millis(100),
        /// A bug to plant.
        bug: Option<Bug> = None,
    }
}

bugs! {
    StaleRead = "stale-read" breaks "linearizable" {
        about: "A backup answers reads from its own copy.",
    }
    AckBeforeSync = "ack-before-sync" breaks "acked-is-durable" {
        about: "A backup acknowledges a version before it is on disk.",
    }
}

impl Node for Replica {
    type Service = SharedRegister;
    type Message = Msg;
    type Timer = Timer;
    type Params = Params;

    fn boot(ctx: &mut Context<'_, Self>, params: &Params) -> Self {
        // After any error of its disk, the host restarts and tries again.
        let mut log = journal::open(&mut ctx.disk(), LOG).or_crash(ctx);
        let Record { version, value } = log.pop().unwrap_or_default();
        let is_primary = ctx.me() == ctx.members()[0];
        Replica {
            params: params.clone(),
            is_primary,
            version,
            value,
            acked: BTreeMap::new(),
            waiting: BTreeMap::new(),
        }
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: Op) {
        if !self.is_primary {
            planted!(self, StaleRead if op == Op::Read => return ctx.reply(id, self.read()));
            return ctx.try_elsewhere(id, Some(ctx.members()[0]));
        }
        let result = match op {
            Op::Read => self.read(),
            Op::Write(value) => {
                self.store(ctx, self.version + 1, value);
                Ret::Done
            }
        };
        // A read waits too. Otherwise it could return a version that a crash then loses.
        self.waiting.insert(id, PendingReply { version: self.version, result });
        self.replicate(ctx);
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: Msg) {
        match message {
            Msg::Store { version, value } => {
                // Messages may be late or duplicated, so only a newer version replaces the value.
                if version > self.version {
                    self.store(ctx, version, value);
                }
                planted!(self, AckBeforeSync => return ctx.send(from, Msg::Ack { version }));
                // Messages after a sync leave only when the disk has finished.
                ctx.sync();
                ctx.send(from, Msg::Ack { version });
            }
            Msg::Ack { version } => {
                let acked = self.acked.entry(from).or_default();
                *acked = version.max(*acked);
                self.reply_to_durable_operations(ctx);
            }
        }
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, _: Timer) {
        if !self.waiting.is_empty() {
            ctx.reached("resent");
            self.replicate(ctx);
        }
    }

    fn describe_timer(_: Timer) -> String {
        "resend".to_owned()
    }
}

impl Replica {
    fn read(&self) -> Ret {
        Ret::Value(self.value)
    }

    fn store(&mut self, ctx: &mut Context<'_, Self>, version: u64, value: u64) {
        assert!(version > self.version, "versions only grow");
        self.version = version;
        self.value = value;
        journal::append(&mut ctx.disk(), LOG, &Record { version, value }).or_crash(ctx);
    }

    fn reply_to_durable_operations(&mut self, ctx: &mut Context<'_, Self>) {
        self.waiting.retain(|id, pending| {
            let copies = self.acked.values().filter(|acked| **acked >= pending.version).count();
            let has_majority = copies > ctx.members().len() / 2;
            if has_majority {
                ctx.reply(*id, pending.result.clone());
            }
            !has_majority
        });
    }

    fn replicate(&self, ctx: &mut Context<'_, Self>) {
        // The primary must not reuse a version number after a crash.
        ctx.sync();
        ctx.send(ctx.me(), Msg::Ack { version: self.version });
        ctx.broadcast(Msg::Store { version: self.version, value: self.value });
        ctx.set_timer(Timer::Resend, self.params.resend.duration());
    }
}

impl Protocol for Replica {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: Params::schema,
        bugs: BUGS,
        ..ProtocolInfo::new("starter", "a register with a fixed primary")
    };

    fn properties(_: &Params) -> Properties<Self> {
        let about = "a host acknowledges only versions that would survive its crash";
        let acked = invariant::<Self>("acked-is-durable", about, Watch::SENT, |seen, world| {
            let Observation::Sent { from, message: &Msg::Ack { version }, .. } = *seen else {
                return Ok(());
            };
            let log: Vec<Record> = journal::inspect(&world.durable(from), LOG);
            let durable = log.last().map_or(0, |record| record.version);
            ensure(version <= durable, || {
                format!("{from} acknowledged version {version}, but its disk has version {durable}")
            })
        });
        Properties {
            invariants: vec![acked],
            milestones: vec![Milestone::reported("resent", "the primary sent a version again")],
            ..Properties::default()
        }
    }

    fn status(&self) -> Status {
        if self.is_primary {
            Status { name: "primary".into(), epoch: None, kind: RoleKind::Leader }
        } else {
            Status { name: "backup".into(), epoch: None, kind: RoleKind::Follower }
        }
    }
}
