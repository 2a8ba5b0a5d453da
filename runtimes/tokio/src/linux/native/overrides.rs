//! Functions with the names of the C library's. The linker prefers them to the originals, for `std`
//! and for every crate.
//!
//! The seccomp filter catches every system call, so a function is here for one of three reasons:
//! - It makes no system call, like `clock_gettime`.
//! - It is simulated as a whole, like `pthread_create` and `getaddrinfo`.
//! - It is frequent, like `recv`, and a trap would cost several microseconds.

use std::ffi::{c_char, c_int, c_void};
use std::net::SocketAddr;
use std::sync::{Mutex, PoisonError};

use libc::{addrinfo, pthread_attr_t, pthread_key_t, pthread_t};
use seedbed_linux::sockets::InetAddress;
use seedbed_linux::stalls::StallPoint;

use super::memory::Word;
use super::traps::real_system_call;
use super::{Mode, statics};
use crate::linux::ending::Ending;
use crate::linux::thread::{STACK_BYTES, Thread};
use crate::linux::{calls, panics, switching};

/// The C library's function that has this name. The caller asserts that it has this type.
macro_rules! original {
    ($name:ident: fn($($argument:ty),*) -> $result:ty) => {{
        #[unsafe(link_section = "seedbed_run")]
        static ADDRESS: std::sync::LazyLock<usize> = std::sync::LazyLock::new(|| {
            let name = concat!(stringify!($name), "\0");
            // SAFETY: The name ends with a zero byte.
            #[allow(unused_unsafe)]
            unsafe { libc::dlsym(libc::RTLD_NEXT, name.as_ptr().cast()) as usize }
        });
        type Function = unsafe extern "C-unwind" fn($($argument),*) -> $result;
        std::mem::transmute::<usize, Function>(*ADDRESS)
    }};
}
pub(super) use original;

/// The running thread, if it is executing hosted code.
pub(super) fn hosted_caller() -> Option<&'static Thread> {
    Thread::current().filter(|_| Mode::current() == Mode::Hosted)
}

#[unsafe(no_mangle)]
unsafe extern "C" fn syscall(
    number: i64,
    a: usize,
    b: usize,
    c: usize,
    d: usize,
    e: usize,
    f: usize,
) -> isize {
    // SAFETY: The caller guarantees that the arguments are valid for the call.
    unsafe { make_any_call(number, [a, b, c, d, e, f]) }
}

/// The most frequent calls each get their own copy of this function and of [`calls::simulate`]. The
/// number is then a constant, and the compiler removes the search for its handler.
///
/// # Safety
/// The arguments must be valid for the call.
#[inline(always)]
unsafe fn make_call(number: i64, [a, b, c, d, e, f]: [usize; 6]) -> isize {
    /// The kernel returns an error as a small negative number.
    const ERRNO_MAX: isize = 4095;
    // SAFETY: The caller guarantees that the arguments are valid for the call.
    let result = unsafe {
        if Mode::current() == Mode::Simulator && matches!(number, libc::SYS_read | libc::SYS_write)
        {
            // Each query of a supervisor would otherwise cost two traps.
            real_system_call(number, [a, b, c, d, e, f])
        } else if Mode::current() == Mode::Simulator || calls::manages_memory(number) {
            syscalls::raw::syscall6(number as usize, a, b, c, d, e, f) as isize
        } else {
            calls::simulate(number, &[a, b, c, d, e, f].map(|value| Word::new(value)))
        }
    };
    if !(-ERRNO_MAX..0).contains(&result) {
        return result;
    }
    // SAFETY: Each thread has its own `errno`.
    unsafe { *libc::__errno_location() = -result as c_int };
    -1
}

/// The copy of [`make_call`] for the less frequent functions.
///
/// # Safety
/// As for [`make_call`].
#[inline(never)]
unsafe fn make_any_call(number: i64, arguments: [usize; 6]) -> isize {
    // SAFETY: See above.
    unsafe { make_call(number, arguments) }
}

/// Defines functions that only make one system call. Missing arguments are zero.
macro_rules! system_calls {
    (with $make:ident: $($name:ident($($argument:ident),*) = $number:ident;)*) => {$(
        #[allow(
            suspicious_runtime_symbol_definitions,
            reason = "each argument of a system call travels in a whole register"
        )]
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name($($argument: usize),*) -> isize {
            let [a, b, c, d, e, f, ..] = [$($argument,)* 0, 0, 0, 0, 0];
            // SAFETY: The function has the contract of its system call.
            unsafe { $make(libc::$number, [a, b, c, d, e, f]) }
        }
    )*};
}

