//! Runs a student's Raft inside a node.

use std::collections::VecDeque;

use seedbed_sim::{Context, DiskResult, FileSystem, Node, NodeId, Service};
use serde::Serialize;

use super::context::{RaftContext, RaftOutput};
use super::service::{Applied, RaftEvent};
use super::{Raft, Report};

const STATE_FILE: &str = "state";
const NEXT_STATE_FILE: &str = "state.next";

/// A node that sends the messages and sets the timers of `R`.
pub(crate) trait RaftHost<R: Raft>:
    Node<Message = R::Message, Timer = R::Timer, Service: Service<Item = RaftEvent>>
{
}

impl<R: Raft, N> RaftHost<R> for N where
    N: Node<Message = R::Message, Timer = R::Timer, Service: Service<Item = RaftEvent>>
{
}

#[derive(Serialize)]
#[serde(bound = "", transparent)]
pub(crate) struct RaftRunner<R: Raft> {
    raft: R,
    #[serde(skip)]
    server: ServerState,
}

struct ServerState {
    servers: Vec<NodeId>,
    saved: Vec<u8>,
    /// `None` until the boot has ended.
    report: Option<Report>,
    /// The state machine has yet to process these.
    applied: VecDeque<Applied>,
}

impl<R: Raft> RaftRunner<R> {
    pub(crate) fn boot<N: RaftHost<R>>(ctx: &mut Context<'_, N>) -> RaftRunner<R> {
        let saved = read_state(&ctx.file_system()).expect("the lab's scenarios break no disk");
        let servers = ctx.members().to_vec();
        let mut server = ServerState { servers, saved, report: None, applied: VecDeque::new() };
        let (raft, outputs) = server.call(ctx, R::boot);
        server.release(ctx, raft.report(), outputs);
        RaftRunner { raft, server }
    }

    /// Calls a handler, and carries out its calls.
    pub(crate) fn run<N: RaftHost<R>, T>(
        &mut self,
        ctx: &mut Context<'_, N>,
        handle: impl FnOnce(&mut R, &mut RaftContext<'_, R>) -> T,
    ) -> T {
        let (result, outputs) = self.server.call(ctx, |inner| handle(&mut self.raft, inner));
        self.server.release(ctx, self.raft.report(), outputs);
        result
    }

    pub(crate) fn next_applied(&mut self) -> Option<Applied> {
        self.server.applied.pop_front()
    }

    pub(crate) fn report(&self) -> &Report {
        self.server.report.as_ref().expect("the boot has reported")
    }
}

impl ServerState {
    /// Calls a handler, and writes the state that it has saved.
    fn call<R: Raft, N: RaftHost<R>, T>(
        &mut self,
        ctx: &mut Context<'_, N>,
        handle: impl FnOnce(&mut RaftContext<'_, R>) -> T,
    ) -> (T, Vec<RaftOutput<R>>) {
        let mut inner = RaftContext {
            me: ctx.me(),
            servers: &self.servers,
            now: ctx.monotonic_clock(),
            rng: ctx.rng(),
            saved: &mut self.saved,
            has_saved: false,
            outputs: Vec::new(),
        };
        let result = handle(&mut inner);
        let RaftContext { has_saved, outputs, .. } = inner;
        if has_saved {
            write_state(&ctx.file_system(), &self.saved)
                .expect("the lab's scenarios break no disk");
        }
        (result, outputs)
    }

    /// The report comes first, so that the checks know the state on which a message rests.
    fn release<R: Raft, N: RaftHost<R>>(
        &mut self,
        ctx: &mut Context<'_, N>,
        report: Report,
        outputs: Vec<RaftOutput<R>>,
    ) {
        if self.report.as_ref() != Some(&report) {
            ctx.deliver(RaftEvent::State(report.clone()));
            self.report = Some(report);
        }
        for output in outputs {
            match output {
                RaftOutput::Send { to, message } => ctx.send(to, message),
                RaftOutput::SetTimer { timer, after } => ctx.set_timer(timer, after),
                RaftOutput::CancelTimer(timer) => ctx.cancel_timer(timer),
                RaftOutput::Note(text) => ctx.note(|| text),
                RaftOutput::Apply(applied) => {
                    ctx.deliver(RaftEvent::Applied(applied.clone()));
                    self.applied.push_back(applied);
                }
            }
        }
    }
}

fn read_state(files: &FileSystem) -> DiskResult<Vec<u8>> {
    if !files.exists(STATE_FILE)? {
        return Ok(Vec::new());
    }
    // After a process crash, the last rename may be only in the page cache.
    files.sync_dir("/")?;
    files.read(STATE_FILE)
}

/// The syncs block, so all later outputs of the step wait for them.
fn write_state(files: &FileSystem, state: &[u8]) -> DiskResult {
    let file = files.create(NEXT_STATE_FILE)?;
    file.write_all_at(state, 0)?;
    file.sync()?;
    files.rename(NEXT_STATE_FILE, STATE_FILE)?;
    files.sync_dir("/")
}
