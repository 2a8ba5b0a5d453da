//! Plays the workflows that we hand to users, since no linter sees where their files end up.
//!
//! Each job gets a fresh machine, which is a folder. Its commands run in a shell, and its actions
//! are imitated as far as they move files.
#![cfg(unix)]

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde::Deserialize;
use serde_json::Value;
use tempfile::TempDir;
use walkdir::WalkDir;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
const PASSING: &str = r#"{ "protocol": "raft", "nodes": 3, "end": { "heal_at": "1s" } }"#;
const FAILING: &str = r#"{
    "protocol": "raft", "nodes": 3, "end": { "heal_at": "1s" },
    "checks": [{ "milestone": { "name": "leader-elected", "within": "1ms" } }]
}"#;

/// Stands in for `cargo build`. The script is much smaller than the program that it starts.
const CARGO: &str = r#"cargo() {
    mkdir -p target/release
    printf '#!/bin/sh\nexec "$PROGRAM" "$@"\n' >target/release/seedbed
    chmod +x target/release/seedbed
}"#;

#[derive(Deserialize)]
struct Workflow {
    jobs: BTreeMap<String, Job>,
}

#[derive(Deserialize)]
struct Job {
    steps: Vec<Step>,
}

#[derive(Deserialize)]
struct Step {
    #[serde(rename = "if")]
    condition: Option<String>,
    run: Option<String>,
    uses: Option<String>,
    #[serde(default)]
    with: BTreeMap<String, Value>,
}

fn read(path: &str) -> String {
    fs::read_to_string(Path::new(ROOT).join(path)).expect(path)
}

/// One run of the workflow for shards, in a repository with one scenario.
struct WorkflowRun {
    scenario: &'static str,
    folder: TempDir,
}

impl WorkflowRun {
    fn new(scenario: &'static str) -> WorkflowRun {
        WorkflowRun { scenario, folder: TempDir::new().unwrap() }
    }

    /// Builds, runs these shards, and merges them. Returns the exit code of the last job.
    fn night(&self, parts: &[u32]) -> i32 {
        assert_eq!(self.job("build", 0), 0);
        for part in parts {
            assert_eq!(self.job("night", *part), if self.scenario == PASSING { 0 } else { 100 });
        }
        self.job("together", 0)
    }

    /// Returns the exit code of the first command that fails, or 0.
    fn job(&self, name: &str, part: u32) -> i32 {
        let machine = Machine::new(self.folder.path().join(format!("{name}-{part}")));
        let text = read("docs/guides/ci/github-actions.yml")
            .replace("${{ runner.temp }}", machine.temp.to_str().unwrap())
            .replace("${{ matrix.part }}", &part.to_string())
            .replace("${{ github.run_id }}", "1041")
            .replace("--seeds 20000 ", "--seeds 4 ")
            .replace("--seeds 200 ", "--seeds 4 ");
        let workflow: Workflow = serde_saphyr::from_str(&text).unwrap();
        let mut code = 0;
        for step in &workflow.jobs[name].steps {
            let is_due = match step.condition.as_deref() {
                None => code == 0,
                Some("failure()") => code != 0,
                Some("always()") => true,
                Some(other) => panic!("this test does not know the condition `{other}`"),
            };
            match &step.run {
                Some(command) if is_due => code = machine.run(command),
                None if is_due => self.imitate(step, &machine),
                _ => {}
            }
        }
        code
    }

    fn imitate(&self, step: &Step, machine: &Machine) {
        let path = step.with.get("path").and_then(Value::as_str).unwrap_or_default();
        let path = machine.workspace.join(path);
        match step.uses.as_ref().unwrap().split_once('@').unwrap().0 {
            "actions/checkout" => self.check_out(&machine.workspace),
            "actions/upload-artifact" if path.exists() => {
                copy_files(&path, &self.artifact(step.with["name"].as_str().unwrap()));
            }
            "actions/download-artifact" => self.download(&step.with, &path),
            "actions/upload-artifact" | "Swatinem/rust-cache" => {}
            other => panic!("this test does not know the action `{other}`"),
        }
    }

    /// The checkout has the top-level folders of our repository, one of which is `seedbed`.
    fn check_out(&self, workspace: &Path) {
        for entry in fs::read_dir(ROOT).unwrap().map(Result::unwrap) {
            if entry.path().join("Cargo.toml").exists() {
                fs::create_dir(workspace.join(entry.file_name())).unwrap();
            }
        }
        assert!(workspace.join("seedbed").is_dir());
        let folder = workspace.join("scenarios/library/raft");
        fs::create_dir_all(&folder).unwrap();
        fs::write(folder.join("storm.json"), self.scenario).unwrap();
    }

