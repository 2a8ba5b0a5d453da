//! The descriptors of `signalfd`, `timerfd_create` and `inotify_init`.
//!
//! A real timerfd follows the real clock. A real signalfd is ready for the process that polls it,
//! which would be the supervisor. So a pipe *stands in* for each. It holds one byte while the
//! descriptor is ready, and the supervisor answers all reads.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::offset_of;
use std::os::fd::OwnedFd;

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, OFlag, fcntl, open};
use nix::libc;
use nix::poll::PollFlags;
use nix::sys::stat::{Mode, fstat};
use nix::unistd::{mkfifo, read, unlink, write};
use syscalls::Sysno;

use super::disk::{Watcher, own_path};
use super::polling::readiness;
use super::signals::SignalSets;
use super::transfer::buffers_of;
use super::{Call, CallResult, Outcome};
use crate::linux::image::{SCRATCH_ADDRESS, SCRATCH_BYTES};
use crate::linux::native::signals;
use crate::linux::supervisor::Supervisor;
use crate::linux::tracee::{Registers, Tracee};

/// The name of a file that the supervisor hands to a program. It exists only during one call.
pub(super) const HANDOVER_FILE: &str = "/seedbed/handover";
const RECORD_BYTES: usize = size_of::<libc::signalfd_siginfo>();

/// Stand-ins are numbered in the order of their creation.
pub(super) type StandInId = u64;

#[derive(Debug)]
pub(super) enum StandInKind {
    Signals {
        mask: u64,
        /// The processes that may have a descriptor of it.
        users: BTreeSet<Tracee>,
    },
    Timer {
        /// The expirations that the program has not read.
        expirations: u64,
    },
    Watcher(Watcher),
}

#[derive(Debug)]
pub(super) struct StandIn {
    pub(super) kind: StandInKind,
    writer: OwnedFd,
    /// The device and the inode of the pipe.
    identity: [u64; 2],
    is_ready: bool,
}

impl StandIn {
    /// Whether the program has closed all its descriptors.
    fn is_closed(&self) -> bool {
        readiness(&self.writer, PollFlags::POLLOUT).contains(PollFlags::POLLERR)
    }

    fn set_ready(&mut self, is_ready: bool) {
        if std::mem::replace(&mut self.is_ready, is_ready) == is_ready {
            return;
        }
        // These calls fail only if the program has closed the pipe.
        if is_ready {
            let _ = write(&self.writer, &[0]);
        } else {
            let reader = open(&own_path(&self.writer), OFlag::O_NONBLOCK, Mode::empty());
            let _ = reader.and_then(|reader| read(reader, &mut [0]));
        }
    }

    /// Takes the unread expirations of a timer.
    pub(super) fn take_expirations(&mut self) -> u64 {
        self.set_ready(false);
        match &mut self.kind {
            StandInKind::Timer { expirations } => std::mem::take(expirations),
            StandInKind::Signals { .. } | StandInKind::Watcher(_) => 0,
        }
    }

    pub(super) fn add_expirations(&mut self, count: u64) {
        if let StandInKind::Timer { expirations } = &mut self.kind {
            *expirations += count;
            self.set_ready(true);
        }
    }

    pub(super) fn watcher(&mut self) -> Option<&mut Watcher> {
        match &mut self.kind {
            StandInKind::Watcher(watcher) => Some(watcher),
            _ => None,
        }
    }

    /// The mask of a signalfd that this process may use.
    fn mask_for(&self, process: Tracee) -> Option<u64> {
        match &self.kind {
            StandInKind::Signals { mask, users } if users.contains(&process) => Some(*mask),
            _ => None,
        }
    }
}

#[derive(Debug, Default)]
pub(in crate::linux) struct StandIns {
    all: BTreeMap<StandInId, StandIn>,
    created: StandInId,
}

impl StandIns {
    pub(super) fn get(&mut self, id: StandInId) -> &mut StandIn {
        self.all.get_mut(&id).expect("an open stand-in")
    }

    pub(super) fn watchers(&mut self) -> impl Iterator<Item = &mut Watcher> {
        self.all.values_mut().filter_map(StandIn::watcher)
    }

    /// Returns whether any watcher has a new event.
    pub(super) fn collect_file_events(&mut self) -> bool {
        let mut has_news = false;
        for stand_in in self.all.values_mut() {
            let Some(watcher) = stand_in.watcher() else { continue };
            let (has_grown, has_events) = (watcher.collect(), watcher.has_events());
            if has_grown {
                // An edge-triggered `epoll` reports each new event.
                stand_in.set_ready(false);
            }
            has_news |= has_events && !stand_in.is_ready;
            stand_in.set_ready(has_events);
        }
        has_news
    }

