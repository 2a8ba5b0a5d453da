//! Files and folders.

mod attributes;
mod basics;
mod crashes;
mod extensions;
mod locks;
mod misuse;
mod open_files;
mod pipes;
mod splice;
mod support;
mod transfers;
mod watches;
