//! The fields with which every fault of links chooses them.

use super::check::FieldCursor;
use crate::selector::Targets;

/// The links of a fault: all those of some hosts, or those from some hosts to others.
#[derive(Clone, Copy, Debug)]
pub struct LinkChoice<'a> {
    /// The hosts at either end. Validation allows it only without `from` and `to`.
    pub select: Option<&'a Targets>,
    /// The senders. `None` means all.
    pub from: Option<&'a Targets>,
    /// The receivers. `None` means all.
    pub to: Option<&'a Targets>,
}

impl<'a> LinkChoice<'a> {
    /// Each field with its key.
    pub(super) fn fields(self) -> [(&'static str, Option<&'a Targets>); 3] {
        [("select", self.select), ("from", self.from), ("to", self.to)]
    }

    pub(super) fn check(self, at: &FieldCursor<'_>) {
        if self.select.is_some() && self.from.or(self.to).is_some() {
            let help =
                "use `select` for all links of some hosts, or `from` and `to` for one direction";
            at.error_with_help("`select` cannot be combined with `from` or `to`", help);
        }
    }
}

/// Adds the method `links` to a fault that has the fields `select`, `from` and `to`.
macro_rules! chooses_links {
    ($name:ident) => {
        impl $name {
            /// The affected links.
            #[must_use]
            pub fn links(&self) -> $crate::faults::LinkChoice<'_> {
                $crate::faults::LinkChoice {
                    select: self.select.as_ref(),
                    from: self.from.as_ref(),
                    to: self.to.as_ref(),
                }
            }
        }
    };
}

pub(super) use chooses_links;
