//! Reservations with an outbox (Helland, "Life beyond Distributed Transactions", CIDR 2007).
//!
//! Each [group](crate::multi_raft) is an *entity*: a log entry changes only that entity. Entities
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
//! The rules are in `entity.rs`. `node.rs` delivers and repeats the messages, and `session.rs` is
//! the client's side.
//!
//! # Differences from the paper
//!
//! The paper reserves quantities, such as seats, so that reservations of one entity can coexist.
//! The service `transactions` has only registers, so a reservation covers a whole key.
//!
//! # Left out
//!
//! Entities that move between hosts, and garbage collection of activities.

mod bugs;
mod entity;
mod invariants;
mod measures;
mod message;
mod node;
mod session;

pub use bugs::{BUGS, Bug};
pub use message::OutboxMessage;
pub use node::Outbox;
use seedbed_common::generate::{Declaration, between, json, one_of};
use seedbed_common::units::Nanos;
use seedbed_common::{
    Backlog, ClockTolerance, Contract, Exemption, Guarantee, OPERATIONS_RESUME, OptionsError,
    Properties, Protocol, ProtocolInfo, Status, Tolerance, default_contract, options,
};
use seedbed_raft::{Raft, reported_milestones};
use seedbed_sim::{Context, Milestone, View};

use crate::multi_raft::{self as multi_raft, GroupParams, raft_safety};
use crate::sharding::generated::{PROMPT, calm, prompt_checks};

type OutboxCtx<'a> = Context<'a, Outbox>;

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
    const INFO: ProtocolInfo = ProtocolInfo {
        options: OutboxParams::schema,
        bugs: BUGS,
        ..ProtocolInfo::new(
            "outbox",
            "reservations and messages instead of two-phase commit (Helland)",
        )
    };

    fn properties(_: &OutboxParams) -> Properties<Self> {
        Properties {
            invariants: vec![
                raft_safety(),
                invariants::activities_advance(),
                invariants::no_write_skew(),
            ],
            milestones: milestones(),
            selectors: multi_raft::selectors(),
            measures: measures::all(),
            ..Properties::default()
        }
    }

    fn contract(params: &OutboxParams, hosts: usize) -> Contract {
        let raft = Raft::contract(&params.groups.raft, hosts);
        Contract {
            tolerance: Tolerance {
                crashes: params.groups.minority(hosts),
                clocks: ClockTolerance::ANY,
                ..Tolerance::default()
            },
            guarantees: Guarantee::all(["cursor-stability"]),
            suitable_options: raft.suitable_options.map_err(|error| error.inside("groups.raft")),
            convergence_time: raft.completion_time + params.timeout.duration(),
            ..default_contract::<Self>(hosts)
        }
    }

    fn check_params(params: &OutboxParams) -> Result<(), OptionsError> {
        Raft::check_params(&params.groups.raft).map_err(|error| error.inside("groups.raft"))
    }

    fn status(&self) -> Status {
        multi_raft::status(self)
    }

    fn exemptions() -> Vec<Exemption> {
        crate::sharding::raft_exemptions()
    }

    fn backlogs(world: &View<'_, Self>) -> Vec<Backlog> {
        multi_raft::backlogs(world)
    }

    fn generated_fields(params: &OutboxParams) -> Declaration {
        let fields = params.groups.generated_fields().checks(["promised", "all-settled"]);
        // Short transactions can starve long ones, so only equal ones are certain to resume.
        let transfers = json!({ "shape": "bank", "keys": between(2, 10) });
        let writes = json!({ "shape": "spread", "interactive": false, "length": between(1, 5) });
        let resuming = fields
            .clone()
            .workloads(json!([{ "transactions": one_of([transfers, writes]) }]))
            .checks(["promised", "all-settled", OPERATIONS_RESUME]);
        let mut alternatives = vec![fields.clone(); 4];
        alternatives.push(resuming);

        // No operation waits for another one, so even conflicts need no retry and no timeout.
        if params.retry > PROMPT && params.timeout > params.retry {
            let mut checks = prompt_checks(PROMPT);
            checks.push(json!({ "timed_out_transactions": { "at_most": 0 } }));
            let load = json!({ "keys": between(2, 20), "sticky": false, "timeout": "1s" });
            let fields = fields.workloads([json!({ "transactions": load })]).checks(checks);
            alternatives.push(calm(fields, &params.groups, params.retry));
        }
        Declaration::one_of(alternatives)
    }
}

fn milestones() -> Vec<Milestone<Outbox>> {
    let own = [
        Milestone::reported("duplicate-reserve", "an entity has received a duplicate `reserve`"),
        Milestone::reported("cancel-first", "a `cancel` has overtaken its `reserve`"),
        Milestone::reported("timed-out", "an origin has cancelled after its timeout"),
        Milestone::everywhere(
            "all-settled",
            "every reservation is confirmed or cancelled, and all outboxes are empty",
            |_, _, node: &Outbox| {
                node.groups.replicas().values().all(|replica| replica.machine.is_settled())
            },
        ),
    ];
    own.into_iter().chain(reported_milestones()).collect()
}
