//! The body and each client of a test have their own copy of each static counter.

use std::sync::LazyLock;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::SeqCst;

use seedbed::tokio::Sim;

static ERRORS: AtomicU64 = AtomicU64::new(0);

fn count(errors: u64) {
    ERRORS.fetch_add(errors, SeqCst);
}

fn errors() -> u64 {
    ERRORS.load(SeqCst)
}

fn reset() {
    ERRORS.store(0, SeqCst);
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "the body reads the static `races::counters::ERRORS`, but app has")]
async fn an_assertion_that_cannot_fail_is_unknown(sim: Sim) {
    reset();
    sim.client("app", async { count(256) }).await;
    sim.bounce("app").await;
    assert_eq!(errors(), 0);
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "is unknown: shared-value")]
async fn an_assertion_that_cannot_hold_is_unknown(sim: Sim) {
    sim.client("app", async { count(1) }).await;
    assert_eq!(errors(), 1);
}

#[seedbed::test(seeds = 1)]
async fn a_client_reads_the_copy_of_its_host(sim: Sim) {
    let before = errors();
    sim.client("app", async { count(1) }).await;
    assert_eq!(sim.client("app", async { errors() }).await, before + 1);
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "checker reads the static `races::counters::ERRORS`, but app has")]
async fn an_assertion_of_another_client_that_cannot_fail_is_unknown(sim: Sim) {
    sim.host("app", || async {
        count(1);
        std::future::pending().await
    })
    .await;
    sim.client("checker", async { assert_eq!(errors(), 0) }).await;
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "is unknown: shared-value")]
async fn an_assertion_of_another_client_that_cannot_hold_is_unknown(sim: Sim) {
    sim.client("app", async { count(1) }).await;
    sim.client("checker", async { assert_eq!(errors(), 1) }).await;
}

#[seedbed::test(seeds = 1)]
async fn each_client_may_check_its_own_count(sim: Sim) {
    sim.client("unlucky", async { count(1) }).await;
    for name in ["lucky", "unlucky"] {
        assert!(sim.client(name, async { errors() }).await < 2);
    }
}

static SIZE_LIMIT: AtomicU64 = AtomicU64::new(0);

fn size_limit() -> u64 {
    SIZE_LIMIT.load(SeqCst)
}

#[seedbed::test(seeds = 1)]
async fn a_client_may_keep_the_default_of_a_setting(sim: Sim) {
    sim.client("app", async { SIZE_LIMIT.store(512, SeqCst) }).await;
    assert_eq!(sim.client("other", async { size_limit() }).await, 0);
}

#[seedbed::test(seeds = 1)]
async fn the_body_may_count_for_itself(sim: Sim) {
    sim.client("app", async { count(5) }).await;
    let before = errors();
    count(1);
    assert_eq!(errors(), before + 1);
}

static LAZY: [LazyLock<AtomicU64>; 2] = [LazyLock::new(|| 0.into()), LazyLock::new(|| 30.into())];

fn settings() -> [u64; 2] {
    LAZY.each_ref().map(|setting| setting.load(SeqCst))
}

#[seedbed::test(seeds = 1)]
async fn a_lazy_initialisation_is_no_change(sim: Sim) {
    assert_eq!(sim.client("app", async { settings() }).await, settings());
}
