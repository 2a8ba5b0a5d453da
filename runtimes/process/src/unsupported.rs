//! Stands in for the runtime on platforms that do not have it.

use seedbed_interface::Probe;
use seedbed_linux::exits::DiskTrouble;
use seedbed_linux::netstack::{SocketId, Sockets};
use seedbed_sim::runtime::Footprint;
use seedbed_sim::{Context, DiskResult, Node, NodeId, SyncToken};

use crate::container::SavedVolume;
use crate::wire::{Launch, StepInput, StepOutput};

const NEEDS: &str = "seedbed runs external programs only on Linux with glibc, on x86-64. Use a \
                     virtual machine or WSL 2 on such a CPU";

pub(crate) use NoSupervisor as SupervisorLink;
pub use NoVolumes as SharedVolumes;

/// No program can mount a volume on this platform.
#[derive(Clone, Debug, Default)]
pub struct NoVolumes {}

impl NoVolumes {
    /// Returns no volume.
    pub fn save(&self) -> Vec<SavedVolume> {
        Vec::new()
    }

    /// Does nothing.
    pub fn restore(&self, _: &[SavedVolume]) {}

    /// Does nothing.
    pub fn sync(&self, _: NodeId) {}
}

#[derive(Debug)]
pub(crate) enum NoSupervisor {}

impl NoSupervisor {
    pub(crate) fn start<N: Node>(
        _: &mut Context<'_, N>,
        _: &Launch,
        _: &SharedVolumes,
    ) -> Result<SupervisorLink, String> {
        Err(NEEDS.to_owned())
    }

    pub(crate) fn step<N: Node>(
        &mut self,
        _: &mut Context<'_, N>,
        _: StepInput,
        _: Option<&mut Sockets>,
    ) -> Result<StepOutput, String> {
        match *self {}
    }

    pub(crate) fn on_socket_change(&mut self, _: SocketId) -> bool {
        match *self {}
    }

    pub(crate) fn on_synced(&mut self, _: SyncToken, _: DiskResult) {
        match *self {}
    }

    pub(crate) fn take_disk_trouble(&mut self) -> Option<DiskTrouble> {
        match *self {}
    }
}

/// Does nothing.
pub fn describe_machine(_: &mut Footprint) {}

/// Reports that this platform cannot run external programs.
pub fn probe_machine() -> Vec<Probe> {
    vec![Probe { name: "Linux on x86-64", is_required: true, problem: Some(NEEDS.to_owned()) }]
}
