//! The command `serve`, which runs nodes as real processes.

mod local;

use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::path::{Path, PathBuf};

use clap::{ArgGroup, Args, Subcommand};
use seedbed_commands::{CommandError, Console, Execute, Exit, ProgramInfo, Testbed, signals};
use seedbed_common::AnyProtocol;
use seedbed_native::{HostPlan, NativeProtocol, RuntimeBug, why_refused};
use seedbed_scenarios::format::Nanos;
use seedbed_scenarios::format::Setting;
use seedbed_scenarios::load::Unit;
use seedbed_scenarios::run::hosts_of;
use seedbed_sim::NodeId;
use seedbed_sim::control::Config;
use serde_json::{Value, json};

const LOCAL: &str = "A cluster on this machine";
const ONE_HOST: &str = "One host of a cluster";

/// The commands `C`, and `serve`.
#[derive(Debug, Subcommand)]
pub enum WithServe<C: Subcommand> {
    /// Runs a protocol as real processes, for teaching and measuring (not production).
    Serve(Box<ServeArgs>),
    /// Another command.
    #[command(flatten)]
    Other(C),
}

impl<C: Execute> Execute for WithServe<C> {
    fn execute(
        &self,
        testbed: &Testbed,
        console: &Console,
        info: &ProgramInfo,
    ) -> Result<Exit, CommandError> {
        match self {
            WithServe::Serve(arguments) => arguments.execute(testbed, console, info),
            WithServe::Other(command) => command.execute(testbed, console, info),
        }
    }
}

/// The arguments of `serve`.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("mode").args(["local", "host"]).required(true))]
pub struct ServeArgs {
    /// A protocol such as `kv`, or a scenario. Only its options, roles and zones apply.
    #[arg(value_name = "PROTOCOL|SCENARIO")]
    subject: String,
    /// The data folder. With --local, it contains one folder for each host and defaults to
    /// `seedbed-data/PROTOCOL`.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Overrides a field of the scenario. For example: `preset=etcd`.
    #[arg(long = "set", value_name = "PATH=VALUE", value_parser = parse_setting)]
    settings: Vec<String>,
    /// The timeout for a client's operation.
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = Nanos::parse)]
    timeout: Nanos,
    /// Prints more details. These are the notes and log lines of the nodes.
    #[arg(short, long)]
    verbose: bool,

    /// Starts this many hosts on loopback, each as a process.
    #[arg(long, value_name = "HOSTS", help_heading = LOCAL)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=100))]
    #[arg(conflicts_with_all = ["addresses", "new", "listen", "cluster"])]
    local: Option<u16>,
    /// The port on 127.0.0.1. n1 listens on it, and the other hosts use the ports that follow.
    #[arg(long, default_value_t = 7001, conflicts_with = "host", help_heading = LOCAL)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=65_400))]
    port: u16,

    /// Chooses a host by its name. `n1` is the first host in --addresses.
    #[arg(long, value_name = "NAME", requires_all = ["addresses", "data"], help_heading = ONE_HOST)]
    host: Option<String>,
    /// The addresses of all hosts in order, such as `a:7001,b:7001,c:7001`.
    #[arg(long, value_name = "LIST", value_delimiter = ',', help_heading = ONE_HOST)]
    #[arg(value_parser = parse_address)]
    addresses: Vec<String>,
    /// Allows an empty data folder. Use it only the first time that a host starts.
    #[arg(long, help_heading = ONE_HOST)]
    new: bool,
    /// Listens on this IP address instead of loopback. There is no authentication.
    #[arg(long, value_name = "IP", help_heading = ONE_HOST)]
    listen: Option<IpAddr>,
    /// The name that all hosts and their data must share. Defaults to the list of addresses.
    #[arg(long, value_name = "NAME", help_heading = ONE_HOST)]
    cluster: Option<String>,

    /// Plants a mistake in the runtime, for its tests.
    #[arg(long, hide = true, conflicts_with = "local")]
    bug: Option<RuntimeBug>,
    /// Stops at the end of stdin, so that a host of --local ends with its parent.
    #[arg(long, hide = true)]
    attached: bool,
}

/// The parts of a scenario that apply to real hosts.
struct ClusterSpec {
    protocol: NativeProtocol,
    entry: &'static dyn AnyProtocol,
    config: Config,
    /// The options of each host.
    params: Vec<Value>,
}

fn port_of(address: &str) -> Option<u16> {
    let (host, port) = address.rsplit_once(':')?;
    port.parse().ok().filter(|port| *port > 0 && !host.is_empty())
}

fn parse_address(text: &str) -> Result<String, &'static str> {
    port_of(text).map(|_| text.to_owned()).ok_or("expected a host and a port: `127.0.0.1:7001`")
}

fn parse_setting(text: &str) -> Result<String, String> {
    let fields = ["preset", "params", "protocol", "nodes", "hosts", "zones", "network.transport"];
    if fields.iter().any(|field| text.starts_with(field)) {
        return Ok(text.to_owned());
    }
    Err(format!("only these fields apply to real hosts: {}", fields.join(", ")))
}

fn internal(error: impl std::fmt::Display) -> CommandError {
    CommandError::new(Exit::Internal, format!("{error:#}"))
}

