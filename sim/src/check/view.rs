//! Read-only access to all nodes and disks, for invariants, milestones and selectors.

use std::cell::OnceCell;
use std::fmt;
use std::time::Duration;

use crate::check::lift::Projected;
use crate::disk::{Disk, DiskView};
use crate::node::Node;
use crate::node::machine::Machine;
use crate::node::shared::Shared;
use crate::util::id::NodeId;
use crate::util::time::{LocalTime, SimTime};

/// The state of the simulation at one instant.
///
/// See [`state_invariant`](crate::state_invariant) for an example that compares nodes.
///
/// ```
/// # use {seedbed_sim::*, std::time::Duration};
/// fn logs_are_synced<N: Node>(world: &View<'_, N>) -> InvariantResult {
///     for &host in world.members() {
///         if world.role_of(host) == "replica" && !world.disk_has_lost_writes(host) {
///             let is_synced = world.durable(host).len("log") == world.disk(host).len("log");
///             ensure(is_synced, || format!("{host} has unsynced data at {}", world.now()))?;
///         }
///     }
///     Ok(())
/// }
/// fn may_evict<N: Node>(world: &View<'_, N>, host: NodeId, lease_end: Duration) -> bool {
///     let has_majority = world.all_nodes().count() > world.host_count() / 2;
///     let has_lease = world.node(host).is_some() && world.monotonic_clock(host) < lease_end;
///     has_majority && !has_lease && world.was_disturbed(host)
/// }
/// ```
pub struct View<'a, N: Node> {
    pub(crate) nodes: &'a dyn NodeTable<N>,
    pub(crate) machines: &'a dyn MachineTable,
    pub(crate) shared: &'a Shared,
    pub(crate) now: SimTime,
    /// `None` for the top-level node.
    pub(crate) directory: Option<&'a EmbeddedDirectory<'a>>,
}

/// The directory of an embedded protocol. Most checks read no disk, so they never build its path.
pub(crate) struct EmbeddedDirectory<'a> {
    parent: Option<&'a EmbeddedDirectory<'a>>,
    /// With or without a final slash.
    name: &'a str,
    joined: OnceCell<String>,
}

impl EmbeddedDirectory<'_> {
    /// The path from the root of the disk, such as `chubby/raft/`.
    pub(crate) fn path(&self) -> &str {
        if self.parent.is_none() && self.name.ends_with('/') {
            return self.name;
        }
        self.joined.get_or_init(|| {
            let parent = self.parent.map_or("", EmbeddedDirectory::path);
            [parent, self.name.trim_end_matches('/'), "/"].concat()
        })
    }
}

/// Looks up top-level or embedded nodes by host.
pub(crate) trait NodeTable<N: Node> {
    /// The node on `host`, or `None` while it is down.
    fn node(&self, host: NodeId) -> Option<&N>;
}

/// Looks up the disk and clocks of a host.
pub(crate) trait MachineTable {
    fn machine(&self, host: NodeId) -> &Machine;
}

struct InstanceTable<'a, N: Node, S: Node> {
    nodes: &'a dyn NodeTable<N>,
    project: &'a dyn Fn(&N) -> Option<&S>,
}

impl<N: Node, S: Node> NodeTable<S> for InstanceTable<'_, N, S> {
    fn node(&self, host: NodeId) -> Option<&S> {
        self.nodes.node(host).and_then(self.project)
    }
}

impl<N: Node> fmt::Debug for View<'_, N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("View").field("now", &self.now()).finish_non_exhaustive()
    }
}

