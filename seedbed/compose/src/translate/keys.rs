//! The treatment of each key of the Compose specification: honoured, noted, or rejected.
//!
//! A new key needs a row here and one in `docs/reference/compose.md`. If seedbed honours it, it
//! also becomes a field in `service.rs`.

use std::collections::{BTreeMap, BTreeSet};

use seedbed_scenarios::format::names::{nearest, suggest};
use seedbed_scenarios::format::{Error, Errors};
use serde_json::{Value, json};

use super::service::{DEFAULT_MEMLOCK_BYTES, parse_no_new_privileges, read_soft_limit};
use crate::read::{Node, Result};

#[derive(Clone, Copy)]
pub(super) enum Treatment {
    /// The translation reads the key, or the key is only a label.
    Accepted,
    /// The result cannot depend on the key, for this reason.
    Noted(&'static str),
    /// The result may depend on the key, but seedbed cannot honour it, for this reason.
    Rejected(&'static str),
    /// The key is true by default, and seedbed cannot honour `false`, for this reason.
    RejectedIfFalse(&'static str),
    /// The value decides.
    ByValue(fn(&Node) -> Treatment),
    /// The value has keys of its own.
    Nested(KeyTable),
}
use Treatment::{Accepted, ByValue, Nested, Noted, Rejected, RejectedIfFalse};

/// Keys, separated by spaces, and their treatment.
pub(super) type KeyTable = &'static [(&'static str, Treatment)];

const ENGINE: Treatment = Noted("no container engine runs");
const OUTSIDE: Treatment = Noted("the services reach only each other");
const SWARM: Treatment = Noted("Compose does not use these settings of Swarm either");
const CPU_SHARE: Treatment = Noted("services do not compete for cores");
const MEMORY_SHARE: Treatment = Noted("services do not compete for memory");
const OTHER_ENGINE: Treatment = Rejected("only Docker's default containers are simulated");
const OTHER_NETWORK: Treatment = Rejected("only Docker's default networks are simulated");
const PRIVILEGES: Treatment = Rejected("all services have the same fixed privileges");
const KERNEL: Treatment = Rejected("the simulated kernel has fixed settings");
const DEVICES: Treatment = Rejected("a simulated host has no further devices");
const ADDRESSES: Treatment = Rejected("seedbed chooses the addresses; use the names of services");
const EXTERNAL: Treatment = Rejected("only the parts that the file defines are simulated");
const INNER_MOUNTS: Treatment = Rejected("a bind mount treats the mounts in it like its own files");
const OWN_HOST: Treatment = Rejected("each service runs on a host of its own");

pub(super) const TOP: KeyTable = &[
    ("version name include services networks volumes secrets configs models", Accepted),
    ("jobs", ByValue(treat_jobs)),
    (
        "x-seedbed",
        Nested(&[
            ("root faults seeds ignore process workload consistency_models", Accepted),
            ("boot startup recovery driver_timeout setup_wait", Accepted),
        ]),
    ),
];

pub(super) const SERVICE: KeyTable = &[
    ("image build command entrypoint environment env_file working_dir user umask", Accepted),
    ("volumes tmpfs secrets configs read_only mem_limit shm_size", Accepted),
    ("cpus cpuset cpu_quota cpu_period", Accepted),
    ("networks links hostname container_name", Accepted),
    ("depends_on restart scale profiles extends labels label_file annotations", Accepted),
    (
        "healthcheck",
        Nested(&[("test disable interval timeout retries start_period start_interval", Accepted)]),
    ),
    ("x-seedbed", Nested(&[("root driver job setup client log", Accepted)])),
    ("deploy", Nested(DEPLOY)),
    ("ports expose", Noted("the services reach all ports of each other, and none is published")),
    ("attach develop pull_policy pull_refresh_after", ENGINE),
    ("isolation cpu_count cpu_percent", Noted("these settings are for Windows")),
    ("logging", ByValue(treat_logging)),
    ("platform", ByValue(|name| only(name, "linux linux/amd64 linux/x86_64 amd64", OTHER_ENGINE))),
    ("runtime", ByValue(|name| only(name, "runc crun io.containerd.runc.v2", OTHER_ENGINE))),
    ("cgroup", ByValue(|mode| only(mode, "private", OWN_HOST))),
    ("userns_mode", ByValue(|mode| only(mode, "host", PRIVILEGES))),
    ("cgroup_parent", Rejected("the limits of that group are not known")),
    ("tty", Rejected("a service has no terminal, which changes how programs buffer and prompt")),
    ("cpu_shares cpu_rt_period cpu_rt_runtime", CPU_SHARE),
    ("mem_reservation mem_swappiness memswap_limit oom_kill_disable oom_score_adj", MEMORY_SHARE),
    ("stop_signal stop_grace_period init stdin_open", Accepted),
    ("dns", ByValue(treat_dns)),
    ("extra_hosts", ByValue(treat_extra_hosts)),
    ("network_mode", ByValue(treat_network_mode)),
    ("security_opt", ByValue(treat_security_options)),
    ("ulimits", ByValue(treat_ulimits)),
    ("cap_add", ByValue(treat_added_capabilities)),
    ("privileged cap_drop group_add credential_spec", PRIVILEGES),
    ("sysctls pids_limit blkio_config storage_opt", KERNEL),
    ("devices device_cgroup_rules gpus", DEVICES),
    ("mac_address", ADDRESSES),
    ("dns_opt dns_search domainname", Rejected("the simulated resolver has fixed settings")),
    ("external_links provider models use_api_socket", EXTERNAL),
    ("ipc pid uts volumes_from", OWN_HOST),
    (
        "pre_start post_start pre_stop",
        Rejected("hooks do not run; use `command` or `x-seedbed.setup`"),
    ),
];

const DEPLOY: KeyTable = &[
    ("replicas labels", Accepted),
    ("mode endpoint_mode placement update_config rollback_config", SWARM),
    ("restart_policy", Nested(&[("condition max_attempts", Accepted), ("delay window", SWARM)])),
    (
        "resources",
        Nested(&[
            ("limits", Nested(&[("memory cpus", Accepted), ("pids", KERNEL)])),
            (
                "reservations",
                Nested(&[
                    ("cpus", CPU_SHARE),
                    ("memory", MEMORY_SHARE),
                    ("devices generic_resources", DEVICES),
                ]),
            ),
        ]),
    ),
];

/// An entry of `depends_on`. Its `restart` applies only to `docker compose restart`.
pub(super) const DEPENDENCY: KeyTable = &[("condition required restart", Accepted)];

/// An entry of `env_file`.
pub(super) const ENV_FILE: KeyTable = &[("path required format", Accepted)];

/// The settings of a service for one of its networks.
pub(super) const ATTACHMENT: KeyTable = &[
    ("aliases", Accepted),
    ("priority gw_priority", Noted("a service has one address for all its networks")),
    ("driver_opts", OTHER_NETWORK),
    ("use_service_name_alias", RejectedIfFalse("the name of a service always resolves")),
    ("ipv4_address ipv6_address link_local_ips mac_address interface_name", ADDRESSES),
];

pub(super) const NETWORK: KeyTable = &[
    ("name", ByValue(treat_network_name)),
    ("labels", Accepted),
    ("attachable", ENGINE),
    ("driver", ByValue(|name| only(name, "bridge overlay", OTHER_NETWORK))),
    ("driver_opts", ByValue(treat_network_options)),
    ("enable_ipv4", RejectedIfFalse("each service has an IPv4 address")),
    ("external internal", OUTSIDE),
    ("ipam enable_ipv6", ADDRESSES),
];

pub(super) const MOUNT: KeyTable = &[
    ("type source target read_only", Accepted),
    ("consistency", ENGINE),
    (
        "bind",
        Nested(&[
            ("create_host_path", Accepted),
            ("propagation selinux", ENGINE),
            ("recursive", ByValue(|mode| only(mode, "enabled readonly", INNER_MOUNTS))),
        ]),
    ),
    ("tmpfs", Nested(&[("size mode", Accepted)])),
    (
        "volume",
        Nested(&[
            ("labels", Accepted),
            ("nocopy subpath", Rejected("a volume starts as a copy of its mount point")),
        ]),
    ),
    ("image", EXTERNAL),
];

pub(super) const VOLUME: KeyTable = &[
    ("name labels", Accepted),
    ("driver", ByValue(|name| only(name, "local", Rejected("each volume is on a local disk")))),
    ("external driver_opts", Rejected("the volume would lack any data that it has now")),
];

/// The definition of a secret or a config.
pub(super) const PROVIDED_FILE: KeyTable = &[
    ("name labels file content environment", Accepted),
    ("external driver driver_opts template_driver", EXTERNAL),
];

/// The use of a secret or a config that has a `file`.
pub(super) const FILE_GRANT: KeyTable = &[
    ("source target", Accepted),
    (
        "uid gid mode",
        Noted("Compose does not apply these to a secret or config with `file` either"),
    ),
];

/// The use of one that has `content` or `environment`.
pub(super) const TEXT_GRANT: KeyTable = &[("source target uid gid mode", Accepted)];

/// The `usual` values, which spaces separate, describe what seedbed does anyway.
fn only(value: &Node, usual: &str, otherwise: Treatment) -> Treatment {
    let text = value.template().unwrap_or_default();
    if usual.split(' ').any(|other| other == text) { ENGINE } else { otherwise }
}

fn treat_jobs(jobs: &Node) -> Treatment {
    if jobs.entries().any(|(_, job)| !job.items_of("triggers.schedule").is_empty()) {
        Rejected("scheduled jobs do not run; use a service that sleeps between its rounds")
    } else {
        Noted("a job without a schedule runs only on request")
    }
}

/// Other drivers send the log to an address, which may be that of a service.
fn treat_logging(logging: &Node) -> Treatment {
    let elsewhere = Rejected("seedbed keeps the log, and sends it nowhere");
    let treat_driver = |name| only(name, "json-file local journald none", elsewhere);
    logging.get("driver").map_or(ENGINE, treat_driver)
}

/// Docker's own networks `host` and `none` are modes.
fn treat_network_name(name: &Node) -> Treatment {
    let is_mode = name.template().is_ok_and(|name| name == "host" || name == "none");
    if is_mode { OTHER_NETWORK } else { Accepted }
}

/// These options concern only the machine around a network. `enable_icc`, for one, does not.
fn treat_network_options(options: &Node) -> Treatment {
    const OUTER: [&str; 4] =
        ["bridge.name", "bridge.host_binding_ipv4", "bridge.enable_ip_masquerade", "driver.mtu"];
    let is_outer = |name: &str| OUTER.contains(&name.trim_start_matches("com.docker.network."));
    if options.entries().all(|(name, _)| is_outer(name)) { ENGINE } else { OTHER_NETWORK }
}

/// A public server knows no service, but a private one may be a service itself.
fn treat_dns(servers: &Node) -> Treatment {
    let is_public = |server: &String| {
        server.parse().is_ok_and(|ip: std::net::Ipv4Addr| !ip.is_private() && !ip.is_loopback())
    };
    if servers.texts().is_ok_and(|all| all.iter().all(is_public)) { OUTSIDE } else { ADDRESSES }
}

/// Through the machine, a service could reach the published ports of the others.
fn treat_extra_hosts(hosts: &Node) -> Treatment {
    let is_machine = hosts.entries().all(|(_, address)| address.to_json() == "host-gateway");
    if is_machine { Rejected("the services cannot reach this machine") } else { ADDRESSES }
}

fn treat_network_mode(mode: &Node) -> Treatment {
    if mode.to_json() == "none" || mode.to_json() == "bridge" { Accepted } else { OWN_HOST }
}

fn treat_security_options(options: &Node) -> Treatment {
    const WITHOUT_PROFILE: [&str; 4] =
        ["seccomp=unconfined", "apparmor=unconfined", "label=disable", "disable"];
    let Ok(mut others) = options.texts() else { return PRIVILEGES };
    others.retain(|option| parse_no_new_privileges(option).is_none());
    if others.is_empty() {
        Accepted
    } else if others.iter().all(|other| WITHOUT_PROFILE.contains(&&*other.replace(':', "="))) {
        Noted("seedbed applies no security profile")
    } else {
        PRIVILEGES
    }
}

fn treat_added_capabilities(capabilities: &Node) -> Treatment {
    const DEFAULTS: &str = "AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD \
        NET_BIND_SERVICE NET_RAW SETFCAP SETGID SETPCAP SETUID SYS_CHROOT";
    let is_default = |name: &String| {
        let name = name.to_uppercase();
        DEFAULTS.split(' ').any(|default| default == name.trim_start_matches("CAP_"))
    };
    let adds_nothing = capabilities.texts().is_ok_and(|all| all.iter().all(is_default));
    if adds_nothing { Noted("root has these capabilities by default") } else { PRIVILEGES }
}

/// Files usually lift a limit that a program could reach. Any other value is meant to stop it.
fn treat_ulimits(limits: &Node) -> Treatment {
    /// A run is unknown if it needs more files or threads.
    const HIGH: u64 = 4096;
    const UNLIMITED: u64 = u64::MAX;
    const STACK_BYTES: u64 = 8 << 20;

    let mut treatment = Accepted;
    for (name, limit) in limits.entries() {
        match (name, read_soft_limit(limit)) {
            ("nofile", Ok(HIGH..) | Err(_))
            | ("memlock", Ok(DEFAULT_MEMLOCK_BYTES | UNLIMITED) | Err(_)) => {}
            ("core", _)
            | ("nproc", Ok(HIGH..))
            | ("stack", Ok(STACK_BYTES))
            | ("as" | "cpu" | "data" | "fsize" | "locks" | "rss" | "rttime", Ok(UNLIMITED)) => {
                treatment = Noted("no run reaches a limit other than `nofile` and `memlock`");
            }
            _ => return KERNEL,
        }
    }
    treatment
}

const ERRORS_MAX: usize = 100;

/// Collects all errors and notes, so that the user sees them at once.
#[derive(Debug, Default)]
pub(super) struct Diagnostics {
    pub errors: Vec<Error>,
    /// The keys without effect, by reason.
    pub noted: BTreeMap<&'static str, BTreeSet<String>>,
    /// The rejected or unknown keys that the user allows seedbed to ignore.
    pub ignorable: Vec<String>,
    /// The keys of `ignorable` that the files have.
    pub ignored: BTreeSet<String>,
    /// The causes of the errors from [`Diagnostics::reject`].
    pub rejected: BTreeSet<String>,
}

impl Diagnostics {
    /// Returns the value of a result, or records its errors.
    pub fn keep<T>(&mut self, result: Result<T>) -> Option<T> {
        let value = result.map_err(|errors| self.errors.extend_from_slice(errors.list())).ok();
        self.errors.truncate(ERRORS_MAX);
        value
    }

