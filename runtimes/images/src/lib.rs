//! Unpacks container images into root folders.
