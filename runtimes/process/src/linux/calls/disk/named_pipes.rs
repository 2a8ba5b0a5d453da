//! An `open` of a named pipe waits for the other end; see fifo(7).

use std::fs::File;

use nix::libc;

use super::locate::Located;
use super::{errno_of, identity_of};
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
        if self.thread(call.thread).call.is_woken {
            return Ok(Outcome::Executed(self.execute(call, None)));
        }
        let file = found.look_up()?;
        self.claim(&file, || format!("the named pipe `{}`", found.name.escape_ascii()))?;
        let (pipe, access) = (identity_of(&file), flags & libc::O_ACCMODE);
        let is_partner = |state: ThreadState| {
            matches!(state, ThreadState::Blocked(Wait::OtherEnd { pipe: own, access: own_access })
                if own == pipe && own_access != access)
        };
        let partners = self.threads.iter().filter(|(_, thread)| is_partner(thread.state));
        let partners = Vec::from_iter(partners.map(|(id, _)| *id));
        if partners.is_empty() {
            let may_wait = flags & (libc::O_NONBLOCK | libc::O_RDWR) == 0;
            let other_end = if access == libc::O_RDONLY { libc::S_IWUSR } else { libc::S_IRUSR };
            if may_wait && !self.is_open_for(pipe, other_end) {
                return Ok(Outcome::Block(Wait::OtherEnd { pipe, access }));
            }
            return self.pass_with_change();
        }
        // The partners open the pipe now, because the caller may remove its name next. While the
        // supervisor has both ends, no real call blocks.
        let _both_ends =
            File::options().read(true).write(true).open(found.path()).map_err(errno_of)?;
        for partner in partners {
            self.thread(partner).call.is_woken = true;
            self.handle_call(partner);
            self.thread(partner).state = ThreadState::Ready { signal: 0 };
        }
        self.epoch += 1;
        Ok(Outcome::Executed(self.execute(call, None)))
    }
}
