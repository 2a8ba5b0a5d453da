//! Applies random file operations to the simulated disk and to a real folder. Both must return the
//! same results and errors. The errors are those of Linux, so other systems do not run this test.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use proptest::prelude::*;
use proptest::test_runner::TestRunner;
use seedbed_extent::extent;
use seedbed_sim::control::FileSystemKind;
use seedbed_sim::{File, FileSystem, OpenFlags};

use crate::disk::host::{host, step};

const HANDLES: usize = 3;

#[derive(Clone, Debug)]
enum Call {
    Open { handle: usize, path: String, flags: OpenFlags },
    Close(usize),
    OnFile(usize, FileCall),
    ReadFile(String),
    WriteFile(String, Vec<u8>),
    Metadata(String),
    Rename(String, String),
    RemoveFile(String),
    CreateDir(String),
    CreateDirAll(String),
    ReadDir(String),
    RemoveDir(String),
    RemoveDirAll(String),
}

#[derive(Clone, Debug)]
enum FileCall {
    Read(usize),
    ReadAt(usize, u64),
    Write(Vec<u8>),
    WriteAt(Vec<u8>, u64),
    Seek(SeekFrom),
    SetLen(u64),
    Len,
    Sync,
}

/// Few names, so that calls often meet each other's files. A path never leaves the folder.
fn path() -> impl Strategy<Value = String> {
    let name = || prop::sample::select(vec!["a", "b", "c"]);
    let first = prop_oneof![
        6 => Just(String::new()),
        5 => name().prop_map(|name| format!("{name}/")),
        2 => (name(), name()).prop_map(|(one, two)| format!("{one}/{two}/")),
        1 => name().prop_map(|name| format!("./{name}//")),
        1 => name().prop_map(|name| format!("{name}/../")),
    ];
    let slash = prop_oneof![15 => Just(""), 1 => Just("/")];
    (first, name(), slash).prop_map(|(first, name, slash)| format!("{first}{name}{slash}"))
}

/// The combinations of flags that `std::fs::OpenOptions` accepts.
fn flags() -> impl Strategy<Value = OpenFlags> {
    let (read, write, append) = (OpenFlags::READ, OpenFlags::WRITE, OpenFlags::APPEND);
    prop::sample::select(vec![
        read,
        write,
        read | write,
        read | write | OpenFlags::CREATE,
        read | write | OpenFlags::CREATE_NEW,
        read | write | OpenFlags::TRUNCATE,
        read | append | OpenFlags::CREATE,
        write | OpenFlags::CREATE | OpenFlags::TRUNCATE,
        append,
    ])
}

fn bytes() -> impl Strategy<Value = Vec<u8>> {
    let len = prop_oneof![8 => 0..20_usize, 1 => 4000..9000_usize];
    (len, 1..=255_u8).prop_map(|(len, first)| {
        (0..len).map(|position| first.wrapping_add((position % 251) as u8)).collect()
    })
}

fn file_call() -> impl Strategy<Value = FileCall> {
    // The large offsets make a file sparse, and change how the simulated disk stores it.
    let offset = || prop_oneof![8 => 0..40_u64, 1 => 260_000..270_000_u64];
    let seek = prop_oneof![
        offset().prop_map(SeekFrom::Start),
        (-30..30_i64).prop_map(SeekFrom::Current),
        (-30..30_i64).prop_map(SeekFrom::End),
    ];
    prop_oneof![
        (0..30_usize).prop_map(FileCall::Read),
        (0..9000_usize, offset()).prop_map(|(len, offset)| FileCall::ReadAt(len, offset)),
        bytes().prop_map(FileCall::Write),
        (bytes(), offset()).prop_map(|(bytes, offset)| FileCall::WriteAt(bytes, offset)),
        seek.prop_map(FileCall::Seek),
        offset().prop_map(FileCall::SetLen),
        Just(FileCall::Len),
        Just(FileCall::Sync),
    ]
}

