//! Several descriptors, names and mappings of one file.

use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::Duration;

use memmap2::MmapMut;

use crate::harness::Transcript;

subjects![
    positions_appends_and_holes,
    readahead_succeeds,
    names_change_while_files_are_open,
    a_path_through_proc_changes_the_same_file,
    a_lock_waits_for_its_holder,
    a_mapping_and_the_calls_see_each_other,
    a_child_copies_a_file
];

fn open_for_both(path: &str) -> io::Result<File> {
    File::options().read(true).write(true).create(true).truncate(false).open(path)
}

fn positions_appends_and_holes(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let mut file = open_for_both("file")?;
    file.write_all(b"abcdef")?;
    file.write_all_at(b"z", 8)?;
    log.result(file.seek(SeekFrom::Current(-4)));
    log.result(file.try_clone()?.read(&mut [0; 2]));
    log.result(io::read_to_string(&file));
    file.set_len(3)?;
    File::options().append(true).open("file")?.write_all(b"!")?;
    log.result(File::open("file")?.write(b"x"));
    log.result(File::create_new("file").map(drop));
    log.result(fs::copy("file", "copy"));
    log.result(fs::read_to_string("copy"));
    File::create("copy")?;
    log.result(fs::metadata("copy").map(|copy| copy.len()));
    Ok(())
}

fn readahead_succeeds(log: &mut Transcript, _: &Path) -> io::Result<()> {
    fs::write("file", "text")?;
    let file = File::open("file")?;
    // SAFETY: The call takes no pointer.
    let result = unsafe { libc::readahead(file.as_raw_fd(), 0, 4) };
    log.text(result);
    Ok(())
}

fn names_change_while_files_are_open(log: &mut Transcript, _: &Path) -> io::Result<()> {
    fs::create_dir_all("a/b")?;
    fs::write("a/b/old", "old")?;
    fs::write("a/new", "new")?;
    let [old, new] = ["a/b/old", "a/new"].map(|path| File::open(path).unwrap());
    fs::rename("a/b/../new", "a/b/old")?;
    fs::rename("a", "c")?;
    log.result(io::read_to_string(old));
    log.result(fs::remove_dir("c/b"));
    log.result(fs::remove_file("c/b"));
    log.result(fs::remove_dir_all("c"));
    log.result(io::read_to_string(new));
    log.result(fs::read_dir(".").map(Iterator::count));
    Ok(())
}

fn a_path_through_proc_changes_the_same_file(log: &mut Transcript, _: &Path) -> io::Result<()> {
    fs::write("file", "old text")?;
    let file = File::open("file")?;
    fs::write(format!("/proc/self/fd/{}", file.as_raw_fd()), "new")?;
    log.result(io::read_to_string(file));
    Ok(())
}

fn a_lock_waits_for_its_holder(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (holder, waiter) = (open_for_both("lock")?, open_for_both("lock")?);
    holder.lock()?;
    thread::scope(|scope| {
        scope.spawn(|| {
            thread::sleep(Duration::from_millis(50));
            log.text("released");
            drop(holder);
        });
        log.result(waiter.lock());
    });
    Ok(())
}

fn a_mapping_and_the_calls_see_each_other(log: &mut Transcript, _: &Path) -> io::Result<()> {
    fs::write("file", "abcd")?;
    let file = open_for_both("file")?;
    let mut mapping = unsafe { MmapMut::map_mut(&file) }?;
    mapping[0] = b'X';
    file.write_all_at(b"Y", 3)?;
    log.text(mapping.escape_ascii());
    log.result(fs::read_to_string("file"));
    Ok(())
}

fn a_child_copies_a_file(log: &mut Transcript, _: &Path) -> io::Result<()> {
    fs::write("file", "text")?;
    log.result(Command::new("cp").args(["file", "copy"]).status());
    log.result(fs::read_to_string("copy"));
    Ok(())
}
