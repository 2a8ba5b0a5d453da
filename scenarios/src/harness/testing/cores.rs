//! Divides the cores among the tests that run at the same time.
//!
//! nextest gives each test a process of its own, so the tests count each other with file locks.
//! Each holds the lock of one file in cargo's `target` while it runs.

use std::env;
use std::fs::{self, File};
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use crate::harness::machine::cores;
use crate::sweep::stopwatch::Stopwatch;

/// A count of the running tests is good for this long.
const RECOUNT_SECONDS: f64 = 0.05;

/// The claim of one test to its part of the machine.
pub(super) struct CoreShare {
    cores: usize,
    /// This test's lock. `None` if there are more tests than cores.
    own: Option<File>,
    others: Vec<File>,
    /// The latest result of [`CoreShare::jobs`], and its age.
    latest: Mutex<Option<(usize, Stopwatch)>>,
}

impl CoreShare {
    /// Joins the tests of this folder. If it is not writable, the test takes all cores.
    pub(super) fn join(folder: &Path, cores: usize) -> CoreShare {
        let _ = fs::create_dir_all(folder);
        let open = |number: usize| File::create(folder.join(number.to_string())).ok();
        let mut others = Vec::from_iter((0..cores).filter_map(open));
        let own = others.iter().position(|file| file.try_lock().is_ok());
        let own = own.map(|index| others.remove(index));
        CoreShare { cores, own, others, latest: Mutex::default() }
    }

    /// The number of runs that this test may make at once, which is at least 1.
    pub(super) fn jobs(&self) -> usize {
        let mut latest = self.latest.lock().unwrap_or_else(PoisonError::into_inner);
        latest.take_if(|(_, age)| age.seconds() > RECOUNT_SECONDS);
        latest.get_or_insert_with(|| (self.count_jobs(), Stopwatch::start())).0
    }

    fn count_jobs(&self) -> usize {
        let is_free = |file: &&File| file.try_lock_shared().is_ok() && file.unlock().is_ok();
        let other_tests = self.others.len() - self.others.iter().filter(is_free).count();
        (self.cores / (other_tests + 1)).max(1)
    }
}

impl Drop for CoreShare {
    /// The process of a run may have inherited the file, so closing it is not enough.
    fn drop(&mut self) {
        if let Some(own) = &self.own {
            let _ = own.unlock();
        }
    }
}

/// The cores for all tests together. Who limits the threads of the test harness wants no more.
pub(super) fn cores_of_tests() -> usize {
    let mut arguments = env::args().skip_while(|word| !word.starts_with("--test-threads"));
    let flag = arguments.next().and_then(|word| match word.split_once('=') {
        Some((_, count)) => Some(count.to_owned()),
        None => arguments.next(),
    });
    let variable = |name| env::var(name).ok();
    let limit = flag.or(variable("NEXTEST_TEST_THREADS")).or(variable("RUST_TEST_THREADS"));
    limit.and_then(|count| count.parse().ok()).unwrap_or(usize::MAX).clamp(1, cores())
}

#[test]
fn tests_divide_the_cores_while_they_run() {
    let folder = tempfile::tempdir().unwrap();
    let join = || CoreShare::join(folder.path(), 4);
    let first = join();
    assert_eq!(first.count_jobs(), 4);
    let second = join();
    assert_eq!([first.count_jobs(), second.count_jobs()], [2, 2]);
    let crowd = [join(), join(), join()];
    assert_eq!([first.count_jobs(), crowd[2].count_jobs()], [1, 1]);
    drop((second, crowd));
    assert_eq!(first.count_jobs(), 4);
}
