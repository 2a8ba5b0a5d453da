//! Stops a run at a moment, and looks at its hosts.

use std::cell::{RefCell, RefMut};
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use crate::disk::{CrashModel, Disk, DiskSnapshot, SavedFile};
use crate::kernel::{Kernel, Stop};
use crate::node::files::SharedDisk;
use crate::node::inspection::{HostRequest, Inspection};
use crate::util::id::NodeId;

/// The interval at which the kernel looks whether a request is done.
const POLL_PERIOD: Duration = Duration::from_millis(1);
/// A host with a program takes a request within this time.
const PATIENCE: Duration = Duration::from_secs(5);

/// The caller's side of an [`Inspection`].
pub struct Inspector<'a> {
    kernel: &'a mut Kernel,
}

impl<'a> Inspector<'a> {
    /// The end of the path of the function that the kernel calls for [`Inspector::break_after`].
    pub const BREAKPOINT: &'static str = "kernel::inspector::moment_reached";

    /// The handle for one or more calls.
    pub fn of(kernel: &'a mut Kernel) -> Inspector<'a> {
        Inspector { kernel }
    }

    /// Begins the inspection. Call it before the first event.
    pub fn attach(&mut self, inspection: Inspection) {
        self.kernel.core.shared.inspection = Some(Rc::new(RefCell::new(inspection)));
    }

    /// Ends the run after this event, as at its limit of events.
    pub fn stop_after(&mut self, event: u64) {
        let core = &mut self.kernel.core;
        core.limits.events = core.limits.events.min(event);
        core.next_check = core.next_check.min(event);
    }

    /// Lets a debugger stop after this event. The run goes on unchanged.
    pub fn break_after(&mut self, event: u64) {
        self.kernel.watchdog.breakpoint = Some(event);
        self.kernel.core.next_check = self.kernel.core.next_check.min(event);
    }

    /// The files of a host. With `after_power_failure`, they lack all writes that are not synced.
    pub fn files(&self, host: NodeId, after_power_failure: bool) -> Vec<SavedFile> {
        let snapshot = |mut disk: Disk| {
            if after_power_failure {
                disk.crash(None, CrashModel::Strict, &mut |_| 0);
            }
            disk.snapshot()
        };
        let own = snapshot(self.kernel.disk(host).clone());
        if let Some(layout) = self.inspection().layouts.get(&host) {
            let shared = self.kernel.hosted.disks.all().map(SharedDisk::copy).map(snapshot);
            return layout.arrange(&Vec::from_iter([own].into_iter().chain(shared)));
        }
        own.save_tree(DiskSnapshot::ROOT, Path::new("")).into_iter().map(|(_, file)| file).collect()
    }

    /// The core files so far.
    pub fn take_cores(&mut self) -> Vec<SavedFile> {
        std::mem::take(&mut self.inspection().cores)
    }

    /// Continues the run until a host has done this. The run has no verdict afterwards.
    ///
    /// # Errors
    /// Says why the request has failed, or why the run cannot go on.
    pub fn ask(&mut self, host: NodeId, request: HostRequest) -> Result<(), String> {
        self.inspection().is_past_moment = true;
        self.inspection().request = Some((host, request));
        let (asked_at, incarnation) = (self.kernel.now(), self.kernel.incarnation(host));
        let core = &mut self.kernel.core;
        core.limits.events = u64::MAX;
        core.pending_stops.clear();
        core.wake_host(host, incarnation);
        loop {
            let stop = self.kernel.run(self.kernel.now() + POLL_PERIOD);
            let mut inspection = self.inspection();
            if let Some(outcome) = inspection.outcome.take() {
                return outcome;
            }
            if let Stop::Limit(_) = stop {
                let obstacle = self.kernel.programs().obstacle();
                let reason =
                    obstacle.map_or("it has reached a limit", |obstacle| &obstacle.message);
                return Err(format!("the run cannot go on: {reason}"));
            }
            let is_ignored =
                inspection.request.is_some() && self.kernel.now() > asked_at + PATIENCE;
            if is_ignored || stop == Stop::Idle {
                return Err(format!("{host} runs no program at that moment"));
            }
        }
    }

    fn inspection(&self) -> RefMut<'_, Inspection> {
        self.kernel.core.shared.inspection.as_ref().expect("call `attach` first").borrow_mut()
    }
}

/// Its body only keeps the compiler from removing it, or from merging it with another function.
#[inline(never)]
pub(super) fn moment_reached() {
    std::hint::black_box(Inspector::BREAKPOINT);
}
