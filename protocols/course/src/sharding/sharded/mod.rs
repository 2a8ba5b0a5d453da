//! A sharded key/value store (MIT 6.5840, lab 5).
//!
//! Each key belongs to one *shard*, and each shard to one [group](crate::multi_raft). Group 0 is
//! the *configuration service*. It keeps a numbered list of assignments, and rebalances the shards
//! with the fewest moves when groups join or leave. The host that a client contacts routes its
//! request.
//!
//! # Moving a shard
//!
//! Every group polls for the next configuration, and puts it into its log. It takes one
//! configuration at a time, and only after all its moves of the previous one are complete.
//!
//! 1. The old owner applies the configuration, and stops serving the shard.
//! 2. It sends `install-shard` with the keys and the client sessions.
//! 3. The new owner logs the shard, and serves it at once, even if other shards are still missing.
//! 4. It answers `delete-shard`. Only then does the old owner delete its copy.
//!
//! A group checks that it owns a key when it *applies* the operation. A check on arrival would be
//! too early, because a configuration may be ahead of the operation in the log. A request keeps
//! its id at the new owner, whose copy of the sessions detects a duplicate.
//!
//! # Where to read
//!
//! | file | content |
//! |---|---|
//! | `message.rs` | the messages |
//! | `router.rs` | the client's side: it finds the owner of a key |
//! | `leader.rs` | a group's leader: it logs requests, polls for configurations, and sends shards |
//! | `backoff.rs` | the schedule of retries for both |
//! | `machine.rs` | the state that Raft replicates, and the rules of ownership |
//! | `config.rs` | the configuration service, and the rebalancing |
//!
//! # Differences from the lab
//!
//! - The old owner pushes a shard.
//! - The configuration service is a Raft group, as in the labs until 2024. Raft's terms fence off
//!   an old controller.
//! - A group is a number with fixed hosts, so `join` takes no list of servers.
//! - All reads go through the log. `read-all` reads shard by shard, and is not atomic.
//!
//! # Left out
//!
//! Operations on the keys of several shards, which are rejected, and the expiry of sessions.

mod backoff;
mod bugs;
mod config;
mod invariants;
mod leader;
mod machine;
mod message;
mod node;
mod router;

pub use bugs::{BUGS, Bug};
use message::ShardRequest;
pub use message::ShardedMessage;
pub use node::ShardedKv;
use seedbed_common::generate::{Declaration, Json, between, json, one_of};
use seedbed_common::parts::repeats::repeated_requests;
use seedbed_common::units::Nanos;
use seedbed_common::{
    Backlog, ClockTolerance, Contract, Exemption, Guarantee, OPERATIONS_RESUME, OptionsError,
    Properties, Protocol, ProtocolInfo, Status, Tolerance, default_contract, options,
};
use seedbed_raft::{Raft, reported_milestones};
use seedbed_services::kv::{generated_crowd, generated_load};
use seedbed_sim::{Context, Invariant, Milestone, NodeId, Rng, View};

use crate::multi_raft::{self as multi_raft, GroupParams, raft_safety};
use crate::sharding::generated::{PROMPT, all_succeed, calm, prompt_checks};

type ShardedCtx<'a> = Context<'a, ShardedKv>;

