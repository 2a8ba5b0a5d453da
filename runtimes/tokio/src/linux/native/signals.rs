//! Runs the signal handlers of hosted code, and gives each process its own registry of them.
//!
//! tokio and `signal-hook` keep their listeners in statics. If all hosts shared those, a signal for
//! one host would reach the listeners of all. So the scheduler swaps them with the process. They
//! are private to their crates, and only the symbol table of the executable has their addresses.

use std::ffi::c_int;
use std::fs::File;
use std::mem::MaybeUninit;
use std::os::fd::AsRawFd;
use std::sync::OnceLock;
use std::{ptr, slice};

use elf::ElfBytes;
use elf::abi::STT_OBJECT;
use elf::endian::NativeEndian;

use super::Mode;

/// A mangled name that has both parts of an entry belongs to one of the statics.
const NAMES: [[&str; 2]; 2] =
    [["5tokio6signal8registry", "GLOBALS"], ["20signal_hook_registry", "GLOBAL_"]];

/// The state before any program has run. It is unset if the executable has no symbols.
static INITIAL: OnceLock<SignalStatics> = OnceLock::new();

#[derive(Clone)]
struct StaticCopy {
    address: usize,
    bytes: Vec<MaybeUninit<u8>>,
}

/// One process's copy of the statics.
#[derive(Clone)]
pub(crate) struct SignalStatics(Vec<StaticCopy>);

impl SignalStatics {
    /// The copy for a new process. `None` if all processes must share the statics.
    pub(crate) fn initial() -> Option<SignalStatics> {
        INITIAL.get().cloned()
    }

    /// Exchanges the copy with the statics. Call it before the process runs, and again before
    /// another one does.
    pub(crate) fn swap(&mut self) {
        for StaticCopy { address, bytes } in &mut self.0 {
            // SAFETY: The range is a mutable static that only hosted code uses. No hosted code runs
            // now, and each process finds its own value again when it continues.
            unsafe { ptr::swap_nonoverlapping(*address as _, bytes.as_mut_ptr(), bytes.len()) };
        }
    }
}

/// Reads the symbol table. The zygote calls this once, before its first run.
pub(super) fn locate_statics() {
    let Ok(file) = File::open("/proc/self/exe") else { return };
    let len = file.metadata().map_or(0, |file| file.len() as usize);
    // SAFETY: Linux forbids writes to a running executable. No reference outlives the mapping.
    unsafe {
        let (access, fd) = (libc::PROT_READ, file.as_raw_fd());
        let start = libc::mmap(ptr::null_mut(), len, access, libc::MAP_PRIVATE, fd, 0);
        if start == libc::MAP_FAILED {
            return;
        }
        if let Some(statics) = copy_statics(slice::from_raw_parts(start.cast(), len)) {
            INITIAL.get_or_init(|| statics);
        }
        libc::munmap(start, len);
    }
}

/// # Safety
/// `executable` must be the file of the running program.
unsafe fn copy_statics(executable: &[u8]) -> Option<SignalStatics> {
    let file = ElfBytes::<NativeEndian>::minimal_parse(executable).ok()?;
    let (symbols, names) = file.symbol_table().ok()??;
    // SAFETY: The call has no preconditions.
    let base = unsafe { libc::getauxval(libc::AT_ENTRY) } - file.ehdr.e_entry;
    let mut copies = Vec::new();
    for symbol in symbols.iter().filter(|symbol| symbol.st_symtype() == STT_OBJECT) {
        let name = names.get(symbol.st_name as usize).unwrap_or_default();
        if NAMES.iter().any(|parts| parts.iter().all(|part| name.contains(part))) {
            let address = (base + symbol.st_value) as usize;
            // SAFETY: The symbol describes memory of this process.
            let bytes = unsafe { slice::from_raw_parts(address as _, symbol.st_size as usize) };
            copies.push(StaticCopy { address, bytes: bytes.to_vec() });
        }
    }
    Some(SignalStatics(copies))
}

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
