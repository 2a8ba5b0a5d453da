//! The calls that need a feature which the simulation lacks.

use nix::errno::Errno;
use seedbed_linux::errno::CallError;
use syscalls::Sysno;

use super::{Call, CallResult};
use crate::linux::supervisor::Supervisor;
use crate::wire::SubstituteError;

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

impl Supervisor {
    /// Ends the run as unknown. With an invented error, the program would take another path than
    /// on Linux, and neither a pass nor a failure would be true.
    pub(super) fn refuse(&mut self, feature: &str) -> CallResult {
        self.output.refused_calls.push(feature.to_owned());
        self.give_up(format!("uses {feature}, which seedbed does not simulate"));
        Err(Errno::ENOSYS)
    }

    /// Applies the error of a shared rule.
    pub(super) fn fail_call(&mut self, error: CallError) -> CallResult {
        match error {
            CallError::Errno(code) => Err(Errno::from_raw(code)),
            CallError::NotSimulated(feature) => self.refuse(&feature),
        }
    }

    /// Runs the handler of a call. If that refuses it, the user may have chosen an error.
    pub(super) fn dispatch_or_substitute(&mut self, call: &Call) -> CallResult {
        let known = self.output.refused_calls.len();
        let result = self.dispatch(call);
        let feature = match self.output.refused_calls[known..].last() {
            Some(feature) if result.is_err() && self.output.ending.is_some() => feature.clone(),
            _ => return result,
        };
        let name = call.name.name();
        // The run has no verdict any more, and the user's shell should go on.
        if self.session.is_some() {
            self.output.ending = None;
            self.tell_user(&format!("`{name}` fails, because {feature} is not simulated"));
            return Err(Errno::from_raw(usual_error(call.name) as i32));
        }
        if let Some(&error) = self.launch.errors.get(name) {
            self.output.refused_calls.pop();
            self.output.refused_calls.push(format!("{feature} ({error:?}, as chosen)"));
            self.output.ending = None;
            return Err(Errno::from_raw(error as i32));
        }
        self.give_up(format!(
            "uses {feature}, which seedbed does not simulate\n\
             if the program can do without it, add `--set params.process.errors.{name}={:?}`",
            usual_error(call.name)
        ));
        result
    }
}
