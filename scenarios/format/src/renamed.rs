//! The former names of top-level fields. Files may still use them, but seedbed never writes them.

use crate::path::{Path, Segment};

/// Pairs of a former name and the current one.
pub(crate) const RENAMED_FIELDS: [(&str, &str); 2] =
    [("draw", "generate"), ("draw_without", "generate_without")];

/// The path with the current name of its top-level field.
pub(crate) fn with_current_name(mut path: Path) -> Path {
    for (former, current) in RENAMED_FIELDS {
        rename_field(&mut path, former, current);
    }
    path
}

/// Renames the top-level field of a path, if that field is `from`.
pub(crate) fn rename_field(path: &mut Path, from: &str, to: &str) {
    if let Some(Segment::Key(key)) = path.0.first_mut()
        && key == from
    {
        *key = to.to_owned();
    }
}
