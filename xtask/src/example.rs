//! The servers and stores in `examples/real`, and the programs that each of them runs.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use clap::Args;
use xshell::{Cmd, Shell, cmd};

use crate::results::{Expectation, read_json};
use crate::tools::{self, *};

pub const SERVERS_FOLDER: &str = "examples/real/servers";
pub const STORES_FOLDER: &str = "examples/real/stores";

/// Cargo's options for the clients of the Rust stores. One set of features needs only one build.
pub const STORES: [&str; 5] = [
    "--locked",
    "--quiet",
    "--all-features",
    "--manifest-path=clients/Cargo.toml",
    "--target-dir=clients/target",
];

/// The needs of the examples whose name begins with `prefix`.
struct Needs {
    prefix: &'static str,
    tools: &'static [Tool],
    /// The values of `--allow-run`.
    allowed: &'static [&'static str],
    location: Location,
}

/// Where the programs of an example are.
enum Location {
    /// On the usual path, or in the example's folder.
    Usual,
    /// In this tool's folder, or else on the usual path.
    Prefer(Tool),
    /// On the usual path, or else in this tool's folder.
    Fallback(Tool),
    /// In the build of the package `stores`.
    Stores,
}

/// The first matching entry applies.
const NEEDS: &[Needs] = {
    use Location::{Fallback, Prefer, Stores, Usual};
    let etcd = &["etcd", "etcd-3.4.16"];
    let redis = &["redis-server", "./redis/client.py"];
    let valkey = &["valkey-server", "./valkey/client.py"];
    let mosquitto = &["mosquitto", "./mosquitto/client.py"];
    let zookeeper = &["java", "./zookeeper/client.py"];
    let postgres = &["./postgres/start.sh", "./postgres/client.py"];
    let rabbitmq = &["/usr/lib/rabbitmq/bin/rabbitmq-server", "./rabbitmq/client.py"];
    &[
        needs("etcd/lost-write", &[ETCD, OLD_ETCD], etcd, Fallback(OLD_ETCD)),
        needs("etcd/upgrade", &[ETCD, OLD_ETCD], etcd, Fallback(OLD_ETCD)),
        needs("etcd/", &[ETCD], etcd, Fallback(OLD_ETCD)),
        needs("redis/failover", &[REDIS, REDIS_CLIENT], redis, Usual),
        needs("redis/", &[REDIS], redis, Usual),
        needs("zookeeper/", &[ZOOKEEPER, ZOOKEEPER_CLIENT], zookeeper, Usual),
        needs("postgres/", &[POSTGRES, POSTGRES_CLIENT], postgres, Usual),
        needs("rabbitmq/", &[RABBITMQ, RABBITMQ_CLIENT], rabbitmq, Usual),
        needs("nginx/", &[NGINX], &["/usr/sbin/nginx"], Usual),
        needs("gunicorn/", &[GUNICORN], &["gunicorn"], Usual),
        needs("antithesis/", &[SYSTEM_PYTHON, ANTITHESIS], &["./antithesis/start.sh"], Usual),
        needs("sqlite/", &[SQLITE], &["./sqlite/client.py"], Usual),
        needs("leveldb/", &[LEVELDB], &["./leveldb/client.py"], Usual),
        needs("rocksdb/", &[SYSTEM_PYTHON, ROCKSDB], &["./leveldb/client.py"], Prefer(ROCKSDB)),
        needs("valkey/", &[SYSTEM_PYTHON, VALKEY], valkey, Prefer(VALKEY)),
        needs("mosquitto/", &[MOSQUITTO, MOSQUITTO_CLIENT], mosquitto, Prefer(MOSQUITTO)),
        needs("duckdb/", &[SYSTEM_PYTHON, DUCKDB], &["./duckdb/client.py"], Usual),
        needs("lmdb/", &[SYSTEM_PYTHON, LMDB], &["./lmdb/client.py"], Usual),
        needs("fjall/", &[], &["fjall-client"], Stores),
        needs("jammdb/", &[], &["jammdb-client"], Stores),
        needs("okaywal/", &[], &["okaywal-client"], Stores),
        needs("persy/", &[], &["persy-client"], Stores),
        needs("redb/", &[], &["redb-client"], Stores),
        needs("sled/", &[], &["sled-client"], Stores),
    ]
};

const fn needs(
    prefix: &'static str,
    tools: &'static [Tool],
    allowed: &'static [&'static str],
    location: Location,
) -> Needs {
    Needs { prefix, tools, allowed, location }
}

fn needs_of(name: &str) -> Result<&'static Needs> {
    let entry = NEEDS.iter().find(|needs| name.starts_with(needs.prefix));
    entry.with_context(|| format!("add the programs of `{name}` to {}", file!()))
}

