//! Signal handling. Ctrl-C and SIGTERM stop a sweep gracefully. SIGUSR1 lists the current runs.

use std::io;
use std::sync::atomic::AtomicBool;

use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::flag;

use crate::Exit;

/// Set by Ctrl-C and SIGTERM: no new run starts, and the current ones end soon.
pub static STOP: AtomicBool = AtomicBool::new(false);
/// Set by SIGUSR1.
pub static STATUS_WANTED: AtomicBool = AtomicBool::new(false);

/// Makes the first Ctrl-C set [`STOP`], and a second one end the process.
pub fn catch_ctrl_c() -> io::Result<()> {
    // Handlers run in this order, so the first Ctrl-C finds `STOP` not yet set.
    flag::register_conditional_shutdown(SIGINT, Exit::Interrupted as i32, &STOP)?;
    flag::register(SIGINT, &STOP)?;
    Ok(())
}

/// Installs the handlers of a sweep.
pub fn catch() -> io::Result<()> {
    catch_ctrl_c()?;
    // A second SIGTERM must not end the process. `timeout` sends the signal twice, once to the
    // process and once to its group.
    flag::register(SIGTERM, &STOP)?;
    #[cfg(unix)]
    flag::register(signal_hook::consts::SIGUSR1, &STATUS_WANTED)?;
    Ok(())
}
