//! etcd's requests and responses, in the JSON form of its robustness tests.

use std::fmt;

use serde::{Deserialize, Deserializer};

/// The tests record a hash in place of a value with at least this many bytes.
const HASHED_FROM: usize = 20;

/// A request. The key `Type` names the variant, and the key with the variant's name has its fields.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Deserialize)]
#[serde(tag = "Type", rename_all = "camelCase", rename_all_fields = "PascalCase")]
pub enum EtcdRequest {
    /// Reads keys.
    Range {
        /// The keys, and the revision to read.
        range: KeyRange,
    },
    /// Compares keys, and then executes one of two lists of steps. A put or a delete is a
    /// transaction too.
    Txn {
        /// The conditions and steps.
        txn: EtcdTransaction,
    },
    /// Creates a lease. The tests choose a lifetime in which it does not expire.
    LeaseGrant {
        /// The new lease.
        lease_grant: LeaseName,
    },
    /// Ends a lease, and deletes its keys.
    LeaseRevoke {
        /// The lease.
        lease_revoke: LeaseName,
    },
    /// Discards old revisions.
    Compact {
        /// The oldest revision that stays.
        compact: Compaction,
    },
    /// Frees disk space, without a visible effect.
    Defragment,
}

/// The keys from `start` up to, but excluding, `end`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct KeyRange {
    /// The first key.
    pub start: String,
    /// Empty for the single key `start`, and `"\0"` for all keys from `start` on.
    pub end: String,
    /// The maximum number of keys in the result, or 0 for all.
    pub limit: usize,
    /// The revision to read, or 0 for the current one.
    pub revision: i64,
}

/// The content of [`EtcdRequest::Txn`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct EtcdTransaction {
    /// The comparisons, which must all hold.
    #[serde(deserialize_with = "null_as_empty")]
    pub conditions: Vec<Comparison>,
    /// The steps if they hold.
    #[serde(deserialize_with = "null_as_empty")]
    pub operations_on_success: Vec<EtcdStep>,
    /// The steps otherwise.
    #[serde(deserialize_with = "null_as_empty")]
    pub operations_on_failure: Vec<EtcdStep>,
}

/// Compares a key's version if `expected_version` is not 0, and else the revision of its last
/// change. A missing key has revision 0.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Comparison {
    /// The key.
    pub key: String,
    /// The expected revision.
    pub expected_revision: i64,
    /// The expected version.
    pub expected_version: i64,
}

/// A step of a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Deserialize)]
#[serde(tag = "Type", rename_all_fields = "PascalCase")]
pub enum EtcdStep {
    /// Reads keys.
    #[serde(rename = "range-operation")]
    Range {
        /// The keys.
        range: KeyRange,
    },
    /// Sets a key.
    #[serde(rename = "put-operation")]
    Put {
        /// The key and its value.
        put: PutFields,
    },
    /// Deletes a key.
    #[serde(rename = "delete-operation")]
    Delete {
        /// The key.
        delete: DeleteFields,
    },
}

/// The content of [`EtcdStep::Put`].
#[derive(Clone, Debug, PartialEq, Eq, Hash, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct PutFields {
    /// The key.
    pub key: String,
    /// The value.
    pub value: EtcdValue,
    /// The lease that the key belongs to, or 0.
    #[serde(default, rename = "LeaseID")]
    pub lease: i64,
}

/// The content of [`EtcdStep::Delete`].
#[derive(Clone, Debug, PartialEq, Eq, Hash, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct DeleteFields {
    /// The key.
    pub key: String,
}

/// A lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Deserialize)]
pub struct LeaseName {
    /// Its id, which is 0 if the grant got no response.
    #[serde(rename = "LeaseID")]
    pub id: i64,
}

/// The content of [`EtcdRequest::Compact`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Compaction {
    /// The oldest revision that stays.
    pub revision: i64,
}

