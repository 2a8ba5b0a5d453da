//! `measure`: what steps cost.

use seedbed_sim::{NodeSet, SimTime};

use super::program::{Done, Program};
use crate::format::{Counted, MeasureSteps, Nanos, Per, Targets};
use crate::run::books::Sent;

/// Of a second.
const NANOS: u128 = 1_000_000_000;

/// Which messages are counted.
struct Chosen {
    kinds: Option<Vec<u16>>,
    from: Option<NodeSet>,
    to: Option<NodeSet>,
}

/// Where the counts stand.
struct Count {
    sent: Sent,
    operations: u64,
    time: SimTime,
}

impl Program<'_, '_, '_> {
    pub(super) async fn measure(&mut self, step: &MeasureSteps, path: &str) -> Done {
        let chosen = self.chosen(step).await;
        let before = self.count(&chosen);
        self.steps(&step.steps, &format!("{path}.steps")).await?;
        let after = self.count(&chosen);
        let (what, cost) = match step.count {
            Counted::Messages => ("messages", after.sent.messages - before.sent.messages),
            Counted::Bytes => ("bytes", after.sent.bytes - before.sent.bytes),
        };
        let operations = after.operations - before.operations;
        let nanos = (after.time - before.time).as_nanos();
        // What a bound is multiplied with, as a fraction: whole numbers only.
        let (of, (many, one)) = match step.per {
            None => (String::new(), (1, 1)),
            Some(Per::Operation) => {
                (format!(" for {operations} operations"), (u128::from(operations), 1))
            }
            Some(Per::Second) => (format!(" in {}", Nanos(nanos as u64)), (nanos, NANOS)),
        };
        let bound = |number: u64| u128::from(number) * many / one;
        if let Some(most) = step.at_most.filter(|most| u128::from(cost) > bound(most.0)) {
            let most = bound(most.0);
            let message = format!("{cost} {what}{of}, and {most} at most were allowed");
            self.fail("measure", path, &message)?;
        }
        if let Some(least) = step.at_least.filter(|least| u128::from(cost) < bound(least.0)) {
            let least = bound(least.0);
            let message = format!("{cost} {what}{of}, and {least} at least were expected");
            self.fail("measure", path, &message)?;
        }
        Ok(())
    }

    /// Which messages are meant; none if everything is counted, client mail as well.
    async fn chosen(&mut self, step: &MeasureSteps) -> Option<Chosen> {
        if !step.is_narrow() {
            return None;
        }
        let from = self.end(step.from.as_ref()).await;
        let to = self.end(step.to.as_ref()).await;
        let desk = self.desk();
        let index = |kind: &String| desk.driver.world.kind_index(kind);
        let kinds = step.kinds.as_ref().map(|kinds| kinds.iter().filter_map(index).collect());
        Some(Chosen { kinds, from, to })
    }

    /// The hosts at one end of the links that are meant; nobody, if there is nobody for a while.
    async fn end(&mut self, targets: Option<&Targets>) -> Option<NodeSet> {
        match targets {
            Some(targets) => {
                Some(NodeSet::new(&self.resolve_patiently(targets).await.unwrap_or_default()))
            }
            None => None,
        }
    }

    fn count(&self, chosen: &Option<Chosen>) -> Count {
        let desk = self.desk();
        let sent = match chosen {
            None => {
                let counts = desk.driver.world.counts();
                let (messages, bytes) = (counts.sent, counts.bytes);
                Sent { messages, bytes }
            }
            Some(chosen) => desk.books.borrow().sent(|from, to, kind| {
                let is_in = |hosts: &Option<NodeSet>, host| {
                    hosts.as_ref().is_none_or(|hosts| hosts.contains(&host))
                };
                let is_kind = chosen.kinds.as_ref().is_none_or(|kinds| kinds.contains(&kind));
                is_kind && is_in(&chosen.from, from) && is_in(&chosen.to, to)
            }),
        };
        let operations = desk.books.borrow().operations();
        Count { sent, operations, time: desk.driver.world.now() }
    }
}
