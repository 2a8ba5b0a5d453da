//! The namespaces and the file tree of a host.
//!
//! | path | content |
//! |---|---|
//! | `/seedbed/data` | the working directory, which stands for the simulated disk |
//! | `/seedbed/up3`, `/seedbed/tools` | the project and the programs, read-only; see `layout.rs` |
//! | `/etc/hosts`, `/etc/resolv.conf` | the own host, and the name server for all others |
//! | `/tmp`, `/dev/shm`, `/seedbed/home` | empty and writable |
//! | `/proc`, `/sys`, `/dev` | a few fixed files |
//! | all others | the real machine, read-only |
//!
//! A container has a second root inside this one; see `calls/files/container`.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::Signal;
use nix::sys::wait::{WaitStatus, waitpid};
use nix::unistd::{chdir, chroot, getegid, geteuid};
use seedbed_linux::machine::USER_ID;
use seedbed_sim::runtime::net::NAME_SERVER;

use super::cannot;
use super::layout::{Layout, MovedFolder, PARENT_MOUNT, PARENTS_FOLDER, is_root};
use super::native::kernel;
use crate::wire::{DATA_FOLDER, HOME_FOLDER, Launch};

/// The file that holds the clock page.
pub(super) const CLOCK_FILE: &str = "/seedbed/clock";
/// The mount points that do not show the real machine. Each writable one holds up to 1 GiB.
pub(super) const PRIVATE_MOUNTS: [&str; 7] =
    ["/", "/proc", "/tmp", "/dev/shm", "/seedbed", PARENTS_FOLDER, DATA_FOLDER];

/// The new root is built over this folder, which every system has and no program needs.
const STAGE: &str = "/sys";
pub(super) const NONE: Option<&str> = None;

/// Enters new namespaces, and returns in a child that is process 1 there. Process ids therefore
/// repeat, and all programs die with that child. The parent only waits for it.
pub(super) fn enter_namespaces() -> Result<(), String> {
    let (user, group) = (geteuid(), getegid());
    let namespaces = CloneFlags::CLONE_NEWUSER
        | CloneFlags::CLONE_NEWPID
        | CloneFlags::CLONE_NEWNS
        | CloneFlags::CLONE_NEWNET
        | CloneFlags::CLONE_NEWIPC;
    unshare(namespaces).map_err(|error| match error {
        // The usual text of this error speaks of a full disk.
        Errno::ENOSPC => {
            "cannot create user namespaces: a limit such as `user.max_user_namespaces` \
                          is too low"
                .to_owned()
        }
        _ => cannot("create user namespaces")(error),
    })?;
    fs::write("/proc/self/setgroups", "deny")
        .and_then(|()| fs::write("/proc/self/uid_map", format!("{USER_ID} {user} 1")))
        .and_then(|()| fs::write("/proc/self/gid_map", format!("{USER_ID} {group} 1")))
        .map_err(cannot("map the user into its namespace"))?;

    let child = kernel::fork().map_err(cannot("fork"))?;
    // If seedbed has died before this call, the closed channel ends the supervisor instead.
    set_pdeathsig(Signal::SIGKILL).map_err(cannot("bind the supervisor to its parent"))?;
    let Some(child) = child else { return Ok(()) };
    loop {
        match waitpid(child, None) {
            Err(Errno::EINTR) => {}
            Ok(WaitStatus::Exited(_, code)) => kernel::exit(code),
            _ => kernel::exit(1),
        }
    }
}

/// Builds the host's file tree, and makes it the root.
pub(super) fn build_root(
    layout: &Layout,
    cpus: u32,
    etc_files: &[(&str, String)],
) -> Result<(), String> {
    let private = MsFlags::MS_REC | MsFlags::MS_PRIVATE;
    mount(NONE, "/", NONE, private, NONE).map_err(cannot("make the mounts private"))?;
    mount_memory("/").map_err(cannot("mount a tmpfs"))?;
    add_real_machine().map_err(cannot("mount the real folders"))?;
    add_devices().map_err(cannot("mount the devices"))?;
    let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV | MsFlags::MS_NOEXEC;
    mount(Some("proc"), &staged("/proc"), Some("proc"), flags, NONE)
        .map_err(cannot("mount /proc"))?;
    add_hardware_files(cpus).map_err(cannot("describe the simulated hardware"))?;
    replace_etc_files(etc_files).map_err(cannot("replace /etc/hosts and /etc/resolv.conf"))?;
    kernel::make_read_only(Path::new(STAGE))
        .map_err(cannot("make the mounts read-only, which needs Linux 5.12"))?;

    add_writable_folders(&layout.needed).map_err(cannot("mount the writable folders"))?;
    add_moved_folders(&layout.moved).map_err(cannot("mount the project's folder"))?;
    chroot(STAGE).and_then(|()| chdir(DATA_FOLDER)).map_err(cannot("change the root"))
}

