//! The running executable: its symbols, its libraries, and the entries of its functions.

use std::ffi::{CStr, c_int, c_void};
use std::fs::File;
use std::ops::Range;
use std::os::fd::AsRawFd;
use std::slice;
use std::sync::OnceLock;

use libc::{Elf64_Ehdr, Elf64_Shdr, Elf64_Sym};

use super::cpu;
use super::memory::page_bytes;

// The kinds of symbols, and the kind of their section.
pub(crate) const STT_OBJECT: u8 = 1;
pub(crate) const STT_FUNC: u8 = 2;
pub(super) const STT_TLS: u8 = 6;
const SHT_SYMTAB: u32 = 2;

#[derive(Clone)]
pub(crate) struct Symbol {
    pub(crate) name: &'static str,
    pub(super) kind: u8,
    /// Its addresses. For a thread-local, these count from [`LoadedObject::thread_locals`].
    pub(super) range: Range<usize>,
}

impl Symbol {
    /// Whether the mangled name has each segment of a path such as `tokio::NEXT_ID`. Both of
    /// Rust's schemes write a segment after its length.
    pub(super) fn has_path(&self, path: &str) -> bool {
        let has = |part: &str| find_bytes(self.name.as_bytes(), part.as_bytes()).is_some();
        path.split("::").all(|segment| has(segment) && has(&format!("{}{segment}", segment.len())))
    }

    pub(crate) fn addresses(&self) -> &Range<usize> {
        &self.range
    }

    /// The value of a static that is an immutable array of bytes.
    pub(crate) fn constant_bytes(&self) -> &'static [u8] {
        assert_eq!(self.kind, STT_OBJECT);
        // SAFETY: The static is mapped for the life of the process, and nothing writes to it.
        unsafe { slice::from_raw_parts(self.range.start as _, self.range.len()) }
    }

    /// Reads the instructions of a function.
    pub(super) fn with_code<T>(&self, read: impl FnOnce(&[u8]) -> T) -> T {
        assert_eq!(self.kind, STT_FUNC);
        // SAFETY: The code is mapped, and only the zygote's single thread changes it.
        read(unsafe { slice::from_raw_parts(self.range.start as _, self.range.len()) })
    }
}

/// The position of `part`. Unlike `str::find`, this is fast in a build without optimisation.
pub(crate) fn find_bytes(bytes: &[u8], part: &[u8]) -> Option<usize> {
    // SAFETY: The call only reads both slices.
    let found =
        unsafe { libc::memmem(bytes.as_ptr() as _, bytes.len(), part.as_ptr() as _, part.len()) };
    (found as usize).checked_sub(bytes.as_ptr() as usize)
}

/// Visits the defined symbols of these kinds, and allocates nothing. Returns `None` if the
/// executable is stripped.
pub(crate) fn visit_symbols(kinds: &[u8], visit: &mut dyn FnMut(Symbol)) -> Option<()> {
    let file = ElfFile::of_executable()?;
    let (table, names) = file.symbol_table()?;
    for symbol in table {
        let kind = symbol.st_info & 0xf;
        if symbol.st_shndx != 0 && kinds.contains(&kind) {
            let start = symbol.st_value as usize + if kind == STT_TLS { 0 } else { file.base };
            let range = start..start + symbol.st_size as usize;
            visit(Symbol { name: name_at(names, symbol.st_name), kind, range });
        }
    }
    Some(())
}

/// Whether the mangled name of any symbol contains this text.
pub(super) fn mentions(text: &str) -> bool {
    let table = ElfFile::of_executable().and_then(ElfFile::symbol_table);
    table.is_some_and(|(_, names)| find_bytes(names, text.as_bytes()).is_some())
}

/// The addresses of a section of the executable, if it has one with this name.
pub(crate) fn find_section(name: &str) -> Option<Range<usize>> {
    let file = ElfFile::of_executable()?;
    let names = file.content(file.sections.get(usize::from(file.header.e_shstrndx))?)?;
    let section = file.sections.iter().find(|section| name_at(names, section.sh_name) == name)?;
    let start = file.base + section.sh_addr as usize;
    Some(start..start + section.sh_size as usize)
}

