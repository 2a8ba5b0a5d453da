//! Performs the `actions` of a scenario.

use std::time::Duration;

use seedbed_interface::Tolerance;
use seedbed_sim::rng::{Purpose, Rng};
use seedbed_sim::{Fault as KernelFault, Links, NodeId, NodeSet, PendingMessage, VecMap};
use serde::{Deserialize, Serialize};

use super::waiting::WRITE_TIMEOUT;
use super::{FaultInjector, list};
use crate::format::{
    ChosenMessage, Direction, Fault, FaultKind, FireTimer, ManualAction, ManualRequest, Nanos,
    Scenario, Selector,
};
use crate::run::world::World;
use crate::run::{FaultSource, Reason};

/// The description of an action, or the reason why it had no effect.
type ActionResult = Result<String, String>;

/// The result of one entry of `actions`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ActionReport {
    /// The description of the action, or the reason why it had no effect.
    pub result: ActionResult,
    /// The reply to a request.
    pub reply: Option<ManualReply>,
    /// Whether the protocol does not claim to tolerate this action.
    pub exceeds_contract: bool,
}

impl ActionReport {
    /// A note for the user, if the action exceeds the contract.
    #[must_use]
    pub fn beyond_contract(&self) -> Option<String> {
        let action = self.result.as_ref().ok().filter(|_| self.exceeds_contract)?;
        Some(format!("the protocol does not claim to tolerate the action `{action}`"))
    }
}

/// The reply to a request by hand.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ManualReply {
    /// The virtual time of the reply.
    pub at_ns: u64,
    /// The result, or the refusal.
    pub text: String,
}

/// The requests that one client sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ManualSession {
    OfHost(NodeId),
    Numbered(u32),
}

/// The actions so far.
#[derive(Default)]
pub(crate) struct ActionLog {
    /// The tolerance of the protocol, whatever the scenario's `contract` says.
    tolerance: Tolerance,
    /// In the order of `actions`, without the replies.
    pub(crate) reports: Vec<ActionReport>,
    /// The kernel's number of each request, by its index in `actions`.
    requests: VecMap<usize, u64>,
    /// The kernel's number of each session's latest request.
    sessions: VecMap<ManualSession, u64>,
    /// Whether any action other than `wait` has happened.
    pub(crate) has_interfered: bool,
    /// The latest tag of the agenda when the first action after the final heal happened.
    pub(super) resumed_after: Option<u64>,
    /// The first required action without effect.
    pub(super) first_idle: Option<Reason>,
}

impl ActionLog {
    pub(super) fn new(tolerance: Tolerance) -> ActionLog {
        ActionLog { tolerance, ..ActionLog::default() }
    }

    /// Describes the first action that the protocol does not claim to tolerate.
    pub(crate) fn beyond_contract(&self) -> Option<String> {
        self.reports.iter().find_map(ActionReport::beyond_contract)
    }

    pub(crate) fn with_replies(&self, world: &World) -> Vec<ActionReport> {
        let mut reports = self.reports.clone();
        for (index, number) in &self.requests {
            let reply = world.describe_reply(*number);
            reports[*index].reply = reply.map(|(at, text)| ManualReply { at_ns: at.nanos(), text });
        }
        reports
    }
}

/// Whether a later `heal_at` leaves all events up to `time` as they are.
#[must_use]
pub fn can_postpone_heal(scenario: &Scenario, time: Nanos) -> bool {
    let Some(heal_at) = scenario.end.as_ref().and_then(|end| end.heal_at) else { return false };
    // Shortly before the heal, a random crash no longer waits for a write.
    let is_random = scenario.faults.iter().any(|fault| fault.kind() == FaultKind::Random);
    let margin = if is_random { WRITE_TIMEOUT } else { Duration::ZERO };
    // Link priorities change at times between the start and the heal.
    let is_fixed = scenario.faults_after.is_none()
        && scenario.end.as_ref().is_some_and(|end| end.heal_when.is_none());
    is_fixed
        && scenario.network.priorities.is_none()
        && time.duration() + margin < heal_at.duration()
}

