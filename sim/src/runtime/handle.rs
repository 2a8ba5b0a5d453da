//! The calls and the knowledge that a runtime has in addition to those of a node.

use std::any::Any;
use std::cell::RefCell;
use std::net::Ipv4Addr;
use std::rc::Rc;
use std::time::Duration;

use crate::node::Node;
use crate::node::assertions::{ASSERTIONS_INVARIANT, Assertion, AssertionReports};
use crate::node::context::Context;
use crate::node::effects::RawEffect;
use crate::node::files::SharedDisk;
use crate::node::footprint::Footprint;
use crate::node::hosted::{Activity, HostedEvent, Startup};
use crate::node::inspection::Inspection;
use crate::node::isolation::Obstacle;
use crate::node::shared::Halt;
use crate::node::shared::Shared;
use crate::util::host_names::HostNames;
use crate::util::id::NodeId;
use crate::util::limit::Limit;
use crate::util::time::SimTime;

/// The calls with which a runtime reports on its hosted program, and directs the run.
pub struct Runtime<'a, 'step, N: Node> {
    ctx: &'a mut Context<'step, N>,
}

impl<'a, 'step, N: Node> Runtime<'a, 'step, N> {
    /// The handle for one call in the step of `ctx`.
    #[inline]
    pub fn of(ctx: &'a mut Context<'step, N>) -> Self {
        Runtime { ctx }
    }

    /// Violates one of the [`invariants`](crate::runtime::RuntimeSpec::invariants), unless the run
    /// does not check it.
    pub fn violate(self, property: &'static str, message: String) {
        self.violate_citing(property, message, Vec::new());
    }

    /// Like [`Runtime::violate`], with the operations that contradict each other.
    pub fn violate_citing(
        self,
        property: &'static str,
        message: String,
        calls: Vec<super::CitedCall>,
    ) {
        let event = HostedEvent::Violation { property, message, calls };
        self.ctx.effects().list.push(RawEffect::Hosted(Box::new(event)));
    }

    /// Fires the [`wake_timer`](crate::runtime::RuntimeSpec::wake_timer) of another host, if that
    /// is still in this incarnation. It reports a change of memory that both hosts share, so no
    /// fault can lose it.
    pub fn wake(self, host: NodeId, incarnation: u32) {
        let event = HostedEvent::Wake { host, incarnation };
        self.ctx.effects().list.push(RawEffect::Hosted(Box::new(event)));
    }

    /// Adds the stall of a thread to the trace. An explanation shows those near its violation.
    pub fn note_stall(self, text: impl FnOnce() -> String) {
        if self.ctx.is_traced() {
            self.ctx.effects().list.push(RawEffect::Hosted(Box::new(HostedEvent::Stall(text()))));
        }
    }

