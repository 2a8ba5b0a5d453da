//! The code of docs/guides/tokio-races.md.

use std::sync::Arc;

use seedbed::tokio::Sim;
use tokio::sync::Mutex;
use tokio::task::JoinSet;

async fn deposit(balance: Arc<Mutex<u32>>) {
    let old = *balance.lock().await;
    *balance.lock().await = old + 1;
}

#[seedbed::test(flavor = "multi_thread")]
#[should_panic(expected = "a deposit is lost")]
async fn two_deposits_race(sim: Sim) {
    let bank = async {
        let balance = Arc::new(Mutex::new(0));
        let tasks = [deposit(balance.clone()), deposit(balance.clone())];
        JoinSet::from_iter(tasks).join_all().await;
        assert_eq!(*balance.lock().await, 2, "a deposit is lost");
    };
    sim.client("bank", bank).await;
}
