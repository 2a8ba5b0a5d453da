//! The files of one program.

use seedbed_linux::files::Volume;
use seedbed_sim::{DiskResult, FileSystem, SyncToken};

use crate::linux::queries::FinishedSync;

#[derive(Debug)]
pub(in crate::linux) struct DiskDevice {
    pub(in crate::linux) volume: Volume,
    pub(in crate::linux) finished_syncs: Vec<FinishedSync>,
}

impl DiskDevice {
    pub(in crate::linux) fn new(files: FileSystem) -> DiskDevice {
        DiskDevice { volume: Volume::new(files), finished_syncs: Vec::new() }
    }

    pub(in crate::linux) fn on_synced(&mut self, token: SyncToken, result: DiskResult) {
        let has_failed = result.is_err();
        self.finished_syncs.push(FinishedSync { number: token.number(), has_failed });
        if has_failed {
            self.volume.note_failed_sync();
        }
    }
}