/// The place of an absolute path while the new root is built.
fn staged(path: impl AsRef<Path>) -> PathBuf {
    let path = path.as_ref();
    Path::new(STAGE).join(path.strip_prefix("/").unwrap_or(path))
}

fn mount_memory(path: &str) -> io::Result<()> {
    mount_tmpfs(&staged(path))
}

pub(super) fn mount_tmpfs(target: &Path) -> io::Result<()> {
    let options = Some("size=1g,nr_inodes=1m,mode=755");
    Ok(mount(Some("tmpfs"), target, Some("tmpfs"), MsFlags::empty(), options)?)
}

pub(super) fn remount_tmpfs(target: &Path, bytes: Option<u64>, flags: MsFlags) -> io::Result<()> {
    // A size of 0 would mean no limit.
    let options = bytes.map(|bytes| format!("size={}", bytes.max(1)));
    Ok(mount(NONE, target, NONE, MsFlags::MS_REMOUNT | flags, options.as_deref())?)
}

pub(super) fn bind(source: &Path, target: &Path) -> io::Result<()> {
    Ok(mount(Some(source), target, NONE, MsFlags::MS_BIND | MsFlags::MS_REC, NONE)?)
}

/// Shows a real file, folder or link at the same path in the new root.
fn expose(path: &Path) -> io::Result<()> {
    expose_at(path, &staged(path))
}

pub(super) fn expose_at(path: &Path, target: &Path) -> io::Result<()> {
    if path.is_symlink() {
        return symlink(fs::read_link(path)?, target);
    }
    if path.is_dir() {
        fs::create_dir(target)?;
    } else {
        File::create(target)?;
    }
    bind(path, target)
}

fn add_real_machine() -> io::Result<()> {
    for replaced in ["/proc", "/sys", "/dev", "/tmp", "/seedbed"] {
        fs::create_dir(staged(replaced))?;
    }
    expose_missing_entries("/")
}

/// Shows the entries of a real folder that the new root does not have yet.
fn expose_missing_entries(folder: &str) -> io::Result<()> {
    let mut paths = BTreeSet::new();
    for entry in fs::read_dir(folder)? {
        paths.insert(entry?.path());
    }
    paths.retain(|path| !staged(path).exists());
    for path in paths {
        match expose(&path) {
            // The user cannot read such a folder outside either.
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {}
            result => result?,
        }
    }
    Ok(())
}

fn add_devices() -> io::Result<()> {
    for name in ["null", "zero", "full", "random", "urandom"] {
        expose(&Path::new("/dev").join(name))?;
    }
    symlink("/proc/self/fd", staged("/dev/fd"))?;
    for (number, name) in ["stdin", "stdout", "stderr"].into_iter().enumerate() {
        symlink(format!("/proc/self/fd/{number}"), staged("/dev").join(name))?;
    }
    fs::create_dir(staged("/dev/shm"))
}

/// Writes the files from which programs learn the number of cores.
fn add_hardware_files(cpus: u32) -> io::Result<()> {
    let folder = staged("/sys/devices/system/cpu");
    fs::create_dir_all(&folder)?;
    for name in ["online", "possible", "present"] {
        fs::write(folder.join(name), format!("0-{}\n", cpus - 1))?;
    }
    Ok(())
}

/// The names and texts of files in `/etc`. As in a container, resolvers ask the name server for all
/// names but the host's own.
pub(super) fn resolver_files(launch: &Launch) -> Vec<(&'static str, String)> {
    let Some(address) = launch.address else { return Vec::new() };
    vec![
        ("hosts", format!("127.0.0.1 localhost\n{address} {}\n", launch.host_name)),
        ("nsswitch.conf", "passwd: files\ngroup: files\nhosts: files dns\n".to_owned()),
        ("resolv.conf", format!("nameserver {}\noptions edns0 ndots:0\n", NAME_SERVER.ip())),
    ]
}

