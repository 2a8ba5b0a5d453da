//! What every kind of fault says about itself.

use seedbed_terms::Strain;
use serde_json::Value;

use crate::placement::{Condition, Every, Placement};
use crate::units::Nanos;
use crate::validate::At;

/// The part of a kind of fault that [`fault!`] writes.
pub(crate) trait Declared {
    /// Its entry in the catalogue of faults.
    fn manual(&self) -> Manual;

    /// The fields that all kinds have.
    fn common(&self) -> CommonFields<'_>;
}

/// The part of a kind of fault that is particular to it.
pub(crate) trait FaultKind: Declared {
    /// How long it lasts, if the file says so.
    fn duration(&self) -> Option<Nanos> {
        self.common().duration
    }

    /// The strain on a protocol, beyond a slow and lossy network. Faults inside a
    /// sequence, and kinds that `random` draws, are asked themselves.
    fn strain(&self) -> Option<Strain> {
        self.manual().strain
    }

    /// Fields of `params` that it replaces on hosts.
    fn params(&self) -> Option<&Value> {
        None
    }

    /// Finds mistakes in the fields of its kind. Placement and selectors are checked for all kinds
    /// together.
    fn check(&self, at: &At<'_>) {
        let _ = at;
    }
}

/// What the catalogue says of a kind of fault, beside the docs of its type and fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Manual {
    /// What it stands for in the real world.
    pub models: &'static str,
    /// The fault as it may stand in the `faults` of a scenario, if need be after another: JSON.
    pub example: &'static str,
    /// Other fields of a scenario that the example needs (`"spare": 1`), or nothing.
    pub needs: &'static str,
    /// The trace that it leaves in a record.
    pub evidence: &'static str,
    /// The part of the world that it affects.
    pub area: Area,
    /// The strain on a protocol, unless its fields decide.
    pub strain: Option<Strain>,
    /// Whether it ends other faults. `swarm` never switches off such a kind.
    pub repairs: bool,
}

/// What kinds of faults act on: where the catalogue lists them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Area {
    /// Messages between hosts that can reach each other.
    Network,
    /// Who can reach whom.
    Partitions,
    /// The machines themselves.
    Hosts,
    /// Their clocks.
    Clocks,
    /// Their disks.
    Disks,
    /// Faults made of other faults.
    Composite,
}

impl Area {
    /// Every area, in the order of the catalogue.
    pub const ALL: [Area; 6] =
        [Area::Network, Area::Partitions, Area::Hosts, Area::Clocks, Area::Disks, Area::Composite];

    /// A word for it.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Area::Network => "network",
            Area::Partitions => "partitions",
            Area::Hosts => "hosts",
            Area::Clocks => "clocks",
            Area::Disks => "disks",
            Area::Composite => "composite",
        }
    }
}

/// The fields that all kinds of faults have. `random` draws its own times, so it has only the last
/// two.
#[derive(Clone, Copy, Debug, Default)]
pub struct CommonFields<'a> {
    /// At this time.
    pub at: Option<Nanos>,
    /// Once this holds.
    pub when: Option<&'a Condition>,
    /// So long after `when`.
    pub after: Option<Nanos>,
    /// Periodically.
    pub every: Option<Every>,
    /// How long it lasts.
    pub duration: Option<Nanos>,
    /// Its name in reports, and for its random stream.
    pub name: Option<&'a str>,
    /// Why it may never take effect without making the run vacuous.
    pub optional: Option<&'a str>,
}

impl CommonFields<'_> {
    /// The one way in which the fault is placed. If a file gives several (which validation
    /// refuses), the first of `at`, `when`, `every` counts.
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

/// The entry of a kind in the catalogue. `AREA` is a constant of the file that declares the kind.
macro_rules! manual {
    (
        models: $models:literal,
        example: $example:literal,
        $(needs: $needs:literal,)?
        evidence: $evidence:literal,
        $(strain: $strain:expr,)?
        $(repairs: $repairs:literal,)?
    ) => {
        $crate::faults::Manual {
            $(needs: $needs,)?
            $(strain: Some($strain),)?
            $(repairs: $repairs,)?
            ..$crate::faults::Manual {
                models: $models,
                example: $example,
                needs: "",
                evidence: $evidence,
                area: AREA,
                strain: None,
                repairs: false,
            }
        }
    };
}

/// Declares a kind of fault: its struct with the fields that all kinds have after its own, and its
/// entry in the catalogue. With `lasts`, it has a field `for` that this text documents.
macro_rules! fault {
    (
        $(#[doc = $about:literal])+
        pub struct $name:ident {
            $(
                $(#[doc = $doc:literal])+
                $(#[range($valid:literal, usual = $usual:literal)])?
                $field:ident $(as $key:literal)?: $type:ty
                    $(= $default:expr $(=> $omitted:ident)?)?,
            )*
        }
        $(lasts: $lasts:literal,)?
        models: $($manual:tt)+
    ) => {
        $crate::json::record! {
            $(#[doc = $about])+
            pub struct $name {
                $(
                    $(#[doc = $doc])+
                    $(#[range($valid, usual = $usual)])?
                    $field $(as $key)?: $type $(= $default $(=> $omitted)?)?,
                )*
                $(
                    #[doc = $lasts]
                    #[range("1ns..87600h", usual = "1us..24h")]
                    duration as "for": Option<$crate::units::Nanos>,
                )?
                /// The time at which it happens.
                at: Option<$crate::units::Nanos>,
                /// The condition on which it happens.
                when: Option<$crate::placement::Condition>,
                /// How long after `when`.
                after: Option<$crate::units::Nanos>,
                /// Happens again and again.
                every: Option<$crate::placement::Every>,
                /// A name for reports, and for the fault's own random stream.
                name: Option<String>,
                /// Why it may never take effect without making the run vacuous.
                optional: Option<String>,
            }
        }

        impl $name {
            pub(crate) const MANUAL: $crate::faults::Manual =
                $crate::faults::kind::manual!(models: $($manual)+);
        }

        impl $crate::faults::kind::Declared for $name {
            fn manual(&self) -> $crate::faults::Manual {
                $name::MANUAL
            }

            fn common(&self) -> $crate::faults::CommonFields<'_> {
                $crate::faults::CommonFields {
                    at: self.at,
                    when: self.when.as_ref(),
                    after: self.after,
                    every: self.every,
                    duration: $crate::faults::kind::duration!(self $($lasts)?),
                    name: self.name.as_deref(),
                    optional: self.optional.as_deref(),
                }
            }
        }
    };
}

/// The field `for` of a fault that has it.
macro_rules! duration {
    ($fault:ident) => {
        None
    };
    ($fault:ident $lasts:literal) => {
        $fault.duration
    };
}

pub(super) use {duration, fault, manual};
