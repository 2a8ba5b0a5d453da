//! Raft: a replicated log with a strong leader.
//!
//! Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm (Extended Version)",
//! 2014. Section numbers below are that paper's; "the thesis" is Ongaro's, of the same year.
//!
//! # The log
//!
//! Every host holds a log of commands. Raft makes the logs agree: once an entry is *committed*, it
//! is at its index in the log of every later leader, and no host ever applies another one there.
//! A state machine that applies committed entries in order is then the same on every host.
//! (Section 5.3. In memory: [`Log`]; on the disk: `storage`.)
//!
//! # Terms
//!
//! Time is divided into *terms*, numbered by consecutive integers; each begins with an election and
//! has at most one leader. Every message carries its sender's term. Who sees a higher one adopts it
//! and is a follower; who gets a message of a lower one ignores it, but for telling the sender.
//! That is one place in the code ([`Raft`]'s `on_message`), so no other handler ever sees a message
//! that is not of its own term. (Section 5.1.)
//!
//! # Leader election
//!
//! Each host is a *follower*, a *candidate* or the *leader*. A follower that hears of no leader for
//! an election timeout, drawn anew each time, begins a term of its own, votes for itself and asks
//! the others. A host gives one vote a term, to the first who asks and whose log is at least as
//! up-to-date as its own. A majority of votes makes a leader: two majorities share a host, so a
//! term has one leader at most, and an elected leader's log has every committed entry. (Sections
//! 5.2 and 5.4.1; `candidate`.)
//!
//! Three rules keep hosts that cannot win from disturbing those that work. Before it begins a term,
//! a follower asks around whether it would be elected (`pre_vote`; thesis, section 9.6). Who hears
//! from a leader ignores candidates, and a leader that no majority answers steps down
//! (`check_quorum`; section 6, at its end; thesis, section 6.2). And a leader may tell a follower
//! to take over, whom the others do not ignore (thesis, section 3.10; `handover`).
//!
//! # Replication
//!
//! The leader appends what clients ask for, and sends entries to its followers together with the
//! index and the term of the entry before them. A follower takes them only if it has that entry:
//! by induction, two logs that have an entry of the same index and term agree up to it. A follower
//! that refuses says where its conflicting term begins, and the leader tries again from there. What
//! conflicts is removed from the follower's log, and nothing else ever is. (Section 5.3.)
//!
//! Of each follower the leader knows how far their logs agree, and from there on it sends without
//! waiting for answers, up to a window (thesis, section 10.2.2; `progress`). What gets lost shows
//! in the answer to the next message, or to a heartbeat.
//!
//! # Commitment
//!
//! An entry of the leader's own term is committed when a majority has it on disk; all before it
//! are committed with it. Entries of earlier terms are never committed by counting: figure 8 of the
//! paper shows a majority that is not enough. (Section 5.4.2; `replication`.)
//!
//! # Snapshots
//!
//! A log cannot grow for ever. A host writes down the state that its committed entries have led to,
//! and when that is durable gives them up. A follower that needs entries which the leader has no
//! more gets the leader's snapshot, in pieces. (Section 7; [`Snapshot`].)
//!
//! # Who takes part
//!
//! The members are in the log, too. A configuration counts from the moment that it is appended, and
//! the next change waits until it is committed. Voters change all at once, through a configuration
//! that is both the old and the new and needs a majority of each; or one at a time, so that any two
//! majorities overlap. New hosts listen first, and vote when they have caught up. (Section 6;
//! thesis, chapter 4; [`Members`], `change`.)
//!
//! # Reads
//!
//! Reads write nothing, but who answers must know that it is not outdated. (Section 8; thesis,
//! section 6.4; `reads`.)
//!
//! # What is on the disk
//!
//! Term, vote, log and snapshot. All of it is written before anything is promised that depends on
//! it: a vote, an acknowledgement, a leader's counting of itself. Every promise goes through one
//! function (`promise`), which calls `ctx.sync()` first. The commit index is not kept: a restarted
//! host knows what its snapshot holds, and learns the rest from the leader. (`storage`, where it is
//! also told how a torn tail differs from damage.)
//!
//! # Disk stalls
//!
//! Heartbeats do not wait for the disk, so followers cannot detect that the leader's disk hangs
//! (hashicorp/raft#503). The leader therefore times its own writes, as hashicorp/raft#683 proposes.
//! When a sync takes more than four of the longest election timeouts, the leader sends TimeoutNow
//! to its most up-to-date voter (thesis, section 3.10) and steps down. It starts no election until
//! that sync completes.
//!
//! The rule is part of `check_quorum`. It applies only while a majority without the leader
//! responds. If most disks are slow, raise `election_timeout`: an election needs two syncs in
//! sequence within one timeout (section 5.6).
//!
//! # Clients
//!
//! Followers refuse appends and name the leader. The leader answers when the entry is committed. A
//! leader that is deposed answers *unknown*, never *failed*: its successor may have the entry.
//!
//! # How this differs from the paper
//!
//! - The leader writes to its disk while its followers do (thesis, section 10.2.1), and so it tells
//!   itself what is durable, in a message of its own kind (`persisted`). Snapshots become durable
//!   in the same way (`snapshot-saved`).
//! - Heartbeats carry no entries. Each begins a *round* whose number comes back in the answers:
//!   that tells a leader whether it still is one, for reads, for leases and for stepping down.
//! - The paper has only the leader answer reads. Here any host does: a follower asks its leader how
//!   far the log is committed (`read-index`), and answers from its own log when it is committed as
//!   far. So a host answers only with a complete log; while it cannot know, it refuses, and the
//!   client asks again.
//! - It wants no more of the network than datagrams: what is lost is found missing and sent again.
//!   Over ordered streams it works as well, and ignores `on_disconnect`: the next heartbeat, or the
//!   next election, finds out all that it must know.
//! - The no-op at the start of a term is a choice (`noop`), and so are most rules of the thesis:
//!   see [`Params`]. With pre-vote, check-quorum and the no-op turned off and a window of 1, this
//!   is the Raft of figure 2.
//! - A leader that has lost a voter whom others still hear hands over to one of those (`handover`).
//! - After a crash, a host that leases may rest on ignores candidates for as long as if it had just
//!   heard from a leader. The thesis does not speak of it.
//!
//! # What is left out
//!
//! A host whose log is damaged stays away until it reads well again; it is not mended from the
//! others. And membership knows hosts by their names alone: one that comes back with a blank disk
//! under its old name may vote twice, and must be given a new one.

