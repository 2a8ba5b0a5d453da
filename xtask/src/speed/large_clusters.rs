//! Measures the CPU time and peak memory of `gossip` in large clusters.

use std::io::{self, Write};

use anyhow::{Result, ensure};
use clap::Args;
use serde_json::{Map, Value, json};
use xshell::{Shell, cmd};

use crate::usage::{Usage, measure};

/// Time may grow as `hosts^1.35`. It has more room than memory, because large runs miss the caches
/// more often.
const TIME_EXPONENT: f64 = 1.35;
const MEMORY_EXPONENT: f64 = 1.1;
/// Shorter times are mostly noise.
const SECONDS_MIN: f64 = 0.1;
/// The hosts that a fault affects.
const SHARE: &str = "random:20%";

#[derive(Args)]
pub struct LargeClustersArgs {
    /// Measures only these cases, such as `crashes`.
    cases: Vec<String>,
    /// The sizes of the cluster, in ascending order.
    #[arg(long, value_delimiter = ',', default_value = "10000,100000,1000000")]
    hosts: Vec<u32>,
}

impl LargeClustersArgs {
    pub fn run(&self) -> Result<()> {
        let known: Vec<String> = cases(100).keys().cloned().collect();
        for case in &self.cases {
            ensure!(known.contains(case), "unknown case `{case}`: use {}", known.join(", "));
        }
        let shell = crate::shell()?;
        cmd!(shell, "cargo build --release --quiet --bin seedbed").run()?;
        let sizes: String = self.hosts.iter().map(|hosts| format!("{hosts:20}")).collect();
        println!("{:10}{sizes}", "hosts");
        let mut superlinear = Vec::new();
        for case in if self.cases.is_empty() { &known } else { &self.cases } {
            if !self.print_row(&shell, case)? {
                superlinear.push(case.as_str());
            }
        }
        ensure!(superlinear.is_empty(), "superlinear growth: {}", superlinear.join(", "));
        Ok(())
    }

    /// Measures one case in all sizes. Returns whether its cost grows within the exponents.
    fn print_row(&self, shell: &Shell, case: &str) -> Result<bool> {
        print!("{case:10}");
        let (mut time_before, mut memory_before) = (f64::MAX, f64::MAX);
        for &hosts in &self.hosts {
            let Usage { cpu_seconds, megabytes, .. } = run_case(shell, case, hosts)?;
            print!("{cpu_seconds:9.2} s{megabytes:6.0} MB");
            io::stdout().flush()?;
            let time = cpu_seconds.max(SECONDS_MIN) / f64::from(hosts).powf(TIME_EXPONENT);
            let memory = megabytes / f64::from(hosts).powf(MEMORY_EXPONENT);
            if time > time_before || memory > memory_before {
                println!("  superlinear");
                return Ok(false);
            }
            time_before = time;
            memory_before = memory;
        }
        println!();
        Ok(true)
    }
}

fn run_case(shell: &Shell, case: &str, hosts: u32) -> Result<Usage> {
    let mut scenario = json!({
        "format_version": 2, "name": case, "protocol": "gossip", "nodes": hosts,
        "contract": "beyond",
        "script": [{ "wait": "11ms" }, { "submit": { "to": "n1", "op": 1 } }, { "wait": "89ms" }],
        "limits": { "events_per_instant": 10 * hosts },
    });
    for (key, value) in cases(hosts)[case].as_object().into_iter().flatten() {
        scenario[key] = value.clone();
    }
    let file = tempfile::Builder::new().suffix(".json").tempfile()?;
    shell.write_file(file.path(), format!("{scenario:#}"))?;
    let path = file.path().to_string_lossy();
    let mut command = vec!["timeout", "600", "target/release/seedbed", "run", &path, "--seed", "1"];
    if case == "series" {
        command.extend(["--series", "--format", "json"]);
    }
    measure(shell, &command)
}

/// For each case, the fields that it sets in the plain scenario.
fn cases(hosts: u32) -> Map<String, Value> {
    let groups = [layout_cases(hosts), host_fault_cases(hosts), network_fault_cases(hosts)];
    groups.iter().filter_map(Value::as_object).flat_map(Map::clone).collect()
}

/// Ranges of 100 hosts, by the name of their zone.
fn racks(hosts: u32) -> Map<String, Value> {
    let firsts = (1..hosts).step_by(100);
    firsts.map(|first| (format!("z{first}"), json!(format!("n{first}..n{}", first + 99)))).collect()
}

