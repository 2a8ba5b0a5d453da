//! Tests the application that a Compose file describes.

pub use seedbed_commands::Command as ComposeCommand;