options! {
    /// The options of the sharded store.
    pub struct ShardedParams {
        /// The Raft groups. Group 0 is the configuration service, and the others store shards.
        #[nested(GroupParams::schema)]
        pub groups: GroupParams = GroupParams::default(),
        /// The number of shards.
        #[range("1..1000", usual = "1..100")]
        pub shards: u32 = 10,
        /// The number of groups that join at the start, from group 1 on. With 0, clients wait
        /// until an operator sends `join`.
        #[range("0..10000", usual = "0..10")]
        pub joined: u32 = 1,
        /// How often a host polls for a configuration, and its first wait before a retry. Later
        /// retries back off.
        #[range("1ms..1000h", usual = "10ms..1s")]
        pub retry: Nanos = Nanos::from_millis(50),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

impl Protocol for ShardedKv {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: ShardedParams::schema,
        bugs: BUGS,
        ..ProtocolInfo::new("sharded-kv", "a key/value store whose shards move between Raft groups")
    };

    fn properties(_: &ShardedParams) -> Properties<Self> {
        Properties {
            invariants: invariants(),
            milestones: milestones(),
            selectors: multi_raft::selectors(),
            measures: vec![repeated_requests(|message| {
                let ShardedMessage::ToGroup(envelope) = message else { return false };
                matches!(envelope.request, ShardRequest::Call(_))
            })],
            ..Properties::default()
        }
    }

    fn contract(params: &ShardedParams, hosts: usize) -> Contract {
        let raft = Raft::contract(&params.groups.raft, hosts);
        Contract {
            tolerance: Tolerance {
                crashes: params.groups.minority(hosts),
                clocks: ClockTolerance::ANY,
                ..Tolerance::default()
            },
            guarantees: Guarantee::all(["linearizable", OPERATIONS_RESUME]),
            waivers: multi_raft::core_waivers(&raft),
            suitable_options: raft.suitable_options.map_err(|error| error.inside("groups.raft")),
            // The time for elections. It does not cover a backlog of many configurations, or
            // shards that take seconds to transfer.
            convergence_time: raft.completion_time,
            ..default_contract::<Self>(hosts)
        }
    }

    fn status(&self) -> Status {
        multi_raft::status(self)
    }

    fn check_params(params: &ShardedParams) -> Result<(), OptionsError> {
        let count = params.groups.count;
        let least = params.joined.max(1) + 1;
        if count < least {
            let why = "group 0 stores no shards, and `joined` groups follow it";
            let message = format!("`groups.count` is {count}, but must be at least {least}: {why}");
            return Err(OptionsError::new(if count > 1 { "joined" } else { "groups" }, message));
        }
        Raft::check_params(&params.groups.raft).map_err(|error| error.inside("groups.raft"))
    }

    fn exemptions() -> Vec<Exemption> {
        let mut all = crate::sharding::raft_exemptions();
        all.push(Exemption::not_offered(&["scan"], "a range of keys spans several shards"));
        all
    }

    fn liveness_core(
        params: &ShardedParams,
        hosts: &[(NodeId, &str)],
        rng: &mut Rng,
    ) -> Option<Vec<NodeId>> {
        Some(params.groups.liveness_core(hosts, rng))
    }

    fn backlogs(world: &View<'_, Self>) -> Vec<Backlog> {
        multi_raft::backlogs(world)
    }

    fn generated_fields(params: &ShardedParams) -> Declaration {
        let reshard = json!({ "reshard": {
            "clients": between(1, 2),
            "groups": params.groups.count - 1,
            "shards": params.shards,
            "pause": between("50ms", "1s"),
            "rare_requests": one_of([false, true]),
        }});
        let options = json!({
            // Without a group, clients wait until the operator succeeds, which may be never.
            "joined": 1,
            // Each moving shard repeats its requests, so more of them can swamp the logs.
            "shards": between(2, 12),
            "retry": between("50ms", "500ms"),
        });
        let fields = params.groups.generated_fields().params(options);
        let with = |load: Json, check: &str| {
            fields.clone().workloads([load, reshard.clone()]).checks([check, "shards-settled"])
        };
        let mut alternatives = vec![with(generated_load(&SINGLE_KEY_OPERATIONS), "promised"); 4];
        // `shards-settled` needs all hosts, so faults outlast the heal only without it.
        alternatives.extend(vec![alternatives[0].clone().checks(["promised"]); 3]);

        // The store rejects an operation on several shards. These workloads often stay within one.
        let mut load = generated_load(&[&SINGLE_KEY_OPERATIONS[..], &["put_many"]].concat());
        load["kv"]["popular"] = json!("hot");
        for level in ["read_level", "write_level"] {
            load["kv"][level] = one_of([None, None, Some("quorum")]);
        }
        alternatives.push(with(load, "promised"));
        if params.shards <= 3 {
            alternatives.push(with(json!({ "bank": { "accounts": between(6, 10) } }), "bank"));
        }
        if params.joined > 0 && params.retry > PROMPT {
            alternatives.push(calm_scenarios(params, fields));
        }
        Declaration::one_of(alternatives).crowds([generated_crowd()])
    }
}

fn invariants() -> Vec<Box<dyn Invariant<ShardedKv>>> {
    use invariants::{fewest_moves, one_owner, shards_kept};
    vec![raft_safety(), fewest_moves(), shards_kept(), one_owner()]
}

fn milestones() -> Vec<Milestone<ShardedKv>> {
    let own = [
        Milestone::reported("shard-moved", "an old owner has deleted a shard"),
        Milestone::reported("wrong-group", "a group has refused a key that it does not serve"),
        Milestone::everywhere(
            "shards-settled",
            "every group has completed the latest configuration",
            |world, _, node: &ShardedKv| invariants::is_settled(node, world),
        ),
    ];
    own.into_iter().chain(reported_milestones()).collect()
}

/// With a longer `retry`, the moves of a few configurations can outlast an operator's timeout.
const CALM_RESHARD_RETRY_MAX: Nanos = Nanos::from_millis(150);

/// Without faults, every operation succeeds. Without moves, it also needs no retry.
fn calm_scenarios(params: &ShardedParams, fields: Declaration) -> Declaration {
    let fields = calm(fields, &params.groups, params.retry);
    let load = json!({ "kv": { "keys": 10, "timeout": "5s" } });
    let mut checks = prompt_checks(PROMPT);
    checks.push(all_succeed());
    let without_moves = fields.clone().workloads([load.clone()]).checks(checks);
    if params.retry > CALM_RESHARD_RETRY_MAX {
        return without_moves;
    }
    let reshard = json!({ "reshard": {
        "clients": 1, "groups": params.groups.count - 1, "shards": params.shards, "pause": "300ms",
    }});
    let with_moves = fields.workloads([load, reshard]).checks([json!("promised"), all_succeed()]);
    Declaration::one_of([without_moves, with_moves])
}

const SINGLE_KEY_OPERATIONS: [&str; 7] =
    ["get", "append", "delete", "compare_and_set", "versioned", "put_empty", "siblings"];