    fn download(&self, inputs: &BTreeMap<String, Value>, to: &Path) {
        let input = |key: &str| inputs.get(key).and_then(Value::as_str);
        if let Some(name) = input("name") {
            return copy_files(&self.artifact(name), to);
        }
        let prefix = input("pattern").unwrap_or_default().trim_end_matches('*');
        let all = fs::read_dir(self.artifact("")).unwrap();
        let mut names = Vec::from_iter(all.map(|entry| entry.unwrap().file_name()));
        names.retain(|name| name.to_string_lossy().starts_with(prefix));
        // The action gives a single artifact no folder of its own.
        let is_flat = names.len() == 1 || inputs.get("merge-multiple") == Some(&true.into());
        for name in names {
            let folder = if is_flat { to.to_owned() } else { to.join(&name) };
            copy_files(&self.artifact("").join(name), &folder);
        }
    }

    fn artifact(&self, name: &str) -> PathBuf {
        self.folder.path().join("artifacts").join(name)
    }

    fn summary(&self, artifact: &str) -> Value {
        fs::read_to_string(self.artifact(artifact).join("summary.json")).unwrap().parse().unwrap()
    }
}

/// Copies a file, or the content of a folder, into a folder. Like an artifact, the copy lacks
/// hidden files, empty folders and permissions.
fn copy_files(from: &Path, to: &Path) {
    let base = if from.is_dir() { from } else { from.parent().unwrap() };
    let is_visible =
        |entry: &walkdir::DirEntry| !entry.file_name().to_string_lossy().starts_with('.');
    for entry in WalkDir::new(from).into_iter().filter_entry(is_visible).map(Result::unwrap) {
        if entry.file_type().is_file() {
            let copy = to.join(entry.path().strip_prefix(base).unwrap());
            fs::create_dir_all(copy.parent().unwrap()).unwrap();
            // If this process wrote a program itself, a concurrent fork could keep the file busy.
            let mut cat = Command::new("sh");
            cat.args(["-c", r#"cat "$0" >"$1""#]).arg(entry.path()).arg(&copy);
            assert!(cat.status().unwrap().success(), "cannot write {}", copy.display());
        }
    }
}

struct Machine {
    workspace: PathBuf,
    temp: PathBuf,
}

impl Machine {
    fn new(folder: PathBuf) -> Machine {
        let machine = Machine { workspace: folder.join("workspace"), temp: folder.join("temp") };
        fs::create_dir_all(&machine.workspace).unwrap();
        fs::create_dir_all(&machine.temp).unwrap();
        machine
    }

    fn run(&self, command: &str) -> i32 {
        let path_file = self.temp.join("github-path");
        let added = fs::read_to_string(&path_file).unwrap_or_default().replace('\n', ":");
        let mut shell = Command::new("sh");
        shell.args(["-ec", &format!("{CARGO}\n{command}")]).current_dir(&self.workspace);
        shell.env_clear().env("PATH", format!("{added}/usr/bin:/bin"));
        shell.env("PROGRAM", env!("CARGO_BIN_EXE_seedbed"));
        shell.env("RUNNER_TEMP", &self.temp).env("GITHUB_PATH", path_file);
        let output = shell.output().unwrap();
        let printed = [output.stdout, output.stderr].concat();
        println!("$ {command}\n{}", String::from_utf8_lossy(&printed));
        output.status.code().unwrap()
    }
}

#[test]
fn a_push_and_a_night_pass_and_leave_their_pages() {
    let run = WorkflowRun::new(PASSING);
    assert_eq!(run.job("push", 0), 0);
    assert_eq!(run.night(&[1, 2, 3, 4]), 0);
    for artifact in ["sweep", "all"] {
        assert_eq!(run.summary(artifact)["pass"], 4);
        assert!(run.artifact(artifact).join("index.html").exists());
    }
}

#[test]
fn a_night_that_fails_hands_back_its_regressions() {
    let run = WorkflowRun::new(FAILING);
    assert_eq!(run.night(&[1, 2, 3, 4]), 100);
    assert_eq!(run.summary("all")["fail"], 4);
    assert!(run.artifact("seedbed-regressions").exists(), "`merge` has recorded nothing");
}

#[test]
fn a_night_that_loses_machines_is_unknown_and_keeps_the_other_results() {
    for parts in [&[2][..], &[1, 2, 4]] {
        let run = WorkflowRun::new(PASSING);
        assert_eq!(run.night(parts), 5);
        assert_eq!(run.summary("all")["pass"], parts.len());
    }
}

/// An upgrade must reach the copies that users get, too.
#[test]
fn each_action_has_one_version_in_all_workflows() {
    let mut versions = BTreeMap::new();
    for folder in [".github/workflows", "docs/guides/ci", "seedbed/cli/template"] {
        for entry in WalkDir::new(Path::new(ROOT).join(folder)).into_iter().map(Result::unwrap) {
            let text = fs::read_to_string(entry.path()).unwrap_or_default();
            if !text.contains("\njobs:\n") {
                continue;
            }
            let workflow: Workflow = serde_saphyr::from_str(&text).unwrap();
            let steps = workflow.jobs.into_values().flat_map(|job| job.steps);
            for uses in steps.filter_map(|step| step.uses) {
                let (action, version) = uses.split_once('@').unwrap();
                let first = versions.entry(action.to_owned()).or_insert(version.to_owned());
                assert_eq!(version, first, "{action} in {}", entry.path().display());
            }
        }
    }
    assert!(versions.contains_key("actions/checkout"));
}
