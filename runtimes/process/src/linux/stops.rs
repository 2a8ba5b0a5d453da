//! The reaction to each stop of a thread: calls, signals, new threads and processes, and exits.

use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

use nix::libc;
use procfs_core::FromRead;
use procfs_core::process::{MMapPath, Stat};
use seedbed_linux::exits::ExitReason;
use seedbed_linux::signals;
use seedbed_linux::stalls::StallPoint;
use syscalls::Sysno;

use super::calls::FutexKey;
use super::image;
use super::native::clock_page::READ_COST_NS;
use super::native::cpu::{self, Instruction};
use super::native::kernel;
use super::supervisor::{Supervisor, TracedProcess, Zombie};
use super::thread::{CallProgress, Thread, ThreadState};
use super::tracee::{Stop, Tracee};
use crate::wire::{ChildCrash, CommandEnd, Ending};

/// The virtual time that a system call takes.
const CALL_COST_NS: u64 = 1_000;
/// The simulated CPU runs at 2 GHz.
const CYCLES_PER_NS: u64 = 2;

impl Supervisor {
    /// Waits until a child of [`image::spawn`] is about to call `execve`. Returns `false` if it has
    /// ended instead.
    pub(super) fn adopt(&mut self, first: Tracee) -> bool {
        let is_at_exec =
            |stop| stop == Stop::Call && first.registers().orig_rax == Sysno::execve.id() as u64;
        if !self.waiter.run_until(first, is_at_exec) {
            return false;
        }
        let handle = kernel::open_process(first.0).expect("the child exists");
        self.processes.insert(first, TracedProcess::new(handle));
        self.threads.insert(first, Thread::new(first, first));
        self.thread(first).state = ThreadState::AtCall;
        true
    }

    pub(super) fn on_stop(&mut self, id: Tracee, stop: Stop) {
        let thread = self.thread(id);
        thread.state = ThreadState::Ready { signal: 0 };
        match stop {
            Stop::Call => {
                thread.state = ThreadState::AtCall;
                thread.registers = id.registers();
                thread.call = CallProgress::default();
                self.clock.advance(CALL_COST_NS);
                self.check_call_rate(id);
                self.maybe_stall(id, StallPoint::Before);
            }
            Stop::Cloned { is_vfork } => self.on_clone(id, is_vfork),
            Stop::Executed => self.on_exec(id),
            Stop::Signal(signal) => self.on_signal(id, signal),
            Stop::Ended(status) => self.on_end(id, status),
            Stop::CallBoundary | Stop::Interrupted => {}
        }
    }

    fn on_clone(&mut self, id: Tracee, is_vfork: bool) {
        let child = id.event_thread();
        self.waiter.wait(child);
        let parent = self.thread(id);
        if is_vfork {
            parent.state = ThreadState::InVfork { child };
        }
        let (parent_process, registers) = (parent.process, parent.registers);
        let is_clone = registers.orig_rax == Sysno::clone.id() as u64;
        let flags = if is_clone { registers.rdi as i32 } else { 0 };

        let process = if flags & libc::CLONE_THREAD != 0 { parent_process } else { child };
        let mut thread = Thread::new(child, process);
        thread.settings.set(self.thread(id).settings.get());
        if flags & libc::CLONE_CHILD_CLEARTID != 0 {
            thread.exit_futex = registers.r10;
        }
        self.threads.insert(child, thread);
        self.inherit_credentials(id, child);
        if process == child {
            let handle = kernel::open_process(child.0).expect("the child exists");
            let TracedProcess { is_dumpable, command, .. } = self.processes[&parent_process];
            let (parent, creator) = (Some(parent_process), Some(id));
            self.processes.insert(
                child,
                TracedProcess {
                    parent,
                    creator,
                    is_dumpable,
                    command,
                    limits: self.processes[&parent_process].limits.clone(),
                    ..TracedProcess::new(handle)
                },
            );
            self.stand_ins.inherit(parent_process, child);
        }
    }

