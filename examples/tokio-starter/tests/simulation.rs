//! Each test runs once for each of its seeds, on simulated hosts.

use std::time::Duration;

use seedbed::tokio::{Result, Sim};

async fn server() -> Result {
    Ok(tokio_starter::serve("0.0.0.0:7000", "/data".as_ref()).await?)
}

async fn take(id: &str) -> std::io::Result<usize> {
    tokio_starter::take("server:7000", id).await
}

#[seedbed::test]
async fn tickets_survive_a_partition_and_a_crash(sim: Sim) -> Result {
    sim.host("server", server).await;
    assert_eq!(sim.client("alice", take("first")).await?, 0);

    sim.partition("alice", "server");
    assert!(sim.client("alice", take("second")).await.is_err());
    sim.repair("alice", "server");

    sim.crash("server");
    sim.restart("server").await;
    assert_eq!(sim.client("alice", take("second")).await?, 1);
    Ok(())
}

#[seedbed::test(seeds = 30, latency = "1ms..50ms")]
async fn retries_survive_random_faults(sim: Sim) {
    sim.host("server", server).await;
    sim.random_faults();
    sim.client("alice", take_in_order(|ticket, _| format!("{ticket}"))).await;
}

/// A planted bug: a new id for each attempt can use up a number whose answer was lost.
/// Delete `should_panic` to see the failure.
#[seedbed::test(latency = "1ms..50ms")]
#[should_panic(expected = "a number was skipped")]
async fn careless_retries_skip_a_number(sim: Sim) {
    sim.host("server", server).await;
    sim.random_faults();
    sim.client("alice", take_in_order(|ticket, attempt| format!("{ticket}.{attempt}"))).await;
}

/// The only client must get the numbers 0, 1, 2 and so on, whatever fails.
async fn take_in_order(id_of: fn(usize, usize) -> String) {
    for ticket in 0..20 {
        for attempt in 1.. {
            tokio::time::sleep(Duration::from_millis(200)).await;
            match take(&id_of(ticket, attempt)).await {
                Ok(number) => {
                    assert_eq!(number, ticket, "a number was skipped");
                    break;
                }
                Err(error) => println!("attempt {attempt} for ticket {ticket} has failed: {error}"),
            }
        }
    }
}
