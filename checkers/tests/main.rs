//! Tests of all checkers. They share one program, so the generic checkers are compiled only once.

mod support;

mod check_history;
mod formats;
mod history;
mod linearizable;
mod log;
mod models_json;
mod random;
mod scans;
mod timeline;
mod transactions;
mod weak;
