//! `requests-paced`. Needless requests overload the disks of D servers. Missing ones make a client
//! wait for its own timeout.

use std::time::Duration;

use seedbed_common::parts::host_rule::HostRule;
use seedbed_raft::multi::REQUEST_TIMEOUT;
use seedbed_sim::{InvariantError, InvariantResult, NodeId, OpId, VecMap, VecSet};

use super::{ColossusHost, JobEvent, has_retry_fired};
use crate::colossus::extent::StripeId;
use crate::colossus::job::{
    ATTEMPTS_PER_HOLDER, BACKOFF_DOUBLINGS, FETCH_WINDOW, FileJob, JobWait, WaitingJob,
};
use crate::colossus::message::FragmentId;
use crate::colossus::{Colossus, ColossusMessage};

#[derive(Default)]
pub(super) struct RequestRule {
    /// The job of each client after the last step.
    jobs: VecMap<NodeId, SeenJob>,
    /// The client for whose job the current step brings a missing fragment.
    served: Option<NodeId>,
    /// The operation that the current step hears to be superseded.
    superseded: Option<OpId>,
    streak: Streak,
}

/// The latest stripes whose first fragments went to the same D server.
#[derive(Default)]
struct Streak {
    holder: Option<NodeId>,
    /// Random choices give such a streak once in this many tries.
    odds: u64,
}

/// A streak with higher odds is not random.
const ODDS_MAX: u64 = 1 << 40;

struct SeenJob {
    id: OpId,
    /// The job's start, or the arrival of its last missing fragment.
    last_progress: Duration,
    /// `None` before the job's first step has been checked.
    wait: Option<SeenWait>,
}

struct SeenWait {
    /// It differs for each wait of a job.
    call: OpId,
    /// The next repetition is due from this time on.
    deadline: Duration,
    /// The time from a request to its repetition.
    timeout: Duration,
    repetitions: u32,
    /// In a fetch: the stripes whose first requests have left.
    requested: VecSet<StripeId>,
    /// In a store: the holders of each stripe after the last requests.
    holders: Vec<Vec<NodeId>>,
}

impl HostRule<Colossus> for RequestRule {
    fn on_received(&mut self, host: &ColossusHost<'_>, _: NodeId, message: &ColossusMessage) {
        match message {
            ColossusMessage::Fetched { client, fragment } => {
                let FragmentId { stripe: id, index } = fragment.id;
                let stripes = host.node.jobs.get(client).map_or(&[][..], |open| &open.job.stripes);
                let stripe = stripes.iter().find(|stripe| stripe.extent.stripe == id);
                if stripe.is_some_and(|stripe| !stripe.is_decodable() && !stripe.knows(index)) {
                    self.served = Some(*client);
                }
            }
            ColossusMessage::Superseded { op } => self.superseded = Some(*op),
            _ => {}
        }
    }

    fn on_handled(&mut self, host: &ColossusHost<'_>) -> InvariantResult {
        let served = self.served.take();
        let superseded = self.superseded.take();
        let is_retry = has_retry_fired(host);
        let open = &host.node.jobs;
        let is_open =
            |job: &SeenJob| open.get(&job.id.client).is_some_and(|open| open.job.id == job.id);
        if is_retry || superseded.is_some() {
            for job in self.jobs.values() {
                let is_given_up = (is_retry && job.last_progress + REQUEST_TIMEOUT <= host.now)
                    || superseded == Some(job.id);
                host.ensure(is_open(job) != is_given_up, || {
                    format!("must drop the job of {} exactly if its client has given up", job.id)
                })?;
            }
        }
        self.jobs.retain(|_, job| is_open(job));

        for (&client, waiting) in open {
            let new = || SeenJob { id: waiting.job.id, last_progress: host.now, wait: None };
            let seen = self.jobs.entry(client).or_insert_with(new);
            let is_served = served == Some(client);
            if is_served {
                seen.last_progress = host.now;
            }
            if let Some(wait) = seen.wait.as_mut().filter(|wait| wait.call == waiting.job.call) {
                if is_retry {
                    wait.check_retry(host, waiting)?;
                } else if is_served {
                    // While fragments arrive, the others are probably queued and not lost.
                    wait.deadline = host.now + wait.timeout;
                    wait.check_requests(host, waiting, false)?;
                }
            } else {
                let wait = seen.wait.insert(SeenWait::new(host, &waiting.job));
                wait.check_requests(host, waiting, false)?;
                let is_write = matches!(waiting.wait, JobWait::Store(_)) && client != host.id;
                if is_write {
                    self.streak.check_choice(host, waiting.job.stripes[0].extent.holders[0])?;
                }
            }
        }
        Ok(())
    }
}

