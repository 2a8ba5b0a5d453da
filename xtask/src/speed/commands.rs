//! Times every command and front end, on a usual input and on one that is ten times as large.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Result, ensure};
use clap::Args;
use serde_json::{Value, json};
use xshell::{Shell, cmd};

use crate::tools::{self, ETCD, GO, PERF, PYTHON, REDIS, REDIS_CLIENT};
use crate::usage::cpu_of_tree;

const SCALES: [u32; 2] = [1, 10];
const PASS: i32 = 0;
const FAIL: i32 = 100;

/// Each row is a line for `sh`, which may use the files of earlier rows. It finds the program in
/// `$S`, the scale in `$N`, and the folder `examples` in `$E`.
struct CommandRow {
    label: &'static str,
    line: &'static str,
    exit_code: i32,
    /// The earlier row whose work this one cannot avoid.
    floor: Option<&'static str>,
}

const fn row(label: &'static str, exit_code: i32, line: &'static str) -> CommandRow {
    CommandRow { label, line, exit_code, floor: None }
}

impl CommandRow {
    const fn over(self, floor: &'static str) -> CommandRow {
        CommandRow { floor: Some(floor), ..self }
    }
}

const NODE_ROWS: &[CommandRow] = &[
    row("list", PASS, "$S list scenarios"),
    row("schema", PASS, "$S schema"),
    row("copy", PASS, "$S copy raft/calm"),
    row("new", PASS, "$S new mine"),
    row("validate", PASS, "$S validate many"),
    row("run", PASS, "$S run long.json"),
    row("run --trace", PASS, "$S run long.json --trace trace.jsonl").over("run"),
    row("run --history", PASS, "$S run long.json --history history.jsonl").over("run"),
    row("check-history", PASS, "$S check-history history.jsonl --model kv").over("run"),
    row("run, failing", FAIL, "$S run failing.json").over("run"),
    row("replay", FAIL, "$S replay failures/failing-0.json").over("run"),
    row("explain", FAIL, "$S explain failures/failing-0.json").over("replay"),
    row("inspect", PASS, "$S inspect failures/failing-0.json --host n1").over("replay"),
    row("export", PASS, "$S export failures/failing-0.json --to perfetto").over("replay"),
    row("report", PASS, "$S report failures/failing-0.json --html page.html").over("replay"),
    row("shrink", PASS, "$S shrink failures/failing-0.json").over("replay"),
    row("replay, 40 KiB", FAIL, "$S replay heavy.json --seed 0"),
    row("explain, 40 KiB", FAIL, "$S explain heavy.json --seed 0").over("replay, 40 KiB"),
    row("export, 40 KiB", PASS, "$S export heavy.json --to jsonl").over("replay, 40 KiB"),
    row("sweep", PASS, "$S sweep short.json --seeds ${N}00 -j1"),
    row("sweep --out", PASS, "$S sweep short.json --seeds ${N}00 -j1 --out one").over("sweep"),
    row(
        "sweep --shard",
        PASS,
        "for i in 1 2; do $S sweep short.json --seeds ${N}00 -j1 \
                                --shard $i/2 --out shard$i; done",
    )
    .over("sweep"),
    row("merge", PASS, "$S merge shard1 shard2 --out both").over("sweep"),
    row("compare", PASS, "$S compare one both").over("sweep"),
    row("report --plots", PASS, "$S report one --plots plots").over("sweep"),
    row("sweep --protocol", PASS, "$S sweep --protocol kv --seeds $((20 * N)) -j1"),
];

const PROGRAM_ROWS: &[CommandRow] = &[
    row("doctor", PASS, "$S doctor"),
    row(
        "grade, Python",
        PASS,
        "$S new --lab raft --language python lab && cd lab && \
         cp $E/../labs/solutions/python/*.py . && $S grade A --lab raft --program ./raft.py \
                                --seeds $N -j1",
    ),
    row(
        "maelstrom, Python",
        PASS,
        "$S maelstrom test -w broadcast --seeds 1 --rate 20 \
                                    --time-limit ${N}0 --bin $E/real/maelstrom/python/broadcast.py",
    ),
    row(
        "maelstrom, Go",
        PASS,
        "$S maelstrom test -w broadcast --seeds 1 --node-count 25 \
                                --rate 100 --latency 100 --time-limit $((2 * N)) \
         --bin ../broadcast",
    ),
    row(
        "sweep, etcd",
        PASS,
        "$S run $E/real/servers/etcd/cluster.json --allow-run etcd \
                              --set end.heal_at=$((8 * N))s",
    ),
    row("test, Compose", PASS, "$S test $E/stacks/queue --trust --seeds $N -j1"),
];