system_calls! {
    with make_call:
    gettimeofday(time, zone) = SYS_gettimeofday;
    getrandom(buffer, len, flags) = SYS_getrandom;
    epoll_wait(epoll, events, count, timeout) = SYS_epoll_pwait;
    read(fd, buffer, len) = SYS_read;
    recv(fd, buffer, len, flags) = SYS_recvfrom;
    recvfrom(fd, buffer, len, flags, address, address_len) = SYS_recvfrom;
    send(fd, bytes, len, flags) = SYS_sendto;
    sendto(fd, bytes, len, flags, address, address_len) = SYS_sendto;
    write(fd, bytes, len) = SYS_write;
    writev(fd, parts, count) = SYS_writev;
}

system_calls! {
    with make_any_call:
    accept4(fd, address, address_len, flags) = SYS_accept4;
    bind(fd, address, address_len) = SYS_bind;
    close(fd) = SYS_close;
    connect(fd, address, address_len) = SYS_connect;
    epoll_create1(flags) = SYS_epoll_create1;
    epoll_ctl(epoll, operation, fd, event) = SYS_epoll_ctl;
    eventfd(count, flags) = SYS_eventfd2;
    fdatasync(fd) = SYS_fdatasync;
    fsync(fd) = SYS_fsync;
    getpeername(fd, address, address_len) = SYS_getpeername;
    getsockname(fd, address, address_len) = SYS_getsockname;
    getsockopt(fd, level, name, value, len) = SYS_getsockopt;
    listen(fd, backlog) = SYS_listen;
    lseek64(fd, offset, whence) = SYS_lseek;
    pread64(fd, buffer, len, offset) = SYS_pread64;
    pwrite64(fd, bytes, len, offset) = SYS_pwrite64;
    readv(fd, parts, count) = SYS_readv;
    recvmsg(fd, message, flags) = SYS_recvmsg;
    sendmsg(fd, message, flags) = SYS_sendmsg;
    setsockopt(fd, level, name, value, len) = SYS_setsockopt;
    shutdown(fd, how) = SYS_shutdown;
    socket(family, kind, protocol) = SYS_socket;
}

/// A runtime reads the clock several times in each turn, so most reads skip [`make_call`].
#[unsafe(no_mangle)]
unsafe extern "C" fn clock_gettime(clock: usize, time: usize) -> isize {
    #[inline(never)]
    unsafe extern "C" fn make_whole_call(clock: usize, time: usize) -> isize {
        // SAFETY: The function has the contract of its system call.
        unsafe { make_call(libc::SYS_clock_gettime, [clock, time, 0, 0, 0, 0]) }
    }
    // SAFETY: As above.
    unsafe {
        let is_done = hosted_caller()
            .is_some_and(|thread| calls::read_plain_clock(thread, clock as c_int, Word::new(time)));
        if is_done { 0 } else { make_whole_call(clock, time) }
    }
}

/// Defines functions that change the ids of the process. The originals would signal every donor.
macro_rules! id_calls {
    ($($name:ident = $number:ident;)*) => {$(
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name(a: usize, b: usize, c: usize) -> c_int {
            // SAFETY: The function has at most three arguments, and ignores the other registers.
            unsafe {
                match hosted_caller() {
                    Some(_) => syscall(libc::$number, a, b, c, 0, 0, 0) as c_int,
                    None => original!($name: fn(usize, usize, usize) -> c_int)(a, b, c),
                }
            }
        }
    )*};
}

// A process has only one id, so setting the effective one is the same as setting all.
id_calls! {
    setuid = SYS_setuid;
    seteuid = SYS_setuid;
    setreuid = SYS_setreuid;
    setresuid = SYS_setresuid;
    setgid = SYS_setgid;
    setegid = SYS_setgid;
    setregid = SYS_setregid;
    setresgid = SYS_setresgid;
    setgroups = SYS_setgroups;
}

fn read_clock(clock: libc::clockid_t) -> libc::timespec {
    let mut now = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: `now` outlives the call.
    unsafe { clock_gettime(clock as usize, &raw mut now as usize) };
    now
}

