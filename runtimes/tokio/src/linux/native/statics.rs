//! A copy of all statics for each process, and one for the simulator.
//!
//! The zygote saves the writable memory of the executable and its libraries as the *image*. Each
//! boot starts from it. A process's copy is in place exactly while one of its threads runs. The
//! simulator has its own, so that a trace cannot change what hosted code finds there.
//!
//! Four kinds of statics exist only once in a run:
//! - This crate's statics with `#[unsafe(link_section = "seedbed_run")]`.
//! - Those of the [`SYSTEM_LIBRARIES`], which manage the real threads and the simulator's heap.
//! - Those in [`RUN_WIDE`].
//! - The counters for coverage.

use std::cell::{Cell, RefCell};
use std::hint::black_box;
use std::mem::MaybeUninit;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::{ptr, slice};

use seedbed_format::names::list_names;

use super::changes::{Baseline, Changes, is_set};
use super::coverage;
use super::cpu::thread_pointer;
use super::environment::Environment;
use super::executable::{STT_OBJECT, STT_TLS, loaded_objects, mentions, subtract, visit_symbols};
use super::memory::page_bytes;

/// A test may pass a value from one host to another. These statics hold no data of a program, and
/// such a value works only if both hosts agree on them.
const RUN_WIDE: &[&str] = &[
    // A waker compares ids to learn whether it is on the thread of its task.
    "std::ThreadId::COUNTER",
    "tokio::runtime::NEXT_ID",
    "tokio::runtime::NEXT_OWNED_TASKS_ID",
    // The reference count of every empty `Arc<str>` and `Arc<[T]>`.
    "alloc::sync::STATIC_INNER_SLICE",
    // The threads that wait for any lock. See `PARKED_THREAD`.
    "parking_lot_core::HASHTABLE",
    "parking_lot_core::NUM_THREADS",
    // A part of the seed of each `hashbrown` map.
    "foldhash::GLOBAL_SEED_STORAGE",
    // A key of the C library, which has only 1,024 of them.
    "std::thread_local::guard::DTORS",
];

/// The thread-local in which `parking_lot` keeps the address of the lock that a thread waits for.
/// The copies of a static lock have the same address, so one host would wake the threads of
/// another. Those addresses are therefore disguised while their process does not run.
const PARKED_THREAD: &str = "parking_lot_core::THREAD_DATA";
/// The inverse of the factor in `parking_lot`'s hash. Adding it to an address adds 1 to the hash.
/// Only the top bits choose the bucket, so a thread stays in the right one if the table grows.
const DISGUISE: usize = 0xf1de_83e1_9937_733d;

/// This is half of the statics of a small program. `std` writes to it only to resolve the frames of
/// a backtrace, so a switch skips it until the run has captured one.
const BACKTRACE_CACHE: &str = "std::backtrace_rs::MAPPINGS_CACHE";

const SYSTEM_LIBRARIES: &[&str] =
    &["ld-", "libc.", "libdl.", "libgcc_s.", "libm.", "libpthread.", "librt.", "libutil."];

/// From this size on, mapping other pages is faster than comparing.
const LARGE_BYTES: usize = 128 << 10;

type Bytes = Vec<MaybeUninit<u8>>;

#[derive(Default)]
struct Image {
    /// The ranges that a switch compares. Those of the [`BACKTRACE_CACHE`] come last.
    compared: Vec<Baseline>,
    compared_without_cache: usize,
    mapped: Vec<LargeStatic>,
    /// All of the above, in order of address.
    private: Vec<Range<usize>>,
    system: Vec<Range<usize>>,
    /// The distance from the thread pointer to each word of a [`PARKED_THREAD`].
    parked_words: Vec<usize>,
    has_symbols: bool,
    /// The private statics that a linked crate should have, but lacks.
    missing: Vec<&'static str>,
}

struct LargeStatic {
    pages: Range<usize>,
    /// The offset and the initial bytes of each page that is not zero.
    content: Vec<(usize, Bytes)>,
}

#[unsafe(link_section = "seedbed_run")]
static IMAGE: OnceLock<Image> = OnceLock::new();

#[unsafe(link_section = "seedbed_run")]
static HAS_BACKTRACE: AtomicBool = AtomicBool::new(false);

