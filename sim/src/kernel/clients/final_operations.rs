//! The end of the clients' work: final operations, their timeouts, and clients that do not finish.

use std::time::Duration;

use crate::kernel::clients::ClientState;
use crate::kernel::clients::driver::ClientDriver;
use crate::node::client::{ClientConfig, ClientView, Outcome, Target};
use crate::util::id::NodeId;
use crate::util::time::SimTime;
use crate::util::value::Value;

/// Without a late reply, the timeout of a final operation grows only after this many timeouts.
const TIMEOUTS_PER_INCREASE: u32 = 4;
/// In the scenario's own world, the pause of a stuck client begins to grow after this time.
const LONG_WAIT: Duration = Duration::from_secs(10 * 60);
/// The pause is the time since it has begun to grow, divided by this number.
const WAIT_PER_PAUSE: u32 = 100;

/// One step of the list that a client executes after the heal.
#[derive(Clone)]
pub(crate) enum FinalStep {
    /// Repeats the operation until it is `ok`.
    Ask(Value, Target),
    /// Waits until the client's earlier requests have arrived or are lost.
    AwaitOwnRequests,
    /// Tells the readers that this client's workload has no operation left.
    ReleaseReaders,
    /// Waits until every client that is no reader has said so.
    AwaitOthers,
    /// Gives the hosts time to agree.
    Wait(SimTime),
}

/// A client's position in the list of final steps.
pub(super) struct FinalProgress {
    /// The index of the current step.
    pub(super) step: usize,
    /// When the client last completed an operation, or began its final steps.
    pub(super) since: SimTime,
    /// Whether the current operation has already ended without `ok`.
    pub(super) is_repeating: bool,
    /// The timeout of the next invocation.
    pub(super) timeout: Duration,
    /// The number of timeouts of the current operation.
    timeouts: u32,
    /// Whether a reply to an earlier invocation has arrived since the last timeout.
    pub(super) has_late_reply: bool,
}

impl FinalProgress {
    fn new(step: usize, since: SimTime, timeout: Duration) -> FinalProgress {
        FinalProgress {
            step,
            since,
            is_repeating: false,
            timeout,
            timeouts: 0,
            has_late_reply: false,
        }
    }

    /// Counts a timeout, and chooses the next one.
    ///
    /// A late reply proves that the timeout is too short, so it doubles. Silence more likely means
    /// lost messages, and long timeouts would then leave the client few attempts. But a host may
    /// answer only a client's latest request, so silence must also raise the timeout, if slowly.
    pub(super) fn back_off(&mut self, config: &ClientConfig) {
        self.timeouts += 1;
        if std::mem::take(&mut self.has_late_reply) {
            self.timeout = self.timeout.saturating_mul(2);
        } else if self.timeouts.is_multiple_of(TIMEOUTS_PER_INCREASE) {
            self.timeout = self.timeout.saturating_add(config.attempt_timeout);
        }
    }

    /// Moves to the next step. The next operation probably takes as long as this one did.
    pub(super) fn complete(&mut self, now: SimTime, took: Duration, config: &ClientConfig) {
        let timeout = if took < config.attempt_timeout { config.attempt_timeout } else { took * 2 };
        *self = FinalProgress::new(self.step + 1, now, timeout);
    }
}

