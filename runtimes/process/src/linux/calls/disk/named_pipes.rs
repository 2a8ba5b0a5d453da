//! An `open` of a named pipe waits for the other end; see fifo(7).

use std::fs::File;
use std::os::unix::fs::symlink;

use nix::libc;

use super::locate::Located;
use super::{errno_of, identity_of, own_path};
use crate::linux::calls::stand_ins::HANDOVER_FILE;
use crate::linux::calls::{Call, CallResult, Outcome};
use crate::linux::supervisor::Supervisor;
use crate::linux::thread::{ThreadState, Wait};

impl Supervisor {
    pub(super) fn open_named_pipe(
        &mut self,
        call: &Call,
        found: &Located,
        flags: i32,
    ) -> CallResult {
        if flags & (libc::O_PATH | libc::O_DIRECTORY | libc::O_EXCL) != 0 {
            return Ok(Outcome::Pass);
        }
        let file = found.look_up()?;
        self.claim(&file, || format!("the named pipe `{}`", found.name.escape_ascii()))?;
        let (pipe, access) = (identity_of(&file), flags & libc::O_ACCMODE);
        let mut partners = Vec::new();
        for (id, thread) in &self.threads {
            if let ThreadState::Blocked(Wait::OtherEnd { pipe: own, flags }) = thread.state
                && own == pipe
                && flags & libc::O_ACCMODE != access
            {
                partners.push((*id, flags));
            }
        }
        if partners.is_empty() {
            let may_wait = flags & (libc::O_NONBLOCK | libc::O_RDWR) == 0;
            let other_end = if access == libc::O_RDONLY { libc::S_IWUSR } else { libc::S_IRUSR };
            if may_wait && !self.is_open_for(pipe, other_end) {
                return Ok(Outcome::Block(Wait::OtherEnd { pipe, flags }));
            }
            return self.pass_with_change();
        }
        // The partners open the pipe now, because the caller may remove its name next. While the
        // supervisor has both ends, no real call blocks.
        let both_ends =
            File::options().read(true).write(true).open(found.path()).map_err(errno_of)?;
        let path = own_path(&both_ends).read_link().map_err(errno_of)?;
        for (id, flags) in partners {
            // The partner's own path may lead to another file by now.
            let partner = self.call_of(id).expect("it is at an `open`");
            symlink(&path, HANDOVER_FILE).map_err(errno_of)?;
            let result = self.hand_over_file(&partner, flags & !(libc::O_NOFOLLOW | libc::O_CREAT));
            self.finish_call(
                &partner,
                Outcome::Executed(result.unwrap_or_else(|error| -(error as i64))),
            );
            self.thread(id).state = ThreadState::Ready { signal: 0 };
        }
        self.epoch += 1;
        Ok(Outcome::Executed(self.execute(call, None)))
    }
}
