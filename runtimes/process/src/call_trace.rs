//! The lines of a trace that show system calls.

use std::fmt::Write as _;

use crate::masker::StreamMasker;
use crate::wire::{CallData, TracedCall};

/// A trace cuts long lines. With this much of a call's data, the result and the file still fit.
const DETAIL_CHARS_MAX: usize = 1_000;

/// Describes the system calls of one host.
#[derive(Debug)]
pub(crate) struct CallTrace {
    /// By thread and descriptor.
    writes: StreamMasker<(i32, u64)>,
}

impl CallTrace {
    pub(crate) fn new() -> CallTrace {
        CallTrace { writes: StreamMasker::of_run() }
    }

    pub(crate) fn describe(&mut self, call: &TracedCall) -> String {
        let mut details = String::new();
        for CallData(bytes) in &call.data {
            let masked = self.writes.mask((call.thread, call.first_argument), bytes);
            let _ = write!(details, "{:?}", String::from_utf8_lossy(&masked));
        }
        if let Some((end, _)) = details.char_indices().nth(DETAIL_CHARS_MAX) {
            details.replace_range(end.., "...");
        }
        let mut line = format!("thread {} calls {}({details})", call.thread, call.name);
        if let Some(result) = call.result {
            let _ = write!(line, " = {result}");
        }
        if let Some(file) = &call.file {
            let _ = write!(line, " on {file}");
        }
        format!("{line} at {}ns", call.time_ns)
    }
}
