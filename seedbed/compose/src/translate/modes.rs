//! Permission bits, for which Compose has several notations.

use serde::{Serialize, Serializer};
use serde_json::Value;

use crate::read::{Content, Node, Result};

/// A scenario has it as an octal text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Mode(pub u32);

impl Mode {
    /// The `mode` of a file or a tmpfs, in which even the text `"755"` is octal.
    pub fn read(node: &Node) -> Result<Mode> {
        Mode::read_in(node, 8)
    }

    /// A `umask`, whose text is octal only with a leading 0.
    pub fn read_umask(node: &Node) -> Result<Mode> {
        Mode::read_in(node, 10).map(|mask| Mode(mask.0 & 0o777))
    }

    /// `radix` applies to a text without a prefix. YAML has already read a number, such as `0755`.
    fn read_in(node: &Node, radix: u32) -> Result<Mode> {
        const PREFIXES: [(&str, u32); 4] = [("0o", 8), ("0x", 16), ("0b", 2), ("0", 8)];
        let text = node.text()?;
        let is_number = matches!(node.content, Content::Scalar(Value::Number(_)));
        let prefixed = PREFIXES.iter().find_map(|(prefix, radix)| {
            Some((text.strip_prefix(prefix).filter(|digits| !digits.is_empty())?, *radix))
        });
        let (digits, radix) = prefixed.unwrap_or((&text, if is_number { 10 } else { radix }));
        match u32::from_str_radix(digits, radix) {
            Ok(bits) => Ok(Mode(bits & 0o7777)),
            Err(_) => Err(node.error("expected an octal number, such as `\"0755\"`")),
        }
    }
}

impl Serialize for Mode {
    fn serialize<S: Serializer>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error> {
        serializer.collect_str(&format_args!("{:04o}", self.0))
    }
}
