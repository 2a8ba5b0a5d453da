//! The operator: hands operations to hosts by hand, over no network.
//!
//! A *submission* is handed to one host, and what becomes of it is nobody's business but the
//! operator's. What an operator *asks* is in the history like any client's operation: it may be
//! handed over again and again until a host answers.
//!
//! Each submission has an operator of its own, for several may be under way in any order. Who asks
//! has one operation at a time, like a client, and may ask for another one when it has ended.

use crate::client::{HistoryEvent, Outcome};
use crate::id::{NodeId, OpId};
use crate::kernel::Kernel;
use crate::kernel::core::Slot;
use crate::kernel::messages::{Body, InFlight};
use crate::node::Answer;
use crate::value::Value;

/// What has become of an operation that an operator submitted.
#[derive(Clone, Debug)]
pub struct Submission<R> {
    /// The position at which the host has taken it up.
    pub accepted: Option<u64>,
    /// The last host's answer, if it has left.
    pub answer: Option<Answer<R>>,
}

/// An operation of the operator's.
pub(crate) struct Submitted {
    id: OpId,
    op: Value,
    so_far: Submission<Value>,
    /// Whether it is in the history, and has not ended there.
    is_open: bool,
    /// Whether a host that has been asked may carry it out without its answer being known.
    is_doubtful: bool,
}

impl Kernel {
    /// Hands an operation to `host` at once, as an operator at its console would; none if it is
    /// not up. The answer goes to no client: see [`Kernel::submission`].
    pub fn submit(&mut self, host: NodeId, op: Value) -> Option<u64> {
        self.core.hosts.get(host.index()).filter(|host| host.is_up)?;
        let number = self.begin_submission(op, None, false);
        self.hand_over(number, host);
        Some(number)
    }

    /// Begins an operation that is in the history, like those of clients. [`Kernel::hand_over`]
    /// hands it to hosts until one has answered it, or [`Kernel::give_up`] ends it. `before` is
    /// what the same operator has asked for last, if it was answered.
    pub fn ask(&mut self, op: Value, before: Option<u64>) -> u64 {
        let event = HistoryEvent::Invoke { op: op.clone(), intended: self.core.now };
        let number = self.begin_submission(op, before, true);
        self.record(self.operator[number as usize].id, false, event);
        number
    }

    fn begin_submission(&mut self, op: Value, before: Option<u64>, is_open: bool) -> u64 {
        self.count_operation(op.measure().1);
        let number = self.operator.len() as u64;
        let client = match before {
            Some(before) => self.operator[before as usize].id.client,
            None => NodeId::operator(number as u32),
        };
        // Of one operator the later operation has the higher number, as of a client.
        let id = OpId { client, number: number + 1 };
        let so_far = Submission { accepted: None, answer: None };
        self.operator.push(Submitted { id, op, so_far, is_open, is_doubtful: false });
        number
    }

    /// Which submission a host speaks of. Numbers that it has from a corrupted message may be
    /// nobody's.
    fn submitted(&mut self, id: OpId) -> Option<&mut Submitted> {
        let place = usize::try_from(id.number).ok()?.checked_sub(1)?;
        self.operator.get_mut(place).filter(|submitted| submitted.id == id)
    }

    /// Hands an operation to `host`, whoever had it before; false if the host is not up. What the
    /// last one answered is forgotten.
    pub fn hand_over(&mut self, number: u64, host: NodeId) -> bool {
        let found = self.core.hosts.get(host.index()).filter(|_| !host.is_client());
        if found.is_none_or(|host| !host.is_up) {
            return false;
        }
        let submitted = &mut self.operator[number as usize];
        let before = submitted.so_far.answer.take();
        submitted.is_doubtful |= matches!(before, Some(Answer::Unknown));
        let (id, op) = (submitted.id, submitted.op.clone());
        let slot = self.core.insert_request(id, host, op, 0);
        self.core.push(self.core.now, Slot::Message(slot));
        true
    }

    /// Nobody waits for the host any longer that was asked last: it may carry the operation out.
    pub fn doubt(&mut self, number: u64) {
        self.operator[number as usize].is_doubtful = true;
    }

    /// Ends an operation that has not been answered: nobody knows what becomes of it.
    pub fn give_up(&mut self, number: u64) {
        self.end_submission(number, Outcome::Info);
    }

    /// What has become of an operation.
    pub fn submission(&self, number: u64) -> &Submission<Value> {
        &self.operator[number as usize].so_far
    }

    pub(super) fn accepted(&mut self, id: OpId, position: u64) {
        if let Some(submitted) = self.submitted(id).filter(|_| id.client.is_operator()) {
            submitted.so_far.accepted = Some(position);
        }
    }

    pub(super) fn answer_operator(&mut self, slot: u32) {
        let InFlight { payload, .. } = self.core.messages.remove(slot);
        let message = self.core.client_messages.remove(payload);
        let (Body::Reply(answer), Some(submitted)) = (message.body, self.submitted(message.id))
        else {
            return;
        };
        let number = message.id.number - 1;
        submitted.so_far.answer = Some(answer.clone());
        let is_doubtful = submitted.is_doubtful;
        match answer {
            Answer::Once(_) if is_doubtful => self.end_submission(number, Outcome::Info),
            Answer::Done(ret) | Answer::Once(ret) => {
                self.end_submission(number, Outcome::Ok(ret));
            }
            Answer::Refused { .. } | Answer::Rejected | Answer::Unknown => {}
        }
    }

    /// Ends an operation in the history, if it is there and has not ended yet.
    fn end_submission(&mut self, number: u64, outcome: Outcome<Value>) {
        let submitted = &mut self.operator[number as usize];
        if std::mem::take(&mut submitted.is_open) {
            let id = submitted.id;
            self.record_end(id, false, outcome);
        }
    }
}
