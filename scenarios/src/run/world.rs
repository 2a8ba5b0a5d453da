//! The simulation as the director and the script see it: a kernel, and what needs its protocol.

use std::ops::{Deref, DerefMut};
use std::rc::Rc;
use std::time::Duration;

use seedbed_sim::{
    Answer, CLIENT_REPLY, CLIENT_REPLY_KIND, CLIENT_REQUEST, CLIENT_REQUEST_KIND, Kernel, NodeId,
    NodeSet, SimTime, Stop,
};
use seedbed_terms::{Amends, AnyProtocol, AnyRun, AnyService};
use serde_json::Value;

use super::build::{Built, read_params};
use super::meter::Meter;
use super::places::distinct;
use super::situations::{Lookout, Standing};
use crate::format::Scenario;

/// What a host has answered to an operation that the script submitted.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Reply {
    /// It took place and returned this.
    Returned(Value),
    /// The host does not take it; another one may.
    Refused(Option<NodeId>),
    /// The host may carry it out, and will not say so.
    Lost,
}

/// A simulation, with the names that its protocol gives to hosts.
pub(crate) struct World {
    pub(crate) run: Box<dyn AnyRun>,
    pub(crate) service: &'static dyn AnyService,
    /// How long hosts are given after heal to agree, before clients ask for the last time.
    pub(crate) convergence: Duration,
    /// Counts in bins, if somebody wants them.
    pub(crate) meter: Option<Box<Meter>>,
    /// Notes situations, if somebody wants them.
    pub(crate) lookout: Option<Lookout>,
    protocol: &'static dyn AnyProtocol,
    selectors: Vec<&'static str>,
    /// For each workload, what clients do after heal to undo what it has done.
    amends: Vec<Amends>,
    /// The params of each host that the scenario gives it, over which faults put theirs.
    params: Vec<Rc<Value>>,
    /// Whether params are keyed by protocol.
    keyed: bool,
}

impl Deref for World {
    type Target = Kernel;

    fn deref(&self) -> &Kernel {
        self.run.kernel()
    }
}

impl DerefMut for World {
    fn deref_mut(&mut self) -> &mut Kernel {
        self.run.kernel_mut()
    }
}

impl World {
    pub(crate) fn new(
        protocol: &'static dyn AnyProtocol,
        run: Box<dyn AnyRun>,
        built: Built,
        keyed: bool,
    ) -> World {
        World {
            run,
            service: protocol.service(),
            convergence: built.params.convergence_bound(built.places.members.len()),
            meter: None,
            lookout: None,
            protocol,
            selectors: protocol.vocabulary().selectors.iter().map(|(name, _)| *name).collect(),
            amends: built.workloads.into_iter().map(|plan| plan.amends).collect(),
            params: built.host_params.into_iter().map(|(_, given)| given).collect(),
            keyed,
        }
    }

    /// Runs until something wants attention, at most through `until`. Stops on the way for those
    /// who look at the run where no event is.
    pub(crate) fn run(&mut self, until: SimTime) -> Stop {
        while let Some(pause) = self.next_look().filter(|pause| *pause < until) {
            match self.run.kernel_mut().run(pause) {
                Stop::Until => self.look(pause),
                stop => return stop,
            }
        }
        self.run.kernel_mut().run(until)
    }

    fn next_look(&self) -> Option<SimTime> {
        let bin = self.meter.as_ref().map(|meter| meter.bins.last());
        bin.into_iter().chain(self.lookout.as_ref().map(Lookout::next)).min()
    }

    fn look(&mut self, now: SimTime) {
        if let Some(meter) = self.meter.as_mut().filter(|meter| meter.bins.last() == now) {
            meter.close_bin(&*self.run);
        }
        if self.lookout.as_ref().is_some_and(|lookout| lookout.next() == now) {
            let selected = self.selected();
            let standing = |host: &NodeId| Standing {
                role: self.role_among(*host, &selected),
                counters: self.run.standing(*host),
            };
            let hosts: Vec<Standing> = self.members().iter().map(standing).collect();
            if let Some(lookout) = &mut self.lookout {
                lookout.look(&hosts);
            }
        }
    }

