//! [`Sim`], the handle with which a test starts hosts and clients.

use std::any::Any;
use std::net::IpAddr;
use std::panic::Location;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll};
use std::time::Duration;

use seedbed_format::RunnerCommand;
use seedbed_format::names::suggest;
use seedbed_linux::external::{ExternalProgram, ProgramTimers};
use seedbed_sim::NodeId;
use tokio::time::Sleep;

use super::calls::{self, with_state};
use super::client::{Client, inspect_any, inspect_result};
use super::protocol::TestProgram;
use super::state::{
    Awaited, BODY_HOST, BODY_HOST_NAME, Launcher, NamedHost, ProgramPhase, TestEffect,
};
use crate::platform::node::address_of;
use crate::plumbing::HostTimer;
use crate::{Result, platform};

/// A program that keeps its disk busy never looks ready, so a [`HostChange`] waits only this long.
pub(super) const STARTUP_MAX: Duration = Duration::from_secs(1);

/// The simulation of a `#[seedbed::test]`. Any host may use a copy.
///
/// ```
/// use seedbed::tokio::{Result, Sim};
/// use tokio::net::{TcpListener, TcpStream};
///
/// #[seedbed::test]
/// async fn a_killed_server_refuses_connections(sim: Sim) -> Result {
///     sim.host("server", || async {
///         let listener = TcpListener::bind("0.0.0.0:80").await?;
///         loop {
///             listener.accept().await?;
///         }
///     })
///     .await;
///     let can_connect = || async { TcpStream::connect("server:80").await.is_ok() };
///     assert!(sim.client("alice", can_connect()).await);
///     sim.kill("server");
///     assert!(!sim.client("alice", can_connect()).await);
///     Ok(())
/// }
/// ```
///
/// The body runs on the host `test`, which only faults of the network can reach. A fault is in
/// force when its call returns. A wrong argument, such as an unknown host, panics at the call.
#[derive(Clone, Copy, Debug)]
pub struct Sim(());

impl Sim {
    /// The simulation in which the caller runs. Panics outside a `#[seedbed::test]`.
    #[track_caller]
    pub fn current() -> Sim {
        calls::me();
        Sim(())
    }

    /// Adds a server. Each boot calls `main` in a fresh process, and keeps the host's disk.
    ///
    /// The server begins when the caller next awaits. Await the result to wait for its start-up.
    /// An error fails the run, unless an error of the disk explains it. The host then restarts.
    /// After `Ok`, the tasks that `main` has spawned keep running.
    ///
    /// For a function with another error type, write `|| async { Ok(serve().await?) }`.
    #[track_caller]
    pub fn host<F>(self, name: impl AsRef<str>, main: impl Fn() -> F + 'static) -> HostChange
    where
        F: Future<Output = Result> + 'static,
    {
        let host = add_server(name.as_ref());
        let goal = format!("the server of {} starts before its host goes down", Location::caller());
        with_state(|state| {
            state.note_goal(goal.clone(), false);
            state.host(host).program = Some(Rc::new(move || {
                with_state(|state| state.note_goal(goal.clone(), true));
                Box::pin(main())
            }));
        });
        HostChange::to_ready(&[host])
    }

    /// Adds a host that runs a real program, such as a database. Each boot starts it again.
    ///
    /// Await the result to wait until the program is ready. A job, such as a migration, is ready
    /// when it exits with 0. Any other exit fails the run, and so does a missing program.
    ///
    /// The module `seedbed::programs` describes programs. It needs the feature `programs`.
    #[track_caller]
    pub fn program(
        self,
        name: impl AsRef<str>,
        program: impl ExternalProgram + 'static,
    ) -> HostChange {
        let name = name.as_ref();
        let is_new = with_state(|state| state.find(name)).is_none();
        assert!(is_new, "the host `{name}` exists: a real program needs a host of its own");
        let timers = ProgramTimers { wake_up: HostTimer::WakeUp, health: HostTimer::HealthCheck };
        let launcher: Launcher<TestProgram> =
            Box::new(move |ctx, sockets| program.start(ctx, sockets, timers));
        let host = add_host(name, Some(Rc::new(launcher)));
        calls::emit(TestEffect::Command(RunnerCommand::AddServer(host)));
        HostChange::to_ready(&[host])
    }

    /// Runs a future once on the named host, and adds that host if it is new. Clients with the same
    /// name share a process. On a host that is down, the client waits for the next boot.
    ///
    /// The future begins when the caller next awaits. The handle gives its output.
    #[track_caller]
    pub fn client<F>(self, name: impl AsRef<str>, future: F) -> Client<F::Output>
    where
        F: Future + 'static,
    {
        Client::start(prepare_for_work(name.as_ref()), Box::pin(future), inspect_any)
    }

    /// Like [`Sim::client`], for a future that returns a [`Result`]. An `async` block can then use
    /// `?` without naming its error type.
    #[track_caller]
    pub fn try_client<T: 'static>(
        self,
        name: impl AsRef<str>,
        future: impl Future<Output = Result<T>> + 'static,
    ) -> Client<Result<T>> {
        Client::start(prepare_for_work(name.as_ref()), Box::pin(future), inspect_result)
    }

