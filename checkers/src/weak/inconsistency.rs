//! Violations of the weak levels, and their descriptions.

use crate::history::{AnyHistory, OperationId, Outcome};
use crate::verdict::Explanation;

use super::accesses::{AccessId, Accesses};
use super::graph::{Link, LinkReason};

/// A violation. Links and reasons are filled in only if the caller requests them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Inconsistency {
    /// A read of a value that was never written.
    ThinAirRead(AccessId),
    /// A write precedes a read of the initial value. `reasons` is the path between them.
    InitialRead { write: AccessId, read: AccessId, reasons: Vec<Link> },
    /// A cycle. Each derived link comes with the path that justifies it.
    Cycle(Vec<(Link, Vec<Link>)>),
    /// A read returned an old write (`source`), although another write lies between the two.
    Overwritten { source: AccessId, write: AccessId, read: AccessId, reasons: Vec<Link> },
    /// A session read the initial value after its own write.
    OwnWriteMissed { write: AccessId, read: AccessId },
    /// A session wrote two values, and afterwards read both. Only one can be the latest.
    OwnWritesSwapped { writes: [AccessId; 2], reads: [AccessId; 2] },
}

pub(super) struct Describer<'a> {
    pub accesses: &'a Accesses,
    pub history: &'a dyn AnyHistory,
}

impl Describer<'_> {
    pub fn explain(&self, clause: &str, inconsistency: &Inconsistency) -> Explanation {
        let mut numbers = Vec::new();
        let mut extra = Vec::new();
        let summary = match inconsistency {
            Inconsistency::ThinAirRead(read) => {
                numbers.push(*read);
                self.unfounded(*read, &mut extra)
            }
            Inconsistency::InitialRead { write, read, reasons } => {
                numbers.extend([*write, *read]);
                collect(&mut numbers, reasons);
                format!(
                    "{} returned the initial value, but {} comes before it: {}",
                    self.name(*read),
                    self.name(*write),
                    self.chain(reasons)
                )
            }
            Inconsistency::Cycle(links) => {
                let links = joined_cycle(links);
                for (link, reasons) in &links {
                    collect(&mut numbers, std::slice::from_ref(link));
                    collect(&mut numbers, reasons);
                }
                let said: Vec<String> =
                    links.iter().map(|(link, reasons)| self.say(link, reasons)).collect();
                format!("the required order has a cycle: {}", said.join("; "))
            }
            Inconsistency::Overwritten { source, write, read, reasons } => {
                numbers.extend([*source, *write, *read]);
                collect(&mut numbers, reasons);
                format!(
                    "{} returned the value of {}, which {} had already overwritten: {}",
                    self.name(*read),
                    self.name(*source),
                    self.name(*write),
                    self.chain(reasons)
                )
            }
            Inconsistency::OwnWriteMissed { write, read } => {
                numbers.extend([*write, *read]);
                let (write, read) = (self.name(*write), self.name(*read));
                format!("{read} returned the initial value, after {write} of the same process")
            }
            Inconsistency::OwnWritesSwapped { writes, reads } => {
                numbers.extend(writes.iter().chain(reads).copied());
                let [first, second] = writes.map(|write| self.name(write));
                let [one, other] = reads.map(|read| self.name(read));
                format!(
                    "{one} read from {first} and {other} read from {second}, but both reads \
                     follow both writes"
                )
            }
        };
        numbers.sort_unstable();
        let named = numbers.iter().map(|&number| self.accesses.item(number).id);
        let culprit = match inconsistency {
            Inconsistency::ThinAirRead(read)
            | Inconsistency::InitialRead { read, .. }
            | Inconsistency::Overwritten { read, .. }
            | Inconsistency::OwnWriteMissed { read, .. } => Some(self.accesses.item(*read).id),
            Inconsistency::Cycle(_) | Inconsistency::OwnWritesSwapped { .. } => None,
        };
        Explanation::of(clause, summary, self.history, &mut named.chain(extra)).blaming(culprit)
    }

    fn unfounded(&self, read: AccessId, extra: &mut Vec<OperationId>) -> String {
        let (name, value) = (self.name(read), self.accesses.item(read).value);
        match self.accesses.failed[value as usize] {
            Some(failed) => {
                extra.push(failed);
                format!("{name} returned a value whose only write failed")
            }
            None => format!("{name} returned a value that no operation wrote"),
        }
    }

    /// Formats an access as its process, its request and, for a read, its result.
    fn name(&self, number: AccessId) -> String {
        let operation = self.history.any(self.accesses.item(number).id);
        let (process, op) = (operation.process, operation.op);
        match &operation.outcome {
            Outcome::Ok(ret) if !self.accesses.item(number).is_write => {
                format!("`{process} {op}: {ret}`")
            }
            Outcome::Ok(_) | Outcome::Fail | Outcome::Info => format!("`{process} {op}`"),
        }
    }

    fn chain(&self, links: &[Link]) -> String {
        let said: Vec<String> = joined(links).iter().map(|link| self.say(link, &[])).collect();
        said.join(", ")
    }

    fn say(&self, link: &Link, reasons: &[Link]) -> String {
        let (from, to) = (self.name(link.from), self.name(link.to));
        match link.why {
            LinkReason::Session => format!("{from} comes before {to} in its process"),
            LinkReason::Read => format!("{to} read from {from}"),
            LinkReason::ReadBeforeWrite => format!("{from} read a value that {to} overwrites"),
            LinkReason::Overwritten(read) => {
                let read = self.name(read);
                let because = match reasons {
                    [] => String::new(),
                    _ => format!(" (since {})", self.chain(reasons)),
                };
                format!(
                    "{from} comes before {to}, because {read} follows the first{because} and \
                     returned the second"
                )
            }
        }
    }
}

fn are_in_session_order(first: &Link, second: &Link) -> bool {
    first.why == LinkReason::Session && second.why == LinkReason::Session && first.to == second.from
}

/// Replaces each chain of session links by one link, which leaves out the accesses in between.
fn joined(path: &[Link]) -> Vec<Link> {
    let chains = path.chunk_by(are_in_session_order);
    chains.map(|chain| Link { to: chain[chain.len() - 1].to, ..chain[0] }).collect()
}

/// Like [`joined`], for the links of a cycle with their reasons.
fn joined_cycle(cycle: &[(Link, Vec<Link>)]) -> Vec<(Link, Vec<Link>)> {
    let mut links: Vec<(Link, Vec<Link>)> = Vec::new();
    for (link, reasons) in cycle {
        match links.last_mut() {
            Some((last, _)) if are_in_session_order(last, link) => last.to = link.to,
            _ => links.push((*link, reasons.clone())),
        }
    }
    // A chain may continue from the end of the list to its start.
    if let [(first, _), .., (last, _)] = &mut links[..]
        && are_in_session_order(last, first)
    {
        first.from = last.from;
        links.pop();
    }
    links
}

fn collect(numbers: &mut Vec<AccessId>, links: &[Link]) {
    for link in joined(links) {
        numbers.extend([link.from, link.to]);
        match link.why {
            LinkReason::Overwritten(read) => numbers.push(read),
            LinkReason::Session | LinkReason::Read | LinkReason::ReadBeforeWrite => {}
        }
    }
}
