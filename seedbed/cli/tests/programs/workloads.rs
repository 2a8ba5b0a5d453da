//! The examples pass and fail in short runs. `cargo xtask audit maelstrom` runs the whole
//! challenges.

use std::fs;

use crate::programs::{
    ECHO, HANDLER, PYTHON, assert_says, folder_with_node, ready_folder, repository,
};

/// The options that start an example.
fn example(path: &str) -> String {
    let path = repository("examples/real/maelstrom").join(path);
    format!("--seeds 1 --bin {PYTHON} {}", shlex::try_quote(path.to_str().unwrap()).unwrap())
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_passing_test_leaves_statistics_and_logs() {
    let handler = format!("{HANDLER}; print('served', file=sys.stderr)");
    let folder = folder_with_node(HANDLER, &handler);
    assert_says(&folder.run(ECHO), 0, &["1 pass", "statistics"]);
    let log = fs::read_to_string(folder.path("store/latest/node-logs/n0.log")).unwrap();
    assert!(log.contains("served"), "{log}");
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_broadcast_needs_retries_to_survive_partitions() {
    let folder = ready_folder();
    let test = "maelstrom test -w broadcast --nodes n1,n2 --time-limit 3 --rate 50 \
                --nemesis partition --nemesis-interval 1 --set params.recovery=2s";
    let correct = folder.run(&format!("{test} {}", example("python/broadcast.py")));
    assert_says(&correct, 0, &["faults partition"]);
    let wrong = folder.run(&format!("{test} {}", example("wrong/3c_no_retry.py")));
    assert_says(&wrong, 100, &["nothing-lost"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn seeds_generate_worlds_for_a_program() {
    let folder = folder_with_node(HANDLER, HANDLER);
    let sweep = "sweep --protocol maelstrom --program ./node --set params.workload=echo --seeds 2";
    assert_says(&folder.run(sweep), 0, &["2 pass"]);
}
