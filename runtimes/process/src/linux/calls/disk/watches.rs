//! inotify(7).
//!
//! Each change of a file reaches its mirror, so the real kernel knows which events it causes. The
//! supervisor owns the real instance, and the program has a stand-in. That lets the supervisor drop
//! the events of its own work, and replace the cookies, which the whole machine shares.

use std::collections::VecDeque;
use std::os::unix::ffi::OsStringExt;

use nix::errno::Errno;
use nix::libc;
use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify, InotifyEvent, WatchDescriptor};
use seedbed_linux::files::PathArgument;
use syscalls::Sysno;

use super::locate::Located;
use crate::linux::calls::stand_ins::StandInKind;
use crate::linux::calls::{Call, CallResult, Outcome, SUCCESS};
use crate::linux::supervisor::Supervisor;

const HEADER_BYTES: usize = size_of::<libc::inotify_event>();
/// `fs.inotify.max_queued_events`
const EVENTS_MAX: usize = 16_384;
const REAL_LIMIT: &str = "more of inotify than `fs.inotify` of this machine allows";

/// One instance.
#[derive(Debug)]
pub(in crate::linux::calls) struct Watcher {
    real: Inotify,
    /// The program's number for a watch is its index plus 1.
    watches: Vec<Watch>,
    /// The real cookie of the latest rename.
    latest_cookie: u32,
    renames: u32,
    /// The unread events, encoded.
    queue: VecDeque<Vec<u8>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Watch {
    Real(WatchDescriptor),
    /// A read-only file of this machine, by device and inode. Its real events would not repeat.
    Silent([u64; 2]),
    Removed,
}

impl Watcher {
    fn number_of(&self, watch: Watch) -> Option<usize> {
        self.watches.iter().rposition(|own| *own == watch).map(|index| index + 1)
    }

    fn take_real_events(&self) -> Vec<InotifyEvent> {
        std::iter::from_fn(|| self.real.read_events().ok()).flatten().collect()
    }

    /// Moves the real events to the queue. Returns whether it has grown.
    pub(in crate::linux::calls) fn collect(&mut self) -> bool {
        let known = self.queue.len();
        for event in self.take_real_events() {
            let Some(number) = self.number_of(Watch::Real(event.wd)) else { continue };
            if event.cookie != 0 && event.cookie != self.latest_cookie {
                self.latest_cookie = event.cookie;
                self.renames += 1;
            }
            let cookie = if event.cookie == 0 { 0 } else { self.renames };
            let name = event.name.unwrap_or_default().into_vec();
            self.push([number as u32, event.mask.bits(), cookie], name);
        }
        self.queue.len() > known
    }

    fn push(&mut self, mut header: [u32; 3], mut name: Vec<u8>) {
        if self.queue.len() >= EVENTS_MAX {
            header = [u32::MAX, libc::IN_Q_OVERFLOW, 0];
            name.clear();
        }
        if !name.is_empty() {
            name.resize((name.len() + 1).next_multiple_of(HEADER_BYTES), 0);
        }
        let length = (name.len() as u32).to_ne_bytes();
        let record = [header.map(u32::to_ne_bytes).as_flattened(), &length, &name].concat();
        // Linux merges an event with an equal one before it.
        if self.queue.back() != Some(&record) {
            self.queue.push_back(record);
        }
    }

    /// Takes the events that fit.
    pub(in crate::linux::calls) fn read(&mut self, room: usize) -> nix::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        while self.queue.front().is_some_and(|next| bytes.len() + next.len() <= room) {
            bytes.extend(self.queue.pop_front().expect("it has an event"));
        }
        if bytes.is_empty() && self.has_events() { Err(Errno::EINVAL) } else { Ok(bytes) }
    }

    pub(in crate::linux::calls) fn has_events(&self) -> bool {
        !self.queue.is_empty()
    }

