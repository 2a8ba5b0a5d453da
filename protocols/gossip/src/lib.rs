//! Gossip: hosts spread values by contacting random peers.
//!
//! Demers et al., "Epidemic algorithms for replicated database maintenance", PODC 1987. The three
//! mechanisms can be combined:
//!
//! - *Direct mail* ([`GossipParams::direct_mail`]): a host broadcasts each value that it gets
//!   from a client. This is fast, but lost messages are not retried.
//! - *Rumor mongering* ([`GossipParams::rumors`]): a host sends a new value to one random peer
//!   per cycle, until too many peers already know it. This is cheap, but may miss a few hosts.
//! - *Anti-entropy* ([`GossipParams::anti_entropy`]): each host periodically compares its full
//!   state with a random peer. This reaches every host, but costs the most.
//!
//! A withdrawn value leaves a *death certificate*, which keeps it from coming back: see
//! `certificates.rs`. Hosts can also prefer nearby peers ([`GossipParams::nearness`]).
//!
//! `rumors.rs` and `anti_entropy.rs` have one mechanism each. `node.rs` has direct mail, and the
//! rules by which a host learns a value or a withdrawal.
//!
//! # When a rumor stops
//!
//! A rumor is *hot* at a host while the host spreads it. The host stops after `k` consecutive
//! contacts (*counter*), or with probability 1/k after each contact (*coin*). With *feedback*, a
//! contact counts only if the peer already knew the rumor. In the *blind* variant, every contact
//! counts.
//!
//! # Cycles
//!
//! In the paper, all hosts act in lockstep cycles. The option `synchronous` reproduces this. A host
//! then treats a received value as new until the cycle ends, and forwards it only in later cycles.
//! Without the option, cycles start at random offsets and a received value is known immediately.
//!
//! # How this differs from the paper
//!
//! - Contacts are messages. If the feedback is lost, the contact does not count.
//! - A host resets its counter if any peer needed the rumor in the cycle. The paper specifies this
//!   for pull; here it also applies to push.
//! - A withdrawn value is never published again, so updates need no timestamps. Each host expires
//!   certificates by its own clock. The keepers are computed from the value, not listed in the
//!   certificate.
//! - The paper has one partner per cycle. With a higher [`GossipParams::fanout`], all contacts of
//!   a cycle count as one toward `k`.
//! - Distance is measured on a ring of all hosts. Section 3 uses a real network.
//!
//! # Not implemented
//!
//! Nothing is persisted. An acknowledged value is lost if its host crashes before forwarding it.

mod anti_entropy;
mod bugs;
mod certificates;
mod generated;
mod invariants;
mod measures;
mod message;
mod node;
mod params;
mod partners;
mod presets;
pub mod properties;
mod rumors;
mod view;

use std::time::Duration;

use seedbed_common::generate::Declaration;
use seedbed_common::parts::logarithm;
use seedbed_common::{AnyProtocol, Picture, Protocol, Tolerance, entry};
use seedbed_common::{
    BeyondTolerance, Circumstance, ClockTolerance, Contract, Guarantee, Properties, PropertySet,
    ProtocolInfo, Waiver, default_contract, random_hosts,
};
use seedbed_services::final_read_time;
use seedbed_sim::{Milestone, NodeId, Rng};

pub use bugs::Bug;
pub use message::{GossipMessage, RumorFeedback, Update};
pub use node::Gossip;
pub use params::{AntiEntropy, Exchange, GossipParams, Rumors, StopRule, Withdrawals};

use crate::properties::{GossipNode, first_value, scenario_defaults, state_converged};

/// The protocols of this package, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<Gossip>()]
}

impl GossipNode for Gossip {
    fn values_digest(&self) -> Option<u64> {
        self.knows_anything().then_some(self.checksum)
    }

    fn values(&self) -> impl Iterator<Item = u64> {
        self.known.keys().copied()
    }

    fn knows(&self, value: u64) -> bool {
        self.known.contains_key(&value)
    }
}

/// The list of guarantees must not depend on the size of the cluster, so it assumes this one.
const ASSUMED_HOSTS: usize = 12;

