//! A *job* is a file operation or a repair. It consists of steps, like a procedure of Bigtable.
//!
//! Each step ends by waiting for one of three things, and names the next step:
//!
//! | function | waits for |
//! |---|---|
//! | `call_bigtable` | the result of an operation on the metadata |
//! | `fetch_fragments` | enough fragments to decode each of the job's stripes |
//! | `store_fragments` | the acknowledgement of every unstored fragment |

use std::fmt;
use std::time::Duration;

use seedbed_common::planted;
use seedbed_services::kv::{KvOp, KvRet, Text};
use seedbed_sim::{Answer, NodeId, OpId, VecMap};
use serde::Serialize;

use super::bugs::first_missing_index;
use super::invariants::PlacedFragment;
use super::message::{Fragment, FragmentId};
use super::stripe::Stripe;
use super::{Bug, Colossus, ColossusCtx, ColossusMessage};
use crate::gfs::LateReplyBackoff;
use crate::multi_raft::REQUEST_TIMEOUT;

/// The low bits of the id of a call to Bigtable count the steps of its job.
const STEP_BITS: u32 = 16;

/// A write gives up on a D server after this many requests, and chooses another.
const ATTEMPTS_PER_HOLDER: u32 = 2;

/// The time between the retries of a read doubles this many times.
const BACKOFF_DOUBLINGS: u32 = 4;

/// A job waits for the fragments of at most this many stripes at a time. Without a limit, a few
/// reads of a file with many small stripes fill the queues of the D servers. Every reply then comes
/// after its client has given up.
const FETCH_WINDOW: usize = 8;

/// The state that a job carries from one step to the next.
#[derive(Debug, Serialize)]
pub(super) struct FileJob {
    /// The client's operation.
    pub id: OpId,
    /// The id of the current step's call to Bigtable. It follows from `id`, so Bigtable recognises
    /// a repeated call even if the client has retried at another host.
    pub call: OpId,
    pub stripes: Vec<Stripe>,
    /// The start of the job, or the arrival of its last fragment. On the monotonic clock.
    last_progress: Duration,
}

impl FileJob {
    pub fn new(ctx: &ColossusCtx<'_>, id: OpId) -> FileJob {
        let call = OpId { client: id.client, number: id.number << STEP_BITS };
        FileJob { id, call, stripes: Vec::new(), last_progress: ctx.monotonic_clock() }
    }

    /// The stripes whose fragments may be in flight.
    fn fetch_window(&mut self) -> impl Iterator<Item = &mut Stripe> {
        self.stripes.iter_mut().filter(|stripe| !stripe.is_decodable()).take(FETCH_WINDOW)
    }
}

/// A job between two steps.
#[derive(Debug, Serialize)]
pub(super) struct WaitingJob {
    pub job: FileJob,
    pub wait: JobWait,
    /// The start of the wait, its last retry, or the last reply of a fetch. On the monotonic clock.
    since: Duration,
    /// How often the job has repeated its requests during this wait.
    repeats: u32,
    /// Lengthens the timeout of a store, whose retries send whole fragments.
    #[serde(skip)]
    backoff: LateReplyBackoff,
}

