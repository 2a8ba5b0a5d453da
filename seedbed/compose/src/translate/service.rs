//! One service, with the defaults of its image.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Not;
use std::path::Path;
use std::time::Duration;

use seedbed_scenarios::format::Nanos;
use seedbed_server::images::ImageConfig;
use serde::Serialize;
use serde_json::Value;

use super::modes::Mode;
use super::mounts::Mount;
use super::roots::Root;
use crate::read::{Content, Environment, Node, Resource, Result, Variables, read_source, resolve};

/// `fs.nr_open`
const OPEN_FILES_MAX: u64 = 1 << 20;
pub(super) const DEFAULT_MEMLOCK_BYTES: u64 = 8 << 20;

/// An entry of `params.services` in the scenario.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Service {
    pub root: String,
    pub command: Vec<String>,
    pub environment: Environment,
    pub mounts: Vec<Mount>,
    pub setup: Vec<String>,
    pub test_commands: Vec<String>,
    pub healthcheck: Option<HealthCheck>,
    pub depends_on: BTreeMap<String, Condition>,
    pub client: Option<Value>,
    pub log: Option<Value>,
    pub working_dir: Option<String>,
    pub user: Option<String>,
    #[serde(rename = "no_new_privileges", skip_serializing_if = "Not::not")]
    has_no_new_privileges: bool,
    umask: Option<Mode>,
    stop_signal: Option<String>,
    stop_grace_period: Option<Nanos>,
    pub hostname: Option<String>,
    nofile: Option<u64>,
    #[serde(rename = "unlimited_memlock", skip_serializing_if = "Not::not")]
    has_unlimited_memlock: bool,
    #[serde(flatten)]
    restart: RestartPolicy,
    #[serde(rename = "read_only", skip_serializing_if = "Not::not")]
    is_read_only: bool,
    #[serde(rename = "init", skip_serializing_if = "Not::not")]
    has_init: bool,
    #[serde(rename = "stdin_open", skip_serializing_if = "Not::not")]
    is_stdin_open: bool,
    #[serde(rename = "driver", skip_serializing_if = "Not::not")]
    pub is_driver: bool,
    #[serde(rename = "optional", skip_serializing_if = "Not::not")]
    pub is_optional: bool,
    #[serde(rename = "job")]
    pub is_job: Option<bool>,
}

#[derive(Clone, Debug, Serialize)]
pub(crate) struct HealthCheck {
    pub command: Vec<String>,
    interval: Option<Nanos>,
    timeout: Option<Nanos>,
    start_period: Option<Nanos>,
    start_interval: Option<Nanos>,
    retries: Option<u32>,
}

#[derive(Clone, Copy, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Condition {
    Started,
    Healthy,
    Completed,
}

#[derive(Clone, Copy, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Restart {
    No,
    Always,
    OnFailure,
}

#[derive(Clone, Debug, Default, Serialize)]
struct RestartPolicy {
    restart: Option<Restart>,
    restarts_max: Option<u32>,
}

impl Service {
    pub(super) fn read(
        node: &Node,
        root: Root,
        mounts: Vec<Mount>,
        depends_on: BTreeMap<String, Condition>,
    ) -> Result<Service> {
        let image = &root.config;
        let text =
            |key| node.read(key, Node::text).map(|text| text.filter(|text| !text.is_empty()));
        let has_ports = ["ports", "expose"].iter().any(|key| !node.items_of(key).is_empty());
        // Docker drops the rest silently. A test would then pass without its checks.
        node.read("x-seedbed.setup", Node::reject_operators)?;
        let is_driver = node.is_true("x-seedbed.driver")?;
        if is_driver {
            node.read("entrypoint", Node::reject_operators)?;
            node.read("command", Node::reject_operators)?;
        }
        let limit = |key| node.read(key, read_soft_limit);
        Ok(Service {
            command: read_command(node, &root)?,
            environment: read_environment(node, image)?,
            mounts,
            setup: node.read("x-seedbed.setup", Node::words)?.unwrap_or_default(),
            test_commands: Vec::new(),
            healthcheck: read_health_check(node, image)?,
            depends_on,
            working_dir: text("working_dir")?.or(image.working_dir.clone()),
            client: node.read("x-seedbed.client", read_client)?,
            log: node.get("x-seedbed.log").map(Node::to_template_json),
            stop_signal: text("stop_signal")?.or(image.stop_signal.clone()),
            stop_grace_period: node.read("stop_grace_period", Node::duration)?,
            user: read_user(node, image)?,
            has_no_new_privileges: read_no_new_privileges(node)?,
            umask: node.read("umask", Mode::read_umask)?,
            hostname: text("hostname")?,
            nofile: limit("ulimits.nofile")?.map(|files| files.min(OPEN_FILES_MAX)),
            has_unlimited_memlock: limit("ulimits.memlock")? > Some(DEFAULT_MEMLOCK_BYTES),
            restart: read_restart(node)?,
            is_read_only: node.is_true("read_only")?,
            // With `--ignore tty`, a program must still not see the end of its input.
            is_stdin_open: node.is_true("stdin_open")? || node.is_true("tty")?,
            has_init: node.is_true("init")?,
            is_driver,
            is_optional: false,
            is_job: node.read("x-seedbed.job", Node::flag)?.or(has_ports.then_some(false)),
            root: root.name,
        })
    }
}