    /// The start-up of this host's program. It survives restarts. A healed run does not pass while
    /// a running host has a [problem](Startup::problem).
    pub fn startup(self) -> &'a mut Startup {
        self.ctx.machine.startup_mut()
    }

    /// The counts for this host's row in reports. They survive restarts.
    pub fn activity(self) -> &'a mut Activity {
        self.ctx.machine.activity_mut()
    }

    /// Hands a command to the caller of the kernel, before the next event.
    pub fn command(self, command: Rc<dyn Any>) {
        self.ctx.effects().list.push(RawEffect::Hosted(Box::new(HostedEvent::Command(command))));
    }

    /// Fires this host's [`wake_timer`](crate::runtime::RuntimeSpec::wake_timer) whenever a host
    /// goes down or pauses.
    pub fn watch_hosts(self) {
        self.ctx.effects().list.push(RawEffect::Hosted(Box::new(HostedEvent::WatchHosts)));
    }

    /// Declares that this host uses a disk, for the rest of the run. Its
    /// [`wake_timer`](crate::runtime::RuntimeSpec::wake_timer) fires if another user goes down.
    ///
    /// With `shares_power`, a power failure of this host also hits the disk, and the other users
    /// that share its power. Those boot again with this host.
    pub fn share_disk(self, disk: SharedDisk, shares_power: bool) {
        let event = HostedEvent::SharesDisk { disk, shares_power };
        self.ctx.effects().list.push(RawEffect::Hosted(Box::new(event)));
    }

    /// Lets a graceful stop of this boot end without a sync, as that of a container does. A later
    /// power failure can then still lose the program's writes.
    pub fn skip_final_sync(self) {
        self.ctx.machine.skips_final_sync = true;
    }

    /// Ends the run at once if its caller has interrupted it. The kernel looks only after many
    /// events, which is too late if each is the step of a real program.
    pub fn obey_interrupt(self) {
        if self.ctx.shared.is_interrupted() {
            Limit::Interrupt.raise();
        }
    }

    /// Ends the run at once with the verdict *unknown*. A runtime calls this if hosted code needs
    /// something that is not simulated.
    pub fn give_up(self, obstacle: Obstacle) -> ! {
        self.ctx.machine.set_obstacle(obstacle);
        Limit::Obstacle.raise()
    }

    /// The footprint of this host. It survives restarts.
    pub fn footprint(self) -> &'a mut Footprint {
        self.ctx.machine.footprint_mut()
    }

    /// Adds `word` to the digest of the run. The digest then covers activity that the kernel does
    /// not see, such as system calls.
    pub fn add_to_digest(self, word: u64) {
        self.ctx.effects().list.push(RawEffect::Digest(word));
    }

    /// Restarts the host when the step ends, after a power failure if it `reboots`. Unlike
    /// [`Context::crash`], this keeps the later effects of the step, because a runtime sends what
    /// its program has written only after it has learned of the program's end.
    pub fn restart_after_step(self, reboots: bool) {
        self.ctx.machine.is_rebooting |= reboots;
        self.ctx.effects().list.push(RawEffect::Crash);
    }

    /// Declares whether the program still recovers from its last crash. A program needs many steps
    /// for that, and some only read. Only [`PassedPoint`](crate::control::PassedPoint) depends on
    /// this.
    pub fn set_recovering(self, is_recovering: bool) {
        self.ctx.machine.is_recovering = is_recovering;
    }

    /// Records the outcome of an assertion. Unlike an effect, it does not wait for the end of a
    /// busy step. So neither a fault nor the end of the run can lose it.
    pub fn report_assertion(self, assertion: Assertion) {
        self.ctx.machine.is_slow = true;
        self.assertion_reports().new.push(assertion);
    }

    /// The reasons why the runtime may have missed an assertion. Each continues a sentence that
    /// begins with the host. A run that ends with one cannot pass.
    pub fn assertion_problems(self) -> &'a mut Vec<String> {
        &mut self.assertion_reports().problems
    }

    fn assertion_reports(self) -> &'a mut AssertionReports {
        let reports = self.ctx.machine.assertion_reports_mut();
        reports.can_be_disabled =
            N::RUNTIME.is_some_and(|spec| spec.invariants.contains(&ASSERTIONS_INVARIANT));
        reports
    }
}

/// Facts about the whole run. No real host could know them, so a protocol must not use them.
#[derive(Clone, Copy)]
pub struct RunView<'a> {
    me: NodeId,
    time: SimTime,
    shared: &'a Shared,
}

impl<'a> RunView<'a> {
    /// The run during the step of `ctx`.
    #[inline]
    pub fn of<N: Node>(ctx: &Context<'a, N>) -> Self {
        RunView { me: ctx.me, time: ctx.time, shared: ctx.shared }
    }

    /// The names and aliases of all hosts.
    pub fn host_names(self) -> &'a HostNames {
        &self.shared.host_names
    }

    /// The name of this host, or else its id.
    pub fn host_name(self) -> String {
        self.shared.host_names.of(self.me)
    }

    /// The run's [`orchestrator`](crate::runtime::RuntimeSpec::orchestrator), if it has this type.
    pub fn orchestrator<T: 'static>(self) -> Option<Rc<T>> {
        self.shared.orchestrator.clone()?.downcast().ok()
    }

    /// Present if the user looks inside this run.
    pub fn inspection(self) -> Option<&'a Rc<RefCell<Inspection>>> {
        self.shared.inspection.as_ref()
    }

    /// Whether any fault has been injected in this run.
    pub fn has_had_faults(self) -> bool {
        !self.shared.disturbed.is_empty()
    }

    /// Whether the final heal has happened.
    pub fn has_healed(self) -> bool {
        self.shared.has_healed
    }

    /// One entry for each crash, stop or pause since any host has called [`Runtime::watch_hosts`].
    pub fn halts(self) -> &'a [Halt] {
        &self.shared.halts
    }

    /// The true time.
    #[inline]
    pub fn now(self) -> SimTime {
        self.time
    }

    /// The true time since the start of the run.
    #[inline]
    pub fn simulated_time(self) -> Duration {
        Duration::from_nanos(self.time.nanos())
    }

    /// Whether the run has this client or operator. A program may name one that does not exist.
    pub fn has_client(self, client: NodeId) -> bool {
        client.is_operator() || (client.is_client() && client.index() < self.shared.clients)
    }

    /// Whether the trace should have a [log line](Context::log) for each system call.
    pub fn traces_calls(self) -> bool {
        self.shared.traces_calls
    }

    /// The current IP address of a host. `n1` begins with 10.0.0.1.
    pub fn address_of(self, host: NodeId) -> Ipv4Addr {
        self.shared.address_book().borrow().addresses.address_of(host)
    }
}
