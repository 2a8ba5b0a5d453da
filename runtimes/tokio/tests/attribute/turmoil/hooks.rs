//! seedbed has no barriers. A channel between a host and the body serves the same purposes.

use std::sync::OnceLock;

use seedbed::tokio::{Client, Sim};
use tokio::sync::{mpsc, oneshot};

use super::SECOND;

/// A step that a host has reached. Dropping `reply` lets the host continue.
struct Checkpoint {
    step: u8,
    /// Makes the host panic with this text.
    reply: oneshot::Sender<&'static str>,
}

/// Each boot has its own value.
static OBSERVER: OnceLock<mpsc::UnboundedSender<Checkpoint>> = OnceLock::new();

fn report(step: u8) -> oneshot::Receiver<&'static str> {
    let (reply, receiver) = oneshot::channel();
    if let Some(observer) = OBSERVER.get() {
        let _ = observer.send(Checkpoint { step, reply });
    }
    receiver
}

/// The code under test. Step 0 does not wait, step 1 awaits, and step 2 blocks its thread.
async fn work() {
    drop(report(0));
    assert_eq!(report(1).await.ok(), None);
    let blocking = || assert_eq!(report(2).blocking_recv().ok(), None);
    tokio::task::spawn_blocking(blocking).await.unwrap();
}

/// Starts the worker, and lets it run until the step. Its later steps have no observer.
async fn run_until(sim: Sim, name: &str, step: u8) -> (Client<bool>, Checkpoint) {
    let (sender, mut checkpoints) = mpsc::unbounded_channel();
    let has_succeeded = sim.client(name, async {
        OBSERVER.set(sender).unwrap();
        tokio::spawn(work()).await.is_ok()
    });
    loop {
        let checkpoint = checkpoints.recv().await.unwrap();
        if checkpoint.step == step {
            return (has_succeeded, checkpoint);
        }
    }
}

#[seedbed::test(seeds = 2)]
async fn the_body_observes_and_suspends_a_host(sim: Sim) {
    sim.client("unobserved", work()).await;
    for step in 0..3 {
        let (worker, checkpoint) = run_until(sim, &format!("worker-{step}"), step).await;
        sim.sleep(5 * SECOND).await;
        assert_eq!(worker.is_finished(), step == 0);
        drop(checkpoint);
        assert!(worker.await);
    }
}

#[seedbed::test(seeds = 2)]
async fn the_body_makes_a_host_panic(sim: Sim) {
    sim.allow_panic("planted");
    for step in 1..3 {
        let (worker, checkpoint) = run_until(sim, &format!("worker-{step}"), step).await;
        checkpoint.reply.send("planted").unwrap();
        assert!(!worker.await);
    }
}