/// A short value, or the hash of a long one.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
#[serde(from = "ValueOrHash")]
pub enum EtcdValue {
    /// The value itself.
    Text(String),
    /// Its 32-bit FNV-1a hash.
    Hash(u32),
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct ValueOrHash {
    value: String,
    hash: u32,
}

impl From<ValueOrHash> for EtcdValue {
    fn from(ValueOrHash { value, hash }: ValueOrHash) -> EtcdValue {
        if hash != 0 {
            return EtcdValue::Hash(hash);
        }
        if value.len() < HASHED_FROM {
            return EtcdValue::Text(value);
        }
        // The tests hash a long value in every response, but not in every request.
        let mix = |hash: u32, byte: u8| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
        EtcdValue::Hash(value.bytes().fold(0x811c_9dc5, mix))
    }
}

/// A response.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct EtcdResponse {
    /// The result of a range request.
    pub range: Option<StepResult>,
    /// The result of a transaction.
    pub txn: Option<TransactionResult>,
    /// An error that depends only on the store's state, such as a compacted revision.
    pub client_error: String,
    /// The store's revision after the request.
    pub revision: i64,
}

/// The result of a transaction.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct TransactionResult {
    /// Whether a comparison failed.
    pub failure: bool,
    /// The result of each step that ran.
    #[serde(deserialize_with = "null_as_empty")]
    pub results: Vec<StepResult>,
}

/// The result of a range request, or of a step.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct StepResult {
    /// The keys that a read found, in order.
    #[serde(rename = "KVs", deserialize_with = "null_as_empty")]
    pub entries: Vec<EtcdEntry>,
    /// The number of keys in the range, whatever the limit.
    pub count: usize,
    /// The number of keys that a delete removed.
    pub deleted: usize,
}

/// A key with its value.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct EtcdEntry {
    /// The key.
    pub key: String,
    /// The value.
    pub value: EtcdValue,
    /// The revision of the last put.
    pub mod_revision: i64,
    /// The number of puts since the key was created. Older reports have 0.
    #[serde(default)]
    pub version: i64,
}

/// Go writes an empty list as `null`.
fn null_as_empty<'de, D, T>(deserializer: D) -> Result<Vec<T>, D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de>,
{
    Ok(Option::deserialize(deserializer)?.unwrap_or_default())
}

impl KeyRange {
    /// Whether the range has this key.
    pub fn contains(&self, key: &str) -> bool {
        match self.end.as_str() {
            "" => key == self.start,
            "\0" => *key >= *self.start,
            end => *key >= *self.start && key < end,
        }
    }
}

impl EtcdTransaction {
    /// The steps that run, depending on whether a comparison has failed.
    pub fn branch(&self, has_failed: bool) -> &[EtcdStep] {
        if has_failed { &self.operations_on_failure } else { &self.operations_on_success }
    }
}

impl EtcdRequest {
    /// The steps of both branches of a transaction.
    pub fn possible_steps(&self) -> impl Iterator<Item = &EtcdStep> {
        let branches = match self {
            EtcdRequest::Txn { txn } => [txn.branch(false), txn.branch(true)],
            _ => [&[][..]; 2],
        };
        branches.into_iter().flatten()
    }

    /// Whether the request cannot change anything.
    pub fn is_read(&self) -> bool {
        let is_range = |step: &EtcdStep| matches!(step, EtcdStep::Range { .. });
        match self {
            EtcdRequest::Range { .. } | EtcdRequest::Defragment => true,
            EtcdRequest::Txn { .. } => self.possible_steps().all(is_range),
            _ => false,
        }
    }

