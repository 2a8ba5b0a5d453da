//! A node with a stop timer decides when a graceful stop goes on.

use seedbed_sim::control::{Config, KernelFault, Simulation, Stop};
use seedbed_sim::{Context, Never, Node, NodeId, OpId};
use serde::Serialize;

use crate::kernel::puppet::{N1, Word, at, ms};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
enum Timer {
    Work,
    Idle,
    Stop,
    Done,
}

/// It is busy from 100 ms to 110 ms, and needs 50 ms to stop.
#[derive(Serialize)]
struct Lingerer;

impl Node for Lingerer {
    type Service = ();
    type Message = Word;
    type Timer = Timer;
    type Params = ();

    const STOP_TIMER: Option<Timer> = Some(Timer::Stop);

    fn boot(ctx: &mut Context<'_, Self>, (): &()) -> Self {
        // Before a stop, this must do nothing.
        ctx.ready_to_stop();
        ctx.set_timer(Timer::Work, ms(100));
        ctx.set_timer(Timer::Idle, ms(10_000));
        Lingerer
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, _: Word) {}

    fn on_request(&mut self, _: &mut Context<'_, Self>, _: OpId, op: Never) {
        match op {}
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, timer: Timer) {
        match timer {
            Timer::Work => {
                // The stop timer takes the index of a timer that this step cancels.
                ctx.set_timer(Timer::Work, ms(10_000));
                ctx.cancel_timer(Timer::Idle);
                ctx.busy(ms(10));
            }
            Timer::Idle => {}
            Timer::Stop => ctx.set_timer(Timer::Done, ms(50)),
            Timer::Done => ctx.ready_to_stop(),
        }
    }
}

fn lingerer() -> Simulation<Lingerer> {
    let mut config = Config::new(7, 1);
    config.boot_spread = ms(0);
    Simulation::new(config, ())
}

fn run_to(sim: &mut Simulation<Lingerer>, millis: u64) {
    sim.wake_at(at(millis), 0);
    assert_eq!(sim.run(at(millis)), Stop::Wake(0));
}

#[test]
fn a_host_runs_until_its_node_is_ready_to_stop() {
    for (asked_at, down_at) in [(20, 70), (105, 160)] {
        let mut sim = lingerer();
        run_to(&mut sim, asked_at);
        assert!(sim.inject(KernelFault::Stop(N1)).is_some());
        assert_eq!(sim.inject(KernelFault::Stop(N1)), None, "the host is already stopping");
        run_to(&mut sim, down_at - 1);
        assert!(sim.is_up(N1), "asked at {asked_at} ms");
        run_to(&mut sim, down_at + 1);
        assert!(!sim.is_up(N1), "asked at {asked_at} ms");
    }
}

#[test]
fn an_early_release_restarts_the_host_after_its_stop() {
    let mut sim = lingerer();
    run_to(&mut sim, 20);
    let hold = sim.inject(KernelFault::Stop(N1)).expect("the host is up");
    sim.release(hold);
    run_to(&mut sim, 69);
    assert_eq!(sim.incarnation(N1), 1);
    run_to(&mut sim, 71);
    assert!(sim.is_up(N1) && sim.incarnation(N1) == 2);
}
