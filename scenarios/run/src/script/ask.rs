//! The `ask` and `answered` steps, which check the replies of hosts.

use std::time::Duration;

use seedbed_format::{Answered, Ask, Nanos};
use seedbed_sim::{NodeId, Retry, SimTime};
use serde_json::Value;

use super::program::{Program, StepResult};
use crate::setup::build::duration;
use crate::util::text::abridge;
use crate::world::Reply;

/// The timeout after which the next host is tried.
const ATTEMPT_MAX: Duration = Duration::from_millis(250);
/// The delay before a retry.
const PAUSE: Duration = Duration::from_millis(10);
/// The maximum number of characters of a value in a message.
const BRIEF_MAX: usize = 100;
const POLL_INTERVAL: Duration = Duration::from_millis(1);

impl Program<'_, '_, '_> {
    pub(super) async fn ask(&mut self, step: &Ask, path: &str) -> StepResult {
        let op = self.draw_op(&step.op);
        let begun = self.now();
        let deadline = begun + duration(step.within);
        let hosts = match &step.among {
            Some(among) => self.wait_for_match(among).await.unwrap_or_default(),
            None => self.shared().run.injector.topology.members.to_vec(),
        };
        let hosts: Vec<NodeId> = hosts.into_iter().filter(|host| !host.is_client()).collect();
        if hosts.is_empty() {
            return self.fail("ask", path, "there is no host to ask");
        }
        let before = self.answered_last.take();
        let parsed = self.parse_op(&op, path);
        let number =
            self.shared().run.world.operators_mut().ask(parsed, before.map(|(number, _)| number));
        let op = abridge(&self.shared().run.world.operators().describe_request(number), BRIEF_MAX);
        let first = before.map(|(_, host)| host).filter(|host| hosts.contains(host));
        let (host, ret) = match self.answer_of(&hosts, first, number, deadline).await {
            (host, Reply::Returned(ret)) => (host, ret),
            (host, last) => {
                self.shared().run.world.operators_mut().give_up(number);
                let within = step.within;
                let message = match last {
                    Reply::Refused(_) => {
                        format!("{op} did not succeed within {within}; {host} refused it")
                    }
                    _ if self.now() < deadline => {
                        let waited = Nanos((self.now() - begun).as_nanos() as u64).approximate();
                        format!("{host} gave up after {waited}; the outcome of {op} is unknown")
                    }
                    _ => format!("{op} was not answered within {within}"),
                };
                return self.fail("ask", path, &message);
            }
        };
        self.answered_last = Some((number, host));
        if let Some(earliest) = step.not_before
            && self.now() < begun + duration(earliest)
        {
            let message = format!("{op} was answered within {earliest}");
            return self.fail("ask", path, &message);
        }
        match &step.ret {
            Some(wanted) if *wanted != ret => {
                let message = format!("{op} returned {}, expected {}", brief(&ret), brief(wanted));
                self.fail("ask", path, &message)
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Tries the hosts in turn. Returns the host and the outcome of the last attempt.
    async fn answer_of(
        &mut self,
        hosts: &[NodeId],
        first: Option<NodeId>,
        number: u64,
        deadline: SimTime,
    ) -> (NodeId, Reply) {
        // Retries are only safe if the service deduplicates operations.
        let repeats = self.shared().run.world.service.retry() == Retry::SameOperation;
        let mut cycle = hosts.iter().copied().cycle();
        let mut next = || cycle.next().expect("there is a host to ask");
        let mut host = first.unwrap_or_else(&mut next);
        loop {
            self.shared().run.world.operator.asked_hosts.insert(host);
            let is_up = self.shared().run.world.operators_mut().hand_over(number, host);
            // Without retries, wait for this host until the deadline.
            let until = if repeats { self.now() + ATTEMPT_MAX } else { deadline };
            let reply =
                if is_up { self.attempt(number, until.min(deadline)).await } else { Reply::Lost };
            let now = self.now();
            let hint = match reply {
                Reply::Refused(hint) if now < deadline => hint,
                Reply::Lost if now < deadline && (repeats || !is_up) => None,
                last => return (host, last),
            };
            host = hint.filter(|hint| *hint != host).unwrap_or_else(&mut next);
            self.until(deadline.min(now + PAUSE)).await;
        }
    }

    async fn attempt(&mut self, number: u64, until: SimTime) -> Reply {
        self.sleep(Duration::ZERO).await;
        let reply =
            self.poll(until, POLL_INTERVAL, |script| script.shared().run.world.reply(number)).await;
        reply.unwrap_or_else(|| {
            self.shared().run.world.operators_mut().abandon_attempt(number);
            Reply::Lost
        })
    }

    pub(super) async fn answered(&mut self, step: &Answered, path: &str) -> StepResult {
        let numbers = self.reference(&step.reference).map(|found| found.numbers.clone());
        let numbers = numbers.unwrap_or_default();
        let deadline = self.now() + duration(step.within);
        self.sleep(Duration::ZERO).await;
        let all = numbers.len();
        let mut open = 0;
        let look = |script: &mut Self| {
            let replies = numbers.iter().map(|number| script.shared().run.world.reply(*number));
            let replies: Vec<Option<Reply>> = replies.collect();
            open = replies.iter().filter(|reply| reply.is_none()).count();
            let is_done = |reply: &&Option<Reply>| matches!(reply, Some(Reply::Returned(_)));
            let done = replies.iter().filter(is_done).count();
            match step.done {
                Some(false) if done > 0 => {
                    Some(Err(format!("{done} of {all} operations succeeded")))
                }
                Some(true) if open == 0 && done < all => {
                    Some(Err(format!("only {done} of {all} operations succeeded")))
                }
                _ => (open == 0).then_some(Ok(())),
            }
        };
        let answered = self.poll(deadline, PAUSE, look).await;
        let answered = answered
            .unwrap_or_else(|| Err(format!("{open} of {all} operations were not answered")));
        answered.or_else(|message| self.fail("answered", path, &message))
    }
}

/// An operation or result of a script without its braces: `{"value": "a"}` becomes `value "a"`.
pub(super) fn brief(value: &Value) -> String {
    let only_field = value.as_object().filter(|fields| fields.len() == 1);
    match only_field.and_then(|fields| fields.iter().next()) {
        Some((name, inner)) => format!("{name} {}", brief(inner)),
        None => abridge(&value.to_string(), BRIEF_MAX),
    }
}
