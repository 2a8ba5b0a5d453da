//! The instructions that reveal the real machine: RDTSC, RDTSCP and CPUID.
//!
//! They raise SIGSEGV in every tracee. They do so in the supervisor too: otherwise each context
//! switch would change two control registers. In a virtual machine, that triples a stop's cost.

use std::arch::x86_64::{__cpuid_count, CpuidResult};
use std::ffi::c_void;
use std::sync::atomic::{AtomicBool, Ordering};

use nix::errno::Errno;
use nix::libc;
use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, sigaction};

/// The request of `arch_prctl` that allows or traps CPUID.
pub(in crate::linux) const ARCH_SET_CPUID: u64 = 0x1012;

static CAN_TRAP_CPUID: AtomicBool = AtomicBool::new(false);

/// An instruction that traps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::linux) enum Instruction {
    Rdtsc,
    Rdtscp,
    Cpuid,
}

impl Instruction {
    /// Recognises an instruction by its first bytes.
    pub(in crate::linux) fn decode(code: [u8; 3]) -> Option<Instruction> {
        match code {
            [0x0f, 0x31, _] => Some(Instruction::Rdtsc),
            [0x0f, 0x01, 0xf9] => Some(Instruction::Rdtscp),
            [0x0f, 0xa2, _] => Some(Instruction::Cpuid),
            _ => None,
        }
    }

    pub(in crate::linux) fn length(self) -> u64 {
        if self == Instruction::Rdtscp { 3 } else { 2 }
    }
}

/// Traps the instructions in this process. Its children inherit the trap of RDTSC.
pub(in crate::linux) fn trap_in_supervisor() -> nix::Result<()> {
    let handler = SigHandler::SigAction(emulate_in_supervisor);
    let action = SigAction::new(handler, SaFlags::SA_SIGINFO, SigSet::empty());
    // SAFETY: The handler only makes system calls and changes the interrupted registers.
    unsafe { sigaction(Signal::SIGSEGV, &action) }?;
    // SAFETY: The call takes only numbers, and the handler above emulates the instruction.
    Errno::result(unsafe { libc::prctl(libc::PR_SET_TSC, libc::PR_TSC_SIGSEGV, 0, 0, 0) })?;
    CAN_TRAP_CPUID.store(allow_cpuid(false), Ordering::Relaxed);
    Ok(())
}

/// Whether the CPU can trap CPUID. Valid after [`trap_in_supervisor`].
pub(in crate::linux) fn can_trap_cpuid() -> bool {
    CAN_TRAP_CPUID.load(Ordering::Relaxed)
}

/// Returns whether the CPU has this switch.
fn allow_cpuid(is_allowed: bool) -> bool {
    // SAFETY: The call takes only numbers.
    unsafe { libc::syscall(libc::SYS_arch_prctl, ARCH_SET_CPUID, u64::from(is_allowed)) == 0 }
}

/// The real answer of CPUID, without the number of the core and without the features that are not
/// repeatable (Intel SDM, volume 2A, table 3-8; AMD APM, volume 3, appendix E).
pub(in crate::linux) fn cpuid(leaf: u32, subleaf: u32) -> CpuidResult {
    const RDRAND: u32 = 1 << 30;
    const RDSEED: u32 = 1 << 18;
    const TRANSACTIONAL_MEMORY: u32 = 1 << 11 | 1 << 4;
    const RDPID: u32 = 1 << 22;

    allow_cpuid(true);
    let mut answer = __cpuid_count(leaf, subleaf);
    allow_cpuid(false);
    match (leaf, subleaf) {
        (1, _) => {
            answer.ebx &= 0x00ff_ffff;
            answer.ecx &= !RDRAND;
        }
        (7, 0) => {
            answer.ebx &= !(RDSEED | TRANSACTIONAL_MEMORY);
            answer.ecx &= !RDPID;
        }
        (0xb | 0x1f | 0x8000_0026, _) => answer.edx = 0,
        (0x8000_001e, _) => {
            answer.eax = 0;
            answer.ebx &= !0xff;
        }
        _ => {}
    }
    answer
}

/// Lets the supervisor's own libraries run. Its allocator reads the clock, and the string functions
/// of Rust ask for the CPU's features.
extern "C" fn emulate_in_supervisor(_: i32, info: *mut libc::siginfo_t, context: *mut c_void) {
    // SAFETY: With `SA_SIGINFO`, the kernel passes valid pointers to these two structures.
    let (info, context) = unsafe { (&*info, &mut *context.cast::<libc::ucontext_t>()) };
    let registers = &mut context.uc_mcontext.gregs;
    let [rax, rbx, rcx, rdx, rip] =
        [libc::REG_RAX, libc::REG_RBX, libc::REG_RCX, libc::REG_RDX, libc::REG_RIP]
            .map(|index| index as usize);
    let is_trap = info.si_code == libc::SI_KERNEL;
    // SAFETY: The CPU has fetched this instruction, and each of ours has a successor.
    let code = is_trap.then(|| unsafe { (registers[rip] as *const [u8; 3]).read() });
    let Some(instruction) = code.and_then(Instruction::decode) else {
        // SAFETY: The default action runs no code. The instruction now repeats its real fault.
        unsafe { libc::signal(libc::SIGSEGV, libc::SIG_DFL) };
        return;
    };
    if instruction == Instruction::Cpuid {
        let answer = cpuid(registers[rax] as u32, registers[rcx] as u32);
        registers[rax] = answer.eax.into();
        registers[rbx] = answer.ebx.into();
        registers[rcx] = answer.ecx.into();
        registers[rdx] = answer.edx.into();
    } else {
        // For a counter in the past, the kernel's clock functions return the time of the last tick.
        registers[rax] = 0;
        registers[rdx] = 0;
    }
    registers[rip] += instruction.length() as i64;
}