/// Versions of Linux differ in whether they check a trailing slash before they check that one path
/// is inside the other. Such renames therefore lose their slashes.
fn rename(from: String, to: String) -> Call {
    let (bare_from, bare_to) = (from.trim_end_matches('/'), to.trim_end_matches('/'));
    if bare_from.contains('/') || bare_to.contains('/') {
        return Call::Rename(bare_from.to_owned(), bare_to.to_owned());
    }
    Call::Rename(from, to)
}

fn call() -> impl Strategy<Value = Call> {
    prop_oneof![
        8 => (0..HANDLES, path(), flags())
            .prop_map(|(handle, path, flags)| Call::Open { handle, path, flags }),
        1 => (0..HANDLES).prop_map(Call::Close),
        16 => (0..HANDLES, file_call()).prop_map(|(handle, call)| Call::OnFile(handle, call)),
        1 => path().prop_map(Call::ReadFile),
        2 => (path(), bytes()).prop_map(|(path, bytes)| Call::WriteFile(path, bytes)),
        1 => path().prop_map(Call::Metadata),
        8 => (path(), path()).prop_map(|(from, to)| rename(from, to)),
        3 => path().prop_map(Call::RemoveFile),
        4 => path().prop_map(Call::CreateDir),
        2 => path().prop_map(Call::CreateDirAll),
        1 => path().prop_map(Call::ReadDir),
        2 => path().prop_map(Call::RemoveDir),
        // With `..`, the removal could cut its own path halfway.
        1 => path().prop_map(|path| Call::RemoveDirAll(path.replace("../", ""))),
    ]
}

/// The result of a call that succeeded.
#[derive(Debug, PartialEq)]
enum Returned {
    Nothing,
    Number(u64),
    Bytes(Vec<u8>),
    Directory,
    Names(Vec<String>),
}

fn nothing((): ()) -> Returned {
    Returned::Nothing
}

fn size(len: u64, is_dir: bool) -> Returned {
    if is_dir { Returned::Directory } else { Returned::Number(len) }
}

fn read_with(
    len: usize,
    read: impl FnOnce(&mut [u8]) -> io::Result<usize>,
) -> io::Result<Returned> {
    let mut buffer = vec![0; len];
    let count = read(&mut buffer)?;
    buffer.truncate(count);
    Ok(Returned::Bytes(buffer))
}

/// One of the two file systems under test.
trait Side {
    fn apply(&mut self, call: &Call) -> io::Result<Returned>;
}

struct Real {
    root: PathBuf,
    handles: [Option<fs::File>; HANDLES],
}

impl Side for Real {
    fn apply(&mut self, call: &Call) -> io::Result<Returned> {
        let at = |path: &str| self.root.join(path);
        match call {
            Call::Open { handle, path, flags } => {
                let file = fs::OpenOptions::new()
                    .read(flags.contains(OpenFlags::READ))
                    .write(flags.contains(OpenFlags::WRITE))
                    .append(flags.contains(OpenFlags::APPEND))
                    .create(flags.contains(OpenFlags::CREATE))
                    .create_new(flags.contains(OpenFlags::CREATE_NEW))
                    .truncate(flags.contains(OpenFlags::TRUNCATE))
                    .open(at(path))?;
                self.handles[*handle] = Some(file);
                Ok(Returned::Nothing)
            }
            Call::Close(handle) => {
                self.handles[*handle] = None;
                Ok(Returned::Nothing)
            }
            Call::OnFile(handle, call) => match &mut self.handles[*handle] {
                Some(file) => on_real_file(file, call),
                None => Ok(Returned::Nothing),
            },
            Call::ReadFile(path) => fs::read(at(path)).map(Returned::Bytes),
            Call::WriteFile(path, bytes) => fs::write(at(path), bytes).map(nothing),
            Call::Metadata(path) => fs::metadata(at(path)).map(|got| size(got.len(), got.is_dir())),
            Call::Rename(from, to) => fs::rename(at(from), at(to)).map(nothing),
            Call::RemoveFile(path) => fs::remove_file(at(path)).map(nothing),
            Call::CreateDir(path) => fs::create_dir(at(path)).map(nothing),
            Call::CreateDirAll(path) => fs::create_dir_all(at(path)).map(nothing),
            Call::ReadDir(path) => {
                let mut names = Vec::new();
                for entry in fs::read_dir(at(path))? {
                    names.push(entry?.file_name().into_string().unwrap());
                }
                names.sort();
                Ok(Returned::Names(names))
            }
            Call::RemoveDir(path) => fs::remove_dir(at(path)).map(nothing),
            Call::RemoveDirAll(path) => fs::remove_dir_all(at(path)).map(nothing),
        }
    }
}

