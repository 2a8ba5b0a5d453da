//! Runs the signal handlers of hosted code.

use std::ffi::c_int;

use super::Mode;

/// The kernel's `struct sigaction`. Only the argument of `rt_sigaction` can have a handler.
#[derive(Clone, Copy, Default)]
#[repr(C)]
pub(crate) struct SignalAction {
    handler: usize,
    pub(crate) flags: u64,
    restorer: usize,
    pub(crate) mask: u64,
}

// SAFETY: The type consists of integers.
unsafe impl super::memory::Plain for SignalAction {}

/// The words of a `siginfo_t`.
pub(crate) type SignalInfo = [i32; 32];

impl SignalAction {
    pub(crate) const IGNORE: SignalAction =
        SignalAction { handler: libc::SIG_IGN, flags: 0, restorer: 0, mask: 0 };

    pub(crate) fn is_default(&self) -> bool {
        self.handler == libc::SIG_DFL
    }

    pub(crate) fn ignores(&self) -> bool {
        self.handler == libc::SIG_IGN
    }

    /// Calls the handler as hosted code. Its context has no registers.
    pub(crate) fn run_handler(&self, signal: c_int, info: SignalInfo) {
        type Handler = unsafe extern "C" fn(c_int, *mut libc::siginfo_t, *mut libc::ucontext_t);
        assert!(!self.is_default() && !self.ignores(), "the action has no handler");
        // SAFETY: The program has registered the function. The kernel also passes three arguments
        // to every handler. Any bytes are valid for both structures.
        Mode::Hosted.during(|| unsafe {
            let mut info = std::mem::transmute::<SignalInfo, libc::siginfo_t>(info);
            let mut context = std::mem::zeroed();
            std::mem::transmute::<usize, Handler>(self.handler)(signal, &mut info, &mut context);
        });
    }
}
