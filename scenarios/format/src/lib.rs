//! Scenario files: their types, reader, validation and schema.
//!
//! Loading has four stages. Each reports all errors that it finds, and errors stop the later
//! stages.
//!
//! 1. `source`, [`migrate`], `document`: parse the text into one JSON object. This rejects
//!    duplicate keys, removes comments, translates older formats, merges base files and applies
//!    `--set`. [`Document`] records the origin of each value.
//! 2. `decode`: convert the JSON to a [`Scenario`]. This finds unknown keys, missing keys and wrong
//!    types. `loader` adds the fields that the file may leave out.
//! 3. [`validate()`]: check names against a [`Catalog`], and times against the end of the run.
//! 4. [`inputs`]: read the input files.
//!
//! A scenario that leaves fields to the seed passes stages 2 to 4 once for each seed; see
//! [`generate`].
//!
//! **The modules have no import cycle.** From the bottom up: the types of single fields, [`spec`],
//! `document`, [`catalog`], [`migrate`], [`mod@validate`], and `loader`, which runs the stages.
//!
//! **Every error has a location.** The types derive serde's traits and `JsonSchema`, but do not
//! read through `tag`, `flatten` or `untagged`, which lose the location. A variant is an object
//! with one key. Mutually exclusive fields are all `Option`s, and a method (`placement()`,
//! `shape()`, `condition()`) returns the one that is set. The loader learns of a changed type only
//! after `cargo xtask bless`, for the reason that `schema/mod.rs` gives.
//!
//! **Raw options** (`params`, workloads, checks, verbs, operations) stay JSON. The protocol or
//! service decodes them, and [`Document::errors_at`] locates their errors.

mod buggify;
pub mod catalog;
mod comments;
pub mod decode;
pub mod demands;
mod document;
mod editor_schema;
mod end;
pub mod error;
pub mod expect;
pub mod faults;
mod file_kind;
mod files;
pub mod generate;
mod heading;
mod host_names;
pub mod hosts;
pub mod imports;
pub mod inputs;
mod json;
mod known;
pub mod latency;
mod loaded;
mod loader;
mod measure_names;
pub mod migrate;
mod migration_log;
mod named;
pub mod names;
pub mod network;
mod notation;
pub mod placement;
mod position;
pub mod programs;
pub mod schema;
pub mod script;
pub mod search;
pub mod selector;
pub mod set;
mod source;
pub mod spec;
pub mod speed;
mod study;
pub use seedbed_interface::{path, ranges, units};
pub mod validate;
mod vary;
pub mod wan;
mod warnings;
mod zones;

pub use buggify::BuggifySettings;
pub use catalog::{
    Callback, Catalog, Entry, MeasureNeed, MissingProtocols, OptionsCheck, ProtocolEntry,
    ServiceEntry, options_of,
};
pub use comments::without_comments;
pub use decode::{Problem, UnknownKey};
pub use document::Document;
pub use editor_schema::schema_text;
pub use end::*;
pub use error::{Error, ErrorKind, ErrorReport, Errors};
pub use expect::*;
pub use faults::*;
pub use file_kind::FileKind;
pub use files::{DiskFiles, Files, MemoryFiles, nearest_path, open_regular, read_regular};
pub use heading::{FORMAT_VERSION, StoredKind, VersionError, stated_version};
pub use host_names::NamedHost;
pub use hosts::*;
pub use inputs::{Blank, Input, InputPaths, LoadedInputs, Numbers, RandomText};
pub use known::KnownBug;
pub use latency::*;
pub use loaded::LoadedScenario;
pub use loader::{
    ScenarioFile, load, load_document, load_from, load_text, parse_document, read_document,
    share_defaults,
};
pub use measure_names::measure_name;
pub use named::Named;
pub use network::*;
pub use placement::*;
pub use schema::schema;
pub use script::*;
pub use search::*;
pub use seedbed_interface::{Path, Segment};
pub use seedbed_text::{TextError, decode as decode_text};
pub use selector::*;
pub use set::{Setting, SettingOrigin};
pub use spec::*;
pub use speed::Speed;
pub use study::{PlotSpec, PlotStatistic, Plots, Published, PublishedCurve, PublishedPoint, Study};
pub use units::*;
pub use validate::{validate, validate_plots};
pub use vary::{VARIANT, Variant, VariedField, VariedFields, WrittenField};
pub use wan::Wan;
pub use warnings::{input_warnings, unusual_values};
pub use zones::{HostGroup, host_groups, zone_warnings};

/// The page that defines seedbed's own terms. Help texts that use those terms link to it.
pub const GLOSSARY: &str = "docs/reference/glossary.md";
