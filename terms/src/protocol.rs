//! A protocol, its service and a run of it, as scenarios see them: without types of their own.
//!
//! Protocols implement typed traits, and one adapter turns each of them into these. So the runner,
//! the director, sweeps and reports are compiled once for all protocols.

use std::any::Any;
use std::fmt;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use seedbed_sim::{
    ClientConfig, Config, Kernel, NodeId, Program, Record, Retry, Rng, Target, Value,
};
use serde_json::Value as Json;

use crate::{DecodeError, InputFile, Strain, Tolerance};

/// A name that scenario files use, and a line about it.
pub type Described = (&'static str, &'static str);

/// An operation of a service, and the host that is asked first.
pub type Asked = (Value, Target);

/// The operations that undo what a workload has done, given the hosts that may be asked.
pub type Amends = Box<dyn Fn(&[NodeId]) -> Vec<Asked>>;

/// The history of client operations, in order.
pub type ClientHistory = [Record<Value, Value>];

/// A protocol in the registry.
pub trait AnyProtocol: Sync {
    /// Its name in scenario files, lower case with hyphens.
    fn name(&self) -> &'static str;
    /// One line about it.
    fn about(&self) -> &'static str;
    /// The JSON schema of its `params`, with their [ranges](crate::ranges).
    fn options(&self) -> Json;
    /// Published bugs that `params.bug` plants.
    fn bugs(&self) -> &'static [Bug];
    /// The service that it offers to clients.
    fn service(&self) -> &'static dyn AnyService;
    /// The names that it adds to scenario files.
    fn vocabulary(&self) -> Vocabulary;
    /// Reads the `params` of a scenario; `null` stands for the defaults.
    ///
    /// # Errors
    /// The first value of a wrong sort. [`AnyParams::check`] finds what does not fit.
    fn params(&self, given: &Json) -> Result<Rc<dyn AnyParams>, Box<DecodeError>>;
    /// Builds a simulation at time zero.
    fn start(&self, setup: Setup<'_>) -> Box<dyn AnyRun>;
}

/// The names that a protocol adds to scenario files.
#[derive(Clone, Debug, Default)]
pub struct Vocabulary {
    /// Host roles; none if all hosts are alike.
    pub roles: Vec<Described>,
    /// Names for hosts by their state: `leader`.
    pub selectors: Vec<Described>,
    /// The milestones that a run may reach.
    pub milestones: Vec<Described>,
    /// The invariants, which hold after every event.
    pub invariants: Vec<Described>,
    /// Numbers that can be measured of a run, those of the service among them.
    pub measures: Vec<Described>,
    /// Message kinds.
    pub kinds: Vec<String>,
    /// Whether it keeps files, so that a scenario may give it some.
    pub takes_inputs: bool,
}

/// A published bug that can be planted, to test that a check finds it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bug {
    /// The value of `params.bug`.
    pub name: &'static str,
    /// The wrong code in one sentence.
    pub about: &'static str,
    /// The property that is expected to break first.
    pub property: &'static str,
    /// Where it was found.
    pub source: &'static str,
}

/// The liveness property of every service: after heal every client gets its final operations
/// through in time.
pub const CLIENTS_FINISHED: &str = "clients-finished";

/// The input of a simulation.
pub struct Setup<'a> {
    /// Hosts, network and limits.
    pub config: Config,
    /// The scenario's params: they decide which invariants hold.
    pub params: Rc<dyn AnyParams>,
    /// The params of each host.
    pub host_params: Vec<Rc<dyn AnyParams>>,
    /// Whether an invariant is judged in this run.
    pub is_judged: &'a dyn Fn(&str) -> bool,
    /// Whether a measure is taken in this run.
    pub is_measured: &'a dyn Fn(&str) -> bool,
}