pub(super) fn read_user(service: &Node, image: &ImageConfig) -> Result<Option<String>> {
    let own = service.read("user", Node::template)?.filter(|user| !user.is_empty());
    Ok(own.or(image.user.clone()))
}

/// The last such entry of `security_opt` counts.
fn read_no_new_privileges(service: &Node) -> Result<bool> {
    let options = service.read("security_opt", |options| options.revealed().texts())?;
    let mut values = options.iter().flatten().filter_map(|option| parse_no_new_privileges(option));
    Ok(values.next_back() == Some(true))
}

/// `None` for any other entry of `security_opt`.
pub(super) fn parse_no_new_privileges(option: &str) -> Option<bool> {
    match option.split_once(['=', ':']).unwrap_or((option, "true")) {
        ("no-new-privileges", "true" | "True" | "TRUE" | "t" | "T" | "1") => Some(true),
        ("no-new-privileges", "false" | "False" | "FALSE" | "f" | "F" | "0") => Some(false),
        _ => None,
    }
}

/// The path of a client program starts at the folder of its file.
fn read_client(node: &Node) -> Result<Value> {
    let mut client = node.to_template_json();
    if let Some(program) = node.get("program") {
        let mut words = program.words()?;
        if let Some(path) = words.first_mut().filter(|path| path.starts_with('.')) {
            *path = resolve(&program.scope.folder, Path::new(path)).display().to_string();
        }
        client["program"] = words.into();
    }
    Ok(client)
}

/// As in Linux, -1 is the highest value, and means no limit.
pub(super) fn read_soft_limit(limit: &Node) -> Result<u64> {
    let soft = limit.get("soft").unwrap_or(limit);
    let number = soft.text()?.parse().map(i64::cast_unsigned);
    number.map_err(|_| soft.error("expected a whole number, or -1 for no limit"))
}

fn read_command(service: &Node, root: &Root) -> Result<Vec<String>> {
    let arguments = service.read("command", Node::words)?;
    let image = &root.config;
    // A service's own entry point also discards the image's arguments.
    let command = match service.read("entrypoint", Node::words)? {
        Some(entrypoint) if entrypoint == [""] => arguments.unwrap_or_default(),
        Some(entrypoint) => [entrypoint, arguments.unwrap_or_default()].concat(),
        None => [&image.entrypoint[..], arguments.as_ref().unwrap_or(&image.command)].concat(),
    };
    if command.first().is_none_or(|program| program.starts_with('-')) {
        let message = format!("neither the service nor its root `{}` names a program", root.name);
        let help = "add `command` or `entrypoint`, here or in a second Compose file".to_owned();
        return Err(service.error_with_help(message, help));
    }
    Ok(command)
}

fn read_environment(service: &Node, image: &ImageConfig) -> Result<Environment> {
    let mut own = Environment::new();
    let mut unset = BTreeSet::new();
    for (name, node) in service.entries_of("environment") {
        let value =
            if node.is_null() { node.scope.variables.import(name) } else { Some(node.template()?) };
        if let Some(value) = value {
            own.insert(name.to_owned(), value);
        } else {
            unset.insert(name);
        }
    }
    let mut environment = image.environment.clone();
    environment.extend(read_env_files(service, &own)?);
    environment.extend(own);
    environment.retain(|name, _| !unset.contains(&name.as_str()));
    Ok(environment)
}

