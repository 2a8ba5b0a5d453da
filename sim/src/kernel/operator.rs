//! Operators pass operations directly to hosts, bypassing the network.
//!
//! [`OperatorDriver::submit`] passes an operation to one host and does not record it in the
//! history. [`OperatorDriver::ask`] does record the operation, and the caller can retry until a
//! host replies.
//!
//! Each `submit` uses a new operator id, because submissions may complete in any order. With `ask`,
//! an operator has one pending operation at a time and can be reused afterwards.

use crate::kernel::core::Core;
use crate::kernel::erased_nodes::Nodes;
use crate::kernel::events::Slot;
use crate::kernel::history::{History, RecordKey};
use crate::kernel::limits::Watchdog;
use crate::kernel::messages::{Body, InFlight};
use crate::node::Answer;
use crate::node::client::{HistoryEvent, Outcome};
use crate::util::id::{NodeId, OpId};
use crate::util::time::SimTime;
use crate::util::value::Value;

/// The status of an operator's operation.
#[derive(Clone, Debug)]
pub struct Submission<R> {
    /// The position at which the host accepted the operation.
    pub accepted: Option<u64>,
    /// The reply to the latest attempt, once the host has sent it.
    pub answer: Option<Answer<R>>,
}

struct OperatorRequest {
    id: OpId,
    op: Value,
    so_far: Submission<Value>,
    /// Whether the operation is still pending in the history.
    is_open: bool,
    /// Whether an earlier attempt may have taken effect without a reply.
    is_doubtful: bool,
    /// Whether the first reply ends the operation, even if it is a refusal.
    is_single: bool,
}

impl OperatorRequest {
    fn key(&self) -> RecordKey {
        RecordKey { op: self.id, generation: 0, last: false }
    }
}

/// The operations of all operators, by number.
#[derive(Default)]
pub(crate) struct OperatorTable {
    requests: Vec<OperatorRequest>,
}

impl OperatorTable {
    pub(crate) fn is_empty(&self) -> bool {
        self.requests.is_empty()
    }

    /// Looks up a submission. An id from a corrupted message may not exist.
    fn submitted(&mut self, id: OpId) -> Option<&mut OperatorRequest> {
        let index = usize::try_from(id.number).ok()?.checked_sub(1)?;
        self.requests.get_mut(index).filter(|submitted| submitted.id == id)
    }

    pub(super) fn note_accepted(&mut self, id: OpId, position: u64) {
        if let Some(submitted) = self.submitted(id).filter(|_| id.client.is_operator()) {
            submitted.so_far.accepted = Some(position);
        }
    }
}

/// A read-only view of the operators' operations.
#[derive(Clone, Copy)]
pub struct OperatorView<'a> {
    pub(crate) table: &'a OperatorTable,
    pub(crate) history: &'a History,
    pub(crate) nodes: &'a dyn Nodes,
}

impl<'a> OperatorView<'a> {
    /// The status of an operation.
    pub fn submission(self, number: u64) -> &'a Submission<Value> {
        &self.table.requests[number as usize].so_far
    }

    /// Whether an operation from [`OperatorDriver::ask`] is still pending in the history.
    pub fn is_open(self, number: u64) -> bool {
        self.table.requests[number as usize].is_open
    }

    /// An operator's operation, as a trace describes it.
    pub fn describe_request(self, number: u64) -> String {
        self.nodes.op_text(&self.table.requests[number as usize].op)
    }

    /// The time and the text of the reply to [`OperatorDriver::ask_once`].
    pub fn describe_reply(self, number: u64) -> Option<(SimTime, String)> {
        let request = &self.table.requests[number as usize];
        let answer = request.so_far.answer.clone()?.map(|ret| self.nodes.ret_text(&ret));
        let end = self.history.records.iter().rfind(|record| record.op == request.id)?;
        Some((end.time, answer.to_string()))
    }
}

/// Passes operations directly to hosts, bypassing the network.
pub struct OperatorDriver<'a> {
    pub(crate) table: &'a mut OperatorTable,
    pub(crate) history: &'a mut History,
    pub(crate) watchdog: &'a mut Watchdog,
    pub(crate) core: &'a mut Core,
    pub(crate) nodes: &'a dyn Nodes,
}

