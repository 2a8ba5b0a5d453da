//! The format of one line of an SDK's output.

use seedbed_sim::runtime::{Assertion, AssertionKind, AssertionOutcome, SourceLocation};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;

use crate::masker::Masker;
use crate::wire::PROJECT_FOLDER;

/// A failure keeps this many characters of an assertion's details.
const DETAILS_CHARS_MAX: usize = 4_000;

/// The meaning of a line. A line without any is an event of the program, or a warning.
pub(super) struct SdkRecord {
    pub(super) assertion: Option<Assertion>,
    pub(super) is_setup_complete: bool,
    /// Whether it has the SDK's version, or guidance for a fuzzer.
    pub(super) is_internal: bool,
}

#[derive(Deserialize)]
#[serde(expecting = "one JSON object on each line")]
struct LineFields {
    antithesis_assert: Option<AssertFields>,
    antithesis_setup: Option<SetupFields>,
    antithesis_sdk: Option<IgnoredAny>,
    antithesis_guidance: Option<IgnoredAny>,
}

#[derive(Deserialize)]
#[serde(expecting = "an object with `status`")]
struct SetupFields {
    status: SetupStatus,
}

#[derive(Deserialize, PartialEq)]
#[serde(rename_all = "lowercase")]
enum SetupStatus {
    Complete,
    #[serde(other)]
    Other,
}

#[derive(Deserialize)]
#[serde(expecting = "an object with `id`, `assert_type`, `must_hit`, `hit` and `condition`")]
struct AssertFields {
    id: String,
    message: Option<String>,
    assert_type: AssertType,
    must_hit: bool,
    /// If false, the line only declares the assertion, whatever its `condition` is.
    hit: bool,
    condition: bool,
    location: Option<LocationFields>,
    details: Option<Value>,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum AssertType {
    Always,
    Sometimes,
    Reachability,
}

/// The SDKs write an empty text, or a number below 1, for an unknown part.
#[derive(Deserialize)]
#[serde(expecting = "an object with `file`, `function` and `begin_line`")]
struct LocationFields {
    file: Option<String>,
    function: Option<String>,
    begin_line: Option<i64>,
}

impl SdkRecord {
    pub(super) fn parse(line: &str) -> serde_json::Result<SdkRecord> {
        let fields: LineFields = serde_json::from_str(line)?;
        let status = fields.antithesis_setup.map(|setup| setup.status);
        Ok(SdkRecord {
            assertion: fields.antithesis_assert.map(AssertFields::into_assertion),
            is_setup_complete: status == Some(SetupStatus::Complete),
            is_internal: fields.antithesis_sdk.or(fields.antithesis_guidance).is_some(),
        })
    }
}

impl AssertFields {
    fn into_assertion(self) -> Assertion {
        let kind = match self.assert_type {
            AssertType::Always if self.must_hit => AssertionKind::Always,
            AssertType::Always => AssertionKind::AlwaysOrUnreachable,
            AssertType::Sometimes => AssertionKind::Sometimes,
            AssertType::Reachability if self.must_hit => AssertionKind::Reachable,
            AssertType::Reachability => AssertionKind::Unreachable,
        };
        let outcome =
            if self.hit { kind.outcome(self.condition) } else { AssertionOutcome::NotReached };
        let message = self.message.filter(|message| !message.is_empty() && *message != self.id);
        let details = self.details.filter(|_| outcome == AssertionOutcome::Violated);
        Assertion {
            id: on_one_line(&self.id),
            kind,
            outcome,
            message: message.as_deref().map(on_one_line),
            location: self.location.and_then(LocationFields::into_location),
            details: details.as_ref().and_then(describe_details),
        }
    }
}

impl LocationFields {
    fn into_location(self) -> Option<SourceLocation> {
        let file = self.file.filter(|file| !file.is_empty())?;
        let in_project = file.strip_prefix(&format!("{PROJECT_FOLDER}/"));
        Some(SourceLocation {
            file: mask(in_project.unwrap_or(&file)),
            line: self.begin_line.filter(|line| *line > 0).and_then(|line| line.try_into().ok()),
            function: self.function.filter(|function| !function.is_empty()).as_deref().map(mask),
        })
    }
}

fn mask(text: &str) -> String {
    Masker::of_run().mask(text).into_owned()
}

fn on_one_line(text: &str) -> String {
    mask(text).replace('\n', "\\n").replace('\r', "\\r")
}

fn describe_details(details: &Value) -> Option<String> {
    if details.as_object().is_some_and(|fields| fields.is_empty()) {
        return None;
    }
    let mut text = mask(&details.to_string());
    if let Some((end, _)) = text.char_indices().nth(DETAILS_CHARS_MAX) {
        text.replace_range(end.., "...");
    }
    Some(text)
}
