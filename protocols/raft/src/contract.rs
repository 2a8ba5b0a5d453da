//! The faults that Raft tolerates, and what it then guarantees.

use seedbed_common::generate::RandomKind;
use seedbed_common::parts::heartbeat::check_margin;
use seedbed_common::units::Nanos;
use seedbed_common::{
    BeyondTolerance, CLIENTS_FINISHED, Circumstance, ClockTolerance, Contract, Guarantee,
    OPERATIONS_RESUME, OptionsError, PropertySet, STEADY_PROGRESS, Tolerance, Waiver,
    default_contract,
};
use seedbed_services::log::DURABLE_TERM;

use crate::Raft;
use crate::params::{RaftParams, Reads};

/// An election takes one or two timeouts. It takes a few more after a split vote, or if partitioned
/// hosts raised their terms. Followers use the remaining time to catch up.
const ELECTION_TIMEOUTS_UNTIL_LIVE: u32 = 10;

/// If the election timeout is this many times the width of its range, it is hardly randomized.
const TIMEOUT_PER_RANGE_MAX: u64 = 1_000;

pub(crate) fn contract(params: &RaftParams, hosts: usize) -> Contract {
    Contract {
        tolerance: tolerance(params, hosts),
        guarantees: guarantees(params),
        waivers: waivers(params),
        beyond_tolerance: beyond_tolerance(),
        suitable_options: check_suitable_options(params),
        completion_time: params.election_timeout_max() * ELECTION_TIMEOUTS_UNTIL_LIVE,
        serves_reads_on_every_host: true,
        ..default_contract::<Raft>(hosts)
    }
}

/// A majority must be up, and disks must keep synced data. A committed entry might be on just a
/// bare majority of hosts. If one of those hosts silently loses the entry, a candidate without
/// the entry can win. Detected corruption is tolerated like a crash, because the host stays
/// down. Safety depends on clocks only with leases (section 5.6).
fn tolerance(params: &RaftParams, hosts: usize) -> Tolerance {
    let minority = hosts.saturating_sub(1) / 2;
    let clocks = match params.reads {
        Reads::Index => ClockTolerance::ANY,
        Reads::Lease => ClockTolerance::monotonic(params.clock_drift_ppm),
    };
    Tolerance { crashes: minority, damaged_copies: minority, clocks, ..Tolerance::default() }
}

fn guarantees(params: &RaftParams) -> Vec<Guarantee> {
    let mut all = Guarantee::all(["log-consistent", DURABLE_TERM]);
    if params.noop {
        all.extend(Guarantee::all([OPERATIONS_RESUME, STEADY_PROGRESS]));
    }
    all
}

/// The cases in which Raft stays safe, but clients may wait for ever.
fn waivers(params: &RaftParams) -> Vec<Waiver> {
    let mut all = Vec::new();
    if !params.noop {
        let reason = "without `noop`, a new leader serves no read until a client has written";
        all.push(Waiver::new(CLIENTS_FINISHED, reason));
    }
    if !(params.pre_vote && params.check_quorum) {
        let reason = "without `pre_vote` and `check_quorum`, a host outside of the core can \
                      disturb it for ever";
        all.push(Waiver::new(CLIENTS_FINISHED, reason).when(Circumstance::CoreOnly));
    } else if !params.avoid_cut_links {
        let reason = "without `avoid_cut_links`, a leader outside of the core can stay for ever, \
                      although a host of the core cannot reach it";
        all.push(Waiver::new(CLIENTS_FINISHED, reason).when(Circumstance::CoreOnly));
    }
    let reason = "bit rot stops a host for ever, and the remaining majority may need that host";
    let stopped_host =
        Waiver::new(CLIENTS_FINISHED, reason).when(Circumstance::Faults(&[RandomKind::BitRot]));
    all.push(stopped_host.clone().when(Circumstance::CoreOnly));
    all.push(stopped_host.clone().when(Circumstance::Leave));
    all.push(stopped_host.when(Circumstance::Workload("operator")));
    let reason = "the operator may choose voters whose majority needs a host that never returns";
    let lost_voter = Waiver::new(CLIENTS_FINISHED, reason).when(Circumstance::Workload("operator"));
    all.push(lost_voter.clone().when(Circumstance::Leave));
    all.push(lost_voter.when(Circumstance::CoreOnly));
    all
}

/// Safety needs no running majority. Clocks can exceed the tolerance only with leases, and then
/// break the reads of the log, and those of a store on top of it. If disks lose data or messages
/// are corrupted, two leaders may share a term, and only host-local invariants still hold.
fn beyond_tolerance() -> BeyondTolerance {
    BeyondTolerance {
        crashes: PropertySet::ALL,
        clocks: PropertySet::AllBut(vec![
            "lease-disjoint",
            "log-consistent",
            "linearizable",
            CLIENTS_FINISHED,
        ]),
        disks: PropertySet::Only(vec!["commit-rule", "leader-append-only", "persist-before-send"]),
        messages: PropertySet::Only(vec!["leader-append-only", "one-vote"]),
    }
}

fn check_suitable_options(params: &RaftParams) -> Result<(), OptionsError> {
    // Section 5.2: only randomized timeouts end a series of split votes.
    let [shortest, longest] = params.election_timeout;
    if longest.0.saturating_sub(shortest.0) <= shortest.0 / TIMEOUT_PER_RANGE_MAX {
        let message = format!(
            "the range from {shortest} to {longest} is so narrow that votes may split for ever: \
             make the longest timeout about twice the shortest"
        );
        return Err(OptionsError::new("election_timeout", message));
    }
    if params.ticks {
        let range = Nanos(longest.0 - shortest.0);
        check_margin("heartbeat", params.heartbeat, "the range of `election_timeout`", range)?;
        let wait = Nanos(params.shortest_wait().as_nanos() as u64);
        check_margin("heartbeat", params.heartbeat, "the shortest timeout in `ticks`", wait)?;
    }
    // One lost heartbeat must not start an election.
    check_margin("heartbeat", params.heartbeat, "the shortest `election_timeout`", shortest)
}
