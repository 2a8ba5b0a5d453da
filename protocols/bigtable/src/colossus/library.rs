//! The client library and its curator. A file operation is a *job* with several steps. Each step
//! waits for Bigtable or for D servers, and names the function that continues the job.

use std::time::Duration;

use seedbed_common::services::files::{FileOp, FileRet, ListedFile};
use seedbed_common::services::kv::{KvOp, KvRet, Text};
use seedbed_common::{Content, planted};
use seedbed_raft::multi::REQUEST_TIMEOUT;
use seedbed_sim::{Answer, Node, NodeId, OpId, VecMap, VecSet};
use serde::Serialize;

use super::extent::{self, EMPTY_FILE, FileExtent, key_of, name_of};
use super::node::{Fragment, FragmentId};
use super::{Bug, Colossus, ColossusCtx, ColossusMessage, code};

/// The low bits of a call to Bigtable count the steps of its job.
const STEP_BITS: u32 = 16;

type NextStep = fn(&mut Colossus, &mut ColossusCtx<'_>, FileJob);

/// Times are on the monotonic clock.
#[derive(Debug, Serialize)]
pub(super) struct FileJob {
    id: OpId,
    pub(super) op: FileOp,
    /// The id of the last call to Bigtable, and its result.
    call: OpId,
    pub(super) ret: KvRet,
    /// The row that a rename has copied.
    copied: Text,
    pub(super) stripes: Vec<Stripe>,
    wait: JobWait,
    #[serde(skip)]
    then: NextStep,
    begun: Duration,
    /// The start of the current step, and how often it has been repeated.
    since: (Duration, u32),
}

#[derive(Debug, PartialEq, Eq, Serialize)]
pub(super) enum JobWait {
    Row(KvOp),
    /// For enough fragments of each stripe.
    Fetch,
    /// For the acknowledgement of each unstored fragment.
    Store,
}

#[derive(Debug, Serialize)]
pub(super) struct Stripe {
    pub(super) extent: FileExtent,
    /// Fragments with their places. Invariant: at most `extent.data` of them.
    known: Vec<(u8, Content)>,
    pub(super) unstored: VecSet<u8>,
}

impl Stripe {
    pub(super) fn of(extent: FileExtent) -> Stripe {
        Stripe { extent, known: Vec::new(), unstored: VecSet::new() }
    }

    fn is_complete(&self) -> bool {
        self.known.len() == usize::from(self.extent.data)
    }

    fn content(&self) -> Content {
        let data: Vec<_> =
            (0..self.extent.data).map(|it| code::interpolate(&self.known, it)).collect();
        Content::joined(&data).part(0..self.extent.len)
    }
}

impl FileJob {
    /// The row that the last call has read.
    pub(super) fn row(&self) -> Text {
        if let KvRet::Value(row) = &self.ret { row.clone() } else { Text::default() }
    }

    pub(super) fn new(ctx: &ColossusCtx<'_>, id: OpId, op: FileOp) -> FileJob {
        let (call, now) = (OpId { number: id.number << STEP_BITS, ..id }, ctx.monotonic_clock());
        let (ret, stripes, wait, since) = (KvRet::Done, Vec::new(), JobWait::Fetch, (now, 0));
        FileJob {
            id,
            op,
            call,
            ret,
            copied: Text::default(),
            stripes,
            wait,
            then: |_, _, _| {},
            begun: now,
            since,
        }
    }
}

fn done(_: &mut Colossus, ctx: &mut ColossusCtx<'_>, job: FileJob) {
    ctx.reply(job.id, FileRet::Done);
}

/// File operations.
impl Colossus {
    pub(super) fn begin(&mut self, ctx: &mut ColossusCtx<'_>, id: OpId, op: FileOp) {
        if self.jobs.get(&id.client).is_some_and(|job| job.id.number >= id.number) {
            return;
        }
        let job = FileJob::new(ctx, id, op.clone());
        let (request, then): (_, NextStep) = match &op {
            FileOp::Create(name) => {
                (KvOp::CompareAndSet(key_of(name), "".into(), EMPTY_FILE.into()), done)
            }
            FileOp::Remove(name) => (KvOp::Delete(key_of(name)), done),
            FileOp::Write(_, offset, content) => {
                return self.write(ctx, job, Some(*offset), content);
            }
            FileOp::Append(_, content) => return self.write(ctx, job, None, content),
            FileOp::Read(name, ..) | FileOp::Length(name) => (KvOp::Get(key_of(name)), Self::read),
            FileOp::Rename(from, _) | FileOp::Snapshot(from, _) => {
                (KvOp::Get(key_of(from)), Self::copy)
            }
            FileOp::List(prefix) => {
                let end = format!("{}{}", key_of(prefix), char::MAX).into();
                (KvOp::Scan(key_of(prefix), end), Self::list)
            }
            FileOp::Seal(_) => return ctx.reject(id),
        };
        self.wait(ctx, job, JobWait::Row(request), then);
    }

    fn list(&mut self, ctx: &mut ColossusCtx<'_>, job: FileJob) {
        let KvRet::All(rows) = &job.ret else { return };
        let names: VecSet<_> = rows.iter().map(|(key, _)| name_of(key)).collect();
        let files = names.into_iter().map(|name| ListedFile { name, holders: Vec::new() });
        ctx.reply(job.id, FileRet::Listed(files.collect()));
    }

    fn copy(&mut self, ctx: &mut ColossusCtx<'_>, mut job: FileJob) {
        let (FileOp::Rename(_, to) | FileOp::Snapshot(_, to)) = &job.op else { return };
        if job.row().is_empty() {
            // The service counts a repeated rename as a success.
            let get = KvOp::Get(key_of(to));
            return self.wait(ctx, job, JobWait::Row(get), |_, ctx, job| {
                let is_done = matches!(job.op, FileOp::Rename(..)) && !job.row().is_empty();
                ctx.reply(job.id, if is_done { FileRet::Done } else { FileRet::NoFile });
            });
        }
        job.copied = job.row();
        let put = KvOp::Put(key_of(to), job.row());
        self.wait(ctx, job, JobWait::Row(put), |node, ctx, job| match &job.op {
            FileOp::Rename(from, to) if from != to => {
                let delete = KvOp::CompareAndSet(key_of(from), job.copied.clone(), "".into());
                node.wait(ctx, job, JobWait::Row(delete), Self::finish_rename);
            }
            _ => done(node, ctx, job),
        });
    }

    /// Copies the row again if a write has changed it meanwhile.
    fn finish_rename(&mut self, ctx: &mut ColossusCtx<'_>, job: FileJob) {
        let (FileOp::Rename(from, _), KvRet::Refused) = (&job.op, &job.ret) else {
            return done(self, ctx, job);
        };
        let get = KvOp::Get(key_of(from));
        self.wait(ctx, job, JobWait::Row(get), Self::copy);
    }

    fn write(
        &mut self,
        ctx: &mut ColossusCtx<'_>,
        mut job: FileJob,
        offset: Option<u64>,
        content: &Content,
    ) {
        self.last_number += 1;
        let stripe = OpId { client: ctx.me(), number: self.last_number };
        let (data, count) = (self.params.data as u8, (self.params.data + self.params.parity) as u8);
        let mut holders = Vec::new();
        for _ in 0..count {
            holders.extend(self.spare_server(ctx, &holders));
        }
        let extent = FileExtent { offset, len: content.len(), stripe, data, holders };
        job.stripes = vec![Stripe {
            extent,
            known: code::cut(content, data),
            unstored: (0..count).collect(),
        }];
        self.wait(ctx, job, JobWait::Store, |node, ctx, job| {
            let (FileOp::Write(name, ..) | FileOp::Append(name, _)) = &job.op else { return };
            let append = KvOp::Append(key_of(name), job.stripes[0].extent.to_string().into());
            node.wait(ctx, job, JobWait::Row(append), Self::find_offset);
        });
    }

    /// The offset of a record depends on the extents before it.
    fn find_offset(&mut self, ctx: &mut ColossusCtx<'_>, job: FileJob) {
        let FileOp::Append(name, _) = &job.op else { return done(self, ctx, job) };
        let get = KvOp::Get(key_of(name));
        self.wait(ctx, job, JobWait::Row(get), |_, ctx, job| {
            let mut extents = extent::parse(&job.row()).into_iter();
            let own = extents.find(|it| it.stripe == job.stripes[0].extent.stripe);
            ctx.answer(
                job.id,
                own.map_or(Answer::Unknown, |it| Answer::Done(FileRet::At(it.start()))),
            );
        });
    }

    fn read(&mut self, ctx: &mut ColossusCtx<'_>, mut job: FileJob) {
        if job.row().is_empty() {
            return ctx.reply(job.id, FileRet::NoFile);
        }
        let extents = extent::parse(&job.row());
        let size = extents.iter().map(FileExtent::end).max().unwrap_or_default();
        let FileOp::Read(_, offset, len) = &mut job.op else {
            return ctx.reply(job.id, FileRet::Length(size));
        };
        *len = size.saturating_sub(*offset).min(*len);
        let (start, end) = (*offset, *offset + *len);
        for (place, it) in extents.iter().enumerate() {
            let covers =
                |later: &FileExtent| later.start() <= it.start() && it.end() <= later.end();
            if it.start() < end && start < it.end() && !extents[place + 1..].iter().any(covers) {
                job.stripes.push(Stripe::of(it.clone()));
            }
        }
        self.wait(ctx, job, JobWait::Fetch, |_, ctx, job| {
            let FileOp::Read(_, start, len) = job.op else { return };
            let mut bytes = Vec::new();
            for stripe in &job.stripes {
                if stripe.known.iter().any(|(place, _)| *place >= stripe.extent.data) {
                    ctx.reached("decoded");
                }
                let skipped = start.saturating_sub(stripe.extent.start());
                let part = stripe.content().part(skipped..start + len - stripe.extent.start());
                let Some(part) = part.bytes() else {
                    return ctx.reply(job.id, FileRet::Content(Content::Blank(len)));
                };
                bytes.resize(len as usize, 0);
                bytes[(stripe.extent.start() + skipped - start) as usize..][..part.len()]
                    .copy_from_slice(part);
            }
            bytes.resize(len as usize, 0);
            ctx.reply(job.id, FileRet::Content(bytes.into()));
        });
    }
}

/// Waiting and retrying.
impl Colossus {
    /// A random D server without a fragment of the stripe, from the rack that has the fewest.
    pub(super) fn spare_server(
        &self,
        ctx: &mut ColossusCtx<'_>,
        holders: &[NodeId],
    ) -> Option<NodeId> {
        let mut spare = self.d_servers.clone();
        spare.retain(|host| !holders.contains(host) && !self.is_dead(*host));
        ctx.rng().shuffle(&mut spare);
        let in_rack = |host: &NodeId| {
            holders.iter().filter(|it| ctx.zone_of(**it) == ctx.zone_of(*host)).count()
        };
        let silent = || self.d_servers.iter().copied().find(|host| !holders.contains(host));
        spare.into_iter().min_by_key(in_rack).or_else(silent)
    }

    pub(super) fn wait(
        &mut self,
        ctx: &mut ColossusCtx<'_>,
        mut job: FileJob,
        wait: JobWait,
        then: NextStep,
    ) {
        job.call.number += 1;
        (job.wait, job.then, job.since) = (wait, then, (ctx.monotonic_clock(), 0));
        let client = job.id.client;
        self.send_requests(ctx, &mut job);
        self.jobs.insert(client, job);
        self.resume(ctx, client);
    }

    /// Continues a job that has all the answers of D servers that it waits for.
    fn resume(&mut self, ctx: &mut ColossusCtx<'_>, client: NodeId) {
        let is_ready = self.jobs.get(&client).is_some_and(|job| match job.wait {
            JobWait::Row(_) => false,
            JobWait::Fetch => job.stripes.iter().all(Stripe::is_complete),
            JobWait::Store => job.stripes.iter().all(|stripe| {
                let missing = stripe.unstored.len();
                planted!(self, LastFragmentSkipped => let missing = missing.saturating_sub(1));
                missing == 0
            }),
        });
        if is_ready && let Some(job) = self.jobs.remove(&client) {
            for Stripe { extent, .. } in job.stripes.iter().filter(|_| job.wait == JobWait::Store) {
                self.stored.extend(
                    (0..).zip(&extent.holders).map(|(place, it)| (*it, (extent.stripe, place))),
                );
            }
            (job.then)(self, ctx, job);
        }
    }

    fn send_requests(&mut self, ctx: &mut ColossusCtx<'_>, job: &mut FileJob) {
        let (client, repeats) = (job.id.client, job.since.1);
        if let JobWait::Row(op) = &job.wait {
            return self.run_bigtable(ctx, |node, ctx| node.on_request(ctx, job.call, op.clone()));
        }
        for Stripe { extent, known, unstored } in &mut job.stripes {
            for &place in unstored.iter() {
                // The holder may be down.
                if repeats.is_multiple_of(2)
                    && repeats > 0
                    && let Some(other) = self.spare_server(ctx, &extent.holders)
                {
                    extent.holders[place as usize] = other;
                }
                let content = code::interpolate(known, place);
                let fragment =
                    Fragment { id: (extent.stripe, place), stripe_bytes: extent.len, content };
                ctx.send(extent.holders[place as usize], ColossusMessage::Store(client, fragment));
            }
            // The first attempt asks for as few fragments as possible, and a retry for all.
            let missing = usize::from(extent.data) - known.len();
            let wanted = if repeats == 0 || missing == 0 { missing } else { usize::MAX };
            let places = (0..).zip(&extent.holders);
            let places = places.filter(|(place, host)| {
                known.iter().all(|it| it.0 != *place) && (repeats > 0 || !self.is_dead(**host))
            });
            for (place, holder) in places.take(wanted) {
                ctx.send(*holder, ColossusMessage::Fetch(client, (extent.stripe, place)));
            }
        }
    }

    pub(super) fn retry_jobs(&mut self, ctx: &mut ColossusCtx<'_>) {
        let now = ctx.monotonic_clock();
        for (client, mut job) in std::mem::replace(&mut self.jobs, VecMap::new()) {
            if now - job.begun >= REQUEST_TIMEOUT {
                continue;
            }
            if now - job.since.0 >= self.params.retry.duration() {
                job.since.1 += 1;
                self.send_requests(ctx, &mut job);
            }
            self.jobs.insert(client, job);
        }
    }

    pub(super) fn on_row(&mut self, ctx: &mut ColossusCtx<'_>, call: OpId, ret: KvRet) {
        let is_awaited = self.jobs.get(&call.client).is_some_and(|job| job.call == call);
        if is_awaited && let Some(job) = self.jobs.remove(&call.client) {
            (job.then)(self, ctx, FileJob { ret, ..job });
        }
    }

    fn stripe(&mut self, client: NodeId, (id, _): FragmentId) -> Option<&mut Stripe> {
        self.jobs.get_mut(&client)?.stripes.iter_mut().find(|stripe| stripe.extent.stripe == id)
    }

    pub(super) fn on_stored(
        &mut self,
        ctx: &mut ColossusCtx<'_>,
        client: NodeId,
        (holder, id): (NodeId, FragmentId),
    ) {
        let Some(stripe) = self.stripe(client, id) else { return };
        if stripe.extent.holders[id.1 as usize] == holder && stripe.unstored.remove(&id.1) {
            self.resume(ctx, client);
        }
    }

    pub(super) fn on_fetched(
        &mut self,
        ctx: &mut ColossusCtx<'_>,
        client: NodeId,
        fragment: Fragment,
    ) {
        let (bug, place) = (self.params.bug, fragment.id.1);
        let Some(stripe) = self.stripe(client, fragment.id).filter(|it| !it.is_complete()) else {
            return;
        };
        let gap = (0..).find(|place| stripe.known.iter().all(|it| it.0 != *place)).unwrap_or(place);
        planted!(in bug, SurvivorsMisplaced if place >= stripe.extent.data => let place = gap);
        if stripe.known.iter().all(|it| it.0 != place) {
            stripe.known.push((place, fragment.content));
            self.resume(ctx, client);
        }
    }
}
