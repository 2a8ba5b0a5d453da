//! Randomness, and the facts about the simulated machine.

use nix::errno::Errno;
use nix::libc;
use seedbed_linux::machine;
use seedbed_linux::scheduling::are_random_flags;
use syscalls::Sysno;

use super::transfer::TRANSFER_BYTES_MAX;
use super::{Call, CallResult, Outcome, SUCCESS};
use crate::linux::supervisor::Supervisor;

/// The calls that concern only the caller's own settings.
const OWN_SETTINGS: &[Sysno] = &[
    Sysno::get_robust_list,
    Sysno::capset,
    Sysno::capget,
    Sysno::getresgid,
    Sysno::getresuid,
    Sysno::personality,
    Sysno::prctl,
];

impl Supervisor {
    pub(super) fn system_call(&mut self, call: &Call) -> Option<CallResult> {
        let [first, second, third, ..] = call.arguments;
        let thread = call.thread;
        let uptime_ns = self.clock.read(libc::CLOCK_MONOTONIC);
        let value = |value: u64| Ok(Outcome::Return(value as i64));
        Some(match call.name {
            Sysno::getrandom if !are_random_flags(third as u32) => Err(Errno::EINVAL),
            Sysno::getrandom if first == 0 && second > 0 => Err(Errno::EFAULT),
            Sysno::getrandom => {
                let length = second.min(TRANSFER_BYTES_MAX);
                thread.write(first, &self.random_bytes(length as usize)).and(value(length))
            }
            Sysno::uname => {
                thread.write(first, &machine::system_names(&self.launch.host_name)).and(SUCCESS)
            }
            Sysno::sysinfo => thread
                .write_words(first, machine::system_info(uptime_ns, self.launch.memory_bytes))
                .and(SUCCESS),
            name if OWN_SETTINGS.contains(&name) => Ok(Outcome::Pass),
            _ => return None,
        })
    }

    pub(in crate::linux) fn random_bytes(&mut self, length: usize) -> Vec<u8> {
        let words = std::iter::repeat_with(|| self.entropy.next());
        words.flat_map(u64::to_le_bytes).take(length).collect()
    }
}
