//! The effect of each step that is not a fault.

use seedbed_format::{ChosenMessage, FireTimer, Reconnect, Selector, SingleRequest, Step};
use seedbed_sim::control::PendingMessage;
use seedbed_sim::rng::Rng;
use seedbed_sim::{NodeId, VecMap, VecSet};

use super::{NoEffect, Performed};
use crate::faults::{FaultInjector, list};
use crate::trace::recording::FaultSource;
use crate::world::World;

/// The kernel's number of each session's latest request.
pub(super) type Sessions = VecMap<RequestSession, u64>;

/// The requests that one client sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum RequestSession {
    OfHost(NodeId),
    Numbered(u32),
}

/// One step, and the parts of the run that it may change.
pub(super) struct Effects<'a> {
    pub(super) step: &'a Step,
    pub(super) source: Option<FaultSource>,
    pub(super) rng: Rng,
    pub(super) sessions: &'a mut Sessions,
    pub(super) delayed: &'a mut VecSet<u64>,
    pub(super) injector: &'a mut FaultInjector,
    pub(super) world: &'a mut World,
}

impl Effects<'_> {
    pub(super) fn apply(mut self) -> Result<Performed, NoEffect> {
        match self.step {
            Step::DropMessage(chosen) => self.move_message("drop", chosen, |world, message| {
                world.manual_mut().drop_pending(message)
            }),
            Step::DelayMessage(chosen) => self.move_message("delay", chosen, |world, message| {
                world.manual_mut().delay_pending(message, chosen.by.unwrap_or_default().duration());
            }),
            Step::DeliverMessage(chosen) => {
                self.move_message("deliver", chosen, |world, message| {
                    world.manual_mut().deliver_pending(message)
                })
            }
            Step::FireTimer(chosen) => self.fire_timer(chosen),
            Step::HoldTimers(hold) => {
                self.world.manual_mut().hold_timers(hold.timer.clone());
                let timers = hold.timer.as_deref().unwrap_or("all");
                Ok(self.record(&[], format!("hold {timers} timers")))
            }
            Step::ReleaseTimers(_) => {
                if !self.world.manual_mut().release_timers() {
                    return Err(NoEffect::Unchanged("no timer is held".to_owned()));
                }
                Ok(self.record(&[], "release all timers".to_owned()))
            }
            Step::Reconnect(ends) => self.reconnect(ends),
            Step::Request(request) => self.send_request(request),
            Step::Wait(_) => Ok(Performed { text: "wait".to_owned(), ..Performed::default() }),
            other => unreachable!("validation allows `{}` only in a script", other.key()),
        }
    }

    /// Records the step as a fault without a duration.
    fn record(&mut self, hosts: &[NodeId], text: String) -> Performed {
        let kind = self.step.kind().recorded_as().expect("the step acts like a fault");
        self.world.trace_fault(kind, hosts, &text);
        self.injector.active.log.add_step(kind, self.source, self.world);
        Performed { text, ..Performed::default() }
    }

    fn resolve(&mut self, selector: &Selector) -> Vec<NodeId> {
        self.injector.resolver(self.world, &mut self.rng).selector(selector)
    }

    fn move_message(
        &mut self,
        verb: &str,
        chosen: &ChosenMessage,
        effect: impl FnOnce(&mut World, PendingMessage),
    ) -> Result<Performed, NoEffect> {
        let message = self.find_message(chosen).ok_or_else(|| not_in_flight(chosen))?;
        let delay = chosen.by.map(|by| format!(" by {by}")).unwrap_or_default();
        let text = format!("{verb} {}{delay}", self.world.manual().describe_pending(message));
        // The trace shows the step before its effect.
        let performed = self.record(&[message.to], text);
        if chosen.by.is_some() && self.source.is_some_and(|source| source.in_script) {
            self.delayed.insert(message.number);
        }
        effect(self.world, message);
        Ok(performed)
    }

    fn find_message(&mut self, chosen: &ChosenMessage) -> Option<PendingMessage> {
        let senders = chosen.from.as_ref().map(|from| self.resolve(from));
        let receivers = chosen.to.as_ref().map(|to| self.resolve(to));
        let kind = match &chosen.kind {
            Some(name) => Some(self.world.kind_index(name)?),
            None => None,
        };
        let mut pending = self.world.manual().pending_messages();
        // A delayed message stays the oldest, so a second delay would choose it again.
        if chosen.by.is_some() && chosen.number.is_none() {
            pending.retain(|message| !self.delayed.contains(&message.number));
        }
        pending.into_iter().find(|message| {
            senders.as_ref().is_none_or(|senders| senders.contains(&message.from))
                && receivers.as_ref().is_none_or(|receivers| receivers.contains(&message.to))
                && kind.is_none_or(|kind| kind == message.kind)
                && chosen.number.is_none_or(|number| number == message.number)
        })
    }

    fn running_host(&mut self, selector: &Selector) -> Result<NodeId, NoEffect> {
        let mut hosts = self.resolve(selector).into_iter();
        let running = hosts.find(|host| !host.is_client() && self.world.is_up(*host));
        running.ok_or_else(|| NoEffect::NoTarget(format!("`{selector}` is not a running host")))
    }

    fn fire_timer(&mut self, chosen: &FireTimer) -> Result<Performed, NoEffect> {
        let (host, name) = (self.running_host(&chosen.host)?, &chosen.timer);
        let timers = self.world.manual().pending_timers(host);
        let Some((entry, _)) = timers.iter().find(|(_, text)| text == name) else {
            let names = Vec::from_iter(timers.iter().map(|(_, text)| text.as_str())).join(", ");
            let why = format!("{host} has not set the timer `{name}`; its timers are [{names}]");
            return Err(NoEffect::NoTarget(why));
        };
        self.world.manual_mut().expire_timer(host, *entry);
        Ok(self.record(&[host], format!("time out {host} ({name})")))
    }

    fn reconnect(&mut self, ends: &Reconnect) -> Result<Performed, NoEffect> {
        let mut resolver = self.injector.resolver(self.world, &mut self.rng);
        let (Some(from), Some(to)) = (resolver.targets(&ends.from), resolver.targets(&ends.to))
        else {
            return Err(NoEffect::NoTarget("its selector matches no host".to_owned()));
        };
        let mut was_cut = self.injector.active.end_cuts(&from, &to, self.world);
        if !ends.one_way {
            was_cut |= self.injector.active.end_cuts(&to, &from, self.world);
        }
        let separator = if ends.one_way { "->" } else { "and" };
        let hosts = format!("{} {separator} {}", list(&from), list(&to));
        if !was_cut {
            return Err(NoEffect::Unchanged(format!("no partition separates {hosts}")));
        }
        Ok(self.record(&[from, to].concat(), format!("reconnect {hosts}")))
    }

    fn send_request(&mut self, request: &SingleRequest) -> Result<Performed, NoEffect> {
        let host = self.running_host(&request.to)?;
        let op = self.world.service.parse_op(&request.op);
        let op = op.map_err(|error| NoEffect::Unchanged(error.to_string()))?;
        if request.client.is_some() {
            self.world.operator.asked_hosts.insert(host);
        }
        let session = request.client.map_or(RequestSession::OfHost(host), RequestSession::Numbered);
        let number =
            self.world.operators_mut().ask_once(host, op, self.sessions.get(&session).copied());
        self.world.operator.has_single_requests = true;
        self.sessions.insert(session, number);
        let text = format!("ask {host}: {}", self.world.operators().describe_request(number));
        Ok(Performed { text, request: Some(number), fault_id: None })
    }
}

fn not_in_flight(chosen: &ChosenMessage) -> NoEffect {
    let from = chosen.from.as_ref().map(|from| format!(" from {from}")).unwrap_or_default();
    let to = chosen.to.as_ref().map(|to| format!(" to {to}")).unwrap_or_default();
    let kind = chosen.kind.as_ref().map(|kind| format!(" `{kind}`")).unwrap_or_default();
    NoEffect::NoTarget(format!(
        "no such datagram{kind}{from}{to} is in flight. A step cannot move a message that is lost, \
         uses a connection, or waits for bandwidth or in an inbox"
    ))
}
