//! What belongs to a service rather than to a protocol: workloads, final operations, history
//! checkers, and how a script speaks of its operations.

use std::fmt;

use seedbed_checkers::{HistoryError, Verdict};
use seedbed_sim::{ClientConfig, Node, NodeId, Record, Service, Target, Workload};
use seedbed_terms::AnyService;
pub use seedbed_terms::OptionsError;
use serde_json::Value;

use crate::history::checkable;
use crate::measure::Measure;
use crate::options::Schema;

/// A service that the laboratory can load and judge.
pub trait Tested: Service + Sized {
    /// One line about it.
    const ABOUT: &'static str;

    /// The service as the registry sees it. A crate whose service several protocol crates use
    /// implements this in the same words: then its checkers are compiled there, once.
    fn erased() -> &'static dyn AnyService {
        crate::erase::service::<Self>()
    }

    /// The workloads by the name that scenario files use.
    fn workloads() -> Vec<WorkloadKind<Self>> {
        Vec::new()
    }

    /// The operations that every client repeats after heal until each is `ok`.
    fn finals(members: &[NodeId]) -> Vec<(Self::Op, Target)> {
        let _ = members;
        Vec::new()
    }

    /// The history checkers by the name that `checks` uses.
    fn checks() -> Vec<CheckKind<Self>> {
        Vec::new()
    }

    /// Numbers that can be measured of any protocol that offers the service, in runs whose scenario
    /// names them.
    fn measures<N: Node<Service = Self>>() -> Vec<Box<dyn Measure<N>>> {
        Vec::new()
    }

    /// The history as JSON Lines, for `run --history`. A service whose history is judged by a
    /// model of `seedbed judge` writes that model's operations, so that the file can be judged.
    ///
    /// # Errors
    /// If an operation or an answer has no JSON form.
    fn history_text(records: &[HistoryRecord<Self>]) -> Result<String, HistoryError> {
        checkable::<Self>(records).to_json_lines()
    }

    /// An operation as a script writes it (`"submit": {"op": 20}`).
    fn parse_op(value: &Value) -> Result<Self::Op, OptionsError> {
        let _ = value;
        Err(OptionsError::new("", format!("the service `{}` takes no operations", Self::NAME)))
    }

    /// The hosts that an operation names, for whoever has to know whether they exist.
    fn hosts_named(op: &Self::Op) -> Vec<NodeId> {
        let _ = op;
        Vec::new()
    }

    /// Numbers that the history of its clients shows.
    fn readings() -> Vec<Reading<Self>> {
        Vec::new()
    }

    /// For a service that agrees on a sequence: the index at which an item was committed, counted
    /// from 1, and its operation as [`Tested::parse_op`] reads it.
    fn committed(item: &Self::Item) -> Option<(u64, Value)> {
        let _ = item;
        None
    }

    /// For the same: up to which index a host has taken over everything at once, as from a
    /// snapshot, if the item says so.
    fn caught_up(item: &Self::Item) -> Option<u64> {
        let _ = item;
        None
    }
}

impl Tested for () {
    const ABOUT: &'static str = "no clients";
}

/// A workload that scenario files can name.
pub struct WorkloadKind<S: Service> {
    /// Its name in scenario files.
    pub name: &'static str,
    /// One line about it.
    pub about: &'static str,
    /// The schema of its options; `Schema::default` if they have no ranges.
    pub options: fn() -> Schema,
    /// Reads its options, which are within their valid ranges.
    pub build: fn(&Value) -> Result<WorkloadPlan<S>, OptionsError>,
}

/// A group of clients that run the same program.
pub struct WorkloadPlan<S: Service> {
    /// How many clients.
    pub clients: u32,
    /// Their settings.
    pub config: ClientConfig,
    /// Makes the program of the client of this number (counted over all workloads).
    pub program: Box<dyn Fn(u32) -> Box<dyn Workload<S>>>,
    /// What every client does after heal before the service's final operations, to put right what
    /// this workload has done. Nothing, for most.
    pub amends: Amends<S>,
}

/// Operations for the hosts that are there, in order.
pub type Amends<S> = fn(members: &[NodeId]) -> Vec<(<S as Service>::Op, Target)>;

impl<S: Service> WorkloadPlan<S> {
    /// A group of clients that leave nothing to be put right.
    pub fn new(
        clients: u32,
        config: ClientConfig,
        program: impl Fn(u32) -> Box<dyn Workload<S>> + 'static,
    ) -> Self {
        WorkloadPlan { clients, config, program: Box::new(program), amends: |_| Vec::new() }
    }
}

/// A history checker that scenario files can name.
pub struct CheckKind<S: Service> {
    /// Its name in scenario files.
    pub name: &'static str,
    /// One line about it.
    pub about: &'static str,
    /// Judges a history.
    pub judge: fn(&[HistoryRecord<S>]) -> Verdict,
}

/// A number that a history shows. It is only asked for in runs of scenarios that name it.
pub struct Reading<S: Service> {
    /// Its name, lower case with underscores, the unit last.
    pub name: &'static str,
    /// One line about it.
    pub about: &'static str,
    /// Reads it off; none if the history says nothing about it.
    pub of: ReadOff<S>,
}

/// What reads a number off a history.
pub type ReadOff<S> = Box<dyn Fn(&[HistoryRecord<S>]) -> Option<f64>>;

/// One line of a service's history.
pub type HistoryRecord<S> = Record<<S as Service>::Op, <S as Service>::Ret>;

impl<S: Service> fmt::Debug for WorkloadKind<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WorkloadKind").field("name", &self.name).finish_non_exhaustive()
    }
}

impl<S: Service> fmt::Debug for WorkloadPlan<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WorkloadPlan").field("clients", &self.clients).finish_non_exhaustive()
    }
}

impl<S: Service> fmt::Debug for CheckKind<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CheckKind").field("name", &self.name).finish_non_exhaustive()
    }
}

/// Reads the options of a workload, with the path of what is wrong.
pub fn parse_options<T: serde::de::DeserializeOwned>(value: &Value) -> Result<T, OptionsError> {
    seedbed_terms::decode(value).map_err(OptionsError::from)
}
