//! The invariants of death certificates (section 2).

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use seedbed_common::parts::monitor::{HostMonitor, NamedMonitor};
use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, NodeId, Observation, VecMap, VecSet, Watch, ensure,
    invariant,
};

use super::{
    Epidemic, EpidemicMessage, EpidemicStep, accepted_updates, ensure_spreads, updates_in,
};
use crate::epidemic::certificates::Certificate;

/// Section 2: no host delivers a value for which it has a death certificate.
pub(super) fn withdrawn_not_known() -> Box<dyn Invariant<Epidemic>> {
    let about = "no host accepts a value that it knows was withdrawn";
    invariant::<Epidemic>("withdrawn-not-known", about, Watch::DELIVERED, |seen, world| {
        let Observation::Delivered { host, item: value } = *seen else { return Ok(()) };
        let has_certificate = world.node(host).is_some_and(|node| node.certificates.has(*value));
        ensure(!has_certificate, || {
            InvariantError::new(format!("{host} accepted {value}, which it knows was withdrawn"))
                .hosts(&[host])
                .item(value.to_string())
        })
    })
}

/// Section 2.1: a certificate that expires too early lets its value return. One that never expires
/// fills the memory.
pub(super) fn certificate_lifetime() -> NamedMonitor<impl HostMonitor<Epidemic>> {
    let about = "a death certificate is active for `keep_for`, and then dormant at its keepers";
    NamedMonitor { name: "certificate-lifetime", about, initial: CertificateMonitor::default() }
}

#[derive(Clone, Default)]
struct CertificateMonitor {
    /// The certificates that the host must have, by the messages that it has received.
    expected: VecMap<u64, Certificate>,
    /// The values whose certificates the current step must create or renew.
    renewed: Vec<u64>,
    /// The values whose certificates the current step must spread.
    news: Vec<u64>,
    /// The time of the last timer or request.
    handled_at: Duration,
    /// A value whose certificate was past its time then.
    overdue: Option<u64>,
    /// Shared by all hosts.
    decisions: Rc<RefCell<VecMap<KeeperDecision, VecSet<NodeId>>>>,
}

/// The decision of a host at the end of `keep_for`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct KeeperDecision {
    value: u64,
    /// The host's option, which a scenario can set for each host.
    keepers: usize,
    is_kept: bool,
}

impl CertificateMonitor {
    /// Exactly `keepers` members keep a dormant certificate, besides the host of the withdrawal.
    fn check_decision(
        &self,
        step: &EpidemicStep<'_>,
        value: u64,
        is_kept: bool,
    ) -> InvariantResult {
        let keepers = step.node.params.withdrawals.keepers as usize;
        let members = step.world.members();
        let is_allowed = if self.expected[&value].is_own {
            is_kept == (keepers > 0)
        } else if members.binary_search(&step.host).is_ok() {
            let mut decisions = self.decisions.borrow_mut();
            let hosts = decisions.entry(KeeperDecision { value, keepers, is_kept }).or_default();
            hosts.insert(step.host);
            hosts.len() <= if is_kept { keepers } else { members.len().saturating_sub(keepers) }
        } else {
            true
        };
        step.ensure(is_allowed, || {
            let (action, amount) = if is_kept { ("kept", "many") } else { ("dropped", "few") };
            format!("{action} the death certificate of {value}, which has too {amount} keepers")
        })
    }

    /// Checks a certificate that has just been renewed, made dormant or dropped.
    fn check_change(&mut self, step: &EpidemicStep<'_>, value: u64) -> InvariantResult {
        let expected = self.expected[&value];
        let actual = step.node.certificates.get(value);
        let age = step.now().saturating_sub(expected.since);
        step.ensure(!step.node.known.contains_key(&value), || {
            format!("still has {value}, which it knows was withdrawn")
        })?;
        if actual.is_none_or(|actual| actual.is_dormant) {
            step.ensure(age >= lifetime(step.node, expected.is_dormant), || {
                format!("let the death certificate of {value} expire too early")
            })?;
            if !expected.is_dormant {
                self.check_decision(step, value, actual.is_some())?;
            }
        }
        let Some(actual) = actual else {
            self.expected.remove(&value);
            return Ok(());
        };
        self.expected.insert(value, Certificate { is_dormant: actual.is_dormant, ..expected });
        step.ensure(actual.since == expected.since, || {
            format!("has a wrong age for the death certificate of {value}")
        })
    }