/// The params of a protocol, and what it promises with them.
pub trait AnyParams {
    /// The params with their type.
    fn as_any(&self) -> &dyn Any;
    /// Whether the options fit each other.
    ///
    /// # Errors
    /// The first that does not.
    fn check(&self) -> Result<(), OptionsError>;
    /// The faults that it tolerates.
    fn tolerance(&self, hosts: usize) -> Tolerance;
    /// Draws hosts that suffice for progress whatever happens to the others; none if the protocol
    /// names no such core. Each host comes with its role.
    fn core(&self, hosts: &[(NodeId, &str)], rng: &mut Rng) -> Option<Vec<NodeId>>;
    /// The files on the disks of hosts before the first boot.
    fn deliver(&self, inputs: &[InputFile], hosts: &[HostPlace<'_>]) -> Vec<Delivered>;
    /// Whether a property holds even where a scenario goes beyond the tolerance in this way.
    fn promises_beyond(&self, strain: Strain, property: &str) -> bool;
    /// How long after heal hosts may need to come to the same state.
    fn convergence_bound(&self, hosts: usize) -> Duration;
    /// How long after that every client must have got its final operations through.
    fn liveness_bound(&self, hosts: usize) -> Duration;
}

/// A host before there is anything on it.
#[derive(Clone, Copy, Debug)]
pub struct HostPlace<'a> {
    /// The host.
    pub host: NodeId,
    /// Its role in the scenario.
    pub role: &'a str,
    /// The number of its zone, if it is in one.
    pub zone: Option<u16>,
}

/// A file on the disk of a host that has never booted: the host, the file's name, its bytes.
pub type Delivered = (NodeId, String, Arc<[u8]>);

/// A range of the bytes of a file.
pub type FileRange = (String, std::ops::Range<u64>);

/// A running simulation. Its kernel does all that needs no type of the protocol.
pub trait AnyRun {
    /// The simulation.
    fn kernel(&self) -> &Kernel;
    /// The simulation, to be driven.
    fn kernel_mut(&mut self) -> &mut Kernel;
    /// Keeps when each host first satisfies a milestone. Call before the first event.
    fn keep_host_times(&mut self);
    /// The hosts that a selector of the protocol finds now, the preferred one first.
    fn select(&self, selector: &str) -> Vec<NodeId>;
    /// The node on `host` as reports show it; none while it is down.
    fn node(&self, host: NodeId) -> Option<Json>;
    /// The size of the encoded node; 0 while it is down.
    fn memory(&self, host: NodeId) -> u64;
    /// The counters that tell rare states of the node from common ones; none while it is down.
    fn standing(&self, host: NodeId) -> Vec<u64>;
    /// Gives other params to `host` from its next boot on; `text` says which, for the digest.
    fn set_params(&mut self, host: NodeId, params: &dyn AnyParams, text: &str);
    /// Where the disk of `host` may rot within the contract; anywhere if none.
    fn checked_ranges(&self, host: NodeId) -> Option<Vec<FileRange>>;
    /// The files that the run has made for its user, by name.
    fn outputs(&self) -> Vec<(String, Vec<u8>)>;
    /// The bytes that each host that is up has moved in this life, by purpose.
    fn flows(&self) -> Vec<(&'static str, Vec<(NodeId, u64)>)>;
    /// The measures that were taken.
    fn measures(&self) -> Vec<(&'static str, f64)>;
}

/// The operations that clients can request, with the checks of their histories.
pub trait AnyService: Sync {
    /// Its name in scenario files.
    fn name(&self) -> &'static str;
    /// One line about it.
    fn about(&self) -> &'static str;
    /// How clients repeat an attempt that is not answered in time.
    fn retry(&self) -> Retry;
    /// The workloads, each with the JSON schema of its options.
    fn workloads(&self) -> Vec<(Described, Json)>;
    /// Reads the options of a workload; `None` for an unknown workload.
    fn plan(&self, workload: &str, options: &Json) -> Option<Result<ClientPlan, OptionsError>>;
    /// The operations that every client repeats after heal until each is `ok`.
    fn finals(&self, members: &[NodeId]) -> Vec<Asked>;
    /// The history checkers.
    fn checks(&self) -> Vec<Described>;
    /// The verdicts of these checkers on a history; `None` for an unknown checker.
    fn judge(&self, history: &ClientHistory, checks: &[&str]) -> Vec<Option<Verdict>>;
    /// The numbers that a history can show.
    fn readings(&self) -> Vec<Described>;
    /// Reads the wanted numbers off a history.
    fn read(
        &self,
        history: &ClientHistory,
        is_wanted: &dyn Fn(&str) -> bool,
    ) -> Vec<(&'static str, f64)>;
    /// How much of what clients asked was answered.
    fn availability(&self, history: &ClientHistory) -> Option<Availability>;
    /// A history as JSON Lines.
    fn history_text(&self, history: &ClientHistory) -> String;
    /// An operation as a script writes it.
    ///
    /// # Errors
    /// If it is none of the service's.
    fn parse_op(&self, op: &Json) -> Result<Value, OptionsError>;
    /// An operation in the one form in which the service writes it.
    fn op_json(&self, op: &Value) -> Json;
    /// The result of an operation as JSON.
    fn ret_json(&self, ret: &Value) -> Json;
    /// Whether a script's `ret` is something that operations return.
    ///
    /// # Errors
    /// If it is not.
    fn check_ret(&self, ret: &Json) -> Result<(), Box<DecodeError>>;
    /// The hosts that an operation names.
    fn hosts_named(&self, op: &Value) -> Vec<NodeId>;
    /// For a service that agrees on a sequence: the index of a delivered item, from 1, and its
    /// operation.
    fn committed(&self, item: &dyn Any) -> Option<(u64, Json)>;
    /// For the same: the index up to which a host has taken over everything at once.
    fn caught_up(&self, item: &dyn Any) -> Option<u64>;
}

/// A group of clients that run the same program.
pub struct ClientPlan {
    /// How many clients.
    pub clients: u32,
    /// Their settings.
    pub config: ClientConfig,
    /// Makes the program of the client of this number, counted over all workloads.
    pub program: Box<dyn Fn(u32) -> Box<dyn Program>>,
    /// The operations of every client after the heal, before the final ones, that undo what the
    /// workload has done.
    pub amends: Amends,
}

/// The verdict of a history checker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// It holds.
    Pass,
    /// It does not, and why.
    Fail(String),
    /// It cannot be decided, and why.
    Unknown(String),
}

/// How much of what clients asked was answered. Final operations do not count.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Availability {
    /// The share of operations that ended `ok`, from 0 to 1.
    pub share: f64,
    /// The longest time without an answer, in nanoseconds.
    pub longest_silence_ns: u64,
}

/// Options that a protocol or a workload cannot take.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OptionsError {
    /// Where in the options: `keys` or `sizes[2]`; empty for the whole.
    pub path: String,
    /// What is wrong, and what was expected.
    pub message: String,
}

impl OptionsError {
    /// An error at a path within the options.
    pub fn new(path: impl Into<String>, message: impl Into<String>) -> Self {
        OptionsError { path: path.into(), message: message.into() }
    }
}

impl fmt::Display for OptionsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.path.is_empty() {
            f.write_str(&self.message)
        } else {
            write!(f, "{}: {}", self.path, self.message)
        }
    }
}

impl std::error::Error for OptionsError {}

impl From<Box<DecodeError>> for OptionsError {
    fn from(error: Box<DecodeError>) -> OptionsError {
        OptionsError::new(error.path.to_string(), error.message)
    }
}