    /// The steps that ran, each with its result.
    pub fn executed<'a>(
        &'a self,
        response: &'a EtcdResponse,
    ) -> impl Iterator<Item = (&'a EtcdStep, &'a StepResult)> {
        let (steps, results) = match (self, &response.txn) {
            (EtcdRequest::Txn { txn }, Some(result)) => {
                (txn.branch(result.failure), &result.results[..])
            }
            _ => (&[][..], &[][..]),
        };
        steps.iter().zip(results)
    }

    /// Whether the response proves that the request has created the response's revision.
    pub fn has_written(&self, response: &EtcdResponse) -> bool {
        self.executed(response)
            .any(|(step, result)| matches!(step, EtcdStep::Put { .. }) || result.deleted > 0)
    }

    /// The store's revision at the moment at which the request took effect, if the response has it.
    /// etcd answers compactions and defragmentations with a revision that may be stale.
    pub fn revision_in(&self, response: &EtcdResponse) -> Option<i64> {
        let is_exact = !matches!(self, EtcdRequest::Compact { .. } | EtcdRequest::Defragment);
        (is_exact && response.client_error.is_empty()).then_some(response.revision)
    }
}

impl EtcdResponse {
    /// The results of a range request, and those steps of a transaction that found keys.
    pub fn read_results(&self) -> impl Iterator<Item = &StepResult> {
        let steps = self.txn.iter().flat_map(|txn| &txn.results);
        self.range.iter().chain(steps.filter(|result| result.count > 0))
    }
}

fn joined(items: &[impl fmt::Display]) -> String {
    items.iter().map(ToString::to_string).collect::<Vec<String>>().join(", ")
}

impl fmt::Display for EtcdRequest {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            EtcdRequest::Range { range } => range.fmt(formatter),
            EtcdRequest::Txn { txn } => {
                if !txn.conditions.is_empty() {
                    write!(formatter, "if {} then ", joined(&txn.conditions))?;
                }
                formatter.write_str(&joined(&txn.operations_on_success))?;
                if !txn.operations_on_failure.is_empty() {
                    write!(formatter, " else {}", joined(&txn.operations_on_failure))?;
                }
                Ok(())
            }
            EtcdRequest::LeaseGrant { lease_grant } => {
                write!(formatter, "grant lease {}", lease_grant.id)
            }
            EtcdRequest::LeaseRevoke { lease_revoke } => {
                write!(formatter, "revoke lease {}", lease_revoke.id)
            }
            EtcdRequest::Compact { compact } => {
                write!(formatter, "compact up to revision {}", compact.revision)
            }
            EtcdRequest::Defragment => formatter.write_str("defragment"),
        }
    }
}

impl fmt::Display for KeyRange {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "get {:?}", self.start)?;
        if !self.end.is_empty() {
            write!(formatter, "..{:?}", self.end)?;
        }
        if self.limit != 0 {
            write!(formatter, " with limit {}", self.limit)?;
        }
        if self.revision != 0 {
            write!(formatter, " at revision {}", self.revision)?;
        }
        Ok(())
    }
}

impl fmt::Display for Comparison {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.expected_version {
            0 => write!(formatter, "{:?} has revision {}", self.key, self.expected_revision),
            version => write!(formatter, "{:?} has version {version}", self.key),
        }
    }
}

impl fmt::Display for EtcdStep {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            EtcdStep::Range { range } => range.fmt(formatter),
            EtcdStep::Put { put: PutFields { key, value, lease: 0 } } => {
                write!(formatter, "put {key:?} {value}")
            }
            EtcdStep::Put { put: PutFields { key, value, lease } } => {
                write!(formatter, "put {key:?} {value} with lease {lease}")
            }
            EtcdStep::Delete { delete } => write!(formatter, "delete {:?}", delete.key),
        }
    }
}

impl fmt::Display for EtcdValue {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            EtcdValue::Text(text) => write!(formatter, "{text:?}"),
            EtcdValue::Hash(hash) => write!(formatter, "hash {hash}"),
        }
    }
}

impl fmt::Display for EtcdEntry {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:?} = {} since {}", self.key, self.value, self.mod_revision)
    }
}

impl fmt::Display for EtcdResponse {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.client_error.is_empty() {
            return formatter.write_str(&self.client_error);
        }
        if self.txn.as_ref().is_some_and(|txn| txn.failure) {
            formatter.write_str("comparison failed, ")?;
        }
        for result in self.read_results() {
            write!(formatter, "[{}], ", joined(&result.entries))?;
        }
        write!(formatter, "revision {}", self.revision)
    }
}
