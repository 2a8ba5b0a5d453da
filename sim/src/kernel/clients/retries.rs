//! Retries for services that cannot deduplicate requests.
//!
//! A real client does not wait for its whole timeout when a request is lost. It tries again, and
//! accepts that the operation may happen twice. In the history, each try is therefore an operation
//! of its own, and the unanswered ones have an unknown outcome. If such a try gets a result after
//! all, that is a [`LateResult`].
//!
//! In a quiet period every client retries in this way, and no timeout makes it give up.

use std::time::Duration;

use crate::kernel::clients::driver::{ClientDriver, tag};
use crate::kernel::clients::{Client, ClientState, Occasion, PendingOperation};
use crate::kernel::history::LateResult;
use crate::node::Answer;
use crate::node::client::{ClientConfig, ClientRecord, ClientView, HistoryEvent, Outcome};
use crate::util::id::OpId;
use crate::util::value::Value;

/// A client suspects a loss once an answer takes this many times as long as the previous one.
const SLOWDOWN_MAX: u32 = 3;

/// How long a client waits for an answer before it retries. Like TCP, it begins generously and
/// then adapts to the answers that it gets, because a fixed time would make it abandon every
/// request in a slow network.
#[derive(Clone, Copy, Default)]
pub(super) struct Patience {
    /// `None` until the first answer.
    learned: Option<Duration>,
}

impl Patience {
    fn time(self, config: &ClientConfig) -> Duration {
        self.learned.unwrap_or((config.timeout / 2).min(config.attempt_timeout.saturating_mul(4)))
    }

    /// An attempt has succeeded after the time `took`.
    #[inline]
    pub(super) fn note_success(&mut self, took: Duration, config: &ClientConfig) {
        if config.retries {
            // One quick answer does not show that the slow ones have stopped.
            let remembered = self.learned.unwrap_or_default() / 4 * 3;
            let least = remembered.max(config.attempt_timeout);
            self.learned = Some(least.max(took.saturating_mul(SLOWDOWN_MAX)));
        }
    }

    /// An answer to an abandoned request proves that the client has given up too soon.
    pub(super) fn note_late_reply(&mut self, config: &ClientConfig) {
        self.learned = Some(self.time(config).saturating_mul(2).min(config.timeout));
    }
}

impl Client {
    /// The time after which the client replaces its current operation before its timeout, if it
    /// ever does. Final operations are repeated by rules of their own.
    #[inline]
    pub(super) fn time_until_retry(&self) -> Option<Duration> {
        let is_final = self.current.as_ref()?.last;
        (self.config.retries && !is_final).then(|| self.patience.time(&self.config))
    }
}

impl ClientDriver<'_> {
    /// Ends the current operation with `outcome`, and sends a repetition. Does nothing and returns
    /// false if the workload cannot repeat it.
    #[cold]
    pub(super) fn replace_operation(&mut self, number: u32, outcome: Outcome<Value>) -> bool {
        self.client_rng(number);
        let client = &mut self.pool.clients[number as usize];
        let Some(&PendingOperation { id, ref op, due, deadline, last: false, .. }) =
            client.current.as_ref()
        else {
            return false;
        };
        // An unknown outcome ends the client's session.
        let is_unknown = matches!(outcome, Outcome::Info);
        let generation = if is_unknown { client.generation + 1 } else { client.generation };
        let view = ClientView { number, generation, members: &self.core.shared.members };
        let rng = client.rng.as_mut().expect("made above");
        let Some((op, target)) = client.program.repeat(&view, &(op.clone(), outcome.clone()), rng)
        else {
            return false;
        };
        if is_unknown {
            client.replaced.insert(id.number, client.generation);
        }
        let deadline = client.needs_answer_since.is_none().then_some(deadline);
        self.core.event(tag::RETRY | u64::from(number), id.number);
        self.end_without_answer(number, outcome);
        self.invoke(number, op, target, Occasion::Retry { due, deadline });
        true
    }

    /// Handles the reply to an operation that has already ended.
    pub(super) fn on_late_reply(&mut self, number: u32, id: OpId, answer: Answer<Value>) {
        self.history.counts.late_replies += 1;
        let client = &mut self.pool.clients[number as usize];
        client.patience.note_late_reply(&client.config);
        if let ClientState::Finishing(progress) = &mut client.state {
            progress.has_late_reply |= progress.is_repeating;
        }
        if let Answer::Done(ret) | Answer::DoneWithoutDedup(ret) = answer
            && let Some(generation) = client.replaced.remove(&id.number)
        {
            let (time, event) = (self.core.now, HistoryEvent::Ok(ret));
            let record =
                ClientRecord { time, op: id, generation, last: false, timed_out: false, event };
            let position = self.history.records.len();
            self.history.late_results.push(LateResult { position, record });
        }
    }
}
