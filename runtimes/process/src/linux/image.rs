//! Starts a traced program, and prepares each new program image before its first instruction.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::ffi::CString;
use std::fs::File;
use std::io::IsTerminal;
use std::os::fd::OwnedFd;

use elf::ElfBytes;
use elf::endian::LittleEndian;
use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::libc;
use nix::sys::personality::{self, Persona};
use nix::sys::ptrace::{self, Options};
use nix::sys::signal::SigSet;
use nix::sys::stat::{Mode, umask};
use nix::unistd::{Pid, dup2_stderr, dup2_stdin, dup2_stdout, execve, pipe2, read, setsid};
use procfs_core::process::MMapPath;
use seccompiler::{
    BackendError, BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition,
    SeccompFilter, SeccompRule, TargetArch,
};
use seedbed_linux::errno::CallResult;
use syscalls::Sysno;

use super::calls::users::ID_QUERIES;
use super::calls::{UNTRACED, limits};
use super::cannot;
use super::native::clock_page::{PAGE_BYTES, replacement_of};
use super::native::{cpu, kernel};
use super::sandbox::CLOCK_FILE;
use super::tracee::{Tracee, Waiter};
use crate::container::Root;
use crate::wire::Launch;

/// The address of the clock file in every process. It lies in the unused gap below the stack, close
/// enough to the vDSO for a relative jump.
const CLOCK_ADDRESS: u64 = 0x7fff_fe00_0000;
/// The unused half of the clock page. It holds the arguments of calls that the supervisor changes.
pub(super) const SCRATCH_ADDRESS: u64 = CLOCK_ADDRESS + 2 * PAGE_BYTES - SCRATCH_BYTES;
pub(super) const SCRATCH_BYTES: u64 = PAGE_BYTES / 2;
/// These hide the settings of this machine. Any other root has its own.
const DEFAULT_VARIABLES: [(&str, &str); 2] = [("LANG", "C.UTF-8"), ("TZ", "UTC")];

/// The side of a fork that becomes the program. The supervisor goes on in the other one.
#[derive(Clone, Copy, Debug)]
pub(super) enum ForkSide {
    Child,
    /// The program keeps the supervisor's id; see `process_one.rs`.
    Parent,
}

impl ForkSide {
    /// Returns the program's id in the supervisor, and `None` in the program.
    fn fork(self) -> nix::Result<Option<Pid>> {
        match self {
            ForkSide::Child => kernel::fork(),
            ForkSide::Parent => Ok(kernel::fork_hidden()?.is_none().then(Pid::parent)),
        }
    }
}

/// Forks the first process of a command. Its first stop is at the entry of `execve`.
pub(super) fn spawn(
    launch: &Launch,
    command: &[String],
    stdio: [&OwnedFd; 3],
    side: ForkSide,
) -> Result<Tracee, String> {
    let mut variables = BTreeMap::new();
    if launch.container.as_ref().is_none_or(|container| container.root == Root::Host) {
        variables.extend(DEFAULT_VARIABLES);
    }
    if launch.container.is_some() {
        variables.insert("HOSTNAME", launch.host_name.as_str());
    }
    variables.extend(launch.environment.iter().map(|(name, value)| (&**name, &**value)));
    let environment = c_strings(variables.iter().map(|(name, value)| format!("{name}={value}")))?;
    let arguments = c_strings(command.iter().cloned())?;
    disable_aslr()?;

    let (wait_here, release) = pipe2(OFlag::O_CLOEXEC).map_err(cannot("create a pipe"))?;
    let Some(child) = side.fork().map_err(cannot("fork"))? else {
        drop(release);
        // The end of this pipe means that the supervisor traces the child.
        let _ = read(&wait_here, &mut [0]);
        let Err(problem) = become_program(launch, &arguments, &environment, stdio);
        eprintln!("{problem}");
        kernel::exit(127);
    };
    let options = Options::PTRACE_O_TRACESECCOMP
        | Options::PTRACE_O_TRACESYSGOOD
        | Options::PTRACE_O_TRACECLONE
        | Options::PTRACE_O_TRACEFORK
        | Options::PTRACE_O_TRACEVFORK
        | Options::PTRACE_O_TRACEEXEC
        | Options::PTRACE_O_EXITKILL;
    ptrace::seize(child, options).map_err(cannot("trace the program"))?;
    Ok(Tracee(child))
}

