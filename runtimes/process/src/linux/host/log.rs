//! Collects what a step reports to the node: output, the digest of the calls, and the end.

use std::path::PathBuf;

use seedbed_linux::errno::CallError;
use seedbed_sim::digest::Digest;
use syscalls::Sysno;

use super::CallResult;
use crate::linux::tracee::Tracee;
use crate::wire::{CallData, Ending, StepOutput, TracedCall};

#[derive(Debug)]
pub struct StepLog {
    /// The output of the current step.
    pub output: StepOutput,
    /// Whether this step has written to a simulated socket, a shared volume or standard output.
    pub has_sent: bool,
    /// Covers each finished system call, with its time, its result and the data that it wrote.
    digest: Digest,
    traces_calls: bool,
    /// The arguments of the current call, if calls are traced.
    call_data: Vec<CallData>,
}

impl StepLog {
    pub fn new(traces_calls: bool) -> StepLog {
        StepLog {
            output: StepOutput::default(),
            has_sent: false,
            digest: Digest::new(),
            traces_calls,
            call_data: Vec::new(),
        }
    }

    /// Returns the output of the step that is ending, and begins the next.
    pub fn take_output(&mut self) -> StepOutput {
        self.has_sent = false;
        StepOutput { digest: self.digest.value(), ..std::mem::take(&mut self.output) }
    }

    /// Makes the current step the last one.
    pub fn end(&mut self, ending: Ending) {
        self.output.ending = Some(ending);
    }

    pub fn has_ended(&self) -> bool {
        self.output.ending.is_some()
    }

    /// Ends the run as unknown. `problem` continues a sentence that begins with the host.
    pub fn give_up(&mut self, problem: String) {
        self.end(Ending::NotSimulated(problem));
    }

    /// Ends the run as unknown if a feature is missing, and otherwise only drops an error. This is
    /// for work that has no call to fail.
    pub fn check<T>(&mut self, result: CallResult<T>) -> Option<T> {
        if let Err(CallError::NotSimulated(feature)) = &result {
            self.refuse(feature);
        }
        result.ok()
    }

    /// Ends the run as unknown, because the program needs a feature that the simulation lacks.
    pub fn refuse(&mut self, feature: &str) {
        self.output.refused_calls.push(feature.to_owned());
        self.give_up(format!("uses {feature}, which seedbed does not simulate"));
    }

    /// Forgets the arguments of the previous call.
    pub fn begin_call(&mut self) {
        self.call_data.clear();
    }

    /// Adds a path or written data to the digest, and to the trace of the current call.
    pub fn record_argument(&mut self, bytes: &[u8]) {
        self.digest.fold_bytes(bytes);
        if self.traces_calls {
            self.call_data.push(CallData(bytes.to_vec()));
        }
    }

    /// Adds a finished call to the digest and the trace. Addresses are left out, because they can
    /// change with unrelated files, and rarely matter.
    pub fn record_call(
        &mut self,
        thread: Tracee,
        name: Sysno,
        first_argument: u64,
        result: Option<i64>,
        file: Option<PathBuf>,
        now_ns: u64,
    ) {
        self.digest.fold2(thread.0.as_raw() as u64, name.id() as u64);
        self.digest.fold2(now_ns, result.unwrap_or(0) as u64);
        if !self.traces_calls {
            return;
        }
        self.output.calls.push(TracedCall {
            thread: thread.0.as_raw(),
            name: name.to_string(),
            first_argument,
            data: std::mem::take(&mut self.call_data),
            result,
            file: file.map(|file| file.display().to_string()),
            time_ns: now_ns,
        });
    }
}