    fn remove(&mut self, number: u32) -> nix::Result<()> {
        let index = number.checked_sub(1).ok_or(Errno::EINVAL)? as usize;
        let watch = self.watches.get_mut(index).ok_or(Errno::EINVAL)?;
        match std::mem::replace(watch, Watch::Removed) {
            Watch::Real(real) => self.real.rm_watch(real)?,
            Watch::Silent(_) => {}
            Watch::Removed => return Err(Errno::EINVAL),
        }
        self.push([number, libc::IN_IGNORED, 0], Vec::new());
        Ok(())
    }
}

impl Supervisor {
    pub(in crate::linux::calls) fn watch_call(&mut self, call: &Call) -> Option<CallResult> {
        let [first, second, third, ..] = call.arguments;
        Some(match call.name {
            Sysno::inotify_init => self.create_watcher(call, 0),
            Sysno::inotify_init1 => self.create_watcher(call, first as i32),
            Sysno::inotify_add_watch => self.add_watch(call),
            Sysno::inotify_rm_watch => {
                self.watcher(call).and_then(|watcher| watcher.remove(second as u32)).and(SUCCESS)
            }
            Sysno::ioctl if second as u32 == libc::FIONREAD as u32 => {
                let bytes: usize = self.watcher(call).ok()?.queue.iter().map(Vec::len).sum();
                call.thread.write(third, &(bytes as u32).to_ne_bytes()).and(SUCCESS)
            }
            _ => return None,
        })
    }

    fn create_watcher(&mut self, call: &Call, flags: i32) -> CallResult {
        let real = Inotify::init(InitFlags::IN_NONBLOCK | InitFlags::IN_CLOEXEC);
        let real = real.map_err(|_| self.lack(REAL_LIMIT))?;
        let (watches, queue) = Default::default();
        let watcher = Watcher { real, watches, latest_cookie: 0, renames: 0, queue };
        Ok(self.create_stand_in(call, flags, StandInKind::Watcher(watcher))?.1)
    }

    fn watcher(&mut self, call: &Call) -> nix::Result<&mut Watcher> {
        let id = self.find_stand_in(call)?;
        self.stand_ins.get(id).watcher().ok_or(Errno::EINVAL)
    }

    fn add_watch(&mut self, call: &Call) -> CallResult {
        let mask = AddWatchFlags::from_bits_retain(call.arguments[2] as u32);
        let follows = !mask.contains(AddWatchFlags::IN_DONT_FOLLOW);
        let flags = if follows { 0 } else { libc::AT_SYMLINK_NOFOLLOW };
        let path =
            PathArgument::read(&call.thread, libc::AT_FDCWD as u64, call.arguments[1], flags);
        let found = Located::find(call, &self.file_result(path)?)?;
        self.unwatched(|supervisor| supervisor.unbind(&found));
        let file = found.look_up()?;
        let watch = if self.data.writable_devices.contains(&file.st_dev) {
            match self.watcher(call)?.real.add_watch(&found.path(), mask) {
                Err(Errno::ENOSPC) => return self.refuse(REAL_LIMIT),
                real => Watch::Real(real?),
            }
        } else {
            Watch::Silent(super::identity_of(&file))
        };
        let watcher = self.watcher(call)?;
        let number = watcher.number_of(watch).unwrap_or_else(|| {
            watcher.watches.push(watch);
            watcher.watches.len()
        });
        Ok(Outcome::Return(number as i64))
    }

    /// Passes the events so far to the program.
    pub(in crate::linux) fn collect_file_events(&mut self) {
        if self.stand_ins.collect_file_events() {
            self.epoch += 1;
        }
    }

    /// Does work on the mirror that the program has not asked for, and so must not see.
    pub(in crate::linux) fn unwatched<T>(&mut self, work: impl FnOnce(&mut Supervisor) -> T) -> T {
        self.collect_file_events();
        let result = work(self);
        for watcher in self.stand_ins.watchers() {
            watcher.take_real_events();
        }
        result
    }
}
