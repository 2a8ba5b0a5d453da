//! Reservations with an outbox (Helland, "Life beyond Distributed Transactions", CIDR 2007).
//!
//! Each [group](seedbed_raft::multi) is an *entity*: a log entry changes only that entity. Entities
//! exchange messages, which arrive at least once and in any order. An entry that causes a message
//! also puts it into the entity's *outbox*. The leader repeats it until the answer is in the log.
//! Each entity remembers which transactions it has processed: the *activities* of section 5.
//!
//! The first group of a transaction is its *origin*.
//!
//! 1. The origin reserves its keys, and writes `reserve` to the others: a *tentative operation*.
//! 2. An entity refuses if a key is reserved, or has changed since the client read it.
//! 3. With all reservations, the origin applies its writes, answers the client, and writes
//!    `confirm`. After a refusal or a timeout, it writes `cancel`.
//!
//! A duplicate `reserve` gets the recorded answer. A `cancel` that overtakes its `reserve` leaves
//! a record, so the `reserve` has no effect.
//!
//! No operation ever waits for another one, and reads ignore reservations. The price is isolation:
//! until the last `confirm` arrives, a reader sees only a part of the transaction.
//! Transactions that write are serializable, but read-only ones are never validated.
//!
//! # Differences from the paper
//!
//! The paper reserves quantities, such as seats, so that reservations of one entity can coexist.
//! The service `transactions` has only registers, so a reservation covers a whole key.
//!
//! # Left out
//!
//! Entities that move between hosts, and garbage collection of activities.

mod entity;
mod node;

use std::time::Duration;

use seedbed_common::parts::tally::{Formula, tallied};
use seedbed_common::units::Nanos;
use seedbed_common::{Measure, Protocol, Schema, Selector, Status, Tolerance, options};
use seedbed_raft::multi::{self, GroupId, GroupParams, raft_safety};
use seedbed_raft::{Raft, reported_milestones};
use seedbed_sim::{
    Invariant, InvariantError, Milestone, Observation, SimTime, VecMap, View, Watch, ensure,
    state_invariant, violation,
};

use crate::transaction::TxId;
use entity::Activity;
pub use node::{Outbox, OutboxMessage};

seedbed_common::bugs! {
    ReserveNotDeduplicated = "reserve-not-deduplicated" breaks "activities-advance" {
        about: "An entity forgets a transaction when it ends, so a late `reserve` reserves again.",
        source: "Helland 2007, omitting the activities",
    }
    EarlyCancelIgnored = "early-cancel-ignored" breaks "activities-advance" {
        about: "An entity ignores a `cancel` that arrives before its `reserve`.",
        source: "Helland 2007, assuming ordered messages",
    }
    ReadsNotReserved = "reads-not-reserved" breaks "no-write-skew" {
        about: "A reservation covers only the written keys.",
        source: "Berenson et al., SIGMOD 1995, anomaly A5B",
    }
    MessagesNotStored = "messages-not-stored" breaks "all-settled" {
        about: "The origin sends `confirm` and `cancel` once, without putting them into its \
                outbox.",
        source: "Helland 2007, omitting the transactional queue",
    }
}