mod bugs;
mod candidate;
mod change;
mod follower;
mod handover;
pub mod invariants;
mod leader;
mod log;
mod measures;
mod members;
mod message;
mod milestones;
mod node;
mod params;
mod progress;
mod quorum;
mod reads;
mod replication;
mod rounds;
mod snapshot;
mod storage;

use std::time::Duration;

use seedbed_services::{Strain, Tolerance};
use seedbed_sim::{Invariant, Milestone, NodeId, Rng, View};

pub use bugs::{BUGS, Bug};
pub use candidate::Candidate;
pub use follower::Follower;
pub use leader::Leader;
pub use log::{Entry, Index, Log, LogCursor, Payload, Term};
pub use members::{Members, Roster};
pub use message::{Append, AppendOutcome, Message, Piece};
pub use node::{Raft, Role, Timer};
pub use params::{Membership, Params, Reads};
pub use progress::{Flow, Install, Progress};
pub use snapshot::{Content, Snapshot};

use seedbed_services::measure::Measure;
use seedbed_services::protocol::{self, CLIENTS_FINISHED, FileRange, Protocol, Schema, Selector};

/// Liveness is promised within so many of the longest election timeouts.
const ELECTION_TIMEOUTS_UNTIL_LIVE: u32 = 10;

impl Protocol for Raft {
    const NAME: &'static str = "raft";
    const ABOUT: &'static str =
        "a replicated log with a strong leader (Ongaro and Ousterhout 2014)";
    const OPTIONS: fn() -> Schema = Params::schema;