type AfterCall = Box<dyn FnOnce(&mut Colossus, &mut ColossusCtx<'_>, FileJob, KvRet)>;
type AfterFragments = Box<dyn FnOnce(&mut Colossus, &mut ColossusCtx<'_>, FileJob)>;

/// The event for which a job waits, and its next step.
#[derive(Serialize)]
pub(super) enum JobWait {
    Bigtable(KvOp, #[serde(skip)] AfterCall),
    Fetch(#[serde(skip)] AfterFragments),
    Store(#[serde(skip)] AfterFragments),
}

impl fmt::Debug for JobWait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("JobWait").finish_non_exhaustive()
    }
}

/// The three ways to end a step.
impl Colossus {
    pub(super) fn call_bigtable(
        &mut self,
        ctx: &mut ColossusCtx<'_>,
        job: FileJob,
        op: KvOp,
        then: impl FnOnce(&mut Colossus, &mut ColossusCtx<'_>, FileJob, KvRet) + 'static,
    ) {
        self.begin_wait(ctx, job, JobWait::Bigtable(op, Box::new(then)));
    }

    /// Reads the row of a file. `then` gets an empty row if there is no such file.
    pub(super) fn read_row(
        &mut self,
        ctx: &mut ColossusCtx<'_>,
        job: FileJob,
        key: Text,
        then: impl FnOnce(&mut Colossus, &mut ColossusCtx<'_>, FileJob, Text) + 'static,
    ) {
        self.call_bigtable(ctx, job, KvOp::Get(key), |node, ctx, job, ret| {
            let row = if let KvRet::Value(row) = ret { row } else { Text::default() };
            then(node, ctx, job, row);
        });
    }

    pub(super) fn fetch_fragments(
        &mut self,
        ctx: &mut ColossusCtx<'_>,
        job: FileJob,
        then: impl FnOnce(&mut Colossus, &mut ColossusCtx<'_>, FileJob) + 'static,
    ) {
        self.begin_wait(ctx, job, JobWait::Fetch(Box::new(then)));
    }

    pub(super) fn store_fragments(
        &mut self,
        ctx: &mut ColossusCtx<'_>,
        job: FileJob,
        then: impl FnOnce(&mut Colossus, &mut ColossusCtx<'_>, FileJob) + 'static,
    ) {
        assert!(
            job.stripes.first().is_none_or(Stripe::is_decodable),
            "a job can compute fragments only of a stripe that it can decode"
        );
        self.begin_wait(ctx, job, JobWait::Store(Box::new(then)));
    }

    fn begin_wait(&mut self, ctx: &mut ColossusCtx<'_>, mut job: FileJob, wait: JobWait) {
        job.call.number += 1;
        let client = job.id.client;
        let mut waiting = WaitingJob {
            job,
            wait,
            since: ctx.monotonic_clock(),
            repeats: 0,
            backoff: LateReplyBackoff::default(),
        };
        self.send_requests(ctx, &mut waiting);
        self.jobs.insert(client, waiting);
        // A job without any stripes has nothing to wait for.
        self.continue_if_ready(ctx, client);
    }
}

/// Requests.
impl Colossus {
    /// Repeats the requests of the jobs that have waited too long.
    pub(super) fn retry_jobs(&mut self, ctx: &mut ColossusCtx<'_>) {
        let now = ctx.monotonic_clock();
        for (client, mut waiting) in std::mem::replace(&mut self.jobs, VecMap::new()) {
            // The client has given up by now, so the job ends without an answer.
            if now - waiting.job.last_progress >= REQUEST_TIMEOUT {
                continue;
            }
            if now - waiting.since >= self.retry_after(&waiting) {
                waiting.repeats += 1;
                waiting.since = now;
                waiting.backoff.on_timeout();
                self.send_requests(ctx, &mut waiting);
            }
            self.jobs.insert(client, waiting);
        }
    }

    /// A read asks for many fragments at once, and a busy disk answers them late. Retries at a
    /// fixed rate would then add load faster than the disk removes it, so a read backs off.
    fn retry_after(&self, waiting: &WaitingJob) -> Duration {
        let retry = self.params.retry.duration();
        match waiting.wait {
            JobWait::Fetch(_) => {
                planted!(self, ReadsWithoutBackoff => return retry);
                retry * (1 << waiting.repeats.min(BACKOFF_DOUBLINGS))
            }
            JobWait::Store(_) => waiting.backoff.timeout(retry),
            JobWait::Bigtable(..) => retry,
        }
    }

    fn send_requests(&mut self, ctx: &mut ColossusCtx<'_>, waiting: &mut WaitingJob) {
        let WaitingJob { job, wait, repeats, .. } = waiting;
        match wait {
            JobWait::Bigtable(op, _) => {
                self.run_bigtable(ctx, |bigtable, ctx| bigtable.submit(ctx, job.call, op.clone()));
            }
            JobWait::Fetch(_) => {
                let op = job.id;
                for stripe in job.fetch_window() {
                    self.send_fetches(ctx, op, stripe, *repeats);
                }
            }
            JobWait::Store(_) => {
                for stripe in &mut job.stripes {
                    self.send_stores(ctx, job.id.client, stripe, *repeats);
                }
            }
        }
    }

    /// The first attempt asks for as few fragments as possible, and prefers the data fragments. A
    /// retry does not know which holders are down, so it asks all of them.
    fn send_fetches(&self, ctx: &mut ColossusCtx<'_>, op: OpId, stripe: &mut Stripe, repeats: u32) {
        assert!(!stripe.is_decodable(), "a job fetches only stripes that it cannot decode yet");
        stripe.is_requested = true;
        let is_retry = repeats > 0;
        let wanted = if is_retry { stripe.extent.holders.len() } else { stripe.missing_count() };
        let candidates = (0..).zip(&stripe.extent.holders).filter(|(index, holder)| {
            !stripe.knows(*index) && (is_retry || !self.is_dead(**holder))
        });
        let chosen: Vec<_> = candidates.take(wanted).collect();
        for (index, holder) in chosen {
            let id = stripe.fragment_id(index);
            ctx.send(*holder, ColossusMessage::Fetch { op, id });
        }
    }

    fn send_stores(
        &self,
        ctx: &mut ColossusCtx<'_>,
        client: NodeId,
        stripe: &mut Stripe,
        repeats: u32,
    ) {
        // No row names the holders yet, so the job can still replace one that seems to be down.
        let replaces_holders = repeats > 0 && repeats.is_multiple_of(ATTEMPTS_PER_HOLDER);
        for &index in stripe.unstored.iter() {
            let position = usize::from(index);
            if replaces_holders && let Some(spare) = self.choose_holder(ctx, &stripe.extent.holders)
            {
                stripe.extent.holders[position] = spare;
            }
            let fragment = stripe.fragment(index);
            ctx.send(stripe.extent.holders[position], ColossusMessage::Store { client, fragment });
        }
    }

    /// Chooses a D server that is not among the `holders` of a stripe. It is a random one from the
    /// racks with the fewest holders, so that few fragments are lost with any one rack.
    pub(super) fn choose_holder(
        &self,
        ctx: &mut ColossusCtx<'_>,
        holders: &[NodeId],
    ) -> Option<NodeId> {
        let mut unused = self.d_servers.iter().copied().filter(|host| !holders.contains(host));
        let mut alive: Vec<_> = unused.clone().filter(|host| !self.is_dead(*host)).collect();
        ctx.rng().shuffle(&mut alive);
        let holders_in_rack = |host: &NodeId| {
            holders.iter().filter(|holder| ctx.zone_of(**holder) == ctx.zone_of(*host)).count()
        };
        // A server that seems dead is the last resort, because it may come back.
        alive.into_iter().min_by_key(holders_in_rack).or_else(|| unused.next())
    }
}

/// Replies.
impl Colossus {
    pub(super) fn on_bigtable_result(&mut self, ctx: &mut ColossusCtx<'_>, call: OpId, ret: KvRet) {
        let is_awaited =
            self.jobs.get(&call.client).is_some_and(|waiting| waiting.job.call == call);
        if is_awaited
            && let Some(WaitingJob { job, wait: JobWait::Bigtable(_, then), .. }) =
                self.jobs.remove(&call.client)
        {
            then(self, ctx, job, ret);
        }
    }

    pub(super) fn on_stored(
        &mut self,
        ctx: &mut ColossusCtx<'_>,
        from: NodeId,
        client: NodeId,
        id: FragmentId,
    ) {
        // A late reply from a replaced holder does not count, because the row will not name it.
        if let Some(stripe) = self.stripe_of(client, id)
            && stripe.extent.holders[usize::from(id.index)] == from
            && stripe.unstored.remove(&id.index)
        {
            self.continue_if_ready(ctx, client);
        } else if let Some(waiting) = self.jobs.get_mut(&client) {
            waiting.backoff.on_late_reply();
        }
    }

    pub(super) fn on_fetched(
        &mut self,
        ctx: &mut ColossusCtx<'_>,
        client: NodeId,
        fragment: Fragment,
    ) {
        let bug = self.params.bug;
        let Some(stripe) = self.stripe_of(client, fragment.id) else { return };
        // Any fragments will do, but the decoder must know the index of each.
        let index = fragment.id.index;
        planted!(in bug, SurvivorsMisplaced if index >= stripe.extent.data
            => let index = first_missing_index(stripe));
        if !stripe.is_decodable() && !stripe.knows(index) {
            stripe.add(index, fragment.content);
            self.advance_window(ctx, client);
            self.continue_if_ready(ctx, client);
        }
    }

    /// A fragment has arrived. If it has completed its stripe, the job asks for the next stripe.
    fn advance_window(&mut self, ctx: &mut ColossusCtx<'_>, client: NodeId) {
        let Some(mut waiting) = self.jobs.remove(&client) else { return };
        // While fragments arrive, the others are probably queued and not lost.
        waiting.since = ctx.monotonic_clock();
        waiting.job.last_progress = waiting.since;
        let op = waiting.job.id;
        for stripe in waiting.job.fetch_window().filter(|stripe| !stripe.is_requested) {
            self.send_fetches(ctx, op, stripe, waiting.repeats);
        }
        self.jobs.insert(client, waiting);
    }

    /// Ends a job whose client has timed out. The late answer tells the client that its read was
    /// slow and not lost, so that it waits longer for the next one.
    pub(super) fn on_superseded(&mut self, ctx: &mut ColossusCtx<'_>, op: OpId) {
        if self.jobs.get(&op.client).is_none_or(|waiting| waiting.job.id != op) {
            return;
        }
        self.jobs.remove(&op.client);
        let is_repair = op.client == ctx.me();
        if !is_repair {
            ctx.answer(op, Answer::Unknown);
        }
    }

    /// The stripe of a fragment, if the client's job is working on it.
    fn stripe_of(&mut self, client: NodeId, id: FragmentId) -> Option<&mut Stripe> {
        let stripes = &mut self.jobs.get_mut(&client)?.job.stripes;
        stripes.iter_mut().find(|stripe| stripe.extent.stripe == id.stripe)
    }

    /// Runs the next step of a job that has all the replies of D servers that it needs.
    fn continue_if_ready(&mut self, ctx: &mut ColossusCtx<'_>, client: NodeId) {
        let Some(WaitingJob { job, wait, .. }) = self.jobs.get(&client) else { return };
        let is_ready = match wait {
            JobWait::Bigtable(..) => false,
            JobWait::Fetch(_) => job.stripes.iter().all(Stripe::is_decodable),
            JobWait::Store(_) => job.stripes.iter().all(|stripe| self.is_fully_stored(stripe)),
        };
        if !is_ready {
            return;
        }
        match self.jobs.remove(&client) {
            Some(WaitingJob { job, wait: JobWait::Fetch(then), .. }) => then(self, ctx, job),
            Some(WaitingJob { job, wait: JobWait::Store(then), .. }) => {
                self.record_placed(&job);
                then(self, ctx, job);
            }
            _ => unreachable!("only a job that waits for D servers can be ready"),
        }
    }

    /// A write waits for all fragments, not only for `data` of them. A stripe that starts with a
    /// fragment missing would survive fewer than `parity` failures.
    fn is_fully_stored(&self, stripe: &Stripe) -> bool {
        planted!(self, LastFragmentSkipped => return stripe.unstored.len() <= 1);
        stripe.unstored.is_empty()
    }

    fn record_placed(&mut self, job: &FileJob) {
        for stripe in &job.stripes {
            for (index, &holder) in (0..).zip(&stripe.extent.holders) {
                self.placed.push(PlacedFragment { holder, id: stripe.fragment_id(index) });
            }
        }
    }
}
