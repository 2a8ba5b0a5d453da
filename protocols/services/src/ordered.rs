//! Invariants of services whose hosts deliver operations in one total order. The services `log` and
//! `kv` have them, and a service of your own can add [`applied_in_order`].

use seedbed_common::parts::host_map::HostMap;
use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, Item, Node, NodeId, Observation, VecMap, VecSet,
    Watch, ensure, invariant, violation,
};

/// The place of a delivered item in the order. See [`applied_in_order`] for an example.
#[derive(Clone, Copy, Debug)]
pub enum Position {
    /// A client's operation has this index.
    Operation(u64),
    /// The host has installed all operations up to this index, as from a snapshot.
    Snapshot(u64),
    /// The item is an internal entry. Other hosts need not deliver it.
    Internal,
}

/// The content of the entry at an index.
#[derive(Clone, Copy, Debug)]
pub(super) struct EntryContent {
    pub(super) index: u64,
    /// The digest of the operation.
    pub(super) digest: u64,
    /// The term in which the entry was created, if the host knows it.
    pub(super) term: Option<u64>,
}

/// State Machine Safety (Ongaro and Ousterhout 2014, figure 3). It compares all deliveries of the
/// run, so it also fails if a committed entry is lost and another takes its index.
pub(super) fn state_machine_safety<N: Node>(
    content_of: impl Fn(&Item<N>) -> Option<EntryContent> + 'static,
) -> Box<dyn Invariant<N>> {
    let mut first_deliveries = FirstDeliveries::default();
    let about = "no two hosts apply different entries at one index";
    invariant::<N>("state-machine-safety", about, Watch::DELIVERED, move |seen, _| {
        let Observation::Delivered { host, item } = *seen else { return Ok(()) };
        content_of(item).map_or(Ok(()), |content| first_deliveries.compare(host, content))
    })
}

/// For each index, the first host that delivered an entry, and that entry.
#[derive(Default)]
struct FirstDeliveries(VecMap<u64, (NodeId, EntryContent)>);

impl FirstDeliveries {
    fn compare(&mut self, host: NodeId, content: EntryContent) -> InvariantResult {
        let index = content.index;
        let known = recent(&self.0, index, |(index, _)| *index).map(|(_, first)| *first);
        let (other, first) =
            known.unwrap_or_else(|| *self.0.entry(index).or_insert((host, content)));
        let has_same_term = first.term.zip(content.term).is_none_or(|(one, two)| one == two);
        ensure(first.digest == content.digest && has_same_term, || {
            let message = format!("{other} and {host} applied different entries at index {index}");
            InvariantError::new(message).hosts(&[host, other]).item(format!("index {index}"))
        })
    }
}

/// Finds an index in a sorted list without a search. Returns `None` if a later index is missing.
fn recent<T>(sorted: &[T], index: u64, index_of: impl Fn(&T) -> u64) -> Option<&T> {
    let lag = index_of(sorted.last()?).checked_sub(index)?;
    let found = sorted.iter().nth_back(usize::try_from(lag).ok()?)?;
    (index_of(found) == index).then_some(found)
}

/// Within an incarnation, a host applies operations at rising indices. It skips no index at which
/// any host applies an operation.
///
/// ```
/// # use seedbed_services::ordered::{Position, applied_in_order};
/// # use seedbed_sim::{Invariant, Node, Service};
/// fn in_order<N: Node<Service: Service<Item = u64>>>() -> Box<dyn Invariant<N>> {
///     applied_in_order(|index| Position::Operation(*index))
/// }
/// ```
pub fn applied_in_order<N: Node>(
    position_of: impl Fn(&Item<N>) -> Position + 'static,
) -> Box<dyn Invariant<N>> {
    in_order(position_of, None)
}

/// Like [`applied_in_order`], but a restarted host must begin again with the first operation.
pub(super) fn applied_from_start<N: Node>(
    position_of: impl Fn(&Item<N>) -> Position + 'static,
) -> Box<dyn Invariant<N>> {
    in_order(position_of, Some(0))
}