#[unsafe(no_mangle)]
extern "C" fn time(out: Option<&mut libc::time_t>) -> libc::time_t {
    let seconds = read_clock(libc::CLOCK_REALTIME).tv_sec;
    if let Some(out) = out {
        *out = seconds;
    }
    seconds
}

/// Only the base `TIME_UTC` exists.
#[unsafe(no_mangle)]
extern "C" fn timespec_get(out: &mut libc::timespec, base: c_int) -> c_int {
    *out = read_clock(libc::CLOCK_REALTIME);
    base
}

#[unsafe(no_mangle)]
unsafe extern "C" fn sched_getcpu() -> c_int {
    match hosted_caller() {
        Some(thread) => thread.settings.get().cpu() as c_int,
        // SAFETY: The type is that of the C library's function.
        None => unsafe { original!(sched_getcpu: fn() -> c_int)() },
    }
}

/// The real id that the C library has stored for a thread.
pub(in crate::linux) fn donor_id(thread: &Thread) -> c_int {
    let mut clock = 0;
    // SAFETY: The handle is that of a donor, which lives as long as its hosted thread.
    unsafe { libc::pthread_getcpuclockid(thread.handle.get() as pthread_t, &mut clock) };
    // The id of a CPU clock is the inverted id of its thread, and three bits for its kind.
    !(clock >> 3)
}

/// The original would run the exit handlers of the whole run, and not only of one host.
#[unsafe(no_mangle)]
unsafe extern "C" fn exit(code: c_int) -> ! {
    match hosted_caller() {
        Some(thread) => Mode::Simulator.during(|| {
            thread.run_exit_handlers();
            thread.exit(code)
        }),
        // SAFETY: The type is that of the C library's function.
        None => unsafe { original!(exit: fn(c_int) -> !)(code) },
    }
}

/// The original would hold the lock of the simulator's heap during its system call.
#[unsafe(no_mangle)]
unsafe extern "C" fn fork() -> c_int {
    if let Some(thread) = hosted_caller() {
        Mode::Simulator.enter();
        thread.end_process(Ending::not_simulated("a child process (`fork`)"));
    }
    // SAFETY: The type is that of the C library's function.
    unsafe { original!(fork: fn() -> c_int)() }
}

type StartRoutine = unsafe extern "C" fn(*mut c_void) -> *mut c_void;

#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_create(
    handle: *mut pthread_t,
    attributes: *const pthread_attr_t,
    start: StartRoutine,
    argument: *mut c_void,
) -> c_int {
    let Some(thread) = hosted_caller() else {
        // SAFETY: The type is that of the C library's function.
        return unsafe {
            let create = original!(pthread_create:
                fn(*mut pthread_t, *const pthread_attr_t, StartRoutine, *mut c_void) -> c_int);
            create(handle, attributes, start, argument)
        };
    };
    let mut stack_bytes = STACK_BYTES;
    if !attributes.is_null() {
        // SAFETY: The caller has provided valid attributes.
        unsafe { libc::pthread_attr_getstacksize(attributes, &mut stack_bytes) };
    }
    // SAFETY: The caller wants the routine to be called with this argument.
    let body = move || unsafe { start(argument) as usize };
    Mode::Simulator.during(|| {
        switching::on_new_thread(thread);
        let created = thread.process.spawn(stack_bytes, body);
        // SAFETY: The caller has provided room for the handle.
        unsafe { *handle = created as pthread_t };
        thread.maybe_switch(libc::SYS_clone, StallPoint::After);
    });
    0
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_join(handle: pthread_t, result: *mut usize) -> c_int {
    let Some(thread) = hosted_caller() else {
        // SAFETY: The type is that of the C library's function.
        return unsafe {
            original!(pthread_join: fn(pthread_t, *mut usize) -> c_int)(handle, result)
        };
    };
    let returned = Mode::Simulator.during(|| thread.join(handle as usize));
    // SAFETY: The pointer is null or valid.
    if let Some(result) = unsafe { result.as_mut() } {
        *result = returned;
    }
    0
}

/// The original would name the donor, whose id differs between runs.
#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_kill(handle: pthread_t, signal: c_int) -> c_int {
    let Some(thread) = hosted_caller() else {
        // SAFETY: The type is that of the C library's function.
        return unsafe { original!(pthread_kill: fn(pthread_t, c_int) -> c_int)(handle, signal) };
    };
    Mode::Simulator.during(|| calls::signals::send_to_handle(thread, handle as usize, signal))
}

