//! Clients and their history. Each client runs on its own host and sends requests over the
//! simulated network.

use std::time::Duration;

pub use seedbed_outcome::Outcome;

use crate::node::Service;
use crate::util::distribution::Distribution;
use crate::util::id::{NodeId, OpId};
use crate::util::rng::Rng;
use crate::util::time::SimTime;
use crate::util::value::Value;

/// A client program: decides what one client does next.
///
/// `WorkloadKind::from_fn` is enough for most workloads. This client stops at its first success:
///
/// ```
/// # use seedbed_sim::*;
/// struct Enrol;
/// impl<S: Service<Op = u32>> Workload<S> for Enrol {
///     fn next(
///         &mut self,
///         client: &ClientView<'_>,
///         last: Option<(&u32, &Outcome<S::Ret>)>,
///         _: &mut Rng,
///     ) -> Next<u32> {
///         match last {
///             Some((_, Outcome::Ok(_))) => Next::Done,
///             _ => Next::Invoke(client.number, Target::Leader),
///         }
///     }
/// }
/// ```
pub trait Workload<S: Service> {
    /// Returns the client's next action. `last` is its previous operation with the outcome.
    fn next(
        &mut self,
        client: &ClientView<'_>,
        last: Option<(&S::Op, &Outcome<S::Ret>)>,
        rng: &mut Rng,
    ) -> Next<S::Op>;

    /// Returns an operation that repeats `last`, which has timed out in a quiet period, or for a
    /// client with [`retries`](ClientConfig::retries). The history gets a new operation, so a value
    /// that must be unique needs a replacement. A service that deduplicates requests needs this
    /// only after a session has expired.
    ///
    /// A run fails if no repetition ever gets an answer. With `None`, the client calls `next`.
    fn repeat(
        &mut self,
        client: &ClientView<'_>,
        last: (&S::Op, &Outcome<S::Ret>),
        rng: &mut Rng,
    ) -> Option<(S::Op, Target)> {
        let _ = (client, last, rng);
        None
    }

    /// Returns a final operation that only this client runs, or `None` if it has finished. These
    /// operations follow those that all clients run, and the client repeats each until it succeeds.
    ///
    /// `last` is the result of the previous such operation. `client.members` has only the hosts
    /// that can answer after the heal.
    fn next_final(
        &mut self,
        client: &ClientView<'_>,
        last: Option<&S::Ret>,
    ) -> Option<(S::Op, Target)> {
        let _ = (client, last);
        None
    }
}

/// The client state that a workload can read. See [`Workload`] for an example.
#[derive(Debug)]
pub struct ClientView<'a> {
    /// The client's number, from 0.
    pub number: u32,
    /// The session number. A client starts a new session after each `info` outcome.
    pub generation: u32,
    /// The initial members of the cluster.
    pub members: &'a [NodeId],
}

/// A client's next action. See [`Workload`] for an example.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next<O> {
    /// Invokes an operation.
    Invoke(O, Target),
    /// Waits, then calls the workload again.
    Wait(Duration),
    /// Ends the workload.
    Done,
}

/// The host to which a client sends its first attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// Only this host. If it refuses, the operation ends.
    Host(NodeId),
    /// The presumed leader, which is the host that last completed an operation. A hint in a later
    /// refusal replaces that host. If the client knows no leader, it picks a random host.
    Leader,
    /// This host first. The client follows a hint in a refusal, and otherwise retries this host.
    Preferred(NodeId),
    /// A random host.
    Any,
}

/// The settings of a group of clients that run the same program.
///
/// ```
/// # use {seedbed_sim::*, std::time::Duration};
/// let patient = ClientConfig { timeout: Duration::from_secs(10), ..ClientConfig::default() };
/// ```
#[derive(Clone, Debug)]
pub struct ClientConfig {
    /// The time between scheduled invocations (open loop). With `None`, each operation starts when
    /// the previous one completes (closed loop).
    pub interval: Option<Distribution>,
    /// The timeout of a whole operation.
    pub timeout: Duration,
    /// The timeout of one attempt, if the service allows retries. It is also the first timeout of
    /// a final operation. That timeout grows until the replies arrive in time.
    pub attempt_timeout: Duration,
    /// How long a client waits after a refusal before it tries the next host.
    pub pause: Duration,
    /// Whether the client tries again when a host stays silent, although the service cannot
    /// deduplicate requests. The unanswered request ends as `info`, and [`Workload::repeat`]
    /// supplies the next one, until `timeout` is up.
    pub retries: bool,
}

impl Default for ClientConfig {
    fn default() -> Self {
        ClientConfig {
            interval: None,
            timeout: Duration::from_secs(1),
            attempt_timeout: Duration::from_millis(250),
            pause: Duration::from_millis(10),
            retries: false,
        }
    }
}