impl FaultInjector {
    /// Performs the next action.
    pub(crate) fn perform(&mut self, action: &ManualAction, world: &mut World) {
        if !matches!(action, ManualAction::Wait(_)) {
            self.manual.has_interfered = true;
            if self.healed {
                self.manual.resumed_after.get_or_insert(self.tags);
                world.is_disturbed = true;
            }
        }
        let result = self.apply_action(action, world);
        // A fault may be `optional`, and has its own state for that.
        if let (Err(why), false) = (&result, matches!(action, ManualAction::Fault(_))) {
            let path = self.path_of_action(action.key());
            let reason = Reason::new(&path, format!("{path} had no effect: {why}"));
            self.manual.first_idle.get_or_insert(reason);
        }
        let exceeds_contract = result.is_ok() && self.exceeds_contract(action, world);
        self.manual.reports.push(ActionReport { result, reply: None, exceeds_contract });
    }

    fn exceeds_contract(&self, action: &ManualAction, world: &World) -> bool {
        let tolerance = self.manual.tolerance;
        let down = self.topology.members.iter().filter(|host| !world.is_up(**host)).count();
        let is_crash = matches!(action, ManualAction::Fault(f) if f.kind() == FaultKind::Crash);
        let is_excluded = matches!(action, ManualAction::Fault(fault)
            if fault.kind().as_random().is_some_and(|kind| tolerance.excluded.contains(&kind)));
        // Other protocols recover from any number of crashes.
        let may_lose_state = self.are_crashes_unsafe || tolerance.amnesia || tolerance.crashes == 0;
        action.fault_class().is_some_and(|class| !tolerance.tolerates(class))
            || is_excluded
            || (tolerance.needs_synchrony() && !action.keeps_synchrony())
            || (is_crash && down > tolerance.crashes && may_lose_state)
    }

    fn path_of_action(&self, key: &str) -> String {
        format!("actions[{}].do.{key}", self.manual.reports.len())
    }

    fn source_of_action(&self) -> FaultSource {
        FaultSource { entry: self.manual.reports.len(), in_actions: true, ..FaultSource::default() }
    }

    fn apply_action(&mut self, action: &ManualAction, world: &mut World) -> ActionResult {
        let rng =
            &mut self.streams.open_named(Purpose::Fault, 0, &self.path_of_action(action.key()));
        match action {
            ManualAction::Fault(fault) => self.fire_by_hand(fault, world),
            ManualAction::DropMessage(chosen) => {
                let (message, text) = self.choose_message("drop", chosen, rng, world)?;
                world.drop_pending(message);
                Ok(text)
            }
            ManualAction::DelayMessage(chosen) => {
                let (message, text) = self.choose_message("delay", chosen, rng, world)?;
                world.delay_pending(message, chosen.by.unwrap_or_default().duration());
                Ok(text)
            }
            ManualAction::DeliverMessage(chosen) => {
                let (message, text) = self.choose_message("deliver", chosen, rng, world)?;
                world.deliver_pending(message);
                Ok(text)
            }
            ManualAction::FireTimer(chosen) => self.fire_timer(chosen, rng, world),
            ManualAction::HoldTimers(hold) => {
                world.hold_timers(hold.timer.clone());
                let text = format!("hold {} timers", hold.timer.as_deref().unwrap_or("all"));
                Ok(self.trace_action(FaultKind::Timer, &[], text, world))
            }
            ManualAction::ReleaseTimers(_) if world.release_timers() => {
                Ok(self.trace_action(FaultKind::Timer, &[], "release all timers".to_owned(), world))
            }
            ManualAction::ReleaseTimers(_) => Err("no timer is held".to_owned()),
            ManualAction::Reconnect(ends) => self.reconnect(ends, rng, world),
            ManualAction::Request(request) => self.send_request(request, rng, world),
            ManualAction::Wait(_) => Ok("wait".to_owned()),
        }
    }

    /// Records an action as an instantaneous fault, and returns its text.
    fn trace_action(
        &mut self,
        kind: FaultKind,
        hosts: &[NodeId],
        text: String,
        world: &mut World,
    ) -> String {
        world.trace_fault(kind, hosts, &text);
        self.mark(kind, world);
        self.spans.last_mut().expect("it was just marked").source = Some(self.source_of_action());
        *self.effects.entry(kind).or_default() += 1;
        text
    }

    fn fire_by_hand(&mut self, fault: &Fault, world: &mut World) -> ActionResult {
        let path = self.path_of_action(fault.key());
        let fault_id = self.add_fault(fault, path, self.source_of_action(), false);
        self.faults[fault_id].switched_off = false;
        let spans = self.spans.len();
        if !self.fire(fault_id, world) {
            return Err("its selector matches no host".to_owned());
        }
        if self.spans.len() == spans {
            return Err(format!("`{}` changes nothing at this time", fault.key()));
        }
        Ok(world.latest_fault.clone())
    }

