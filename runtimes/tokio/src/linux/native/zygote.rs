//! A fresh process for each run.
//!
//! A test binary has threads, and other tests have changed its statics, so it cannot fork a clean
//! process. It therefore starts itself again as a *zygote*, which never reaches `main`. The zygote
//! forks one child at a time. The child reads a job from the zygote's socket, and writes its
//! result. It then [rewinds](super::rewind) itself for the next job, or ends. If a child fails, the
//! zygote ends with it, and the next job starts a new one.

use std::any::Any;
use std::convert::Infallible;
use std::ffi::{CStr, c_char, c_int};
use std::fs::File;
use std::io::{self, BufReader, ErrorKind, Read, Seek, Write};
use std::mem::ManuallyDrop;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::panic;
use std::process::{Child, Command};
use std::sync::{LazyLock, Mutex, PoisonError};
use std::time::Duration;

use nix::sys::memfd::{MFdFlags, memfd_create};
use seedbed_linux::external::SETUP_STORE_VARIABLE;
use seedbed_sim::runtime::{IsolatedJob, IsolationError};

use super::donors::PoolSizes;
use super::overrides::original;
use super::rewind::{self, Snapshot};
use super::{
    coverage, executable, heap, hooks, redirects, startup_heap, statics, traps, unfiltered,
};
use crate::linux::switching::CodeMap;
use crate::linux::{logs, node};

/// A process with this variable becomes a zygote.
const ZYGOTE_VARIABLE: &CStr = c"SEEDBED_TOKIO_ZYGOTE";
/// With this variable too, it does not fork, and runs one job itself.
const ONE_JOB_VARIABLE: &str = "SEEDBED_TOKIO_ONE_JOB";
/// How often a caller that waits for a result looks for an interrupt.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// As in a shell, a zygote's exit code is this number plus the signal that has ended its child.
const SIGNAL_CODES: i32 = 128;

// The first byte of a child's answer.
const OUTPUT: u8 = 0;
const ERROR: u8 = 1;

/// The zygotes that no thread is using.
static IDLE: Mutex<Vec<Zygote>> = Mutex::new(Vec::new());

struct Zygote {
    process: Child,
    socket: UnixStream,
}

/// Runs the job in a fresh process.
pub(crate) fn isolate(job: IsolatedJob<'_>) -> Result<Vec<u8>, IsolationError> {
    if job.replaces_caller {
        let Err(error) = become_run(&job);
        return Err(IsolationError::Failed(format!("cannot start the run: {error}")));
    }
    let idle = || IDLE.lock().unwrap_or_else(PoisonError::into_inner);
    let reused = idle().pop();
    let mut zygote = reused.map_or_else(Zygote::start, Ok).map_err(|error| {
        IsolationError::Failed(format!("cannot start a process for the run: {error}"))
    })?;
    let mut answer = match zygote.exchange(&job) {
        Ok(answer) => answer,
        Err(_) => return Err(zygote.end((job.is_interrupted)())),
    };
    idle().push(zygote);
    match answer.remove(0) {
        OUTPUT => Ok(answer),
        _ => Err(IsolationError::Failed(String::from_utf8_lossy(&answer).into_owned())),
    }
}

/// A debugger follows `execve`, but it would not find a grandchild.
fn become_run(job: &IsolatedJob<'_>) -> io::Result<Infallible> {
    let mut file = File::from(memfd_create("job", MFdFlags::MFD_CLOEXEC)?);
    write_job(&mut file, job)?;
    file.rewind()?;
    Err(zygote_command(file.into()).env(ONE_JOB_VARIABLE, "1").exec())
}

fn zygote_command(jobs: OwnedFd) -> Command {
    let mut command = Command::new("/proc/self/exe");
    command.env(&*ZYGOTE_VARIABLE.to_string_lossy(), "1").stdin(jobs);
    // Lazy binding would write to the statics, and so repeat in each boot.
    command.env("LD_BIND_NOW", "1");
    // The kernel would write to the thread-locals, and a rewind must not undo that.
    command.env("GLIBC_TUNABLES", "glibc.pthread.rseq=0");
    // Its profile must not replace that of the test.
    command.env(coverage::PROFILE_VARIABLE, "/dev/null");
    // Statics then have the same addresses in every run. Some containers refuse the request.
    let fix_addresses = || {
        // SAFETY: The call only sets a flag of the new process.
        unsafe { libc::personality(libc::ADDR_NO_RANDOMIZE as _) };
        Ok(())
    };
    // SAFETY: The closure makes one system call, and takes no lock.
    unsafe { command.pre_exec(fix_addresses) };
    command
}

