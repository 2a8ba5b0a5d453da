//! The memory from which a program reads the time without a stop, and the code that reads it.
//!
//! One file holds both: a page of code, followed by the [`ClockPage`]. Every process of a host maps
//! the file, and the functions of its vDSO jump into the code.

use std::fs::File;
use std::io::{self, Write};
use std::num::NonZeroUsize;
use std::sync::atomic::AtomicU64;

use nix::sys::mman::{MapFlags, ProtFlags, mmap};

pub(in crate::linux) const PAGE_BYTES: u64 = 4096;
/// The virtual time that one read of a clock takes.
pub(in crate::linux) const READ_COST_NS: u64 = 100;

/// The clocks of a host. The assembly below depends on the order of the fields.
#[derive(Debug)]
#[repr(C)]
pub(in crate::linux) struct ClockPage {
    /// The time since the host's boot.
    pub(in crate::linux) now_ns: AtomicU64,
    /// After this many reads, one read stops. A loop around the clock then lets other threads run.
    pub(in crate::linux) free_reads: AtomicU64,
    /// The amount that each clock is ahead of `now_ns`, by clock id. With 0, every read stops.
    pub(in crate::linux) offsets_ns: [AtomicU64; 8],
}

std::arch::global_asm!(
    ".pushsection .rodata",
    ".globl seedbed_vdso_start, seedbed_vdso_end",
    ".hidden seedbed_vdso_start, seedbed_vdso_end",
    ".balign 128",
    "seedbed_vdso_start:",
    // clock_gettime(edi: clock, rsi: timespec)
    "2:  lea r8, [rip + 2b + {page}]",
    "    cmp edi, 7",
    "    ja 3f",
    "    mov edi, edi",
    "    mov rcx, [r8 + 8 * rdi + 16]",
    "    test rcx, rcx",
    "    jz 3f",
    "    dec qword ptr [r8 + 8]",
    "    js 3f",
    "    add qword ptr [r8], {cost}",
    "    mov rax, [r8]",
    "    add rax, rcx",
    "    xor edx, edx",
    "    mov ecx, 1000000000",
    "    div rcx",
    "    mov [rsi], rax",
    "    mov [rsi + 8], rdx",
    "    xor eax, eax",
    "    ret",
    "3:  mov eax, 228",
    "    syscall",
    "    ret",
    // gettimeofday(rdi: timeval), which is clock_gettime and a division
    ".balign 128",
    "    test rdi, rdi",
    "    jz 4f",
    "    push rdi",
    "    mov rsi, rdi",
    "    xor edi, edi",
    "    call 2b",
    "    pop rdi",
    "    mov rax, [rdi + 8]",
    "    xor edx, edx",
    "    mov ecx, 1000",
    "    div rcx",
    "    mov [rdi + 8], rax",
    "4:  xor eax, eax",
    "    ret",
    // time, getcpu and clock_getres make their system calls.
    ".irp number, 201, 309, 229",
    ".balign 128",
    "    mov eax, \\number",
    "    syscall",
    "    ret",
    ".endr",
    // getrandom returns ENOSYS, so that the C library makes the system call.
    ".balign 128",
    "    mov rax, -38",
    "    ret",
    "seedbed_vdso_end:",
    ".popsection",
    page = const PAGE_BYTES,
    cost = const READ_COST_NS,
);

/// The functions of the vDSO, in the order of their replacements above.
const REPLACED: [&str; 6] =
    ["clock_gettime", "gettimeofday", "time", "getcpu", "clock_getres", "getrandom"];
const REPLACEMENT_BYTES: u64 = 128;

unsafe extern "C" {
    static seedbed_vdso_start: u8;
    static seedbed_vdso_end: u8;
}

/// The position in the file of the code that replaces a symbol of the vDSO.
pub(in crate::linux) fn replacement_of(symbol: &str) -> Option<u64> {
    let name = symbol.strip_prefix("__vdso_")?;
    let index = REPLACED.iter().position(|replaced| *replaced == name)?;
    Some(index as u64 * REPLACEMENT_BYTES)
}

/// Creates the file, and maps its clock page for the rest of this process's life.
pub(in crate::linux) fn create(path: &str) -> io::Result<&'static ClockPage> {
    let (start, end) = (&raw const seedbed_vdso_start, &raw const seedbed_vdso_end);
    // SAFETY: The two labels enclose the constant bytes above.
    let code = unsafe { std::slice::from_raw_parts(start, end.addr() - start.addr()) };
    let mut file = File::options().read(true).write(true).create_new(true).open(path)?;
    file.write_all(code)?;
    file.set_len(2 * PAGE_BYTES)?;

    let length = NonZeroUsize::new(PAGE_BYTES as usize).expect("a page has bytes");
    let access = ProtFlags::PROT_READ | ProtFlags::PROT_WRITE;
    // SAFETY: The new mapping is aligned, large enough and never unmapped. Any bytes are valid
    // atomics, and atomics allow changes by other processes.
    unsafe {
        let page = mmap(None, length, access, MapFlags::MAP_SHARED, &file, PAGE_BYTES as i64)?;
        Ok(page.cast::<ClockPage>().as_ref())
    }
}