    /// Each selector of the protocol with the hosts that it matches now.
    fn selected(&self) -> Vec<(&'static str, NodeSet)> {
        self.selectors.iter().map(|name| (*name, NodeSet::new(&self.select(name)))).collect()
    }

    fn role_among(&self, host: NodeId, selected: &[(&str, NodeSet)]) -> String {
        if host.is_client() {
            return "client".to_owned();
        }
        if !self.is_up(host) {
            return "down".to_owned();
        }
        let matching = selected.iter().filter(|(_, hosts)| hosts.contains(&host));
        matching.map(|(name, _)| *name).collect::<Vec<_>>().join(",")
    }

    /// Puts fields over the scenario's params of a host, from its next boot on.
    pub(crate) fn set_params(&mut self, host: NodeId, over: &Value) {
        let mut params = Value::clone(&self.params[host.index()]);
        Scenario::merge_keyed_params(self.protocol.name(), self.keyed, &mut params, over);
        match read_params(self.protocol, "params", &params) {
            Ok(typed) => self.run.set_params(host, &*typed, &params.to_string()),
            Err(error) => panic!("{error}: params are looked at before the run"),
        }
    }

    /// The files that a disk durably has, with their lengths.
    pub(crate) fn durable_files(&self, host: NodeId) -> Vec<(String, u64)> {
        let disk = self.disk(host).durable();
        disk.list("").map(|name| (name.to_owned(), disk.len(name).unwrap_or(0))).collect()
    }

    /// Clients issue nothing new, and repeat the service's final operations on these hosts until
    /// they are ok.
    pub(crate) fn finish_clients(&mut self, hosts: &[NodeId]) {
        // A host that has left does not answer, and one whose disk is rotten may refuse to work.
        let mut asked = hosts.to_vec();
        asked.retain(|host| !self.has_left(*host) && !self.disk(*host).is_rotten());
        let amends = self.amends.iter().flat_map(|of_workload| of_workload(&asked)).collect();
        let (wait, finals) = (self.convergence, self.service.finals(&asked));
        self.run.kernel_mut().finish_clients(amends, wait, finals);
    }

    pub(crate) fn kind_index(&self, name: &str) -> Option<u16> {
        match name {
            CLIENT_REQUEST => Some(CLIENT_REQUEST_KIND),
            CLIENT_REPLY => Some(CLIENT_REPLY_KIND),
            own => u16::try_from(self.kinds().iter().position(|kind| kind == own)?).ok(),
        }
    }

    /// The hosts that a selector of the protocol finds now, the preferred one first.
    pub(crate) fn select(&self, name: &str) -> Vec<NodeId> {
        distinct(self.run.select(name))
    }

    /// The term (or view) that the node on `host` is in, if it has such.
    pub(crate) fn term(&self, host: NodeId) -> Option<u64> {
        find_term(&self.run.node(host)?)
    }

    /// What the last host has answered to the submission of a number, if it has.
    pub(crate) fn reply(&self, number: u64) -> Option<Reply> {
        Some(match self.submission(number).answer.as_ref()? {
            Answer::Done(ret) | Answer::Once(ret) => Reply::Returned(self.service.ret_json(ret)),
            Answer::Refused { hint } => Reply::Refused(*hint),
            Answer::Rejected => Reply::Refused(None),
            Answer::Unknown => Reply::Lost,
        })
    }
}

/// The fields in which nodes keep what orders their leaders.
const TERM_FIELDS: &[&str] = &["term", "current_term", "view", "ballot", "epoch"];

/// Looks for a term in a serialized node, and one level further down for nested protocols.
fn find_term(node: &Value) -> Option<u64> {
    let own = |fields: &serde_json::Map<String, Value>| {
        TERM_FIELDS.iter().find_map(|name| fields.get(*name)?.as_u64())
    };
    let fields = node.as_object()?;
    own(fields).or_else(|| fields.values().find_map(|inner| own(inner.as_object()?)))
}