impl Protocol for Gossip {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: GossipParams::schema,
        presets: presets::all,
        bugs: bugs::BUGS,
        defaults: scenario_defaults,
        ..ProtocolInfo::new(
            "gossip",
            "rumor mongering, anti-entropy and direct mail (Demers et al.)",
        )
    };

    fn properties(_: &GossipParams) -> Properties<Self> {
        Properties {
            invariants: vec![invariants::withdrawn_not_known()],
            milestones: milestones(),
            measures: measures::all(),
            ..Properties::default()
        }
    }

    fn contract(params: &GossipParams, hosts: usize) -> Contract {
        let mut guarantees = Guarantee::all(["reads-sound"]);
        // A crash loses the values that only one host knows, and rumors alone may miss a host.
        if params.anti_entropy.is_some() {
            guarantees.push(Guarantee::new("nothing-lost").without_crashes());
            let final_withdrawals = Guarantee::new("nothing-revived").without_crashes();
            guarantees.push(final_withdrawals.if_healed_within(longest_outage(params, hosts)));
            // If certificates expire before they have spread, a value can come and go for ever.
            if certificates_spread(params, ASSUMED_HOSTS) {
                guarantees.push(Guarantee::new("replicas-equal"));
            }
        }
        Contract {
            // State is in memory. A restarted host recovers it through anti-entropy, if enabled.
            tolerance: Tolerance {
                clocks: ClockTolerance::TIMEOUTS_ONLY,
                ..Tolerance::of_memory(hosts)
            },
            guarantees,
            waivers: waivers(params, hosts),
            // Wrong clocks only slow gossip down.
            beyond_tolerance: BeyondTolerance {
                clocks: PropertySet::ALL,
                ..BeyondTolerance::default()
            },
            convergence_time: convergence_time(params, hosts),
            // Hosts reply immediately, but a client needs time to query one host after another.
            completion_time: params.cycle.duration() * 20 + final_read_time(hosts),
            // No member chooses a joined host, so its own comparisons must work in both directions.
            replicates_to_joined_hosts: params.anti_entropy.as_ref().is_some_and(|comparison| {
                comparison.checksum || comparison.exchange == Exchange::PushPull
            }),
            ..default_contract::<Self>(hosts)
        }
    }

    /// Any two hosts or more. Each chooses the others as its partners sooner or later.
    fn liveness_core(
        _: &GossipParams,
        hosts: &[(NodeId, &str)],
        rng: &mut Rng,
    ) -> Option<Vec<NodeId>> {
        let size = (rng.below(hosts.len() as u64) as usize).max(2);
        Some(random_hosts(hosts, size, rng))
    }

    fn generated_fields(params: &GossipParams) -> Declaration {
        generated::fields(params)
    }

    fn view(&self, picture: &mut Picture) {
        view::draw(self, picture);
    }
}

/// Whether a death certificate stays active long enough to reach all hosts.
fn certificates_spread(params: &GossipParams, hosts: usize) -> bool {
    params.withdrawals.keep_for.duration() >= convergence_time(params, hosts)
}

/// Section 2.1: a withdrawal is final if some host keeps its certificate until the outages are over
/// and the hosts have converged. A dormant certificate counts only if it can spread again.
fn longest_outage(params: &GossipParams, hosts: usize) -> Duration {
    let Withdrawals { keep_for, dormant_for, keepers } = params.withdrawals;
    let mut lifetime = keep_for.duration();
    if keepers > 0 && certificates_spread(params, hosts) {
        lifetime += dormant_for.duration();
    }
    // A clock may run one and a half times as fast, and convergence may be far slower than usual.
    (lifetime * 2 / 3).saturating_sub(10 * convergence_time(params, hosts))
}

fn waivers(params: &GossipParams, hosts: usize) -> Vec<Waiver> {
    let reason = "a host that has dropped a withdrawn value can learn it again";
    let mut all = vec![Waiver::new("delivered-once", reason)];
    if !certificates_spread(params, hosts) {
        let reason = "death certificates expire before they reach this many hosts";
        all.push(Waiver::new("replicas-equal", reason));
    }
    if params.nearness.is_some() {
        let reason = "with `nearness`, gossip rarely crosses the gaps that lost hosts leave";
        all.push(Waiver::new("replicas-equal", reason).when(Circumstance::Leave));
        all.push(Waiver::new("replicas-equal", reason).when(Circumstance::CoreOnly));
    }
    all
}

const RUMORS_STOPPED: &str = "rumors-stopped";

fn milestones() -> Vec<Milestone<Gossip>> {
    vec![
        first_value("rumor-heard").marks_convergence(),
        Milestone::everywhere(
            "rumor-everywhere",
            "every host that is up knows a value",
            |_, _, node: &Gossip| node.knows_anything(),
        ),
        state_converged(),
        // Section 1.4. With `everywhere`, this would count as convergence, and prolong each run.
        Milestone::anywhere(
            RUMORS_STOPPED,
            "no host that is up spreads a rumor",
            |world, _, node| {
                let is_quiet = |node: &Gossip| node.hot_rumors.is_empty();
                // A host without partners has no reason to lose interest.
                let is_alone = world.members().len() == 1;
                is_alone || (is_quiet(node) && world.nodes().all(|(_, other)| is_quiet(other)))
            },
        ),
    ]
}

/// Only anti-entropy guarantees convergence.
fn convergence_time(params: &GossipParams, hosts: usize) -> Duration {
    let Some(anti_entropy) = params.anti_entropy else { return Duration::ZERO };
    let mut exchanges = 4 + 3 * logarithm::rounds(hosts) as u32;
    if params.nearness.is_some() {
        // A value may have to travel around the ring one host at a time.
        exchanges += hosts as u32 / 2;
    }
    anti_entropy.every.duration() * exchanges
}