    /// Whether the user has chosen to test without a key that the files have.
    pub fn ignores(&mut self, key: &str) -> bool {
        let is_ignored = self.ignorable.iter().any(|other| other == key);
        if is_ignored {
            self.ignored.insert(key.to_owned());
        }
        is_ignored
    }

    pub fn reject(&mut self, node: &Node, key: &str, reason: &str) {
        // One `--ignore` covers all uses of a key, so one error is enough.
        if !self.ignores(key) && self.rejected.insert(format!("{key}: {reason}")) {
            let help = format!("if the test does not depend on it, add `--ignore {key}`");
            self.keep::<()>(Err(node.error_with_help(format!("not supported: {reason}"), help)));
        }
    }

    pub fn classify(&mut self, map: &Node, table: KeyTable) {
        if !map.is_map() && !map.is_null() {
            self.keep::<()>(Err(map.error("expected keys with values")));
        }
        for (key, value) in map.entries() {
            let row = table.iter().find(|(keys, _)| keys.split(' ').any(|other| other == key));
            // A misspelt `x-seedbed` would silently turn a driver into an ordinary service.
            let is_extension =
                key.strip_prefix("x-").is_some_and(|name| nearest(name, ["seedbed"]).is_none());
            if let Some((_, treatment)) = row {
                self.treat(key, value, *treatment);
            } else if !is_extension && !self.ignores(key) && self.errors.len() < ERRORS_MAX {
                self.keep::<()>(Err(unknown_key(key, value, table)));
            }
        }
    }

