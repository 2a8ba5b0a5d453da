//! The help, the completions and the short output of the complete program.

use crate::command::TestDir;

/// Runs a command in a new folder, checks its exit code, and returns all that it printed.
#[track_caller]
fn run(line: &str, code: i32) -> String {
    let output = TestDir::new().run(line);
    assert_eq!(output.code, code, "{line}: {output:?}");
    output.stdout + &output.stderr
}

/// The commands that `--help` lists.
fn commands() -> Vec<String> {
    let help = run("--help", 0);
    let (groups, _) = help.split_once("Options:").unwrap();
    let rows = groups.lines().filter_map(|line| line.strip_prefix("  "));
    rows.map(|row| row.split(' ').next().unwrap().to_owned()).collect()
}

#[track_caller]
fn assert_narrow(text: &str) {
    assert_eq!(text.lines().find(|line| line.chars().count() > 100), None);
}

#[test]
fn each_help_fits_100_columns() {
    assert_narrow(&run("maelstrom", 2));
    let others = ["", "maelstrom test", "maelstrom glomers"].map(str::to_owned);
    for command in commands().into_iter().chain(others) {
        assert_narrow(&run(&format!("{command} --help"), 0));
        assert_narrow(&run(&format!("{command} -h"), 0));
    }
}

#[test]
fn completions_cover_the_visible_commands() {
    for shell in ["bash", "zsh", "fish", "elvish", "powershell"] {
        let script = run(&format!("completions {shell}"), 0);
        assert!(commands().iter().all(|command| script.contains(command)), "{shell}");
        assert!(script.contains("bin-width") && !script.contains("digests-of-runs"), "{shell}");
    }
    assert!(run("completions dos", 2).contains("bash"));
}

#[test]
fn a_run_fits_half_a_screen() {
    for (name, code) in
        [("raft/quickstart", 0), ("--protocol raft", 0), ("raft/bugs/commit-by-half", 100)]
    {
        let short = run(&format!("run {name}"), code);
        assert!(short.lines().count() <= 14 && short.contains("\n  next  "), "{short}");
        // A key event stays on one line, however long its message is.
        let is_field = |line: &&str| !line.starts_with("       ");
        assert_narrow(&Vec::from_iter(short.lines().filter(is_field)).join("\n"));
        let long = run(&format!("run {name} -v"), code);
        assert!(long.contains("\n  measures  "), "{long}");
        let is_abridged = |line: &str| line.contains("-v adds") || line.contains("skipped");
        // A long list continues on indented lines.
        let unwrap = |text: &str| text.replace(&format!("\n{:13}", ""), " ");
        let (short, long) = (unwrap(&short), unwrap(&long));
        assert!(short.lines().all(|line| long.contains(line) || is_abridged(line)));
    }
}

#[test]
fn an_error_about_the_protocol_says_what_to_choose() {
    assert!(run("run --protocol rafft", 2).contains("(from `--protocol rafft`)"));
    assert!(run("sweep --protocol crdt", 2).contains("`g-counter`"));
    assert!(run("explain baselines/compared", 2).contains("add --protocol with one of "));
}

#[test]
fn check_history_writes_junit_and_keeps_earlier_files() {
    let folder = TestDir::new();
    for (file, value) in [("good.edn", "1"), ("bad.edn", "2")] {
        let read = ":process 0, :f :read";
        folder.write(
            file,
            format!("{{{read}, :type :invoke}}\n{{{read}, :type :ok, :value {value}}}\n"),
        );
    }
    let check = "check-history good.edn bad.edn missing.edn --model register --initial 1";
    for output in ["--junit x.xml", "--out x.html"] {
        assert_eq!(folder.run(&format!("{check} {output}")).code, 3);
        assert_eq!(folder.run(&format!("{check} {output}")).code, 2);
    }
    let junit = std::fs::read_to_string(folder.path("x.xml")).unwrap();
    for count in [r#"tests="3""#, r#"failures="1""#, r#"errors="1""#] {
        assert!(junit.contains(count), "{junit}");
    }
    assert!(run(&format!("{check} --quiet-from 1s"), 2).contains("needs --level"));
}

#[test]
fn one_output_cannot_replace_another() {
    for line in [
        "run raft/calm --trace a.jsonl --history ./a.jsonl",
        "run raft/calm --out a --trace a/run.json",
        "sweep raft/calm --seeds 2 --out a --junit a/results.jsonl",
    ] {
        assert!(run(line, 2).contains("is named for two outputs"), "{line}");
    }
}

#[test]
fn resuming_replaces_no_unrelated_file() {
    let folder = TestDir::new();
    for (line, code) in [
        ("copy raft/calm --out a.json", 0),
        ("shrink paxos/amnesia --for 1ms --out a.txt", 0),
        ("shrink paxos/amnesia --for 1ms --out a.txt", 0),
        ("shrink paxos/amnesia --for 1ms --out a.json", 2),
        ("sweep paxos/quickstart --seeds 1 --out b --junit b.xml", 0),
        ("sweep paxos/quickstart --seeds 1 --out b --resume --junit b.xml", 0),
        ("sweep paxos/quickstart --seeds 1 --out b --resume --junit a.json", 2),
    ] {
        let output = folder.run(line);
        assert_eq!(output.code, code, "{line}: {output:?}");
    }
}
