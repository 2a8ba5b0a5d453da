//! Applies the caller's options to a world before its first event.

use std::cell::RefCell;
use std::rc::Rc;

use seedbed_sim::control::Kernel;

use super::World;
use crate::request::{RunOptions, RunRequest, TraceLevel};
use crate::series::meter::Meter;
use crate::trace::tracer::{Recorder, SharedRecorder};

/// Attaches the trace and the time series, if the caller wants them. Neither changes the run.
pub(crate) fn attach_recordings(world: &mut World, request: RunRequest<'_>) {
    let RunRequest { protocol, scenario, options, .. } = request;
    world.is_checking = options.is_checking.clone();
    if options.trace != TraceLevel::Off {
        let recorder = Rc::new(RefCell::new(Recorder::new(protocol, options)));
        let is_full = options.trace == TraceLevel::Full;
        world.set_tracer(Box::new(SharedRecorder(recorder.clone())));
        // Only an observer sees the state of a node, which is expensive to record.
        if is_full && !options.states.is_empty() {
            world.add_observer(Box::new(SharedRecorder(recorder.clone())));
        }
        world.tracing.fault_hosts = is_full.then(Vec::new);
        world.tracing.recorder = Some(recorder);
    }
    if let Some(series) = options.series {
        world.simulation.keep_host_times();
        world.meter = Some(Box::new(Meter::new(scenario, series, &*world.simulation)));
    }
}

pub(crate) fn apply_options(kernel: &mut Kernel, options: &RunOptions) {
    if options.keep_going {
        kernel.keep_going();
    }
    if options.calls {
        kernel.trace_calls();
    }
    if let Some(interrupt) = options.interrupt.clone() {
        kernel.set_interrupt(Box::new(move || (interrupt.0)()));
    }
}
