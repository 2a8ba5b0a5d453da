//! End-to-end tests of `seedbed check-history`: output and exit codes.

mod golden;
mod inputs;
mod public;
mod runs;

pub(crate) use crate::command::{TestDir, repository};

pub(crate) fn assert_golden(path: &str, text: &str) {
    snapbox::assert_data_eq!(text, snapbox::Data::read_from(&repository(path), None).raw());
}