fn name_at(names: &'static [u8], offset: u32) -> &'static str {
    // SAFETY: A table of names ends with a zero byte.
    unsafe { CStr::from_ptr(names[offset as usize..].as_ptr().cast()) }.to_str().unwrap_or_default()
}

/// The file of the executable. Each test reads over 100,000 symbols, usually without optimisation,
/// so this uses the tables in place.
struct ElfFile {
    bytes: &'static [u8],
    header: &'static Elf64_Ehdr,
    sections: &'static [Elf64_Shdr],
    /// The distance from an address in the file to that in memory.
    base: usize,
}

impl ElfFile {
    fn of_executable() -> Option<&'static ElfFile> {
        #[unsafe(link_section = "seedbed_run")]
        static FILE: OnceLock<Option<ElfFile>> = OnceLock::new();
        FILE.get_or_init(ElfFile::map).as_ref()
    }

    fn map() -> Option<ElfFile> {
        /// In the usual place, the size of the file would move all later mappings.
        const ADDRESS: usize = 0x0e00_0000_0000;
        let file = File::open("/proc/self/exe").ok()?;
        let (len, fd) = (file.metadata().ok()?.len() as usize, file.as_raw_fd());
        // SAFETY: Linux forbids writes to a running executable, and the mapping stays. The headers
        // consist of integers.
        unsafe {
            let start = libc::mmap(ADDRESS as _, len, libc::PROT_READ, libc::MAP_PRIVATE, fd, 0);
            if start == libc::MAP_FAILED {
                return None;
            }
            let (bytes, header) =
                (slice::from_raw_parts(start.cast::<u8>(), len), &*start.cast::<Elf64_Ehdr>());
            let sections =
                bytes.get(header.e_shoff as usize..)?.align_to().1.get(..header.e_shnum.into())?;
            let base = (libc::getauxval(libc::AT_ENTRY) - header.e_entry) as usize;
            Some(ElfFile { bytes, header, sections, base })
        }
    }

    fn content(&self, section: &Elf64_Shdr) -> Option<&'static [u8]> {
        self.bytes.get(section.sh_offset as usize..)?.get(..section.sh_size as usize)
    }

    /// The symbols and their names.
    fn symbol_table(&self) -> Option<(&'static [Elf64_Sym], &'static [u8])> {
        let section = self.sections.iter().find(|section| section.sh_type == SHT_SYMTAB)?;
        // SAFETY: A symbol consists of integers.
        let (_, symbols, _) = unsafe { self.content(section)?.align_to() };
        Some((symbols, self.content(self.sections.get(section.sh_link as usize)?)?))
    }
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

/// The part of each `struct link_map` that has the library's lists of dependencies. The C library
/// fills those when it first opens a linked library itself, as `backtrace` does.
pub(super) fn link_maps() -> Vec<Range<usize>> {
    /// The structure is larger in every version of the C library.
    const BYTES: usize = 1024;
    const RTLD_DL_LINKMAP: c_int = 2;
    /// The position of `l_next`, in words.
    const NEXT: usize = 3;
    let (mut all, mut map) = (Vec::new(), std::ptr::null_mut::<c_void>());
    // SAFETY: The call stores the executable's map, which is the first of the list.
    unsafe {
        let own_code = link_maps as *const c_void;
        libc::dladdr1(own_code, &mut std::mem::zeroed(), &raw mut map, RTLD_DL_LINKMAP);
        while !map.is_null() {
            all.push(map as usize..map as usize + BYTES);
            map = *map.cast::<*mut c_void>().add(NEXT);
        }
    }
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
    let entry = function as usize;
    // SAFETY: See above.
    with_writable_code(entry..entry + cpu::JUMP_BYTES, || unsafe {
        cpu::write_jump(entry, replacement as usize)
    });
}

/// Returns `None`, and does not call `change`, if the system forbids changes to code.
pub(super) fn with_writable_code(code: Range<usize>, change: impl FnOnce()) -> Option<()> {
    let page = code.start & !(page_bytes() as usize - 1);
    // SAFETY: The pages stay executable, because they may also hold the running code.
    let allow = |extra| unsafe {
        libc::mprotect(page as _, code.end - page, libc::PROT_READ | libc::PROT_EXEC | extra) == 0
    };
    allow(libc::PROT_WRITE).then(|| {
        change();
        allow(libc::PROT_NONE);
    })
}
