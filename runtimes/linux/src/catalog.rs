//! The system calls that always fail, as they do on many real machines.
//!
//! A runtime asks [`answer_unhandled`] about each call for which it has no handler. The tables have
//! names, because the numbers differ between architectures.

use crate::errno::CallError;

/// Calls that fail with one code, for one reason.
#[derive(Debug)]
pub struct FailingCalls {
    /// The code, such as `libc::ENOSYS`.
    pub errno: i32,
    /// Why a real machine gives that code too.
    pub reason: &'static str,
    /// The names of the calls, separated by spaces.
    names: &'static str,
}

/// A call that programs rely on without a fallback does not belong here, even if a kernel can be
/// built without it. Its failure would be a false alarm.
pub const FAILING_CALLS: [FailingCalls; 4] = [
    FailingCalls {
        errno: libc::ENOSYS,
        reason: "Linux does not implement them for 64-bit programs.",
        names: "_sysctl afs_syscall create_module epoll_ctl_old epoll_wait_old get_kernel_syms \
                get_thread_area getpmsg lookup_dcookie nfsservctl putpmsg query_module security \
                set_thread_area tuxcall uselib vserver",
    },
    FailingCalls {
        errno: libc::ENOSYS,
        reason: "They are optional parts of the kernel.",
        names: "add_key bpf get_mempolicy io_cancel io_destroy io_getevents io_pgetevents \
                io_setup io_submit io_uring_enter io_uring_register io_uring_setup kcmp keyctl \
                landlock_add_rule landlock_create_ruleset landlock_restrict_self mbind \
                memfd_secret migrate_pages modify_ldt move_pages name_to_handle_at \
                open_by_handle_at perf_event_open pkey_alloc pkey_free pkey_mprotect quotactl \
                quotactl_fd request_key rseq set_mempolicy set_mempolicy_home_node sysfs \
                userfaultfd fanotify_init fanotify_mark",
    },
    FailingCalls {
        errno: libc::ENOSYS,
        reason: "Older kernels lack them, so libraries fall back on other calls.",
        names: "cachestat clone3 close_range epoll_pwait2 fchmodat2 file_getattr file_setattr \
                fsconfig fsmount fsopen fspick futex_requeue futex_wait futex_waitv futex_wake \
                getxattrat listmount listxattrat lsm_get_self_attr lsm_list_modules \
                lsm_set_self_attr map_shadow_stack mount_setattr move_mount mseal open_tree \
                open_tree_attr openat2 pidfd_getfd pidfd_open pidfd_send_signal process_madvise \
                process_mrelease removexattrat setxattrat statmount statx uprobe uretprobe",
    },
    FailingCalls {
        errno: libc::EPERM,
        reason: "They need privileges, and a program runs as an ordinary user.",
        names: "acct chroot clock_settime delete_module finit_module init_module ioperm iopl \
                kexec_file_load kexec_load mount pivot_root reboot setdomainname sethostname \
                setns settimeofday swapoff swapon syslog umount2 vhangup",
    },
];

impl FailingCalls {
    /// The names of the calls.
    pub fn names(&self) -> impl Iterator<Item = &'static str> {
        self.names.split(' ')
    }
}

/// The answer to a call for which a runtime has no handler. `name` is `None` for an unknown number.
pub fn answer_unhandled(name: Option<&str>) -> CallError {
    let Some(name) = name else { return CallError::Errno(libc::ENOSYS) };
    match FAILING_CALLS.iter().find(|group| group.names().any(|listed| listed == name)) {
        Some(group) => CallError::Errno(group.errno),
        None => CallError::NotSimulated(format!("the system call `{name}`")),
    }
}
