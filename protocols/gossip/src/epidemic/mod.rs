//! Epidemics: how news spreads when every host tells a random other one.
//!
//! Demers et al., "Epidemic algorithms for replicated database maintenance", PODC 1987. Three ways
//! to make a value known everywhere, which may be used together:
//!
//! - *Direct mail* ([`Params::direct_mail`]): whoever learns a value from a client sends it to all.
//!   Fast, and whatever the network loses is lost.
//! - *Rumor mongering* ([`Params::rumors`]): a host that has learned a value tells random others,
//!   one in each cycle, until it has lost interest because they knew already. Cheap, and with a
//!   small chance some hosts never hear.
//! - *Anti-entropy* ([`Params::anti_entropy`]): now and then every host compares all that it knows
//!   with a random other one. It misses nobody, and costs most.
//!
//! What is withdrawn leaves a *death certificate* behind, or it would come back: see
//! `certificates.rs`. And hosts may prefer others that are near ([`Params::nearness`]).
//!
//! # Interest
//!
//! A rumor is *hot* at a host while it goes on telling it. Every contact may cost it interest:
//! with *feedback* only one whose partner knew already, *blind* any. It is lost after `k` such
//! contacts in a row (*counter*), or with chance 1/k after each (*coin*).
//!
//! # Cycles
//!
//! The paper counts in cycles in which all hosts act at once. So do these, if `synchronous` says
//! so: what a host learns in a cycle it passes on from the next one on, and if two tell it the
//! same in one cycle, it was news from both. Else each host has its own rhythm, and what it knows
//! it knows.
//!
//! # How this differs from the paper
//!
//! - Contacts are messages: an answer may be lost, and then a contact costs no interest.
//! - A host that is contacted by several others in a cycle, of which one needed the rumor, regains
//!   interest; the paper says so of pull, where a host is asked, and it is the same here for push.
//!
//! - A withdrawal is a fact about a value that is never published again, and so needs no time
//!   stamps; how long it is remembered each host reckons by its own clock. Which hosts keep a
//!   dormant certificate follows from the value, and need not be written on it.
//! - Distance is that in a ring of all hosts (section 3 has a real network).
//!
//! # What is left out
//!
//! What hosts know is in memory. A value that a client has told one host is gone with it if that
//! crashes before it has told another one, acknowledged or not.

mod bugs;
mod certificates;
mod measures;
mod node;
mod params;
mod partners;

use std::time::Duration;

use seedbed_sim::{Invariant, Milestone, Observation, Watch, ensure, invariant};

pub use bugs::Bug;
pub use node::{Epidemic, Fact, Message};
pub use params::{AntiEntropy, Exchange, Loss, Params, Rumors, Withdrawals};

use seedbed_services::ASKED_IN;
use seedbed_services::logarithm;
use seedbed_services::measure::Measure;
use seedbed_services::protocol::{Protocol, Schema};
use seedbed_services::{Strain, Tolerance};

/// Withdrawn, not known: no host learns a value that it remembers as withdrawn (section 2).
///
/// Observes what hosts hand upward, and their certificates.
fn withdrawn_not_known() -> Box<dyn Invariant<Epidemic>> {
    let about = "no host learns a value that it remembers as withdrawn";
    invariant::<Epidemic>("withdrawn-not-known", about, Watch::DELIVERED, |seen, world| {
        let Observation::Delivered { host, item: value } = *seen else { return Ok(()) };
        let remembers = world.node(host).is_some_and(|node| node.remembers_as_withdrawn(*value));
        ensure(!remembers, || format!("{host} learns {value}, which it remembers as withdrawn"))
    })
}

impl Protocol for Epidemic {
    const NAME: &'static str = "epidemic";
    const ABOUT: &'static str = "rumor mongering, anti-entropy and direct mail (Demers et al.)";
    const OPTIONS: fn() -> Schema = Params::schema;

    fn standing(&self) -> Vec<u64> {
        vec![self.known() as u64, self.hot() as u64]
    }

    fn invariants(_: &Params) -> Vec<Box<dyn Invariant<Self>>> {
        vec![withdrawn_not_known()]
    }

    fn milestones() -> Vec<Milestone<Self>> {
        vec![
            Milestone::each_host("rumor-heard", "the host knows a value", |_, _, node: &Self| {
                node.knows_anything()
            }),
            Milestone::everywhere(
                "rumor-everywhere",
                "every host that is up knows a value",
                |_, _, node: &Self| node.knows_anything(),
            ),
            Milestone::alike(
                "state-converged",
                "all hosts know the same values, and at least one",
                |host: &Self| host.knows_anything().then_some(host.digest),
                |_, _| true,
            ),
        ]
    }

    fn measures() -> Vec<Box<dyn Measure<Self>>> {
        measures::all()
    }

    fn bugs() -> &'static [seedbed_services::Bug] {
        bugs::BUGS
    }

    fn planted(params: &Params) -> Option<&'static str> {
        params.bug.map(Bug::name)
    }

    /// What a host knows is in its memory: it hears it again if anti-entropy is on.
    fn tolerance(_: &Params, hosts: usize) -> Tolerance {
        Tolerance::of_memory(hosts)
    }

    fn promises_beyond(_: &Params, strain: Strain, _: &str) -> bool {
        matches!(strain, Strain::Clocks | Strain::Crashes)
    }

    /// Only anti-entropy reaches everybody.
    fn convergence_bound(params: &Params, hosts: usize) -> Duration {
        let Some(compare) = params.anti_entropy else { return Duration::ZERO };
        // Who prefers near hosts tells them one after the other, in the end.
        let steps = params.nearness.map_or(0, |_| hosts as u32 / 2);
        compare.every.duration() * (4 + 3 * logarithm::rounds(hosts) as u32 + steps)
    }

    /// Hosts answer at once; but a client asks every one of them, one after the other.
    fn liveness_bound(params: &Params, hosts: usize) -> Duration {
        params.cycle.duration() * 20 + ASKED_IN * hosts as u32
    }
}