/// The variables of `env_file`, as references. The files can refer to the service's `own` ones.
fn read_env_files(service: &Node, own: &Environment) -> Result<Environment> {
    let (mut files, mut defined) = (Vec::new(), Environment::new());
    let mut own = own.clone();
    for value in own.values_mut() {
        *value = service.imports().reveal(value);
    }
    let variables = service.scope.variables.with_defaults(own, None);
    for entry in service.items_of("env_file") {
        let file = entry.get("path").unwrap_or(entry).file()?;
        if entry.read("required", Node::flag)? != Some(false) || file.exists() {
            read_env_file(entry, &file, &variables, &mut defined)?;
            files.push(file);
        }
    }
    service.spend(Resource::Nodes, defined.len() * files.len())?;
    let origin = variables.origin_of(&files);
    for (name, value) in &mut defined {
        *value = service.imports().add(name, value, &origin);
    }
    Ok(defined)
}

fn read_env_file(
    entry: &Node,
    file: &Path,
    variables: &Variables,
    defined: &mut Environment,
) -> Result<()> {
    let source = read_source(file, &entry.scope, Some(entry), false)?;
    if entry.read("format", |format| format.choice(&[("raw", ())]))?.is_none() {
        return variables.read_service_file(&source, defined);
    }
    variables.read_raw_file(&source.text, defined).map_err(|problem| entry.error(problem))
}

/// Each setting that is absent or 0 comes from the image.
fn read_health_check(service: &Node, image: &ImageConfig) -> Result<Option<HealthCheck>> {
    let no_settings = service.with_entries([]);
    let own = service.get("healthcheck").unwrap_or(&no_settings);
    if own.is_true("disable")? {
        return Ok(None);
    }
    let inherited = image.health_check.as_ref();
    let test = match own.get("test") {
        Some(list @ Node { content: Content::List(_), .. }) => list.words()?,
        Some(script) => vec!["CMD-SHELL".to_owned(), script.template()?],
        None => inherited.map(|check| check.test.clone()).unwrap_or_default(),
    };
    let command = match test.first().map(String::as_str) {
        None | Some("NONE") => return Ok(None),
        Some("CMD") => test[1..].to_vec(),
        Some("CMD-SHELL") => [&["/bin/sh".to_owned(), "-c".to_owned()], &test[1..]].concat(),
        Some(_) => return Err(own.error("`test` must begin with `CMD`, `CMD-SHELL` or `NONE`")),
    };
    let time = |key, inherited: Option<Duration>| -> Result<Option<Nanos>> {
        let inherited = inherited.and_then(|time| time.as_nanos().try_into().ok()).map(Nanos);
        Ok(own.read(key, Node::duration)?.filter(|time| time.0 > 0).or(inherited))
    };
    let retries = own.read("retries", Node::count)?.filter(|count| *count > 0);
    Ok(Some(HealthCheck {
        command,
        interval: time("interval", inherited.and_then(|check| check.interval))?,
        timeout: time("timeout", inherited.and_then(|check| check.timeout))?,
        start_period: time("start_period", inherited.and_then(|check| check.start_period))?,
        start_interval: time("start_interval", inherited.and_then(|check| check.start_interval))?,
        retries: retries.or(inherited.and_then(|check| check.retries)),
    }))
}

fn read_restart(service: &Node) -> Result<RestartPolicy> {
    const POLICIES: [(&str, Restart); 6] = [
        ("no", Restart::No),
        ("none", Restart::No),
        ("always", Restart::Always),
        ("any", Restart::Always),
        ("unless-stopped", Restart::Always),
        ("on-failure", Restart::OnFailure),
    ];
    let (restart, count) = if let Some(policy) = service.get("deploy.restart_policy") {
        let condition = policy.read("condition", |name| name.choice(&POLICIES))?;
        (condition.unwrap_or(Restart::Always), policy.read("max_attempts", Node::count)?)
    } else if let Some(policy) = service.get("restart").filter(|policy| policy.to_json() != "") {
        let text = policy.text()?;
        let (name, count) = text.split_once(':').unwrap_or((&text, "0"));
        (policy.with_scalar(name).choice(&POLICIES)?, Some(policy.with_scalar(count).count()?))
    } else {
        return Ok(RestartPolicy::default());
    };
    Ok(RestartPolicy { restart: Some(restart), restarts_max: count.filter(|count| *count > 0) })
}
