//! Checks that the repository follows the rules in ARCHITECTURE.md and CONTRIBUTING.md.

mod dependencies;
mod layers;
mod tidy;