/// The path of a file in the memory of this process, or else an empty one.
fn setup_store() -> String {
    static STORE: LazyLock<Option<OwnedFd>> =
        LazyLock::new(|| memfd_create("setups", MFdFlags::MFD_CLOEXEC).ok());
    // Its length must not vary, because the environment moves the addresses of the stack.
    let path_of =
        |file: &OwnedFd| format!("/proc/{:/>8}/fd/{:/>8}", std::process::id(), file.as_raw_fd());
    STORE.as_ref().map(path_of).unwrap_or_default()
}

fn write_job(to: &mut impl Write, job: &IsolatedJob<'_>) -> io::Result<()> {
    let mut bytes = Vec::new();
    for function in [job.protocol as usize, job.run as usize] {
        bytes.extend(function.wrapping_sub(code_base()).to_ne_bytes());
    }
    push_frame(&mut bytes, job.input);
    to.write_all(&bytes)
}

impl Zygote {
    fn start() -> io::Result<Zygote> {
        // Each Rust dylib needs this library. The entry point and the symbols may then be in any.
        if executable::loaded_objects().iter().any(|object| object.file_name.starts_with("libstd-"))
        {
            return Err(io::Error::other(
                "seedbed cannot separate the statics of a Rust dylib. Link without \
                 `-C prefer-dynamic`, and without crates of the type `dylib`",
            ));
        }
        let (socket, its_socket) = UnixStream::pair()?;
        socket.set_read_timeout(Some(POLL_INTERVAL))?;
        // The sweep decides what Ctrl-C does to its runs.
        let mut command = zygote_command(its_socket.into());
        let process = command.process_group(0).env(SETUP_STORE_VARIABLE, setup_store()).spawn()?;
        Ok(Zygote { process, socket })
    }

    fn exchange(&mut self, job: &IsolatedJob<'_>) -> io::Result<Vec<u8>> {
        write_job(&mut self.socket, job)?;
        let reader =
            InterruptibleReader { socket: &self.socket, is_interrupted: job.is_interrupted };
        let mut reader = BufReader::new(reader);
        coverage::add_counts(&read_frame(&mut reader)?);
        read_frame(&mut reader)
    }

    /// Ends a zygote that has not answered, and says why it has not.
    fn end(mut self, is_interrupted: bool) -> IsolationError {
        if is_interrupted {
            // The only possible error is that the process has already ended.
            let _ = self.process.kill();
        }
        drop(self.socket);
        let how = match self.process.wait().ok().and_then(|status| status.code()) {
            _ if is_interrupted => return IsolationError::Interrupted,
            Some(code) if code == SIGNAL_CODES + libc::SIGALRM => {
                let reason = "the simulator has waited for a lock that a hosted thread holds: \
                              publish only plain data, without locks";
                return IsolationError::Failed(reason.to_owned());
            }
            Some(code) if code > SIGNAL_CODES => format!("signal {}", code - SIGNAL_CODES),
            Some(code) => format!("exit code {code}"),
            None => "a signal".to_owned(),
        };
        IsolationError::Failed(format!("the process of the run has ended with {how}"))
    }
}

/// Reads from a socket that has a timeout, until data arrives or the job is interrupted.
struct InterruptibleReader<'a> {
    socket: &'a UnixStream,
    is_interrupted: &'a dyn Fn() -> bool,
}

impl Read for InterruptibleReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            match self.socket.read(buffer) {
                Err(error) if error.kind() == ErrorKind::WouldBlock && !(self.is_interrupted)() => {
                }
                result => return result,
            }
        }
    }
}

/// Both processes run the same executable, so a function has the same distance from this address.
fn code_base() -> usize {
    __libc_start_main as *const () as usize
}

