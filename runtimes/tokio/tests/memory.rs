//! An executable with large statics and a global allocator. Both would affect all other tests.

#![cfg(has_runtime)]
#![allow(unsafe_code, clippy::undocumented_unsafe_blocks, reason = "it defines an allocator")]

use std::alloc::{GlobalAlloc, Layout};
use std::hint::black_box;
use std::process::Command;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU8, AtomicUsize};
use std::time::Duration;

use mimalloc::MiMalloc;
use seedbed::tokio::{Result, Sim};

/// mimalloc, or an allocator that seedbed does not know if `OWN_ALLOCATOR` is set.
struct Allocator;

#[global_allocator]
static ALLOCATOR: Allocator = Allocator;

fn is_own() -> bool {
    !unsafe { libc::getenv(c"OWN_ALLOCATOR".as_ptr()) }.is_null()
}

unsafe impl GlobalAlloc for Allocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        static USED: AtomicUsize = AtomicUsize::new(0);
        if !is_own() {
            return unsafe { MiMalloc.alloc(layout) };
        }
        let room = layout.size() + layout.align();
        let block = zeroed()[USED.fetch_add(room, Relaxed)..][..room].as_ptr();
        (block as usize).next_multiple_of(layout.align()) as _
    }

    unsafe fn realloc(&self, old: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        unsafe {
            if !is_own() {
                return MiMalloc.realloc(old, layout, size);
            }
            let new = self.alloc(Layout::from_size_align_unchecked(size, layout.align()));
            new.copy_from(old, size.min(layout.size()));
            new
        }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        if !is_own() {
            unsafe { MiMalloc.dealloc(block, layout) };
        }
    }
}

/// A static of 32 MiB. It holds plain bytes, because the compiler would need ten seconds to
/// validate that many atomics.
fn zeroed() -> &'static [AtomicU8; 32 << 20] {
    static mut BYTES: [u8; 32 << 20] = [0; 32 << 20];
    unsafe { &*(&raw mut BYTES).cast() }
}

static FILLED: [AtomicU8; 1 << 18] = [const { AtomicU8::new(9) }; 1 << 18];

async fn fill_memory(mark: u8) -> Result {
    #[repr(align(256))]
    struct Aligned(u8);

    let mut blocks = Vec::new();
    for (array, initial) in [(black_box(&zeroed()[..]), 0), (black_box(&FILLED[..]), 9)] {
        for index in [0, array.len() / 2, array.len() - 1] {
            assert_eq!(array[index].swap(mark, Relaxed), initial);
            blocks.push(tokio::task::spawn_blocking(move || Aligned(mark)).await?);
            tokio::time::sleep(Duration::from_millis(100)).await;
            assert_eq!(array[index].load(Relaxed), mark);
        }
    }
    assert!(black_box(blocks.as_ptr()).is_aligned() && blocks.iter().all(|block| block.0 == mark));
    Ok(())
}

#[seedbed::test(seeds = 2)]
async fn each_boot_has_its_own_memory(sim: Sim) -> Result {
    sim.client("a", fill_memory(1)).detach();
    sim.client("b", fill_memory(2));
    sim.client("c", fill_memory(3));
    sim.sleep(Duration::from_millis(550)).await;
    sim.bounce("a").await;
    sim.client("a", fill_memory(1)).await
}

#[test]
fn another_allocator_is_unknown_with_a_remedy() {
    let mut command = Command::new(std::env::current_exe().unwrap());
    let output = command.arg("each_boot").env("OWN_ALLOCATOR", "1").env("RUST_BACKTRACE", "0");
    let text = String::from_utf8(output.output().unwrap().stdout).unwrap();
    assert!(text.contains("unknown") && text.contains("mark it `#[cfg(not(test))]`"), "{text}");
}
