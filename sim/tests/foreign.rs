//! A node whose state, messages and timers have only `Clone` and `Debug`.

use std::time::Duration;

use rand_chacha::rand_core::Rng as _;
use seedbed_sim::control::{Config, Simulation};
use seedbed_sim::rng::{Purpose, Streams};
use seedbed_sim::{Context, Foreign, Node, NodeId, SimTime, codec};

#[derive(Clone, Debug)]
struct Packet(#[expect(dead_code, reason = "only the digest reads it")] u64);

#[derive(Clone, Debug)]
struct Reminder(String);

#[derive(serde::Serialize)]
struct Host {
    reminders: Foreign<Vec<String>>,
}

impl Node for Host {
    type Service = ();
    type Message = Foreign<Packet>;
    type Timer = Foreign<Reminder>;
    type Params = u64;

    fn boot(ctx: &mut Context<'_, Self>, content: &u64) -> Host {
        let timer = |text: &str| Foreign(Reminder(text.to_owned()));
        ctx.broadcast(Foreign(Packet(*content)));
        ctx.add_timer(timer("added"), Duration::from_millis(1));
        ctx.add_timer(timer("added"), Duration::from_millis(3));
        ctx.set_timer(timer("added"), Duration::from_millis(5));
        ctx.cancel_timer(timer("added"));
        ctx.set_timer(timer("set"), Duration::from_millis(4));
        ctx.set_timer(timer("set"), Duration::from_millis(2));
        Host { reminders: Foreign(Vec::new()) }
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, _: Foreign<Packet>) {}

    fn on_timer(&mut self, _: &mut Context<'_, Self>, Foreign(Reminder(text)): Self::Timer) {
        self.reminders.push(text);
    }
}

fn run(content: u64) -> Simulation<Host> {
    let mut sim = Simulation::<Host>::new(Config::new(1, 2), content);
    sim.run(SimTime::ZERO + Duration::from_secs(1));
    sim
}

#[test]
fn an_added_timer_is_never_replaced_or_cancelled() {
    let sim = run(7);
    assert_eq!(*sim.view().node(NodeId::host(0)).unwrap().reminders, ["added", "set", "added"]);
}

#[test]
fn the_digest_covers_the_content_of_a_foreign_message() {
    assert_eq!(run(7).digest(), run(7).digest());
    assert_ne!(run(7).digest(), run(8).digest());
}

#[test]
fn a_foreign_value_cannot_be_decoded() {
    assert!(codec::decode::<Foreign<Packet>>(&codec::encode(&Foreign(Packet(7)))).is_err());
}

#[test]
fn forks_repeat_with_their_seed_and_differ_from_each_other() {
    let forks = |seed| {
        let mut rng = Streams::new(seed).open(Purpose::Host, 0);
        [rng.fork(), rng.fork()].map(|mut fork| {
            let mut bytes = [0; 11];
            fork.fill_bytes(&mut bytes);
            bytes
        })
    };
    assert_eq!(forks(1), forks(1));
    assert_ne!(forks(1), forks(2));
    assert_ne!(forks(1)[0][8..], forks(1)[1][8..]);
}
