//! Tests whether this machine lets a supervisor work, and describes the machine.

use std::fs;
use std::sync::LazyLock;

use nix::sys::ptrace;
use nix::sys::signal::{Signal, kill};
use nix::sys::utsname::uname;
use nix::unistd::pause;
use seccompiler::SeccompAction;
use seedbed_interface::Probe;
use seedbed_sim::runtime::Footprint;
use syscalls::Sysno;

use super::layout::Layout;
use super::link::helper_command;
use super::native::{cpu, kernel};
use super::{cannot, image, sandbox};

/// A feature of the machine. Its test changes the calling process.
pub(super) struct Feature {
    pub(super) name: &'static str,
    is_required: bool,
    pub(super) test: fn() -> Result<(), String>,
}

pub(super) const FEATURES: [Feature; 5] = [
    Feature { name: "user namespaces", is_required: true, test: test_namespaces },
    Feature { name: "ptrace", is_required: true, test: test_ptrace },
    Feature { name: "seccomp", is_required: true, test: test_seccomp },
    Feature { name: "fixed addresses", is_required: true, test: image::disable_aslr },
    Feature { name: "CPUID trapping", is_required: false, test: test_cpuid },
];

/// Tests each feature that the runtime needs, in a process of its own.
pub fn probe_machine() -> Vec<Probe> {
    let probe = |feature: &Feature| {
        let problem = match helper_command(feature.name).output() {
            Ok(output) if output.status.success() => None,
            Ok(output) => Some(String::from_utf8_lossy(&output.stdout).trim().to_owned()),
            Err(error) => Some(format!("cannot start a supervisor: {error}")),
        };
        Probe { name: feature.name, is_required: feature.is_required, problem }
    };
    FEATURES.iter().map(probe).collect()
}

fn test_namespaces() -> Result<(), String> {
    sandbox::enter_namespaces()?;
    sandbox::build_root(&Layout::default(), 1, &[])
}

fn test_ptrace() -> Result<(), String> {
    let Some(child) = kernel::fork().map_err(cannot("fork"))? else {
        loop {
            pause();
        }
    };
    let seized = ptrace::seize(child, ptrace::Options::empty()).map_err(cannot("trace a child"));
    let borrowed = kernel::open_process(child)
        .and_then(|process| kernel::borrow_descriptor(&process, 1))
        .map_err(cannot("borrow a child's descriptor, which needs Linux 5.6"));
    kill(child, Signal::SIGKILL).map_err(cannot("end a child"))?;
    seized.and(borrowed.map(drop))
}

fn test_seccomp() -> Result<(), String> {
    // Without a tracer, the real filter would make every call fail.
    let listed = [(Sysno::vhangup.id().into(), Vec::new())].into();
    image::install_filter(listed, SeccompAction::Allow, SeccompAction::Trace(0))
}

fn test_cpuid() -> Result<(), String> {
    cpu::trap_in_supervisor().map_err(cannot("trap RDTSC"))?;
    if cpu::can_trap_cpuid() {
        return Ok(());
    }
    Err("this CPU cannot hide RDRAND. A program that uses it is reported as non-deterministic"
        .to_owned())
}

/// Adds the CPU and the kernel to a footprint.
pub fn describe_machine(footprint: &mut Footprint) {
    static CPU: LazyLock<String> = LazyLock::new(|| {
        let text = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
        let model = text.lines().find_map(|line| line.strip_prefix("model name"));
        model.unwrap_or_default().trim_start_matches(['\t', ':', ' ']).to_owned()
    });
    footprint.settings.insert("CPU".to_owned(), CPU.clone());
    if let Ok(system) = uname() {
        footprint.settings.insert("kernel".to_owned(), system.release().to_string_lossy().into());
    }
}
