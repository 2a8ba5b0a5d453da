//! Convergence times and message counts, without any option.

use std::fs;
use std::path::Path;

use super::run;

fn read(folder: &Path, file: &str) -> String {
    fs::read_to_string(folder.join(file)).unwrap()
}

/// The first number with this key in a JSON text.
fn number(json: &str, key: &str) -> Option<f64> {
    let (_, rest) = json.split_once(&format!("\"{key}\":"))?;
    rest.split([',', '}']).next()?.trim().parse().ok()
}

/// Writes `raft.json`: five hosts without clients, which heal at 8 s.
fn write_raft(folder: &Path, fault: &str) {
    let scenario = format!(
        r#"{{ "format_version": 1, "name": "a", "protocol": "raft", "nodes": 5,
            "faults": [{fault}], "end": {{ "heal_at": "8s", "settle": "10s" }} }}"#
    );
    fs::write(folder.join("raft.json"), scenario).unwrap();
}

#[test]
fn a_sweep_prints_its_main_measure_and_opens_its_page_with_it() {
    let folder = tempfile::tempdir().unwrap();
    for (name, title) in [
        ("raft", "Failover time"),
        ("kv", "Failover time"),
        ("gossip", "Spread time"),
        ("mapreduce", "Job time"),
    ] {
        let text =
            run(folder.path(), &format!("sweep {name}/quickstart --seeds 8 --out {name}"), 0);
        assert!(
            text.contains(&title.to_lowercase()) && text.contains("messages until idle"),
            "{text}"
        );
        let page = read(folder.path(), &format!("{name}/index.html"));
        let (opening, _) = page.split_once("<h2>Scenarios").unwrap();
        assert!(opening.contains(&format!("The median {} is", title.to_lowercase())), "{name}");
        let plots: Vec<&str> = opening.split("<figure").skip(1).collect();
        assert!(plots[0].contains(title) && plots[1].contains("by kind"), "{name}");
        assert!(opening.contains("Messages by kind over virtual time"), "{name}");
    }
}

