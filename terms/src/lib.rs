//! Types that protocols and scenario files share: the registry entry of a protocol, units, input
//! files, which faults a protocol tolerates, and how JSON values are read.

pub mod decode;
mod encode;
mod inputs;
pub mod path;
mod protocol;
pub mod ranges;
mod tolerance;
pub mod units;

pub use decode::{DecodeError, decode};
pub use encode::encode;
pub use inputs::{Content, InputFile};
pub use path::{Path, Segment};
pub use protocol::{
    Amends, AnyParams, AnyProtocol, AnyRun, AnyService, Asked, Availability, Bug, CLIENTS_FINISHED,
    ClientHistory, ClientPlan, Delivered, Described, FileRange, HostPlace, OptionsError, Setup,
    Verdict, Vocabulary,
};
pub use tolerance::{Strain, Tolerance};
