//! End-to-end tests of the command line: output, files and exit codes.

mod agreement;
mod campaigns;
mod ci_parsers;
mod ci_reports;
mod codes;
mod determinism;
mod generated;
mod golden;
mod hosts;
mod losses;
mod one_run;
mod opened_once;
mod outputs;
mod plots;
mod replays;
mod reruns;
mod series;
mod shards;
mod studies;
mod sweep_page;
mod sweeps;
mod unreached;
mod untrusted;
mod verdicts;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use serde_json::{Value, json};
use tempfile::TempDir;

/// A temporary working directory, removed on drop.
pub(crate) struct TestDir {
    folder: TempDir,
}

#[derive(Debug)]
pub(crate) struct CommandOutput {
    pub(crate) code: i32,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

/// Environment variables of CI services and job schedulers that seedbed reads.
const CI_VARIABLES: [&str; 10] = [
    "BITBUCKET_PARALLEL_STEP",
    "BUILDKITE_PARALLEL_JOB",
    "CI_NODE_INDEX",
    "CIRCLE_NODE_INDEX",
    "GITHUB_ACTIONS",
    "GITHUB_STEP_SUMMARY",
    "JOB_COMPLETION_INDEX",
    "SEEDBED_SHARD",
    "SLURM_ARRAY_TASK_ID",
    "SLURM_PROCID",
];

impl TestDir {
    pub(crate) fn new() -> TestDir {
        TestDir { folder: TempDir::new().expect("a temporary folder") }
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub(crate) fn write(&self, name: &str, text: &str) {
        let path = self.path(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    pub(crate) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
    }

    pub(crate) fn read_json(&self, name: &str) -> Value {
        serde_json::from_str(&self.read(name)).unwrap()
    }

    /// Writes a scenario file. `fields` override the defaults.
    pub(crate) fn scenario(&self, file: &str, protocol: &str, fields: Value) {
        let mut scenario = json!({
            "format_version": 2,
            "name": file.trim_end_matches(".json"),
            "protocol": protocol,
            "nodes": 3,
            "network": { "latency": { "uniform": ["1ms", "5ms"] } },
            "end": { "heal_at": "100ms", "settle": "100ms" },
            "seeds": 20,
        });
        for (key, value) in fields.as_object().unwrap() {
            scenario[key] = value.clone();
        }
        self.write(file, &format!("{scenario:#}\n"));
    }

    /// A scenario in which about one seed in seven fails.
    pub(crate) fn failing(&self, file: &str) {
        self.scenario(file, "tiny", json!({ "params": { "say_99_in": 20 } }));
    }

    pub(crate) fn command(&self, line: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_seedbed-cli-tests"));
        command.args(line.split_whitespace()).current_dir(&self.folder);
        command.env("NO_COLOR", "1").env_remove("RUST_BACKTRACE");
        // The tests may themselves run in a sharded CI job.
        for name in CI_VARIABLES {
            command.env_remove(name);
        }
        command
    }

    pub(crate) fn run(&self, line: &str) -> CommandOutput {
        said(self.command(line).output().unwrap())
    }

    /// Runs a command and asserts that it exits with `code` and prints `words`. Returns stdout
    /// followed by stderr.
    pub(crate) fn expect_words(&self, code: i32, line: &str, words: &str) -> String {
        let said = self.run(line);
        let text = said.stdout + &said.stderr;
        assert!(said.code == code && text.contains(words), "{line}: {}\n{text}", said.code);
        text
    }

    /// Runs a command, asserts that it exits with `code`, and returns stdout.
    pub(crate) fn expect(&self, code: i32, line: &str) -> String {
        let said = self.run(line);
        assert_eq!(said.code, code, "{line}\n{}\n{}", said.stdout, said.stderr);
        said.stdout
    }
}

fn said(output: Output) -> CommandOutput {
    // A process killed by a signal has no exit code.
    let code = output.status.code().unwrap_or(-1);
    let text = |bytes: Vec<u8>| {
        let text = String::from_utf8(bytes).unwrap();
        text.replace(env!("CARGO_BIN_EXE_seedbed-cli-tests"), "seedbed")
    };
    CommandOutput { code, stdout: text(output.stdout), stderr: text(output.stderr) }
}

/// The alphabetically first file name in `folder`.
pub(crate) fn first_failure(folder: &Path) -> String {
    let mut names: Vec<String> = fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    names.retain(|name| name.ends_with(".json"));
    names.sort();
    names.into_iter().find(|name| name.ends_with(".json")).expect("there is a failure file")
}