    fn on_exec(&mut self, id: Tracee) {
        // `execve` has ended all other threads of the process, and closed some descriptors.
        let process = self.thread(id).process;
        let settings = self.thread(id).settings.get();
        self.threads.retain(|_, thread| thread.process != process);
        self.threads.insert(process, Thread::new(process, process));
        self.thread(process).settings.set(settings);
        self.processes.get_mut(&process).expect("a known process").is_dumpable = true;
        self.timers.forget_posix_timers(process);
        self.wake_robust_waiters();
        self.release_vfork_parent(process);
        self.epoch += 1;
        self.may_close = true;
        self.descriptors.forget_all();

        let random = self.random_bytes(16).try_into().expect("16 bytes");
        if let Err(error) = image::prepare(&mut self.waiter, process, &random) {
            return self.give_up(format!("runs a program whose clock cannot be replaced: {error}"));
        }
        self.execute_as_user(id, process);
        for map in process.memory_maps() {
            if let MMapPath::Path(path) = map.pathname {
                self.record_file(&path);
            }
        }
    }

    /// Emulates a trapped instruction, or lets the thread's next turn deliver the signal.
    fn on_signal(&mut self, id: Tracee, signal: i32) {
        let mut registers = id.registers();
        let code = id.read_array(registers.rip).ok().filter(|_| signal == libc::SIGSEGV);
        let Some(instruction) = code.and_then(Instruction::decode) else {
            self.thread(id).state = ThreadState::Ready { signal };
            return self.prepare_delivery(id, signal);
        };
        self.clock.advance(READ_COST_NS);
        if instruction == Instruction::Cpuid {
            let (leaf, subleaf) = (registers.rax as u32, registers.rcx as u32);
            let known = self.cpuid_answers.entry([leaf, subleaf]);
            let answer = known.or_insert_with(|| cpu::cpuid(leaf, subleaf));
            registers.rax = answer.eax.into();
            registers.rbx = answer.ebx.into();
            registers.rcx = answer.ecx.into();
            registers.rdx = answer.edx.into();
        } else {
            let cycles = self.clock.read(libc::CLOCK_MONOTONIC).wrapping_mul(CYCLES_PER_NS);
            registers.rax = cycles & 0xffff_ffff;
            registers.rdx = cycles >> 32;
            if instruction == Instruction::Rdtscp {
                registers.rcx = 0;
            }
            let now_ns = self.clock.now();
            self.thread(id).count_cycle_read([registers.rip, registers.rsp], now_ns);
        }
        registers.rip += instruction.length();
        id.set_registers(registers);
    }

    fn on_end(&mut self, id: Tracee, status: ExitStatus) {
        let thread = self.threads.remove(&id).expect("a known thread");
        let has_ended_alone = thread.registers.orig_rax == Sysno::exit.id() as u64;
        if has_ended_alone && id != thread.process {
            // The kernel has cleared the word, but its own wake-up reaches no virtual wait.
            let key = FutexKey::Private { process: thread.process, address: thread.exit_futex };
            self.wake_futex(key, u32::MAX, 1);
            self.wake_robust_waiters();
            self.signal_orphans();
        } else {
            self.end_process(thread.process, status);
        }
    }

