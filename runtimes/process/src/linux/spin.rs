//! Proves that a thread spins, and leaves it in a state that does not depend on real time.
//!
//! A thread *spins* if its registers and its memory return to earlier values. It then repeats that
//! cycle until another thread changes the memory, and the number of rounds leaves no trace. The
//! least state of the cycle is the same wherever the watchdog has interrupted the thread.

use std::collections::BTreeSet;
use std::fs::File;
use std::os::unix::fs::FileExt;

use nix::libc;
use nix::sys::ptrace::{self, regset::NT_PRFPREG};
use procfs_core::process::MMPermissions;
use seedbed_sim::digest::Digest;

use super::native::clock_page::PAGE_BYTES;
use super::tracee::{Stop, Tracee, Waiter};

/// The longest cycle that is found, in instructions.
const CYCLE_MAX: usize = 2_000;
/// The registers may repeat this often within one cycle of the memory.
const LAPS_MAX: usize = 4;
/// The arithmetic flags and the direction flag. The others belong to the kernel and the tracer.
const PROGRAM_FLAGS: u64 = 0xcd5;

pub(super) enum Analysis {
    /// The thread is now at the least state of its cycle.
    Spins,
    /// No cycle was found.
    Computes,
    /// The thread has reached an ordinary stop.
    Stopped(Stop),
}

/// The address and the hash of each writable page that is in use.
type MemorySnapshot = Vec<[u64; 2]>;

/// Single-steps a stopped thread in search of a cycle.
pub(super) fn analyse(waiter: &mut Waiter, thread: Tracee) -> Analysis {
    let mut stepper = Stepper { waiter, thread };
    let parked = stepper.find_cycle().and_then(|cycle| stepper.go_to_least_state(&cycle));
    parked.err().unwrap_or(Analysis::Spins)
}

/// Its methods fail with the result of the whole analysis.
struct Stepper<'a> {
    waiter: &'a mut Waiter,
    thread: Tracee,
}

impl Stepper<'_> {
    /// Executes one instruction, and returns the hash of the registers.
    fn step(&mut self) -> Result<u64, Analysis> {
        loop {
            ptrace::step(self.thread.0, None).expect("the tracee is stopped");
            match self.waiter.wait(self.thread) {
                Stop::Signal(libc::SIGTRAP) => return Ok(hash_registers(self.thread)),
                Stop::Interrupted => {}
                stop => return Err(Analysis::Stopped(stop)),
            }
        }
    }

    /// Returns the hash of the registers after each instruction of one round. The thread is at the
    /// start of a round again.
    fn find_cycle(&mut self) -> Result<Vec<u64>, Analysis> {
        let mut seen = BTreeSet::new();
        let mut start = self.step()?;
        while seen.insert(start) {
            if seen.len() > CYCLE_MAX {
                return Err(Analysis::Computes);
            }
            start = self.step()?;
        }

        let memory = snapshot(self.thread);
        let mut cycle = Vec::new();
        let mut laps = 0;
        while cycle.len() < CYCLE_MAX && laps < LAPS_MAX {
            let registers = self.step()?;
            cycle.push(registers);
            if registers == start {
                if snapshot(self.thread) == memory {
                    return Ok(cycle);
                }
                laps += 1;
            }
        }
        Err(Analysis::Computes)
    }

    /// States are ordered by their registers, and then by their memory.
    fn go_to_least_state(&mut self, cycle: &[u64]) -> Result<(), Analysis> {
        let least = cycle.iter().min().expect("a cycle has an instruction");
        let mut candidates = Vec::new();
        if cycle.iter().filter(|registers| *registers == least).count() > 1 {
            for (index, registers) in cycle.iter().enumerate() {
                self.step()?;
                if registers == least {
                    candidates.push((snapshot(self.thread), index));
                }
            }
        }
        let only = cycle.iter().position(|registers| registers == least);
        let index = candidates.into_iter().min().map(|(_, index)| index).or(only);
        for _ in 0..=index.expect("the least state is in the cycle") {
            self.step()?;
        }
        Ok(())
    }
}

fn hash_registers(thread: Tracee) -> u64 {
    let all = thread.registers();
    let general = [
        all.rip, all.rsp, all.rbp, all.rax, all.rbx, all.rcx, all.rdx, all.rsi, all.rdi, all.r8,
        all.r9, all.r10, all.r11, all.r12, all.r13, all.r14, all.r15,
    ];
    let mut digest = Digest::new();
    digest.fold(all.eflags & PROGRAM_FLAGS);
    for word in general {
        digest.fold(word);
    }
    let floats = ptrace::getregset::<NT_PRFPREG>(thread.0).expect("the tracee is stopped");
    for word in floats.xmm_space.into_iter().chain(floats.st_space) {
        digest.fold(word.into());
    }
    digest.value()
}

fn snapshot(thread: Tracee) -> MemorySnapshot {
    /// The bits of an entry in `pagemap` for a page in memory or in swap.
    const IS_IN_USE: u64 = 0b11 << 62;

    let page_table = File::open(thread.proc_file("pagemap")).expect("the tracee has memory");
    let mut pages = Vec::new();
    let mut content = [0; PAGE_BYTES as usize];
    for map in thread.memory_maps() {
        if !map.perms.contains(MMPermissions::WRITE) {
            continue;
        }
        let (start, end) = map.address;
        let mut entries = vec![[0; 8]; ((end - start) / PAGE_BYTES) as usize];
        page_table
            .read_exact_at(entries.as_flattened_mut(), start / PAGE_BYTES * 8)
            .expect("each mapped page has an entry");
        for (address, entry) in (start..end).step_by(PAGE_BYTES as usize).zip(entries) {
            let is_in_use = u64::from_le_bytes(entry) & IS_IN_USE != 0;
            if is_in_use && thread.read_into(address, &mut content).is_ok() {
                let mut digest = Digest::new();
                digest.fold_bytes(&content);
                pages.push([address, digest.value()]);
            }
        }
    }
    pages
}
