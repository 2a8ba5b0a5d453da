//! Runs code of this crate at the entry of other functions, without a change to their build.
//!
//! A hooked function begins with a jump to its *stub*. The stub puts the address of its own second
//! part into a scratch register, and jumps to a handler. That part, the *trampoline*, has the
//! instructions that the first jump has replaced, and then continues in the function.

#[cfg_attr(target_arch = "aarch64", path = "aarch64.rs")]
#[cfg_attr(target_arch = "x86_64", path = "x86_64.rs")]
mod machine_code;

use std::sync::atomic::{AtomicBool, Ordering};

use super::executable::{Symbol, find_section, with_writable_code};
use super::memory::map_anonymous;
use super::{Mode, cpu, heap};
use crate::linux::switching::{self, CodeMap, HookedCall};
use crate::linux::thread::Thread;

const STUB_BYTES: usize = 64;
/// A multiple of the page size of every supported machine.
const PAGE_BYTES: usize = 64 << 10;

/// Each boot has its own. While it is false, a hook costs only a few jumps.
static ARE_ARMED: AtomicBool = AtomicBool::new(false);
/// Each boot has its own. While it is false, armed hooks only watch the static counters. An atomic
/// would call hooked functions from the handler.
static mut MAY_SWITCH: bool = false;
/// Only the zygote writes it. A `OnceLock` would call hooked functions from the handler.
#[unsafe(link_section = "seedbed_run")]
static mut INSTALLED: Option<&InstalledHooks> = None;

struct InstalledHooks {
    map: CodeMap,
    /// The stubs have the order of [`CodeMap::synchronizing`].
    first_stub: usize,
}

unsafe extern "C" {
    static __ehdr_start: u8;
}

/// Hooks the functions of the map. Call it once, while the zygote has one thread.
pub(super) fn install(mut map: CodeMap) {
    let first_stub = write_stubs(&map).unwrap_or_else(|| {
        map.gap = Some(
            "this system forbids changes to code, so threads switch only at system calls"
                .to_owned(),
        );
        0
    });
    // SAFETY: No hook is armed yet.
    unsafe { INSTALLED = Some(Box::leak(Box::new(InstalledHooks { map, first_stub }))) };
}

fn write_stubs(map: &CodeMap) -> Option<usize> {
    let mut hooks = Vec::new();
    hooks.extend(
        map.synchronizing.iter().map(|function| (function, machine_code::report_call as *const ())),
    );
    hooks.extend(
        map.logging.iter().map(|function| (function, machine_code::wrap_logging as *const ())),
    );

    // A jump has a limited reach, so the stubs lie right below the executable.
    let len = (hooks.len() * STUB_BYTES + 1).next_multiple_of(PAGE_BYTES);
    let start = (&raw const __ehdr_start as usize).checked_sub(len)?;
    map_anonymous(start, len, 0).filter(|mapped| *mapped == start)?;
    let (text, mut jumps) = (find_section(".text")?, Vec::new());
    with_writable_code(start..start + len, || {
        for (stub, (function, handler)) in (start..).step_by(STUB_BYTES).zip(hooks) {
            let assemble = |code: &[u8]| machine_code::assemble_stub(code, stub, handler as usize);
            if let Some(bytes) =
                function.with_code(assemble).filter(|_| text.contains(&function.range.start))
            {
                assert!(bytes.len() <= STUB_BYTES);
                // SAFETY: The stub lies in the new mapping.
                unsafe { (stub as *mut u8).copy_from(bytes.as_ptr(), bytes.len()) };
                cpu::flush_code(stub);
                jumps.push((function.range.start, stub));
            }
        }
    })?;
    with_writable_code(text, || {
        for (entry, stub) in jumps {
            // SAFETY: The stub and its handler preserve the arguments, and go on with the function.
            unsafe { cpu::write_jump(entry, stub) };
        }
    })?;
    Some(start)
}

fn installed() -> &'static InstalledHooks {
    // SAFETY: Only `install` writes to it, before any run.
    unsafe { INSTALLED }.expect("the zygote has installed the hooks")
}

pub(in crate::linux) fn code_map() -> &'static CodeMap {
    &installed().map
}

/// Reports the calls of the running boot from now on.
pub(crate) fn arm() {
    // SAFETY: Only one thread of a boot runs at a time.
    unsafe { MAY_SWITCH = true };
    arm_for_counters();
}

/// Reports only its calls to static atomics, which leaves its schedule as it is.
pub(crate) fn arm_for_counters() {
    ARE_ARMED.store(true, Ordering::Relaxed);
}

fn may_switch() -> bool {
    // SAFETY: Only one thread of a boot runs at a time.
    unsafe { MAY_SWITCH }
}

/// Whether a function has an instruction of an atomic operation, where no hook can see it.
pub(crate) fn has_inlined_atomics(function: &Symbol) -> bool {
    function.with_code(machine_code::has_atomic_instruction)
}

/// A donor may get here while its fiber runs. So the check of the caller uses no thread-local.
extern "C" fn on_call(first: usize, second: usize, return_address: usize, trampoline: usize) {
    let InstalledHooks { map, first_stub } = installed();
    if !may_switch() && !map.counter_span.contains(&first) {
        return;
    }
    if let Some(caller) = map.program_function_at(return_address)
        && Mode::current() == Mode::Hosted
        && let Some(thread) = Thread::current()
    {
        let callee = &map.synchronizing[(trampoline - first_stub) / STUB_BYTES];
        let call = HookedCall { caller, callee, arguments: [first, second] };
        let report =
            if may_switch() { switching::on_call } else { switching::on_call_without_switch };
        Mode::Simulator.during(|| report(thread, &call));
    }
}

type Trampoline = unsafe extern "C-unwind" fn(usize, usize, usize, usize, usize);

/// Each function of [`CodeMap::logging`] takes at most five words, and returns nothing.
unsafe extern "C-unwind" fn on_logging(
    a: usize,
    b: usize,
    c: usize,
    d: usize,
    e: usize,
    original: Trampoline,
) {
    // SAFETY: The function gets the registers of its caller.
    heap::for_logs(|| unsafe { original(a, b, c, d, e) });
}