thread_local! {
    static OF_SIMULATOR: Cell<Option<&'static Statics>> = const { Cell::new(None) };
}

unsafe extern "C" {
    static __start_seedbed_run: u8;
    static __stop_seedbed_run: u8;
}

#[inline]
fn image() -> &'static Image {
    IMAGE.get().expect("the zygote has saved the image")
}

/// Call this before any code captures a backtrace.
pub(super) fn note_backtrace() {
    HAS_BACKTRACE.store(true, Ordering::Relaxed);
}

/// Whether any code of this run has captured a backtrace.
pub(crate) fn has_backtrace() -> bool {
    HAS_BACKTRACE.load(Ordering::Relaxed)
}

/// Saves the image. No static may own memory outside `startup_heap`, or each copy would free it.
pub(super) fn save_image(startup_heap: Range<usize>) {
    // `std` sets a static when it creates its first OS error, and needs it to decode any of them.
    // One host may pass an error to another that has had none, so all copies must have it set.
    drop(black_box(std::io::Error::last_os_error()));
    let mut image = Image::default();
    let objects = loaded_objects();
    let mut writable = Vec::from([startup_heap]);
    for object in &objects {
        let is_system = SYSTEM_LIBRARIES.iter().any(|name| object.file_name.starts_with(name));
        let list = if is_system { &mut image.system } else { &mut writable };
        list.extend(object.writable.clone());
    }

    let own = &raw const __start_seedbed_run as usize..&raw const __stop_seedbed_run as usize;
    let mut holes = Vec::from([own]);
    holes.extend(coverage::locate_counters());
    let mut cache = Vec::new();
    image.missing = expected_statics();
    let thread_locals = objects[0].thread_locals.wrapping_sub(thread_pointer());
    let symbols = visit_symbols(&[STT_OBJECT, STT_TLS], &mut |symbol| {
        let Range { start, end } = symbol.range;
        if symbol.kind == STT_TLS && symbol.has_path(PARKED_THREAD) {
            image.missing.retain(|path| *path != PARKED_THREAD);
            let words = 0..symbol.range.len() / size_of::<usize>();
            let offsets = words.map(|word| start + word * size_of::<usize>());
            image.parked_words.extend(offsets.map(|offset| thread_locals.wrapping_add(offset)));
        } else if writable.iter().any(|range| range.contains(&start)) {
            if let Some(found) = RUN_WIDE.iter().find(|path| symbol.has_path(path)) {
                image.missing.retain(|path| path != found);
                holes.push(start..end);
            } else if symbol.range.len() >= LARGE_BYTES {
                // Its small neighbours would cause page faults after each switch.
                holes.extend([start..start, end..end]);
            } else if symbol.has_path(BACKTRACE_CACHE) {
                cache = Vec::from([symbol.range]);
            }
        }
    });
    image.has_symbols = symbols.is_some();
    image.private = subtract(writable, &holes);
    image.private.sort_by_key(|range| range.start);
    image.save_content(&cache);
    IMAGE.get_or_init(|| image);
}

/// The user's lock file and compiler choose the crates, and a new version may rename a static.
fn expected_statics() -> Vec<&'static str> {
    // The linker would otherwise omit its static.
    drop(black_box(Arc::<str>::default()));
    let has_parking_lot = mentions("16parking_lot_core11parking_lot");
    let has_random_foldhash = mentions("8foldhash4seed6global");
    let is_linked = |path: &&str| match path.split("::").next() {
        Some("parking_lot_core") => has_parking_lot,
        Some("foldhash") => has_random_foldhash,
        _ => true,
    };
    RUN_WIDE.iter().copied().chain([PARKED_THREAD]).filter(is_linked).collect()
}

/// The warning about the private statics that the image lacks.
pub(crate) fn describe_gap() -> Option<String> {
    let Image { missing, has_symbols, .. } = image();
    (*has_symbols && !missing.is_empty()).then(|| {
        format!(
            "seedbed cannot find {} in this build, so a lock, channel or map that hosts share may \
         misbehave. Update seedbed, or use an older version of that crate",
            list_names(missing)
        )
    })
}