    fn choose_message(
        &mut self,
        verb: &str,
        chosen: &ChosenMessage,
        rng: &mut Rng,
        world: &mut World,
    ) -> Result<(PendingMessage, String), String> {
        let ChosenMessage { from, to, kind, number, by } = chosen;
        let mut resolver = self.resolver(world, rng);
        let (senders, receivers) = (resolver.selector(from), resolver.selector(to));
        let found = world.pending_messages().into_iter().find(|message| {
            senders.contains(&message.from)
                && receivers.contains(&message.to)
                && kind.as_ref().is_none_or(|kind| world.kind_index(kind) == Some(message.kind))
                && number.is_none_or(|number| number == message.number)
        });
        let message = found.ok_or_else(|| {
            format!(
                "no such datagram from {from} to {to} is in flight. An action cannot move a \
                 message that is lost, uses a connection, or waits for bandwidth or in an inbox"
            )
        })?;
        let delay = by.map(|by| format!(" by {by}")).unwrap_or_default();
        let text = format!("{verb} {}{delay}", world.describe_pending(message));
        Ok((message, self.trace_action(FaultKind::Message, &[message.to], text, world)))
    }

    fn running_host(
        &self,
        selector: &Selector,
        rng: &mut Rng,
        world: &World,
    ) -> Result<NodeId, String> {
        let mut hosts = self.resolver(world, rng).selector(selector).into_iter();
        let running = hosts.find(|host| !host.is_client() && world.is_up(*host));
        running.ok_or_else(|| format!("`{selector}` is not a running host"))
    }

    fn fire_timer(&mut self, chosen: &FireTimer, rng: &mut Rng, world: &mut World) -> ActionResult {
        let (host, name) = (self.running_host(&chosen.host, rng, world)?, &chosen.timer);
        let timers = world.pending_timers(host);
        let Some((entry, _)) = timers.iter().find(|(_, text)| text == name) else {
            let names: Vec<&String> = timers.iter().map(|(_, text)| text).collect();
            return Err(format!(
                "{host} has not set the timer `{name}`; its timers are [{}]",
                Vec::from_iter(names.into_iter().cloned()).join(", ")
            ));
        };
        world.expire_timer(host, *entry);
        let text = format!("time out {host} ({name})");
        Ok(self.trace_action(FaultKind::Timer, &[host], text, world))
    }

    fn reconnect(&mut self, ends: &Direction, rng: &mut Rng, world: &mut World) -> ActionResult {
        let mut resolver = self.resolver(world, rng);
        let from = resolver.targets(&ends.from).unwrap_or_default();
        let to = resolver.targets(&ends.to).unwrap_or_default();
        let hosts = format!("{} and {}", list(&from), list(&to));
        let is_cut = |fault: &_| {
            matches!(
                fault,
                KernelFault::Cut(_) | KernelFault::CutKinds(..) | KernelFault::CutPorts(..)
            )
        };
        let mut was_cut = false;
        for (senders, receivers) in [(&from, &to), (&to, &from)] {
            let links = Links::between(&NodeSet::new(senders), &NodeSet::new(receivers));
            was_cut |= self.free_links(links, is_cut, world);
        }
        if !was_cut {
            return Err(format!("no partition separates {hosts}"));
        }
        let text = format!("reconnect {hosts}");
        Ok(self.trace_action(FaultKind::Heal, &[from, to].concat(), text, world))
    }

    fn send_request(
        &mut self,
        request: &ManualRequest,
        rng: &mut Rng,
        world: &mut World,
    ) -> ActionResult {
        let host = self.running_host(&request.to, rng, world)?;
        let op = world.service.parse_op(&request.op).map_err(|error| error.to_string())?;
        if request.client.is_some() {
            world.asked_hosts.insert(host);
        }
        let session = request.client.map_or(ManualSession::OfHost(host), ManualSession::Numbered);
        let number = world.ask_once(host, op, self.manual.sessions.get(&session).copied());
        world.has_manual_requests = true;
        self.manual.sessions.insert(session, number);
        self.manual.requests.insert(self.manual.reports.len(), number);
        Ok(format!("ask {host}: {}", world.describe_request(number)))
    }
}
