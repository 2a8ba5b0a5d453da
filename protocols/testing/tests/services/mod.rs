//! The integration tests of the services. They share one program, which is linked once.

mod adapters;
mod kv_service;
mod log_service;
