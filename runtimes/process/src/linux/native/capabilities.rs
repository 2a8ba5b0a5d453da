//! The real capabilities of programs. They count only inside the host's user namespace.

use nix::errno::Errno;
use nix::libc;
use seedbed_linux::users::Capability;

/// Lets all later children ignore the modes of the files that the user of seedbed owns. Their owner
/// could change these modes anyway, and read-only mounts stay read-only.
pub(in crate::linux) fn let_children_ignore_modes() -> nix::Result<()> {
    const VERSION_3: u32 = 0x2008_0522;
    const INHERITABLE: usize = 2;

    let (mut header, mut sets) = ([VERSION_3, 0], [0_u32; 6]);
    let capability = Capability::DacOverride as u64;
    // SAFETY: Version 3 has a header of two words, and data of six.
    unsafe {
        Errno::result(libc::syscall(libc::SYS_capget, &raw mut header, &raw mut sets))?;
        sets[INHERITABLE] = 1 << capability;
        Errno::result(libc::syscall(libc::SYS_capset, &raw mut header, &raw const sets))?;
    }
    let control = |option: i32, first: i32, second: u64| {
        // SAFETY: Both options below take only numbers.
        Errno::result(unsafe { libc::prctl(option, first as u64, second, 0_u64, 0_u64) }).map(drop)
    };
    control(libc::PR_CAP_AMBIENT, libc::PR_CAP_AMBIENT_RAISE, capability)?;
    // Without this bit, `access` would ignore the capability.
    control(libc::PR_SET_SECUREBITS, libc::SECBIT_NO_SETUID_FIXUP, 0)
}
