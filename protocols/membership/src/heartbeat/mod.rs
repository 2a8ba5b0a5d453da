//! Heartbeats by gossip: who is there, if somebody has heard of them lately.
//!
//! Van Renesse, Minsky, Hayden, "A gossip-style failure detection service", Middleware 1998. Every
//! member counts up, a beat in each period, and tells a random other one how far it has come, and
//! how far all others have, as far as it knows. Whose count has not grown for long enough is dead.
//!
//! It is what [`super::swim`] was made to replace: simple, and each message carries the whole
//! group, so that traffic grows with the square of it.
//!
//! # How long is long enough
//!
//! Either a time that somebody has chosen, or one that each member finds out for each other: the
//! *phi-accrual* detector (Hayashibara, Defago, Yared, Katayama, SRDS 2004) looks at how regularly
//! the count of a member has grown, and gives it up when a silence like this one would be too
//! unlikely. [`Detector`] chooses.
//!
//! # How this differs from the papers
//!
//! - Whoever is told of heartbeats answers with those that it knows of: a member that nobody
//!   happens to talk to for a while would take all for dead.
//! - A member that boots again begins to count at 0, where others wait for more. It hears how far
//!   it had come, and goes on from there.
//! - A member now and then tries a host that it was configured with and that does not take part.
//!   So it joins, and so the halves of a group that was cut apart find each other.
//! - A member that left repeats its goodbye to each sender that lists it as alive or dead.
//! - Phi is not computed: the silence at which it reaches the threshold is, in whole microseconds.

mod bugs;
mod node;
mod params;
mod rhythm;

use std::time::Duration;

use seedbed_sim::{Held, Invariant, Milestone};

pub use bugs::Bug;
pub use node::{Beat, Heartbeat, Message};
pub use params::{Detector, Params, Phi};

use seedbed_services::logarithm;
use seedbed_services::protocol::{Protocol, Schema};
use seedbed_services::{ASKED_IN, Standing, no_resurrection, roll_share};
use seedbed_services::{Strain, Tolerance};

impl Protocol for Heartbeat {
    const NAME: &'static str = "heartbeat";
    const ABOUT: &'static str = "who is there: counters that grow, by gossip (van Renesse et al.)";
    const OPTIONS: fn() -> Schema = Params::schema;

    fn standing(&self) -> Vec<u64> {
        vec![self.living().len() as u64]
    }

    fn invariants(_: &Params) -> Vec<Box<dyn Invariant<Self>>> {
        vec![no_resurrection()]
    }

    fn milestones() -> Vec<Milestone<Self>> {
        vec![Milestone::alike(
            "membership-agrees",
            "every host that takes part lists exactly those that do",
            |member: &Self| match member.is_gone {
                true => Held::Absent,
                false => Held::Digest(member.digest),
            },
            |world, digest| {
                let present = world.everybody().filter(|(_, member)| !member.is_gone);
                let shares = present.map(|(host, _)| roll_share(host, Standing::Alive));
                digest == shares.fold(0, |all, share| all ^ share)
            },
        )]
    }

    fn bugs() -> &'static [seedbed_services::Bug] {
        bugs::BUGS
    }

    fn planted(params: &Params) -> Option<&'static str> {
        params.bug.map(Bug::name)
    }

    /// Everything is in memory, and who boots again joins again.
    fn tolerance(_: &Params, hosts: usize) -> Tolerance {
        Tolerance::of_memory(hosts)
    }

    fn promises_beyond(_: &Params, strain: Strain, _: &str) -> bool {
        matches!(strain, Strain::Clocks | Strain::Crashes)
    }

    fn convergence_bound(params: &Params, hosts: usize) -> Duration {
        let rounds = logarithm::rounds(hosts) as u32;
        let silence = match params.detector {
            Detector::After(time) => time.duration(),
            Detector::Phi(_) => params.period.duration() * 10,
        };
        let reconnect = params.reconnect.map_or(Duration::ZERO, |every| every.duration());
        silence + (reconnect + params.period.duration() * 2) * rounds
    }

    fn liveness_bound(params: &Params, hosts: usize) -> Duration {
        params.period.duration() * 5 + ASKED_IN * hosts as u32
    }
}
