//! The invariant of anti-entropy and direct mail (sections 1.2 and 1.3).

use seedbed_common::message_classes;
use seedbed_common::parts::key_cursor::KeyCursor;
use seedbed_common::parts::monitor::{HostMonitor, NamedMonitor};
use seedbed_sim::{InvariantResult, NodeId};

use super::{
    Epidemic, EpidemicMessage, EpidemicStep, Exchange, Update, accepted_updates, cycle_of, lacks,
};
use crate::invariants::VerifiedChecksum;

message_classes!(EpidemicMessage {
    MAIL = "direct mail": EpidemicMessage::Mail(_),
    FIRST_STATE = "its full state": EpidemicMessage::Everything { wants_reply: true, .. },
    LAST_STATE = "its state in return": EpidemicMessage::Everything { wants_reply: false, .. },
    RECENT = "its recent updates": EpidemicMessage::Recent { wants_reply: false, .. },
});

/// Without loss, one exchange makes two hosts equal. Hosts with equal checksums send no state.
pub(super) fn differences_resolved() -> NamedMonitor<impl HostMonitor<Epidemic>> {
    let about = "an exchange transfers all missing updates, and ends when the checksums are equal";
    NamedMonitor { name: "differences-resolved", about, initial: ExchangeMonitor::default() }
}

#[derive(Clone, Default)]
struct ExchangeMonitor {
    /// The updates of the current message that the host lacked.
    news: Vec<Update>,
    comparison: Option<Comparison>,
    /// The cycle in which the current handler ran, if the host keeps a list of recent updates.
    cycle: u64,
    verified: VerifiedChecksum,
}

/// A checksum in the current message.
#[derive(Clone, Copy)]
struct Comparison {
    partner: NodeId,
    checksum: u64,
    wants_recent_updates: bool,
}

impl HostMonitor<Epidemic> for ExchangeMonitor {
    #[inline(always)]
    fn on_received(
        &mut self,
        step: &mut EpidemicStep<'_>,
        from: NodeId,
        message: &EpidemicMessage,
    ) {
        let mut known = KeyCursor::new(&step.node.known);
        for &update in accepted_updates(step, message) {
            let has_value = update.withdrawn_ns.is_none() && known.contains(&update.value);
            if !has_value && !step.node.certificates.has(update.value) {
                self.news.push(update);
            }
        }
        let comparison = |checksum, wants_recent_updates| {
            Some(Comparison { partner: from, checksum, wants_recent_updates })
        };
        match *message {
            EpidemicMessage::Checksum(checksum) => self.comparison = comparison(checksum, false),
            EpidemicMessage::Recent { checksum, wants_reply, .. } => {
                self.comparison = comparison(checksum, wants_reply);
            }
            EpidemicMessage::Everything { wants_reply, .. } => {
                step.expect_to(from, LAST_STATE, wants_reply);
            }
            _ => {}
        }
    }

    #[inline(always)]
    fn on_handled(&mut self, step: &mut EpidemicStep<'_>) -> InvariantResult {
        while let Some(update) = self.news.pop() {
            step.ensure(!lacks(step, update), || format!("ignored {update}"))?;
        }
        if let Some(Comparison { partner, checksum, wants_recent_updates }) = self.comparison.take()
        {
            let differs = checksum != step.node.checksum;
            step.expect_to(partner, RECENT, differs && wants_recent_updates);
            step.expect_to(partner, FIRST_STATE, differs && !wants_recent_updates);
        }
        if recent_window_ns(step.node).is_some() {
            self.cycle = cycle_of(step);
        }
        Ok(())
    }

    #[inline(always)]
    fn on_delivered(&mut self, step: &mut EpidemicStep<'_>, _: &u64) -> InvariantResult {
        if step.sender.is_none() && step.node.params.direct_mail {
            for &member in step.world.members() {
                step.expect_to(member, MAIL, member != step.host);
            }
        }
        Ok(())
    }

    #[inline(always)]
    fn on_sent(
        &mut self,
        step: &EpidemicStep<'_>,
        _: NodeId,
        message: &EpidemicMessage,
    ) -> InvariantResult {
        let known = &step.node.known;
        match message {
            EpidemicMessage::Checksum(checksum) => {
                self.verified.verify(step, *checksum, known.keys())
            }
            EpidemicMessage::Recent { updates, checksum, .. } => {
                self.verified.verify(step, *checksum, known.keys())?;
                let Some(window_ns) = recent_window_ns(step.node) else { return Ok(()) };
                let ages = known.values().map(|arrived_in| self.cycle.saturating_sub(*arrived_in));
                let recent = ages.filter(|cycles| cycles * step.node.params.cycle.0 <= window_ns);
                ensure_complete(step, updates, recent.count())
            }
            EpidemicMessage::Everything { updates, wants_reply } => {
                let options = step.node.params.anti_entropy.unwrap_or_default();
                if step.sender.is_none() {
                    step.ensure(*wants_reply == (options.exchange != Exchange::Push), || {
                        "started an exchange in the wrong direction".to_owned()
                    })?;
                    if options.exchange == Exchange::Pull {
                        return Ok(());
                    }
                }
                ensure_complete(step, updates, known.len())
            }
            _ => Ok(()),
        }
    }
}

fn recent_window_ns(node: &Epidemic) -> Option<u64> {
    Some(node.params.anti_entropy?.recent?.0)
}

/// A list of updates has this number of values, and all active death certificates.
fn ensure_complete(step: &EpidemicStep<'_>, updates: &[Update], values: usize) -> InvariantResult {
    let expected = values + step.node.certificates.active().count();
    step.ensure(updates.len() == expected, || {
        format!("sent a list of {} updates instead of {expected}", updates.len())
    })
}