    pub(in crate::linux) fn inherit(&mut self, parent: Tracee, child: Tracee) {
        for stand_in in self.all.values_mut() {
            if let StandInKind::Signals { users, .. } = &mut stand_in.kind
                && users.contains(&parent)
            {
                users.insert(child);
            }
        }
    }

    /// Lets the next poll see a new edge, because another signal has arrived.
    pub(super) fn rearm(&mut self, process: Tracee) {
        for stand_in in self.all.values_mut().filter(|file| file.mask_for(process).is_some()) {
            stand_in.set_ready(false);
        }
    }
}

impl Supervisor {
    pub(super) fn stand_in_call(&mut self, call: &Call) -> Option<CallResult> {
        match call.name {
            Sysno::signalfd => Some(self.set_up_signal_file(call, 0)),
            Sysno::signalfd4 => Some(self.set_up_signal_file(call, call.arguments[3] as i32)),
            _ if self.stand_ins.all.is_empty() => None,
            Sysno::read | Sysno::readv => {
                let id = self.find_stand_in(call).ok()?;
                Some(self.read_stand_in(call, id))
            }
            Sysno::epoll_wait
            | Sysno::epoll_pwait
            | Sysno::epoll_pwait2
            | Sysno::poll
            | Sysno::ppoll
            | Sysno::select
            | Sysno::pselect6 => {
                self.update_signal_files(call);
                None
            }
            _ => None,
        }
    }

    /// The stand-in that the first argument names.
    pub(super) fn find_stand_in(&self, call: &Call) -> nix::Result<StandInId> {
        let file = self.open_file(call, call.arguments[0])?.status;
        let mut all = self.stand_ins.all.iter();
        let found = all.find(|(_, stand_in)| stand_in.identity == [file.st_dev, file.st_ino]);
        found.map(|(id, _)| *id).ok_or(Errno::EINVAL)
    }

    /// Makes the caller open [`HANDOVER_FILE`] in place of its call. Returns the descriptor.
    pub(super) fn hand_over_file(&mut self, call: &Call, flags: i32) -> nix::Result<i64> {
        call.thread.write(SCRATCH_ADDRESS, format!("{HANDOVER_FILE}\0").as_bytes())?;
        let orig_rax = Sysno::open.id() as u64;
        let open =
            Registers { orig_rax, rdi: SCRATCH_ADDRESS, rsi: flags as u64, ..call.registers };
        let result = self.execute(call, Some(open));
        unlink(HANDOVER_FILE)?;
        if result < 0 { Err(Errno::from_raw(-result as i32)) } else { Ok(result) }
    }

    /// Returns the new stand-in, and the outcome of the call that creates it.
    pub(super) fn create_stand_in(
        &mut self,
        call: &Call,
        flags: i32,
        kind: StandInKind,
    ) -> nix::Result<(StandInId, Outcome)> {
        if flags & !(libc::O_CLOEXEC | libc::O_NONBLOCK) != 0 {
            return Err(Errno::EINVAL);
        }
        self.forget_closed_stand_ins();
        mkfifo(HANDOVER_FILE, Mode::S_IRWXU)?;
        // Neither end of a named pipe opens without the other.
        let _both_ends = open(HANDOVER_FILE, OFlag::O_RDWR, Mode::empty())?;
        let writer = open(HANDOVER_FILE, OFlag::O_WRONLY, Mode::empty())?;
        // Once a user's pipes exceed a quota, Linux makes new ones smaller.
        fcntl(&writer, FcntlArg::F_SETPIPE_SZ(4096))?;
        let descriptor = self.hand_over_file(call, flags)?;

        let identity = fstat(&writer).map(|file| [file.st_dev, file.st_ino])?;
        self.stand_ins.created += 1;
        let id = self.stand_ins.created;
        self.stand_ins.all.insert(id, StandIn { kind, writer, identity, is_ready: false });
        Ok((id, Outcome::Executed(descriptor)))
    }

    pub(super) fn forget_closed_stand_ins(&mut self) {
        self.stand_ins.all.retain(|_, stand_in| !stand_in.is_closed());
        self.timers.retain_descriptors(|id| self.stand_ins.all.contains_key(&id));
    }