/// The scheduler frees each hosted thread when it ends, whether it is detached or not.
#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_detach(handle: pthread_t) -> c_int {
    if hosted_caller().is_some() {
        return 0;
    }
    // SAFETY: The type is that of the C library's function.
    unsafe { original!(pthread_detach: fn(pthread_t) -> c_int)(handle) }
}

#[unsafe(no_mangle)]
unsafe extern "C-unwind" fn pthread_exit(result: *mut c_void) -> ! {
    if let Some(thread) = hosted_caller() {
        Mode::Simulator.during(|| thread.end_process(Ending::not_simulated("`pthread_exit`")));
    }
    // SAFETY: The type is that of the C library's function.
    unsafe { original!(pthread_exit: fn(*mut c_void) -> !)(result) }
}

/// Starts to unwind the stack. seedbed's hook has not seen the panic if the program has replaced
/// that hook, or has called `resume_unwind`. Without this function, tokio would then hide it.
#[unsafe(no_mangle)]
unsafe extern "C-unwind" fn _Unwind_RaiseException(exception: *mut [u8; 8]) -> c_int {
    // SAFETY: An exception begins with the name of its language.
    let is_panic = unsafe { *exception } == *b"MOZ\0RUST";
    // SAFETY: The type is that of the original.
    let raise =
        || unsafe { original!(_Unwind_RaiseException: fn(*mut [u8; 8]) -> c_int)(exception) };
    let Some(thread) = hosted_caller().filter(|thread| is_panic && !thread.may_unwind.take())
    else {
        return raise();
    };
    // Only catching the panic reveals its message.
    std::panic::catch_unwind(raise).unwrap_or_else(|payload| {
        Mode::Simulator.during(|| panics::judge(thread, &*payload, None));
        std::panic::resume_unwind(payload)
    })
}

/// Captures the frames of a backtrace.
#[unsafe(no_mangle)]
unsafe extern "C-unwind" fn _Unwind_Backtrace(visit: *mut c_void, context: *mut c_void) -> c_int {
    statics::note_backtrace();
    // SAFETY: The type is that of the original.
    unsafe {
        // The search for the original must not use the heap of the first host that gets here.
        let capture = Mode::Simulator
            .during(|| original!(_Unwind_Backtrace: fn(*mut c_void, *mut c_void) -> c_int));
        capture(visit, context)
    }
}

type Destructor = unsafe extern "C" fn(*mut c_void);

/// Registers the destructor of a thread-local. It must run as hosted code, and not on the donor.
#[unsafe(no_mangle)]
unsafe extern "C" fn __cxa_thread_atexit_impl(
    destructor: Destructor,
    value: *mut c_void,
    library: *mut c_void,
) -> c_int {
    let Some(thread) = hosted_caller() else {
        // SAFETY: The type is that of the C library's function.
        return unsafe {
            let register = original!(__cxa_thread_atexit_impl:
                fn(Destructor, *mut c_void, *mut c_void) -> c_int);
            register(destructor, value, library)
        };
    };
    // SAFETY: The caller wants the destructor to be called with this value.
    let destroy = move || unsafe { destructor(value) };
    Mode::Simulator.during(|| thread.at_end(Box::new(destroy)));
    0
}

/// Registers an exit handler of one boot. `atexit` calls this function.
#[unsafe(no_mangle)]
unsafe extern "C" fn __cxa_atexit(
    handler: Destructor,
    value: *mut c_void,
    library: *mut c_void,
) -> c_int {
    let Some(thread) = hosted_caller() else {
        // SAFETY: The type is that of the C library's function.
        return unsafe {
            let register =
                original!(__cxa_atexit: fn(Destructor, *mut c_void, *mut c_void) -> c_int);
            register(handler, value, library)
        };
    };
    // SAFETY: The caller wants the handler to be called with this value.
    let call = move || unsafe { handler(value) };
    Mode::Simulator.during(|| thread.process.exit_handlers.borrow_mut().push(Box::new(call)));
    0
}

/// The keys that hosted code has created, with their destructors.
#[unsafe(link_section = "seedbed_run")]
static KEYS: Mutex<Vec<(pthread_key_t, Destructor)>> = Mutex::new(Vec::new());

