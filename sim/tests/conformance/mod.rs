//! Measures the effect of each kernel setting and fault. A test must fail if its setting is
//! ignored.

mod buggify;
mod bursts;
mod capacity;
mod clocks;
mod corruption;
mod disk_crashes;
mod disk_errors;
mod disks;
mod hosts;
mod kinds;
mod latencies;
mod lossless;
mod misdirection;
mod network_pairs;
mod reordering;
mod sharp;
mod stop_timer;
mod stream_stops;
mod streams;
mod talker;
mod uncertainty;
mod wire;
mod zones;