fn in_order<N: Node>(
    position_of: impl Fn(&Item<N>) -> Position + 'static,
    last_at_boot: Option<u64>,
) -> Box<dyn Invariant<N>> {
    let mut order = DeliveryOrder::default();
    let about = "hosts apply operations in log order, without gaps";
    let watches = Watch::DELIVERED | Watch::BOOTED | Watch::CRASHED;
    invariant::<N>("applied-in-order", about, watches, move |seen, _| match *seen {
        // We see no boot that crashes its host, but we do see what it has applied until then.
        Observation::Booted { host, .. } | Observation::Crashed { host } => {
            order.hosts.get_or_insert_with(host, ApplyProgress::default).last = last_at_boot;
            Ok(())
        }
        Observation::Delivered { host, item } => order.observe(host, position_of(item)),
        _ => Ok(()),
    })
}

#[derive(Default)]
struct DeliveryOrder {
    /// The indices at which a host has applied an operation.
    applied: VecSet<u64>,
    hosts: HostMap<ApplyProgress>,
    /// The gaps that hosts have left: the skipped indices must not have operations.
    gaps: Vec<Gap>,
}

#[derive(Clone, Copy, Debug, Default)]
struct ApplyProgress {
    /// The last index applied since the host booted.
    last: Option<u64>,
    /// The highest index ever applied. After a restart, the host resumes at or before the next.
    highest: u64,
}

/// `host` has applied `next` right after `last`.
struct Gap {
    host: NodeId,
    last: u64,
    next: u64,
}

impl DeliveryOrder {
    fn observe(&mut self, host: NodeId, position: Position) -> InvariantResult {
        let (Position::Operation(index) | Position::Snapshot(index)) = position else {
            return Ok(());
        };
        let progress = self.hosts.get_or_insert_with(host, ApplyProgress::default);
        let last = progress.last.unwrap_or(progress.highest.min(index.saturating_sub(1)));
        progress.last = Some(index);
        progress.highest = progress.highest.max(index);
        if matches!(position, Position::Snapshot(_)) {
            return Ok(());
        }

        let wrong = |host: NodeId, index: u64, rest: String| {
            let error = InvariantError::new(format!("{host} applied index {index}{rest}"));
            violation(error.hosts(&[host]).item(format!("index {index}")))
        };
        if index <= last {
            return wrong(host, index, format!(" after index {last}"));
        }
        if last + 1 < index {
            if let Some(skipped) = self.applied.range(last + 1..index).next() {
                return wrong(host, index, format!(", but not {skipped}"));
            }
            self.gaps.push(Gap { host, last, next: index });
        }
        if recent(&self.applied, index, |index| *index).is_some() {
            return Ok(());
        }
        // Only an index below the highest one can lie in an earlier gap.
        let is_highest = self.applied.last().is_none_or(|highest| *highest < index);
        if self.applied.insert(index)
            && !is_highest
            && let Some(gap) = self.gaps.iter().find(|gap| gap.last < index && index < gap.next)
        {
            return wrong(gap.host, gap.next, format!(", but not {index}"));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first violation, if hosts apply these indices in turn.
    fn first_violation(deliveries: &[(u32, u64)]) -> Option<String> {
        let mut order = DeliveryOrder::default();
        deliveries.iter().find_map(|&(host, index)| {
            let result = order.observe(NodeId::host(host), Position::Operation(index));
            result.err().map(|error| error.message)
        })
    }

    #[test]
    fn a_host_may_skip_only_indices_without_an_operation() {
        assert_eq!(first_violation(&[(0, 2), (1, 2), (1, 4), (0, 4)]), None);
        let skipped = Some("n1 applied index 3, but not 2".to_owned());
        assert_eq!(first_violation(&[(1, 1), (1, 2), (0, 1), (0, 3)]), skipped);
        assert_eq!(first_violation(&[(0, 1), (0, 3), (1, 1), (1, 2)]), skipped);
        let repeated = Some("n1 applied index 1 after index 1".to_owned());
        assert_eq!(first_violation(&[(0, 1), (0, 1)]), repeated);
    }
}
