//! The same programs run on the real system and in the simulator. Each writes down the result or
//! the error code of every call, and both transcripts must be equal.

mod files;
mod sockets;
mod waiting;

use std::fmt::Debug;
use std::io;
use std::path::Path;

use crate::probe::{Case, Trial};

#[derive(Default)]
struct Transcript(Vec<String>);

impl Transcript {
    #[track_caller]
    fn value(&mut self, value: impl Debug) {
        self.0.push(format!("line {}: {value:?}", std::panic::Location::caller().line()));
    }

    #[track_caller]
    fn result<T: Debug>(&mut self, result: io::Result<T>) {
        self.value(result.map_err(|error| (error.kind(), error.raw_os_error())));
    }

    /// For a value that differs between systems, such as a descriptor.
    #[track_caller]
    fn outcome<T>(&mut self, result: io::Result<T>) {
        self.result(result.map(drop));
    }
}

/// It gets an empty folder.
type Subject = fn(&mut Transcript, &Path) -> io::Result<()>;

fn transcript_of(subject: Subject, folder: &Path) -> io::Result<String> {
    let mut transcript = Transcript::default();
    subject(&mut transcript, folder)?;
    Ok(transcript.0.join("\n"))
}

macro_rules! compare {
    ($($module:ident::$name:ident),* $(,)?) => {
        pub const CASES: &[Case] = &[$((stringify!($name), |_| Box::pin(async {
            let run = || transcript_of($module::$name, Path::new("/data"));
            Ok(tokio::task::spawn_blocking(run).await??)
        }))),*];

        $(#[test]
        fn $name() {
            let folder = tempfile::tempdir().unwrap();
            let real = transcript_of($module::$name, folder.path()).unwrap();
            for seed in 0..3 {
                let simulated = Trial::of(stringify!($name)).seed(seed).result();
                for (simulated, real) in simulated.lines().zip(real.lines()) {
                    assert_eq!(simulated, real, "seed {seed}");
                }
                assert_eq!(simulated, real);
            }
        })*
    };
}

compare![
    files::reads_and_writes,
    files::names,
    files::open_files_outlive_names,
    files::locks,
    files::range_locks,
    files::c_streams,
    sockets::tcp_errors,
    sockets::tcp_streams,
    sockets::tcp_resets,
    sockets::tcp_back_pressure,
    sockets::udp,
    sockets::options,
    sockets::shared_ports,
    sockets::pairs_and_pipes,
    waiting::timeouts,
    waiting::threads,
    waiting::c_thread_keys,
    waiting::c_condition_variable,
    waiting::epoll_modes,
    waiting::tokio_timers,
];
