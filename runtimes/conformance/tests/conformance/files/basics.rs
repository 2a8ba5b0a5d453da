//! Reads, writes, names and locks.

use std::ffi::CString;
use std::fs::{self, File};
use std::io::{self, IoSlice, IoSliceMut, Read, Seek, SeekFrom, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

use crate::harness::Transcript;

subjects![reads_and_writes, names, open_files_outlive_names, locks, range_locks, c_streams];

fn reads_and_writes(log: &mut Transcript, folder: &Path) -> io::Result<()> {
    let path = folder.join("file");
    let mut file = File::options().read(true).write(true).create_new(true).open(&path)?;
    log.result(file.write_vectored(&[IoSlice::new(b"hello "), IoSlice::new(b"world")]));
    log.result(file.write_at(b"!", 14));
    log.result(file.stream_position());
    log.result(file.seek(SeekFrom::Current(-20)));
    log.result(file.seek(SeekFrom::End(-12)));

    let (mut first, mut second) = ([0; 2], [9; 20]);
    log.result(
        file.read_vectored(&mut [IoSliceMut::new(&mut first), IoSliceMut::new(&mut second)]),
    );
    log.value((first, second));
    log.result(file.read(&mut first));
    log.result(file.try_clone()?.rewind().and_then(|()| file.stream_position()));
    log.result(file.set_len(4).and_then(|()| file.sync_data()));

    let mut appender = File::options().append(true).custom_flags(libc::O_SYNC).open(&path)?;
    log.result(appender.write(b"++"));
    log.result(appender.stream_position());
    log.result(appender.read(&mut first));
    log.result(File::open(&path)?.write(b"x"));
    log.result(File::open(&path)?.set_len(0));
    log.result(fs::copy(&path, folder.join("copy")));
    log.result(fs::read(folder.join("copy")));

    let (start, fd) = (std::ptr::null_mut(), file.as_raw_fd());
    let mapped = unsafe { libc::mmap(start, 6, libc::PROT_READ, libc::MAP_PRIVATE, fd, 0) };
    log.value(unsafe { *mapped.cast::<[u8; 6]>() });
    Ok(())
}

fn sorted_names(folder: &Path) -> io::Result<Vec<(String, bool)>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        names.push((entry.file_name().to_string_lossy().into_owned(), entry.file_type()?.is_dir()));
    }
    names.sort();
    Ok(names)
}

fn names(log: &mut Transcript, folder: &Path) -> io::Result<()> {
    let at = |name: &str| folder.join(name);
    log.outcome(File::open(at("missing")));
    log.outcome(File::create(at("missing/file")));
    log.result(fs::create_dir_all(at("a/b/c")));
    log.result(fs::create_dir(at("a")));
    log.result(fs::write(at("a/file"), "x"));
    log.outcome(File::create_new(at("a/file")));
    log.outcome(File::create(at("a")));
    log.outcome(File::open(at("a/file/below")));
    log.result(fs::read(at("a")));
    log.result(sorted_names(&at("a")));
    log.result(sorted_names(&at("a/file")));
    log.result(fs::remove_dir(at("a")));
    log.result(fs::remove_file(at("a")));
    log.result(fs::rename(at("a"), at("a/b/inside")));
    log.result(fs::rename(at("a/file"), at("a/b")));
    log.result(fs::rename(at("a/b"), at("moved")));
    log.result(fs::metadata(at("a/file")).map(|found| (found.len(), found.is_file())));
    log.value(fs::canonicalize(at("moved/c/../../a"))? == fs::canonicalize(at("a"))?);

    for number in 0..2_000 {
        fs::write(at(&format!("moved/a-long-name-that-fills-the-buffer-{number}")), "")?;
    }
    log.result(sorted_names(&at("moved")).map(|names| names.len()));
    log.result(fs::remove_dir_all(at("moved")));
    log.outcome(
        tempfile::NamedTempFile::new_in(folder)?
            .persist_noclobber(at("a/file"))
            .map_err(|e| e.error),
    );
    log.result(sorted_names(folder));
    Ok(())
}

fn open_files_outlive_names(log: &mut Transcript, folder: &Path) -> io::Result<()> {
    let (old, new) = (folder.join("old"), folder.join("new"));
    fs::write(&old, "first")?;
    fs::write(&new, "second")?;
    let replaced = File::open(&new)?;
    fs::rename(&old, &new)?;
    let removed = File::open(&new)?;
    fs::remove_file(&new)?;
    log.result(io::read_to_string(replaced));
    log.result(io::read_to_string(removed));
    log.result(File::open(folder)?.sync_all());
    log.result(tempfile::tempfile_in(folder)?.write(b"anonymous"));
    Ok(())
}

fn locks(log: &mut Transcript, folder: &Path) -> io::Result<()> {
    let path = folder.join("lock");
    let (first, second) = (File::create(&path)?, File::open(&path)?);
    log.value(first.try_lock_shared());
    log.value(second.try_lock_shared());
    log.result(second.unlock());
    log.value(second.try_lock());
    let waiter = std::thread::spawn(move || second.lock());
    std::thread::sleep(std::time::Duration::from_millis(20));
    log.value(waiter.is_finished());
    drop(first);
    log.result(waiter.join().unwrap());
    Ok(())
}

fn range_locks(log: &mut Transcript, folder: &Path) -> io::Result<()> {
    let open = || File::options().read(true).append(true).create(true).open(folder.join("lock"));
    let (first, second) = (open()?, open()?);
    let call = |file: &File, command, kind: i32, l_start, l_len| {
        let mut lock = libc::flock { l_type: kind as i16, l_whence: 0, l_start, l_len, l_pid: 0 };
        match unsafe { libc::fcntl(file.as_raw_fd(), command, &mut lock) } {
            0 => Ok((lock.l_type, lock.l_start, lock.l_len)),
            _ => Err(io::Error::last_os_error()),
        }
    };
    log.result(call(&first, libc::F_OFD_SETLK, libc::F_WRLCK, 10, 0));
    log.result(call(&second, libc::F_OFD_SETLK, libc::F_WRLCK, 0, 10));
    log.result(call(&second, libc::F_OFD_SETLK, libc::F_RDLCK, 15, 1));
    log.result(call(&first, libc::F_OFD_SETLK, libc::F_UNLCK, 12, 8));
    log.result(call(&second, libc::F_OFD_SETLK, libc::F_RDLCK, 15, 1));
    log.result(call(&second, libc::F_OFD_GETLK, libc::F_RDLCK, 11, 2));
    log.result(call(&second, libc::F_OFD_GETLK, libc::F_RDLCK, 30, 2));
    log.value(second.try_lock());
    drop(first);
    log.result(call(&second, libc::F_OFD_GETLK, libc::F_WRLCK, 0, 0));
    Ok(())
}

/// These functions make their system calls inside the C library, where nothing can replace them.
fn c_streams(log: &mut Transcript, folder: &Path) -> io::Result<()> {
    let path = CString::new(folder.join("stream").to_str().unwrap())?;
    unsafe {
        let stream = libc::fopen(path.as_ptr(), c"w+".as_ptr());
        log.value(libc::fputs(c"one line\n".as_ptr(), stream) >= 0);
        libc::rewind(stream);
        let (mut line, mut capacity) = (libc::malloc(2).cast(), 2);
        log.value(libc::getline(&mut line, &mut capacity, stream));
        log.value(libc::malloc_usable_size(line.cast()) >= capacity);
        libc::free(line.cast());
        log.value(libc::fclose(stream));
    }
    log.result(fs::read_to_string(folder.join("stream")));
    Ok(())
}
