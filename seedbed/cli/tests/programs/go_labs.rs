//! `grade` in our own stand-ins for the folders of MIT's course.

use std::fs;

use seedbed_extent::extent;

use crate::command::{TestDir, repository};
use crate::programs::labs::edit;
use crate::programs::{assert_says, ready_folder};

const RAFT: &str = "src/raft/raft.go";
const TAIL_CHECK: &str = "if rf.hasEntry(index, term) {";

/// Our skeleton has the layout of 2023 and 2024.
fn folder_with_solution() -> TestDir {
    let folder = ready_folder();
    assert_says(&folder.run("new --lab raft --language go"), 0, &["grade"]);
    fs::rename(folder.path("my-raft"), folder.path("src")).unwrap();
    folder.write(RAFT, fs::read(repository("labs/solutions/go/raft.go")).unwrap());
    folder
}

fn folder_before_2023() -> TestDir {
    let folder = folder_with_solution();
    for file in [RAFT, "src/raft/persister.go"] {
        edit(&folder, file, "Save(", "SaveStateAndSnapshot(");
    }
    folder
}

#[test]
#[ignore = "needs Go and user namespaces"]
fn a_mistake_gets_its_rule_and_replays() {
    let folder = folder_with_solution();
    assert_says(&folder.run("grade snapshot-drops-tail"), 0, &["2023 or 2024", "score 1 of 1"]);
    edit(&folder, RAFT, TAIL_CHECK, "if index <= rf.lastIndex() {");
    let output = folder.run("grade snapshot-drops-tail");
    assert_says(&output, 100, &["log-matching", "Figure 3"]);
    assert_says(&folder.run(replay_in(&output.stdout)), 100, &["log-matching"]);
}

#[test]
#[ignore = "needs Go and user namespaces"]
fn a_deadlock_with_the_service_is_explained() {
    let folder = folder_with_solution();
    edit(&folder, RAFT, "rf.mu.Unlock()\n\t\tapplied <- message", "applied <- message");
    edit(&folder, RAFT, "for {\n\t\trf.mu.Lock()", "for rf.mu.Lock(); ; {");
    assert_says(&folder.run("grade snapshot-install"), 100, &["do not hold a lock"]);
}

#[test]
#[ignore = "needs Go and user namespaces"]
fn a_fixed_seed_and_a_misleading_field_get_no_blame() {
    let folder = folder_with_solution();
    folder.write(
        "src/raft/seed.go",
        "package raft\nimport \"math/rand\"\nvar dice = rand.New(rand.NewSource(1))",
    );
    edit(&folder, RAFT, "rand.Int63n", "(*rand.Rand)(dice).Int63n");
    edit(&folder, RAFT, "persister *Persister\n", "persister *Persister; heard int\n");
    edit(&folder, RAFT, "rf.commitIndex = index", "rf.commitIndex, rf.heard = index, index");
    edit(
        &folder,
        RAFT,
        "index := request.Prev",
        "rf.heard = request.CommitIndex; index := request.Prev",
    );
    let report = ["pass re-election", "not judged", "While rf.heard and rf.commitIndex differ"];
    assert_says(&folder.run("grade re-election rejoin"), 5, &report);
}

#[test]
#[ignore = "needs Go and user namespaces"]
fn a_late_or_split_save_and_a_misuse_of_the_interface_fail() {
    let late =
        "persist() { go rf.save() }\nfunc (rf *Raft) save() { rf.mu.Lock(); defer rf.mu.Unlock()";
    let first = "applied <- ApplyMsg{CommandValid: true}; for {\n\t\trf.mu.Lock()";
    let split = "Save(state.Bytes(), rf.persister.ReadSnapshot()); rf.persister.Save(";
    for (right, wrong, test, reason) in [
        ("Save(", split, "generated-snapshots --seeds 40 --fail-fast", "apply-in-order"),
        ("persist() {", late, "edges --fail-fast", "FAIL"),
        ("lastIndex(), rf.Term, rf.isL", "lastIndex(), 0, rf.isL", "basic-agree", "the term 0"),
        ("for {\n\t\trf.mu.Lock()", first, "basic-agree", "index 0"),
    ] {
        let folder = folder_with_solution();
        edit(&folder, RAFT, right, wrong);
        assert_says(&folder.run(&format!("grade {test}")), 100, &[reason]);
    }
}

fn replay_in(text: &str) -> &str {
    text[text.rfind("replay ").unwrap()..].lines().next().unwrap()
}

