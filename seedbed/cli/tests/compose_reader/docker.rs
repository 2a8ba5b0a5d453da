//! Compares the reader with `docker compose config`, for `cargo xtask audit compose/reader`.
//!
//! That command prints a project as one file, without variables and in the longest notation. So
//! seedbed must make the same scenario from that file as from the project.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::{env, fs};

use seedbed_compose::ProjectFlags;
use serde_json::Value;

use super::project::{WrittenProject, read_folder};

/// Compose does not get these projects, since it would read other files or exhaust the memory.
const LIMITS: [&str; 2] = ["--allow-read", "the project expands to more than"];

/// Our reasons to refuse a project that Compose reads. The reference lists them.
const OUR_REFUSALS: [&str; 7] = [
    "the versions of Docker Compose disagree",
    "Docker Compose 5.5 would keep it",
    "Docker Compose 5.5 misreads a name",
    "`!reset` within `!override`",
    "unknown profile",
    "no shell reads this command",
    "invalid UTF-8",
];

/// Compose's reasons to refuse a project that we read. It then has no meaning to differ from.
const THEIR_REFUSALS: [&str; 2] = [
    // A key without a value, or a value of the wrong type.
    "validating ",
    // A file of variables in UTF-16.
    "in variable name \"\\xff\\xfe",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Agreement {
    SameScenario,
    BothRefuse,
    /// We read both forms of the project, and cannot simulate either.
    NotSupported,
    OnlyWeRefuse,
    OnlyTheyRefuse,
}

/// The program `docker-compose`, if the audit has named it.
pub fn program() -> Option<PathBuf> {
    env::var_os("SEEDBED_DOCKER_COMPOSE").map(PathBuf::from)
}

/// Fails with a difference that the reference does not list.
pub fn compare(
    program: &Path,
    written: &WrittenProject<'_>,
    flags: &ProjectFlags,
) -> Result<Agreement, String> {
    let ours = written.read(ProjectFlags {
        files: flags.files.clone(),
        env_files: flags.env_files.clone(),
        profiles: flags.profiles.clone(),
        ..with_all_values(written)
    });
    if ours.as_ref().is_err_and(|error| has_any(error, &LIMITS)) {
        return Ok(Agreement::OnlyWeRefuse);
    }
    match (ours, run_config(program, written, flags)) {
        (Err(_), Err(_)) => Ok(Agreement::BothRefuse),
        (Ok(_), Err(error)) if has_any(&error, &THEIR_REFUSALS) => Ok(Agreement::OnlyTheyRefuse),
        (Ok(_), Err(error)) => Err(format!("only Compose refuses this project: {error}")),
        (Err(error), Ok(_)) if has_any(&error, &OUR_REFUSALS) => Ok(Agreement::OnlyWeRefuse),
        (ours, Ok(config)) => match (ours, read_config(written, &config)) {
            (Err(_), Err(_)) => Ok(Agreement::NotSupported),
            (Err(error), Ok(_)) => Err(format!("only we refuse this project: {error}")),
            (Ok(_), Err(error)) => Err(format!("we refuse only Compose's form of it: {error}")),
            (Ok(ours), Ok(theirs)) => {
                let differences = differences("", &comparable(ours), &comparable(theirs));
                differences.is_empty().then_some(Agreement::SameScenario).ok_or(differences)
            }
        },
    }
}

fn has_any(text: &str, parts: &[&str]) -> bool {
    let words = Vec::from_iter(text.split_whitespace()).join(" ");
    parts.iter().any(|part| words.contains(part))
}

/// Flags with which the scenario has the value of each variable, rather than a reference.
fn with_all_values(written: &WrittenProject<'_>) -> ProjectFlags {
    let mut names = BTreeSet::from_iter(written.shell.keys().cloned());
    for content in written.project.files.values() {
        let text = String::from_utf8_lossy(content).replace('\0', "");
        let words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
        names.extend(words.map(str::to_owned));
    }
    ProjectFlags { store_env: names.into_iter().collect(), ..super::on_host() }
}

fn run_config(
    program: &Path,
    written: &WrittenProject<'_>,
    flags: &ProjectFlags,
) -> Result<String, String> {
    let run = |options: &[&str]| {
        let mut command = Command::new(program);
        command.current_dir(&written.folder).env_clear().envs(&written.shell);
        command.env("DOCKER_CONFIG", written.folder.with_file_name("docker"));
        command.args(flags.files.iter().map(|file| format!("--file={}", file.display())));
        command.args(flags.env_files.iter().map(|file| format!("--env-file={}", file.display())));
        command.args(flags.profiles.iter().map(|profile| format!("--profile={profile}")));
        let Output { status, stdout, stderr } =
            command.arg("config").args(options).output().expect("docker-compose starts");
        let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
        let errors = text(&stderr);
        let errors = Vec::from_iter(errors.lines().filter(|line| !line.contains("level=warning")));
        if status.success() { Ok(text(&stdout)) } else { Err(errors.join("\n")) }
    };
    match run(&[]) {
        // With a root, a service needs no image.
        Err(error) if error.contains("neither an image nor a build") => run(&["--no-consistency"]),
        result => result,
    }
}

fn read_config(written: &WrittenProject<'_>, config: &str) -> Result<Value, String> {
    fs::write(written.folder.join("config.yaml"), config).unwrap();
    // The file still needs the shell for a secret's `environment` and for names of containers.
    let mut shell = written.shell.clone();
    shell.retain(|name, _| !name.starts_with("COMPOSE_") || name == "COMPOSE_COMPATIBILITY");
    shell.insert("COMPOSE_DISABLE_ENV_FILE".to_owned(), "true".to_owned());
    let (files, profiles) = (vec!["config.yaml".into()], vec!["*".to_owned()]);
    read_folder(
        &written.folder,
        ProjectFlags { files, profiles, ..with_all_values(written) },
        shell,
    )
}

/// Drops the notes, and numbers the volumes, since Compose prints their full names.
fn comparable(mut scenario: Value) -> Value {
    scenario["notes"].take();
    let mut numbers = BTreeMap::new();
    for service in scenario["params"]["services"].as_object_mut().unwrap().values_mut() {
        let mounts = service.get_mut("mounts").and_then(Value::as_array_mut).into_iter().flatten();
        for volume in mounts.filter_map(|mount| mount.get_mut("volume")) {
            let next = numbers.len();
            *volume = (*numbers.entry(volume.to_string()).or_insert(next)).into();
        }
    }
    scenario
}

fn differences(path: &str, ours: &Value, theirs: &Value) -> String {
    match (ours, theirs) {
        _ if ours == theirs => String::new(),
        (Value::Object(one), Value::Object(other)) => {
            let keys = BTreeSet::from_iter(one.keys().chain(other.keys()));
            let within = |key| differences(&format!("{path}.{key}"), &ours[key], &theirs[key]);
            keys.into_iter().map(within).collect()
        }
        _ => format!("{path} is {ours}, but Compose has {theirs}\n"),
    }
}
