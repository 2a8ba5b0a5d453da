//! Failure detection with gossiped heartbeat counters.
//!
//! Van Renesse, Minsky, Hayden, "A gossip-style failure detection service", Middleware 1998. In
//! each period, a member increments its own counter and sends all known counters to a random peer.
//! A member is declared dead if its counter stops increasing.
//!
//! The protocol is simple, but each message lists the whole group, so traffic grows quadratically.
//! [`super::swim`] was designed to avoid this.
//!
//! # Timeouts
//!
//! [`Detector`] selects a fixed timeout or the *phi-accrual* detector (Hayashibara, Defago, Yared,
//! Katayama, SRDS 2004). Phi-accrual tracks the intervals between each member's heartbeats. It
//! declares a member dead when the current silence becomes too improbable.
//!
//! # How this differs from the papers
//!
//! - The receiver replies with its own counters. Otherwise a member that happens to get no gossip
//!   for a while would declare all others dead.
//! - A restarted member starts at 0, learns its previous count from a peer, and continues from it.
//! - A restarted member passes a peer's count on only after it has seen that count grow. Otherwise
//!   a series of restarts could keep the last count of a dead member in the gossip for ever.
//! - A member periodically contacts a configured host that is not a live member. This is how
//!   members join and how a group merges after a partition.
//! - A member that has left repeats its leave announcement if a peer still lists it as alive or
//!   dead.
//! - The code does not compute phi itself. It computes the timeout (in whole microseconds) at which
//!   phi would reach the threshold.

mod bugs;
mod message;
mod node;
mod params;

use std::time::Duration;

use seedbed_common::generate::Declaration;
use seedbed_common::parts::heartbeat::check_interval;
use seedbed_common::parts::heartbeat::check_margin;
use seedbed_common::parts::logarithm;
use seedbed_common::{
    BeyondTolerance, ClockTolerance, Contract, Guarantee, Properties, PropertySet, ProtocolInfo,
};
use seedbed_common::{OptionsError, Picture, Protocol, Tolerance};
use seedbed_services::final_read_time;

pub use bugs::Bug;
pub use message::{Beat, HeartbeatMessage};
pub use node::Heartbeat;
pub use params::HeartbeatParams;
pub use seedbed_common::parts::detector::{Detector, Phi};

use crate::membership::{declared_dead, membership_agrees};

impl Protocol for Heartbeat {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: HeartbeatParams::schema,
        bugs: bugs::BUGS,
        ..ProtocolInfo::new(
            "heartbeat",
            "failure detection with gossiped heartbeats (van Renesse et al.)",
        )
    };

    fn properties(_: &Self::Params) -> Properties<Self> {
        Properties {
            milestones: vec![membership_agrees(), declared_dead()],
            ..Properties::default()
        }
    }

    fn contract(params: &HeartbeatParams, hosts: usize) -> Contract {
        let completion_time = |hosts: usize| params.period.duration() * 5 + final_read_time(hosts);
        let largest = crate::membership::GENERATED_HOSTS_MAX;
        let recovery_time = convergence_time(params, largest) + completion_time(largest);
        Contract {
            // State is in memory. A restarted member rejoins.
            tolerance: Tolerance {
                clocks: ClockTolerance::TIMEOUTS_ONLY,
                ..Tolerance::of_memory(hosts)
            },
            guarantees: Guarantee::all(["rolls-agree"]),
            waivers: crate::membership::waivers(params.period, params.forget_after, recovery_time),
            beyond_tolerance: BeyondTolerance {
                clocks: PropertySet::ALL,
                ..BeyondTolerance::default()
            },
            suitable_options: check_suitable_options(params),
            convergence_time: convergence_time(params, hosts),
            completion_time: completion_time(hosts),
            replicates_to_joined_hosts: false,
            serves_reads_on_every_host: false,
            final_milestone: None,
        }
    }

    fn check_params(params: &HeartbeatParams) -> Result<(), OptionsError> {
        match params.detector {
            Detector::After(timeout) => check_interval("period", params.period, "`after`", timeout),
            Detector::Phi(_) | Detector::ExponentialPhi(_) => Ok(()),
        }
    }

    fn generated_fields(params: &HeartbeatParams) -> Declaration {
        crate::membership::generated_fields::<Self>(params)
    }

    fn view(&self, picture: &mut Picture) {
        self.draw(picture);
    }
}

fn check_suitable_options(params: &HeartbeatParams) -> Result<(), OptionsError> {
    if params.reconnect.is_none() {
        return Err(OptionsError::new("reconnect", "with `null`, members never meet"));
    }
    if let Detector::ExponentialPhi(phi) = params.detector
        && params.forget_after.0 / params.period.0 < 7 * u64::from(phi.0)
    {
        let message = "stale gossip can revive a dead member: use at least 7 * phi periods";
        return Err(OptionsError::new("forget_after", message));
    }
    let Detector::After(timeout) = params.detector else { return Ok(()) };
    if timeout.0 < 20 * params.period.0 {
        let message = "a counter needs many periods to reach all members: use at least 20";
        return Err(OptionsError::new("detector.after", message));
    }
    check_margin("detector.after", timeout, "`forget_after`", params.forget_after)
}

/// The time to detect a silent member, plus the rounds to reconnect and spread the counters.
fn convergence_time(params: &HeartbeatParams, hosts: usize) -> Duration {
    let rounds = logarithm::rounds(hosts) as u32;
    let silence = match params.detector {
        Detector::After(time) => time.duration(),
        Detector::Phi(_) => params.period.duration() * 10,
        Detector::ExponentialPhi(Phi(threshold)) => params.period.duration() * 5 * threshold,
    };
    let reconnect = params.reconnect.map_or(Duration::ZERO, |every| every.duration());
    silence + (reconnect + params.period.duration() * 2) * rounds
}
