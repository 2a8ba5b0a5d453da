//! The flags of reads and writes, holes, copies and mappings.

use std::fs;
use std::io::{self, Seek};
use std::os::fd::AsRawFd;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::ptr::null_mut;

use serde_json::json;

use super::support::{PAGE, READ_WRITE, file_with, load, map, open, store, write_with_flags};
use crate::harness::{Runtime, Transcript, Trial};

subjects![
    flags_of_one_write,
    a_path_descriptor_allows_no_io,
    data_and_holes,
    copies_between_files,
    mappings_follow_the_length,
    a_large_mapping_reaches_the_file,
];
verdict_subjects![direct_io_needs_alignment, a_removed_file_takes_space_until_it_is_closed];

fn flags_of_one_write(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let mut file = file_with("file", b"abcdef")?;
    let (append, sync) = (libc::RWF_APPEND, libc::RWF_SYNC);
    for (offset, flags) in [(-1, 0), (3, sync), (0, append), (-1, append), (-2, 0), (0, 1 << 30)] {
        log.call(write_with_flags(&file, b"X", offset, flags));
        log.result(file.stream_position());
    }
    let fd = file.as_raw_fd();
    log.call(unsafe { libc::fcntl(fd, libc::F_SETFL, libc::O_APPEND | libc::O_SYNC) });
    log.call(unsafe { libc::fcntl(fd, libc::F_GETFL) });
    file.write_all_at(b"!", 0)?;
    let mut bytes = [0_u8; 12];
    let part = libc::iovec { iov_base: bytes.as_mut_ptr().cast(), iov_len: bytes.len() };
    log.call(unsafe { libc::preadv2(fd, &part, 1, 1, libc::RWF_HIPRI) });
    log.text(bytes.escape_ascii());
    Ok(())
}

fn a_path_descriptor_allows_no_io(log: &mut Transcript, _: &Path) -> io::Result<()> {
    fs::write("file", "text")?;
    let mut file = open("file", libc::O_PATH | libc::O_RDWR | libc::O_TRUNC)?;
    log.value(file.metadata()?.len());
    log.result(file.read_at(&mut [0], 0));
    log.result(file.sync_all());
    log.result(file.set_len(0));
    log.result(file.rewind());
    log.result(file.lock());
    log.outcome(map(&file, PAGE, libc::PROT_READ));
    log.call(unsafe { libc::syncfs(file.as_raw_fd()) });
    log.call(unsafe { libc::syncfs(-1) });

    std::os::unix::fs::symlink("file", "link")?;
    let link = open("link", libc::O_PATH | libc::O_NOFOLLOW)?;
    log.result(link.read_at(&mut [0], 0));
    log.result(link.write_at(&[0], 0));
    Ok(())
}

/// The results are those of ext4 with sectors of 512 bytes. The native folder may be on a tmpfs.
fn direct_io_needs_alignment(runtime: Runtime) {
    #[repr(align(4096))]
    struct Aligned([u8; PAGE]);
    let trial = Trial::new(runtime, |log, _| {
        let file = open("file", libc::O_RDWR | libc::O_CREAT | libc::O_DIRECT)?;
        let mut buffer = Box::new(Aligned([0; PAGE]));
        for (part, offset) in [(0..1024, 512), (0..512, 1), (0..3, 0), (1..513, 0)] {
            let part = &mut buffer.0[part];
            let results = [file.write_at(part, offset), file.read_at(part, offset)];
            log.value(results.map(|result| result.map_err(|error| error.kind())));
        }
        Ok(())
    });
    let refused = "[Err(InvalidInput), Err(InvalidInput)]";
    assert_eq!(trial.run(0).texts(), ["[Ok(1024), Ok(1024)]", refused, refused, refused]);
}

fn data_and_holes(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let file = file_with("file", b"a")?;
    file.write_all_at(b"b", 100_000)?;
    file.set_len(200_000)?;
    file.sync_all()?;
    let fd = file.as_raw_fd();
    for offset in [-1, 0, 9, 5_000, 100_001, 150_000, 200_000] {
        log.call(unsafe { libc::lseek(fd, offset, libc::SEEK_DATA) });
        log.call(unsafe { libc::lseek(fd, offset, libc::SEEK_HOLE) });
    }
    for (offset, length) in [(0, 0), (-1, 1), (0, 9), (300_000, 1)] {
        log.call(unsafe { libc::fallocate(fd, 0, offset, length) });
        log.value(file.metadata()?.len());
    }
    log.call(unsafe { libc::lseek(fd, 0, libc::SEEK_HOLE) });
    log.call(unsafe { libc::sync_file_range(fd, 0, 0, 8) });
    log.value(unsafe { libc::posix_fadvise(fd, 0, 0, 99) });
    Ok(())
}

