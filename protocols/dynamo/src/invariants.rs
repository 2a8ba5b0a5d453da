//! The invariant that only Dynamo has. `replica/invariants.rs` has those that Cassandra shares.

use std::collections::BTreeMap;

use seedbed_common::parts::causality::Dot;
use seedbed_services::kv::Text;
use seedbed_sim::{Invariant, InvariantError, Observation, Watch, ensure, invariant};

use crate::Dynamo;
use crate::replica::RingMessage;
use crate::siblings::{Version, describe_dot};

/// A replica ignores a version whose dot it has already seen. If two writes shared a dot, it would
/// acknowledge the second one and drop it.
pub(crate) fn unique_dots() -> Box<dyn Invariant<Dynamo>> {
    let mut first_versions: BTreeMap<(Text, Dot), Version> = BTreeMap::new();
    let about = "each dot names at most one write of a key";
    invariant::<Dynamo>("unique-dots", about, Watch::SENT, move |seen, _| {
        let Observation::Sent { from, message, .. } = *seen else { return Ok(()) };
        let RingMessage::ReplicaWrite { key, row, .. } = message else { return Ok(()) };
        for (dot, version) in &row.versions {
            let first =
                first_versions.entry((key.clone(), *dot)).or_insert_with(|| version.clone());
            ensure(first == version, || {
                let dot = describe_dot(dot);
                let text =
                    format!("{from} gave {version} the dot {dot} of {key}, which {first} has");
                InvariantError::new(text).hosts(&[from])
            })?;
        }
        Ok(())
    })
}