#[derive(Args)]
pub struct CommandsArgs {
    /// Measures this program instead of a new release build.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
    /// Leaves out the rows that run other programs.
    #[arg(long)]
    nodes_only: bool,
}

impl CommandsArgs {
    pub fn run(&self) -> Result<()> {
        tools::require(&[PERF])?;
        let shell = crate::shell()?;
        let program = match &self.program {
            Some(program) => program.canonicalize()?,
            None => crate::cargo::build_release(&shell)?,
        };
        let scratch = tempfile::tempdir()?;
        let mut rows = Vec::from_iter(NODE_ROWS);
        if !self.nodes_only {
            tools::require(&[ETCD, GO, PYTHON, REDIS, REDIS_CLIENT])?;
            let node = scratch.path().join("broadcast");
            let _in_module = shell.push_dir("examples/real/maelstrom/go");
            cmd!(shell, "go build -o {node} ./broadcast").quiet().run()?;
            rows.extend(PROGRAM_ROWS);
        }
        shell.set_var("S", program);
        shell.set_var("E", crate::root().join("examples"));
        shell.change_dir(scratch.path());
        for scale in SCALES {
            let _in_folder = shell.push_dir(shell.create_dir(scale.to_string())?);
            write_inputs(&shell, scale)?;
        }
        print_table(&shell, &rows)
    }
}

fn print_table(shell: &Shell, rows: &[&CommandRow]) -> Result<()> {
    println!("{:<20}{:>10}{:>10}  the large one, compared", "CPU seconds", "usual", "large");
    let mut large_times = BTreeMap::new();
    for CommandRow { label, line, exit_code, floor } in rows {
        let mut times = Vec::new();
        for scale in SCALES {
            let _in_folder = shell.push_dir(scale.to_string());
            shell.set_var("N", scale.to_string());
            let (seconds, output) = cpu_of_tree(shell, &["sh", "-c", line])?;
            let errors = String::from_utf8_lossy(&output.stderr);
            ensure!(
                output.status.code() == Some(*exit_code),
                "{line}: {}\n{errors}",
                output.status
            );
            times.push(seconds);
        }
        large_times.insert(label, times[1]);
        let ratio =
            floor.map(|floor| format!("{:5.1} of `{floor}`", times[1] / large_times[&floor]));
        println!("{label:<20}{:>10.2}{:>10.2}  {}", times[0], times[1], ratio.unwrap_or_default());
    }
    Ok(())
}

/// A store that loses a host every few seconds.
fn store(name: &str, seconds: u32) -> Value {
    let times = json!({ "period": "3s", "from": "1s", "until": format!("{}s", seconds - 1) });
    json!({
        "format_version": 2, "name": name, "protocol": "kv", "nodes": 7,
        "network": { "loss": "1%" },
        "workloads": [{ "kv": { "clients": 6, "rate": "80/s", "keys": 20 } }],
        "faults": [{ "crash": { "every": times, "select": "random", "for": "700ms" } }],
        "end": { "heal_at": format!("{seconds}s") },
    })
}

fn write_inputs(shell: &Shell, scale: u32) -> Result<()> {
    // No run meets this bound. It fails at its end, so its page shows the whole run.
    let impossible = json!([{ "messages_sent": { "at_most": 1 } }]);
    let mut failing = store("failing", 20 * scale);
    failing["checks"] = impossible.clone();
    let mut heavy = store("heavy", 4 * scale);
    heavy["checks"] = impossible;
    heavy["workloads"][0]["kv"] = json!({
        "clients": 6, "rate": "20/s", "keys": 20,
        "mix": { "put_large": 1, "get": 1 }, "large_size": "40KiB",
    });
    let files = [store("short", 3), store("long", 20 * scale), failing, heavy];
    for (name, scenario) in ["short", "long", "failing", "heavy"].iter().zip(files) {
        shell.write_file(format!("{name}.json"), scenario.to_string())?;
    }
    for number in 0..20 * scale {
        let name = format!("many/s{number}");
        shell.write_file(format!("{name}.json"), store(&name, 3 + number).to_string())?;
    }
    Ok(())
}
