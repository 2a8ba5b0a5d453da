//! The standard Raft, and a malicious host that forges heartbeats with a high term.
//!
//! Raft believes every message, so all hosts follow the forger and elect no leader. Authentication
//! keeps an outsider (a `spare` host) away. It does not help against a malicious member.

mod checks;

use seedbed_raft::{self as raft, Append, Raft, RaftParams};
use seedbed_services::log::{Log, LogOp};
use seedbed_sim::{Embedded, EmbeddedOutput, Embeds, OpId};

use crate::fallacies::prelude::*;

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

/// The directory of Raft's files.
const RAFT: &str = "raft";

/// The forger adds this to its own term, to be far ahead of the honest hosts.
const FORGED_TERM_LEAD: raft::Term = 1_000_000;

/// An honest or a malicious host.
#[derive(Debug, Serialize)]
pub struct ForgedRaft {
    #[serde(skip)]
    params: ForgedRaftParams,
    raft: Embedded<Raft>,
    is_forging: bool,
}

/// The timers of a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum ForgedRaftTimer {
    /// The next forged heartbeat.
    Forge,
    /// A timer of the honest Raft node.
    Raft(raft::Timer),
}

impl Embeds<Raft> for ForgedRaft {
    fn message(message: raft::Message) -> raft::Message {
        message
    }

    fn timer(timer: raft::Timer) -> ForgedRaftTimer {
        ForgedRaftTimer::Raft(timer)
    }

    fn inner(message: &raft::Message) -> Option<&raft::Message> {
        Some(message)
    }
}

impl Node for ForgedRaft {
    type Service = Log;
    type Message = raft::Message;
    type Timer = ForgedRaftTimer;
    type Params = ForgedRaftParams;

    fn boot(ctx: &mut Context<'_, Self>, params: &ForgedRaftParams) -> Self {
        if let Some(delay) = params.forge_after {
            ctx.set_timer(ForgedRaftTimer::Forge, delay.duration());
        }
        // Without snapshots, a boot delivers no entries.
        let (raft, _) = Embedded::boot(ctx, RAFT, &RaftParams::default());
        ForgedRaft { params: params.clone(), raft, is_forging: false }
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: raft::Message) {
        // Authentication proves who sent a message. It does not prove that the content is true.
        if self.params.authenticate && !ctx.members().contains(&from) {
            return ctx.note(|| format!("drops a message from {from}, which is not a member"));
        }
        self.run_raft(ctx, |raft, ctx| raft.on_message(ctx, from, message));
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, timer: ForgedRaftTimer) {
        match timer {
            ForgedRaftTimer::Forge => self.forge_heartbeat(ctx),
            ForgedRaftTimer::Raft(timer) => {
                self.run_raft(ctx, |raft, ctx| raft.on_timer(ctx, timer))
            }
        }
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: LogOp) {
        self.run_raft(ctx, |raft, ctx| raft.on_request(ctx, id, op));
    }

    fn describe_timer(timer: ForgedRaftTimer) -> String {
        match timer {
            ForgedRaftTimer::Forge => "forged heartbeat".to_owned(),
            ForgedRaftTimer::Raft(timer) => timer.to_string(),
        }
    }
}

impl ForgedRaft {
    /// Claims to lead a high term. AppendEntries carries no proof of an election, so the receivers
    /// adopt the term and follow the sender (Raft paper, sections 5.1 and 5.2).
    fn forge_heartbeat(&mut self, ctx: &mut Context<'_, Self>) {
        self.is_forging = true;
        // All logs match at index 0, so every host accepts this heartbeat.
        ctx.broadcast(raft::Message::AppendEntries(Append {
            term: self.raft.term() + FORGED_TERM_LEAD,
            prev_index: 0,
            prev_term: 0,
            commit: 0,
            round: 0,
            entries: Vec::new(),
        }));
        // Each heartbeat resets the election timers, so no honest host campaigns.
        ctx.set_timer(ForgedRaftTimer::Forge, RaftParams::default().heartbeat());
    }

    /// Runs a handler of Raft and passes its outputs on. A forger no longer runs Raft.
    fn run_raft(
        &mut self,
        ctx: &mut Context<'_, Self>,
        handle: impl FnOnce(&mut Raft, &mut Context<'_, Raft>),
    ) {
        if self.is_forging {
            return;
        }
        let ((), outputs) = self.raft.run(ctx, handle);
        for output in outputs {
            match output {
                EmbeddedOutput::Delivered(item) => ctx.deliver(item),
                EmbeddedOutput::Replied(id, answer) => ctx.answer(id, answer),
                EmbeddedOutput::Accepted(id, index) => ctx.accepted(id, index),
            }
        }
    }
}