fn copies_between_files(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (mut source, mut target) = (file_with("source", b"abcdefgh")?, file_with("target", b"")?);
    let appender = open("target", libc::O_WRONLY | libc::O_APPEND)?;
    let [input, output, append] = [&source, &target, &appender].map(AsRawFd::as_raw_fd);
    let (mut from, mut to) = (4, 10);
    unsafe {
        log.call(libc::sendfile(output, input, null_mut(), 2));
        log.call(libc::sendfile(output, input, &mut from, 1));
        log.call(libc::sendfile(append, input, null_mut(), 1));
        log.call(libc::sendfile(output, append, null_mut(), 1));
        log.call(libc::copy_file_range(input, &mut from, output, null_mut(), 99, 0));
        log.call(libc::copy_file_range(input, null_mut(), output, &mut to, 2, 0));
        log.call(libc::copy_file_range(input, &mut 0, input, &mut 1, 2, 0));
        log.call(libc::copy_file_range(input, null_mut(), append, null_mut(), 1, 0));
        log.call(libc::copy_file_range(input, null_mut(), output, null_mut(), 1, 1));
    }
    log.value((from, to, source.stream_position()?, target.stream_position()?));
    log.result(fs::read_to_string("target"));
    Ok(())
}

fn mappings_follow_the_length(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (file, reader) = (file_with("file", b"abcd")?, open("file", libc::O_RDONLY)?);
    log.outcome(map(&reader, PAGE, READ_WRITE));
    let (first, second) = (map(&file, 2 * PAGE, READ_WRITE)?, map(&reader, PAGE, libc::PROT_READ)?);
    log.call(unsafe { libc::mprotect(second, PAGE, READ_WRITE) });
    store(first, 0, b'X');
    file.set_len(2)?;
    file.write_all_at(b"z", PAGE as u64)?;
    log.value([load(second, 0), load(second, 3), load(first, PAGE)]);
    // This restores the byte that the truncation has removed.
    store(first, 3, b'd');
    log.value(&fs::read("file")?[..5]);

    fs::remove_file("file")?;
    drop((file, reader));
    store(first, 1, b'Y');
    log.call(unsafe { libc::msync(first, 1, libc::MS_SYNC) });
    log.call(unsafe { libc::msync(first.byte_add(1), 1, libc::MS_SYNC) });
    log.call(unsafe { libc::msync(first, 1, libc::MS_SYNC | libc::MS_ASYNC) });
    log.call(unsafe { libc::msync(null_mut(), 1, libc::MS_SYNC) });
    log.value(load(second, 1));
    Ok(())
}

fn a_large_mapping_reaches_the_file(log: &mut Transcript, _: &Path) -> io::Result<()> {
    const LENGTH: usize = 100 * PAGE;
    let file = file_with("file", &vec![1; LENGTH])?;
    for value in [2, 3] {
        let mapping = map(&file, LENGTH, READ_WRITE)?;
        store(mapping, LENGTH - 1, value);
        unsafe { libc::munmap(mapping, LENGTH) };
        log.value(fs::read("file")?.last());
    }
    Ok(())
}

fn a_removed_file_takes_space_until_it_is_closed(runtime: Runtime) {
    let trial = Trial::new(runtime, |log, _| {
        let free_pages = || nix::sys::statvfs::statvfs(".").map(|disk| disk.blocks_available());
        let file = file_with("file", &[1; 3 * PAGE])?;
        fs::remove_file("file")?;
        log.value(free_pages()?);
        drop(file);
        log.value(free_pages()?);
        Ok(())
    });
    let hosts = json!([{ "select": "all", "disk": { "capacity": "40KiB" } }]);
    assert_eq!(trial.with("hosts", hosts).run(0).texts(), ["7", "10"]);
}
