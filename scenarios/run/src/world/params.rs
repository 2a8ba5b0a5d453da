//! The params of each host, and the changes that faults make to them.

use std::rc::Rc;

use seedbed_format::Scenario;
use seedbed_interface::{AnyProtocol, AnyRun};
use seedbed_sim::{NodeId, SimTime};
use serde_json::Value;

use crate::setup::build::read_params;

/// A fault's change to the params of a host. It takes effect with the host's next boot.
pub(crate) struct ParamChange {
    pub(crate) time: SimTime,
    pub(crate) host: NodeId,
    /// The host's incarnation at that time.
    pub(crate) incarnation: u32,
    pub(crate) params: Value,
}

pub(crate) struct CurrentParams {
    /// By host, as the scenario sets them.
    initial: Vec<Rc<Value>>,
    /// Whether overrides are keyed by protocol.
    keyed: bool,
    pub(crate) changes: Vec<ParamChange>,
}

impl CurrentParams {
    pub(super) fn new(initial: Vec<Rc<Value>>, keyed: bool) -> CurrentParams {
        CurrentParams { initial, keyed, changes: Vec::new() }
    }

    pub(crate) fn initial(&self, host: NodeId) -> &Value {
        &self.initial[host.index()]
    }

    pub(super) fn set(
        &mut self,
        host: NodeId,
        over: &Value,
        protocol: &'static dyn AnyProtocol,
        run: &mut dyn AnyRun,
    ) {
        let mut params = self.initial(host).clone();
        Scenario::merge_keyed_params(protocol.name(), self.keyed, &mut params, over);
        match read_params(protocol, "params", &params) {
            Ok(typed) => run.set_params(host, &*typed, &params.to_string()),
            Err(error) => panic!("{error}: params are validated before the run"),
        }
        let (time, incarnation) = (run.kernel().now(), run.kernel().incarnation(host));
        self.changes.push(ParamChange { time, host, incarnation, params });
    }
}
