//! Reads the output of Antithesis' SDKs, which is one JSON object on each line.
//!
//! The supervisor reports each write to [`SDK_FILE`]; see `linux/calls/files/sdk_output.rs`. This
//! module joins the writes to lines, and `records.rs` parses them.

mod records;

use std::collections::BTreeMap;

use seedbed_sim::runtime::Runtime;
use seedbed_sim::{Context, LogLevel, Node};
use serde::de::IgnoredAny;

use self::records::SdkRecord;
use crate::process::LINE_BYTES_MAX;
use crate::wire::{SDK_FILE, SDK_FILE_VARIABLE, SDK_FOLDER, SDK_NOTICE, SdkWrite, StepOutput};
use crate::{quote_line, trace_line};

/// Programs without an SDK append to `sdk.jsonl` in the folder that this variable names.
const FOLDER_VARIABLE: &str = "ANTITHESIS_OUTPUT_DIR";

#[derive(Debug, Default)]
pub(crate) struct SdkReader {
    /// The start of a line, by the thread that has begun it.
    unfinished: BTreeMap<i32, Vec<u8>>,
    /// The entry for those lines in `Runtime::assertion_problems`.
    unfinished_problem: Option<String>,
    /// Whether the scenario wants each line in the log, where its patterns may look for them.
    copies_to_log: bool,
}

/// Whether a line of standard output comes from an SDK, and not from the program. The supervisor
/// can skip the notice only if a write begins with all of it.
pub(crate) fn is_notice(line: &str) -> bool {
    line.starts_with(SDK_NOTICE) && line.contains(SDK_FILE)
}

impl SdkReader {
    /// Sets both variables. It replaces their values, because an SDK that cannot open its file
    /// drops all assertions.
    pub(crate) fn new(environment: &mut BTreeMap<String, String>) -> SdkReader {
        environment.insert(FOLDER_VARIABLE.to_owned(), SDK_FOLDER.to_owned());
        let wanted = environment.insert(SDK_FILE_VARIABLE.to_owned(), SDK_FILE.to_owned());
        let copies_to_log = matches!(wanted.as_deref(), Some("/dev/stdout" | "/dev/stderr"));
        SdkReader { copies_to_log, ..SdkReader::default() }
    }

    /// Reports the assertions of a step. Returns whether the program has completed its setup in it.
    pub(crate) fn read<N: Node>(
        &mut self,
        ctx: &mut Context<'_, N>,
        output: &mut StepOutput,
    ) -> bool {
        if let Some(problem) = output.sdk_problem.take() {
            Runtime::of(ctx).assertion_problems().push(problem);
        }
        if output.sdk_writes.is_empty() {
            return false;
        }
        let mut is_setup_complete = false;
        for SdkWrite { thread, bytes } in &output.sdk_writes {
            for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
                let Some(line) = self.join(*thread, piece) else { continue };
                if self.copies_to_log {
                    output.stderr.extend(format!("{line}\n").bytes());
                }
                is_setup_complete |= report_line(ctx, &line);
            }
        }
        self.report_unfinished(ctx);
        is_setup_complete
    }

    /// Returns the line that `piece` completes. Complete JSON needs no line break, because some
    /// SDKs write that separately.
    fn join(&mut self, thread: i32, piece: &[u8]) -> Option<String> {
        let is_new = !self.unfinished.contains_key(&thread);
        let owner = match piece.trim_ascii_start() {
            [] if is_new => return None,
            // A script may let another process continue its line.
            [first, ..] if is_new && *first != b'{' && self.unfinished.len() == 1 => {
                *self.unfinished.keys().next()?
            }
            _ => thread,
        };
        let line = self.unfinished.entry(owner).or_default();
        line.extend_from_slice(piece);
        let is_complete = line.ends_with(b"\n")
            || line.len() > LINE_BYTES_MAX
            || (line.ends_with(b"}") && serde_json::from_slice::<IgnoredAny>(line).is_ok());
        if !is_complete {
            return None;
        }
        let line = self.unfinished.remove(&owner)?;
        Some(String::from_utf8_lossy(line.trim_ascii()).into_owned())
    }

    /// The program or the run may end before the next step, so the kernel must already know.
    fn report_unfinished<N: Node>(&mut self, ctx: &mut Context<'_, N>) {
        let problems = Runtime::of(ctx).assertion_problems();
        if let Some(earlier) = &self.unfinished_problem
            && let Some(index) = problems.iter().rposition(|problem| problem == earlier)
        {
            problems.remove(index);
        }
        self.unfinished_problem = self.unfinished.values().next().map(|start| {
            format!(
                "has left a line of its SDK output unfinished: write each line with one call\n\
                 line: {}",
                quote_line(&String::from_utf8_lossy(start))
            )
        });
        problems.extend(self.unfinished_problem.clone());
    }
}

/// Returns whether the line says that setup is complete.
fn report_line<N: Node>(ctx: &mut Context<'_, N>, line: &str) -> bool {
    let record = match SdkRecord::parse(line) {
        Ok(record) => record,
        Err(problem) => {
            Runtime::of(ctx).assertion_problems().push(format!(
                "has written an invalid line to its SDK output: {problem}\nline: {}",
                quote_line(line)
            ));
            return false;
        }
    };
    if let Some(assertion) = record.assertion {
        Runtime::of(ctx).report_assertion(assertion);
    } else if record.is_setup_complete {
        ctx.log(LogLevel::Info, || "setup is complete".to_owned());
    } else if !record.is_internal {
        trace_line(ctx, line);
    }
    record.is_setup_complete
}
