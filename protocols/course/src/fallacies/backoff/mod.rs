//! Writers contend for one row. Each reads its version, and writes once by compare-and-set.
//! After a conflict, a writer sleeps and starts again. No message may be lost or duplicated.
//!
//! The rules are those of "Exponential Backoff And Jitter" (Brooker, AWS Architecture Blog, 2015).

mod checks;
mod params;

pub use params::{Backoff, BackoffParams};

use crate::fallacies::prelude::*;

/// The messages between a writer and the server.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(display)]
pub enum RowMessage {
    /// Asks for the row's version.
    Read,
    /// The reply to [`RowMessage::Read`].
    Version {
        /// The row's current version.
        version: u64,
    },
    /// Updates the row, unless it has changed since the writer read it.
    Write {
        /// The version that the writer read.
        expected_version: u64,
    },
    /// The reply to [`RowMessage::Write`].
    #[message(accepts = *has_succeeded)]
    WriteReply {
        /// False if another writer came first.
        has_succeeded: bool,
    },
}

impl fmt::Display for RowMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RowMessage::Read => Ok(()),
            RowMessage::Version { version } => write!(f, "version {version}"),
            RowMessage::Write { expected_version } => write!(f, "if version {expected_version}"),
            RowMessage::WriteReply { has_succeeded: true } => f.write_str("success"),
            RowMessage::WriteReply { has_succeeded: false } => f.write_str("conflict"),
        }
    }
}

/// A writer or the server. Each host uses only the state of its role.
#[derive(Debug, Serialize)]
pub struct Contender {
    #[serde(skip)]
    params: BackoffParams,
    server: Server,
    writer: Writer,
}

#[derive(Debug, Default, Serialize)]
struct Server {
    /// The row's version, which is the number of successful writes.
    version: u64,
    /// The number of all writes, including those that failed.
    calls: u64,
}

#[derive(Debug, Serialize)]
struct Writer {
    /// The number of failed writes.
    conflicts: u32,
    /// The latest sleep, or `base` before the first.
    sleep: Duration,
    /// The time from the boot until the writer learned that its write succeeded.
    finished_after: Option<Duration>,
}

impl Node for Contender {
    type Service = ();
    type Message = RowMessage;
    type Timer = ();
    type Params = BackoffParams;

    fn boot(ctx: &mut Context<'_, Self>, params: &BackoffParams) -> Self {
        if ctx.role() == "writer" {
            ctx.set_timer((), Duration::ZERO);
        }
        let writer = Writer { conflicts: 0, sleep: params.base.duration(), finished_after: None };
        Contender { params: params.clone(), server: Server::default(), writer }
    }

    /// A writer starts an attempt: at its boot, or after a sleep.
    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, (): ()) {
        ctx.send(hosts_with(ctx, "server")[0], RowMessage::Read);
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: RowMessage) {
        match message {
            RowMessage::Read => {
                ctx.send(from, RowMessage::Version { version: self.server.version })
            }
            RowMessage::Version { version } => {
                ctx.send(from, RowMessage::Write { expected_version: version });
            }
            RowMessage::Write { expected_version } => {
                let has_succeeded = self.server.compare_and_set(expected_version);
                ctx.send(from, RowMessage::WriteReply { has_succeeded });
            }
            RowMessage::WriteReply { has_succeeded: true } => {
                self.writer.finished_after = Some(ctx.monotonic_clock());
            }
            RowMessage::WriteReply { has_succeeded: false } => self.back_off(ctx),
        }
    }

    fn describe_timer((): ()) -> String {
        "next attempt".to_owned()
    }
}

impl Server {
    /// Of all writers that have read the same version, only the first succeeds. Without backoff, n
    /// writers therefore need on the order of n² calls.
    fn compare_and_set(&mut self, expected_version: u64) -> bool {
        self.calls += 1;
        let is_current = expected_version == self.version;
        if is_current {
            self.version += 1;
        }
        assert!(self.version <= self.calls, "each successful write is a call");
        is_current
    }
}

impl Contender {
    fn back_off(&mut self, ctx: &mut Context<'_, Self>) {
        let writer = &mut self.writer;
        writer.conflicts += 1;
        writer.sleep = self.params.next_sleep(writer.conflicts, writer.sleep, ctx.rng());
        ctx.note(|| format!("sleeps for {}", words::duration(writer.sleep)));
        ctx.set_timer((), writer.sleep);
    }
}