fn c_strings(texts: impl Iterator<Item = String>) -> Result<Vec<CString>, String> {
    texts.map(CString::new).collect::<Result<_, _>>().map_err(cannot("pass an argument"))
}

/// Gives the child the same state in every run, and executes the program.
fn become_program(
    launch: &Launch,
    arguments: &[CString],
    environment: &[CString],
    [stdin, stdout, stderr]: [&OwnedFd; 3],
) -> Result<Infallible, String> {
    dup2_stdin(stdin)
        .and_then(|()| dup2_stdout(stdout))
        .and_then(|()| dup2_stderr(stderr))
        .and_then(|()| kernel::close_others_on_exec())
        .map_err(cannot("set up the descriptors"))?;
    setsid().map_err(cannot("start a session"))?;
    if stdin.is_terminal() {
        // The first terminal that the leader of a session opens becomes its controlling terminal.
        File::open("/proc/self/fd/0").map_err(cannot("take its terminal"))?;
    }
    if let Some(mask) = launch.container.as_ref().and_then(|container| container.umask) {
        umask(Mode::from_bits_truncate(mask));
    }
    kernel::reset_signals();
    SigSet::empty().thread_set_mask().map_err(cannot("unblock signals"))?;
    limits::set_program_limits().map_err(cannot("set a limit"))?;
    let untraced = untraced_calls(launch).map_err(cannot("build a seccomp rule"))?;
    install_filter(untraced, SeccompAction::Trace(0), SeccompAction::Allow)?;

    let Err(error) = execve(&arguments[0], arguments, environment);
    let hint = match error {
        Errno::ENOEXEC => ". A script must begin with a line such as `#!/usr/bin/env python3`",
        Errno::ENOENT => ". Check the interpreter in its first line, and that line's ending",
        _ => "",
    };
    Err(format!("cannot execute {}: {}{hint}", arguments[0].to_string_lossy(), error.desc()))
}

/// Makes all later program images of this process use the same addresses in every run.
pub(super) fn disable_aslr() -> Result<(), String> {
    personality::set(Persona::ADDR_NO_RANDOMIZE).map(drop).map_err(cannot("switch off ASLR"))
}

/// Calls by their number. A call without rules matches with any arguments.
type FilterRules = BTreeMap<i64, Vec<SeccompRule>>;

fn untraced_calls(launch: &Launch) -> Result<FilterRules, BackendError> {
    let only_if = |argument, comparison, value: i32| {
        let condition =
            SeccompCondition::new(argument, SeccompCmpArgLen::Dword, comparison, value as u64)?;
        SeccompRule::new(vec![condition]).map(|rule| vec![rule])
    };
    let mut rules =
        FilterRules::from_iter(UNTRACED.iter().map(|call| (call.id().into(), Vec::new())));
    if launch.user.is_none() {
        rules.extend(ID_QUERIES.map(|call| (call.id().into(), Vec::new())));
    }
    let is_anonymous = SeccompCmpOp::MaskedEq(libc::MAP_ANONYMOUS as u64);
    rules.insert(libc::SYS_mmap, only_if(3, is_anonymous, libc::MAP_ANONYMOUS)?);
    let is_writable = SeccompCmpOp::MaskedEq(libc::PROT_WRITE as u64);
    rules.insert(libc::SYS_mprotect, only_if(2, is_writable, 0)?);
    Ok(rules)
}

/// Installs a seccomp filter with one action for the `listed` calls, and one for all others.
pub(super) fn install_filter(
    listed: FilterRules,
    for_others: SeccompAction,
    for_listed: SeccompAction,
) -> Result<(), String> {
    let program = SeccompFilter::new(listed, for_others, for_listed, TargetArch::x86_64)
        .and_then(BpfProgram::try_from)
        .map_err(cannot("build a seccomp filter"))?;
    seccompiler::apply_filter(&program).map_err(cannot("install a seccomp filter"))
}

