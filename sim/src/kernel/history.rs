//! The history of operations, which clients and operators append to.

use crate::kernel::core::Core;
use crate::kernel::erased_nodes::Nodes;
use crate::kernel::trace::{OutcomeKind, TraceEvent};
use crate::node::client::{ClientRecord, HistoryEvent, OperationCounts, Outcome};
use crate::util::id::OpId;
use crate::util::value::Value;

/// All invocations and completions so far.
#[derive(Default)]
pub(crate) struct History {
    pub(crate) records: Vec<ClientRecord<Value, Value>>,
    pub(crate) counts: OperationCounts,
    pub(crate) late_results: Vec<LateResult>,
}

/// The result of an attempt that its client had already replaced with a retry.
///
/// The client has no use for it, and the history says that the outcome is unknown. But a host has
/// made a promise, which the checkers must see. It often comes from a deposed leader.
#[derive(Clone, Debug)]
pub struct LateResult {
    /// The number of records that the history had when the result arrived.
    pub position: usize,
    /// The completion that would have taken that position.
    pub record: ClientRecord<Value, Value>,
}

/// The fields of a [`ClientRecord`] that identify its operation.
#[derive(Clone, Copy)]
pub(crate) struct RecordKey {
    pub(crate) op: OpId,
    pub(crate) generation: u32,
    pub(crate) last: bool,
}

impl History {
    /// Counts a completion and appends it.
    pub(crate) fn record_end(
        &mut self,
        core: &mut Core,
        nodes: &dyn Nodes,
        key: RecordKey,
        outcome: Outcome<Value>,
    ) {
        let (count, event) = match outcome {
            Outcome::Ok(ret) => (&mut self.counts.ok, HistoryEvent::Ok(ret)),
            Outcome::Fail => (&mut self.counts.fail, HistoryEvent::Fail),
            Outcome::Info => (&mut self.counts.info, HistoryEvent::Info),
        };
        *count += 1;
        self.record(core, nodes, key, event);
    }

    pub(crate) fn record(
        &mut self,
        core: &mut Core,
        nodes: &dyn Nodes,
        key: RecordKey,
        event: HistoryEvent<Value, Value>,
    ) {
        let RecordKey { op, generation, last } = key;
        if core.tracer.is_some() {
            trace_record(core, nodes, op, &event);
        }
        if last {
            core.has_begun_final_operations = true;
        } else {
            core.record_activity();
            if let HistoryEvent::Ok(_) = event {
                core.record_success();
            }
        }
        let time = core.now;
        self.records.push(ClientRecord { time, op, generation, last, timed_out: false, event });
    }
}

#[cold]
#[inline(never)]
fn trace_record(core: &mut Core, nodes: &dyn Nodes, op: OpId, event: &HistoryEvent<Value, Value>) {
    let ended = |outcome| TraceEvent::Ended { operation: op, outcome };
    let what = match event {
        HistoryEvent::Invoke { .. } => TraceEvent::Invoke { operation: op },
        HistoryEvent::Ok(_) => ended(OutcomeKind::Ok),
        HistoryEvent::Fail => ended(OutcomeKind::Fail),
        HistoryEvent::Info => ended(OutcomeKind::Info),
    };
    let text = match event {
        _ if !core.shared.tracing => String::new(),
        HistoryEvent::Invoke { op: asked, .. } => nodes.op_text(asked),
        HistoryEvent::Ok(ret) => nodes.ret_text(ret),
        HistoryEvent::Fail | HistoryEvent::Info => String::new(),
    };
    core.trace(Some(op.client), what, &text);
}