options! {
    /// The options of reservations with an outbox.
    pub struct OutboxParams {
        /// The Raft groups. Each is one entity.
        #[nested(GroupParams::schema)]
        pub groups: GroupParams = GroupParams::default(),
        /// How long an origin waits for reservations before it cancels.
        #[range("1ms..1000h", usual = "100ms..1min")]
        pub timeout: Nanos = Nanos::from_secs(1),
        /// How often a host repeats its unanswered messages.
        #[range("1ms..1000h", usual = "10ms..1s")]
        pub retry: Nanos = Nanos::from_millis(50),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

impl Protocol for Outbox {
    const NAME: &'static str = "outbox";
    const ABOUT: &'static str = "reservations and messages instead of two-phase commit (Helland)";
    const OPTIONS: fn() -> Schema = OutboxParams::schema;

    fn invariants(_: &OutboxParams) -> Vec<Box<dyn Invariant<Self>>> {
        vec![raft_safety(), activities_advance(), no_write_skew()]
    }

    fn milestones() -> Vec<Milestone<Self>> {
        let own = [
            Milestone::reported(
                "duplicate-reserve",
                "an entity has received a duplicate `reserve`",
            ),
            Milestone::reported("cancel-first", "a `cancel` has overtaken its `reserve`"),
            Milestone::reported("timed-out", "an origin has cancelled after its timeout"),
            Milestone::everywhere(
                "all-settled",
                "every reservation is confirmed or cancelled, and all outboxes are empty",
                |_, _, node: &Outbox| {
                    node.groups.replicas().values().all(|it| it.machine.is_settled())
                },
            ),
        ];
        own.into_iter().chain(reported_milestones()).collect()
    }

    fn measures() -> Vec<Box<dyn Measure<Self>>> {
        half_visible()
    }

    fn selectors() -> Vec<Selector<Self>> {
        multi::selectors()
    }

    fn status(&self) -> Status {
        multi::status(self)
    }

    fn bugs() -> &'static [seedbed_common::BugInfo] {
        BUGS
    }

    fn guarantees(_: &OutboxParams) -> Vec<&'static str> {
        vec!["cursor-stability"]
    }

    fn tolerance(params: &OutboxParams, hosts: usize) -> Tolerance {
        Tolerance { crashes: params.groups.minority(hosts), clocks: true, ..Tolerance::default() }
    }

    fn convergence_bound(params: &OutboxParams, hosts: usize) -> Duration {
        Raft::liveness_bound(&params.groups.raft, hosts) + params.timeout.duration()
    }
}

/// Replicas apply an entry at different times, so this compares positions in the log.
fn activities_advance() -> Box<dyn Invariant<Outbox>> {
    let mut ends = VecMap::<TxId, Activity>::new();
    let mut ended_at = VecMap::<(TxId, GroupId), u64>::new();
    let about = "all entities agree on an outcome, and never reserve after it";
    state_invariant("activities-advance", about, move |host, node: &Outbox, _| {
        for (group, effect) in node.groups.effects() {
            let (tx, Some(activity)) = (effect.tx, effect.activity) else { continue };
            let violation = |text: String| InvariantError::new(text).hosts(&[host]).item(tx.op);
            if activity == Activity::Reserved {
                let is_open = ended_at.get(&(tx, *group)).is_none_or(|at| effect.step < *at);
                ensure(is_open, || {
                    violation(format!("group {group} reserves for {tx:?} after its end"))
                })?;
                continue;
            }
            ended_at.entry((tx, *group)).or_insert(effect.step);
            let first = *ends.entry(tx).or_insert(activity);
            ensure(first == activity, || {
                violation(format!("{tx:?} is {first:?} and {activity:?}"))
            })?;
        }
        Ok(())
    })
}

fn no_write_skew() -> Box<dyn Invariant<Outbox>> {
    let about = "the keys that a transaction has read are unchanged when it is confirmed";
    state_invariant("no-write-skew", about, |host, node: &Outbox, _| {
        node.groups.effects().iter().try_for_each(|(_, effect)| {
            let Some(key) = &effect.stale_read else { return Ok(()) };
            let text =
                format!("{:?} is confirmed, but `{key}` has changed since its read", effect.tx);
            violation(InvariantError::new(text).hosts(&[host]).item(effect.tx.op))
        })
    })
}

/// When each entity has confirmed each transaction.
type Confirmations = VecMap<TxId, VecMap<GroupId, SimTime>>;

/// The time in which readers can see only a part of a transaction.
fn half_visible() -> Vec<Box<dyn Measure<Outbox>>> {
    let observe = |all: &mut Confirmations, seen: &Observation<'_, Outbox>, world: &View<'_, _>| {
        let Observation::Handled { node, .. } = seen else { return };
        for (group, effect) in node.groups.effects() {
            if effect.activity == Some(Activity::Confirmed) {
                all.entry(effect.tx).or_default().entry(*group).or_insert(world.now());
            }
        }
    };
    let longest = |all: &Confirmations| {
        let span =
            |times: &VecMap<_, SimTime>| Some(*times.values().max()? - *times.values().min()?);
        all.values().filter_map(span).max().map(|time| time.as_nanos() as f64)
    };
    let about = "the longest time from the first to the last confirmation of a transaction";
    tallied(Watch::HANDLED, observe, vec![Formula::new("half_visible_ns", about, longest)])
}
