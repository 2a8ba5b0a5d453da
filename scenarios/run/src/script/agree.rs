//! The `agree` step: submits an operation and waits until enough hosts have applied it.
//!
//! The step tries the connected hosts round-robin until one accepts the operation. It then waits up
//! to two seconds. With `retry`, it starts over after that timeout.

use std::time::Duration;

use seedbed_format::Agree;
use seedbed_sim::NodeId;
use serde_json::Value;

use super::ask::brief;
use super::program::{Program, StepResult};
use super::submit::Acceptance;
use crate::setup::build::duration;

const ATTEMPT_MAX: Duration = Duration::from_secs(2);
/// The interval between checks for the applied operation.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The delay before a retry if no host accepts the operation.
const RETRY_DELAY: Duration = Duration::from_millis(50);

impl Program<'_, '_, '_> {
    pub(super) async fn agree(&mut self, step: &Agree, path: &str) -> StepResult {
        let asked = self.draw_op(&step.op);
        let op = self.canonical(&asked, path);
        let deadline = self.now() + duration(step.within);
        let (mut submitted, mut taken) = (Vec::new(), Vec::new());
        let mut agreed = None;
        while agreed.is_none() && self.now() < deadline {
            let Some((number, host, index)) = self.offer(&asked, path).await else {
                self.sleep(RETRY_DELAY.min(deadline.saturating_since(self.now()))).await;
                continue;
            };
            submitted.push((number, op.clone()));
            taken.push((host, index, op.clone()));
            let until = deadline.min(self.now() + ATTEMPT_MAX);
            let is_applied = |script: &mut Self| {
                let count = script.shared().ledger.borrow().count(index, &op);
                (count >= step.on as usize).then_some(())
            };
            if self.poll(until, POLL_INTERVAL, is_applied).await.is_some() {
                agreed = Some(index);
            } else if !step.retry {
                break;
            }
        }
        self.note_submission(step.bind.as_deref(), submitted, &taken);
        let Some(index) = agreed else {
            return self.fail("agree", path, &self.describe_failure(step, &op, &taken));
        };
        let last = std::mem::replace(&mut self.last_index, index);
        match &step.index {
            Some(allowed) if !allowed.allow(index, last) => {
                let message =
                    format!("{} was committed at index {index}, expected {allowed}", brief(&op));
                self.fail("agree", path, &message)
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Tries each connected host. Returns the submission number, the accepting host and the index.
    async fn offer(&mut self, op: &Value, path: &str) -> Option<(u64, NodeId, u64)> {
        let members = self.shared().run.injector.topology.members.clone();
        for _ in 0..members.len() {
            self.cursor = (self.cursor + 1) % members.len();
            let host = members[self.cursor];
            if !self.connected().contains(&host) || self.shared().run.world.is_paused(host) {
                continue;
            }
            if let Some(number) = self.hand_over(host, op, path)
                && let Some(index) = self.wait_for_accept(number).await
            {
                return Some((number, host, index));
            }
        }
        None
    }

    fn describe_failure(&self, step: &Agree, op: &Value, taken: &[Acceptance]) -> String {
        match taken.last() {
            None => format!("no host accepted {} within {}", brief(op), step.within),
            Some((host, index, _)) => {
                let count = self.shared().ledger.borrow().count(*index, op);
                format!(
                    "{host} accepted {} at index {index}, and {count} of {} hosts applied it",
                    brief(op),
                    step.on
                )
            }
        }
    }
}