/// Removes the real machine's time and randomness from a process that has just called `execve`.
pub(super) fn prepare(waiter: &mut Waiter, process: Tracee, random: &[u8; 16]) -> CallResult<()> {
    waiter.run_to_boundary(process);
    // An injected call would discard a signal that has arrived just before `execve`.
    let mask = kernel::swap_signal_mask(process.0, u64::MAX)?;
    let stack = process.registers().rsp;
    let [address] = process.read_words(auxiliary_addresses(process, stack)?[&libc::AT_RANDOM])?;
    process.write(address, random)?;
    if cpu::can_trap_cpuid() {
        waiter.inject(process, Sysno::arch_prctl, [cpu::ARCH_SET_CPUID, 0, 0, 0, 0, 0]);
    }

    let path = stack - 256;
    process.write(path, format!("{CLOCK_FILE}\0").as_bytes())?;
    let file = waiter.inject(process, Sysno::open, [path, libc::O_RDWR as u64, 0, 0, 0, 0]) as u64;
    let access = (libc::PROT_READ | libc::PROT_WRITE | libc::PROT_EXEC) as u64;
    let flags = (libc::MAP_SHARED | libc::MAP_FIXED_NOREPLACE) as u64;
    let mapping = [CLOCK_ADDRESS, 2 * PAGE_BYTES, access, flags, file, 0];
    let address = waiter.inject(process, Sysno::mmap, mapping);
    if address < 0 {
        return Err(Errno::from_raw(-address as i32).into());
    }
    waiter.inject(process, Sysno::close, [file, 0, 0, 0, 0, 0]);
    kernel::swap_signal_mask(process.0, mask)?;
    redirect_vdso(process)
}

/// Changes the auxiliary vector of a program that has not executed its first instruction.
pub(super) fn replace_auxiliary_values(process: Tracee, values: &[(u64, u32)]) -> CallResult<()> {
    let addresses = auxiliary_addresses(process, process.registers().rsp)?;
    for (key, value) in values {
        process.write_words(addresses[key], [u64::from(*value)])?;
    }
    Ok(())
}

/// The address of each value in the auxiliary vector, by its key. The vector follows the arguments
/// and the environment on the initial stack (System V ABI for AMD64, section 3.4.1).
fn auxiliary_addresses(process: Tracee, stack: u64) -> CallResult<BTreeMap<u64, u64>> {
    let [argument_count] = process.read_words(stack)?;
    let mut address = stack + 8 * (argument_count + 2);
    while process.read_words(address)? != [0] {
        address += 8;
    }
    address += 8;
    let mut addresses = BTreeMap::new();
    while let [key] = process.read_words(address)?
        && key != libc::AT_NULL
    {
        addresses.insert(key, address + 8);
        address += 16;
    }
    Ok(addresses)
}

/// Makes the functions of the vDSO jump to their replacements. Hiding the vDSO would also work, but
/// every read of a clock would then stop.
fn redirect_vdso(process: Tracee) -> CallResult<()> {
    const JUMP: u8 = 0xe9;
    const JUMP_BYTES: u64 = 5;

    let maps = process.memory_maps();
    let Some(vdso) = maps.iter().find(|map| map.pathname == MMapPath::Vdso) else { return Ok(()) };
    let (start, end) = vdso.address;
    let image = process.read(start, (end - start) as usize)?;
    let tables = ElfBytes::<LittleEndian>::minimal_parse(&image)
        .and_then(|file| file.dynamic_symbol_table());
    let (symbols, names) = tables.ok().flatten().ok_or(Errno::ENOEXEC)?;
    for symbol in symbols {
        let name = names.get(symbol.st_name as usize).unwrap_or_default();
        let Some(offset) = replacement_of(name) else { continue };
        let function = start + symbol.st_value;
        let distance = (CLOCK_ADDRESS + offset).wrapping_sub(function + JUMP_BYTES) as i64;
        let distance = i32::try_from(distance).map_err(|_| Errno::ERANGE)?;
        process.patch_code(function, &[&[JUMP][..], &distance.to_le_bytes()].concat());
    }
    Ok(())
}
