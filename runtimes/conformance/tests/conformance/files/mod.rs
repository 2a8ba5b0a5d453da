//! Files and folders.

mod basics;
mod open_files;