    /// Waits for all clients that are not [detached](Client::detach). Every test ends with this.
    pub async fn run(self) {
        calls::until(Awaited::AllClients).await;
    }

    /// Lets simulated time pass, like `tokio::time::sleep`.
    pub async fn sleep(self, duration: Duration) {
        tokio::time::sleep(duration).await;
    }

    /// The simulated time since the start of the run. Faults of clocks do not affect it.
    pub fn elapsed(self) -> Duration {
        with_state(|state| state.now)
    }

    /// The current address of a host. Faults of DNS do not affect this call.
    #[track_caller]
    pub fn lookup(self, name: impl AsRef<str>) -> IpAddr {
        address_of(resolve(name.as_ref())).into()
    }

    /// The name of the host with this address.
    pub fn reverse_lookup(self, address: IpAddr) -> Option<String> {
        let mut hosts = all_hosts().into_iter();
        hosts.find(|host| address_of(*host) == address.to_canonical()).map(name_of)
    }

    /// Whether the host has a process, even a paused one.
    #[track_caller]
    pub fn is_up(self, name: impl AsRef<str>) -> bool {
        is_up(resolve(name.as_ref()))
    }

    /// Whether the host is up, and its program or one of its clients has not returned.
    #[track_caller]
    pub fn is_host_running(self, name: impl AsRef<str>) -> bool {
        let id = resolve(name.as_ref());
        with_state(|state| {
            let has_client = state.clients.values().any(|client| client.host == id);
            let host = state.host(id);
            let is_serving = host.is_server() && host.phase() != Some(ProgramPhase::Returned);
            host.boot.is_some() && (is_serving || has_client)
        })
    }

    /// Lets a panic whose message contains `text` unwind as usual, so that a `JoinHandle` or
    /// `catch_unwind` can handle it. Any other panic fails the run at once.
    pub fn allow_panic(self, text: &str) {
        platform::node::allow_panic(text);
    }
}

/// One name of a host, or several: `"a"`, `["a", "b"]` or a `Vec<String>`.
pub trait Hosts {
    /// The names.
    fn names(&self) -> Vec<&str>;
}

impl Hosts for str {
    fn names(&self) -> Vec<&str> {
        vec![self]
    }
}

impl Hosts for String {
    fn names(&self) -> Vec<&str> {
        vec![self]
    }
}

impl<H: Hosts> Hosts for [H] {
    fn names(&self) -> Vec<&str> {
        self.iter().flat_map(H::names).collect()
    }
}

impl<H: Hosts, const N: usize> Hosts for [H; N] {
    fn names(&self) -> Vec<&str> {
        self.as_slice().names()
    }
}

impl<H: Hosts> Hosts for Vec<H> {
    fn names(&self) -> Vec<&str> {
        self.as_slice().names()
    }
}

impl<H: Hosts + ?Sized> Hosts for &H {
    fn names(&self) -> Vec<&str> {
        H::names(self)
    }
}

/// Hosts that are starting or stopping. They do so whether or not the test awaits this value.
///
/// A start is complete when the program first waits for input or a timer, but after a second at
/// the latest. A [real program](Sim::program) has no such limit.
/// A stop is complete when the host is down.
#[derive(Debug)]
pub struct HostChange {
    remaining: Vec<Awaited>,
    /// Created on the host that awaits a start.
    deadline: Option<Pin<Box<Sleep>>>,
}

