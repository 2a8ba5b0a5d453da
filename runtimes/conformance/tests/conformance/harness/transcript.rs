//! The results of a subject. They travel as lines of its standard output, and so survive a crash.

use std::fmt::{Debug, Display};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io;
use std::panic::Location;

/// Separates the entries from other output.
const MARK: &str = "> ";
/// A trace cuts long lines, so a hash stands for the rest of a longer entry.
const ENTRY_CHARS_MAX: usize = 600;

pub struct Transcript {
    /// The text of `Trial::input`.
    pub input: String,
}

impl Transcript {
    #[track_caller]
    pub fn text(&self, text: impl Display) {
        let text = text.to_string().replace('\n', "\\n");
        let mut shown: String = text.chars().take(ENTRY_CHARS_MAX).collect();
        if shown.len() < text.len() {
            let mut hasher = DefaultHasher::new();
            text.hash(&mut hasher);
            shown += &format!("... (hash {:x})", hasher.finish());
        }
        print_line(&format!("{MARK}{} [{shown}]", Location::caller()));
    }

    #[track_caller]
    pub fn value(&self, value: impl Debug) {
        self.text(format!("{value:?}"));
    }

    #[track_caller]
    pub fn result<T: Debug>(&self, result: io::Result<T>) {
        self.value(result.map_err(|error| (error.kind(), error.raw_os_error())));
    }

    /// For a value that differs between systems, such as a descriptor.
    #[track_caller]
    pub fn outcome<T>(&self, result: io::Result<T>) {
        self.result(result.map(drop));
    }

    /// Records the result of a C function, or `errno` if the result is -1.
    #[track_caller]
    pub fn call<T: Debug + PartialEq + From<i8>>(&self, result: T) {
        self.value(if result == T::from(-1) { Err(nix::errno::Errno::last()) } else { Ok(result) });
    }
}

/// Unlike `println!`, this takes no lock that a crash or a `fork` could leave locked.
pub(super) fn print_line(line: &str) {
    let line = format!("{line}\n");
    let written = unsafe { libc::write(libc::STDOUT_FILENO, line.as_ptr().cast(), line.len()) };
    assert_eq!(written, line.len() as isize);
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The file and the line that have recorded the entry.
    pub place: String,
    pub text: String,
}

impl Entry {
    pub(super) fn parse(line: &str) -> Option<Entry> {
        let (place, text) = line.strip_prefix(MARK)?.strip_suffix(']')?.split_once(" [")?;
        Some(Entry { place: place.to_owned(), text: text.to_owned() })
    }
}
