//! The standard Raft, and a malicious host that forges heartbeats with a high term.
//!
//! Raft believes every message, so all hosts follow the forger and elect no leader. Authentication
//! keeps an outsider (a `spare` host) away. It does not help against a malicious member.

mod checks;

use seedbed_common::services::log::{Log, LogOp};
use seedbed_raft::{self as raft, Append, Raft, RaftParams};
use seedbed_sim::{Embedded, EmbeddedOutput, Embeds, OpId};

use crate::prelude::*;

options! {
    /// The options of `forged-raft`.
    pub struct ForgedRaftParams {
        /// Whether hosts drop messages from non-members, as with mutual TLS.
        pub authenticate: bool = false,
        /// Makes this host malicious from this time after its boot. Set it in `hosts`.
        #[range("0s..1000h", usual = "0s..1h")]
        pub forge_after: Option<Nanos> = None,
    }
}

/// An honest or a malicious host.
#[derive(Debug, Serialize)]
pub struct ForgedRaft {
    raft: Embedded<Raft>,
    authenticate: bool,
    is_forging: bool,
}

impl Embeds<Raft> for ForgedRaft {
    fn message(message: raft::Message) -> raft::Message {
        message
    }
    fn timer(timer: raft::Timer) -> Option<raft::Timer> {
        Some(timer)
    }
    fn inner(message: &raft::Message) -> Option<&raft::Message> {
        Some(message)
    }
}

impl Node for ForgedRaft {
    type Service = Log;
    type Message = raft::Message;
    /// `None` is the forger's timer.
    type Timer = Option<raft::Timer>;
    type Params = ForgedRaftParams;

    fn boot(ctx: &mut Context<'_, Self>, params: &ForgedRaftParams) -> Self {
        if let Some(delay) = params.forge_after {
            ctx.set_timer(None, delay.duration());
        }
        let (raft, _) = Embedded::boot(ctx, "raft", &RaftParams::default());
        ForgedRaft { raft, authenticate: params.authenticate, is_forging: false }
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: raft::Message) {
        if !self.authenticate || ctx.members().contains(&from) {
            self.run(ctx, |raft, ctx| raft.on_message(ctx, from, message));
        }
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, timer: Option<raft::Timer>) {
        if let Some(timer) = timer {
            return self.run(ctx, |raft, ctx| raft.on_timer(ctx, timer));
        }
        self.is_forging = true;
        let (term, entries) = (self.raft.term() + 1_000_000, Vec::new());
        let heartbeat = Append { term, prev_index: 0, prev_term: 0, commit: 0, round: 0, entries };
        ctx.broadcast(raft::Message::AppendEntries(heartbeat));
        ctx.set_timer(None, RaftParams::default().heartbeat.duration());
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: LogOp) {
        self.run(ctx, |raft, ctx| raft.on_request(ctx, id, op));
    }
}

impl ForgedRaft {
    /// Runs a step of Raft and passes its outputs on. A forger no longer runs Raft.
    fn run(&mut self, ctx: &mut Context<'_, Self>, step: impl FnOnce(&mut Raft, &mut RaftCtx<'_>)) {
        if self.is_forging {
            return;
        }
        for output in self.raft.run(ctx, step).1 {
            match output {
                EmbeddedOutput::Delivered(item) => ctx.deliver(item),
                EmbeddedOutput::Replied(id, answer) => ctx.answer(id, answer),
                EmbeddedOutput::Accepted(id, index) => ctx.accepted(id, index),
            }
        }
    }
}

type RaftCtx<'a> = Context<'a, Raft>;