/// One entry of a run's history: an invocation or a completion, as its client saw it.
#[derive(Clone, Debug, PartialEq)]
pub struct ClientRecord<O, R> {
    /// The simulated time of the event.
    pub time: SimTime,
    /// The operation's id.
    pub op: OpId,
    /// The client's session number, which increases after each `info` outcome.
    pub generation: u32,
    /// Whether this is one of the service's final operations, after heal.
    pub last: bool,
    /// Whether the client's timeout has ended the operation. False for an invocation.
    pub timed_out: bool,
    /// The invocation or completion.
    pub event: HistoryEvent<O, R>,
}

/// The invocation or completion of an operation.
#[derive(Clone, Debug, PartialEq)]
pub enum HistoryEvent<O, R> {
    /// The client invoked the operation.
    Invoke {
        /// The operation.
        op: O,
        /// The scheduled start time in an open loop. A busy client starts later than this.
        intended: SimTime,
        /// Whether this replaces the client's previous request; see [`ClientConfig::retries`].
        is_retry: bool,
    },
    /// The operation took effect.
    Ok(R),
    /// The operation did not take effect.
    Fail,
    /// The outcome is unknown.
    Info,
}

/// Operation counts by outcome. Pending operations are not counted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OperationCounts {
    /// Ended `ok`.
    pub ok: u64,
    /// Ended `fail`.
    pub fail: u64,
    /// Ended `info`.
    pub info: u64,
    /// Replies that came after their operation had ended.
    pub late_replies: u64,
}

impl ClientRecord<Value, Value> {
    /// Restores the service's types in this record.
    pub fn typed<S: Service>(&self) -> ClientRecord<S::Op, S::Ret> {
        let event = match &self.event {
            &HistoryEvent::Invoke { ref op, intended, is_retry } => {
                HistoryEvent::Invoke { op: op.get::<S::Op>().clone(), intended, is_retry }
            }
            HistoryEvent::Ok(ret) => HistoryEvent::Ok(ret.get::<S::Ret>().clone()),
            HistoryEvent::Fail => HistoryEvent::Fail,
            HistoryEvent::Info => HistoryEvent::Info,
        };
        let ClientRecord { time, op, generation, last, timed_out, .. } = *self;
        ClientRecord { time, op, generation, last, timed_out, event }
    }
}

/// A type-erased workload. Every boxed [`Workload`] implements it.
pub trait AnyWorkload {
    /// The same as [`Workload::next`].
    fn next(
        &mut self,
        client: &ClientView<'_>,
        last: Option<&(Value, Outcome<Value>)>,
        rng: &mut Rng,
    ) -> Next<Value>;

    /// The same as [`Service::is_partial`].
    fn is_partial(&self, op: &Value) -> bool;

    /// The same as [`Workload::repeat`].
    fn repeat(
        &mut self,
        client: &ClientView<'_>,
        last: &(Value, Outcome<Value>),
        rng: &mut Rng,
    ) -> Option<(Value, Target)>;

    /// The same as [`Workload::next_final`].
    fn next_final(
        &mut self,
        client: &ClientView<'_>,
        last: Option<&Value>,
    ) -> Option<(Value, Target)>;
}

impl<S: Service> AnyWorkload for Box<dyn Workload<S>> {
    fn next(
        &mut self,
        client: &ClientView<'_>,
        last: Option<&(Value, Outcome<Value>)>,
        rng: &mut Rng,
    ) -> Next<Value> {
        let last = last.map(|(op, outcome)| {
            (op.get::<S::Op>(), outcome.clone().map(|ret| ret.get::<S::Ret>().clone()))
        });
        let last = last.as_ref().map(|(op, outcome)| (*op, outcome));
        match (**self).next(client, last, rng) {
            Next::Invoke(op, target) => Next::Invoke(Value::new(op), target),
            Next::Wait(time) => Next::Wait(time),
            Next::Done => Next::Done,
        }
    }

    fn is_partial(&self, op: &Value) -> bool {
        S::is_partial(op.get::<S::Op>())
    }

    fn repeat(
        &mut self,
        client: &ClientView<'_>,
        (op, outcome): &(Value, Outcome<Value>),
        rng: &mut Rng,
    ) -> Option<(Value, Target)> {
        let outcome = outcome.clone().map(|ret| ret.get::<S::Ret>().clone());
        let (op, target) = (**self).repeat(client, (op.get::<S::Op>(), &outcome), rng)?;
        Some((Value::new(op), target))
    }

    fn next_final(
        &mut self,
        client: &ClientView<'_>,
        last: Option<&Value>,
    ) -> Option<(Value, Target)> {
        let (op, target) = (**self).next_final(client, last.map(Value::get::<S::Ret>))?;
        Some((Value::new(op), target))
    }
}