    /// Finds the certificates that a timer or a client's request has changed.
    fn find_changes(&mut self, step: &EpidemicStep<'_>) -> Vec<u64> {
        let now = step.now();
        let certificates = &step.node.certificates;
        self.handled_at = now;
        let mut changed = Vec::new();
        for (value, actual) in certificates.iter() {
            let expected = self.expected.get(&value).copied();
            if expected == Some(actual) {
                if now.saturating_sub(actual.since) > lifetime(step.node, actual.is_dormant) {
                    self.overdue = Some(value);
                }
                continue;
            }
            changed.push(value);
            let is_from_client = expected.is_none() || !actual.is_dormant;
            if is_from_client {
                let is_own = actual.is_own || expected.is_none_or(|earlier| earlier.is_own);
                self.expected.insert(value, Certificate { since: now, is_dormant: false, is_own });
                self.news.push(value);
            }
        }
        if self.expected.len() > certificates.iter().len() {
            changed.extend(self.expected.keys().filter(|value| !certificates.has(**value)));
        }
        changed
    }
}

/// The age at which an active or a dormant certificate expires.
fn lifetime(node: &Epidemic, is_dormant: bool) -> Duration {
    let options = node.params.withdrawals;
    let extension = if is_dormant { options.dormant_for.duration() } else { Duration::ZERO };
    options.keep_for.duration() + extension
}

impl HostMonitor<Epidemic> for CertificateMonitor {
    #[inline(always)]
    fn on_received(&mut self, step: &mut EpidemicStep<'_>, _: NodeId, message: &EpidemicMessage) {
        let updates = accepted_updates(step, message);
        if self.expected.is_empty() && updates.iter().all(|update| update.withdrawn_ns.is_none()) {
            return;
        }
        for update in updates {
            let earlier = self.expected.get(&update.value).copied();
            let since = match update.withdrawn_ns {
                Some(age_ns) => step.now().saturating_sub(Duration::from_nanos(age_ns)),
                // An old copy of the value reactivates a dormant certificate.
                None if earlier.is_some_and(|earlier| earlier.is_dormant) => {
                    self.news.push(update.value);
                    step.now()
                }
                None => continue,
            };
            if update.withdrawn_ns.is_none() || earlier.is_none_or(|earlier| earlier.since < since)
            {
                let is_own = earlier.is_some_and(|earlier| earlier.is_own);
                self.expected
                    .insert(update.value, Certificate { since, is_dormant: false, is_own });
                self.renewed.push(update.value);
            }
        }
    }

    #[inline(always)]
    fn on_handled(&mut self, step: &mut EpidemicStep<'_>) -> InvariantResult {
        self.overdue = None;
        while let Some(value) = self.renewed.pop() {
            self.check_change(step, value)?;
        }
        let has_certificates = !self.expected.is_empty() || !step.node.certificates.is_empty();
        if step.sender.is_none() && has_certificates {
            for value in self.find_changes(step) {
                self.check_change(step, value)?;
            }
        }
        while let Some(value) = self.news.pop() {
            ensure_spreads(step, value)?;
        }
        Ok(())
    }

    /// Certificates expire only in the handlers of timers, which then contact a partner.
    #[inline(always)]
    fn on_sent(
        &mut self,
        step: &EpidemicStep<'_>,
        _: NodeId,
        message: &EpidemicMessage,
    ) -> InvariantResult {
        if step.sender.is_some() || matches!(message, EpidemicMessage::Mail(_)) {
            return Ok(());
        }
        if let Some(value) = self.overdue {
            return step.fail(format!("keeps the death certificate of {value} for too long"));
        }
        for update in updates_in(message) {
            let certificate = self.expected.get(&update.value);
            let age = certificate.map(|known| self.handled_at.saturating_sub(known.since));
            step.ensure(update.withdrawn_ns.map(Duration::from_nanos) == age, || {
                format!("sent {update}, which contradicts its death certificates")
            })?;
        }
        Ok(())
    }
}
