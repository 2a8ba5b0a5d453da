//! An executable with large statics and a global allocator. Both would affect all other tests.

#![cfg(has_runtime)]
#![allow(unsafe_code, clippy::undocumented_unsafe_blocks, reason = "it defines an allocator")]

use std::alloc::{GlobalAlloc, Layout};
use std::hint::black_box;
use std::process::Command;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU8, AtomicUsize};

use mimalloc::MiMalloc;
use seedbed::prelude::*;
use seedbed_tokio::{Host, Result, programs};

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
        let block = ZEROED[USED.fetch_add(room, Relaxed)..][..room].as_ptr();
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

static ZEROED: [AtomicU8; 32 << 20] = [const { AtomicU8::new(0) }; 32 << 20];
static FILLED: [AtomicU8; 1 << 18] = [const { AtomicU8::new(9) }; 1 << 18];

programs!(Memory { client => client });

async fn client(host: Host<Memory>) -> Result {
    #[repr(align(256))]
    struct Aligned(u8);

    let mark = host.me().index() as u8 + 1;
    let mut blocks = Vec::new();
    for (array, initial) in [(black_box(&ZEROED[..]), 0), (black_box(&FILLED[..]), 9)] {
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

#[test]
fn each_boot_has_its_own_memory() {
    let crash = json!({ "crash": { "at": "550ms", "for": "10ms", "select": "n1" } });
    let end = json!({ "when": "clients-done", "at_most": "10s" });
    let scenario = json!({ "nodes": { "client": 3 }, "faults": [crash], "end": end });
    sweep::<Memory>(scenario).seeds(2).assert_passes();
}

#[test]
fn another_allocator_is_unknown_with_a_remedy() {
    let mut command = Command::new(std::env::current_exe().unwrap());
    let output = command.arg("each_boot").env("OWN_ALLOCATOR", "1").env("RUST_BACKTRACE", "0");
    let text = String::from_utf8(output.output().unwrap().stdout).unwrap();
    assert!(text.contains("unknown") && text.contains("mark it `#[cfg(not(test))]`"), "{text}");
}
