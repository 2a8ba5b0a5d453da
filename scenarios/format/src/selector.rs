//! Selectors choose the hosts of a fault or script step, at the moment when that fault or step
//! runs.

use std::fmt;

use seedbed_sim::NodeId;
use serde::de::{self, SeqAccess};
use serde::{Serialize, Serializer};

use super::host_names::check_host_name;
use super::notation::{Notations, deserialize_by_notations, read_list, write_one_or_many};

#[cfg(test)]
use crate::schema::derive::*;

/// An expression that matches hosts or clients.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Selector {
    /// `n1`: the host of that number, from 1.
    Host(u32),
    /// `n2..n40`: an inclusive range of hosts.
    Hosts(u32, u32),
    /// `host:all`: the host of that name, even if the name is also a selector.
    HostName(String),
    /// `c1`: the client of that number, from 1. A partition affects only the clients that it names.
    Client(u32),
    /// `random`: one random host. Each occurrence is chosen independently.
    Random,
    /// `follower:3`, `worker:50%`, `random:12`: so many random hosts of those that a selector can
    /// match.
    Several(Box<Selector>, SampleSize),
    /// `majority`: a random majority of the hosts.
    Majority,
    /// `minority`: a random minority of the largest possible size.
    Minority,
    /// `all`: every host.
    All,
    /// `rest`: the hosts that are in no other group of the same fault.
    Rest,
    /// `clients`: every client.
    Clients,
    /// `$L1` or `$L1+1`: a script variable, with an optional offset.
    Bound {
        /// The bound name, without the `$`.
        name: String,
        /// The offset in the host list, which wraps around.
        offset: u32,
    },
    /// `db`, `worker`, `east`, `leader+1`: the name of a host, else a host role, else a zone, else
    /// a selector of the protocol.
    Named {
        /// The word.
        name: String,
        /// The offset in the host list, which wraps around. Only a protocol's selector has one.
        offset: u32,
    },
}

/// The number of random hosts to choose.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SampleSize {
    /// This number.
    Count(u32),
    /// This percentage, rounded down, but at least one host unless it is 0.
    Percent(u32),
}

impl SampleSize {
    fn parse(text: &str) -> Option<SampleSize> {
        let number = |digits| if digits == "0" { Some(0) } else { parse_plain(digits) };
        match text.strip_suffix('%') {
            Some(digits) => {
                number(digits.trim_end()).filter(|percent| *percent <= 100).map(SampleSize::Percent)
            }
            None => number(text).map(SampleSize::Count),
        }
    }

    /// The resulting count, out of `hosts`. It may be more than there are.
    #[must_use]
    pub fn of(self, hosts: usize) -> usize {
        match self {
            SampleSize::Count(count) => count as usize,
            SampleSize::Percent(0) => 0,
            SampleSize::Percent(percent) => (hosts * percent as usize / 100).max(1),
        }
    }
}

impl fmt::Display for SampleSize {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SampleSize::Count(count) => write!(formatter, "{count}"),
            SampleSize::Percent(share) => write!(formatter, "{share}%"),
        }
    }
}

/// A list of selectors, which matches the union of their hosts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Targets(pub Vec<Selector>);

impl Targets {
    /// Exactly these hosts or clients.
    #[must_use]
    pub fn of_hosts(hosts: &[NodeId]) -> Targets {
        let selector =
            |host: &NodeId| Selector::parse(&host.to_string()).expect("an id is a selector");
        Targets(hosts.iter().map(selector).collect())
    }

    /// Whether the list asks for no host at all, as `[]` and `follower:0` do.
    #[must_use]
    pub fn is_no_host(&self) -> bool {
        self.0.iter().all(Selector::is_no_host)
    }
}

/// The words with a fixed meaning.
const WORDS: &[(&str, Selector)] = &[
    ("random", Selector::Random),
    ("majority", Selector::Majority),
    ("minority", Selector::Minority),
    ("all", Selector::All),
    ("rest", Selector::Rest),
    ("clients", Selector::Clients),
];

impl Selector {
    /// Whether this is a host name or a range of names. Unlike other selectors, these also match
    /// spare hosts and hosts that have left.
    #[must_use]
    pub fn names_hosts(&self) -> bool {
        matches!(self, Selector::Host(_) | Selector::Hosts(..))
    }

    /// Whether this has a count of 0.
    #[must_use]
    pub fn is_no_host(&self) -> bool {
        matches!(self, Selector::Several(_, SampleSize::Count(0) | SampleSize::Percent(0)))
    }

