//! The calls about the machine, and the page that lists all calls.

mod page;
mod probe;
mod settings;
