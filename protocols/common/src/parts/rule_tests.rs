//! Tests of [`host_rule`](super::host_rule) and [`step_events`](super::step_events).

use std::time::Duration;

use seedbed_sim::{
    Config, Context, Fault, Invariant, InvariantResult, Node, NodeId, Sim, SimTime, ensure,
};
use serde::{Deserialize, Serialize};

use super::host_rule::{HostRule, RuleHost, of_each_host};
use super::step_events::event_invariant;

#[derive(Clone, Debug, Serialize, Deserialize, seedbed_sim::Message)]
struct Tick;

/// Sends a message to itself once per second, and lists two events when it arrives.
#[derive(Serialize)]
struct Ticker {
    events: Vec<u32>,
}

impl Node for Ticker {
    type Service = ();
    type Message = Tick;
    type Timer = ();
    type Params = ();

    fn boot(ctx: &mut Context<'_, Self>, _: &()) -> Self {
        ctx.set_timer((), Duration::from_secs(1));
        Ticker { events: Vec::new() }
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, _: ()) {
        self.events.clear();
        ctx.send(ctx.me(), Tick);
        ctx.set_timer((), Duration::from_secs(1));
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, _: Tick) {
        self.events = vec![1, 2];
    }
}

/// Fails at the end of the step that has handled the second message.
#[derive(Default)]
struct OneMessage {
    calls: Vec<&'static str>,
}

impl HostRule<Ticker> for OneMessage {
    fn on_received(&mut self, _: &RuleHost<'_, Ticker>, _: NodeId, _: &Tick) {
        self.calls.push("received");
    }

    fn on_handled(&mut self, host: &RuleHost<'_, Ticker>) -> InvariantResult {
        self.calls.push("handled");
        let received = self.calls.iter().filter(|call| **call == "received").count();
        host.ensure(received < 2, || self.calls.join(" "))
    }

    fn on_sent(&mut self, _: &RuleHost<'_, Ticker>, _: NodeId, _: &Tick) -> InvariantResult {
        self.calls.push("sent");
        Ok(())
    }
}

fn ticker_with(invariant: Box<dyn Invariant<Ticker>>) -> Sim<Ticker> {
    let mut sim = Sim::new(Config::new(1, 1), ());
    sim.set_invariants(vec![invariant]);
    sim
}

#[test]
fn a_rule_sees_only_the_current_incarnation() {
    let mut sim = ticker_with(of_each_host::<Ticker, OneMessage>("one-message", ""));
    sim.run(SimTime::ZERO + Duration::from_millis(1500));
    let crash = sim.inject(Fault::Crash(NodeId::host(0), None)).expect("the host is up");
    sim.release(crash);
    sim.run(SimTime::ZERO + Duration::from_secs(9));
    let round = "handled sent received handled";
    assert_eq!(sim.violations()[0].message, format!("n1 handled {round} {round}"));
}

#[test]
fn every_event_of_a_step_is_checked() {
    let mut sim = ticker_with(event_invariant(
        "below-two",
        "",
        |node: &Ticker| &node.events,
        |_, _, event, _| ensure(*event < 2, || format!("event {event}")),
    ));
    sim.run(SimTime::ZERO + Duration::from_secs(2));
    assert_eq!(sim.violations()[0].message, "event 2");
}
