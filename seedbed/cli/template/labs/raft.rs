//! Your Raft. README.md is the handout.

// Delete this line when your code uses all that is declared here.
#![allow(unused, reason = "the skeleton has no code yet")]

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use seedbed::prelude::{Deserialize, Message, NodeId, Serialize};
use seedbed_labs::raft::{Raft, RaftContext, Report, Role};

type Ctx<'a> = RaftContext<'a, Server>;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Entry {
    term: u64,
    command: String,
}

/// The messages between servers. A reply is a message of its own. Add variants and fields.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum RaftMessage {
    RequestVote { term: u64 },
    RequestVoteReply { term: u64 },
}

/// The timers. Add those that you need.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum RaftTimer {
    Election,
}

/// The state that must survive a crash, from part C on.
#[derive(Default, Serialize, Deserialize)]
struct Persistent {
    term: u64,
    voted_for: Option<NodeId>,
    log: Vec<Entry>,
}

#[derive(Default, Serialize)]
pub struct Server {
    state: Persistent,
    role: Role,
    commit_index: u64,
}

impl Raft for Server {
    type Message = RaftMessage;
    type Timer = RaftTimer;

    fn boot(ctx: &mut Ctx<'_>) -> Server {
        // Your code for parts A, C and D.
        Server::default()
    }

    fn on_message(&mut self, ctx: &mut Ctx<'_>, from: NodeId, message: RaftMessage) {
        // Your code for all parts.
    }

    fn on_timer(&mut self, ctx: &mut Ctx<'_>, timer: RaftTimer) {
        // Your code for part A.
    }

    fn start(&mut self, ctx: &mut Ctx<'_>, command: String) -> Option<u64> {
        // Your code for part B.
        None
    }

    fn snapshot(&mut self, ctx: &mut Ctx<'_>, index: u64, data: String) {
        // Your code for part D.
    }

    fn report(&self) -> Report {
        Report {
            role: self.role,
            term: self.state.term,
            voted_for: self.state.voted_for,
            commit_index: self.commit_index,
            // Part D changes this.
            snapshot_index: 0,
            log_terms: self.state.log.iter().map(|entry| entry.term).collect(),
        }
    }
}