impl Streak {
    /// Writes spread over all live D servers.
    fn check_choice(&mut self, host: &ColossusHost<'_>, holder: NodeId) -> InvariantResult {
        let live = host.node.d_servers.iter().filter(|server| !host.node.is_dead(**server)).count();
        let is_same = self.holder.replace(holder) == Some(holder);
        self.odds = if is_same { self.odds * live as u64 } else { 1 };
        host.ensure(self.odds <= ODDS_MAX, || format!("starts every stripe on {holder}"))
    }
}

impl SeenWait {
    fn new(host: &ColossusHost<'_>, job: &FileJob) -> SeenWait {
        let timeout = host.node.params.retry.duration();
        SeenWait {
            call: job.call,
            deadline: host.now + timeout,
            timeout,
            repetitions: 0,
            requested: VecSet::new(),
            holders: Vec::new(),
        }
    }

    /// A read doubles its timeout. A write repeats its requests each time from its first timeout.
    fn check_retry(&mut self, host: &ColossusHost<'_>, waiting: &WaitingJob) -> InvariantResult {
        if host.now < self.deadline {
            return host.ensure(requests_of(host, &waiting.job).next().is_none(), || {
                format!("repeats the requests of {} before their timeout", waiting.job.id)
            });
        }
        self.repetitions += 1;
        if let JobWait::Fetch(_) = waiting.wait {
            if self.repetitions <= BACKOFF_DOUBLINGS {
                self.timeout *= 2;
            }
            self.deadline = host.now + self.timeout;
        }
        self.check_requests(host, waiting, true)
    }

    fn check_requests(
        &mut self,
        host: &ColossusHost<'_>,
        WaitingJob { job, wait, .. }: &WaitingJob,
        is_repetition: bool,
    ) -> InvariantResult {
        let needed = match wait {
            JobWait::Bigtable(..) => return Ok(()),
            JobWait::Fetch(_) => self.needed_fetches(host, job, is_repetition)?,
            JobWait::Store(_) => self.needed_stores(host, job)?,
        };
        let sent = requests_of(host, job).count();
        host.ensure(sent == needed, || {
            format!("sends {sent} requests for {} to D servers, but needs {needed}", job.id)
        })
    }

    /// Until its first timeout, a read asks live holders for just enough fragments.
    fn needed_fetches(
        &mut self,
        host: &ColossusHost<'_>,
        job: &FileJob,
        is_repetition: bool,
    ) -> Result<usize, Box<InvariantError>> {
        let has_timed_out = self.repetitions > 0;
        let mut needed = 0;
        for stripe in job.stripes.iter().filter(|stripe| !stripe.is_decodable()).take(FETCH_WINDOW)
        {
            let is_new = self.requested.insert(stripe.extent.stripe);
            let holders = &stripe.extent.holders;
            let is_useful = |index: &u8| {
                let is_dead = host.node.is_dead(holders[usize::from(*index)]);
                !stripe.knows(*index) && (has_timed_out || !is_dead)
            };
            for id in requests_of(host, job).filter(|id| id.stripe == stripe.extent.stripe) {
                host.ensure(is_useful(&id.index), || format!("needlessly asks for {id}"))?;
            }
            if is_new || is_repetition {
                let useful = (0..holders.len() as u8).filter(is_useful).count();
                needed += if has_timed_out { useful } else { useful.min(stripe.missing_count()) };
            }
        }
        Ok(needed)
    }

    /// A write gives a holder a few attempts, and then tries a spare one.
    fn needed_stores(
        &mut self,
        host: &ColossusHost<'_>,
        job: &FileJob,
    ) -> Result<usize, Box<InvariantError>> {
        let has_used_attempts = self.repetitions.is_multiple_of(ATTEMPTS_PER_HOLDER);
        for (stripe, earlier) in job.stripes.iter().zip(&self.holders) {
            let has_spare = host.node.d_servers.len() > earlier.len();
            for &index in stripe.unstored.iter() {
                let position = usize::from(index);
                let is_replaced = stripe.extent.holders[position] != earlier[position];
                host.ensure(is_replaced == (has_used_attempts && has_spare), || {
                    let verb = if is_replaced { "replaces" } else { "keeps" };
                    let id = stripe.fragment_id(index);
                    format!("{verb} the holder of {id} after {} requests", self.repetitions)
                })?;
            }
        }
        self.holders = job.stripes.iter().map(|stripe| stripe.extent.holders.clone()).collect();
        Ok(job.stripes.iter().map(|stripe| stripe.unstored.len()).sum())
    }
}

/// The fragments that the job has asked for or sent in this step.
fn requests_of(host: &ColossusHost<'_>, job: &FileJob) -> impl Iterator<Item = FragmentId> {
    host.node.events.iter().filter_map(move |event| match *event {
        JobEvent::Requested { client, id } if client == job.id.client => Some(id),
        _ => None,
    })
}
