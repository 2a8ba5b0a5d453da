//! A host: it runs Bigtable and the library, and perhaps a D server or the custodian.

use seedbed_common::parts::journal;
use seedbed_common::parts::numbering::first_number;
use seedbed_common::parts::roles::hosts_for;
use seedbed_common::services::files::{FileOp, Files};
use seedbed_common::{Content, planted};
use seedbed_sim::{
    Answer, Context, DiskResult, Embedded, EmbeddedOutput, Message, Node, NodeId, OpId, VecMap,
    codec,
};
use serde::{Deserialize, Serialize};

use super::custodian::Custodian;
use super::extent::StripeId;
use super::library::FileJob;
use super::{BIGTABLE, Bug, ColossusCtx, ColossusParams, D_SERVER};
use crate::{Bigtable, BigtableMessage, embeds};

/// The prefix of a D server's files.
pub(super) const FRAGMENTS: &str = "fragments/";

/// A stripe, and a place in it.
pub type FragmentId = (StripeId, u8);

/// A fragment, as it is sent and stored. It never changes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Fragment {
    pub(super) id: FragmentId,
    pub(super) stripe_bytes: u64,
    pub(super) content: Content,
}

/// The messages of Colossus. The `NodeId` is the client for which the library works.
#[expect(missing_docs)]
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(size = ColossusMessage::wire_size)]
pub enum ColossusMessage {
    Bigtable(#[message(embedded = "bigtable")] BigtableMessage),
    Store(NodeId, Fragment),
    Stored(NodeId, FragmentId),
    Fetch(NodeId, FragmentId),
    Fetched(NodeId, Fragment),
    /// From the custodian to a D server.
    Ping,
    Pong,
}

impl ColossusMessage {
    fn wire_size(&self) -> u64 {
        match self {
            Self::Bigtable(inner) => inner.size(),
            Self::Store(_, it) | Self::Fetched(_, it) => codec::size_of(self) + it.content.weight(),
            _ => codec::size_of(self),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum ColossusTimer {
    Bigtable(<Bigtable as Node>::Timer),
    Retry,
}

/// A host of Colossus.
#[derive(Debug, Serialize)]
pub struct Colossus {
    #[serde(skip)]
    pub(super) params: ColossusParams,
    pub(super) bigtable: Embedded<Bigtable>,
    #[serde(skip)]
    pub(super) d_servers: Vec<NodeId>,
    /// The open operation of each client. This host itself is the custodian's client.
    pub(super) jobs: VecMap<NodeId, FileJob>,
    pub(super) custodian: Custodian,
    pub(super) last_number: u64,
    /// For the invariant: the fragments that this step is about to name in a row.
    #[serde(skip)]
    pub(super) stored: Vec<(NodeId, FragmentId)>,
}

embeds!(Colossus, Bigtable, ColossusMessage, ColossusTimer);

pub(super) fn path_of((stripe, place): FragmentId) -> String {
    format!("{FRAGMENTS}{stripe}-{place}")
}

impl Node for Colossus {
    type Service = Files;
    type Message = ColossusMessage;
    type Timer = ColossusTimer;
    type Params = ColossusParams;

    fn boot(ctx: &mut ColossusCtx<'_>, params: &ColossusParams) -> Self {
        let d_servers = hosts_for(ctx, D_SERVER);
        ctx.set_timer(ColossusTimer::Retry, params.retry.duration());
        let bigtable = Embedded::boot(ctx, BIGTABLE, &params.bigtable).0;
        let (last_number, (jobs, custodian, stored)) = (first_number(ctx), <_>::default());
        Colossus {
            params: params.clone(),
            bigtable,
            d_servers,
            jobs,
            custodian,
            last_number,
            stored,
        }
    }

    fn on_request(&mut self, ctx: &mut ColossusCtx<'_>, id: OpId, op: FileOp) {
        self.begin_step(ctx);
        self.begin(ctx, id, op);
    }

    fn on_message(&mut self, ctx: &mut ColossusCtx<'_>, from: NodeId, message: ColossusMessage) {
        self.begin_step(ctx);
        match message {
            ColossusMessage::Bigtable(it) => {
                self.run_bigtable(ctx, |node, ctx| node.on_message(ctx, from, it));
            }
            ColossusMessage::Store(client, fragment) => match self.store(ctx, &fragment) {
                Ok(()) => ctx.send(from, ColossusMessage::Stored(client, fragment.id)),
                Err(_) => ctx.crash(),
            },
            // A missing or damaged fragment gets no answer, so the library uses another.
            ColossusMessage::Fetch(client, id) => {
                let mut found =
                    journal::open::<Fragment>(&mut ctx.disk(), &path_of(id)).unwrap_or_default();
                if let Some(fragment) = found.pop() {
                    ctx.disk().charge_io(fragment.content.weight());
                    ctx.sync();
                    ctx.send(from, ColossusMessage::Fetched(client, fragment));
                }
            }
            ColossusMessage::Stored(client, id) => self.on_stored(ctx, client, (from, id)),
            ColossusMessage::Fetched(client, fragment) => self.on_fetched(ctx, client, fragment),
            ColossusMessage::Ping => ctx.send(from, ColossusMessage::Pong),
            ColossusMessage::Pong => _ = self.custodian.misses.remove(&from),
        }
    }

    fn on_timer(&mut self, ctx: &mut ColossusCtx<'_>, timer: ColossusTimer) {
        self.begin_step(ctx);
        if let ColossusTimer::Bigtable(it) = timer {
            return self.run_bigtable(ctx, |node, ctx| node.on_timer(ctx, it));
        }
        ctx.set_timer(timer, self.params.retry.duration());
        self.retry_jobs(ctx);
        self.check_servers(ctx);
    }
}

impl Colossus {
    fn begin_step(&mut self, ctx: &mut ColossusCtx<'_>) {
        self.stored.clear();
        self.bigtable.run(ctx, |node, _| node.begin_step());
    }

    pub(super) fn bigtable(&self) -> &Bigtable {
        &self.bigtable
    }

    pub(super) fn run_bigtable(
        &mut self,
        ctx: &mut ColossusCtx<'_>,
        handle: impl FnOnce(&mut Bigtable, &mut Context<'_, Bigtable>),
    ) {
        for output in self.bigtable.run(ctx, handle).1 {
            // Any other answer means that the client has moved on to a later operation.
            if let EmbeddedOutput::Replied(call, Answer::Done(ret)) = output {
                self.on_row(ctx, call, ret);
            }
        }
    }

    fn store(&self, ctx: &mut ColossusCtx<'_>, fragment: &Fragment) -> DiskResult {
        let (path, disk) = (path_of(fragment.id), &mut ctx.disk());
        if journal::open::<Fragment>(disk, &path)?.is_empty() {
            journal::append(disk, &path, fragment)?;
            disk.charge_io(fragment.content.weight());
        }
        planted!(self, FragmentNotSynced => return Ok(()));
        ctx.sync();
        Ok(())
    }
}