    /// Waits until all threads of a dying process have ended. Its descriptors are then closed.
    pub(super) fn end_process(&mut self, process: Tracee, status: ExitStatus) {
        let dying = self.threads.iter().filter(|(_, thread)| thread.process == process);
        for id in dying.map(|(id, _)| *id).collect::<Vec<Tracee>>() {
            self.threads.remove(&id);
            while !matches!(self.waiter.wait(id), Stop::Ended(_)) {}
        }
        self.waiter.reap_orphans();
        self.timers.forget_process(process);
        self.release_vfork_parent(process);
        self.epoch += 1;
        self.may_close = true;
        self.descriptors.forget_all();

        self.wake_robust_waiters();
        let ended = self.processes.remove(&process).expect("a known process");
        let reason = exit_reason(status);
        let Some(parent) = ended.parent else {
            if reason == ExitReason::Code(0) && self.hand_over_to_daemon(process) {
                return self.signal_orphans();
            }
            self.output.ending = Some(Ending::Exit(reason));
            return;
        };
        // The supervisor has already waited for its own children.
        if self.processes.contains_key(&parent) {
            self.zombies.push(Zombie { id: process, parent });
        }
        self.note_signal_to(parent);
        // Linux tells the new parent of each zombie that the process leaves behind.
        if self.zombies.iter().any(|zombie| zombie.parent == process) {
            self.note_signal_to(Tracee::PROCESS_ONE);
        }
        let was_sent =
            status.signal().is_some_and(|signal| ended.foreign_signals & signals::bit(signal) != 0);
        if let Some(command) = ended.command
            && self.leave_command(command, process)
        {
            self.report_end(command, CommandEnd::Exit(reason));
        } else if reason.is_crash() && !was_sent {
            self.output.crashes.push(ChildCrash { name: ended.name, reason });
        }
        self.reparent_children_of(process);
        self.signal_orphans();
    }

    /// Makes the only child of the ended main process its successor, if the program is a daemon.
    fn hand_over_to_daemon(&mut self, ended: Tracee) -> bool {
        /// A daemon forks once or twice; see daemon(7).
        const HANDOVERS_MAX: u32 = 2;

        if !self.launch.is_daemon || self.handovers == HANDOVERS_MAX {
            return false;
        }
        // The second fork may precede the first exit. Its child then belongs to the supervisor.
        let parents = [ended, Tracee::PROCESS_ONE].map(Some);
        let own = self.processes.values_mut().filter(|process| process.command.is_none());
        let mut children = own.filter(|child| parents.contains(&child.parent));
        let (Some(child), None) = (children.next(), children.next()) else { return false };
        child.parent = None;
        self.handovers += 1;
        true
    }

    /// The kernel has passed them to the supervisor, or to an ancestor that is a subreaper.
    fn reparent_children_of(&mut self, ended: Tracee) {
        let running =
            self.processes.iter_mut().filter_map(|(id, child)| Some((*id, child.parent.as_mut()?)));
        let zombies = self.zombies.iter_mut().map(|zombie| (zombie.id, &mut zombie.parent));
        for (child, parent) in running.chain(zombies).filter(|(_, parent)| **parent == ended) {
            if let Ok(stat) = Stat::from_file(child.proc_file("stat")) {
                *parent = Tracee::from_argument(stat.ppid as u64);
            }
        }
    }

    /// Sends the signal of `PR_SET_PDEATHSIG` to each process whose creator has ended.
    fn signal_orphans(&mut self) {
        let mut orphans = Vec::new();
        for (id, process) in &mut self.processes {
            let ended = process.creator.take_if(|creator| !self.threads.contains_key(creator));
            if ended.is_some() && process.orphan_signal != 0 {
                orphans.push((*id, process.orphan_signal));
            }
        }
        for (orphan, signal) in orphans {
            self.send_signal(orphan, None, signal);
        }
    }

    fn release_vfork_parent(&mut self, child: Tracee) {
        for thread in self.threads.values_mut() {
            if thread.state == (ThreadState::InVfork { child }) {
                thread.state = ThreadState::Ready { signal: 0 };
            }
        }
    }

    /// Ends the run as unknown. `problem` continues a sentence that begins with the host.
    pub(super) fn give_up(&mut self, problem: String) {
        self.output.ending = Some(Ending::NotSimulated(problem));
    }
}

fn exit_reason(status: ExitStatus) -> ExitReason {
    match status.signal() {
        Some(number) => ExitReason::of_signal(number),
        None => ExitReason::Code(status.code().unwrap_or_default()),
    }
}
