//! The registers of each architecture.

pub(super) use self::registers::*;

#[cfg(target_arch = "x86_64")]
mod registers {
    use std::arch::asm;
    use std::sync::LazyLock;

    use libc::{REG_R8, REG_R9, REG_R10, REG_RAX, REG_RDI, REG_RDX, REG_RSI, ucontext_t};

    use crate::linux::native::traps::real_system_call;

    /// Whether the kernel allows `wrfsbase`, as Linux does since 5.9.
    #[unsafe(link_section = "seedbed_run")]
    static HAS_FSGSBASE: LazyLock<bool> = LazyLock::new(|| {
        const HWCAP2_FSGSBASE: u64 = 2;
        // SAFETY: The call has no preconditions.
        unsafe { libc::getauxval(libc::AT_HWCAP2) & HWCAP2_FSGSBASE != 0 }
    });

    /// The address through which the running code finds its thread-locals.
    #[inline]
    pub(crate) fn thread_pointer() -> usize {
        let pointer;
        // SAFETY: The ABI keeps a copy of the thread pointer at its own address.
        unsafe { asm!("mov {}, fs:0", out(reg) pointer, options(nostack, readonly)) };
        pointer
    }

    /// # Safety
    /// `pointer` must belong to a live thread that does not run meanwhile. The calling function
    /// must not use thread-locals afterwards, because the compiler may keep their addresses.
    #[inline(always)]
    pub(crate) unsafe fn set_thread_pointer(pointer: usize) {
        const ARCH_SET_FS: usize = 0x1002;
        if *HAS_FSGSBASE {
            // SAFETY: The caller guarantees that the pointer is valid.
            unsafe { asm!("wrfsbase {}", in(reg) pointer, options(nostack)) };
        } else {
            // SAFETY: As above.
            unsafe { real_system_call(libc::SYS_arch_prctl, [ARCH_SET_FS, pointer, 0, 0, 0, 0]) };
        }
    }

    /// Makes a system call, and then clears the register of its sixth argument. A later call with
    /// fewer arguments would otherwise inherit that value.
    ///
    /// # Safety
    /// The arguments must be valid for the call.
    pub(crate) unsafe fn system_call_and_clear(number: i64, arguments: [usize; 6]) -> isize {
        let result;
        // SAFETY: The caller guarantees that the arguments are valid.
        unsafe {
            asm!(
                "syscall",
                "xor r9d, r9d",
                inlateout("rax") number as isize => result,
                in("rdi") arguments[0],
                in("rsi") arguments[1],
                in("rdx") arguments[2],
                in("r10") arguments[3],
                in("r8") arguments[4],
                inlateout("r9") arguments[5] => _,
                lateout("rcx") _,
                lateout("r11") _,
                options(nostack),
            );
        }
        result
    }

    /// The number and the arguments of the system call that a signal has interrupted.
    pub(crate) fn trapped_call(context: &ucontext_t) -> (i64, [usize; 6]) {
        let register = |name: i32| context.uc_mcontext.gregs[name as usize];
        let arguments = [REG_RDI, REG_RSI, REG_RDX, REG_R10, REG_R8, REG_R9];
        (register(REG_RAX), arguments.map(|name| register(name) as usize))
    }

    pub(crate) fn set_result(context: &mut ucontext_t, result: isize) {
        context.uc_mcontext.gregs[REG_RAX as usize] = result as i64;
    }

    /// The processor notices changes to code by itself.
    pub(crate) fn flush_code(_: usize) {}

    pub(crate) const JUMP_BYTES: usize = 5;

    /// Does nothing if the target is out of reach.
    ///
    /// # Safety
    /// `from` must be writable code that no thread is executing.
    pub(crate) unsafe fn write_jump(from: usize, to: usize) {
        const JMP: u8 = 0xe9;
        if let Ok(distance) = i32::try_from(to as isize - (from + JUMP_BYTES) as isize) {
            // SAFETY: The caller guarantees that the bytes are writable.
            unsafe {
                (from as *mut u8).write(JMP);
                ((from + 1) as *mut i32).write_unaligned(distance);
            }
        }
    }
}

#[cfg(target_arch = "aarch64")]
mod registers {
    use std::arch::asm;

    use libc::ucontext_t;

    /// The address through which the running code finds its thread-locals.
    #[inline]
    pub(crate) fn thread_pointer() -> usize {
        let pointer;
        // SAFETY: User code may always read this register.
        unsafe { asm!("mrs {}, tpidr_el0", out(reg) pointer, options(nostack, readonly)) };
        pointer
    }

    /// # Safety
    /// `pointer` must belong to a live thread that does not run meanwhile. The calling function
    /// must not use thread-locals afterwards, because the compiler may keep their addresses.
    pub(crate) unsafe fn set_thread_pointer(pointer: usize) {
        // SAFETY: The caller guarantees that the pointer is valid.
        unsafe { asm!("msr tpidr_el0, {}", in(reg) pointer, options(nostack)) };
    }

    /// Makes a system call, and then clears the register of its sixth argument. A later call with
    /// fewer arguments would otherwise inherit that value.
    ///
    /// # Safety
    /// The arguments must be valid for the call.
    pub(crate) unsafe fn system_call_and_clear(number: i64, arguments: [usize; 6]) -> isize {
        let result;
        // SAFETY: The caller guarantees that the arguments are valid.
        unsafe {
            asm!(
                "svc 0",
                "mov x5, xzr",
                in("x8") number,
                inlateout("x0") arguments[0] as isize => result,
                in("x1") arguments[1],
                in("x2") arguments[2],
                in("x3") arguments[3],
                in("x4") arguments[4],
                inlateout("x5") arguments[5] => _,
                options(nostack),
            );
        }
        result
    }

    /// The number and the arguments of the system call that a signal has interrupted.
    pub(crate) fn trapped_call(context: &ucontext_t) -> (i64, [usize; 6]) {
        let registers = &context.uc_mcontext.regs;
        (registers[8] as i64, std::array::from_fn(|index| registers[index] as usize))
    }

    pub(crate) fn set_result(context: &mut ucontext_t, result: isize) {
        context.uc_mcontext.regs[0] = result as u64;
    }

    pub(crate) const JUMP_BYTES: usize = 4;

    /// Does nothing if the target is out of reach.
    ///
    /// # Safety
    /// `from` must be writable code that no thread is executing.
    pub(crate) unsafe fn write_jump(from: usize, to: usize) {
        if let Some(jump) = encode_jump(from, to) {
            // SAFETY: The caller guarantees that the bytes are writable.
            unsafe { (from as *mut u32).write(jump) };
            flush_code(from);
        }
    }

    /// `None` if the target is out of reach.
    pub(crate) fn encode_jump(from: usize, to: usize) -> Option<u32> {
        const BRANCH: u32 = 0x1400_0000;
        const DISTANCE_BITS: u32 = 0x03ff_ffff;
        let distance = (to as isize - from as isize) / JUMP_BYTES as isize;
        let is_near = distance.unsigned_abs() <= DISTANCE_BITS as usize / 2;
        is_near.then_some(BRANCH | (distance as u32 & DISTANCE_BITS))
    }

    /// Passes a change within one cache line on to the instruction cache.
    pub(crate) fn flush_code(address: usize) {
        // SAFETY: The instructions change no memory.
        unsafe {
            asm!("dc cvau, {0}", "dsb ish", "ic ivau, {0}", "dsb ish", "isb", in(reg) address)
        };
    }
}