    fn standing(&self) -> Vec<u64> {
        vec![self.term(), self.commit(), self.log().last_index()]
    }

    fn invariants(_: &Params) -> Vec<Box<dyn Invariant<Self>>> {
        invariants::all()
    }

    fn milestones() -> Vec<Milestone<Self>> {
        milestones::milestones()
    }

    fn measures() -> Vec<Box<dyn Measure<Self>>> {
        measures::measures()
    }

    fn selectors() -> Vec<Selector<Self>> {
        milestones::selectors()
    }

    fn bugs() -> &'static [protocol::Bug] {
        BUGS
    }

    fn planted(params: &Params) -> Option<&'static str> {
        params.bug.map(Bug::name)
    }

    /// A majority must be up. Disks must keep what they said they have: an entry is committed by
    /// a majority of copies and not by one more, and a host that has lost its copy without knowing
    /// it votes for a log that lacks it. A copy that is noticed to be damaged is another matter:
    /// its host stays away, as if it were down. Nothing that is safe rests on a clock (section
    /// 5.6), but for leases.
    fn tolerance(params: &Params, hosts: usize) -> Tolerance {
        let minority = hosts.saturating_sub(1) / 2;
        Tolerance {
            crashes: minority,
            damaged_copies: minority,
            clocks: params.reads == Reads::Index,
            ..Tolerance::default()
        }
    }

    fn checked_ranges(world: &View<'_, Self>, host: NodeId) -> Option<Vec<FileRange>> {
        Some(storage::checked_ranges(&world.durable(host)))
    }

    /// Any majority, drawn anew each time. Hosts outside can keep it from making progress only
    /// without `pre_vote` and `check_quorum`: one that can send and not receive then deposes one
    /// leader after the other (scenario `raft/faults/deaf-host`).
    fn core(_: &Params, hosts: &[(NodeId, &str)], rng: &mut Rng) -> Option<Vec<NodeId>> {
        let mut core: Vec<NodeId> = hosts.iter().map(|(host, _)| *host).collect();
        rng.shuffle(&mut core);
        core.truncate(hosts.len() / 2 + 1);
        core.sort_unstable();
        Some(core)
    }

    /// Safety needs no clock (section 5.6: it must not depend on timing), and no majority that is
    /// up. Where disks forget or messages lie, two leaders may share a term, and what is left is
    /// what each host sees to alone.
    fn promises_beyond(params: &Params, strain: Strain, property: &str) -> bool {
        let rests_on_clocks = ["lease-disjoint", "log-consistent"].contains(&property);
        let left: &[&str] = match strain {
            Strain::Crashes => return true,
            Strain::Clocks if params.reads == Reads::Lease && rests_on_clocks => return false,
            Strain::Clocks => return property != CLIENTS_FINISHED,
            Strain::Amnesia => &["commit-rule", "leader-append-only", "persist-before-send"],
            Strain::Disks | Strain::Rot => {
                &["commit-rule", "leader-append-only", "persist-before-send"]
            }
            Strain::Corruption | Strain::Misdirection => &["leader-append-only", "one-vote"],
        };
        left.contains(&property)
    }

    /// Ten of the longest election timeouts: an election is won in the first or second, split votes
    /// and terms that the partition left behind take a few more, and the rest is for followers to
    /// catch up. A log whose replication takes longer than that (a round trip for each `batch_max`
    /// entries missed) needs a longer timeout, or larger batches.
    fn liveness_bound(params: &Params, _: usize) -> Duration {
        params.election_timeout().1 * ELECTION_TIMEOUTS_UNTIL_LIVE
    }
}
