//! Logical processes, which invoke the operations of a history.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A logical process, with at most one outstanding operation.
///
/// An operation with an unknown outcome may still be running, so its client continues as a new
/// process: the next *generation*. The text and JSON forms are `c1` for the first generation of
/// client 1, `c1.2` for the second, and `operator` for the script.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Process {
    /// The client's number, such as 1 for `c1`.
    pub client: u32,
    /// The generation of the client, starting at 1.
    pub generation: u32,
}

const OPERATOR_CLIENT: u32 = u32::MAX;
/// The generations from here on number the [parts](Process::part) of operations.
const FIRST_PART: u32 = 1 << 31;

impl Process {
    /// The first generation of the operator, which runs a scenario's script.
    pub const OPERATOR: Process = Process { client: OPERATOR_CLIENT, generation: 1 };

    /// The first generation of client `number`.
    pub const fn client(number: u32) -> Process {
        Process { client: number, generation: 1 }
    }

    /// A process for one of the concurrent parts of an operation, such as one key of a scan. Part 7
    /// of `c2` has the name `c2/7`.
    pub const fn part(self, number: u32) -> Process {
        Process { generation: FIRST_PART | number, ..self }
    }

    /// Whether this is `other`, or performs a part of an operation of the same client.
    pub fn acts_for(self, other: Process) -> bool {
        self == other || (self.is_part() && self.client == other.client)
    }

    fn is_part(self) -> bool {
        self.generation >= FIRST_PART
    }

    /// The process that replaces this one after an operation with an unknown outcome.
    ///
    /// # Panics
    /// If the generation overflows `u32`.
    pub fn next_generation(self) -> Process {
        let generation = self.generation.checked_add(1).expect("fewer than 2^32 generations");
        Process { client: self.client, generation }
    }

    /// Whether this is the operator, in any generation.
    pub fn is_operator(self) -> bool {
        self.client == OPERATOR_CLIENT
    }
}

impl fmt::Display for Process {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_operator() {
            formatter.write_str("operator")?;
        } else {
            write!(formatter, "c{}", self.client)?;
        }
        match self.generation {
            1 => Ok(()),
            FIRST_PART.. => write!(formatter, "/{}", self.generation - FIRST_PART),
            generation => write!(formatter, ".{generation}"),
        }
    }
}

/// An invalid process name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParseProcessError {
    text: String,
}

impl fmt::Display for ParseProcessError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "invalid process `{}`: expected a name such as `c1`, `c1.2` or `operator`",
            self.text
        )
    }
}

impl std::error::Error for ParseProcessError {}

impl FromStr for Process {
    type Err = ParseProcessError;

    fn from_str(text: &str) -> Result<Process, ParseProcessError> {
        let (name, generation) = match (text.split_once('.'), text.split_once('/')) {
            (Some((name, generation)), _) => (name, generation.parse().ok()),
            (None, Some((name, part))) => {
                (name, part.parse().ok().map(|part: u32| FIRST_PART | part))
            }
            (None, None) => (text, Some(1)),
        };
        let client = match name.strip_prefix('c') {
            Some(number) => number.parse().ok(),
            None if name == "operator" => Some(OPERATOR_CLIENT),
            None => None,
        };
        match (client, generation) {
            // Accept only the canonical spelling, and reject `c01`, `c1.1` and `c+1`.
            (Some(client), Some(generation))
                if (Process { client, generation }).to_string() == text =>
            {
                Ok(Process { client, generation })
            }
            (Some(_) | None, Some(_) | None) => Err(ParseProcessError { text: text.to_owned() }),
        }
    }
}

impl Serialize for Process {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Process {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Process, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_round_trip() {
        let processes = [
            (Process::client(1), "c1"),
            (Process::client(1).next_generation(), "c1.2"),
            (Process { client: 0, generation: 0 }, "c0.0"),
            (Process::OPERATOR, "operator"),
            (Process::OPERATOR.next_generation(), "operator.2"),
        ];
        for (process, name) in processes {
            assert_eq!(process.to_string(), name);
            assert_eq!(name.parse(), Ok(process));
        }
    }

    #[test]
    fn a_process_has_one_name_only() {
        let wrong = ["", "c", "1", "n1", "c01", "c+1", "c1.1", "c1.", "c1.2.3", "c4294967295"];
        for name in wrong.into_iter().chain(["operator.1", "operators", "C1", " c1"]) {
            assert!(name.parse::<Process>().is_err(), "{name:?} was accepted");
        }
    }
}
