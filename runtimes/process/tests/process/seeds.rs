//! The seed decides all that varies between real runs.

use std::collections::{BTreeSet, HashSet};
use std::fs::File;
use std::io::Read as _;
use std::sync::Mutex;
use std::time::{Instant, SystemTime};
use std::{process, thread};

use crate::guest::guest;
use crate::host::say;

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn one_seed_repeats_clocks_random_numbers_and_addresses() {
    let cluster = guest(|| {
        let mut bytes = [0; 8];
        File::open("/dev/urandom").unwrap().read_exact(&mut bytes).unwrap();
        say(u64::from_le_bytes(bytes));
        say(format!("{:?}", HashSet::<u8>::from_iter(0..20)));
        say(format!("{:?} {:?}", Instant::now(), SystemTime::now()));
        say(format!("{} {:p} {:p}", process::id(), &bytes, Box::new(1)));
    });
    let [first, again, other] = [1, 1, 2].map(|seed| cluster.run(seed));
    assert_eq!(first.lines().len(), 4);
    assert_eq!(first.lines(), again.lines());
    assert_eq!(first.sim.digest(), again.sim.digest());
    assert_ne!(first.lines()[0], other.lines()[0]);
    assert_ne!(first.lines()[1], other.lines()[1]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn the_seed_orders_the_threads() {
    let cluster = guest(|| {
        let order = &Mutex::new(String::new());
        thread::scope(|scope| {
            for name in ['a', 'b', 'c'] {
                scope.spawn(move || {
                    for _ in 0..3 {
                        order.lock().unwrap().push(name);
                        thread::yield_now();
                    }
                });
            }
        });
        say(order.lock().unwrap());
    });
    let order = |seed| cluster.run(seed).lines()[0].clone();
    let orders = Vec::from_iter((0..6).map(order));
    assert!(BTreeSet::from_iter(&orders).len() >= 3, "{orders:?}");
    assert_eq!(Vec::from_iter((0..6).map(order)), orders);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn the_program_sees_the_configured_cores() {
    let mut cluster = guest(|| say(thread::available_parallelism().unwrap()));
    cluster.spec.options.cpus = 7;
    assert_eq!(cluster.run(0).lines(), ["7"]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn extra_calls_do_not_change_the_random_bytes() {
    let mut cluster = guest(|| {
        if std::env::var_os("EXTRA").is_some() {
            std::thread::sleep(std::time::Duration::from_millis(1));
        }
        let (mut device, mut bytes) = (std::fs::File::open("/dev/urandom").unwrap(), [0; 8]);
        std::io::Read::read_exact(&mut device, &mut bytes).unwrap();
        say(u64::from_le_bytes(bytes));
    });
    let plain = cluster.run(0);
    cluster.spec.environment.insert("EXTRA".to_owned(), String::new());
    assert_eq!(plain.lines(), cluster.run(0).lines());
}
