//! Executes the commands of a test whose own code adds hosts and injects faults.

use std::collections::BTreeMap;

use seedbed_interface::{FaultCommand, RunnerCommand, decode};
use seedbed_sim::{Assertion, Links, NodeSet, VecMap};

use super::fire::repaired;
use super::holds::list;
use super::{Action, FaultInjector};
use crate::format::{Fault, FaultKind, Heal, Selector, Targets};
use crate::run::FaultSource;
use crate::run::world::World;

/// The variable with the default hosts of random faults. No script can spell this name.
const SERVERS: &str = "the servers";

/// The results of the commands so far.
#[derive(Default)]
pub(crate) struct CommandLog {
    /// The goal of each fault that must take effect with some seed, by fault id.
    required: BTreeMap<usize, String>,
    /// The number of faults of each kind.
    counts: VecMap<FaultKind, u32>,
    /// The number of random faults that have been generated.
    pub(super) draws: u32,
}

impl FaultInjector {
    /// Executes the command for which the kernel has stopped.
    pub(crate) fn on_command(&mut self, world: &mut World) {
        // The command may end a fault, and the kernel then forgets its effect.
        self.count_open(world);
        let command = world.take_command();
        match command.downcast_ref().expect("a command for the runner") {
            RunnerCommand::AddHost { host, name } => {
                world.admit(*host, name);
                self.topology.members = NodeSet::new(world.members());
            }
            RunnerCommand::AddServer(host) => {
                self.bound.entry(SERVERS.to_owned()).or_default().push(*host);
            }
            RunnerCommand::Inject(command) => {
                command.result.get_or_init(|| self.inject_now(command, world));
            }
            RunnerCommand::End(fault_id) => {
                self.cancel_future(&|other| other == *fault_id);
                self.release_all_of(*fault_id, world);
            }
            RunnerCommand::Repair { from, to } => {
                let links = Links::between(&NodeSet::new(from), &NodeSet::new(to));
                let is_cut = |fault: &seedbed_sim::Fault| {
                    matches!(fault, seedbed_sim::Fault::Cut(_) | seedbed_sim::Fault::CutPorts(..))
                };
                let any = self.free_links(links, is_cut, world);
                let text = format!("{} -> {}", list(from), list(to));
                repaired(FaultKind::Heal, from, &text, any, world);
                if any {
                    self.mark(FaultKind::Heal, world);
                }
            }
        }
    }

    fn inject_now(&mut self, command: &FaultCommand, world: &mut World) -> Result<usize, String> {
        let mut fault: Fault = decode(&command.fault).map_err(|error| error.kind.to_string())?;
        if let Fault::Random(random) = &mut fault {
            let servers = Selector::Bound { name: SERVERS.to_owned(), offset: 0 };
            random.select.get_or_insert(Targets(vec![servers]));
        }
        let fault_id = self.add_commanded(&fault, &command.caller);
        if let Fault::Random(random) = &fault {
            self.draw_from_now(fault_id, random, world);
            return Ok(fault_id);
        }
        if let Fault::Heal(Heal { select: None, kinds: None, .. }) = fault {
            self.cancel_future(&|_| true);
        }
        let cluster = NodeSet::new(command.among.as_ref().unwrap_or(&self.topology.hosts));
        let members = std::mem::replace(&mut self.topology.members, cluster);
        let earlier = self.activated;
        self.fire(fault_id, world);
        self.keep_down(fault_id, earlier, world);
        self.topology.members = members;
        Ok(fault_id)
    }

    fn add_commanded(&mut self, fault: &Fault, caller: &str) -> usize {
        let kind = fault.kind();
        // The path selects the random stream. It omits the caller, so that a failure still replays
        // after an edit has moved the line.
        let count = self.commands.counts.entry(kind).or_default();
        *count += 1;
        let path = format!("test.{kind}[{count}]");
        // This entry lies beyond those of the scenario.
        let source = FaultSource {
            entry: self.faults.len(),
            in_script: false,
            in_actions: false,
            draw: None,
        };
        // A test may inject a fault at a random moment, so one run without an effect is normal.
        let fault_id = self.add_fault(fault, path, source, true);
        if !kind.is_repair() && fault.optional().is_none() {
            let goal = format!("the fault `{kind}` of {caller} takes effect before the test ends");
            self.commands.required.insert(fault_id, goal);
        }
        fault_id
    }

    /// Cancels the random faults and rolling restarts that the chosen faults would still cause.
    fn cancel_future(&mut self, is_chosen: &dyn Fn(usize) -> bool) {
        self.agenda.retain(|_, action| match action {
            Action::Draw { draw, .. } => !is_chosen(self.draws[*draw].fault_id),
            Action::Roll { firing, .. } => !is_chosen(firing.fault_id),
            _ => true,
        });
    }

    /// For each line of the test that injects a fault, whether the fault has taken effect.
    pub(crate) fn assertions(&self) -> impl Iterator<Item = Assertion> {
        let mut goals = BTreeMap::<String, bool>::new();
        for (fault_id, goal) in &self.commands.required {
            *goals.entry(goal.clone()).or_default() |= self.faults[*fault_id].took > 0;
        }
        goals.into_iter().map(|(goal, is_met)| Assertion::sometimes(goal, is_met))
    }
}
