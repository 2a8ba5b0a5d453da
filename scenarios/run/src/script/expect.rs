//! The steps `expect_leader`, `expect_no_leader`, `expect_one_term`, `expect_disk` and
//! `expect_memory`.

use std::cmp::Reverse;
use std::time::Duration;

use seedbed_format::{
    ExpectDisk, ExpectLeader, ExpectMemory, ExpectNoLeader, ExpectOneTerm, Nanos, Size, Targets,
};
use seedbed_sim::NodeId;

use super::agree::POLL_INTERVAL;
use super::program::{Program, StepResult};
use crate::faults::list;
use crate::setup::build::duration;

/// The name of the protocol's selector for leaders.
pub(super) const LEADER: &str = "leader";
/// The polling interval of `expect_leader`. It is random, to avoid lockstep with protocol timers.
const ROUND: (Duration, Duration) = (Duration::from_millis(450), Duration::from_millis(549));

/// Why there is not exactly one leader.
struct LeaderError {
    message: String,
    /// Whether waiting may help. Two leaders in the same term are always a violation.
    may_change: bool,
}

impl Program<'_, '_, '_> {
    pub(super) async fn expect_leader(&mut self, step: &ExpectLeader, path: &str) -> StepResult {
        let deadline = self.now() + duration(step.within);
        loop {
            let left = deadline.saturating_since(self.now());
            let round = self.rng.duration(ROUND.0, ROUND.1).min(left);
            self.sleep(round).await;
            let among = self.among(step.among.as_ref());
            match self.leader(&among, step.within) {
                Ok(leader) => {
                    if let Some(name) = &step.bind {
                        self.shared()
                            .run
                            .world
                            .operator
                            .variables
                            .insert(name.clone(), vec![leader]);
                    }
                    return Ok(());
                }
                Err(error) if !error.may_change || self.now() >= deadline => {
                    return self.fail("expect-leader", path, &error.message);
                }
                Err(_) => {}
            }
        }
    }

    pub(super) async fn expect_no_leader(
        &mut self,
        step: &ExpectNoLeader,
        path: &str,
    ) -> StepResult {
        let found = self.poll(self.now() + duration(step.duration), POLL_INTERVAL, |script| {
            let among = script.among(step.among.as_ref());
            let leader = script.claimants(&among).first().copied()?;
            Some(format!("{leader} is leader at {}", script.now()))
        });
        match found.await {
            Some(message) => self.fail("expect-no-leader", path, &message),
            None => Ok(()),
        }
    }

    /// The hosts that a step applies to. The default is all connected hosts.
    pub(super) fn among(&mut self, targets: Option<&Targets>) -> Vec<NodeId> {
        let Some(targets) = targets else { return self.connected() };
        let mut shared = self.shared.borrow_mut();
        let run = &mut *shared.run;
        run.injector.resolver(&run.world, &mut self.rng).pool(targets)
    }

    /// The hosts in `among` that consider themselves leader, the preferred one first.
    fn claimants(&self, among: &[NodeId]) -> Vec<NodeId> {
        let shared = self.shared();
        let mut leaders = shared.run.world.select(LEADER);
        leaders.retain(|host| among.contains(host) && shared.run.world.is_up(*host));
        leaders
    }

    /// The leader with the highest term. A deposed leader may not have learned of that term yet.
    fn leader(&self, among: &[NodeId], within: Nanos) -> Result<NodeId, LeaderError> {
        let mut terms = self.terms(&self.claimants(among));
        terms.sort_by_key(|(term, _)| Reverse(*term));
        for pair in terms.windows(2) {
            let ((term, one), (other_term, other)) = (pair[0], pair[1]);
            if term == other_term {
                let of = term.map(|term| format!(" in term {term}")).unwrap_or_default();
                let message = format!("{one} and {other} are both leader{of}");
                return Err(LeaderError { message, may_change: term.is_none() });
            }
        }
        let message = || format!("no leader within {within} among [{}]", list(among));
        let leader = terms.first().map(|(_, leader)| *leader);
        leader.ok_or_else(|| LeaderError { message: message(), may_change: true })
    }

    /// The term of each host, if it has one.
    pub(super) fn terms(&self, hosts: &[NodeId]) -> Vec<(Option<u64>, NodeId)> {
        let shared = self.shared();
        hosts.iter().map(|host| (shared.run.world.term(*host), *host)).collect()
    }

    /// Terms never decrease, so it is enough to compare the start and the end of the interval.
    pub(super) async fn expect_one_term(&mut self, step: &ExpectOneTerm, path: &str) -> StepResult {
        let first = self.common_term(step);
        self.sleep(duration(step.duration)).await;
        let message = match (first, self.common_term(step)) {
            (Err(message), _) | (_, Err(message)) => message,
            (Ok(first), Ok(last)) if first != last => {
                format!("term {first} became term {last} within {}", step.duration)
            }
            (Ok(term), Ok(_)) => match step.at_least.filter(|least| term < *least) {
                Some(least) => format!("the term is {term}, expected at least {least}"),
                None => return Ok(()),
            },
        };
        self.fail("expect-one-term", path, &message)
    }

    /// The term that all hosts share. The error lists the term of each host.
    fn common_term(&mut self, step: &ExpectOneTerm) -> Result<u64, String> {
        let among = self.among(step.among.as_ref());
        let terms = self.terms(&among);
        match terms.first() {
            Some((Some(first), _)) if terms.iter().all(|(term, _)| *term == Some(*first)) => {
                Ok(*first)
            }
            None => Err("there is no host to ask".to_owned()),
            Some(_) => {
                let told = terms.iter().map(|(term, host)| match term {
                    Some(term) => format!("{host} is in term {term}"),
                    None => format!("{host} has no term"),
                });
                Err(told.collect::<Vec<String>>().join(", "))
            }
        }
    }

    pub(super) fn expect_memory(&mut self, step: &ExpectMemory, path: &str) -> StepResult {
        let hosts = self.among(Some(&step.select));
        for host in hosts.into_iter().filter(|host| !host.is_client()) {
            let size = Size(self.shared().run.world.simulation.memory(host));
            if size > step.at_most {
                let message =
                    format!("{host} has {size} in memory, expected at most {}", step.at_most);
                self.fail("expect-memory", path, &message)?;
            }
        }
        Ok(())
    }

    pub(super) fn expect_disk(&mut self, step: &ExpectDisk, path: &str) -> StepResult {
        let hosts = self.among(Some(&step.select));
        for host in hosts.into_iter().filter(|host| !host.is_client()) {
            let mut files = self.shared().run.world.durable_files(host);
            if let Some(names) = &step.files {
                files.retain(|(file, _)| {
                    let short = file.rsplit('/').next().unwrap_or_default();
                    names.iter().any(|name| file.starts_with(name) || short.starts_with(name))
                });
            }
            let size = Size(files.iter().map(|(_, length)| length).sum());
            let message = if files.is_empty() {
                format!("{host} has no such file")
            } else if size > step.at_most {
                let names: Vec<&str> = files.iter().map(|(file, _)| file.as_str()).collect();
                format!(
                    "{host} keeps {size} in {}, expected at most {}",
                    names.join(", "),
                    step.at_most
                )
            } else {
                continue;
            };
            self.fail("expect-disk", path, &message)?;
        }
        Ok(())
    }
}