fn layout_cases(hosts: u32) -> Value {
    let racks = racks(hosts);
    let names: Vec<String> = (1..=hosts).rev().map(|number| format!("n{number}")).collect();
    let every_other_name: Vec<&String> = names.iter().step_by(2).collect();
    let everywhere = json!({ "from": "all", "to": "all", "jitter": "1ms" });
    let mut settings = vec![json!({ "select": "all", "params": { "cycle": "90ms" } })];
    let mut links = vec![everywhere.clone()];
    let mut latencies = Map::new();
    for (index, (zone, rack)) in racks.iter().enumerate() {
        let cycle = format!("{}us", 90_000 + index);
        settings
            .push(json!({ "select": rack, "params": { "cycle": cycle }, "handler_time": "1us" }));
        links.push(json!({ "from": rack, "to": "all", "latency": "2ms" }));
        latencies.insert(zone.clone(), json!({ zone: "1ms" }));
    }
    json!({
        "plain": {},
        "spreads": {
            "params": { "direct_mail": true, "cycle": "1s" },
            "end": { "when": "rumor-everywhere", "at_most": "1s" },
        },
        "series": { "params": { "direct_mail": true } },
        "hosts": { "hosts": settings },
        "names": {
            "nodes": names, "hosts": [{ "select": every_other_name, "handler_time": "1us" }],
        },
        "zones": {
            "zones": racks,
            "network": { "zones": latencies, "uplink": "1gbit", "links": [everywhere] },
        },
        "links": { "network": { "links": links } },
    })
}

/// A fault that lasts from 20 ms to 60 ms.
fn fault(kind: &str, mut fields: Value) -> Value {
    fields["at"] = json!("20ms");
    fields["for"] = json!("40ms");
    json!({ kind: fields })
}

fn heal() -> Value {
    json!({ "heal": { "at": "40ms", "select": SHARE } })
}

fn host_fault_cases(hosts: u32) -> Value {
    let spares: Vec<String> = (1..=hosts / 10).map(|spare| format!("n{}", hosts + spare)).collect();
    json!({
        "crashes": { "faults": [
            fault("pause", json!({ "select": SHARE })),
            fault("crash", json!({ "select": SHARE })),
            heal(),
            fault("crash", json!({ "select": SHARE, "in": "send" })),
            { "restart": { "at": "50ms", "select": SHARE } },
        ] },
        "machines": { "faults": [
            fault("slow", json!({ "select": SHARE, "handler_time": "1us" })),
            fault("clock_freeze", json!({ "select": SHARE })),
            fault("disk_stuck", json!({ "select": SHARE })),
        ] },
        "members": { "contract": "within", "spare": spares.len(), "faults": [
            { "leave": { "at": "20ms", "select": format!("n2..n{}", hosts / 5) } },
            { "join": { "at": "30ms", "select": spares } },
            { "rolling_restart": { "at": "40ms", "select": SHARE, "down": "50ns", "gap": "50ns" } },
        ] },
    })
}

fn network_fault_cases(hosts: u32) -> Value {
    let groups: Vec<Value> = racks(hosts).into_values().collect();
    let isolate = fault("partition", json!({ "isolate": SHARE }));
    json!({
        "halves": { "faults": [
            fault("partition", json!({ "halves": true })),
            fault("partition", json!({ "bridge": SHARE })),
            heal(),
        ] },
        "groups": { "faults": [fault("partition", json!({ "groups": groups })), heal()] },
        "isolate": { "faults": [isolate, heal()] },
        "shaping": { "faults": [
            fault("loss", json!({ "chance": "10%" })),
            fault("delay", json!({ "by": "1ms" })),
            fault("misdirect", json!({ "chance": "50%" })),
            fault("bandwidth", json!({ "rate": "1mbit" })),
            heal(),
        ] },
        "clogs": { "faults": [
            fault("clog", json!({ "select": SHARE })),
            fault("swizzle_clog", json!({ "select": SHARE })),
            { "unclog": { "at": "30ms", "select": SHARE } },
            heal(),
        ] },
        "streams": { "network": { "transport": "stream" }, "faults": [
            isolate,
            { "crash": { "at": "50ms", "for": "40ms", "select": SHARE } },
        ] },
        "random": { "faults": [{ "random": {
            "from": "20ms", "until": "90ms", "times": [20, 20], "for": ["1ms", "10ms"],
            "kinds": ["partition", "partial_partition", "clog", "loss", "crash"],
        } }] },
    })
}
