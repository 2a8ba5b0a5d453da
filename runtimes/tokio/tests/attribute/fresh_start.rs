//! A seed finds nothing of the seeds that its process has run before. Each test looks for a trace,
//! and then leaves one.

#![allow(unsafe_code, clippy::undocumented_unsafe_blocks, reason = "they call the C library")]

use std::cell::Cell;
use std::hint::black_box;
use std::mem::MaybeUninit;
use std::sync::atomic::{AtomicU32, Ordering};
use std::{env, ptr, thread};

use seedbed::tokio::Sim;

const MARK: u64 = 0x5eed_bed0_1234_5678;

fn mark_thread_local() {
    thread_local!(static IS_MARKED: Cell<bool> = const { Cell::new(false) });
    assert!(!IS_MARKED.replace(true));
}

/// Reads memory that Rust considers uninitialised.
unsafe fn mark_words(start: *mut u64, count: usize) {
    for index in (0..count).step_by(64) {
        assert_ne!(unsafe { start.add(index).read_volatile() }, MARK);
        unsafe { start.add(index).write_volatile(MARK) };
    }
}

#[inline(never)]
fn mark_stack() {
    const WORDS: usize = 32 << 10;
    let mut words = MaybeUninit::<[u64; WORDS]>::uninit();
    unsafe { mark_words(black_box(words.as_mut_ptr()).cast(), WORDS) };
}

#[seedbed::test(seeds = 12)]
async fn memory_is_fresh() {
    static RUNS: AtomicU32 = AtomicU32::new(0);
    const HEAP_WORDS: usize = 1 << 20;
    assert_eq!(RUNS.fetch_add(1, Ordering::Relaxed), 0);
    mark_thread_local();
    mark_stack();
    for mark in [mark_thread_local, mark_stack] {
        thread::Builder::new().spawn(mark).unwrap().join().unwrap();
    }
    unsafe { mark_words(libc::malloc(8 * HEAP_WORDS).cast(), HEAP_WORDS) };
}

#[seedbed::test(seeds = 12)]
async fn the_c_library_is_fresh() {
    unsafe extern "C" {
        fn fegetround() -> i32;
        fn fesetround(mode: i32) -> i32;
    }
    const FE_TOWARDZERO: i32 = if cfg!(target_arch = "x86_64") { 0xc00 } else { 0xc0_0000 };
    assert!(env::var_os("MARK").is_none());
    unsafe {
        env::set_var("MARK", "1");
        let mut key = 0;
        libc::pthread_key_create(&raw mut key, None);
        assert!(libc::pthread_getspecific(key).is_null());
        libc::pthread_setspecific(key, ptr::dangling());
        assert_eq!(fegetround(), 0);
        assert_eq!(fesetround(FE_TOWARDZERO), 0);
    }
}

#[seedbed::test(seeds = 12)]
async fn a_mapping_does_not_outlast_its_seed() {
    const ADDRESS: usize = 0x70_0000_0000;
    let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_FIXED_NOREPLACE;
    let start = unsafe { libc::mmap(ADDRESS as _, 1, libc::PROT_READ, flags, -1, 0) };
    assert_eq!(start as usize, ADDRESS);
}

#[seedbed::test(seeds = 12)]
async fn a_change_of_a_constant_does_not_outlast_its_seed() {
    const PAGE_BYTES: usize = 64 << 10;
    static CONSTANT: [u64; PAGE_BYTES / 4] = [1; PAGE_BYTES / 4];
    let page = (black_box(CONSTANT.as_ptr()) as usize).next_multiple_of(PAGE_BYTES);
    unsafe {
        assert_eq!(libc::mprotect(page as _, PAGE_BYTES, libc::PROT_READ | libc::PROT_WRITE), 0);
        mark_words(page as _, 1);
        assert_eq!(libc::mprotect(page as _, PAGE_BYTES, libc::PROT_READ), 0);
    }
}

#[seedbed::test(seeds = 12)]
async fn each_seed_can_open_a_linked_library() {
    let library = unsafe { libc::dlopen(c"libc.so.6".as_ptr(), libc::RTLD_NOW) };
    assert!(!unsafe { libc::dlsym(library, c"getpid".as_ptr()) }.is_null());
}

/// The C library opens `libgcc_s` for that, without a call of `dlopen`.
#[seedbed::test(seeds = 12)]
async fn each_seed_can_capture_a_backtrace_in_c() {
    let mut frames = [ptr::null_mut(); 4];
    assert_eq!(unsafe { libc::backtrace(frames.as_mut_ptr(), 4) }, 4);
}

/// The seeds need different numbers of threads, so some find them in the pool, and some do not.
#[seedbed::test(seeds = 12)]
async fn a_thread_has_its_stack_size_whether_or_not_it_is_new(sim: Sim) {
    let bounds = || unsafe {
        let (mut attributes, mut start, mut size) = (std::mem::zeroed(), ptr::null_mut(), 0);
        libc::pthread_getattr_np(libc::pthread_self(), &raw mut attributes);
        libc::pthread_attr_getstack(&raw const attributes, &raw mut start, &raw mut size);
        (start as usize..start as usize + size, &raw const size as usize)
    };
    let spawn_some = async move {
        for _ in 0..=rand::random::<u8>() % 16 {
            let thread = thread::Builder::new().stack_size(4 << 20).spawn(bounds).unwrap();
            let (stack, local) = thread.join().unwrap();
            assert!(stack.contains(&local) && local - stack.start > 3 << 20);
        }
    };
    sim.client("app", spawn_some).await;
}
