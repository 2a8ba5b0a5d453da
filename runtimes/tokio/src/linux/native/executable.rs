//! The running executable: its symbols, its libraries, and the entries of its functions.

use std::ffi::{CStr, c_int, c_void};
use std::fs::File;
use std::ops::Range;
use std::os::fd::AsRawFd;
use std::{ptr, slice};

use elf::ElfBytes;
use elf::abi::STT_TLS;
use elf::endian::NativeEndian;

use super::cpu;
use super::memory::page_bytes;

pub(super) struct Symbol<'a> {
    pub(super) name: &'a str,
    pub(super) kind: u8,
    /// Its addresses. For a thread-local, these count from [`LoadedObject::thread_locals`].
    pub(super) range: Range<usize>,
}

impl Symbol<'_> {
    /// Whether the mangled name has each segment of a path such as `tokio::NEXT_ID`. Both of
    /// Rust's schemes write a segment after its length.
    pub(super) fn has_path(&self, path: &str) -> bool {
        path.split("::").all(|segment| {
            self.name.contains(segment)
                && self.name.contains(&format!("{}{segment}", segment.len()))
        })
    }
}

/// Visits the defined symbols of these kinds, and allocates nothing. Returns `None` if the
/// executable is stripped.
pub(super) fn visit_symbols(kinds: &[u8], visit: &mut dyn FnMut(Symbol<'_>)) -> Option<()> {
    with_executable(|file| read_symbols(file, kinds, visit))
}

/// The addresses of a section of the executable, if it has one with this name.
pub(super) fn find_section(name: &str) -> Option<Range<usize>> {
    with_executable(|file| {
        let section = file.section_header_by_name(name).ok()??;
        let start = (base_of(file) + section.sh_addr) as usize;
        Some(start..start + section.sh_size as usize)
    })
}

type ElfFile<'a> = ElfBytes<'a, NativeEndian>;

fn base_of(file: &ElfFile<'_>) -> u64 {
    // SAFETY: The call has no preconditions.
    unsafe { libc::getauxval(libc::AT_ENTRY) - file.ehdr.e_entry }
}

fn with_executable<T>(read: impl FnOnce(&ElfFile<'_>) -> Option<T>) -> Option<T> {
    let file = File::open("/proc/self/exe").ok()?;
    let len = file.metadata().ok()?.len() as usize;
    // SAFETY: Linux forbids writes to a running executable. No reference outlives the mapping.
    unsafe {
        let (access, fd) = (libc::PROT_READ, file.as_raw_fd());
        let start = libc::mmap(ptr::null_mut(), len, access, libc::MAP_PRIVATE, fd, 0);
        if start == libc::MAP_FAILED {
            return None;
        }
        let parsed = ElfBytes::minimal_parse(slice::from_raw_parts(start.cast(), len));
        let result = parsed.ok().and_then(|parsed| read(&parsed));
        libc::munmap(start, len);
        result
    }
}

fn read_symbols(file: &ElfFile<'_>, kinds: &[u8], visit: &mut dyn FnMut(Symbol<'_>)) -> Option<()> {
    let (symbols, names) = file.symbol_table().ok()??;
    let base = base_of(file);
    for symbol in symbols.iter() {
        let kind = symbol.st_symtype();
        if kinds.contains(&kind) && !symbol.is_undefined() {
            let start = if kind == STT_TLS { symbol.st_value } else { base + symbol.st_value };
            let name = names.get(symbol.st_name as usize).unwrap_or_default();
            visit(Symbol { name, kind, range: start as usize..(start + symbol.st_size) as usize });
        }
    }
    Some(())
}

/// The executable, or a shared library.
pub(super) struct LoadedObject {
    /// It is empty for the executable.
    pub(super) file_name: String,
    /// The memory that stays writable after loading. Linkers differ in the order and the names of
    /// its sections, so this comes from the program headers.
    pub(super) writable: Vec<Range<usize>>,
    /// The address of the calling thread's thread-locals.
    pub(super) thread_locals: usize,
}

/// The executable comes first.
pub(super) fn loaded_objects() -> Vec<LoadedObject> {
    unsafe extern "C" fn add(info: *mut libc::dl_phdr_info, _: usize, all: *mut c_void) -> c_int {
        // SAFETY: The loader passes a valid description, and the list from below.
        let (info, path, headers, all) = unsafe {
            let headers = slice::from_raw_parts((*info).dlpi_phdr, (*info).dlpi_phnum.into());
            let path = CStr::from_ptr((*info).dlpi_name).to_string_lossy();
            (&*info, path, headers, &mut *all.cast::<Vec<LoadedObject>>())
        };
        let (mut writable, mut read_only) = (Vec::new(), Vec::new());
        for header in headers {
            let start = info.dlpi_addr.wrapping_add(header.p_vaddr) as usize;
            let range = start..start + header.p_memsz as usize;
            match header.p_type {
                libc::PT_LOAD if header.p_flags & libc::PF_W != 0 => writable.push(range),
                libc::PT_GNU_RELRO => read_only.push(range),
                _ => {}
            }
        }
        all.push(LoadedObject {
            file_name: path.rsplit('/').next().unwrap_or_default().to_owned(),
            writable: subtract(writable, &read_only),
            thread_locals: info.dlpi_tls_data as usize,
        });
        0
    }
    let mut all: Vec<LoadedObject> = Vec::new();
    // SAFETY: `add` expects this list.
    unsafe { libc::dl_iterate_phdr(Some(add), (&raw mut all).cast()) };
    all
}

/// The parts of `ranges` outside all `holes`. An empty hole splits a range.
pub(super) fn subtract(mut ranges: Vec<Range<usize>>, holes: &[Range<usize>]) -> Vec<Range<usize>> {
    for hole in holes {
        let sides = |range: &Range<usize>| {
            [range.start..range.end.min(hole.start), range.start.max(hole.end)..range.end]
        };
        ranges = ranges.iter().flat_map(sides).filter(|side| !side.is_empty()).collect();
    }
    ranges
}

/// Makes each call of `function` continue in `replacement`. Does nothing if the system forbids
/// changes to code.
///
/// # Safety
/// Both must be functions of the executable, and `replacement` must keep the other's contract.
/// No other thread may call `function` meanwhile.
pub(super) unsafe fn redirect(function: *const (), replacement: *const ()) {
    let page = function as usize & !(page_bytes() as usize - 1);
    let len = function as usize + cpu::JUMP_BYTES - page;
    let access = libc::PROT_READ | libc::PROT_EXEC;
    // SAFETY: The page stays executable, because it may also hold the running code.
    unsafe {
        if libc::mprotect(page as _, len, access | libc::PROT_WRITE) == 0 {
            cpu::write_jump(function as usize, replacement as usize);
            libc::mprotect(page as _, len, access);
        }
    }
}