fn read_word(from: &mut impl Read) -> io::Result<usize> {
    let mut bytes = [0; size_of::<usize>()];
    from.read_exact(&mut bytes)?;
    Ok(usize::from_ne_bytes(bytes))
}

fn read_frame(from: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; read_word(from)?];
    from.read_exact(&mut bytes)?;
    Ok(bytes)
}

/// Each write may wake the other process, so a message is assembled first.
fn push_frame(message: &mut Vec<u8>, bytes: &[u8]) {
    message.extend(bytes.len().to_ne_bytes());
    message.extend(bytes);
}

/// This allocates nothing, so `malloc` may call it.
pub(super) fn is_zygote() -> bool {
    // SAFETY: The name ends with a zero byte.
    !unsafe { libc::getenv(ZYGOTE_VARIABLE.as_ptr()) }.is_null()
}

type Main = extern "C" fn(c_int, *mut *mut c_char, *mut *mut c_char) -> c_int;

/// The executable's entry point calls this function, which runs all constructors and then `main`.
#[unsafe(no_mangle)]
unsafe extern "C" fn __libc_start_main(
    mut main: Main,
    count: c_int,
    arguments: usize,
    init: usize,
    fini: usize,
    loader_fini: usize,
    stack_end: usize,
) -> c_int {
    if is_zygote() {
        redirects::redirect_allocator();
        main = zygote_main;
    }
    // SAFETY: The type is that of the C library's function.
    unsafe {
        let start = original!(__libc_start_main:
            fn(Main, c_int, usize, usize, usize, usize, usize) -> c_int);
        start(main, count, arguments, init, fini, loader_fini, stack_end)
    }
}

/// Removes the vDSO from the auxiliary vector. Code that bypasses the C library, such as `rustix`,
/// then reads clocks with system calls, which the filter catches.
///
/// # Safety
/// `environment` must be the array that the kernel has passed to the process.
unsafe fn hide_vdso(mut environment: *mut *mut c_char) {
    // SAFETY: The vector follows the null pointer that ends the environment, and ends with
    // `AT_NULL`.
    unsafe {
        while !(*environment).is_null() {
            environment = environment.add(1);
        }
        let mut entry = environment.add(1).cast::<[u64; 2]>();
        while (*entry)[0] != libc::AT_NULL {
            if (*entry)[0] == libc::AT_SYSINFO_EHDR {
                *entry = [libc::AT_IGNORE, 0];
            }
            entry = entry.add(1);
        }
    }
}

extern "C" fn zygote_main(count: c_int, arguments: *mut *mut c_char, _: *mut *mut c_char) -> c_int {
    // SAFETY: The kernel's environment follows the null pointer that ends the arguments.
    unsafe { hide_vdso(arguments.add(count as usize + 1)) };
    // SAFETY: The call only changes a setting. Without it, each donor would map its own heap.
    unsafe { libc::mallopt(libc::M_ARENA_MAX, 1) };
    // SAFETY: As above. The simulator's large blocks would move the mappings of hosted code.
    unsafe { libc::mallopt(libc::M_MMAP_MAX, 0) };
    let Some(pool_sizes) = PoolSizes::shared() else { return libc::EXIT_FAILURE };
    rewind::reserve_stack();
    let image = prepare_image();
    // Each child would report the counts so far again.
    coverage::take_counts();
    if std::env::var_os(ONE_JOB_VARIABLE).is_some() {
        serve_and_exit(image, pool_sizes);
    }
    loop {
        let mut status = 0;
        // SAFETY: The zygote has only one thread, so the child inherits no lock. The child ends
        // with the zygote, and never returns into its loop.
        unsafe {
            match libc::fork() {
                -1 => return libc::EXIT_FAILURE,
                0 => {
                    libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL);
                    serve_and_exit(image, pool_sizes)
                }
                child => libc::waitpid(child, &mut status, 0),
            };
        }
        if libc::WIFSIGNALED(status) {
            return SIGNAL_CODES + libc::WTERMSIG(status);
        }
        if status != 0 {
            return libc::WEXITSTATUS(status);
        }
    }
}