#[test]
#[ignore = "needs Go and user namespaces"]
fn a_field_with_another_meaning_is_used_only_if_the_student_names_it() {
    let folder = folder_with_solution();
    edit(&folder, RAFT, "= request.Candidate", "= request.Candidate + 1");
    edit(&folder, RAFT, "VotedFor = rf.me", "VotedFor = rf.me + 1");
    let advice = ["VotedFor was 2", "not judged", "SeedbedReport", "incomplete score 0 of 1"];
    assert_says(&folder.run("grade two-candidates"), 5, &advice);

    let report = "package raft
        func (rf *Raft) SeedbedReport() (_, _, _ int, terms []int) {
            for _, entry := range rf.Log[1:] { terms = append(terms, entry.Term) }
            return rf.VotedFor - 1, rf.commitIndex, rf.SnapshotIndex, terms
        }";
    folder.write("src/raft/report.go", report);
    let output = folder.run(extent("grade two-candidates vote-after-snapshot", "grade"));
    assert_says(&output, 0, &[extent("(score 2 of 2)", "(score 100 of 100)")]);

    edit(&folder, RAFT, "isFree &&", "(isFree || true) &&");
    assert_says(&folder.run("grade two-candidates"), 100, &["one-vote"]);
    fs::remove_file(folder.path("src/raft/report.go")).unwrap();
    assert_says(&folder.run("grade two-candidates"), 100, &["election-safety"]);
}

#[test]
#[ignore = "needs Go and user namespaces"]
fn a_mistake_that_hides_the_vote_does_not_hide_the_log() {
    let folder = folder_with_solution();
    edit(&folder, RAFT, "= request.Candidate", "= request.Candidate + 1");
    edit(&folder, RAFT, "VotedFor = rf.me", "VotedFor = rf.me + 1");
    // Hiding a field earns no points, even in a test that is about another.
    assert_says(&folder.run("grade snapshot-drops-tail"), 5, &["incomplete score 0 of 1"]);
    edit(&folder, RAFT, TAIL_CHECK, "if index <= rf.lastIndex() {");
    assert_says(&folder.run("grade snapshot-drops-tail"), 100, &["log-matching"]);
}

#[test]
#[ignore = "needs Go and user namespaces"]
fn the_layout_of_2020_has_no_module_and_no_snapshots() {
    let folder = folder_before_2023();
    fs::remove_file(folder.path("src/go.mod")).unwrap();
    edit(&folder, RAFT, "lab/labrpc", "../labrpc");
    edit(&folder, RAFT, "SnapshotValid", "isOwn");
    edit(&folder, RAFT, ") Snapshot(", ") trim(");
    let output = folder.run("grade basic-agree snapshot-all-crash");
    assert_says(&output, 0, &["of 2020", "skipped", "score 2 of 2"]);
    edit(&folder, RAFT, TAIL_CHECK, "if typo {");
    let output = folder.run("grade");
    assert_says(&output, 3, &["raft/raft.go:", "undefined: typo"]);
    assert!(!output.stderr.contains("overlay"), "{}", output.stderr);
    assert!(!folder.path("src/go.mod").exists());
}

#[test]
#[ignore = "needs Go and user namespaces"]
fn the_service_of_2021_asks_before_it_installs_a_snapshot() {
    let folder = folder_before_2023();
    let method = "package raft\nfunc (*Raft) CondInstallSnapshot(_, _ int, _ []byte) bool";
    for (answer, code) in [(true, 0), (false, 100)] {
        folder.write("src/raft/install.go", format!("{method} {{ return {answer} }}"));
        assert_says(&folder.run("grade snapshot-install"), code, &["of 2021"]);
    }
}

#[test]
#[ignore = "needs Go and user namespaces"]
fn only_in_2021_may_a_snapshot_overtake_a_command() {
    let method = "package raft\nfunc (*Raft) CondInstallSnapshot(_, _ int, _ []byte) bool";
    // After each snapshot, the solution also applies the command at `stale`.
    let folder_with = |stale: &str| {
        let folder = folder_before_2023();
        folder.write("src/raft/install.go", format!("{method} {{ return true }}"));
        edit(&folder, RAFT, "var message ApplyMsg", "var message ApplyMsg; before := index");
        let command = format!("ApplyMsg{{CommandValid: true, CommandIndex: {stale}}}");
        let send =
            format!("applied <- message; if message.SnapshotValid {{ applied <- {command} }}");
        edit(&folder, RAFT, "applied <- message", &send);
        folder
    };
    let grade = |folder: &TestDir| folder.run("grade snapshot-install");
    let overtaken = folder_with("before + 1");
    assert_says(&grade(&overtaken), 0, &["of 2021"]);
    overtaken.write(
        "src/raft/config.go",
        "package raft\ntype config int\nfunc (config) ingestSnap() {}",
    );
    assert_says(&grade(&overtaken), 100, &["of 2022", "apply-in-order"]);
    assert_says(&grade(&folder_with("before")), 100, &["of 2021", "apply-in-order"]);
}