    /// The selector without its count: `follower` for `follower:3`.
    #[must_use]
    pub fn without_count(&self) -> &Selector {
        match self {
            Selector::Several(among, _) => among,
            other => other,
        }
    }

    /// The shortest selector for the host of this name.
    #[must_use]
    pub fn for_host_name(name: &str) -> Selector {
        let word = Selector::parse(name).ok().filter(|word| word.plain_name() == Some(name));
        word.unwrap_or_else(|| Selector::HostName(name.to_owned()))
    }

    /// The word, if it can be one of the scenario's `names`.
    #[must_use]
    pub fn host_name(&self) -> Option<&str> {
        match self {
            Selector::HostName(name) => Some(name),
            _ => self.plain_name(),
        }
    }

    /// The words with a fixed meaning, for hints and completion.
    pub fn words() -> impl Iterator<Item = &'static str> {
        WORDS.iter().map(|(word, _)| *word)
    }

    /// The word, if the selector is a name without an offset. Only such a selector can be a host
    /// role or a zone.
    #[must_use]
    pub fn plain_name(&self) -> Option<&str> {
        match self {
            Selector::Named { name, offset: 0 } => Some(name),
            _ => None,
        }
    }

    /// Reads `n1`, `n2..n40`, `leader+1`, `follower:3`, `$L1`.
    ///
    /// # Errors
    /// Returns a message if the text is invalid.
    pub fn parse(text: &str) -> Result<Selector, String> {
        if let Some(name) = text.strip_prefix("host:") {
            return check_host_name(name).map(|()| Selector::HostName(name.to_owned()));
        }
        if let Some((among, size)) = text.split_once(':') {
            return parse_several(text, among, size);
        }
        if let Some((first, last)) = text.split_once("..") {
            return match (parse_numbered(first), parse_numbered(last)) {
                (Some(Selector::Host(first)), Some(Selector::Host(last))) if first <= last => {
                    Ok(Selector::Hosts(first, last))
                }
                _ => Err(format!(
                    "invalid selector `{text}`: write an ascending range, such as `n2..n40`"
                )),
            };
        }
        let (name, offset) = match text.split_once('+') {
            Some((name, offset)) => (name, parse_offset(text, offset)?),
            None => (text, 0),
        };
        if let Some(name) = name.strip_prefix('$') {
            check_word(text, name)?;
            return Ok(Selector::Bound { name: name.to_owned(), offset });
        }
        check_word(text, name)?;
        let fixed = WORDS.iter().find(|(word, _)| *word == name).map(|(_, fixed)| fixed.clone());
        let fixed = fixed.or_else(|| parse_numbered(name));
        match fixed {
            Some(_) if text.contains('+') => Err(format!(
                "invalid selector `{text}`: only protocol selectors and script variables allow \
                 `+{offset}`"
            )),
            Some(selector) => Ok(selector),
            None => Ok(Selector::Named { name: name.to_owned(), offset }),
        }
    }
}

fn parse_several(text: &str, among: &str, size: &str) -> Result<Selector, String> {
    let among = Selector::parse(among)?;
    let is_set = matches!(
        among,
        Selector::Hosts(..)
            | Selector::Random
            | Selector::All
            | Selector::Clients
            | Selector::Bound { offset: 0, .. }
            | Selector::Named { offset: 0, .. }
    );
    if !is_set {
        return Err(format!("invalid selector `{text}`: write `{among}`, which takes no count"));
    }
    match SampleSize::parse(size) {
        Some(size) => Ok(Selector::Several(Box::new(among), size)),
        None => Err(format!("invalid selector `{text}`: write `{among}:2` or `{among}:30%`")),
    }
}

fn parse_offset(text: &str, offset: &str) -> Result<u32, String> {
    let is_plain = offset.bytes().all(|byte| byte.is_ascii_digit());
    let number = offset.parse().ok().filter(|_| is_plain);
    number
        .ok_or_else(|| format!("invalid selector `{text}`: `+` must be followed by a whole number"))
}

/// Parses a number with no sign and no leading zeros.
fn parse_plain(digits: &str) -> Option<u32> {
    let is_plain = !digits.starts_with('0') && digits.bytes().all(|byte| byte.is_ascii_digit());
    digits.parse().ok().filter(|_| is_plain)
}

