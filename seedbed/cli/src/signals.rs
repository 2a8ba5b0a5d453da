//! Signal handling. Ctrl-C and SIGTERM stop a sweep gracefully. SIGUSR1 lists the current runs.

use std::io;
use std::sync::atomic::AtomicBool;

use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::flag;

use crate::Exit;

/// Set by Ctrl-C and SIGTERM: no new run starts.
pub static STOP: AtomicBool = AtomicBool::new(false);
/// Set by SIGUSR1.
pub static STATUS_WANTED: AtomicBool = AtomicBool::new(false);

/// Installs the handlers. The first Ctrl-C sets [`STOP`], a second one ends the process.
pub fn catch() -> io::Result<()> {
    // Handlers run in this order, so the first Ctrl-C finds `STOP` not yet set.
    flag::register_conditional_shutdown(SIGINT, Exit::Interrupted as i32, &STOP)?;
    flag::register(SIGINT, &STOP)?;
    // A second SIGTERM must not end the process. `timeout` sends the signal twice, once to the
    // process and once to its group.
    flag::register(SIGTERM, &STOP)?;
    #[cfg(unix)]
    flag::register(signal_hook::consts::SIGUSR1, &STATUS_WANTED)?;
    Ok(())
}
