//! The integration tests of this crate, except those in `random`. They share one binary so that the
//! generic checkers are compiled only once.

mod support;

mod check_history;
mod formats;
mod history;
mod linearizable;
mod log;
mod models_json;
mod scans;
mod timeline;
mod transactions;
mod weak;
