//! The traits, metadata and macros shared by all fault kinds.

use seedbed_interface::FaultClass;
use serde_json::Value;

use crate::placement::{Condition, Every, Placement};
use crate::ranges::Ranges;
use crate::units::Nanos;
use crate::validate::Cursor;

/// The methods that [`fault!`] generates for a fault kind.
pub(crate) trait FaultDeclaration {
    /// Its entry in the catalogue of faults.
    fn manual(&self) -> Manual;

    /// The fields that all kinds have.
    fn common(&self) -> CommonFields<'_>;
}

/// The methods that each fault kind implements by hand.
pub(crate) trait FaultSettings: FaultDeclaration {
    /// The duration, if the file sets one.
    fn duration(&self) -> Option<Nanos> {
        self.common().duration
    }

    /// The class of fault that a protocol must tolerate. `None` if the fault is no worse than a
    /// slow and lossy network. Ignores the faults inside `sequence` and `random`.
    fn fault_class(&self) -> Option<FaultClass> {
        self.manual().fault_class
    }

    /// The `params` overrides that this fault applies to hosts.
    fn params(&self) -> Option<&Value> {
        None
    }

    /// Validates the fields specific to this kind. Placement and selectors are validated elsewhere.
    fn check(&self, at: &Cursor<'_>) {
        let _ = at;
    }
}

/// The catalogue entry of a fault kind. It supplements the docs of the type and its fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Manual {
    /// The real-world failure that it models.
    pub models: &'static str,
    /// Example JSON for `faults`, including any other fault that it depends on.
    pub example: &'static str,
    /// Other scenario fields that the example needs (`"spare": 1`). May be empty.
    pub needs: &'static str,
    /// How its effect appears in a run's record or trace.
    pub evidence: &'static str,
    /// The part of the world that it affects.
    pub area: Area,
    /// The class of fault that a protocol must tolerate. `None` means no worse than a slow and
    /// lossy network, so that every protocol gets the fault. Some kinds override this based on
    /// their fields.
    pub fault_class: Option<FaultClass>,
}

/// A section of the fault catalogue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Area {
    /// Messages between hosts that can reach each other.
    Network,
    /// Connectivity between hosts.
    Partitions,
    /// Hosts and their processes.
    Hosts,
    /// Host clocks.
    Clocks,
    /// Host disks.
    Disks,
    /// The lookups and connections of programs with sockets.
    Sockets,
    /// Faults made of other faults.
    Composite,
}

impl Area {
    /// Every area, in the order of the catalogue.
    pub const ALL: [Area; 7] = [
        Area::Network,
        Area::Partitions,
        Area::Hosts,
        Area::Clocks,
        Area::Disks,
        Area::Sockets,
        Area::Composite,
    ];

    /// The lowercase name.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Area::Network => "network",
            Area::Partitions => "partitions",
            Area::Hosts => "hosts",
            Area::Clocks => "clocks",
            Area::Disks => "disks",
            Area::Sockets => "sockets",
            Area::Composite => "composite",
        }
    }
}

/// The fields shared by all fault kinds. `random` chooses its own times, so it has only `name` and
/// `optional`.
#[derive(Clone, Copy, Debug, Default)]
pub struct CommonFields<'a> {
    /// The time at which it fires.
    pub at: Option<Nanos>,
    /// The trigger.
    pub when: Option<&'a Condition>,
    /// The delay after `when`.
    pub after: Option<Nanos>,
    /// The repeating schedule.
    pub every: Option<Every>,
    /// How long it lasts.
    pub duration: Option<Nanos>,
    /// A name for reports. It also selects the fault's random stream.
    pub name: Option<&'a str>,
    /// If set, the fault may have no effect without making the run vacuous. The text gives the
    /// reason.
    pub optional: Option<&'a str>,
}

impl CommonFields<'_> {
    /// When the fault fires. Validation allows only one of `at`, `when` and `every`. If several are
    /// set, the first in that order applies.
    #[must_use]
    pub fn placement(&self) -> Placement {
        match (self.at, self.when, self.every) {
            (Some(at), _, _) => Placement::At(at),
            (None, Some(condition), _) => Placement::When {
                condition: condition.clone(),
                after: self.after.unwrap_or_default(),
            },
            (None, None, Some(every)) => Placement::Every(every),
            (None, None, None) => Placement::Inline,
        }
    }
}

/// The ranges of a fault's `for`.
pub(super) const DURATION_RANGES: Ranges = Ranges { valid: "0s..87600h", usual: "1us..24h" };

/// Builds the catalogue entry of a fault kind. The calling file must define the constant `AREA`.
macro_rules! manual {
    (
        models: $models:literal,
        example: $example:literal,
        $(needs: $needs:literal,)?
        evidence: $evidence:literal,
        fault_class: $fault_class:expr,
    ) => {
        $crate::faults::Manual {
            $(needs: $needs,)?
            ..$crate::faults::Manual {
                models: $models,
                example: $example,
                needs: "",
                evidence: $evidence,
                area: AREA,
                fault_class: $fault_class,
            }
        }
    };
}

/// Declares the struct and the catalogue entry of a fault kind. The optional argument `lasts` adds
/// a `for` field and supplies its documentation.
///
/// The macro appends the common fields, because `#[serde(flatten)]` would lose the location of
/// errors and accept unknown keys.
macro_rules! fault {
    (
        $(#[$about:meta])+
        pub struct $name:ident { $($own_fields:tt)* }
        $(lasts: $lasts:literal,)?
        models: $($manual:tt)+
    ) => {
        $(#[$about])+
        #[serde_with::skip_serializing_none]
        #[derive(Clone, Debug, PartialEq)]
        #[derive(serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
        #[serde(deny_unknown_fields)]
        pub struct $name {
            $($own_fields)*
            $(
                #[doc = $lasts]
                #[serde(rename = "for")]
                #[schemars(extend("range" = $crate::faults::declare::DURATION_RANGES))]
                pub duration: Option<$crate::units::Nanos>,
            )?
            /// The time at which the fault fires.
            pub at: Option<$crate::units::Nanos>,
            /// The condition that triggers the fault.
            pub when: Option<$crate::placement::Condition>,
            /// The delay between `when` and the fault.
            pub after: Option<$crate::units::Nanos>,
            /// Repeats the fault periodically.
            pub every: Option<$crate::placement::Every>,
            /// A name for reports. It also selects the fault's random stream.
            pub name: Option<String>,
            /// Allows this fault to have no effect without making the run vacuous. The text gives
            /// the reason.
            pub optional: Option<String>,
        }

        impl $name {
            pub(crate) const MANUAL: $crate::faults::Manual =
                $crate::faults::declare::manual!(models: $($manual)+);
        }

        impl $crate::faults::declare::FaultDeclaration for $name {
            fn manual(&self) -> $crate::faults::Manual {
                $name::MANUAL
            }

            fn common(&self) -> $crate::faults::CommonFields<'_> {
                $crate::faults::CommonFields {
                    at: self.at,
                    when: self.when.as_ref(),
                    after: self.after,
                    every: self.every,
                    duration: $crate::faults::declare::duration!(self $($lasts)?),
                    name: self.name.as_deref(),
                    optional: self.optional.as_deref(),
                }
            }
        }
    };
}

/// Expands to the fault's `for` field, or to `None` if it has no such field.
macro_rules! duration {
    ($fault:ident) => {
        None
    };
    ($fault:ident $lasts:literal) => {
        $fault.duration
    };
}

pub(super) use duration;
pub(super) use fault;
pub(super) use manual;
