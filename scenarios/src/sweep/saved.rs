//! Keeps the results of a finished sweep on the disk in step with its report.

use super::header::Header;
use super::store::{PartStore, StoreError, replace_header};
use crate::output::OutputFolder;

/// `results.jsonl` and `summary.json` in a folder.
#[derive(Debug)]
pub(super) struct SavedResults {
    folder: OutputFolder,
    /// The header that the results have there.
    header: Header,
}

impl SavedResults {
    /// Writes both files, with the rows of `store`.
    pub(super) fn create(
        folder: &OutputFolder,
        store: PartStore,
        header: &Header,
        summary: &str,
    ) -> Result<SavedResults, StoreError> {
        store.finish(header)?;
        folder.file("summary.json").write(summary)?;
        Ok(SavedResults { folder: folder.clone(), header: header.clone() })
    }

    pub(super) fn has_header(&self, header: &Header) -> bool {
        self.header == *header
    }

    /// Replaces the header and the summary, and keeps the rows.
    pub(super) fn update(&mut self, header: &Header, summary: &str) -> Result<(), StoreError> {
        replace_header(&self.folder, header)?;
        self.folder.file("summary.json").write(summary)?;
        self.header.clone_from(header);
        Ok(())
    }
}