#[test]
fn every_loss_of_the_leader_is_a_failover() {
    let folder = tempfile::tempdir().unwrap();
    let failover = |fault: &str| {
        write_raft(folder.path(), fault);
        number(&run(folder.path(), "run raft.json --format json", 0), "failover_time_ns")
    };
    for fault in [
        r#"{ "crash": { "at": "3s", "select": "leader" } }"#,
        r#"{ "pause": { "at": "3s", "select": "leader", "for": "3s" } }"#,
        r#"{ "partition": { "at": "3s", "groups": [["leader"], ["rest"]] } }"#,
    ] {
        // It includes an election timeout, but not the idle time since the last commit.
        let time = failover(fault).expect(fault);
        assert!((150e6..1e9).contains(&time), "{fault}: {time}");
    }
    assert_eq!(failover(r#"{ "crash": { "at": "3s", "select": "follower" } }"#), None);
}

#[test]
fn an_interval_that_never_ends_is_unfinished() {
    let folder = tempfile::tempdir().unwrap();
    write_raft(folder.path(), r#"{ "crash": { "at": "3s", "select": "leader" } }"#);
    for (arguments, name) in [
        ("raft.json --until 3010ms", "failover_time_ns"),
        ("mapreduce/quickstart --until 200ms", "job_time_ns"),
    ] {
        let text = run(folder.path(), &format!("run {arguments} -v"), 5);
        let line = text.lines().find(|line| line.contains("unfinished")).expect(&text);
        assert!(line.contains(name), "{text}");
    }
    let sweep = "sweep gossip/quickstart --seeds 2 --set params.anti_entropy=null \
                 --set checks=[\"nothing-lost\"]";
    let text = run(folder.path(), sweep, 100);
    for label in ["spread time", "time until idle"] {
        let row = text.lines().find(|line| line.contains(label)).expect(&text);
        assert!(row.ends_with("never  2 runs never finished"), "{row}");
    }
}

#[test]
fn settle_changes_neither_costs_nor_axes() {
    let folder = tempfile::tempdir().unwrap();
    for name in ["raft", "kv", "gossip", "mapreduce"] {
        let [short, long] = ["100s", "200s"].map(|settle| {
            let out = format!("{name}-{settle}");
            let sweep = format!("sweep {name}/quickstart --seeds 2 --set end.settle={settle}");
            let text = run(folder.path(), &format!("{sweep} --out {out}"), 0);
            let cost = text.lines().find(|line| line.contains("per operation")).unwrap();
            let page = read(folder.path(), &format!("{out}/index.html"));
            let (opening, _) = page.split_once("<h2>Scenarios").unwrap();
            let (_, plots) = opening.split_once("<figure").unwrap();
            // The captions name the setting.
            [cost.to_owned(), plots.replace(settle, "")]
        });
        assert_eq!(short, long, "{name}");
    }
}

#[test]
fn jobs_and_shards_agree_on_the_sample_of_series() {
    let folder = tempfile::tempdir().unwrap();
    for flags in ["--jobs 1 --out whole", "--jobs 3 --shard 1/2 --out a", "--shard 2/2 --out b"] {
        run(folder.path(), &format!("sweep gossip/quickstart --seeds 24 {flags}"), 0);
    }
    run(folder.path(), "merge b a --out merged", 0);
    let rows = read(folder.path(), "whole/results.jsonl");
    assert_eq!(rows.matches("\"series\":").count(), 20);
    assert_eq!(rows, read(folder.path(), "merged/results.jsonl"));
    let [whole, merged] =
        ["whole", "merged"].map(|out| read(folder.path(), &format!("{out}/summary.json")));
    assert_eq!(whole.split("\"host\":").next(), merged.split("\"host\":").next());
}

#[test]
fn a_passing_run_has_a_page() {
    let folder = tempfile::tempdir().unwrap();
    run(folder.path(), "run mapreduce/quickstart --out out", 0);
    run(folder.path(), "report raft/calm --html calm.html", 0);
    for file in ["out/run.html", "calm.html"] {
        let page = read(folder.path(), file);
        assert!(page.contains(" passes</h1>") && !page.contains("Violated"), "{file}");
    }
}

#[test]
fn a_failover_starts_when_the_disk_of_a_busy_leader_hangs() {
    let folder = tempfile::tempdir().unwrap();
    write_raft(folder.path(), r#"{ "disk_stuck": { "at": "3s", "select": "leader" } }"#);
    let settings = r#"--set params.parallel_write=false --set workloads=[{"log":{"rate":"20/s"}}]"#;
    let json = run(folder.path(), &format!("run raft.json {settings} --format json"), 0);
    // The leader sends heartbeats for four more election timeouts.
    assert!(number(&json, "failover_time_ns").unwrap() > 1.2e9, "{json}");
    assert!(number(&json, "failover_messages").unwrap() > 100.0, "{json}");
}

#[test]
fn a_failover_does_not_count_the_messages_of_a_host_to_itself() {
    let folder = tempfile::tempdir().unwrap();
    write_raft(folder.path(), r#"{ "crash": { "at": "2s", "select": "n1", "for": "500ms" } }"#);
    let json = run(folder.path(), "run raft.json --set nodes=1 --format json", 0);
    assert_eq!(number(&json, "failover_messages"), Some(0.0), "{json}");
}

#[test]
fn a_bound_does_not_ignore_the_runs_that_never_converge() {
    let folder = tempfile::tempdir().unwrap();
    let scenario = r#"{
        "format_version": 1, "name": "a", "protocol": "epidemic", "nodes": 5, "seeds": 40,
        "params": { "anti_entropy": null }, "network": { "loss": "20%" },
        "workloads": [{ "broadcast": { "clients": 1, "rate": "1/s" } }],
        "end": { "heal_at": "10s", "settle": "35s" },
        "measures": [{ "name": "spread_time_ns", "max": { "at_most": "30s" } }]
    }"#;
    fs::write(folder.path().join("a.json"), scenario).unwrap();
    for name in ["spread_time_ns", "milestones_after_heal.state-converged"] {
        let text = run(folder.path(), &format!("sweep a.json --set measures[0].name={name}"), 5);
        assert!(text.contains(&format!("the maximum of `{name}` is unknown")), "{text}");
    }
    // A few seeds are enough to exceed a maximum.
    run(folder.path(), "sweep a.json --seeds 20 --set measures[0].max.at_most=1ms", 100);
}