impl ServeArgs {
    fn execute(
        &self,
        testbed: &Testbed,
        console: &Console,
        info: &ProgramInfo,
    ) -> Result<Exit, CommandError> {
        if self.timeout.0 == 0 {
            return Err(CommandError::usage("--timeout must be greater than 0"));
        }
        let spec = self.load(testbed, info)?;
        signals::catch().map_err(internal)?;
        let Some(name) = &self.host else { return local::run(self, &spec, testbed, console) };
        let me: NodeId = name.parse().map_err(CommandError::usage)?;
        let listen = self.socket_of(me)?;
        let plan = HostPlan {
            protocol: spec.protocol,
            entry: spec.entry,
            params: spec.params[me.index()].clone(),
            config: spec.config,
            me,
            addresses: self.addresses.clone(),
            listen,
            cluster: self.cluster.clone().unwrap_or_else(|| self.addresses.join(",")),
            build: testbed.build()?.executable,
            data: self.data.clone().expect("--host requires --data"),
            may_be_new: self.new,
            timeout: self.timeout.duration(),
            is_verbose: self.verbose,
            bug: self.bug,
        };
        if self.attached {
            local::stop_with_parent();
        }
        let log = |line: &str| console.print_stderr(&format!("{me} {line}\n"));
        seedbed_native::serve(&plan, &signals::STOP, &log).map_err(internal)?;
        Ok(Exit::Success)
    }

    fn load(&self, testbed: &Testbed, info: &ProgramInfo) -> Result<ClusterSpec, CommandError> {
        let hosts = self.local.map_or(self.addresses.len(), usize::from);
        let is_protocol = testbed.runner.catalog.protocols.contains_key(&self.subject);
        let is_scenario = self.subject.contains(['/', '.']) || Path::new(&self.subject).is_file();
        let mut settings = Setting::parse_all(&self.settings)?;
        let units = if !is_protocol && is_scenario {
            testbed.load_units(Path::new(&self.subject), &settings, &|_| {})?
        } else {
            // A protocol that cannot run might also fail to load, for a less useful reason.
            if is_protocol {
                find_native(testbed, info, &self.subject)?;
            }
            settings.insert(0, Setting::of_protocol(&self.subject));
            let scenario = json!({ "protocol": self.subject, "nodes": hosts });
            testbed.units_of_value(Path::new("serve"), &scenario, &settings)?
        };
        let [Unit { scenario, protocol: name, .. }] = &units[..] else {
            let message = "the scenario has several protocols; add `--set protocol=NAME`";
            return Err(CommandError::usage(message));
        };
        let protocol = find_native(testbed, info, name)?;
        let entry = testbed.runner.registry.protocol(name).expect("the scenario is valid");
        let (config, params) = hosts_of(entry, scenario).map_err(CommandError::usage)?;

        let count = config.hosts.len();
        let problem = if scenario.template.is_some() {
            "it leaves fields to the seed".to_owned()
        } else if config.hosts.iter().any(|host| host.spare || !host.present) {
            "it has spare hosts, or gaps between its hosts".to_owned()
        } else if count != hosts {
            format!(
                "it has {count} hosts, and the command line has {hosts}; try `--set nodes={hosts}`"
            )
        } else {
            return Ok(ClusterSpec { protocol, entry, config, params });
        };
        Err(CommandError::usage(format!("cannot serve `{}`: {problem}", self.subject)))
    }

    fn socket_of(&self, me: NodeId) -> Result<SocketAddr, CommandError> {
        let Some(own) = self.addresses.get(me.number() as usize) else {
            let count = self.addresses.len();
            return Err(CommandError::usage(format!("unknown host {me}: use n1 to n{count}")));
        };
        for (index, address) in self.addresses.iter().enumerate() {
            if self.addresses[..index].contains(address) {
                return Err(CommandError::usage(format!("--addresses has `{address}` twice")));
            }
        }
        if let Some(ip) = self.listen {
            return Ok(SocketAddr::new(ip, port_of(own).expect("the address is valid")));
        }
        let resolved = own.to_socket_addrs().into_iter().flatten();
        resolved.filter(|socket| socket.ip().is_loopback()).min().ok_or_else(|| {
            CommandError::usage(format!(
                "`{own}` is not on loopback\n  help: add `--listen 0.0.0.0`. Anyone who reaches \
                 the port can then read and change all data"
            ))
        })
    }
}

fn find_native(
    testbed: &Testbed,
    info: &ProgramInfo,
    name: &str,
) -> Result<NativeProtocol, CommandError> {
    let all = info.native_protocols.and_then(|list| list.downcast_ref::<Vec<NativeProtocol>>());
    let all = all.map_or(&[][..], Vec::as_slice);
    let refusal = testbed.runner.registry.protocol(name).and_then(why_refused);
    let reason = match (refusal, all.iter().rfind(|known| known.name() == name)) {
        (None, Some(protocol)) => return Ok(*protocol),
        (Some(reason), _) => reason,
        (None, None) => {
            "this program has it only for the simulator. A package with the feature `serve` can \
             add it with `Registry::serving`"
        }
    };
    let mut message = format!("cannot serve `{name}`: {reason}");
    let others: Vec<&str> =
        all.iter().map(NativeProtocol::name).filter(|other| *other != name).collect();
    if !others.is_empty() {
        message += &format!("\n  help: use one of `{}`", others.join("`, `"));
    }
    Err(CommandError::usage(message))
}
