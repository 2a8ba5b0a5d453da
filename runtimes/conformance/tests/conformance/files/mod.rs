//! Files and folders.

mod attributes;
mod basics;
mod crashes;
mod locks;
mod open_files;
mod pipes;
mod support;
mod transfers;
