//! The trace that a failed test leaves. `report` draws it, although it cannot run the test's code.
//!
//! The file has two lines of JSON: a header, and the explained run.

use std::path::Path;

use seedbed_sim::digest::Digest;
use serde::{Deserialize, Serialize};

use super::explain::ExplainedRun;
use crate::format::read_regular;

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// All that the page of a failure shows.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TraceFile {
    /// The shell command that replays the failure.
    pub replay: String,
    /// The shell command that looks inside it.
    pub inspect: String,
    /// The events of the run, and their explanation.
    pub run: ExplainedRun,
}

#[derive(Serialize, Deserialize)]
struct TraceHeader {
    /// The version of seedbed. The format is not stable.
    seedbed_trace: String,
    /// Events refer to each other by index, so an edited run could not be drawn.
    checksum: u64,
}

// `#[inline]` leaves serde's code to the callers, so a test does not compile the reader.
impl TraceFile {
    /// The content of the file.
    #[inline]
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        let body = serde_json::to_string(self).expect("a trace is plain data");
        let header = TraceHeader { seedbed_trace: VERSION.to_owned(), checksum: checksum(&body) };
        let header = serde_json::to_string(&header).expect("a header is plain data");
        format!("{header}\n{body}\n").into_bytes()
    }

    /// Reads a file.
    ///
    /// # Errors
    /// Fails if the file is unreadable or damaged, or if another version has written it.
    #[inline]
    pub fn read(path: &Path) -> Result<TraceFile, String> {
        let bytes = read_regular(path).map_err(|error| error.to_string())?;
        let text = String::from_utf8_lossy(&bytes);
        let (header, body) = text.trim_end().split_once('\n').unwrap_or_default();
        let header = serde_json::from_str::<TraceHeader>(header).ok();
        let Some(header) = header.filter(|header| header.checksum == checksum(body)) else {
            return Err("the trace is damaged: run the test again".to_owned());
        };
        let mut trace: TraceFile = serde_json::from_str(body).map_err(|error| {
            format!(
                "another build of seedbed {} wrote this trace ({error}): install that build, or \
                 enable the feature `pages` of seedbed in the test's package",
                header.seedbed_trace
            )
        })?;
        trace.run.graph.find_usual_values();
        Ok(trace)
    }
}

fn checksum(body: &str) -> u64 {
    let mut digest = Digest::new();
    digest.fold_bytes(body.as_bytes());
    digest.value()
}
