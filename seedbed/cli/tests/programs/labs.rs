//! The labs in Python. `cargo xtask audit labs/python` grades all of their tests.

use std::fs;

use crate::command::{TestDir, repository};
use crate::programs::{PYTHON, assert_says, ready_folder};

/// A folder with the skeleton of the key/value lab in `my-kv`, and a solution in place of it.
fn folder_with_solution() -> TestDir {
    let folder = ready_folder();
    assert_says(&folder.run("new --lab kv --language python"), 0, &["--program ./store.py"]);
    for name in ["raft.py", "store.py"] {
        let solution = fs::read(repository("labs/solutions/python").join(name)).unwrap();
        folder.write(&format!("my-kv/{name}"), solution);
    }
    folder
}

fn grade(lab: &str, test: &str) -> String {
    let file = if lab == "kv" { "store.py" } else { "raft.py" };
    format!("grade {test} --lab {lab} --program {PYTHON} -- -S my-kv/{file}")
}

pub(crate) fn edit(folder: &TestDir, name: &str, part: &str, replacement: &str) {
    let text = fs::read_to_string(folder.path(name)).unwrap();
    assert!(text.contains(part));
    folder.write(name, text.replace(part, replacement));
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_solution_passes_crashes_and_snapshots() {
    let folder = folder_with_solution();
    assert_says(&folder.run(&grade("raft", "snapshot-all-crash")), 0, &["score 1 of 1"]);
    assert_says(&folder.run(&grade("kv", "put-get-append")), 0, &["score 8 of 8"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_power_failure_loses_what_was_not_synced() {
    let folder = folder_with_solution();
    edit(&folder, "my-kv/lab.py", "os.fsync(descriptor)", "pass");
    assert_says(&folder.run(&grade("raft", "power-failures")), 100, &["FAIL power-failures"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn the_commands_of_a_grading_run() {
    let folder = folder_with_solution();
    edit(&folder, "my-kv/raft.py", "import lab\n", "import lab\nprint('hello')\n");
    crate::pasting::paste_all(&folder, &grade("raft", "initial-election"), "out", &["replay"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_stray_print_is_quoted() {
    let folder = folder_with_solution();
    edit(&folder, "my-kv/raft.py", "import lab\n", "import lab\nprint('hello')\n");
    let output = folder.run(&grade("raft", "basic-agree"));
    assert_says(&output, 100, &["well-formed", "line: hello", "standard error"]);
}

#[test]
fn grading_needs_a_solution() {
    let folder = TestDir::new();
    assert_says(&folder.run("grade"), 2, &["found no solution", "new --lab"]);
    assert_says(&folder.run("grade --lab mapreduce --program sh"), 2, &["only solutions in Rust"]);
}
