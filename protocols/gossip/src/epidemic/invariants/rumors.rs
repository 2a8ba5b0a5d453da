//! The invariant of the time for which a rumor stays hot (section 1.4).

use seedbed_common::parts::monitor::{HostMonitor, NamedMonitor};
use seedbed_sim::{InvariantResult, NodeId, VecMap};

use super::{
    Epidemic, EpidemicMessage, EpidemicStep, accepted_updates, ensure_spreads, is_hot, lacks,
};
use crate::epidemic::StopRule;

/// A rumor survives this many times `k` tosses of the coin with a probability below e^-40.
const COIN_PATIENCE: u32 = 40;

/// A rumor that stops too early misses hosts. One that stops too late wastes messages.
pub(super) fn rumor_lifetime() -> NamedMonitor<impl HostMonitor<Epidemic>> {
    let about = "a host spreads news until `k` contacts were unnecessary, and then stops";
    NamedMonitor { name: "rumor-lifetime", about, initial: RumorMonitor::default() }
}

#[derive(Clone, Default)]
struct RumorMonitor {
    cycles_begun: u64,
    /// The values about which the current message has news.
    news: Vec<u64>,
    /// The contacts of each hot rumor, as the messages show them.
    tallies: VecMap<u64, ContactTally>,
}

#[derive(Clone, Copy, Default)]
struct ContactTally {
    /// The number of consecutive cycles whose contacts were all unnecessary.
    unnecessary_cycles: u32,
    /// Whether a partner needed the rumor in this cycle. `None` before the first contact.
    was_needed: Option<bool>,
}

impl RumorMonitor {
    fn count_contact(&mut self, value: u64, was_needed: bool) {
        if let Some(tally) = self.tallies.get_mut(&value) {
            tally.was_needed = tally.was_needed.max(Some(was_needed));
        }
    }

    fn end_cycle(&mut self) {
        for tally in self.tallies.values_mut() {
            match tally.was_needed.take() {
                Some(true) => tally.unnecessary_cycles = 0,
                Some(false) => tally.unnecessary_cycles += 1,
                None => {}
            }
        }
    }

    fn check_lifetimes(&mut self, step: &EpidemicStep<'_>) -> InvariantResult {
        let node = step.node;
        let k = node.rumor_options.k.get();
        let (least, most) = match node.rumor_options.lost_by {
            StopRule::Counter => (k, k),
            StopRule::Coin => (1, COIN_PATIENCE * k),
        };
        // A withdrawal or a reactivation restarts a rumor within a cycle. The tally of a death
        // certificate may therefore be too high, or too low by one.
        for value in node.hot_rumors.iter().map(|rumor| rumor.value) {
            let count = self.tallies.entry(value).or_default().unnecessary_cycles;
            if !node.certificates.has(value) {
                step.ensure(node.known.contains_key(&value), || {
                    format!("keeps a rumor about {value}, but has no update to send")
                })?;
                step.ensure(count < most, || {
                    format!("still spreads {value} after {count} unnecessary contacts")
                })?;
            }
        }
        if self.tallies.len() == node.hot_rumors.len() {
            return Ok(());
        }
        let stopped: Vec<u64> =
            self.tallies.keys().copied().filter(|value| !is_hot(step, *value)).collect();
        for value in stopped {
            let count = self.tallies.remove(&value).unwrap_or_default().unnecessary_cycles;
            let is_early = if node.certificates.has(value) {
                count + 1 < least
            } else {
                count < least && node.known.contains_key(&value)
            };
            step.ensure(!is_early, || {
                format!("stopped spreading {value} after only {count} unnecessary contacts")
            })?;
        }
        Ok(())
    }
}

impl HostMonitor<Epidemic> for RumorMonitor {
    #[inline(always)]
    fn on_received(&mut self, step: &mut EpidemicStep<'_>, _: NodeId, message: &EpidemicMessage) {
        let is_blind = !step.node.rumor_options.feedback;
        match message {
            EpidemicMessage::Mail(_) | EpidemicMessage::Rumors { .. } => {
                for &update in accepted_updates(step, message) {
                    if lacks(step, update) {
                        self.news.push(update.value);
                    }
                }
            }
            EpidemicMessage::Feedback(verdicts) => {
                for verdict in verdicts {
                    self.count_contact(verdict.value, verdict.was_new);
                }
            }
            // A refused contact does not count.
            EpidemicMessage::Refused | EpidemicMessage::Busy if is_blind => {
                for tally in self.tallies.values_mut() {
                    tally.was_needed = None;
                }
            }
            _ => {}
        }
    }

    #[inline(always)]
    fn on_handled(&mut self, step: &mut EpidemicStep<'_>) -> InvariantResult {
        while let Some(value) = self.news.pop() {
            ensure_spreads(step, value)?;
        }
        if step.node.cycles_begun != self.cycles_begun {
            self.cycles_begun = step.node.cycles_begun;
            self.end_cycle();
        } else if self.tallies.len() == step.node.hot_rumors.len() {
            return Ok(());
        }
        self.check_lifetimes(step)
    }

    #[inline(always)]
    fn on_delivered(&mut self, step: &mut EpidemicStep<'_>, &value: &u64) -> InvariantResult {
        let is_from_client = step.sender.is_none();
        if is_from_client { ensure_spreads(step, value) } else { Ok(()) }
    }

    #[inline(always)]
    fn on_sent(
        &mut self,
        step: &EpidemicStep<'_>,
        _: NodeId,
        message: &EpidemicMessage,
    ) -> InvariantResult {
        if let EpidemicMessage::Rumors { updates, .. } = message
            && !step.node.rumor_options.feedback
        {
            for update in updates {
                self.count_contact(update.value, false);
            }
        }
        Ok(())
    }
}