impl OperatorDriver<'_> {
    /// Passes an operation directly to `host`. Returns its number for [`OperatorView::submission`],
    /// or `None` if the host is down.
    pub fn submit(&mut self, host: NodeId, op: Value) -> Option<u64> {
        self.core.hosts.get(host.index()).filter(|host| host.is_up)?;
        let number = self.begin_submission(op, None, false);
        self.hand_over(number, host);
        Some(number)
    }

    /// Records an operator's invocation in the history. Then call [`OperatorDriver::hand_over`]
    /// until a host replies, or end the operation with [`OperatorDriver::give_up`]. To reuse an
    /// operator, pass the number of its last answered operation as `before`.
    pub fn ask(&mut self, op: Value, before: Option<u64>) -> u64 {
        let event =
            HistoryEvent::Invoke { op: op.clone(), intended: self.core.now, is_retry: false };
        let number = self.begin_submission(op, before, true);
        let key = self.table.requests[number as usize].key();
        self.history.record(self.core, self.nodes, key, event);
        number
    }

    /// Like [`OperatorDriver::ask`], with one attempt at `host`. It reuses the operator of `before`
    /// only if that operation has a definite outcome.
    pub fn ask_once(&mut self, host: NodeId, op: Value, before: Option<u64>) -> u64 {
        let is_decided = |number: &u64| {
            !matches!(
                self.table.requests[*number as usize].so_far.answer,
                None | Some(Answer::Unknown)
            )
        };
        let number = self.ask(op, before.filter(is_decided));
        self.table.requests[number as usize].is_single = true;
        self.hand_over(number, host);
        number
    }

    fn begin_submission(&mut self, op: Value, before: Option<u64>, is_open: bool) -> u64 {
        self.watchdog.count_operation(op.memory(), self.core.limits);
        let number = self.table.requests.len() as u64;
        let client = match before {
            Some(before) => self.table.requests[before as usize].id.client,
            None => NodeId::operator(number as u32),
        };
        // An operator's operation numbers increase, like a client's.
        let id = OpId { client, number: number + 1 };
        let so_far = Submission { accepted: None, answer: None };
        self.table.requests.push(OperatorRequest {
            id,
            op,
            so_far,
            is_open,
            is_doubtful: false,
            is_single: false,
        });
        number
    }

    /// Starts a new attempt at `host` and clears the previous reply. Returns false if the host is
    /// down.
    pub fn hand_over(&mut self, number: u64, host: NodeId) -> bool {
        let found = self.core.hosts.get(host.index()).filter(|_| !host.is_client());
        if found.is_none_or(|host| !host.is_up) {
            return false;
        }
        let submitted = &mut self.table.requests[number as usize];
        let before = submitted.so_far.answer.take();
        submitted.is_doubtful |= matches!(before, Some(Answer::Unknown));
        let (id, op) = (submitted.id, submitted.op.clone());
        let slot = self.core.insert_request(id, host, op, 0);
        self.core.push(self.core.now, Slot::Message(slot));
        true
    }

    /// Abandons the latest attempt, which may still take effect.
    pub fn abandon_attempt(&mut self, number: u64) {
        self.table.requests[number as usize].is_doubtful = true;
    }

    /// Completes an unanswered operation as `info`.
    pub fn give_up(&mut self, number: u64) {
        self.end_submission(number, Outcome::Info);
    }

    pub(super) fn on_reply(&mut self, slot: u32) {
        let InFlight { payload, .. } = self.core.messages.remove(slot);
        let message = self.core.client_messages.remove(payload);
        let (Body::Reply(answer), Some(submitted)) =
            (message.body, self.table.submitted(message.id))
        else {
            return;
        };
        if submitted.is_single && !submitted.is_open {
            return;
        }
        let number = message.id.number - 1;
        submitted.so_far.answer = Some(answer.clone());
        let is_doubtful = submitted.is_doubtful;
        match answer {
            Answer::DoneWithoutDedup(_) if is_doubtful => {
                self.end_submission(number, Outcome::Info)
            }
            Answer::Done(ret) | Answer::DoneWithoutDedup(ret) => {
                self.end_submission(number, Outcome::Ok(ret));
            }
            Answer::TryElsewhere { .. } | Answer::Rejected if submitted.is_single => {
                self.end_submission(number, Outcome::Fail);
            }
            Answer::Unknown if submitted.is_single => self.end_submission(number, Outcome::Info),
            Answer::TryElsewhere { .. } | Answer::Rejected | Answer::Unknown => {}
        }
    }

    /// Records the completion if the operation is pending in the history.
    fn end_submission(&mut self, number: u64, outcome: Outcome<Value>) {
        let submitted = &mut self.table.requests[number as usize];
        if std::mem::take(&mut submitted.is_open) {
            self.history.record_end(self.core, self.nodes, submitted.key(), outcome);
        }
    }
}