/// The destructor of a key must run as hosted code too; see [`destroy_keys`].
#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_key_create(
    key: *mut pthread_key_t,
    destructor: Option<Destructor>,
) -> c_int {
    // SAFETY: The type is that of the C library's function, which sets the key if it returns 0.
    unsafe {
        let create =
            original!(pthread_key_create: fn(*mut pthread_key_t, Option<Destructor>) -> c_int);
        let error = create(key, destructor);
        if let (libc::EAGAIN, Some(thread)) = (error, hosted_caller()) {
            thread.end_process(Ending::out_of("keys of `pthread_key_create`"));
        }
        if let (0, Some(_)) = (error, hosted_caller()) {
            Mode::Simulator.during(|| {
                let mut keys = KEYS.lock().unwrap_or_else(PoisonError::into_inner);
                // The number of a deleted key comes back.
                keys.retain(|(other, _)| *other != *key);
                keys.extend(destructor.map(|destructor| (*key, destructor)));
            });
        }
        error
    }
}

/// Destroys the values that the calling thread has stored under keys, as the end of a thread does.
pub(crate) fn destroy_keys() {
    /// A destructor may store a new value. POSIX asks for this many rounds.
    const ROUNDS: usize = 4;
    let keys = KEYS.lock().unwrap_or_else(PoisonError::into_inner).clone();
    for &(key, destructor) in keys.iter().cycle().take(ROUNDS * keys.len()) {
        // SAFETY: The creator of the key wants the destructor to be called with its value.
        unsafe {
            let value = libc::pthread_getspecific(key);
            if !value.is_null() {
                libc::pthread_setspecific(key, std::ptr::null());
                Mode::Hosted.during(|| destructor(value));
            }
        }
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn getaddrinfo(
    name: *const c_char,
    service: *const c_char,
    hints: *const addrinfo,
    found: *mut *mut addrinfo,
) -> c_int {
    let Some(thread) = hosted_caller() else {
        // SAFETY: The type is that of the C library's function.
        return unsafe {
            let look_up = original!(getaddrinfo:
                fn(*const c_char, *const c_char, *const addrinfo, *mut *mut addrinfo) -> c_int);
            look_up(name, service, hints, found)
        };
    };
    // SAFETY: Each pointer is null or valid, except `found`, which is always valid.
    Mode::Simulator.during(|| unsafe {
        let (name, service) = (Word::new(name as usize), Word::new(service as usize));
        let hints = hints.as_ref();
        let is_passive = hints.is_some_and(|hints| hints.ai_flags & libc::AI_PASSIVE != 0);
        let name = name.text().unwrap_or(if is_passive { "0.0.0.0" } else { "localhost" });
        let Ok(port) = service.text().map_or(Ok(0), str::parse) else { return libc::EAI_SERVICE };
        let kind = hints.map(|hints| hints.ai_socktype).filter(|kind| *kind != 0);
        *found = std::ptr::null_mut();
        let Some(addresses) = calls::resolve(thread, name) else { return libc::EAI_AGAIN };
        for address in addresses.into_iter().rev() {
            let address = SocketAddr::new(address, port);
            *found = new_address_entry(address, kind.unwrap_or(libc::SOCK_STREAM), *found);
        }
        if (*found).is_null() { libc::EAI_NONAME } else { 0 }
    })
}

/// Allocates one block with an entry and its address, which is what `freeaddrinfo` frees.
fn new_address_entry(address: SocketAddr, kind: c_int, next: *mut addrinfo) -> *mut addrinfo {
    let bytes = InetAddress::from(address);
    // SAFETY: The block has room for both structures, and zero is valid for each of their fields.
    unsafe {
        let entry = libc::calloc(1, size_of::<addrinfo>() + bytes.len());
        let entry = entry.cast::<addrinfo>();
        assert!(!entry.is_null(), "out of memory");
        entry.add(1).cast::<u8>().copy_from(bytes.as_ptr(), bytes.len());
        (*entry).ai_family = if address.is_ipv6() { libc::AF_INET6 } else { libc::AF_INET };
        (*entry).ai_socktype = kind;
        (*entry).ai_addr = entry.add(1).cast();
        (*entry).ai_addrlen = bytes.len() as u32;
        (*entry).ai_next = next;
        entry
    }
}