impl ClientDriver<'_> {
    /// Stops the workloads and starts the final operations. Each client completes its pending
    /// operation. Once none of its requests is in flight, it runs the operations in `first`. It
    /// then lets the time `wait` pass.
    ///
    /// The first `readers` clients also wait for the pending operations of all others, and then run
    /// those that `finals_of` returns for their number. A client repeats each operation of both
    /// lists until the outcome is `ok`.
    ///
    /// A further call, after the clients have finished, starts another round.
    pub fn finish(
        &mut self,
        first: Vec<(Value, Target)>,
        wait: Duration,
        readers: u32,
        finals_of: &dyn Fn(u32) -> Vec<(Value, Target)>,
    ) {
        let (now, count) = (self.core.now, self.pool.clients.len() as u32);
        self.pool.workloads_ended.get_or_insert(now);
        self.pool.awaited = count.saturating_sub(readers);
        let ask = |(op, target)| FinalStep::Ask(op, target);
        let mut shared = Vec::new();
        // A delayed request of the workload could undo these operations.
        if !first.is_empty() {
            shared.push(FinalStep::AwaitOwnRequests);
        }
        shared.extend(first.into_iter().map(ask));
        if wait > Duration::ZERO {
            shared.push(FinalStep::Wait(now + wait));
        }
        for number in 0..count {
            let client = &mut self.pool.clients[number as usize];
            client.finals.clone_from(&shared);
            if number < readers {
                client.finals.push(FinalStep::AwaitOthers);
                client.finals.extend(finals_of(number).into_iter().map(ask));
            } else {
                client.finals.insert(0, FinalStep::ReleaseReaders);
            }
            let progress = FinalProgress::new(0, now, client.config.attempt_timeout);
            client.state = ClientState::Finishing(progress);
            client.own_final = None;
            if client.current.is_none() {
                self.wake_client_at(number, now);
            }
        }
    }

    /// Executes [`FinalStep::ReleaseReaders`].
    pub(super) fn release_readers(&mut self, number: u32) {
        // The final reads must come after every result of the workload.
        self.pool.clients[number as usize].replaced.clear();
        self.pool.awaited -= 1;
        if self.pool.awaited > 0 {
            return;
        }
        for reader in 0..self.pool.clients.len() as u32 {
            let client = &mut self.pool.clients[reader as usize];
            if client.is_awaiting_others()
                && let ClientState::Finishing(progress) = &mut client.state
            {
                progress.since = self.core.now;
                self.wake_client_at(reader, self.core.now);
            }
        }
    }

    /// Executes [`FinalStep::AwaitOwnRequests`].
    pub(super) fn await_own_requests(&mut self, number: u32) {
        // A request to a host outside the core may never arrive.
        let (id, hosts, now) = (NodeId::client(number), self.asked(), self.core.now);
        let is_in_flight =
            self.core.messages.iter().any(|sent| sent.from == id && hosts.contains(&sent.to));
        let client = &mut self.pool.clients[number as usize];
        let ClientState::Finishing(progress) = &mut client.state else {
            unreachable!("only a finishing client has final steps")
        };
        if is_in_flight {
            // This wait must not count towards the time after which a client is stuck.
            progress.since = now;
            let at = now.saturating_add(client.config.attempt_timeout);
            self.wake_client_at(number, at);
        } else {
            progress.step += 1;
            self.advance(number);
        }
    }

    /// The next operation of a client that has completed its list of final steps.
    pub(super) fn own_final_operation(&mut self, number: u32) -> Option<(Value, Target)> {
        let mut members = self.asked().to_vec();
        members.retain(|host| !self.membership.has_left(*host));
        let client = &mut self.pool.clients[number as usize];
        if !client.is_repeating() {
            let view = ClientView { number, generation: client.generation, members: &members };
            let last = match (&client.own_final, &client.last_final) {
                (Some(_), Some((_, Outcome::Ok(ret)))) => Some(ret),
                _ => None,
            };
            client.own_final = client.program.next_final(&view, last);
        }
        client.own_final.clone()
    }

    /// The pause between two attempts of a client. Most events of a stuck system would be retries,
    /// so the pause grows in the fast world, and after a very long wait.
    pub(super) fn pause_of(&self, number: u32) -> Duration {
        let client = &self.pool.clients[number as usize];
        let since = self.pool.waiting_since(client, self.core.now);
        let growing_since =
            self.core.fast_since.unwrap_or(since.saturating_add(LONG_WAIT)).max(since);
        if self.core.now <= growing_since {
            return client.config.pause;
        }
        client.config.pause.max((self.core.now - growing_since) / WAIT_PER_PAUSE)
    }

    /// Records that `host` has answered an operation with a result.
    #[inline]
    pub(super) fn note_result(&mut self, host: NodeId, is_final: bool) {
        if is_final {
            self.pool.final_repliers.insert(host);
        }
    }
}
