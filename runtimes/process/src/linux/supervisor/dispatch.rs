//! Finds the handler of a system call, and applies its decision.
//!
//! A handler runs while its thread is stopped at the entry of the call. It lets the real kernel
//! execute the call, answers the call itself, or blocks the thread. A blocked call has not started,
//! so nothing needs to be undone: its handler simply runs again later.

use nix::errno::Errno;
use seedbed_linux::catalog;
use seedbed_linux::errno::CallError;
use seedbed_linux::files::has_negative_offset;
use seedbed_linux::stalls::StallPoint;
use syscalls::Sysno;

use super::Supervisor;
use crate::linux::calls::files::{
    check_permissions, handle_file, handle_special_file, provide_paths,
};
use crate::linux::calls::network::{handle_socket, resume_socket_call};
use crate::linux::calls::signals::interrupt_by_signal;
use crate::linux::calls::{
    futex, identity, limits, polling, processes, scheduling, system, time, transfer, users,
};
use crate::linux::console::Console;
use crate::linux::host::{Call, CallResult, Host, Outcome, ThreadState, skip_call};
use crate::linux::tracee::Tracee;
use crate::wire::SubstituteError;

/// What the handling of its call means for a thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AfterCall {
    /// The call is decided, and the thread runs on.
    Continues,
    /// The call is decided, but the seed has stalled the thread.
    Stalls,
    /// The call must wait.
    Blocks,
    /// The call has ended the thread, or the whole run.
    Ends,
}

impl Supervisor {
    /// Handles the call at which a thread has stopped.
    pub fn handle_call(&mut self, id: Tracee) -> AfterCall {
        self.host.log.begin_call();
        if self.host.threads[id].current_call().is_none() {
            // The simulated kernel is older than any call that has no name here.
            skip_call(id, self.host.threads[id].registers, -(Errno::ENOSYS as i64));
            return AfterCall::Continues;
        }
        let mut result = self.run_handler(id);
        // The victims of a `kill` are dead when it returns, and their end may end the caller too.
        self.kill_condemned();
        if !self.host.threads.contains(id) {
            return AfterCall::Ends;
        }

        let mut call = Call::of(&mut self.host, id).expect("the call has a name");
        if let Ok(Outcome::Block(wait)) = result {
            let Some(interrupted) = interrupt_by_signal(&mut call, wait) else {
                call.caller_mut().block(wait);
                return AfterCall::Blocks;
            };
            result = interrupted;
        }
        let outcome = match result {
            Ok(outcome) => outcome,
            Err(CallError::Errno(errno)) => Outcome::failure(errno),
            Err(CallError::NotSimulated(feature)) => refuse(&mut call, &self.console, feature),
        };
        if call.host.log.has_ended() {
            return AfterCall::Ends;
        }
        let file = self.files.disk.traced_file(&call);
        call.finish(outcome, file);

        // An interrupted call must deliver its signal before another thread can take it, so only a
        // successful one may stall.
        let has_succeeded = matches!(outcome, Outcome::Return(0..) | Outcome::Executed(0..));
        if has_succeeded && self.maybe_stall(id, StallPoint::After) {
            self.host.threads[id].state = ThreadState::Ready { signal: 0 };
            return AfterCall::Stalls;
        }
        AfterCall::Continues
    }

    /// Finds the handler of a call, and gives it the parts that it needs.
    fn run_handler(&mut self, id: Tracee) -> CallResult {
        let Supervisor { host, files, sockets, signals, timers, ipc, console, entropy, .. } = self;
        let call = &mut Call::of(host, id).expect("the call has a name");
        call.name = transfer::plain_name(call);

        // A call that has waited for the disk has done its work, and only needs the result.
        let progress = call.caller().progress;
        if let Some(synced) = progress.sync_result {
            synced?;
            return Ok(Outcome::Return(progress.transferred as i64));
        }
        // These checks apply to the calls of many subjects.
        if has_negative_offset(call.number(), call.arguments) {
            return Err(Errno::EINVAL.into());
        }
        limits::check_open_files(call)?;
        provide_paths(call, files)?;
        check_permissions(call, files)?;

        // The caller's user, or the kind of file that the call names, may decide who answers. A
        // `read`, for example, belongs to the timers if its descriptor is a timerfd.
        let by_target = resume_socket_call(call, files, sockets)
            .or_else(|| users::handle(call))
            .or_else(|| signals.handle_read(call))
            .or_else(|| timers.handle_read(call))
            .or_else(|| files.watchers.handle_read(call))
            .or_else(|| handle_special_file(call, files, sockets, entropy))
            .or_else(|| handle_socket(call, files, sockets));
        if let Some(result) = by_target {
            return result;
        }

        // Otherwise its name decides. Each subject returns `None` for the calls of the others.
        time::handle(call)
            .or_else(|| futex::handle(call))
            .or_else(|| transfer::handle(call, files, sockets, console, entropy))
            .or_else(|| polling::handle(call, sockets, signals))
            .or_else(|| handle_file(call, files))
            .or_else(|| signals.handle(call))
            .or_else(|| timers.handle(call))
            .or_else(|| limits::handle(call))
            .or_else(|| processes::handle(call))
            .or_else(|| identity::handle(call))
            .or_else(|| ipc.handle(call))
            .or_else(|| scheduling::handle(call))
            .or_else(|| system::handle(call, entropy))
            .unwrap_or_else(|| Err(catalog::answer_unhandled(Some(call.name.name()))))
    }

    /// Lets the seed stall a thread at its current call. Returns whether the thread stalls.
    pub fn maybe_stall(&mut self, id: Tracee, point: StallPoint) -> bool {
        let Some(stall) = self.host.threads.maybe_stall(id, point, &self.host.clock) else {
            return false;
        };
        self.host.log.output.stalls.push(stall);
        true
    }
}

/// Fails a call that needs a feature which the simulation lacks.
///
/// Usually the run ends as unknown, and the program never sees the error. With an invented one, it
/// would take another path than on Linux, and neither a pass nor a failure would be true.
fn refuse(call: &mut Call<'_>, console: &Console, feature: String) -> Outcome {
    let (name, usual) = (call.name, usual_error(call.name));
    let has_had_effect = call.caller().progress.transferred > 0;
    let Host { launch, log, .. } = call.host;
    if console.has_session() {
        // The run has no verdict any more, and the user's shell should go on.
        console.tell_user(&format!("`{name}` fails, because {feature} is not simulated"));
        log.output.refused_calls.push(feature);
    } else if has_had_effect {
        // No error would be true of a call that has already sent a part of its data.
        log.refuse(&feature);
    } else if let Some(&chosen) = launch.errors.get(name.name()) {
        log.output.chosen_errors.push(format!("{feature} ({chosen:?}, as chosen)"));
        return Outcome::failure(chosen as i32);
    } else {
        log.give_up(format!(
            "uses {feature}, which seedbed does not simulate\n\
             if the program can do without it, add `--set params.process.errors.{name}={usual:?}`"
        ));
        log.output.refused_calls.push(feature);
    }
    Outcome::failure(usual as i32)
}

/// The error with which a real machine would most likely deny this call.
fn usual_error(call: Sysno) -> SubstituteError {
    match call {
        Sysno::getsockopt | Sysno::setsockopt => SubstituteError::ENOPROTOOPT,
        Sysno::connect => SubstituteError::ENETUNREACH,
        Sysno::ioctl => SubstituteError::ENOTTY,
        Sysno::fcntl | Sysno::prctl | Sysno::seccomp => SubstituteError::EINVAL,
        _ => SubstituteError::EPERM,
    }
}
