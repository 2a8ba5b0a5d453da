//! Wrong tests fail with a clear message, and their correct neighbours pass.

use std::future::pending;

use seedbed::tokio::{Fault, Result, Sim};

use crate::support::{add_hosts, counter, ms};

async fn fail_soon<T>() -> Result<T> {
    tokio::time::sleep(ms(50)).await;
    Err("planted".into())
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "test returned an error: \"planted\"")]
async fn the_body_returns_an_error() -> Result {
    Err("planted".into())
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "put `tokio::time::timeout` around")]
async fn the_body_hangs() {
    pending::<()>().await;
}

#[seedbed::test(seeds = 1, limit = "3s")]
#[should_panic(expected = "test has not returned after 3s")]
async fn the_body_blocks_its_thread() {
    std::thread::sleep(ms(4000));
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "the program on test exited with code 0")]
async fn the_body_exits() {
    std::process::exit(0);
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "the program on server exited with an error: planted")]
async fn a_server_fails_unobserved(sim: Sim) {
    sim.host("server", || async { Err("planted".into()) });
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "alice has a client that returned an error")]
async fn a_dropped_client_fails(sim: Sim) {
    sim.client("alice", fail_soon::<()>());
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "alice has a client that returned an error")]
async fn a_client_fails_before_its_handle_drops(sim: Sim) {
    let _handle = sim.try_client("alice", fail_soon::<u8>());
    sim.sleep(ms(100)).await;
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "alice has a client that returned an error")]
async fn a_forgotten_client_fails(sim: Sim) {
    std::mem::forget(sim.client("alice", fail_soon::<()>()));
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "is unknown: unread-result: at 0.000s, alice has a client whose")]
async fn an_opaque_result_is_unknown(sim: Sim) {
    sim.client("alice", async { "x".parse::<u8>() });
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "alice still runs the client of runtimes/tokio/tests")]
async fn a_dropped_client_hangs(sim: Sim) {
    sim.client("alice", pending::<()>());
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "alice is down, and cannot run the client")]
async fn a_client_never_starts(sim: Sim) {
    sim.client("alice", async {}).await;
    sim.crash("alice");
    sim.client("alice", async {});
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "alice went down before its client returned")]
async fn an_awaited_client_crashes(sim: Sim) {
    let client = sim.client("alice", pending::<()>());
    sim.crash("alice");
    client.await;
}

#[seedbed::test(seeds = 1)]
async fn a_test_may_give_up_on_clients(sim: Sim) {
    sim.client("alice", pending::<()>()).detach();
    sim.client("alice", fail_soon::<()>()).detach();
    sim.client("alice", async { fail_soon::<()>().await.unwrap() }).abort();
    let cancelled = sim.client("alice", async { fail_soon::<()>().await.unwrap() });
    assert!(tokio::time::timeout(ms(10), cancelled).await.is_err());
    assert!(sim.client("alice", fail_soon::<()>()).await.is_err());
}

#[seedbed::test(seeds = 3, stall_max = "0s")]
#[should_panic(expected = "no seed shows that the fault `random` of runtimes/tokio")]
async fn random_faults_never_strike(sim: Sim) {
    sim.host("server", counter).await;
    sim.random_faults();
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "no seed shows that the fault `failed_sync`")]
async fn a_fault_has_no_effect(sim: Sim) {
    sim.host("server", counter).await;
    sim.inject(Fault::failed_sync("server", 1.0));
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "did you mean `server`?")]
async fn a_name_is_misspelt(sim: Sim) {
    sim.host("server", counter);
    sim.crash("sever");
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "at most 1\nat runtimes/tokio/tests/attribute/verdicts.rs")]
async fn an_error_names_the_callers_line(sim: Sim) {
    sim.set_fail_rate(5.0);
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "invalid fault `loss`: unknown")]
async fn a_setting_belongs_to_another_kind(sim: Sim) {
    sim.inject(Fault::loss(0.5).sticky());
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "`server` already has a program")]
async fn a_server_is_added_twice(sim: Sim) {
    sim.host("server", counter);
    sim.host("server", counter);
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "allows only faults of links")]
async fn the_body_cannot_crash(sim: Sim) {
    sim.crash("test");
}

#[seedbed::test(seeds = 1, hosts = 2)]
#[should_panic(expected = "`c` exceeds the limit of 2 hosts")]
async fn there_are_too_many_hosts(sim: Sim) {
    add_hosts(sim, &["a", "b", "c"]);
}

#[seedbed::test(set = "network.los=1%")]
#[should_panic(expected = "did you mean `loss`?")]
async fn a_setting_is_misspelt() {}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "n1 panicked: n1 and n2")]
async fn a_message_keeps_the_words_of_the_test(sim: Sim) {
    sim.client("n1", async { panic!("n1 and n2") });
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "starts before its host goes down")]
async fn a_crash_always_precedes_a_client(sim: Sim) {
    sim.client("alice", fail_soon::<()>());
    sim.bounce("alice");
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "returns or is detached before its host goes down")]
async fn a_crash_always_interrupts_a_client(sim: Sim) {
    sim.client("alice", fail_soon::<()>());
    sim.sleep(ms(40)).await;
    sim.bounce("alice");
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "no seed shows that the server of")]
async fn a_crash_always_precedes_a_server(sim: Sim) {
    sim.host("server", fail_soon);
    sim.crash("server");
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "exited with an error: planted")]
async fn the_last_client_starts_a_failing_server(sim: Sim) {
    sim.client("alice", async move {
        sim.host("server", || async {
            std::fs::File::create("/data/log")?.sync_all()?;
            Err("planted".into())
        });
    });
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "whose `Result` the test never reads")]
async fn an_unread_tuple_has_an_error(sim: Sim) {
    sim.client("alice", async { tokio::join!(fail_soon::<()>(), async {}) });
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "alice has a client that returned an error")]
async fn an_unread_success_has_an_error(sim: Sim) {
    sim.try_client("alice", async { Ok(tokio::time::timeout(ms(900), fail_soon::<()>()).await?) });
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "a crashed host never releases a shared lock")]
async fn a_crashed_host_holds_a_lock(sim: Sim) {
    let lock = std::sync::Arc::new(tokio::sync::Mutex::new(()));
    let guard = lock.clone().lock_owned();
    sim.client("alice", async { (guard.await, pending::<()>().await) }).detach();
    sim.sleep(ms(100)).await;
    sim.crash("alice");
    drop(lock.lock().await);
}