/// `n3` or `c3`; `None` if the word is something else, such as `n0` or `node`.
fn parse_numbered(word: &str) -> Option<Selector> {
    let number = parse_plain(word.get(1..)?)?;
    match word.as_bytes()[0] {
        b'n' => Some(Selector::Host(number)),
        b'c' => Some(Selector::Client(number)),
        _ => None,
    }
}

/// A word is a letter or underscore, then letters, digits, `_`, `-`, `/` or `.`.
fn check_word(text: &str, word: &str) -> Result<(), String> {
    let mut letters = word.chars();
    let first = letters.next().is_some_and(|c| c.is_alphabetic() || c == '_');
    let others = letters.all(|c| c.is_alphanumeric() || "_-/.".contains(c));
    if first && others {
        Ok(())
    } else {
        Err(format!(
            "invalid selector `{text}`: write a name such as `n1`, `leader+1`, `follower:3` or \
             `$bound`"
        ))
    }
}

impl fmt::Display for Selector {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Selector::Host(number) => write!(formatter, "n{number}"),
            Selector::Hosts(first, last) => write!(formatter, "n{first}..n{last}"),
            Selector::HostName(name) => write!(formatter, "host:{name}"),
            Selector::Client(number) => write!(formatter, "c{number}"),
            Selector::Random => formatter.write_str("random"),
            Selector::Several(among, size) => write!(formatter, "{among}:{size}"),
            Selector::Majority => formatter.write_str("majority"),
            Selector::Minority => formatter.write_str("minority"),
            Selector::All => formatter.write_str("all"),
            Selector::Rest => formatter.write_str("rest"),
            Selector::Clients => formatter.write_str("clients"),
            Selector::Bound { name, offset: 0 } => write!(formatter, "${name}"),
            Selector::Bound { name, offset } => write!(formatter, "${name}+{offset}"),
            Selector::Named { name, offset: 0 } => formatter.write_str(name),
            Selector::Named { name, offset } => {
                write!(formatter, "{name}+{offset}")
            }
        }
    }
}

impl Notations for Selector {
    const EXPECTED: &str = "a selector such as \"n1\" or \"leader\"";

    fn from_text<E: de::Error>(text: &str) -> Result<Self, E> {
        Selector::parse(text).map_err(E::custom)
    }
}

deserialize_by_notations!(Selector);

impl Serialize for Selector {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

#[cfg(test)]
impl JsonSchema for Selector {
    fn schema_name() -> Cow<'static, str> {
        "Selector".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        // A word may be in any script, but in JavaScript `\w` matches only ASCII.
        let word = r"([A-Za-z_]|[^\x00-\x7f])([A-Za-z0-9_./-]|[^\x00-\x7f])*";
        let count = r":(0|[1-9][0-9]*)(\s*%)?";
        json_schema!({
            "description": "Selects hosts when the fault fires: `n1`, `n2..n40`, `c1`, one of \
                            `names` (`db`, `host:db`), a host role, a zone, one host that a \
                            selector of the protocol matches (`leader`, `follower`, `leader+1`), \
                            `random`, `majority`, `minority`, `all`, `rest`, `clients`, or a \
                            script variable (`$L1`, `$L1+1`). A count chooses so many of the \
                            matches at random: `follower:3`, `worker:50%`, `random:12`, or \
                            `follower:0` for none. If there are too few, `random` takes all \
                            hosts, and any other selector has no match.",
            "type": "string",
            "pattern": format!(r"^(host:[\w.-]+|\$?{word}(\+[0-9]+)?({count})?)$"),
        })
    }
}

impl Notations for Targets {
    const EXPECTED: &str = "a selector such as \"n1\" or \"leader\", or a list of them";

    fn from_text<E: de::Error>(text: &str) -> Result<Self, E> {
        Ok(Targets(vec![Selector::from_text(text)?]))
    }

    fn from_list<'de, A: SeqAccess<'de>>(list: A) -> Result<Self, A::Error> {
        read_list(list).map(Targets)
    }
}

deserialize_by_notations!(Targets);

impl Serialize for Targets {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        write_one_or_many(&self.0, serializer)
    }
}

#[cfg(test)]
impl JsonSchema for Targets {
    fn schema_name() -> Cow<'static, str> {
        "Targets".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "One selector, or a list of them.",
            "anyOf": [
                generator.subschema_for::<Selector>(),
                { "type": "array", "items": generator.subschema_for::<Selector>(), "minItems": 1 },
            ],
        })
    }
}
