//! Writers contend for one row. Each reads its version, and writes once by compare-and-set.
//! After a conflict, a writer sleeps and starts again. No message may be lost.
//!
//! The rules are those of "Exponential Backoff And Jitter" (Brooker, AWS Architecture Blog, 2015).

mod checks;
mod params;

pub use params::{Backoff, BackoffParams};

use crate::prelude::*;

/// The messages between a writer and the server.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum RowMessage {
    /// Asks for the row's version.
    Read,
    /// Returns the version.
    Version(u64),
    /// Updates the row if it still has this version.
    Write(u64),
    /// Tells whether the write succeeded.
    Written(bool),
}

/// A writer or the server.
#[derive(Debug, Default, Serialize)]
pub struct Contender {
    params: BackoffParams,
    /// Server: the number of successful writes.
    version: u64,
    /// Server: the number of all writes.
    calls: u64,
    /// Writer: the number of failed writes.
    conflicts: u32,
    /// Writer: the latest sleep, or `base` before the first.
    sleep: Duration,
    /// Writer: the time from its boot until it learned that its write succeeded.
    finished: Option<Duration>,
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
        Contender { params: params.clone(), sleep: params.base.duration(), ..Contender::default() }
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: RowMessage) {
        match message {
            RowMessage::Read => ctx.send(from, RowMessage::Version(self.version)),
            RowMessage::Version(version) => ctx.send(from, RowMessage::Write(version)),
            RowMessage::Write(version) => {
                let is_current = version == self.version;
                self.calls += 1;
                self.version += u64::from(is_current);
                ctx.send(from, RowMessage::Written(is_current));
            }
            RowMessage::Written(true) => self.finished = Some(ctx.monotonic_clock()),
            RowMessage::Written(false) => {
                self.conflicts += 1;
                self.sleep = self.params.next_sleep(self.conflicts, self.sleep, ctx.rng());
                ctx.set_timer((), self.sleep);
            }
        }
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, (): ()) {
        ctx.send(hosts_with(ctx, "server")[0], RowMessage::Read);
    }
}