/// Saves the state with which each boot starts. The error says why no run is possible.
fn prepare_image() -> Result<(), String> {
    let uses_malloc = redirects::allocator_uses_malloc();
    startup_heap::close();
    if !uses_malloc {
        let reason = "the hosts cannot share this `#[global_allocator]`. Move it into `main.rs`, \
                      and mark it `#[cfg(not(test))]`. mimalloc and jemalloc work unless the \
                      executable is stripped";
        return Err(reason.to_owned());
    }
    if std::fs::read_dir("/proc/self/task").is_ok_and(|threads| threads.count() > 1) {
        let reason = "a constructor has started a thread before `main`, and the hosts cannot get \
                      a copy of it. Start the thread in `main`";
        return Err(reason.to_owned());
    }
    logs::install()?;
    redirects::redirect_logger();
    hooks::install(CodeMap::of_executable());
    // The first unwinding needs the lock of the dynamic linker, which a stopped host may hold.
    drop(panic::catch_unwind(|| panic::resume_unwind(Box::new(()))));
    // `std` keeps the answer in a static. In a virtual machine, asking the CPU takes 50 µs.
    #[cfg(target_arch = "x86_64")]
    let _ = std::hint::black_box(std::is_x86_feature_detected!("xsave"));
    statics::save_image(startup_heap::used_range());
    Ok(())
}

/// A process that is ready for its first run.
struct PreparedProcess {
    heap_start: usize,
    snapshot: Option<Snapshot>,
}

fn prepare_process(pool_sizes: &PoolSizes) -> Result<PreparedProcess, String> {
    statics::install()?;
    // SAFETY: The process has one thread. A supervisor must not become a zygote.
    unsafe { libc::unsetenv(ZYGOTE_VARIABLE.as_ptr()) };
    unfiltered::start()?;
    let heap_start = heap::reserve()?;
    pool_sizes.start_pool();
    let mut snapshot = Snapshot::prepare();
    traps::install()?;
    if let Some(snapshot) = &mut snapshot {
        snapshot.save();
    }
    Ok(PreparedProcess { heap_start, snapshot })
}

fn serve_and_exit(image: Result<(), String>, pool_sizes: &PoolSizes) -> ! {
    let process = image.and_then(|()| prepare_process(pool_sizes));
    let snapshot = process.as_ref().ok().and_then(|process| process.snapshot.as_ref());
    let code = loop {
        if let Ok(process) = &process {
            heap::open(process.heap_start);
        }
        if serve_one_job(process.as_ref().err()).is_err() {
            break libc::EXIT_FAILURE;
        }
        // SAFETY: The job is over, and has returned no value.
        if !snapshot.is_some_and(|snapshot| unsafe { snapshot.rewind() }) {
            pool_sizes.fit_to_run();
            break 0;
        }
    };
    // SAFETY: The call has no preconditions.
    unsafe { libc::_exit(code) }
}

/// Fails if the caller has closed the socket. `problem` says why no run is possible.
fn serve_one_job(problem: Option<&String>) -> io::Result<()> {
    type Protocol = fn() -> Box<dyn Any>;
    type Run = fn(Box<dyn Any>, &[u8]) -> Vec<u8>;
    // SAFETY: The standard input is the socket, and nothing else in this process uses it.
    let socket = ManuallyDrop::new(unsafe { File::from_raw_fd(libc::STDIN_FILENO) });
    // The caller sends no second job before it has the answer.
    let mut reader = BufReader::new(&*socket);
    let protocol = code_base().wrapping_add(read_word(&mut reader)?);
    let run = code_base().wrapping_add(read_word(&mut reader)?);
    // SAFETY: `write_job` has sent functions of these types; see `code_base`.
    let (protocol, run) = unsafe {
        (std::mem::transmute::<usize, Protocol>(protocol), std::mem::transmute::<usize, Run>(run))
    };
    let input = read_frame(&mut reader)?;

    let answer = if let Some(problem) = problem {
        [&[ERROR], problem.as_bytes()].concat()
    } else {
        node::allow_boots();
        [&[OUTPUT], &run(protocol(), &input)[..]].concat()
    };
    let mut message = Vec::new();
    push_frame(&mut message, &coverage::take_counts());
    push_frame(&mut message, &answer);
    (&*socket).write_all(&message)
}
