//! Files and folders.

mod attributes;
mod basics;
mod crashes;
mod locks;
mod open_files;
mod support;
mod transfers;
