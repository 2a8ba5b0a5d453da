//! A test with workers finds no race in an optimised package, so it must not pass.

use seedbed::internal::{TestOptions, TestPackage, install_body, run_test};

/// Runs an empty test, as the attribute would in a package that `--release` has optimised.
fn run_optimised(workers: usize) {
    let options = TestOptions::new("races::optimised").seeds(1).worker_threads(workers);
    let test = options.define(|| {
        let package = TestPackage {
            name: Some("my-bank"),
            optimised_profile: Some("release"),
            ..TestPackage::default()
        };
        install_body(package, |_| Box::pin(async { Ok(()) }))
    });
    run_test(test, false);
}

#[test]
#[should_panic(expected = "[profile.release.package.my-bank]\nopt-level = 0")]
fn several_workers_make_the_test_unknown() {
    run_optimised(2);
}

#[test]
fn one_worker_asks_for_no_races() {
    run_optimised(1);
}
