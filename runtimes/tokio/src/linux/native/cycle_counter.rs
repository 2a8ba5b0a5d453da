//! `rdtsc` and `rdtscp` on x86-64. They count the nanoseconds of the host's monotonic clock.

use std::arch::naked_asm;

use libc::{REG_RAX, REG_RCX, REG_RDX, REG_RIP, REG_RSP, siginfo_t, ucontext_t};

use super::overrides::hosted_caller;

/// A function may use this much memory below its stack pointer.
const RED_ZONE_BYTES: i64 = 128;

/// Makes both instructions raise `SIGSEGV` on the calling thread.
pub(super) fn trap() {
    // SAFETY: The call takes only numbers.
    unsafe { libc::prctl(libc::PR_SET_TSC, libc::PR_TSC_SIGSEGV, 0, 0, 0) };
}

/// Returns false if the signal has another cause.
pub(super) fn emulate(info: &siginfo_t, context: &mut ucontext_t) -> bool {
    let registers = &mut context.uc_mcontext.gregs;
    let [rax, rcx, rdx, rip, rsp] =
        [REG_RAX, REG_RCX, REG_RDX, REG_RIP, REG_RSP].map(|name| name as usize);
    if info.si_signo != libc::SIGSEGV || info.si_code != libc::SI_KERNEL {
        return false;
    }
    // SAFETY: The CPU has fetched this instruction.
    let length = match unsafe { *(registers[rip] as *const [u8; 3]) } {
        [0x0f, 0x31, _] => 2,
        [0x0f, 0x01, 0xf9] => {
            registers[rcx] = 0;
            3
        }
        _ => return false,
    };
    let mut count = 0;
    if let Some(thread) = hosted_caller() {
        if thread.is_next_clock_read_a_wait() {
            // All threads share the stack of this handler, so the thread must wait on its own.
            registers[rsp] -= RED_ZONE_BYTES + size_of::<i64>() as i64;
            // SAFETY: The word lies in the free part of that stack.
            unsafe { *(registers[rsp] as *mut i64) = registers[rip] };
            registers[rip] = wait_and_repeat as *const () as i64;
            return true;
        }
        thread.count_clock_read();
        count = thread.process.read_clock(libc::CLOCK_MONOTONIC);
    }
    registers[rax] = i64::from(count as u32);
    registers[rdx] = (count >> 32) as i64;
    registers[rip] += length;
    true
}

/// Reads the clock with a system call, which lets time pass. It changes no register but `rax`.
#[unsafe(naked)]
unsafe extern "C" fn wait_and_repeat() {
    naked_asm!(
        "push rcx; push r11; push rdi",
        "mov edi, 0",
        "mov eax, {call}",
        "syscall",
        "pop rdi; pop r11; pop rcx",
        "ret {red_zone}",
        call = const libc::SYS_gettimeofday,
        red_zone = const RED_ZONE_BYTES,
    )
}
