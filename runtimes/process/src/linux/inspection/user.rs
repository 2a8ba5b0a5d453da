//! Connects a supervisor to the user of seedbed.

use std::cell::RefCell;
use std::env;
use std::io::{self, IsTerminal, Write};
use std::os::fd::{AsFd, AsRawFd, RawFd};
use std::path::PathBuf;
use std::rc::Rc;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::termios::{SetArg, Termios, cfmakeraw, tcgetattr, tcsetattr};
use seedbed_sim::runtime::{HostRequest, Inspection, RunView};
use seedbed_sim::{Context, Node, NodeId};

use super::{InspectionTask, TerminalInfo, TerminalSize, UserInput, UserQuery};
use crate::linux::native::kernel;
use crate::masker::StreamMasker;

const READ_BYTES: usize = 64 << 10;

#[derive(Debug)]
pub(in crate::linux) struct UserLink {
    inspection: Rc<RefCell<Inspection>>,
    host: NodeId,
    /// The folder for its core files.
    host_name: PathBuf,
    has_open_task: bool,
    /// The settings to restore, while the user's terminal is in raw mode.
    cooked: Option<Termios>,
    /// By the descriptor of the user's stream.
    output: StreamMasker<RawFd>,
}

impl UserLink {
    /// `None` unless the user looks inside this run.
    pub(in crate::linux) fn new<N: Node>(ctx: &Context<'_, N>) -> Option<UserLink> {
        let run = RunView::of(ctx);
        Some(UserLink {
            inspection: run.inspection()?.clone(),
            host: ctx.me(),
            host_name: run.host_name().into(),
            has_open_task: false,
            cooked: None,
            output: StreamMasker::of_run(),
        })
    }

    pub(in crate::linux) fn take_task(&mut self) -> Option<InspectionTask> {
        let (_, request) =
            self.inspection.borrow_mut().request.take_if(|(host, _)| *host == self.host)?;
        self.has_open_task = true;
        Some(match request {
            HostRequest::Cores => InspectionTask::Cores,
            HostRequest::Command(words) => {
                InspectionTask::Command { words, terminal: self.take_terminal() }
            }
        })
    }

    /// The command's own terminal does the echo and the signals, so this one must not.
    fn take_terminal(&mut self) -> Option<TerminalInfo> {
        let size = terminal_size().filter(|_| io::stdout().is_terminal())?;
        let mut raw = self.cooked.insert(tcgetattr(io::stdin()).ok()?).clone();
        cfmakeraw(&mut raw);
        tcsetattr(io::stdin(), SetArg::TCSANOW, &raw).ok()?;
        Some(TerminalInfo { kind: env::var("TERM").unwrap_or_else(|_| "xterm".to_owned()), size })
    }

    pub(in crate::linux) fn answer(&mut self, query: UserQuery) -> UserInput {
        match query {
            UserQuery::Input { waits } if self.has_open_task => return read_input(waits),
            UserQuery::Input { .. } => {}
            UserQuery::Stdout(bytes) => self.print(io::stdout(), &bytes),
            UserQuery::Stderr(bytes) => self.print(io::stderr(), &bytes),
            UserQuery::Cores(files) => {
                let moved = files.into_iter().map(|file| file.below(&self.host_name));
                self.inspection.borrow_mut().cores.extend(moved);
            }
            UserQuery::Done(outcome) => self.finish(outcome),
        }
        UserInput::default()
    }

    fn print(&mut self, mut stream: impl Write + AsRawFd, bytes: &[u8]) {
        let masked = self.output.mask(stream.as_raw_fd(), bytes);
        match stream.write_all(&masked).and_then(|()| stream.flush()) {
            Ok(()) => {}
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => self.finish(Ok(())),
            Err(error) => self.finish(Err(format!("cannot write the command's output: {error}"))),
        }
    }

    fn finish(&mut self, outcome: Result<(), String>) {
        if let Some(cooked) = self.cooked.take() {
            // This fails only if the terminal is gone.
            let _ = tcsetattr(io::stdin(), SetArg::TCSADRAIN, &cooked);
        }
        if std::mem::take(&mut self.has_open_task) {
            self.inspection.borrow_mut().outcome = Some(outcome);
        }
    }
}

impl Drop for UserLink {
    fn drop(&mut self) {
        self.finish(Err(format!("{} has gone down, which ends the command", self.host)));
    }
}

fn terminal_size() -> Option<TerminalSize> {
    kernel::input_terminal_size()
        .ok()
        .map(|size| TerminalSize { rows: size.ws_row, columns: size.ws_col })
}

fn read_input(waits: bool) -> UserInput {
    let stdin = io::stdin();
    let timeout = if waits { PollTimeout::NONE } else { PollTimeout::ZERO };
    if poll(&mut [PollFd::new(stdin.as_fd(), PollFlags::POLLIN)], timeout) != Ok(1) {
        return UserInput::default();
    }
    // The buffer of `Stdin` would hide bytes from `poll`.
    let mut bytes = vec![0; READ_BYTES];
    let count = nix::unistd::read(stdin, &mut bytes).unwrap_or(0);
    bytes.truncate(count);
    UserInput { bytes, is_at_end: count == 0, size: terminal_size() }
}
