//! The facts that the reader, the generator, the shrinker and explanations need about a kind.

use std::cmp::Ordering;
use std::fmt;

use seedbed_interface::FaultClass;

use super::{FaultKind, RandomKind};

/// The `traits` in the declaration of a kind. A declaration names only those that differ from
/// [`KindTraits::DEFAULT`].
#[derive(Clone, Copy, Debug)]
pub struct KindTraits {
    /// The repairs that may end the fault. The shrinker removes a repair only together with the
    /// faults that it may end.
    ///
    /// This describes the effect, and a test compares the two. `unclog` ends every clog of the
    /// kernel, and `restart` every hold that keeps a host down.
    pub ended_by: &'static [FaultKind],
    /// The events that an explanation looks for.
    pub symptom: Symptom,
    /// The fields that may be lists, and with fewer items make the fault milder. A repair has none,
    /// because it would end less.
    pub shrinkable_lists: &'static [&'static str],
    /// Its name in `random`, in the `kinds` of a `heal`, and in the contracts of protocols.
    pub random: Option<RandomKind>,
    /// Its chances in 12 to be part of a generated storm. A weight above 0 needs `random`.
    /// Any change of a weight changes the generated scenarios, and so their digests.
    pub weight: u64,
    /// For a kind that only `random` has: the kind that states the same fault in a file.
    pub written_as: Option<FaultKind>,
    /// Whether `random` must give it no duration. Set this if a random kind has no `for`.
    pub is_instant: bool,
    /// Whether it takes a host down. A guarantee that excludes crashes then excludes it too.
    pub stops_host: bool,
    /// Whether the generator gives it only to protocols that tolerate crashes. For example, a host
    /// usually crashes when its disk reports an error.
    pub may_crash_host: bool,
    /// Whether all messages between running hosts still arrive in time. A protocol that needs
    /// synchrony tolerates only these kinds.
    pub keeps_synchrony: bool,
    /// Whether it gets a warning if it begins after the clients' work. Set this for a fault of
    /// hosts or clocks, which takes effect even in an idle cluster.
    pub must_meet_work: bool,
    /// Whether it applies only to programs with sockets. Its weight must then be 0, because many
    /// setups assume fixed addresses.
    pub needs_sockets: bool,
}

impl KindTraits {
    /// A fault that a heal ends, with the general symptom. All else is empty, 0 or false.
    pub const DEFAULT: KindTraits = KindTraits {
        ended_by: &[FaultKind::Heal],
        symptom: Symptom::General,
        shrinkable_lists: &[],
        random: None,
        weight: 0,
        written_as: None,
        is_instant: false,
        stops_host: false,
        may_crash_host: false,
        keeps_synchrony: false,
        must_meet_work: false,
        needs_sockets: false,
    };
}

/// The effect of a fault, as far as explanations treat it specially.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Symptom {
    /// It only ends other faults, so it is not listed as a cause.
    None,
    /// A host loses state. The explanation shows the restart that follows the crash.
    Crash,
    /// The fault adds a delay to chosen messages. If it delays only a few, the explanation shows
    /// the last one, and its reply.
    LateMessages,
    /// The default for a new kind. The explanation shows the fault if the failure needs it.
    General,
}

impl FaultKind {
    /// The kind with this name.
    #[must_use]
    pub fn from_key(key: &str) -> Option<FaultKind> {
        FaultKind::ALL.iter().copied().find(|kind| kind.key() == key)
    }

    /// The kind under which a scenario states this one outside of `random`.
    #[must_use]
    pub fn as_explicit(self) -> FaultKind {
        self.traits().written_as.unwrap_or(self)
    }

    /// Whether it ends other faults.
    #[must_use]
    pub fn is_repair(self) -> bool {
        FaultKind::ALL.iter().any(|other| other.traits().ended_by.contains(&self))
    }

    /// Whether it stops hosts or cuts them off, and does not merely make them work less well.
    #[must_use]
    pub fn causes_outage(self) -> bool {
        use FaultKind::{Clog, DiskStuck, Partition, Pause};
        self.traits().stops_host
            || matches!(self.as_explicit(), Partition | Clog | Pause | DiskStuck)
    }

    /// Whether it only injects other faults.
    #[must_use]
    pub fn is_composite(self) -> bool {
        matches!(self, FaultKind::Sequence | FaultKind::Random)
    }

    /// The class of fault that a protocol must tolerate, with the default settings of this kind.
    #[must_use]
    pub fn fault_class(self) -> Option<FaultClass> {
        self.as_explicit().manual()?.fault_class
    }
}

impl From<RandomKind> for FaultKind {
    fn from(random: RandomKind) -> FaultKind {
        let found = FaultKind::ALL.iter().find(|kind| kind.traits().random == Some(random));
        *found.expect("each `RandomKind` is the `random` in the `traits` of one kind")
    }
}

impl fmt::Display for FaultKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.key())
    }
}

/// Kinds are ordered by name, so that the order of their declarations affects no output.
impl Ord for FaultKind {
    fn cmp(&self, other: &FaultKind) -> Ordering {
        self.key().cmp(other.key())
    }
}

impl PartialOrd for FaultKind {
    fn partial_cmp(&self, other: &FaultKind) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

#[cfg(test)]
mod tests {
    use strum::EnumCount;

    use super::*;

    #[test]
    fn each_random_kind_belongs_to_the_kind_with_its_name() {
        let mut count = 0;
        for kind in FaultKind::ALL {
            let Some(random) = kind.traits().random else { continue };
            assert_eq!(random.key(), kind.key());
            count += 1;
        }
        assert_eq!(count, RandomKind::COUNT, "add `random` to the `traits` of the new kind");
    }

    #[test]
    fn only_random_kinds_without_sockets_have_a_weight() {
        for kind in FaultKind::ALL {
            let KindTraits { random, needs_sockets, weight, .. } = *kind.traits();
            let most = if random.is_some() && !needs_sockets { 12 } else { 0 };
            assert!(weight <= most, "the weight of `{kind}` must be at most {most}");
        }
    }

    #[test]
    fn the_traits_fit_the_fields() {
        let schema = schemars::schema_for!(crate::faults::FaultSpec).to_value();
        for (kind, variant) in FaultKind::ALL.iter().zip(schema["oneOf"].as_array().unwrap()) {
            let reference = variant["properties"][kind.key()]["$ref"].as_str().unwrap();
            let fields = &schema.pointer(&reference[1..]).unwrap()["properties"];
            let traits = kind.traits();
            for list in traits.shrinkable_lists {
                assert!(fields.get(list).is_some(), "`{kind}` has no field `{list}` to shrink");
            }
            let is_instant = traits.random.is_some() && fields.get("for").is_none();
            assert_eq!(traits.is_instant, is_instant, "`is_instant` of `{kind}`");
        }
    }
}