fn on_real_file(file: &mut fs::File, call: &FileCall) -> io::Result<Returned> {
    let count = |count: usize| Returned::Number(count as u64);
    let metadata = file.metadata()?;
    match call {
        FileCall::Read(len) => read_with(*len, |buffer| file.read(buffer)),
        FileCall::ReadAt(len, offset) => read_with(*len, |buffer| file.read_at(buffer, *offset)),
        FileCall::Write(bytes) => file.write(bytes).map(count),
        FileCall::WriteAt(bytes, offset) => file.write_at(bytes, *offset).map(count),
        // The positions in a directory differ between real file systems.
        FileCall::Seek(_) if metadata.is_dir() => Ok(Returned::Nothing),
        FileCall::Seek(to) => file.seek(*to).map(Returned::Number),
        FileCall::SetLen(len) => file.set_len(*len).map(nothing),
        FileCall::Len => Ok(size(metadata.len(), metadata.is_dir())),
        // A real sync is slow, and changes nothing that a call can see.
        FileCall::Sync => Ok(Returned::Nothing),
    }
}

struct Simulated {
    files: FileSystem,
    handles: [Option<File>; HANDLES],
}

impl Side for Simulated {
    fn apply(&mut self, call: &Call) -> io::Result<Returned> {
        let files = &self.files;
        let result = match call {
            Call::Open { handle, path, flags } => {
                self.handles[*handle] = Some(files.open(path, *flags)?);
                Ok(Returned::Nothing)
            }
            Call::Close(handle) => {
                self.handles[*handle] = None;
                Ok(Returned::Nothing)
            }
            Call::OnFile(handle, call) => match &mut self.handles[*handle] {
                Some(file) => return on_simulated_file(file, call),
                None => Ok(Returned::Nothing),
            },
            Call::ReadFile(path) => files.read(path).map(Returned::Bytes),
            Call::WriteFile(path, bytes) => files.write(path, bytes).map(nothing),
            Call::Metadata(path) => files.metadata(path).map(|got| size(got.len, got.is_dir)),
            Call::Rename(from, to) => files.rename(from, to).map(nothing),
            Call::RemoveFile(path) => files.remove_file(path).map(nothing),
            Call::CreateDir(path) => files.create_dir(path).map(nothing),
            Call::CreateDirAll(path) => files.create_dir_all(path).map(nothing),
            Call::ReadDir(path) => files.read_dir(path).map(|entries| {
                Returned::Names(entries.into_iter().map(|entry| entry.name).collect())
            }),
            Call::RemoveDir(path) => files.remove_dir(path).map(nothing),
            Call::RemoveDirAll(path) => files.remove_dir_all(path).map(nothing),
        };
        Ok(result?)
    }
}