    fn treat(&mut self, key: &str, value: &Node, treatment: Treatment) {
        let unset = [Value::Null, json!(false), json!("false"), json!(""), json!([]), json!({})];
        match treatment {
            Accepted => {}
            Nested(table) => self.classify(value, table),
            RejectedIfFalse(reason) => {
                if !value.is_null() && self.keep(value.revealed().flag()) == Some(false) {
                    self.reject(value, key, reason);
                }
            }
            _ if unset.contains(&value.revealed().to_json()) => {}
            Noted(reason) => {
                self.noted.entry(reason).or_default().insert(key.to_owned());
            }
            Rejected(reason) => self.reject(value, key, reason),
            ByValue(decide) => self.treat(key, value, decide(&value.revealed())),
        }
    }
}

/// A key without a similar one is more likely new in Compose than misspelt.
fn unknown_key(key: &str, value: &Node, table: KeyTable) -> Errors {
    let valid = Vec::from_iter(table.iter().flat_map(|(keys, _)| keys.split(' ')));
    let mut help = suggest(key, valid.iter().copied()).unwrap_or_default();
    if nearest(key, valid).is_none() {
        help += &format!(". If the test does not depend on it, add `--ignore {key}`");
    }
    value.error_with_help(format!("unknown key `{key}`"), help)
}
