//! The traits, metadata and macros shared by all fault kinds.

use seedbed_interface::FaultClass;
use serde_json::Value;

use super::check::FieldCursor;
use super::neutral::NeutralValue;
use crate::placement::{Condition, Every, Placement};
#[cfg(test)]
use crate::ranges::Ranges;
use crate::units::Nanos;

/// The methods that [`fault!`] generates for a fault kind.
pub(crate) trait FaultDeclaration {
    /// Its entry in the catalogue of faults.
    fn manual(&self) -> Manual;

    /// The fields that all kinds have.
    fn common(&self) -> CommonFields<'_>;

    /// The same fields, for an edit.
    fn common_mut(&mut self) -> CommonFieldsMut<'_>;

    /// The value of its own fields that turns the fault off, if it has one.
    fn neutral_value(&self) -> Option<NeutralValue> {
        None
    }
}

/// The methods that each fault kind implements by hand.
pub(crate) trait FaultSettings: FaultDeclaration {
    /// The duration, if the file sets one.
    fn duration(&self) -> Option<Nanos> {
        self.common().duration
    }

    /// Sets the duration. Returns whether the kind has one.
    fn set_duration(&mut self, duration: Nanos) -> bool {
        let Some(field) = self.common_mut().duration else { return false };
        *field = Some(duration);
        true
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
    fn check(&self, at: &FieldCursor<'_>) {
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
    /// If set, the fault may have no effect without making the run unknown. The text gives the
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

/// The common fields that other packages edit. A field is `None` if the kind lacks it.
pub(crate) struct CommonFieldsMut<'a> {
    pub(super) at: Option<&'a mut Option<Nanos>>,
    pub(super) every: Option<&'a mut Option<Every>>,
    pub(super) duration: Option<&'a mut Option<Nanos>>,
    pub(super) name: &'a mut Option<String>,
    pub(super) optional: &'a mut Option<String>,
}

/// The ranges of a fault's `for`.
#[cfg(test)]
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

/// Declares a kind of fault. The documentation of [`super`] describes the entries.
///
/// The macro appends the common fields, because `#[serde(flatten)]` would lose the location of
/// errors and accept unknown keys.
macro_rules! fault {
    (
        $(#[$about:meta])+
        pub struct $name:ident { $($own_fields:tt)* }
        $(lasts: $lasts:literal,)?
        models: $models:literal,
        example: $example:literal,
        $(needs: $needs:literal,)?
        evidence: $evidence:literal,
        fault_class: $fault_class:expr,
        traits: { $($trait:ident: $value:expr),* $(,)? },
        $(neutral: |$fault:ident| $neutral:expr,)?
    ) => {
        $(#[$about])+
        #[serde_with::skip_serializing_none]
        #[derive(Clone, Debug, Default, PartialEq)]
        #[derive(serde::Serialize, serde::Deserialize, $crate::schema::derive::JsonSchema)]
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
            /// Allows this fault to have no effect without making the run unknown. The text gives
            /// the reason.
            pub optional: Option<String>,
        }

        impl $name {
            pub(crate) const MANUAL: $crate::faults::Manual = $crate::faults::declare::manual!(
                models: $models,
                example: $example,
                $(needs: $needs,)?
                evidence: $evidence,
                fault_class: $fault_class,
            );

            pub(crate) const TRAITS: $crate::faults::KindTraits = $crate::faults::KindTraits {
                $($trait: $value,)*
                ..$crate::faults::KindTraits::DEFAULT
            };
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
                    duration: $crate::faults::declare::duration!(self.duration, $($lasts)?),
                    name: self.name.as_deref(),
                    optional: self.optional.as_deref(),
                }
            }

            fn common_mut(&mut self) -> $crate::faults::declare::CommonFieldsMut<'_> {
                $crate::faults::declare::CommonFieldsMut {
                    at: Some(&mut self.at),
                    every: Some(&mut self.every),
                    duration:
                        $crate::faults::declare::duration!(Some(&mut self.duration), $($lasts)?),
                    name: &mut self.name,
                    optional: &mut self.optional,
                }
            }

            $(fn neutral_value(&self) -> Option<$crate::faults::neutral::NeutralValue> {
                let $fault = self;
                $neutral
            })?
        }
    };
}

/// Expands to the fault's `for` field, or to `None` if it has no such field.
macro_rules! duration {
    ($field:expr,) => {
        None
    };
    ($field:expr, $lasts:literal) => {
        $field
    };
}

pub(super) use duration;
pub(super) use fault;
pub(super) use manual;
