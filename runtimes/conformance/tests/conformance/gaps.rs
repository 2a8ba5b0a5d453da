//! The subjects that a runtime does not simulate. Each must end as unknown.

use crate::harness::Runtime::{self, Process, Tokio};

pub struct Gap {
    pub runtime: Runtime,
    /// The path of the subject's function.
    pub subject: &'static str,
    /// The missing feature, for the page about system calls.
    pub feature: &'static str,
}

const fn gap(runtime: Runtime, subject: &'static str, feature: &'static str) -> Gap {
    Gap { runtime, subject, feature }
}

const CHILDREN: &str = "child processes";

pub const GAPS: &[Gap] = &[
    // Files.
    gap(Tokio, "files::open_files::a_child_copies_a_file", CHILDREN),
    gap(Tokio, "files::locks::a_process_waits_for_a_lock_and_sees_a_deadlock", CHILDREN),
    gap(Tokio, "files::attributes::a_program_on_the_disk_can_run", CHILDREN),
    gap(Tokio, "files::pipes::a_named_pipe_without_a_writer_is_at_its_end", "named pipes"),
    gap(Tokio, "files::pipes::each_end_of_a_named_pipe_waits_for_the_other", "named pipes"),
    gap(Tokio, "files::watches::each_change_has_its_events", "inotify"),
    gap(Tokio, "files::watches::a_read_waits_for_an_event", "inotify"),
    gap(Process, "files::extensions::a_collapsed_range", "`fallocate` that shifts data"),
    gap(Tokio, "files::extensions::a_collapsed_range", "`fallocate` that shifts data"),
    gap(Process, "files::misuse::a_read_into_protected_memory", "a read to an invalid address"),
    gap(Tokio, "files::misuse::a_read_into_protected_memory", "a read to an invalid address"),
    gap(Process, "files::misuse::a_pipe_that_sends_signals", "`FIOASYNC` on a pipe"),
    gap(Tokio, "files::misuse::a_pipe_that_sends_signals", "`FIOASYNC` on a pipe"),
    gap(Process, "files::misuse::a_pseudo_terminal", "pseudo-terminals"),
    gap(Tokio, "files::misuse::a_pseudo_terminal", "pseudo-terminals"),
    gap(
        Tokio,
        "files::misuse::a_creation_without_a_free_descriptor",
        "a lower limit of descriptors",
    ),
    // Sockets.
    gap(Process, "sockets::messages::urgent_data", "urgent data of TCP"),
    gap(Tokio, "sockets::messages::urgent_data", "urgent data of TCP"),
    gap(Process, "sockets::options::a_low_water_mark", "rare socket options"),
    gap(Tokio, "sockets::options::a_low_water_mark", "rare socket options"),
    gap(Tokio, "sockets::traffic::a_connection_lives_until_its_last_descriptor_closes", CHILDREN),
    // Threads and processes.
    gap(Tokio, "examples::a_child_reports_its_exit_code", CHILDREN),
    gap(Tokio, "threads::exits::a_child_that_crashes_fails", CHILDREN),
    gap(Tokio, "threads::exits::a_child_that_its_parent_aborts_passes", CHILDREN),
    gap(Tokio, "threads::processes::a_robust_mutex_reports_its_dead_owner", CHILDREN),
    gap(Tokio, "threads::processes::a_descriptor_stands_for_a_child", CHILDREN),
    gap(Tokio, "threads::processes::a_signal_outlasts_execve", CHILDREN),
    gap(Tokio, "threads::processes::kill_accepts_the_id_of_a_thread", CHILDREN),
    gap(Tokio, "threads::processes::system_v_memory_and_semaphores", "System V IPC"),
    gap(Tokio, "threads::signals::a_signalfd_ends_a_poll", "`signalfd`"),
    gap(Tokio, "threads::timers::a_timer_of_cpu_time_ignores_a_sleep", "timers that send a signal"),
    gap(
        Tokio,
        "threads::timers::a_timer_queues_one_signal_with_its_value",
        "timers that send a signal",
    ),
    // The machine.
    gap(Process, "machine::settings::a_program_survives_a_refused_call", "namespaces"),
    gap(Tokio, "machine::settings::a_program_survives_a_refused_call", "namespaces"),
];

#[test]
fn each_gap_names_a_subject() {
    let mut list = std::process::Command::new(std::env::current_exe().unwrap());
    let tests = String::from_utf8(list.arg("--list").output().unwrap().stdout).unwrap();
    for Gap { subject, feature, .. } in GAPS {
        let is_listed = tests.lines().any(|line| line == format!("{subject}::tokio: test"));
        assert!(is_listed, "the gap `{feature}` names the unknown subject `{subject}`");
    }
}