#[test]
#[ignore = "needs Go and user namespaces"]
fn the_layouts_since_2025_have_other_packages() {
    let folder = folder_with_solution();
    for package in ["src/main", "src/raft1", "src/raftapi"] {
        fs::create_dir(folder.path(package)).unwrap();
    }
    edit(&folder, RAFT, r#""lab/labrpc""#, r#""lab/labrpc"; "lab/raftapi"; "lab/tester1""#);
    edit(&folder, RAFT, "*Persister", "*tester.Persister");
    edit(&folder, RAFT, "ApplyMsg) *Raft", "ApplyMsg) raftapi.Raft");
    edit(&folder, "src/raft/persister.go", "package raft", "package tester");
    folder.write(
        "src/raftapi/api.go",
        "package raftapi\ntype Raft interface{ GetState() (int, bool) }",
    );
    fs::rename(folder.path(RAFT), folder.path("src/raft1/raft.go")).unwrap();
    fs::rename(folder.path("src/raft"), folder.path("src/tester1")).unwrap();
    assert_says(&folder.run("grade snapshot-all-crash"), 0, &["of 2025", "score 1 of 1"]);

    let test = r#"package raft
        import ("os/exec"; "testing")
        func TestServer3A(t *testing.T) {
            if err := exec.Command("../main/raft1d").Run(); err != nil { t.Fatal(err) }
        }"#;
    folder.write("src/raft1/raft_test.go", test);
    folder.write("src/main/raft1d.go", "package main\nfunc main() {}");
    assert_says(&folder.run("grade --go-test"), 0, &["of 2026", "pass TestServer3A"]);
}

#[test]
#[ignore = "needs Go and user namespaces"]
fn a_rare_failure_of_the_folders_own_test_replays() {
    let test = r#"package raft
        import ("crypto/rand"; "fmt"; "math/big"; "testing"; "time")
        func TestSplitVote2A(t *testing.T) {
            expired := make(chan time.Time, 2)
            for server := 0; server < 2; server++ {
                ticks, _ := rand.Int(rand.Reader, big.NewInt(100))
                fmt.Println("server", server, "waits for", ticks, "ticks")
                timeout := time.Duration(ticks.Int64()) * 100 * time.Millisecond
                time.AfterFunc(timeout, func() { expired <- time.Now() })
            }
            if first := <-expired; (<-expired).Sub(first) < 50*time.Millisecond {
                t.Fatal("a split vote")
            }
        }"#;
    let folder = folder_with_solution();
    folder.write("src/raft/raft_test.go", test);
    let output = folder.run("grade --go-test --seeds 2000 --fail-fast");
    assert_says(&output, 100, &["FAIL TestSplitVote2A", "a split vote"]);
    let log = output.stdout.split_whitespace().find(|word| word.ends_with(".log")).unwrap();
    assert!(fs::read_to_string(folder.path(log)).unwrap().contains("s n1 server 0 waits"));
    assert_says(&folder.run(replay_in(&output.stdout)), 100, &["server 1 waits", "a split vote"]);
}

#[test]
#[ignore = "needs Go and user namespaces"]
fn a_client_without_pauses_lets_time_pass() {
    let test = r#"package kvraft
        import ("lab/labrpc"; "testing"; "time")
        func TestRetry3A(t *testing.T) {
            for timeout := time.After(time.Second); len(timeout) == 0; {
                new(labrpc.ClientEnd).Call("Store.Get", nil, nil)
            }
        }
        func TestLater3A(t *testing.T) { t.Skip() }
        func TestSpeed3A(t *testing.T) { t.Fatal("too slow") }"#;
    let folder = folder_with_solution();
    edit(&folder, "src/labrpc/labrpc.go", "panic(", "return false //");
    fs::create_dir(folder.path("src/kvraft")).unwrap();
    folder.write("src/kvraft/store_test.go", test);
    assert_says(&folder.run("grade --lab kv"), 0, &["pass TestRetry3A", "skipped", "score 1 of 1"]);
}

#[test]
#[ignore = "needs Go and user namespaces"]
fn a_folder_that_cannot_run_gets_the_reason() {
    let folder = folder_with_solution();
    assert_says(&folder.run("grade --lab mapreduce"), 2, &["plugins"]);
    assert_says(&folder.run("grade --lab kv"), 2, &["unknown layout", "`kvraft`"]);
    edit(&folder, RAFT, TAIL_CHECK, "if typo {");
    assert_says(&folder.run("grade"), 3, &["raft/raft.go:", "undefined: typo"]);
}
