//! The service and a real PostgreSQL, under crashes, pauses and partitions.

use payments::client::{balance, pay};
use payments::{Bug, serve};
use seedbed::programs::Command;
use seedbed::tokio::Sim;

async fn pay_under_faults(sim: Sim, bug: Option<Bug>) {
    let postgres = Command::new("./postgres.sh").setup(["./postgres.sh", "create"]);
    sim.program("db", postgres.install_hint("apt install postgresql")).await;
    sim.host("api", move || serve("postgres://app@db/postgres", bug)).await;
    sim.random_faults();
    tokio::join!(
        sim.client("alice", pay("api:8000", "alice", 20)),
        sim.client("bob", pay("api:8000", "bob", 20)),
    );
    sim.heal().await;
    let paid = 100 - sim.client("alice", balance("api:8000")).await;
    assert!(paid <= 40, "a charge was paid twice");
    assert!(paid >= 40, "a charge was lost");
}

#[seedbed::test(seeds = 100, flavor = "multi_thread")]
async fn each_charge_is_paid_once(sim: Sim) {
    pay_under_faults(sim, None).await;
}

#[seedbed::test(seeds = 30, flavor = "multi_thread")]
#[should_panic(expected = "a charge was paid twice")]
async fn a_retry_charges_twice(sim: Sim) {
    pay_under_faults(sim, Some(Bug::DoubleCharge)).await;
}

#[seedbed::test(seeds = 30, flavor = "multi_thread")]
#[should_panic(expected = "a charge was lost")]
async fn two_requests_race(sim: Sim) {
    pay_under_faults(sim, Some(Bug::LostUpdate)).await;
}
