//! [`History`]: the operations of a test, and their check for linearizability.

use std::fmt;
use std::panic::Location;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use seedbed_checkers::linearizable::{NAME as LINEARIZABLE, has_testable_result};
use seedbed_checkers::{Budget, Model, OperationId, Process, Verdict, linearizable};
use seedbed_sim::NodeId;
use seedbed_sim::runtime::CitedCall;

use super::calls::{self, with_state};
use super::sim::{Sim, name_of};
use super::state::{Caller, TestEffect};
use crate::Result;

/// The operations on one object. At its end, the test checks that they are linearizable.
///
/// ```
/// use seedbed::models::{Register, RegisterOp, RegisterRet};
/// # async fn get() -> seedbed::tokio::Result<u8> { Ok(0) }
/// # async fn body(sim: seedbed::tokio::Sim) {
///
/// let history = sim.history(Register::new(0));
/// sim.client("alice", async move {
///     let read = async { Ok(RegisterRet::Value(get().await?)) };
///     let _ = history.record(RegisterOp::Read, read).await;
/// });
/// # }
/// ```
///
/// Any host may use a clone. The test fails if no seed records a result that could be wrong.
pub struct History<M: Model>(Arc<Mutex<RecordedOperations<M>>>);

struct RecordedOperations<M: Model> {
    model: M,
    operations: seedbed_checkers::History<M::Op, M::Ret>,
    /// The host of each operation.
    hosts: Vec<NodeId>,
    latest_ns: u64,
}

/// An operation in flight. If it is dropped, its outcome is unknown: it may take effect at any
/// later time, or never.
#[derive(Debug)]
#[must_use = "call `ok` with the result"]
pub struct Invocation<M: Model> {
    history: History<M>,
    id: OperationId,
}

impl Sim {
    /// Starts a history of operations on an object that should behave like `model`.
    #[track_caller]
    pub fn history<M: Model + 'static>(self, model: M) -> History<M> {
        let operations = seedbed_checkers::History::new();
        let recorded = RecordedOperations { model, operations, hosts: Vec::new(), latest_ns: 0 };
        let history = History(Arc::new(Mutex::new(recorded)));
        let (caller, checked) = (Location::caller(), history.clone());
        let check = move || {
            checked.check(caller);
            let goal = format!("the history of {caller} has a result that depends on the state");
            let recorded = checked.lock();
            let is_met = has_testable_result(&recorded.model, &recorded.operations);
            drop(recorded);
            with_state(|state| state.note_goal(goal, is_met));
        };
        with_state(|state| state.final_checks.push(Box::new(check)));
        history
    }
}

impl<M: Model> RecordedOperations<M> {
    /// The checker takes equal times as concurrent, but the order within an instant is known here.
    fn next_time(&mut self) -> u64 {
        let now_ns = Sim::current().elapsed().as_nanos() as u64;
        self.latest_ns = now_ns.max(self.latest_ns + 1);
        self.latest_ns
    }
}

impl<M: Model> History<M> {
    /// Records an operation around the future that executes it. After an error, a cancellation or
    /// a crash, the outcome is unknown.
    pub async fn record(
        &self,
        op: M::Op,
        execution: impl Future<Output = Result<M::Ret>>,
    ) -> Result<M::Ret>
    where
        M::Ret: Clone,
    {
        let invocation = self.invoke(op);
        let ret = execution.await?;
        invocation.ok(ret.clone());
        Ok(ret)
    }

    /// Records the start of an operation. Call it before the request leaves.
    pub fn invoke(&self, op: M::Op) -> Invocation<M> {
        calls::emit(TestEffect::Note(format!("invokes `{op}`")));
        let mut recorded = self.lock();
        recorded.hosts.push(calls::me());
        // A host may have many operations in flight, but a process of the checker only one.
        let process = Process::client(recorded.hosts.len() as u32);
        let time_ns = recorded.next_time();
        Invocation { history: self.clone(), id: recorded.operations.invoke(process, time_ns, op) }
    }

    /// Checks the operations so far, without waiting for the end of the test.
    #[track_caller]
    pub fn assert_linearizable(&self) {
        self.check(Location::caller());
    }

    fn check(&self, caller: Caller) {
        let recorded = self.lock();
        match linearizable(&recorded.model, &recorded.operations, Budget::default()) {
            Verdict::Pass => {}
            Verdict::Unknown(reason) => {
                let text = format!("cannot decide the history of {caller}: {reason}");
                calls::give_up(LINEARIZABLE, calls::me(), &text)
            }
            Verdict::Fail(explanation) => {
                let (me, summary) = (calls::me(), &explanation.summary);
                let mut message = format!("{me} has a history that is not linearizable\n{summary}");
                let mut cited = Vec::new();
                for evidence in &explanation.operations {
                    let operation = recorded.operations.operation(evidence.id);
                    let host = recorded.hosts[evidence.id.index()];
                    let line =
                        evidence.line.replacen(&operation.process.to_string(), &name_of(host), 1);
                    message += &format!("\n  {line}");
                    let (from_ns, until_ns) = (operation.invoked_ns, operation.ended_ns);
                    cited.push(CitedCall {
                        host,
                        from_ns,
                        until_ns,
                        is_culprit: evidence.is_culprit,
                    });
                }
                message += &format!("\nat {caller}");
                calls::end_run(TestEffect::Violation {
                    property: LINEARIZABLE,
                    message,
                    calls: cited,
                })
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, RecordedOperations<M>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<M: Model> Invocation<M> {
    /// Records the result of the operation.
    pub fn ok(self, ret: M::Ret) {
        let mut recorded = self.history.lock();
        let op = &recorded.operations.operation(self.id).op;
        calls::emit(TestEffect::Note(format!("completes `{op}` with {ret}")));
        let time_ns = recorded.next_time();
        recorded.operations.ok(self.id, time_ns, ret);
    }

    /// Records that the operation has had no effect, and never will. A timeout does not show that.
    pub fn fail(self) {
        let mut recorded = self.history.lock();
        let time_ns = recorded.next_time();
        recorded.operations.fail(self.id, time_ns);
    }
}

impl<M: Model> Clone for History<M> {
    fn clone(&self) -> History<M> {
        History(self.0.clone())
    }
}

impl<M: Model> fmt::Debug for History<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("History").finish_non_exhaustive()
    }
}
