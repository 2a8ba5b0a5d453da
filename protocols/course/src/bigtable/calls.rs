//! Calls to GFS and Chubby, and the steps that wait for their results.
//!
//! A *procedure*, such as the recovery of a dead server, makes several calls in a row. A node
//! cannot block, so each step of a procedure is a function that ends with a call and names the next
//! step:
//!
//! ```text
//! self.call_gfs(ctx, FileOp::Seal(log), move |node, ctx, _| node.read_log(ctx, server));
//! ```
//!
//! The steps of a procedure stand in their file in the order in which they run. The host handles
//! other events between two steps. If its Chubby session expires, the next step never runs.

use std::collections::VecDeque;

use seedbed_services::files::{FileOp, FileRet};
use seedbed_sim::{Answer, Context, EmbeddedOutput, Node, OpId, VecMap};

use crate::bigtable::{Bigtable, BigtableCtx};
use crate::chubby::Chubby;
use crate::chubby::locks::{LocksOp, LocksRet};
use crate::gfs::Gfs;

/// The next step of a procedure, which takes a result of the type `T`.
pub(crate) type NextStep<T> = Box<dyn FnOnce(&mut Bigtable, &mut BigtableCtx<'_>, T)>;

/// The result of a call.
pub(crate) enum CallResult {
    Gfs(FileRet),
    Chubby(LocksRet),
    /// The router has finished a lookup or an update of METADATA. Only an update can fail.
    Router {
        is_success: bool,
    },
}

/// The calls that are in progress on one host, by their number.
#[derive(Default)]
pub(crate) struct OpenCalls {
    next_steps: VecMap<u64, NextStep<CallResult>>,
    /// The results that have arrived during the current event.
    results: VecDeque<(u64, CallResult)>,
    shared_reads: Vec<SharedRead>,
}

/// A read of GFS in progress, whose result several calls need.
struct SharedRead {
    op: FileOp,
    /// The numbers of the calls.
    waiting: Vec<u64>,
}

impl OpenCalls {
    /// Ends a call. Its next step runs once the host has handled the current event.
    pub fn complete(&mut self, number: u64, result: CallResult) {
        self.results.push_back((number, result));
    }

    pub fn cancel_all(&mut self) {
        self.next_steps.clear();
        self.shared_reads.clear();
    }

    pub fn is_reading(&self, op: &FileOp) -> bool {
        self.shared_reads.iter().any(|read| read.op == *op)
    }

    fn complete_shared_read(&mut self, op: &FileOp, ret: &FileRet) {
        let Some(index) = self.shared_reads.iter().position(|read| read.op == *op) else { return };
        for number in self.shared_reads.remove(index).waiting {
            self.complete(number, CallResult::Gfs(ret.clone()));
        }
    }
}

impl Bigtable {
    /// Calls GFS, which retries until it has a result.
    pub(crate) fn call_gfs(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        op: FileOp,
        then: impl FnOnce(&mut Bigtable, &mut BigtableCtx<'_>, FileRet) + 'static,
    ) {
        let id = self.open_gfs_call(ctx, then);
        self.run_gfs(ctx, |gfs, ctx| gfs.on_request(ctx, id, op));
    }

    /// Reads an immutable file, or waits for an equal read that is in progress.
    ///
    /// Routers repeat slow requests. If each copy read its blocks again, a slow GFS would get more
    /// and more work, and the overload would outlast its cause.
    pub(crate) fn share_gfs_read(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        op: FileOp,
        then: impl FnOnce(&mut Bigtable, &mut BigtableCtx<'_>, FileRet) + 'static,
    ) {
        let number = self.open_gfs_call(ctx, then).number;
        if let Some(read) = self.calls.shared_reads.iter_mut().find(|read| read.op == op) {
            return read.waiting.push(number);
        }
        self.calls.shared_reads.push(SharedRead { op: op.clone(), waiting: vec![number] });
        self.call_gfs(ctx, op.clone(), move |node, _, ret| {
            node.calls.complete_shared_read(&op, &ret);
        });
    }

    fn open_gfs_call(
        &mut self,
        ctx: &BigtableCtx<'_>,
        then: impl FnOnce(&mut Bigtable, &mut BigtableCtx<'_>, FileRet) + 'static,
    ) -> OpId {
        self.open_call(ctx, |node, ctx, result| match result {
            CallResult::Gfs(ret) => then(node, ctx, ret),
            _ => unreachable!("GFS answers this call"),
        })
    }

    /// Calls Chubby, which retries for as long as the session lasts.
    pub(crate) fn call_chubby(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        op: LocksOp,
        then: impl FnOnce(&mut Bigtable, &mut BigtableCtx<'_>, LocksRet) + 'static,
    ) {
        let id = self.open_call(ctx, |node, ctx, result| match result {
            CallResult::Chubby(ret) => then(node, ctx, ret),
            _ => unreachable!("Chubby answers this call"),
        });
        self.run_chubby(ctx, |chubby, ctx| chubby.submit(ctx, id, op));
    }

    /// Stores the step that follows a new call, and returns the call's id.
    pub(crate) fn open_call(
        &mut self,
        ctx: &BigtableCtx<'_>,
        then: impl FnOnce(&mut Bigtable, &mut BigtableCtx<'_>, CallResult) + 'static,
    ) -> OpId {
        let id = self.next_id(ctx);
        self.calls.next_steps.insert(id.number, Box::new(then));
        id
    }

    /// Runs the steps whose calls have completed. They run at the end of an event, so that they
    /// cannot change the state in the middle of another step.
    pub(crate) fn run_next_steps(&mut self, ctx: &mut BigtableCtx<'_>) {
        while let Some((number, result)) = self.calls.results.pop_front() {
            if let Some(next_step) = self.calls.next_steps.remove(&number) {
                next_step(self, ctx, result);
            }
        }
    }

    /// Runs a handler of the embedded GFS, and collects the results of calls.
    pub(crate) fn run_gfs(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        handle: impl FnOnce(&mut Gfs, &mut Context<'_, Gfs>),
    ) {
        let ((), outputs) = self.gfs.run(ctx, handle);
        for output in outputs {
            match output {
                EmbeddedOutput::Replied(id, Answer::Done(ret)) => {
                    self.calls.complete(id.number, CallResult::Gfs(ret));
                }
                // GFS rejects only an append that is too large, such as a huge METADATA row.
                _ => ctx.crash(),
            }
        }
    }

    /// Runs a handler of the embedded Chubby, and collects the results of calls.
    pub(crate) fn run_chubby(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        handle: impl FnOnce(&mut Chubby, &mut Context<'_, Chubby>),
    ) {
        let ((), outputs) = self.chubby.run(ctx, handle);
        for output in outputs {
            match output {
                EmbeddedOutput::Replied(id, Answer::Done(ret)) => {
                    self.calls.complete(id.number, CallResult::Chubby(ret));
                }
                EmbeddedOutput::Delivered(event) => self.on_session_event(ctx, event),
                // A call fails only if the session has expired, which has cancelled its next step.
                EmbeddedOutput::Replied(..) | EmbeddedOutput::Accepted(..) => {}
            }
        }
    }
}

/// The next step of a procedure that does not need the result of its last call.
pub(crate) fn ignore_result<T>(_: &mut Bigtable, _: &mut BigtableCtx<'_>, _: T) {}
