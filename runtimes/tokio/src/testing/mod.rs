//! `#[seedbed::test]`: a simulation test as one async function.
//!
//! Every such test runs the same [`Program`](crate::Program). The first host runs the body, and
//! all others are spares that join when the body names them. A fault is a command to the runner.
//!
//! | module | has |
//! |---|---|
//! | `sim`, `client`, `fault`, `random`, `history`, `assertions`, `options` | the API |
//! | `shortcuts` | the methods of `Sim` for the usual faults |
//! | `socket_faults` | the faults of lookups, connections, addresses and ports |
//! | `inputs` | the calls behind `seedbed::tokio::draw` |
//! | `state` | the hosts and clients of the run, which all hosts share |
//! | `calls` | the ways in which hosted code waits for that state, and for the runner |
//! | `protocol` | the program |

mod arguments;
pub(crate) mod assertions;
mod calls;
pub(crate) mod client;
pub(crate) mod fault;
mod hang;
pub(crate) mod history;
pub(crate) mod inputs;
pub(crate) mod options;
pub(crate) mod protocol;
pub(crate) mod random;
mod shortcuts;
pub(crate) mod sim;
mod socket_faults;
pub(crate) mod state;