    fn set_up_signal_file(&mut self, call: &Call, flags: i32) -> CallResult {
        let [descriptor, address, mask_bytes, ..] = call.arguments;
        if mask_bytes != 8 {
            return Err(Errno::EINVAL);
        }
        let [wanted] = call.thread.read_words(address)?;
        // A signal of the new mask may be pending already.
        self.note_signal_to(call.process);
        if descriptor as i32 == -1 {
            let kind = StandInKind::Signals { mask: wanted, users: BTreeSet::from([call.process]) };
            return self.create_stand_in(call, flags, kind).map(|(_, outcome)| outcome);
        }
        let id = self.find_stand_in(call)?;
        let StandInKind::Signals { mask, .. } = &mut self.stand_ins.get(id).kind else {
            return Err(Errno::EINVAL);
        };
        *mask = wanted;
        Ok(Outcome::Return((descriptor as i32).into()))
    }

    /// Makes each signalfd as ready as it is for the calling thread.
    fn update_signal_files(&mut self, call: &Call) {
        let thread = self.thread(call.thread);
        let pending = if thread.may_have_pending { SignalSets::of(call.thread).pending } else { 0 };
        thread.may_have_pending = pending != 0;
        for stand_in in self.stand_ins.all.values_mut() {
            if let Some(mask) = stand_in.mask_for(call.process) {
                stand_in.set_ready(pending & mask != 0);
            }
        }
    }

    fn read_stand_in(&mut self, call: &Call, id: StandInId) -> CallResult {
        let buffers = buffers_of(call)?;
        let room: u64 = buffers.iter().map(|buffer| buffer.length).sum();
        let stand_in = self.stand_ins.get(id);
        let bytes = match stand_in.kind {
            StandInKind::Watcher(ref mut watcher) => watcher.read(room as usize)?,
            StandInKind::Timer { .. } if room < 8 => return Err(Errno::EINVAL),
            StandInKind::Timer { expirations: 0 } => Vec::new(),
            StandInKind::Timer { .. } => stand_in.take_expirations().to_le_bytes().to_vec(),
            StandInKind::Signals { .. } if room < RECORD_BYTES as u64 => return Err(Errno::EINVAL),
            StandInKind::Signals { mask, .. } => {
                stand_in.set_ready(false);
                self.take_signals(call, mask, room.min(SCRATCH_BYTES))?
            }
        };
        if bytes.is_empty() {
            return self.wait_for_descriptor(call);
        }
        self.scatter(call, &buffers, &bytes)?;
        Ok(Outcome::Return(bytes.len() as i64))
    }

    /// Returns the records of the pending signals in `mask`. Only the thread itself can take them,
    /// so it reads them from a real signalfd.
    fn take_signals(&mut self, call: &Call, mask: u64, room: u64) -> nix::Result<Vec<u8>> {
        const CPU_TIMES: usize = offset_of!(libc::signalfd_siginfo, ssi_utime);

        let (thread, sets) = (call.thread, SignalSets::of(call.thread));
        if sets.pending & mask == 0 {
            return Ok(Vec::new());
        }
        thread.write_words(SCRATCH_ADDRESS, [mask])?;
        let orig_rax = Sysno::signalfd.id() as u64;
        let create =
            Registers { orig_rax, rdi: u64::MAX, rsi: SCRATCH_ADDRESS, rdx: 8, ..call.registers };
        let file = u64::try_from(self.execute(call, Some(create))).map_err(|_| Errno::EMFILE)?;
        // An injected call would discard any signal that the thread does not block.
        signals::set_mask(thread.0, u64::MAX)?;
        let length =
            self.waiter.inject(thread, Sysno::read, [file, SCRATCH_ADDRESS, room, 0, 0, 0]);
        self.waiter.inject(thread, Sysno::close, [file, 0, 0, 0, 0, 0]);
        signals::set_mask(thread.0, sets.blocked)?;

        let mut records = thread.read(SCRATCH_ADDRESS, length as usize)?;
        for record in records.chunks_mut(RECORD_BYTES) {
            record[CPU_TIMES..CPU_TIMES + 16].fill(0);
            if let [signal, _errno, code, sender, user, ..] = record.as_chunks_mut().0 {
                let [signal, code, sender] = [*signal, *code, *sender].map(i32::from_ne_bytes);
                *user = self.user_of_sender(signal, code, sender).map_or(*user, u32::to_ne_bytes);
            }
        }
        // The real times must not stay in the program's memory either.
        thread.write(SCRATCH_ADDRESS, &records)?;
        Ok(records)
    }
}
