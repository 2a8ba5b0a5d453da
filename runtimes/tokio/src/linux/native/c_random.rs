//! `rand` and `random` of the C library. All hosts share that library's statics, so this moves the
//! generator into a static of the executable.

use std::ffi::{c_int, c_long, c_uint};
use std::sync::{Mutex, PoisonError};

use super::Mode;
use super::overrides::original;

/// Room for a `struct random_data`. It is zero before its first use.
type RandomData = [usize; 6];
/// With this size, the numbers are those of the library's own generator.
type RandomTable = [i32; 32];

unsafe extern "C" {
    fn initstate_r(seed: c_uint, table: *mut RandomTable, len: usize, to: *mut RandomData)
    -> c_int;
    fn random_r(data: *mut RandomData, result: *mut i32) -> c_int;
}

struct Generator {
    data: RandomData,
    table: RandomTable,
}

static GENERATOR: Mutex<Generator> = Mutex::new(Generator { data: [0; 6], table: [0; 32] });

impl Generator {
    fn seed(&mut self, seed: c_uint) {
        // SAFETY: `data` keeps pointers to `table`, and the only generator never moves.
        unsafe { initstate_r(seed, &mut self.table, size_of::<RandomTable>(), &mut self.data) };
    }
}

#[unsafe(no_mangle)]
extern "C" fn srandom(seed: c_uint) {
    match Mode::current() {
        Mode::Hosted => GENERATOR.lock().unwrap_or_else(PoisonError::into_inner).seed(seed),
        // SAFETY: The type is that of the C library's function.
        Mode::Simulator => unsafe { original!(srandom: fn(c_uint) -> ())(seed) },
    }
}

#[unsafe(no_mangle)]
extern "C" fn random() -> c_long {
    if Mode::current() == Mode::Simulator {
        // SAFETY: The type is that of the C library's function.
        return unsafe { original!(random: fn() -> c_long)() };
    }
    let mut generator = GENERATOR.lock().unwrap_or_else(PoisonError::into_inner);
    if generator.data == RandomData::default() {
        generator.seed(1);
    }
    let mut number = 0;
    // SAFETY: The generator has a seed.
    unsafe { random_r(&mut generator.data, &mut number) };
    number.into()
}

#[unsafe(no_mangle)]
extern "C" fn srand(seed: c_uint) {
    srandom(seed);
}

#[unsafe(no_mangle)]
extern "C" fn rand() -> c_int {
    random() as c_int
}