fn on_simulated_file(file: &mut File, call: &FileCall) -> io::Result<Returned> {
    let count = |count: usize| Returned::Number(count as u64);
    let metadata = file.metadata()?;
    match call {
        FileCall::Read(len) => read_with(*len, |buffer| file.read(buffer)),
        FileCall::ReadAt(len, offset) => read_with(*len, |into| Ok(file.read_at(into, *offset)?)),
        FileCall::Write(bytes) => file.write(bytes).map(count),
        FileCall::WriteAt(bytes, offset) => Ok(count(file.write_at(bytes, *offset)?)),
        FileCall::Seek(_) if metadata.is_dir => Ok(Returned::Nothing),
        FileCall::Seek(to) => file.seek(*to).map(Returned::Number),
        FileCall::SetLen(len) => Ok(file.set_len(*len).map(nothing)?),
        FileCall::Len => Ok(size(metadata.len, metadata.is_dir)),
        FileCall::Sync => Ok(file.sync().map(nothing)?),
    }
}

/// Reduces an error to its kind. `EBADF` has no public kind.
fn kind_of(error: io::Error) -> io::ErrorKind {
    const EBADF: i32 = 9;
    if error.raw_os_error() == Some(EBADF) { io::ErrorKind::Other } else { error.kind() }
}

/// Lists everything below `directory`: each path, with the result of reading it.
fn contents(side: &mut dyn Side, directory: &Path) -> Vec<(PathBuf, Returned)> {
    let text = |path: &Path| path.to_str().unwrap().to_owned();
    let Ok(Returned::Names(names)) = side.apply(&Call::ReadDir(text(directory))) else {
        panic!("cannot list {directory:?}");
    };
    let mut found = Vec::new();
    for path in names.iter().map(|name| directory.join(name)) {
        match side.apply(&Call::ReadFile(text(&path))) {
            Ok(bytes) => found.push((path, bytes)),
            Err(_) => {
                found.extend(contents(side, &path));
                found.push((path, Returned::Directory));
            }
        }
    }
    found
}

/// Returns the kinds of the errors that occurred.
fn compare(calls: &[Call]) -> BTreeSet<io::ErrorKind> {
    let folder = tempfile::tempdir().unwrap();
    let mut real = Real { root: folder.path().to_owned(), handles: Default::default() };
    let mut host = host(FileSystemKind::Posix);
    let files = step(&mut host, FileSystem::clone);
    let mut simulated = Simulated { files, handles: Default::default() };
    let mut errors = BTreeSet::new();
    for call in calls {
        let expected = real.apply(call).map_err(kind_of);
        let result = step(&mut host, |_| simulated.apply(call)).map_err(kind_of);
        assert_eq!(result, expected, "{call:?}");
        errors.extend(result.err());
    }
    let expected = contents(&mut real, Path::new("."));
    assert_eq!(step(&mut host, |_| contents(&mut simulated, Path::new("."))), expected);

    // After a full sync, a power failure must keep the same tree.
    step(&mut host, FileSystem::sync_all).unwrap();
    host.crash(seedbed_sim::CrashModel::Strict);
    host.boot();
    simulated.files = step(&mut host, FileSystem::clone);
    assert_eq!(step(&mut host, |_| contents(&mut simulated, Path::new("."))), expected);
    errors
}

#[test]
fn the_simulated_disk_and_a_real_folder_give_the_same_results() {
    let config =
        ProptestConfig { cases: extent(100, 300), failure_persistence: None, ..Default::default() };
    let errors = std::cell::RefCell::new(BTreeSet::new());
    let result = TestRunner::new(config).run(&prop::collection::vec(call(), 1..120), |calls| {
        errors.borrow_mut().extend(compare(&calls));
        Ok(())
    });
    result.unwrap_or_else(|error| panic!("{error}"));
    let expected = [
        io::ErrorKind::NotFound,
        io::ErrorKind::AlreadyExists,
        io::ErrorKind::NotADirectory,
        io::ErrorKind::IsADirectory,
        io::ErrorKind::DirectoryNotEmpty,
        io::ErrorKind::InvalidInput,
        io::ErrorKind::Other,
    ];
    assert_eq!(errors.into_inner(), expected.into(), "the calls must reach every error");
}
