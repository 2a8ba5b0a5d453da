//! The `committed` and `not_committed` steps.

use seedbed_format::{Committed, NotCommitted};
use serde_json::Value;

use super::agree::POLL_INTERVAL;
use super::program::{Program, Reference, StepResult};
use crate::faults::POLL;
use crate::setup::build::duration;

impl Program<'_, '_, '_> {
    pub(super) async fn committed(&mut self, step: &Committed, path: &str) -> StepResult {
        let deadline = self.now() + duration(step.within);
        let mut lacking = None;
        let is_done = |script: &mut Self| {
            lacking = script.lacking(step, path);
            lacking.is_none().then_some(())
        };
        self.poll(deadline, POLL_INTERVAL, is_done).await;
        lacking.map_or(Ok(()), |lacking| self.fail("committed", path, &lacking))
    }

    /// Describes the first required operation that too few hosts have applied.
    fn lacking(&self, step: &Committed, path: &str) -> Option<String> {
        let op = step.op.as_ref().map(|op| self.canonical(op, path));
        let (wanted, shared) = (step.on as usize, self.shared());
        let ledger = shared.ledger.borrow();
        let too_few = |index: u64, op: &Value| {
            let count = ledger.count(index, op);
            let message = || format!("{count} of {wanted} hosts applied {op} at index {index}");
            (count < wanted).then(message)
        };
        if let Some(op) = op {
            let missing = || format!("no host applied {op}");
            return ledger.index_of(&op).map_or_else(|| Some(missing()), |at| too_few(at, &op));
        }
        if let Some(index) = step.index {
            let counts = ledger.at(index).map(|op| ledger.count(index, op));
            let most = counts.max().unwrap_or(0);
            let message = || format!("{most} of {wanted} hosts applied anything at index {index}");
            return (most < wanted).then(message);
        }
        let Some(name) = &step.reference else {
            return ledger.all().find_map(|(index, op)| too_few(index, op));
        };
        match self.reference(name) {
            Some(reference) if !reference.taken.is_empty() => {
                reference.taken.iter().find_map(|(index, op)| too_few(*index, op))
            }
            Some(_) | None => Some(format!("no host accepted `{name}`")),
        }
    }

    pub(super) async fn not_committed(&mut self, step: &NotCommitted, path: &str) -> StepResult {
        let deadline = self.now() + duration(step.duration);
        self.sleep(std::time::Duration::ZERO).await;
        match self.poll(deadline, POLL, |script| script.found_committed(step, path)).await {
            Some(message) => self.fail("not-committed", path, &message),
            None => Ok(()),
        }
    }

    fn found_committed(&self, step: &NotCommitted, path: &str) -> Option<String> {
        let op = step.op.as_ref().map(|op| self.canonical(op, path));
        let shared = self.shared();
        let ledger = shared.ledger.borrow();
        if let Some(index) = step.index {
            return Some(format!("{} is committed at index {index}", ledger.at(index).next()?));
        }
        if let Some(op) = op {
            let index = ledger.index_of(&op)?;
            return Some(format!("{op} is committed at index {index}"));
        }
        let name = step.reference.as_deref()?;
        let reference = self.reference(name)?;
        let (index, op) = if reference.taken.is_empty() {
            let mut ops = reference.ops.iter();
            ops.find_map(|op| Some((ledger.index_of(op)?, op)))?
        } else {
            let mut taken = reference.taken.iter();
            taken.find(|(index, op)| ledger.count(*index, op) > 0).map(|(at, op)| (*at, op))?
        };
        Some(format!("`{name}`, {op}, is committed at index {index}"))
    }

    pub(super) fn reference(&self, name: &str) -> Option<&Reference> {
        self.references.get(name.strip_prefix('$').unwrap_or(name))
    }
}