fn replace_etc_files(files: &[(&str, String)]) -> io::Result<()> {
    // A file may be a link, whose target must be found in the new root.
    let mount_point = |name: &str| {
        let target = staged(fs::canonicalize(Path::new("/etc").join(name)).ok()?);
        target.is_file().then_some(target)
    };
    let mount_points: Option<Vec<_>> = files.iter().map(|(name, _)| mount_point(name)).collect();
    let Some(mount_points) = mount_points else { return rebuild_etc(files) };
    for ((name, text), target) in files.iter().zip(mount_points) {
        let source = staged("/sys").join(name);
        fs::write(&source, text)?;
        bind(&source, &target)?;
    }
    Ok(())
}

/// Adds files to `/etc` that the real machine may lack. It takes one mount for each other entry.
fn rebuild_etc(files: &[(&str, String)]) -> io::Result<()> {
    mount_memory("/etc")?;
    for (name, text) in files {
        fs::write(staged("/etc").join(name), text)?;
    }
    expose_missing_entries("/etc")
}

fn add_writable_folders(needed: &[PathBuf]) -> io::Result<()> {
    for path in ["/tmp", "/dev/shm", "/seedbed"] {
        mount_memory(path)?;
    }
    fs::create_dir(staged(HOME_FOLDER))?;
    fs::create_dir(staged(DATA_FOLDER))?;
    mount_memory(DATA_FOLDER)?;
    for path in needed_in_tmp(needed)? {
        expose(&path)?;
        if !path.is_symlink() {
            kernel::make_read_only(&staged(path))?;
        }
    }
    Ok(())
}

fn add_moved_folders(folders: &[MovedFolder]) -> io::Result<()> {
    // With a mount of their own, the links do not shift the inode numbers of other files.
    fs::create_dir(staged(PARENTS_FOLDER))?;
    mount_memory(PARENTS_FOLDER)?;
    for MovedFolder { real, inside, .. } in folders {
        let target = staged(inside);
        fs::create_dir_all(target.parent().expect("a folder in the stage"))?;
        if is_root(real) {
            // A mount would show the real `/proc` and `/dev`.
            symlink("/", target)?;
            continue;
        }
        fs::create_dir_all(&target)?;
        match bind(real, &target) {
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {}
            result => result.and_then(|()| Ok(kernel::make_read_only(&target)?))?,
        }
    }
    for folder in folders {
        if let Some(stand_in) = &folder.stand_in {
            link_entries(&folder.real, &staged(stand_in))?;
        }
    }
    Ok(kernel::make_read_only(&staged(PARENTS_FOLDER))?)
}

/// Fills the stand-in for a parent of the project.
fn link_entries(parent: &Path, stand_in: &Path) -> io::Result<()> {
    /// A larger folder, such as a crowded `/tmp`, would slow down each boot. It seems empty.
    const ENTRIES_MAX: usize = 1_000;

    let entries = fs::read_dir(parent).into_iter().flatten().flatten().take(ENTRIES_MAX + 1);
    let names = Vec::from_iter(entries.map(|entry| entry.file_name()));
    if names.len() > ENTRIES_MAX {
        return Ok(());
    }
    for name in names {
        match symlink(Path::new("..").join(PARENT_MOUNT).join(&name), stand_in.join(name)) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            result => result?,
        }
    }
    Ok(())
}

/// The entries of the real `/tmp` that contain a needed path. A script directly in `/tmp` may
/// import its neighbours, so all files with its extension count.
fn needed_in_tmp(needed: &[PathBuf]) -> io::Result<BTreeSet<PathBuf>> {
    let tmp = Path::new("/tmp");
    let resolved = needed.iter().filter_map(|path| fs::canonicalize(path).ok());
    let mut entries = BTreeSet::new();
    for path in needed.iter().cloned().chain(resolved) {
        let first = path.strip_prefix(tmp).ok().and_then(|rest| rest.iter().next());
        let Some(entry) = first.map(|name| tmp.join(name)).filter(|entry| entry.exists()) else {
            continue;
        };
        if entry.is_file() && entry.extension().is_some() {
            let neighbours = fs::read_dir(tmp)?.flatten().map(|neighbour| neighbour.path());
            entries.extend(neighbours.filter(|other| other.extension() == entry.extension()));
        }
        entries.insert(entry);
    }
    Ok(entries)
}
