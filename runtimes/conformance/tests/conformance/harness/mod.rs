//! Runs a subject natively, and under each runtime.

mod crashes;
mod guest;
mod native;
mod transcript;
mod trial;

pub use crashes::CrashSubject;
pub use seedbed_scenarios::run::Verdict;
pub use transcript::Transcript;
pub use trial::{Runtime, Trial, TrialRun};

/// A small program. It gets an empty folder, which is also its working directory. It has a process
/// of its own, and never runs as root. An error ends the process with a panic.
pub type Subject = fn(&mut Transcript, &std::path::Path) -> std::io::Result<()>;

/// Defines one test for each runtime, from a function that takes the runtime.
macro_rules! runtime_tests {
    ($check:expr) => {
        #[test]
        #[ignore = "needs user namespaces: see `seedbed doctor`"]
        fn process() {
            $check($crate::harness::Runtime::Process);
        }

        #[test]
        fn tokio() {
            $check($crate::harness::Runtime::Tokio);
        }
    };
}

/// Lists functions of the type [`Subject`].
macro_rules! subjects {
    ($($name:ident),* $(,)?) => {$(
        mod $name {
            fn check(runtime: $crate::harness::Runtime) {
                $crate::harness::Trial::new(runtime, super::$name).assert_as_on_linux();
            }
            runtime_tests!(check);
        }
    )*};
}

/// Lists functions that return a [`CrashSubject`].
macro_rules! crash_subjects {
    ($($name:ident),* $(,)?) => {$(
        mod $name {
            fn check(runtime: $crate::harness::Runtime) {
                super::$name().assert_states(runtime);
            }
            runtime_tests!(check);

            #[test]
            #[ignore = "needs root and loop devices: run `cargo xtask audit linux/ext4`"]
            fn real_ext4() {
                super::$name().assert_states_of_ext4();
            }
        }
    )*};
}

/// Lists functions that take a [`Runtime`], and check a [`Trial`] in it.
macro_rules! verdict_subjects {
    ($($name:ident),* $(,)?) => {$(
        mod $name {
            runtime_tests!(super::$name);
        }
    )*};
}
