//! The former names of message kinds. A file that uses one still loads.
//!
//! Only a name that causes an error is replaced, so a user's protocol may use the same names.

use crate::catalog::Catalog;
use crate::document::Document;
use crate::error::{Error, Errors};

/// The fields that name message kinds.
const KIND_FIELDS: [&str; 3] = ["kind", "kinds", "unreachable"];

/// Each old name with its new one. An old name may have another successor in each protocol.
const KINDS: &[(&str, &str)] = &[
    ("acknowledged", "ack"),
    ("alive", "heartbeat"),
    ("answer", "heartbeats-reply"),
    ("applied", "apply-reply"),
    ("ask", "file-request"),
    ("ask", "metadata-request"),
    ("ask", "pull"),
    ("beat", "heartbeat"),
    ("beats", "heartbeats"),
    ("busy", "pull-refusal"),
    ("change", "write-request"),
    ("changed", "write-reply"),
    ("cloned", "clone-reply"),
    ("copied", "copy-reply"),
    ("copy", "snapshot"),
    ("ended", "completion"),
    ("ended", "transaction-result"),
    ("everything", "full-state"),
    ("extended", "lease-extension"),
    ("fetched", "fetch-reply"),
    ("followed", "log-reply"),
    ("forget", "discard-job"),
    ("found", "read-reply"),
    ("gasp", "last-gasp"),
    ("got", "get-reply"),
    ("granted", "grant-reply"),
    ("have", "change-ack"),
    ("heard", "completion-ack"),
    ("kept", "output-synced"),
    ("lost", "fetch-failed"),
    ("may-read", "read-request"),
    ("places", "map-locations"),
    ("prepared", "prepare-reply"),
    ("probed", "probe-reply"),
    ("pushed", "push-reply"),
    ("read", "read-reply"),
    ("recent", "recent-updates"),
    ("refused", "push-refusal"),
    ("revoked", "revoke-reply"),
    ("run", "assignment"),
    ("stop", "cancel-attempt"),
    ("stored", "replicate-ack"),
    ("stored", "store-reply"),
    ("tell", "report-request"),
    ("tell-all", "report-request"),
    ("told", "file-reply"),
    ("told", "metadata-reply"),
    ("vote", "request-vote"),
    ("written", "write-reply"),
];

/// Replaces the old names that the `errors` are about. Returns whether it found any.
pub(crate) fn update(document: &mut Document, errors: &Errors, catalog: &Catalog) -> bool {
    let mut has_changed = false;
    for error in errors.list() {
        if let Some(name) = new_name(document, error, catalog)
            && let Some(value) = error.path().find_mut(&mut document.value)
        {
            *value = name.into();
            has_changed = true;
        }
    }
    has_changed
}

fn new_name(document: &Document, error: &Error, catalog: &Catalog) -> Option<String> {
    let (path, scenario) = (error.path(), document.value());
    let list = path.parent();
    if !KIND_FIELDS.contains(&path.last_key().or(list.last_key())?) {
        return None;
    }
    let written = path.find(scenario)?.as_str()?;
    let protocol = scenario["protocol"].as_str().or(scenario["protocol"][0].as_str())?;
    let known = &catalog.protocols.get(protocol)?.kinds;
    if known.iter().any(|kind| kind == written) {
        return None;
    }
    // The kinds of an embedded protocol have a prefix, as in `raft/vote`.
    let (prefix, name) = written.split_at(written.rfind('/').map_or(0, |slash| slash + 1));
    let successors = KINDS.iter().filter(|(old, _)| *old == name);
    successors.map(|(_, new)| format!("{prefix}{new}")).find(|new| known.contains(new))
}