/// The tools that these examples need.
pub fn tools_of(names: &[impl AsRef<str>]) -> Result<Vec<Tool>> {
    let mut tools = Vec::new();
    for name in names {
        tools.extend(needs_of(name.as_ref())?.tools);
    }
    Ok(tools)
}

/// The names of all examples, such as `etcd/cluster`.
pub fn names() -> Result<Vec<String>> {
    let mut names = Vec::new();
    for folder in [SERVERS_FOLDER, STORES_FOLDER] {
        let folder = crate::root().join(folder);
        for file in crate::find_files(&folder, "*/*.json")? {
            let name = file.strip_prefix(&folder)?.with_extension("");
            if !name.starts_with("results") && !name.starts_with("failures") {
                names.push(name.to_string_lossy().replace('\\', "/"));
            }
        }
    }
    Ok(names)
}

pub fn parse_name(text: &str) -> Result<String> {
    let name = text.trim_end_matches(".json").to_owned();
    let names = names()?;
    ensure!(names.contains(&name), "use one of\n  {}", names.join("\n  "));
    Ok(name)
}

/// The folder in which an example runs. Its scenario names programs relative to that folder.
fn folder_of(name: &str) -> &'static str {
    let system = name.split('/').next().unwrap_or_default();
    let is_store = crate::root().join(STORES_FOLDER).join(system).is_dir();
    if is_store { STORES_FOLDER } else { SERVERS_FOLDER }
}

pub fn read(name: &str) -> Result<Expectation> {
    read_json(&crate::root().join(folder_of(name)).join(format!("{name}.json")))
}

/// A shell in the folder of an example that finds its programs. Each example gets its own path,
/// because Valkey's folder also has a `redis-server`.
pub fn shell_for(name: &str) -> Result<Shell> {
    let needs = needs_of(name)?;
    tools::require(needs.tools)?;
    let shell = crate::shell()?;
    shell.change_dir(folder_of(name));
    match needs.location {
        Location::Usual => {}
        Location::Prefer(tool) => tools::prepend_to_path(&shell, tool.program_folders())?,
        Location::Fallback(tool) => tools::append_to_path(&shell, tool.program_folders())?,
        Location::Stores => {
            cmd!(shell, "cargo build {STORES...}").run()?;
            tools::prepend_to_path(&shell, vec![shell.current_dir().join("clients/target/debug")])?;
        }
    }
    Ok(shell)
}

/// An example whose programs are installed.
pub struct Example {
    shell: Shell,
    seedbed: PathBuf,
    scenario: PathBuf,
    allowed: &'static [&'static str],
}

impl Example {
    pub fn prepare(seedbed: &Path, name: &str) -> Result<Example> {
        Ok(Example {
            shell: shell_for(name)?,
            seedbed: seedbed.to_owned(),
            scenario: format!("{name}.json").into(),
            allowed: needs_of(name)?.allowed,
        })
    }

    /// `seedbed SUBCOMMAND FILE`, with the permission to run the example's programs.
    pub fn command(&self, subcommand: &str, file: &Path) -> Cmd<'_> {
        let options = self.allowed.iter().flat_map(|program| ["--allow-run", program]);
        self.shell.cmd(&self.seedbed).arg(subcommand).arg(file).args(options)
    }

    pub fn sweep(&self) -> Cmd<'_> {
        self.command("sweep", &self.scenario)
    }

    pub fn run(&self) -> Cmd<'_> {
        self.command("run", &self.scenario)
    }
}

#[derive(Args)]
#[command(after_help = "Set SEEDBED to use an installed program in place of this clone's build.")]
pub struct ExampleArgs {
    /// An example, such as `etcd/cluster`. Its results go to `results` in examples/real/servers or
    /// examples/real/stores.
    #[arg(value_parser = parse_name)]
    name: String,
    /// Options of `seedbed sweep`.
    #[arg(allow_hyphen_values = true)]
    options: Vec<String>,
}

impl ExampleArgs {
    pub fn run(&self) -> Result<()> {
        // Report a missing program before the long build.
        tools::require(needs_of(&self.name)?.tools)?;
        let seedbed = match std::env::var_os("SEEDBED") {
            Some(program) => program.into(),
            None => crate::cargo::build_seedbed(&crate::shell()?)?,
        };
        let example = Example::prepare(&seedbed, &self.name)?;
        let sweep =
            example.sweep().args(["--overwrite", "--out", &format!("results/{}", self.name)]);
        crate::exit_with(sweep.args(&self.options).into())
    }
}