impl HostChange {
    pub(super) fn to_ready(hosts: &[NodeId]) -> HostChange {
        let remaining = hosts.iter().copied().map(Awaited::Ready).collect();
        HostChange { remaining, deadline: None }
    }

    pub(super) fn to_down(hosts: &[NodeId]) -> HostChange {
        let down = |&host| Awaited::Down { host, boot: with_state(|state| state.host(host).boots) };
        HostChange { remaining: hosts.iter().map(down).collect(), deadline: None }
    }
}

impl Future for HostChange {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        self.remaining.retain(|awaited| calls::poll(*awaited, cx).is_pending());
        let is_real_start =
            |awaited: &Awaited| matches!(awaited, Awaited::Ready(host) if runs_real_program(*host));
        match self.remaining.first() {
            None => Poll::Ready(()),
            _ if self.remaining.iter().any(is_real_start) => Poll::Pending,
            Some(Awaited::Ready(_)) => {
                let start_timer = || Box::pin(tokio::time::sleep(STARTUP_MAX));
                self.deadline.get_or_insert_with(start_timer).as_mut().poll(cx)
            }
            Some(_) => Poll::Pending,
        }
    }
}

fn runs_real_program(host: NodeId) -> bool {
    with_state(|state| state.host(host).launcher.is_some())
}

pub(super) fn all_hosts() -> Vec<NodeId> {
    (0..with_state(|state| state.hosts.len() as u32)).map(NodeId::host).collect()
}

pub(super) fn name_of(host: NodeId) -> String {
    with_state(|state| state.host(host).name.clone())
}

pub(super) fn is_up(host: NodeId) -> bool {
    with_state(|state| state.host(host).boot.is_some())
}

#[track_caller]
fn resolve(name: &str) -> NodeId {
    if let Some(host) = with_state(|state| state.find(name)) {
        return host;
    }
    let names: Vec<String> = all_hosts().into_iter().map(name_of).collect();
    let hint = suggest(name, names.names()).unwrap_or_default();
    panic!("unknown host `{name}`: {hint}\nhelp: `sim.host` and `sim.client` add a host");
}

#[track_caller]
pub(super) fn resolve_all(hosts: &dyn Hosts) -> Vec<NodeId> {
    let mut found = Vec::new();
    // A closure would lose the caller's line.
    for name in hosts.names() {
        found.push(resolve(name));
    }
    assert!(!found.is_empty(), "the list of hosts is empty");
    found.sort_unstable();
    found.dedup();
    found
}

#[track_caller]
fn add_server(name: &str) -> NodeId {
    let host = prepare_for_work(name);
    let is_new = with_state(|state| state.host(host).program.is_none());
    assert!(is_new, "the host `{name}` already has a program: use `sim.restart`, or another name");
    calls::emit(TestEffect::Command(RunnerCommand::AddServer(host)));
    host
}

/// Finds or adds a host, and keeps it from starting new work until the caller yields.
#[track_caller]
fn prepare_for_work(name: &str) -> NodeId {
    let host = match with_state(|state| state.find(name)) {
        Some(host) if host != BODY_HOST => host,
        _ => add_host(name, None),
    };
    assert!(!runs_real_program(host), "the host `{name}` runs a real program: use another name");
    let adder = calls::me();
    with_state(|state| state.host(host).held_by = Some(adder));
    host
}

#[track_caller]
fn add_host(name: &str, launcher: Option<Rc<dyn Any>>) -> NodeId {
    let is_reserved = [BODY_HOST_NAME, "localhost"].contains(&&*name.to_ascii_lowercase());
    assert!(!is_reserved, "the host name `{name}` is reserved: choose another");
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
    assert!(
        name.chars().all(is_allowed) && name.contains(char::is_alphabetic),
        "invalid host name `{name}`: use a letter, and only letters, digits, `-`, `_` and `.`"
    );
    let (index, max) = with_state(|state| (state.hosts.len(), state.hosts_max));
    assert!(
        index <= max,
        "`{name}` exceeds the limit of {max} hosts: write `#[seedbed::test(hosts = {})]`",
        2 * max
    );
    let (host, name) = (NodeId::host(index as u32), name.to_owned());
    with_state(|state| {
        state.hosts.push(NamedHost { name: name.clone(), launcher, ..NamedHost::default() })
    });
    calls::boot_with(&[host], || calls::execute(RunnerCommand::AddHost { host, name }));
    host
}
