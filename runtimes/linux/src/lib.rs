//! The rules of the simulated Linux. The process runtime and the tokio runtime share them.
//!
//! A call behaves as on Linux, or the run is unknown. Where Linux allows several results, the seed
//! chooses. This crate says what a call means. Interception, descriptors, memory and threads stay
//! in each runtime, and the behaviour of disks and connections stays in `seedbed-sim`.
//! Both runtimes also use [`describe`], which names the bytes of a connection for the pages.

#[cfg(all(target_os = "linux", target_env = "gnu"))]
pub mod catalog;
pub mod describe;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
pub mod errno;
pub mod exits;
pub mod external;
#[cfg(all(
    target_os = "linux",
    target_env = "gnu",
    any(target_arch = "x86_64", target_arch = "aarch64")
))]
pub mod files;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
pub mod futex;
pub mod machine;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
pub mod memory;
pub mod netstack;
pub mod owners;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
pub mod polling;
pub mod proc_files;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
pub mod scheduling;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
pub mod signals;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
pub mod sockets;
pub mod spelling;
pub mod stalls;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
pub mod time;
#[cfg(all(target_os = "linux", target_env = "gnu", target_arch = "x86_64"))]
pub mod users;
