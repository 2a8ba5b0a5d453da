//! A host: it runs Bigtable and the library, and perhaps a D server or the custodian.

use std::collections::VecDeque;

use seedbed_common::parts::numbering::first_number;
use seedbed_common::parts::roles::hosts_for;
use seedbed_services::files::{FileOp, Files};
use seedbed_sim::{
    Answer, Context, DiskError, Embedded, EmbeddedOutput, Node, NodeId, OpId, VecMap,
};
use serde::Serialize;

use super::custodian::Custodian;
use super::d_server::QueuedRead;
use super::invariants::PlacedFragment;
use super::job::WaitingJob;
use super::message::ColossusMessage;
use super::{BIGTABLE, ColossusCtx, ColossusParams, D_SERVER};
use crate::bigtable::{Bigtable, embeds};

/// The timers of Colossus.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum ColossusTimer {
    Bigtable(<Bigtable as Node>::Timer),
    /// Jobs repeat their requests, and the custodian pings the D servers.
    Retry,
    /// A D server reads the next queued fragment.
    Read,
}

/// A host of Colossus.
#[derive(Debug, Serialize)]
pub struct Colossus {
    #[serde(skip)]
    pub(super) params: ColossusParams,
    pub(super) bigtable: Embedded<Bigtable>,
    #[serde(skip)]
    pub(super) d_servers: Vec<NodeId>,
    /// The open job of each client. The custodian's client is this host itself.
    pub(super) jobs: VecMap<NodeId, WaitingJob>,
    pub(super) custodian: Custodian,
    /// On a D server: the number of each client's newest operation that has fetched a fragment.
    pub(super) newest_reads: VecMap<NodeId, u64>,
    /// On a D server: the fetches that wait for the disk.
    #[serde(skip)]
    pub(super) queued_reads: VecDeque<QueuedRead>,
    last_number: u64,
    /// The fragments whose stores the current step has completed. Only an invariant reads them.
    #[serde(skip)]
    pub(super) placed: Vec<PlacedFragment>,
}

embeds!(Colossus, Bigtable, ColossusMessage, ColossusTimer);

impl Node for Colossus {
    type Service = Files;
    type Message = ColossusMessage;
    type Timer = ColossusTimer;
    type Params = ColossusParams;

    fn boot(ctx: &mut ColossusCtx<'_>, params: &ColossusParams) -> Self {
        ctx.set_timer(ColossusTimer::Retry, params.retry.duration());
        let (bigtable, _) = Embedded::boot(ctx, BIGTABLE, &params.bigtable);
        Colossus {
            params: params.clone(),
            bigtable,
            d_servers: hosts_for(ctx, D_SERVER),
            jobs: VecMap::new(),
            custodian: Custodian::default(),
            newest_reads: VecMap::new(),
            queued_reads: VecDeque::new(),
            last_number: first_number(ctx),
            placed: Vec::new(),
        }
    }

    fn on_request(&mut self, ctx: &mut ColossusCtx<'_>, id: OpId, op: FileOp) {
        self.begin_step();
        self.start_operation(ctx, id, op);
    }

    fn on_message(&mut self, ctx: &mut ColossusCtx<'_>, from: NodeId, message: ColossusMessage) {
        self.begin_step();
        match message {
            ColossusMessage::Bigtable(inner) => {
                self.run_bigtable(ctx, |bigtable, ctx| bigtable.on_message(ctx, from, inner));
            }

            // To a D server.
            ColossusMessage::Store { client, fragment } => {
                if self.on_store(ctx, from, client, &fragment).is_err() {
                    ctx.crash();
                }
            }
            ColossusMessage::Fetch { op, id } => self.on_fetch(ctx, from, op, id),
            ColossusMessage::Ping => ctx.send(from, ColossusMessage::Pong),

            // From a D server.
            ColossusMessage::StoreReply { client, id } => self.on_stored(ctx, from, client, id),
            ColossusMessage::FetchReply { client, fragment } => {
                self.on_fetched(ctx, client, fragment)
            }
            ColossusMessage::Superseded { op } => self.on_superseded(ctx, op),
            ColossusMessage::Pong => self.custodian.on_pong(from),
        }
    }

    fn on_timer(&mut self, ctx: &mut ColossusCtx<'_>, timer: ColossusTimer) {
        self.begin_step();
        match timer {
            ColossusTimer::Bigtable(inner) => {
                self.run_bigtable(ctx, |bigtable, ctx| bigtable.on_timer(ctx, inner));
            }
            ColossusTimer::Retry => {
                ctx.set_timer(timer, self.params.retry.duration());
                self.retry_jobs(ctx);
                self.check_d_servers(ctx);
            }
            ColossusTimer::Read => self.read_next_fragment(ctx),
        }
    }

    fn on_disconnect(&mut self, _: &mut ColossusCtx<'_>, _: NodeId) {
        self.begin_step();
    }

    fn on_disk_error(&mut self, ctx: &mut ColossusCtx<'_>, _: DiskError) {
        self.begin_step();
        ctx.reboot();
    }

    fn describe_timer(timer: ColossusTimer) -> String {
        match timer {
            ColossusTimer::Bigtable(inner) => Bigtable::describe_timer(inner),
            ColossusTimer::Retry => "retry of file operations".to_owned(),
            ColossusTimer::Read => "next read".to_owned(),
        }
    }
}

impl Colossus {
    /// Forgets the events of the last step, which only invariants and measures read.
    fn begin_step(&mut self) {
        self.placed.clear();
        self.bigtable.node_mut().begin_step();
    }

    pub(super) fn bigtable(&self) -> &Bigtable {
        &self.bigtable
    }

    /// An id that this host never uses again, even after a restart.
    pub(super) fn next_id(&mut self, ctx: &ColossusCtx<'_>) -> OpId {
        self.last_number += 1;
        OpId { client: ctx.me(), number: self.last_number }
    }

    /// Runs a handler of the embedded Bigtable, and passes its results to the jobs.
    pub(super) fn run_bigtable(
        &mut self,
        ctx: &mut ColossusCtx<'_>,
        handle: impl FnOnce(&mut Bigtable, &mut Context<'_, Bigtable>),
    ) {
        let ((), outputs) = self.bigtable.run(ctx, handle);
        for output in outputs {
            // Any other answer means that the client has moved on to a later operation.
            if let EmbeddedOutput::Replied(call, Answer::Done(ret)) = output {
                self.on_bigtable_result(ctx, call, ret);
            }
        }
    }
}
