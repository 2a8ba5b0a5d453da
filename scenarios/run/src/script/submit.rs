//! The `submit` step, which passes operations to hosts.

use std::time::Duration;

use seedbed_format::{ExpectReply, Submit};
use seedbed_sim::{NodeId, VecSet};
use serde_json::Value;

use super::program::{Program, Reference, StepResult};
use crate::faults::POLL;
use crate::setup::build::duration;
use crate::world::Reply;

/// The timeout for a host to accept or refuse an operation. An idle host decides immediately.
const ACCEPT_TIMEOUT: Duration = Duration::from_millis(10);
/// The timeout for an expected return value.
const RETURN_MAX: Duration = Duration::from_secs(2);

/// The accepting host, the log index and the operation.
pub(super) type Acceptance = (NodeId, u64, Value);

impl Program<'_, '_, '_> {
    pub(super) async fn submit(&mut self, step: &Submit, path: &str) -> StepResult {
        let Some(mut hosts) = self.wait_for_match(&step.to).await else {
            return self.fail("submit", path, "`to` matched no host for 5s");
        };
        hosts.retain(|host| !host.is_client());
        let times = self.draw_times(step.times);
        let mut submitted = Vec::new();
        for time in 0..times {
            for host in &hosts {
                let op = self.draw_op(&step.op);
                if let Some(number) = self.hand_over(*host, &op, path) {
                    submitted.push((time, *host, number, self.canonical(&op, path)));
                } else {
                    // Charge the operation to the event limit. Generating it took real time, but
                    // the kernel does not count it.
                    self.shared().count_steps(1 + op.to_string().len() as u64 / 64)?;
                }
            }
        }
        let mut taken: Vec<Acceptance> = Vec::new();
        let mut taken_at = VecSet::new();
        for (time, host, number, op) in &submitted {
            if let Some(index) = self.wait_for_accept(*number).await {
                taken.push((*host, index, op.clone()));
                taken_at.insert(*time);
            }
        }
        let ops = submitted.iter().map(|(_, _, number, op)| (*number, op.clone())).collect();
        self.note_submission(step.bind.as_deref(), ops, &taken);
        let last = taken.last().map_or(self.last_index, |(_, index, _)| *index);
        let index_before = std::mem::replace(&mut self.last_index, last);
        let times_taken = taken_at.len() as u64;
        let is_taken = !taken.is_empty();
        if let Some(expect) = &step.expect {
            self.expect_reply(expect, (times_taken, times), (&taken, index_before), path)?;
            if let Some(wanted) = &expect.ret {
                let numbers: Vec<u64> = submitted.iter().map(|(_, _, number, _)| *number).collect();
                self.expect_return(wanted, &numbers, path).await?;
            }
        }
        if let (Some(time), true) = (step.wait, is_taken) {
            // Wait until some host has applied the last operation's index, whichever entry is
            // there.
            let is_applied = |script: &mut Self| {
                script.shared().ledger.borrow().at(script.last_index).next().map(|_| ())
            };
            self.poll(self.now() + duration(time), POLL, is_applied).await;
        }
        Ok(())
    }

    /// Records the result of a submission, and binds it to `name`.
    pub(super) fn note_submission(
        &mut self,
        name: Option<&str>,
        submitted: Vec<(u64, Value)>,
        taken: &[Acceptance],
    ) {
        self.accepted = !taken.is_empty();
        let Some(name) = name else { return };
        let accepted = taken.iter().map(|(_, index, op)| (*index, op.clone())).collect();
        let (numbers, ops) = submitted.into_iter().unzip();
        self.references.insert(name.to_owned(), Reference { numbers, ops, taken: accepted });
        let mut shared = self.shared();
        let isolated = shared.run.injector.active.isolated();
        let hosts = || taken.iter().rev().map(|(host, _, _)| *host);
        let last = hosts().find(|host| !isolated.contains(host)).or(hosts().next());
        shared.run.world.operator.variables.insert(name.to_owned(), last.into_iter().collect());
    }

    /// Submits an operation to a host. Returns `None` if the host is down.
    pub(super) fn hand_over(&self, host: NodeId, op: &Value, path: &str) -> Option<u64> {
        let op = self.parse_op(op, path);
        self.shared().run.world.submit(host, op)
    }

    /// Normalizes an operation to the form used in the ledger.
    pub(super) fn canonical(&self, op: &Value, path: &str) -> Value {
        let op = self.parse_op(op, path);
        self.shared().run.world.service.op_json(&op)
    }

    pub(super) fn parse_op(&self, op: &Value, path: &str) -> seedbed_sim::control::Value {
        match self.shared().run.world.service.parse_op(op) {
            Ok(op) => op,
            Err(error) => panic!("{path}.op: {error}: scenarios are validated before they run"),
        }
    }

    /// Waits until the host accepts or answers the operation. Returns the log index if accepted.
    pub(super) async fn wait_for_accept(&mut self, number: u64) -> Option<u64> {
        self.sleep(Duration::ZERO).await;
        let deadline = self.now() + ACCEPT_TIMEOUT;
        let look = |script: &mut Self| {
            let shared = script.shared();
            let submitted = shared.run.world.operators().submission(number);
            let is_known = submitted.accepted.is_some() || submitted.answer.is_some();
            is_known.then_some(submitted.accepted)
        };
        self.poll(deadline, Duration::from_millis(1), look).await.flatten()
    }

    /// Checks that hosts accepted as many operations as the step expects.
    fn expect_reply(
        &self,
        expect: &ExpectReply,
        (times_taken, times): (u64, u64),
        (taken, index_before): (&[Acceptance], u64),
        path: &str,
    ) -> StepResult {
        let as_wanted = match expect.accepted {
            Some(true) => times_taken == times,
            Some(false) => taken.is_empty(),
            None => true,
        };
        if !as_wanted {
            let message = match taken.first() {
                Some(_) if times > 1 => format!("{times_taken} of {times} were accepted"),
                Some((host, index, _)) => format!("{host} accepted it at index {index}"),
                None => "no host accepted it".to_owned(),
            };
            self.fail("submit", path, &message)?;
        }
        let Some(indexes) = &expect.index else { return Ok(()) };
        let before = std::iter::once(index_before).chain(taken.iter().map(|(_, at, _)| *at));
        let wrong = taken.iter().zip(before).find(|((_, at, _), last)| !indexes.allow(*at, *last));
        let message = match wrong {
            Some(((host, index, _), _)) => format!("{host} accepted it at index {index}"),
            None if taken.is_empty() => "no host accepted it".to_owned(),
            None => return Ok(()),
        };
        self.fail("submit", path, &format!("{message}, expected {indexes}"))
    }

    async fn expect_return(&mut self, wanted: &Value, numbers: &[u64], path: &str) -> StepResult {
        let returned = |script: &mut Self| {
            let replies = numbers.iter().map(|number| script.shared().run.world.reply(*number));
            let returned = replies.filter_map(|reply| match reply {
                Some(Reply::Returned(ret)) => Some(ret),
                _ => None,
            });
            Some(returned.collect::<Vec<Value>>()).filter(|returned| !returned.is_empty())
        };
        let message = match self.poll(self.now() + RETURN_MAX, POLL, returned).await {
            None => format!("the operation did not return within 2s, expected {wanted}"),
            Some(returned) => match returned.iter().find(|ret| *ret != wanted) {
                Some(ret) => format!("the operation returned {ret}, expected {wanted}"),
                None => return Ok(()),
            },
        };
        self.fail("submit", path, &message)
    }
}
