//! Libraries that hosted code loads with `dlopen`.
//!
//! All hosts share the dynamic linker, which would give each of them the same statics of such a
//! library. So every boot but the first loads it under a new name, and gets an instance of its own.

use std::collections::BTreeMap;
use std::ffi::{CStr, CString, c_char, c_int, c_void};
use std::sync::{Mutex, PoisonError};

use super::Mode;
use super::executable::loaded_objects;
use super::overrides::{hosted_caller, original};
use crate::linux::process::Process;

/// The libraries of this run, by the handle of their first instance.
#[unsafe(link_section = "seedbed_run")]
static LIBRARIES: Mutex<BTreeMap<usize, Library>> = Mutex::new(BTreeMap::new());

#[derive(Clone)]
struct Library {
    /// The handle of each instance, by the number of its process.
    instances: BTreeMap<u32, usize>,
    /// Whether later instances use statics of the first one, or of its new dependencies.
    shares_statics: bool,
}

/// The start of the structure that a handle points to; see link.h.
#[repr(C)]
struct LinkMap {
    base: usize,
    path: *const c_char,
}

fn with_libraries<T>(access: impl FnOnce(&mut BTreeMap<usize, Library>) -> T) -> T {
    Mode::Simulator.during(|| access(&mut LIBRARIES.lock().unwrap_or_else(PoisonError::into_inner)))
}

/// # Safety
/// As for `dlopen`.
unsafe fn open(name: *const c_char, flags: c_int) -> usize {
    // SAFETY: The type is that of the C library's function.
    unsafe { original!(dlopen: fn(*const c_char, c_int) -> usize)(name, flags) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn dlopen(name: *const c_char, flags: c_int) -> *mut c_void {
    // The dynamic linker changes lists of its own, even for a library that is loaded or missing.
    super::rewind::rule_out();
    // SAFETY: Both functions have the contract of this one.
    unsafe {
        let Some(thread) = hosted_caller() else { return open(name, flags) as _ };
        let was_loading = thread.is_loading_library.replace(true);
        // An instance stays, so that its handle keeps its meaning.
        let handle = open_own_instance(thread.process, name, flags | libc::RTLD_NODELETE);
        thread.is_loading_library.set(was_loading);
        handle as _
    }
}

/// # Safety
/// As for `dlopen`.
unsafe fn open_own_instance(process: &Process, name: *const c_char, flags: c_int) -> usize {
    let objects_before = loaded_objects().len();
    // SAFETY: See above.
    let first = unsafe { open(name, flags) };
    let new_objects = loaded_objects().len() - objects_before;
    let Some(library) = with_libraries(|all| all.get(&first).cloned()) else {
        // Otherwise it has failed, or the image has the statics of the library.
        if first != 0 && new_objects > 0 {
            let shares_statics = new_objects > 1 || flags & libc::RTLD_GLOBAL != 0;
            let instances = BTreeMap::from([(process.number, first)]);
            with_libraries(|all| all.insert(first, Library { instances, shares_statics }));
        }
        return first;
    };
    if let Some(own) = library.instances.get(&process.number) {
        return *own;
    }
    // SAFETY: The handle is valid. A run never reuses a descriptor, so the name is new.
    let (path, own) = unsafe {
        let path = CStr::from_ptr((*(first as *const LinkMap)).path);
        let fd = libc::open(path.as_ptr(), libc::O_RDONLY);
        let alias = CString::new(format!("/proc/self/fd/{fd}")).expect("it has no zero");
        let own = open(alias.as_ptr(), flags);
        libc::close(fd);
        (path.to_string_lossy(), own)
    };
    if own != 0 {
        with_libraries(|all| all.get_mut(&first)?.instances.insert(process.number, own));
    }
    if library.shares_statics {
        let gap =
            format!("boots share statics of `{path}` or of its dependencies. Link it to the test");
        process.run.gaps.borrow_mut().push(gap);
    }
    own
}
