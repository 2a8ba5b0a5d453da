//! `serve --local`: one process for each host, on loopback.

use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::Ordering;
use std::time::Duration;
use std::{env, fs, io, thread};

use seedbed_commands::signals::STOP;
use seedbed_commands::text::shell_word;
use seedbed_commands::{CommandError, Console, Exit, Testbed};
use seedbed_native::{random_word, stored_cluster};
use serde_json::json;

use super::{ClusterSpec, ServeArgs, internal};

const POLL: Duration = Duration::from_millis(50);

struct LocalHost {
    name: String,
    address: String,
    /// The arguments that start this host again.
    arguments: Vec<String>,
    /// The process stops when its stdin closes.
    process: Child,
}

#[expect(clippy::disallowed_methods, reason = "no simulation runs here")]
pub(super) fn stop_with_parent() {
    thread::spawn(|| {
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        STOP.store(true, Ordering::Relaxed);
    });
}

pub(super) fn run(
    serve: &ServeArgs,
    spec: &ClusterSpec,
    testbed: &Testbed,
    console: &Console,
) -> Result<Exit, CommandError> {
    let protocol = spec.protocol.name();
    let data = serve.data.clone().unwrap_or_else(|| Path::new("seedbed-data").join(protocol));
    let hosts = start(serve, spec.params.len(), &data)?;

    let mut rows = Vec::new();
    let mut text = format!("`{protocol}` runs with its files in {}.\n", data.display());
    for LocalHost { name, address, process, .. } in &hosts {
        rows.push(json!({ "host": name, "address": address, "pid": process.id() }));
        text += &format!("  {name}  {address}  process {}\n", process.id());
    }
    let first = &hosts[0].address;
    text += "Try these, or `kill -9` a process. Ctrl-C stops all hosts.\n";
    text += &format!("  curl {first}/state\n");
    if testbed.runner.catalog.protocols[protocol].service.as_deref() == Some("kv") {
        text += &format!("  curl {first}/op -d '{}'\n", json!({ "put": ["x", "1"] }));
        text += &format!("  redis-cli -p {} get x\n", serve.port);
    } else {
        text += &format!("  curl {first}/op -d 'OPERATION AS JSON'\n");
    }
    console.print_result(|| json!({ "data": data, "hosts": rows }), || text);
    supervise(hosts, console).map_err(internal)
}

/// The name of the cluster whose hosts have their folders in `data`. `None` if `data` is blank.
fn existing_cluster(data: &Path, count: usize) -> Result<Option<String>, CommandError> {
    let entries = fs::read_dir(data).into_iter().flatten().flatten();
    let mut folders: Vec<PathBuf> = entries.map(|entry| entry.path()).collect();
    folders.sort();
    let has_host = |number: usize| data.join(format!("n{number}")).exists();
    match folders.iter().find_map(|folder| stored_cluster(folder)) {
        None if !folders.is_empty() => Err(internal(format!(
            "`{}` is not empty, and has no host with an intact log; choose another --data",
            data.display()
        ))),
        Some(_) if !has_host(count) || has_host(count + 1) => Err(internal(format!(
            "`{}` does not have the folders of exactly {count} hosts; choose another --data",
            data.display()
        ))),
        name => Ok(name),
    }
}

fn start(serve: &ServeArgs, count: usize, data: &Path) -> Result<Vec<LocalHost>, CommandError> {
    let addresses: Vec<String> =
        (serve.port..).take(count).map(|port| format!("127.0.0.1:{port}")).collect();
    for address in &addresses {
        TcpListener::bind(address).map_err(|error| {
            internal(format!("cannot listen on {address}: {error}; choose another --port"))
        })?;
    }
    // With a random name, a forgotten host of an earlier cluster on these ports is refused.
    let existing = existing_cluster(data, count)?;
    let cluster = existing.clone().unwrap_or_else(|| format!("{:08x}", random_word() as u32));

    let mut hosts = Vec::new();
    for (address, number) in addresses.iter().zip(1..) {
        let name = format!("n{number}");
        let mut arguments = vec![
            "serve".to_owned(),
            serve.subject.clone(),
            format!("--host={name}"),
            format!("--data={}", data.join(&name).display()),
            format!("--cluster={cluster}"),
            format!("--addresses={}", addresses.join(",")),
            format!("--timeout={}", serve.timeout),
        ];
        arguments.extend(serve.settings.iter().map(|setting| format!("--set={setting}")));
        if serve.verbose {
            arguments.push("-v".to_owned());
        }
        let mut command = Command::new(env::current_exe().map_err(internal)?);
        command.args(&arguments).arg("--attached").stdin(Stdio::piped());
        // Otherwise a host would also get the terminal's Ctrl-C, and take it for a second one.
        #[cfg(unix)]
        std::os::unix::process::CommandExt::process_group(&mut command, 0);
        if existing.is_none() {
            command.arg("--new");
        }
        let process = command.spawn().map_err(internal)?;
        hosts.push(LocalHost { name, address: address.clone(), arguments, process });
    }
    Ok(hosts)
}

/// A host that ends stays down, so that the user can watch the others.
fn supervise(mut hosts: Vec<LocalHost>, console: &Console) -> io::Result<Exit> {
    while !STOP.load(Ordering::Relaxed) {
        hosts.retain_mut(|host| {
            let Ok(Some(status)) = host.process.try_wait() else { return true };
            let words: Vec<String> = host.arguments.iter().map(|word| shell_word(word)).collect();
            let (name, program, words) = (&host.name, &console.program, words.join(" "));
            console.print_stderr(&format!(
                "{name} has ended ({status}). To start it again:\n  {program} {words}\n"
            ));
            false
        });
        if hosts.is_empty() {
            return Err(io::Error::other("all hosts have ended"));
        }
        thread::sleep(POLL);
    }
    for host in &mut hosts {
        host.process.stdin = None;
    }
    for host in &mut hosts {
        host.process.wait()?;
    }
    Ok(Exit::Success)
}
