//! Generates the clients and the checks.

use seedbed_interface::{OPERATIONS_RESUME, STEADY_PROGRESS};
use serde_json::{Value, json};

use super::options::OptionTree;
use super::regime::Load;
use super::scope::FaultScope;
use super::{Draft, chance, merge_missing};
use crate::format::PROMISED;
use crate::format::generate::{Magnitude, draw_between};
use crate::run::promised_checks;

/// The least and the most operations of a workload. With the fewest, clients are mostly silent.
const OPERATIONS: (u64, u64) = (25, 400);
const DENSE_OPERATIONS: (u64, u64) = (400, 1_500);
/// Most operations of a long run fall into its calm period, and some must remain for the faults.
const LONG_OPERATIONS: (u64, u64) = (300, 600);
/// In a cluster of more hosts than this, each operation is expensive, so there are only a few.
const SMALL_CLUSTER_MAX: usize = 20;
const SPARSE_OPERATIONS: (u64, u64) = (8, 40);
/// The operations of each client of a crowd, in a run with faults.
const OPERATIONS_IN_CROWD: (u64, u64) = (2, 6);

impl Draft<'_> {
    /// The value of `workloads`.
    pub(super) fn workloads(&self) -> Value {
        let declared = self.declared.workloads.clone();
        let is_declared = declared.is_some();
        let mut workloads = declared.unwrap_or_else(|| self.some_workloads());
        let loaded = workloads.iter().filter(|workload| self.crowd_for(workload).is_some()).count();
        for (index, workload) in workloads.iter_mut().enumerate() {
            let crowd = self.crowd_for(workload).filter(|_| self.regime.load != Load::Light);
            for (name, tree) in &self.generator.workloads {
                let Some(options) = workload.get_mut(name) else { continue };
                let stream = format!("workloads[{index}]");
                if let Some(crowd) = crowd {
                    let clients = self.regime.clients.div_ceil(loaded as u64);
                    self.add_heavy_load(options, crowd, clients, &stream);
                }
                self.add_load(options, tree, &stream);
                if !is_declared {
                    let service = self.generator.protocol.service();
                    let is_valid =
                        |options: &Value| matches!(service.plan(name, options), Some(Ok(_)));
                    *options = tree.generate(options.take(), &stream, self.streams, &is_valid);
                }
                if let Some(fields) = options.as_object_mut() {
                    fields.retain(|_, value| !value.is_null());
                }
            }
        }
        Value::from(workloads)
    }

    /// Whether the seed has a workload that may have hundreds of clients.
    pub(super) fn has_crowds(&self) -> bool {
        let mut workloads = self.declared.workloads.iter().flatten();
        self.hosts.len() <= SMALL_CLUSTER_MAX
            && workloads.any(|workload| self.crowd_for(workload).is_some())
    }

    /// The options that the declaration gives to this workload under a heavy load.
    fn crowd_for(&self, workload: &Value) -> Option<&Value> {
        let name = workload.as_object()?.keys().next()?;
        self.declared.crowds.iter().find_map(|crowd| crowd.get(name))
    }

    /// Overrides `options` with those of a `crowd`, and with the load of the regime.
    fn add_heavy_load(&self, options: &mut Value, crowd: &Value, clients: u64, stream: &str) {
        let mut heavy = json!({ "clients": clients, "rate": null });
        if self.regime.steady.is_none() {
            let mut rng = self.streams.open(&format!("{stream} crowd"));
            let each = draw_between(&mut rng, OPERATIONS_IN_CROWD.0, OPERATIONS_IN_CROWD.1);
            heavy["rate"] = Magnitude::rate(clients * each, self.pace.heal_at).to_json();
        }
        merge_missing(&mut heavy, crowd.clone());
        merge_missing(&mut heavy, options.take());
        *options = heavy;
    }

    /// At least one of the service's workloads, if it has any.
    fn some_workloads(&self) -> Vec<Value> {
        let all = &self.generator.workloads;
        let mut rng = self.streams.open("workloads");
        let certain = rng.below(all.len().max(1) as u64) as usize;
        let chosen = all.iter().enumerate();
        let chosen = chosen.filter(|(index, _)| chance(&mut rng, 1, 2) || *index == certain);
        chosen.map(|(_, (name, _))| json!({ *name: {} })).collect()
    }

    /// Sets the options that most workloads share, to suit the length of the run.
    fn add_load(&self, options: &mut Value, tree: &OptionTree, stream: &str) {
        let pace = self.pace;
        let mut rng = self.streams.open(&format!("{stream} load"));
        // Races need operations that overlap, which is rare at a low rate.
        let is_dense = chance(&mut rng, 1, 6);
        let is_large = self.hosts.len() > SMALL_CLUSTER_MAX;
        let clients = if is_large {
            rng.range(1..3)
        } else if is_dense {
            rng.range(3..7)
        } else if chance(&mut rng, 1, 12) {
            // A client has one operation in flight, so only many clients fill a batch or a queue.
            rng.range(7..11)
        } else {
            draw_between(&mut rng, 1, 5)
        };
        let (least, most) = if is_large {
            SPARSE_OPERATIONS
        } else if self.regime.long_calm.is_some() {
            LONG_OPERATIONS
        } else if is_dense {
            DENSE_OPERATIONS
        } else {
            OPERATIONS
        };
        let operations = draw_between(&mut rng, least, most);
        let length = self.regime.length(&pace);
        let rate = Magnitude::rate(operations, length).amount;
        // A declared rate suits a run of the usual length.
        let is_excessive = Magnitude::parse(&options["rate"]).is_some_and(|own| own.amount > rate);
        if self.regime.long_calm.is_some() && is_excessive {
            options["rate"] = Magnitude::rate(operations, length).to_json();
        }
        // Without further attempts, one lost request blocks a client for its whole timeout. With
        // them, a long timeout leaves few outcomes unknown, which keeps the checkers fast.
        let longest = pace.heal_at / if tree.field("attempt_timeout").is_some() { 2 } else { 8 };
        let usual = draw_between(&mut rng, longest / 5, longest).max(4 * pace.shortest);
        // Impatient clients would turn a queue into a growing pile of copies.
        let timeout = if self.regime.steady.is_some() { pace.bound } else { usual };
        for (name, amount) in [("clients", clients), ("rate", rate), ("timeout", timeout)] {
            if options.get(name).is_none()
                && let Some(value) = tree.field(name).and_then(|field| field.nearest(amount))
            {
                options[name] = value;
            }
        }
        // Some bugs need a client that waits for a late answer, and others one that tries again.
        if tree.field("retries").is_some() && options.get("retries").is_none() {
            options["retries"] = json!(chance(&mut rng, 1, 3));
        }
    }

    /// The value of `checks`. The declared checks apply only if `has_declared_world`.
    pub(super) fn checks(&self, has_declared_world: bool, scope: &FaultScope) -> Value {
        let declared = self.declared.checks.as_ref().filter(|_| has_declared_world);
        let mut checks = declared.cloned().unwrap_or_else(|| vec![json!(PROMISED)]);
        if promised_checks(self.generator.protocol, &self.contract).is_empty() {
            checks.retain(|check| check != PROMISED);
        }

        // A declaration can name a milestone, which must then hold after the heal.
        let milestones = &self.generator.words.milestones;
        for check in &mut checks {
            if milestones.iter().any(|(name, _)| check == name) {
                *check = json!({ "milestone": { "name": check, "after": "heal" } });
            }
        }
        // This check makes a run longer. A seed may leave it nothing to watch.
        let may_resume = self.contract.guarantee(OPERATIONS_RESUME).is_some()
            && has_declared_world
            && !scope.is_core_only;
        if may_resume && chance(&mut self.streams.open(OPERATIONS_RESUME), 1, 3) {
            checks.push(json!({ OPERATIONS_RESUME: { "optional": "generated" } }));
        }
        if self.regime.steady.is_some() && self.contract.guarantee(STEADY_PROGRESS).is_some() {
            checks.push(json!({ STEADY_PROGRESS: { "optional": "generated" } }));
        }
        Value::from(checks)
    }

    pub(super) fn has_selector(&self, selector: &str) -> bool {
        self.generator.words.selectors.iter().any(|(name, _)| *name == selector)
    }
}
