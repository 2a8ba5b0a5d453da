//! The environment variables of each process.
//!
//! The C library keeps them in the array `environ`, and a switch of the statics changes that
//! pointer. The library's `setenv` would reuse one array for all processes, so it is replaced.

use std::ffi::{CStr, CString, c_char, c_int};

use super::Mode;
use super::overrides::original;
use crate::linux::logs::FILTER_VARIABLE;

/// No variable of the user's shell may change a run. Colours would clutter the trace.
const VARIABLES: [&CStr; 3] = [c"HOME=/data", c"NO_COLOR=1", c"PATH=/usr/local/bin:/usr/bin:/bin"];

unsafe extern "C" {
    static mut environ: *mut *const c_char;
}

/// A value of `environ`. It is never freed.
#[derive(Clone, Copy)]
pub(super) struct Environment(*mut *const c_char);

impl Environment {
    /// The variables of a new boot.
    pub(super) fn fixed(package_folder: Option<&str>) -> Environment {
        let mut entries = VARIABLES.map(CStr::as_ptr).to_vec();
        let filter = std::env::var(FILTER_VARIABLE).ok();
        for (name, value) in
            [(FILTER_VARIABLE, filter.as_deref()), ("CARGO_MANIFEST_DIR", package_folder)]
        {
            let Some(value) = value else { continue };
            let entry = CString::new(format!("{name}={value}")).expect("a variable has no zero");
            entries.push(entry.into_raw());
        }
        Environment::of(entries)
    }

    fn of(mut entries: Vec<*const c_char>) -> Environment {
        entries.push(std::ptr::null());
        Environment(entries.leak().as_mut_ptr())
    }

    pub(super) fn current() -> Environment {
        // SAFETY: Only the simulator's thread changes the pointer.
        Environment(unsafe { environ })
    }

    /// It is false until the C library has started, and after `clearenv`.
    pub(super) fn exists(self) -> bool {
        !self.0.is_null()
    }

    /// # Safety
    /// No other thread may use the environment meanwhile.
    pub(super) unsafe fn install(self) {
        // SAFETY: See above.
        unsafe { environ = self.0 };
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn setenv(name: *const c_char, value: *const c_char, replaces: c_int) -> c_int {
    // SAFETY: The type is that of the C library's function. `unsetenv` validates the name.
    unsafe {
        if Mode::current() == Mode::Simulator {
            let set = original!(setenv: fn(*const c_char, *const c_char, c_int) -> c_int);
            return set(name, value, replaces);
        }
        if replaces == 0 && !name.is_null() && !libc::getenv(name).is_null() {
            return 0;
        }
        if libc::unsetenv(name) != 0 {
            return -1;
        }
        let (name, value) = (CStr::from_ptr(name), CStr::from_ptr(value));
        putenv([name.to_bytes(), b"=", value.to_bytes_with_nul()].concat().leak().as_ptr().cast())
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn putenv(entry: *const c_char) -> c_int {
    // SAFETY: The type is that of the C library's function. The caller has provided a string, and
    // a null pointer ends the array.
    unsafe {
        let text = CStr::from_ptr(entry).to_bytes();
        let name_end = text.iter().position(|byte| *byte == b'=');
        let (Mode::Hosted, Some(name_end)) = (Mode::current(), name_end) else {
            return original!(putenv: fn(*const c_char) -> c_int)(entry);
        };
        let (mut entries, mut next) = (Vec::new(), environ);
        while !next.is_null() && !(*next).is_null() {
            if !CStr::from_ptr(*next).to_bytes().starts_with(&text[..=name_end]) {
                entries.push(*next);
            }
            next = next.add(1);
        }
        entries.push(entry);
        Environment::of(entries).install();
    }
    0
}
