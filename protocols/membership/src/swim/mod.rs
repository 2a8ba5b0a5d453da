//! SWIM: who is there, when hosts come, go and die without a word.
//!
//! Das, Gupta, Motivala, "SWIM: scalable weakly-consistent infection-style process group membership
//! protocol", DSN 2002; and Dadgar, Phillips, Currey, "Lifeguard: SWIM-ing with situational
//! awareness", 2017. Every member keeps a roll of all the others. Where each sends heartbeats to
//! all, traffic grows with the square of the group; here a member does the same work however many
//! there are.
//!
//! # Probes
//!
//! Once in a *period* each member pings another one, all in turn. If no answer comes it asks a few
//! *helpers* to try, for the fault may be in the link between the two, or in itself. If nobody has
//! got an answer when the period is over, the target is *suspected*. (Sections 3.1 and 4.3.)
//!
//! # Suspicion
//!
//! A suspect still takes part. It has time to hear of the suspicion and to object; after that who
//! suspects it declares it dead. An objection is a new *incarnation*: a number that only the member
//! itself raises. Of two claims about a member the one of the later incarnation counts, and of the
//! same one the worse. So claims may arrive in any order, and all come to believe the same.
//! (Section 4.2.)
//!
//! # News
//!
//! Changes travel on the probes and their answers, a few to a message, the least told first, and
//! each is told a number of times that grows with the logarithm of the group. That is an epidemic,
//! and it costs no message of its own. (Section 4.1.)
//!
//! # Self-doubt
//!
//! Most healthy members that SWIM declares dead were accused by one that was itself too slow to
//! read their answers. *Lifeguard* has three remedies, each a switch in [`Lifeguard`]: who gets few
//! answers waits longer; a suspicion that few share lasts longer; and a suspect hears of it first.
//!
//! # How this differs from the papers
//!
//! - Whoever is told nothing about itself cannot object. So a member tells one that it holds for
//!   dead as much whenever it talks to it; and now and then it tries a host that it was configured
//!   with and that does not take part. That is how two halves of a group find each other again.
//! - Now and then two members compare their rolls, for news that got lost, as memberlist does;
//!   first a digest, and the whole only if that differs. That a member is dead on the other's roll
//!   is only a reason to suspect it.
//! - Those who are gone are remembered for a while, so that old news does not revive them.
//! - Each message says in which incarnation its sender lives.
//! - Leaving is a last word, told to as many as any news.
//!
//! # What is left out
//!
//! Probes over a second, reliable channel, as memberlist has them; and keeping any of this on disk:
//! who boots again joins again.

mod bugs;
mod graves;
mod invariants;
mod measures;
mod message;
mod news;
mod node;
mod params;
mod roll;
mod suspicion;

use std::time::Duration;

use seedbed_sim::{Held, Invariant, Milestone, NodeId, View};

pub use bugs::Bug;
pub use message::{Body, Message, Update};
pub use node::Swim;
pub use params::{Gossip, Lifeguard, Params, Patience};
pub use roll::Claim;

use self::roll::Roll;
use seedbed_services::logarithm;
use seedbed_services::measure::Measure;
use seedbed_services::protocol::{Protocol, Schema};
use seedbed_services::service::OptionsError;
use seedbed_services::{ASKED_IN, Standing};
use seedbed_services::{Strain, Tolerance};

impl Swim {
    /// The last one that did not get an answer from a suspect, as far as this member has heard.
    fn witness(&self, member: NodeId) -> Option<NodeId> {
        self.suspicions.witness(member)
    }

    fn remembers_dead(&self) -> bool {
        self.roll.claims().any(|(_, claim)| claim.standing == Standing::Dead)
    }
}

/// Whether a roll with this digest has all who are up and take part, and nobody else.
fn is_true_roll(world: &View<'_, Swim>, digest: u64) -> bool {
    let present = world.everybody().filter(|(_, member)| !member.is_gone);
    digest == Roll::digest_of(present.map(|(host, _)| host))
}

impl Protocol for Swim {
    const NAME: &'static str = "swim";
    const ABOUT: &'static str = "who is there: probes, suspicions and news (SWIM, with Lifeguard)";
    const OPTIONS: fn() -> Schema = Params::schema;

    fn standing(&self) -> Vec<u64> {
        vec![self.roll.present() as u64, self.suspicions.count() as u64]
    }

    fn invariants(params: &Params) -> Vec<Box<dyn Invariant<Self>>> {
        invariants::all(params)
    }

    fn milestones() -> Vec<Milestone<Self>> {
        vec![
            Milestone::each_host(
                "death-noticed",
                "the host takes one for dead",
                |_, _, it: &Self| it.remembers_dead(),
            ),
            Milestone::alike(
                "membership-agrees",
                "every host that takes part lists exactly those that do",
                |member: &Self| match member.is_gone {
                    true => Held::Absent,
                    false => Held::Digest(member.roll.digest_of_present()),
                },
                is_true_roll,
            ),
        ]
    }

    fn measures() -> Vec<Box<dyn Measure<Self>>> {
        vec![Box::new(measures::ProbesInVain::default())]
    }

    fn bugs() -> &'static [seedbed_services::Bug] {
        bugs::BUGS
    }

    fn planted(params: &Params) -> Option<&'static str> {
        params.bug.map(Bug::name)
    }

    fn check_params(params: &Params) -> Result<(), OptionsError> {
        if params.ping_timeout >= params.period {
            let message = format!(
                "expected less than `period`, which is {}: nobody would have time to help",
                params.period
            );
            return Err(OptionsError::new("ping_timeout", message));
        }
        Ok(())
    }

    /// Everything is in memory, and who boots again joins again.
    fn tolerance(_: &Params, hosts: usize) -> Tolerance {
        Tolerance::of_memory(hosts)
    }

    fn promises_beyond(_: &Params, strain: Strain, _: &str) -> bool {
        matches!(strain, Strain::Clocks | Strain::Crashes)
    }

    /// Everybody finds somebody, those who were suspected have objected or are buried, and the news
    /// of all that has gone round.
    fn convergence_bound(params: &Params, hosts: usize) -> Duration {
        let period = params.period.duration();
        let times = params.lifeguard.suspicion.map_or(1, |beta| beta.get());
        let suspicion = params.suspicion.map_or(Duration::ZERO, |it| it.time(period, hosts));
        let reconnect = params.reconnect.map_or(Duration::ZERO, |every| every.duration());
        let rounds = logarithm::rounds(hosts) as u32;
        suspicion * times + reconnect * rounds + period * rounds * 4
    }

    fn liveness_bound(params: &Params, hosts: usize) -> Duration {
        params.period.duration() * 5 + ASKED_IN * hosts as u32
    }
}