impl Image {
    /// The baselines from which the memory may differ.
    #[inline]
    fn baselines_in_use(&self) -> &[Baseline] {
        if HAS_BACKTRACE.load(Ordering::Relaxed) {
            &self.compared
        } else {
            &self.compared[..self.compared_without_cache]
        }
    }

    fn save_content(&mut self, cache: &[Range<usize>]) {
        // SAFETY: Each range is mapped, and the zygote has no other thread.
        let read = |start: usize, len| unsafe { slice::from_raw_parts(start as _, len) }.to_vec();
        let page = page_bytes() as usize;
        let zeros = vec![0_u8; page];
        // SAFETY: As above.
        let is_used =
            |at: &usize| unsafe { libc::memcmp(*at as _, zeros.as_ptr() as _, page) } != 0;

        let large = self.private.iter().filter(|range| range.len() >= LARGE_BYTES);
        let large: Vec<Range<usize>> = large
            .map(|range| range.start.next_multiple_of(page)..range.end / page * page)
            .collect();
        let small = subtract(self.private.clone(), &[&large, cache].concat());
        // SAFETY: As above.
        unsafe {
            self.compared = Baseline::save(&small);
            self.compared_without_cache = self.compared.len();
            self.compared.extend(Baseline::save(&subtract(cache.to_vec(), &large)));
        }
        for pages in large {
            let used = pages.clone().step_by(page).filter(is_used);
            let content = used.map(|at| (at - pages.start, read(at, page))).collect();
            self.mapped.push(LargeStatic { pages, content });
        }
    }
}

impl LargeStatic {
    /// # Safety
    /// `copy` must be a result of [`LargeStatic::map_copy`], and have this offset.
    unsafe fn is_set_in(&self, copy: usize, offset: usize) -> bool {
        let saved =
            self.content.iter().find_map(|(start, bytes)| bytes.get(offset.checked_sub(*start)?));
        let initial = saved.copied().unwrap_or(MaybeUninit::zeroed());
        // SAFETY: See above.
        is_set(unsafe { ptr::read((copy + offset) as _) }, initial)
    }

    /// The pages are shared memory, because only that can be mapped at a second address.
    fn map_copy(&self) -> Option<usize> {
        let flags = libc::MAP_SHARED | libc::MAP_ANONYMOUS | libc::MAP_NORESERVE;
        let access = libc::PROT_READ | libc::PROT_WRITE;
        // SAFETY: The mapping is new, and each offset lies within it.
        unsafe {
            let start = libc::mmap(ptr::null_mut(), self.pages.len(), access, flags, -1, 0);
            if start == libc::MAP_FAILED {
                return None;
            }
            for (offset, bytes) in &self.content {
                start.add(*offset).copy_from(bytes.as_ptr().cast(), bytes.len());
            }
            Some(start as usize)
        }
    }
}

/// Whether each process has its own memory at this address.
pub(crate) fn is_private(address: usize) -> bool {
    let ranges = &image().private;
    let next = ranges.get(ranges.partition_point(|range| range.end <= address));
    next.is_some_and(|range| range.start <= address)
}

/// Whether these bytes are statics, and 0 in the running process.
pub(crate) fn is_zero(mut bytes: Range<usize>) -> bool {
    bytes.all(|address| {
        // SAFETY: All statics are mapped.
        is_private(address) && !is_set(unsafe { ptr::read(address as _) }, MaybeUninit::zeroed())
    })
}

/// Whether the address belongs to a static of the C library, which all hosts share.
pub(crate) fn is_in_system_library(address: usize) -> bool {
    image().system.iter().any(|range| range.contains(&address))
}

/// Whether any statics are so large that each copy is a mapping.
pub(super) fn has_large_statics() -> bool {
    !image().mapped.is_empty()
}

/// Whether the statics in [`RUN_WIDE`] could be located.
pub(crate) fn has_symbols() -> bool {
    image().has_symbols
}

/// Gives the calling thread the simulator's copy. Call it right after the fork.
pub(super) fn install() -> Result<(), String> {
    let own = Statics::fresh(None).ok_or("cannot map a copy of the statics: check `ulimit -v`")?;
    // SAFETY: The statics still equal the image.
    unsafe { own.map_large_statics(image()) };
    OF_SIMULATOR.set(Some(Box::leak(Box::new(own))));
    Ok(())
}

