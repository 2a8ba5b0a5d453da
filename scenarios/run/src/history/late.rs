//! The history as the checkers see it: with the results that came after a retry.

use std::borrow::Cow;
use std::collections::BTreeSet;

use seedbed_interface::ClientHistory;
use seedbed_sim::HistoryEvent;

use crate::world::World;

/// The history, in which each late result has replaced the unknown outcome of its operation.
pub(crate) fn complete_history(world: &World) -> Cow<'_, ClientHistory> {
    without_finals_before(0, world)
}

/// Like [`complete_history`], but drops the final operations among the first `count` records.
pub(super) fn without_finals_before(count: usize, world: &World) -> Cow<'_, ClientHistory> {
    let records = world.records();
    let late = if world.service.checks_late_results() { world.late_results() } else { &[] };
    if late.is_empty() && count == 0 {
        return Cow::Borrowed(records);
    }
    let answered = BTreeSet::from_iter(late.iter().map(|result| result.record.op));
    let mut late = late.iter().peekable();
    let mut history = Vec::with_capacity(records.len());
    for (position, record) in records.iter().enumerate() {
        while let Some(result) = late.next_if(|result| result.position == position) {
            history.push(result.record.clone());
        }
        let is_replaced =
            matches!(record.event, HistoryEvent::Info) && answered.contains(&record.op);
        let is_early_final = record.last && position < count;
        if !is_replaced && !is_early_final {
            history.push(record.clone());
        }
    }
    history.extend(late.map(|result| result.record.clone()));
    Cow::Owned(history)
}
