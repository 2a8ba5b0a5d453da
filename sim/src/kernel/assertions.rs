//! Collects the assertions of hosted programs.

use std::collections::BTreeMap;

use crate::check::invariant::InvariantError;
use crate::kernel::Kernel;
use crate::node::assertions::{
    ASSERTIONS, Assertion, AssertionKind, AssertionOutcome, AssertionReports,
};
use crate::node::effects::RawEffect;
use crate::util::id::NodeId;

/// For each id and kind, the first report with the greatest outcome.
pub(crate) type AssertionTable = BTreeMap<(String, AssertionKind), Assertion>;

impl Kernel {
    /// Takes the assertions of the handler that has just returned.
    #[cold]
    pub(super) fn take_assertions(&mut self, host: NodeId) {
        let reports = self.core.hosts[host.index()].machine.assertion_reports_mut();
        let assertions = std::mem::take(&mut reports.new);
        if self.enabled_reports(host).is_none() {
            return;
        }
        for assertion in assertions {
            let key = (assertion.id.clone(), assertion.kind);
            let known = self.core.assertions.get(&key);
            if known.is_some_and(|known| known.outcome >= assertion.outcome) {
                continue;
            }
            if assertion.outcome == AssertionOutcome::Violated {
                self.trace_pending_log(host);
                let error = InvariantError::new(assertion.describe_violation()).hosts(&[host]);
                self.core.violated(vec![(ASSERTIONS, error)]);
            }
            self.core.assertions.insert(key, assertion);
        }
    }

    /// The run stops before the step ends, but the step's log lines may explain the violation.
    fn trace_pending_log(&mut self, host: NodeId) {
        let mut effects = std::mem::take(&mut self.core.effects);
        for effect in &mut effects {
            if let RawEffect::Log(line) = effect {
                self.core.trace_log_line(host, line);
                *effect = RawEffect::Nothing;
            }
        }
        self.core.effects = effects;
    }

    fn enabled_reports(&self, host: NodeId) -> Option<&AssertionReports> {
        let reports = self.core.hosts[host.index()].machine.assertion_reports()?;
        (!reports.can_be_disabled || self.checks_invariant(ASSERTIONS)).then_some(reports)
    }

    /// The outcome of each assertion that a program has declared or executed, ordered by id.
    pub fn assertions(&self) -> impl Iterator<Item = &Assertion> {
        self.core.assertions.values()
    }

    /// A reason why the run may have missed an assertion.
    pub fn assertion_problem(&self) -> Option<String> {
        (0..).map(NodeId::host).take(self.core.hosts.len()).find_map(|host| {
            let problem = self.enabled_reports(host)?.problems.first()?;
            Some(format!("{host} {problem}"))
        })
    }
}