/// One copy of the statics and the environment.
pub(crate) struct Statics {
    changes: RefCell<Changes>,
    /// The address of its copy of each [`LargeStatic`].
    mappings: Vec<usize>,
    environment: Cell<Environment>,
    /// The thread pointer of each thread that has begun and not ended.
    threads: RefCell<Vec<usize>>,
}

impl Statics {
    /// The state of a program that has just been loaded. `None` if the machine lacks the memory.
    pub(crate) fn fresh(package_folder: Option<&str>) -> Option<Statics> {
        Some(Statics {
            changes: RefCell::new(Changes::new(&image().compared)),
            mappings: image().mapped.iter().map(LargeStatic::map_copy).collect::<Option<_>>()?,
            environment: Cell::new(Environment::fixed(package_folder)),
            threads: RefCell::default(),
        })
    }

    /// Whether any of these bytes has changed, and is not 0. The copy must not be in place.
    pub(crate) fn has_set_any(&self, mut bytes: Range<usize>) -> bool {
        bytes.any(|address| {
            let mut large = image().mapped.iter().zip(&self.mappings);
            match large.find(|(large, _)| large.pages.contains(&address)) {
                // SAFETY: The mapping has the length of the pages.
                Some((large, copy)) => unsafe {
                    large.is_set_in(*copy, address - large.pages.start)
                },
                None => self.changes.borrow().has_set(address),
            }
        })
    }

    /// Runs the whole life of a thread that uses this copy.
    pub(super) fn with_thread(&self, body: impl FnOnce()) {
        let own = thread_pointer();
        self.threads.borrow_mut().push(own);
        body();
        self.threads.borrow_mut().retain(|other| *other != own);
    }

    /// Puts this copy in place of the simulator's during `work`, which must not unwind.
    #[inline(always)]
    pub(crate) fn during<T>(&self, work: impl FnOnce() -> T) -> T {
        let (image, simulator) = (image(), OF_SIMULATOR.get().expect("the simulator's thread"));
        // SAFETY: Each side finds its own values again when it continues.
        unsafe {
            self.replace(simulator, image);
            self.edit_parked_words(image, |word| {
                Some(word.wrapping_sub(DISGUISE)).filter(|address| is_private(*address))
            });
            let result = work();
            self.edit_parked_words(image, |word| is_private(word).then(|| word + DISGUISE));
            simulator.replace(self, image);
            result
        }
    }

    /// # Safety
    /// `current` must be in place, and its code must not run until it is in place again.
    #[inline(never)]
    unsafe fn replace(&self, current: &Statics, image: &Image) {
        current.environment.set(Environment::current());
        // SAFETY: See above.
        unsafe {
            current.changes.borrow_mut().take_out(image.baselines_in_use());
            self.changes.borrow().put_in();
            if !self.mappings.is_empty() {
                self.map_large_statics(image);
            }
            self.environment.get().install();
        }
    }

    /// # Safety
    /// As for [`Statics::replace`].
    #[inline(never)]
    unsafe fn map_large_statics(&self, image: &Image) {
        for (LargeStatic { pages, .. }, own) in image.mapped.iter().zip(&self.mappings) {
            let flags = libc::MREMAP_MAYMOVE | libc::MREMAP_FIXED;
            // SAFETY: With an old size of 0, the call maps the same pages a second time. After a
            // failure, the statics are unusable even for a panic.
            unsafe {
                if libc::mremap(*own as _, 0, pages.len(), flags, pages.start) == libc::MAP_FAILED {
                    libc::_exit(libc::ENOMEM);
                }
            }
        }
    }

    /// # Safety
    /// The edit must be undone before any of the threads runs.
    #[inline(always)]
    unsafe fn edit_parked_words(&self, image: &Image, edit: impl Fn(usize) -> Option<usize>) {
        for offset in &image.parked_words {
            for thread in self.threads.borrow().iter() {
                let word = thread.wrapping_add(*offset) as *mut usize;
                // SAFETY: The word is a thread-local of a thread that has not ended.
                unsafe {
                    if let Some(edited) = edit(word.read_volatile()) {
                        word.write_volatile(edited);
                    }
                }
            }
        }
    }
}
