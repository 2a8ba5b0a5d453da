//! The name of this file, and so of its crate, begins like those of seedbed's own crates.

use std::sync::{Arc, Mutex};

use seedbed::tokio::Sim;
use tokio::task::JoinSet;

async fn deposit(balance: Arc<Mutex<u32>>) {
    let old = *balance.lock().unwrap();
    *balance.lock().unwrap() = old + 1;
}

#[seedbed::test(flavor = "multi_thread")]
#[should_panic(expected = "a deposit is lost")]
async fn the_name_of_the_file_hides_no_race(sim: Sim) {
    let bank = async {
        let balance = Arc::new(Mutex::new(0));
        JoinSet::from_iter([deposit(balance.clone()), deposit(balance.clone())]).join_all().await;
        assert_eq!(*balance.lock().unwrap(), 2, "a deposit is lost");
    };
    sim.client("bank", bank).await;
}