impl<'a, N: Node> View<'a, N> {
    fn machine(&self, host: NodeId) -> &'a Machine {
        self.machines.machine(host)
    }

    fn disk_of(&self, host: NodeId) -> &'a Disk {
        &self.machine(host).disk
    }

    /// The directory of the protocol's files. It is empty for the top-level node.
    fn path(&self) -> &'a str {
        self.directory.map_or("", EmbeddedDirectory::path)
    }

    /// The simulated time. Nodes cannot read it.
    pub fn now(&self) -> SimTime {
        self.now
    }

    /// The initial members, in order.
    pub fn members(&self) -> &'a [NodeId] {
        &self.shared.members
    }

    /// The role of `host` in the scenario.
    pub fn role_of(&self, host: NodeId) -> &'a str {
        &self.shared.role_names[usize::from(self.shared.roles[host.index()])]
    }

    /// The node on `host`, or `None` while it is down.
    pub fn node(&self, host: NodeId) -> Option<&'a N> {
        self.nodes.node(host)
    }

    /// Every initial member that is up, with its node, in order.
    pub fn nodes(&self) -> impl Iterator<Item = (NodeId, &'a N)> + use<'a, N> {
        let nodes = self.nodes;
        self.members().iter().filter_map(move |host| Some((*host, nodes.node(*host)?)))
    }

    /// Like [`View::nodes`], but includes spare hosts that have joined.
    pub fn all_nodes(&self) -> impl Iterator<Item = (NodeId, &'a N)> + use<'a, N> {
        let nodes = self.nodes;
        let hosts = (0..self.host_count() as u32).map(NodeId::host);
        hosts.filter_map(move |host| Some((host, nodes.node(host)?)))
    }

    /// The number of hosts, including spares and hosts that are down.
    pub fn host_count(&self) -> usize {
        self.shared.roles.len()
    }

    /// Whether the final heal has ended the faults and the load.
    pub fn has_healed(&self) -> bool {
        self.shared.has_healed
    }

    /// Whether a fault has affected `host`, its clock, its disk, or at least half of its links in
    /// this run. A failure detector must not declare an undisturbed host dead.
    pub fn was_disturbed(&self, host: NodeId) -> bool {
        self.shared.disturbed.get(host.index()).copied().unwrap_or_default()
    }

    /// How much simulated time passes while the monotonic clock of `host` advances by `local`.
    pub fn real_span(&self, host: NodeId, local: Duration) -> Duration {
        self.machine(host).clocks.real_span(local)
    }

    /// Reads the monotonic clock of `host`.
    pub fn monotonic_clock(&self, host: NodeId) -> Duration {
        self.machine(host).clocks.monotonic(self.now())
    }

    /// The interval that [`crate::Context::wall_clock_interval`] returns on `host`.
    pub fn wall_clock_interval(&self, host: NodeId) -> (LocalTime, LocalTime) {
        let error = self.shared.clock_errors.get(host.index()).copied().unwrap_or_default();
        self.machine(host).clocks.wall_clock_interval(self.now(), error)
    }

    /// Calls `look` with a view of the embedded protocol `S`. For the other arguments, see
    /// [`crate::lift`].
    pub fn project<S: Node, T>(
        &self,
        directory: &str,
        project: fn(&N) -> &S,
        look: impl FnOnce(&View<'_, S>) -> T,
    ) -> T {
        let projected = Projected { nodes: self.nodes, project };
        self.of_embedded(&projected, directory, look)
    }

    /// Like [`View::project`], for an instance of `S` that runs on only some hosts. The other hosts
    /// appear to be down.
    pub fn project_instance<S: Node, T>(
        &self,
        directory: &str,
        project: &dyn Fn(&N) -> Option<&S>,
        look: impl FnOnce(&View<'_, S>) -> T,
    ) -> T {
        let nodes = InstanceTable { nodes: self.nodes, project };
        self.of_embedded(&nodes, directory, look)
    }

    /// Calls `look` with the view that an embedded protocol has.
    #[inline]
    pub(crate) fn of_embedded<S: Node, T>(
        &self,
        nodes: &dyn NodeTable<S>,
        directory: &str,
        look: impl FnOnce(&View<'_, S>) -> T,
    ) -> T {
        let directory =
            EmbeddedDirectory { parent: self.directory, name: directory, joined: OnceCell::new() };
        look(&View {
            nodes,
            machines: self.machines,
            shared: self.shared,
            now: self.now,
            directory: Some(&directory),
        })
    }

    /// The disk of `host` as its node reads it.
    pub fn disk(&self, host: NodeId) -> DiskView<'a> {
        self.disk_of(host).view().under(self.path())
    }

    /// The disk of `host` as of its last completed sync.
    pub fn durable(&self, host: NodeId) -> DiskView<'a> {
        self.disk_of(host).durable().under(self.path())
    }

    /// Whether the disk of `host` has lost, torn or misdirected an acknowledged write.
    /// [`View::durable`] then shows the real contents, which differ from the acknowledged writes.
    /// Durability invariants do not apply to such a host.
    pub fn disk_has_lost_writes(&self, host: NodeId) -> bool {
        self.disk_of(host).has_lost_writes()
    }

    /// Whether the disk of `host` has writes that are not yet durable, in any directory.
    pub fn disk_has_unsynced_writes(&self, host: NodeId) -> bool {
        self.disk_of(host).has_unsynced_writes()
    }

    /// Whether `host` has started a sync that has not ended, or has failed without its knowledge.
    pub fn disk_is_syncing(&self, host: NodeId) -> bool {
        self.disk_of(host).is_syncing()
    }
}
