//! Selectors: every one is found, checked, and given its meaning.

use crate::decode::Problem;
use crate::json::JsonType;
use crate::names::suggest;
use crate::path::{Path, Segment};
use crate::selector::Selector;
use crate::spec::Scenario;

use super::vocabulary::Vocabulary;

/// Where a selector stands, which limits what it may be.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Use {
    /// Fixed for the whole run: names, host roles, zones, `all`.
    Hosts,
    /// In a zone: names and host roles.
    ZoneMembers,
    /// Fixed, and clients too.
    Links,
    /// Whatever resolves when a fault fires.
    Fault,
    /// The same, in a group of a partition, where `rest` means something.
    Group,
    /// The same in a script, where names are bound.
    Script,
    /// In a script's group.
    ScriptGroup,
}

impl Use {
    fn of(path: &Path) -> Use {
        let is_key =
            |segment: &Segment, key: &str| matches!(segment, Segment::Key(it) if it == key);
        let is_group = path.0.windows(2).any(|pair| {
            is_key(&pair[0], "partition")
                && (is_key(&pair[1], "groups") || is_key(&pair[1], "one_way"))
        });
        let top = path.0.first().map_or("", |top| match top {
            Segment::Key(key) => key,
            Segment::Index(_) => "",
        });
        match (top, is_group) {
            ("zones", _) => Use::ZoneMembers,
            ("hosts", _) => Use::Hosts,
            ("network", _) => Use::Links,
            ("script", false) => Use::Script,
            ("script", true) => Use::ScriptGroup,
            (_, false) => Use::Fault,
            (_, true) => Use::Group,
        }
    }
}

/// Resolves every selector of the scenario, or says why it cannot be.
pub(super) fn resolve(
    scenario: &mut Scenario,
    vocabulary: &Vocabulary<'_>,
    problems: &mut Vec<Problem>,
) {
    scenario.visit_selectors(&Path::root(), &mut |path, selectors| {
        for (index, selector) in selectors.iter_mut().enumerate() {
            let resolved = resolve_one(selector, vocabulary);
            let misplaced = || misplaced(Use::of(path), selector).map(|message| (message, None));
            if let Some((message, help)) = resolved.err().or_else(misplaced) {
                problems.push(Problem::value(&path.index(index), message).help(help));
            }
        }
    });
}

/// What is wrong, and what to do about it.
type Wrong = (String, Option<String>);

fn resolve_one(selector: &mut Selector, vocabulary: &Vocabulary<'_>) -> Result<(), Wrong> {
    let hosts = &vocabulary.hosts;
    // Without hosts, that is what is wrong.
    let is_missing = |number: u32| !hosts.is_empty() && !vocabulary.has_host(number);
    match selector {
        Selector::Host(number) if is_missing(*number) => {
            Err((format!("there is no host `n{number}`"), Some(describe_hosts(hosts))))
        }
        Selector::Hosts(first, last) if is_missing(*first) || is_missing(*last) => {
            let message = format!("not all of `n{first}` to `n{last}` are there");
            Err((message, Some(describe_hosts(hosts))))
        }
        Selector::Client(number) => match vocabulary.clients {
            Some(count) if u64::from(*number) > count => {
                let help = match count {
                    0 => "there are no clients".to_owned(),
                    count => format!("there are `c1` to `c{count}`"),
                };
                Err((format!("there is no client `c{number}`"), Some(help)))
            }
            Some(_) | None => Ok(()),
        },
        Selector::Named { name, offset } => {
            *selector = resolve_name(name, *offset, vocabulary)?;
            Ok(())
        }
        _ => Ok(()),
    }
}

pub(super) fn describe_hosts(numbers: &[u32]) -> String {
    let contiguous = numbers.windows(2).all(|pair| pair[0] + 1 == pair[1]);
    match numbers {
        [one] => format!("there is only `n{one}`"),
        [first, .., last] if contiguous => format!("there are `n{first}` to `n{last}`"),
        many => {
            let shown: Vec<String> = many.iter().take(10).map(|n| format!("`n{n}`")).collect();
            let dots = if many.len() > 10 { " ..." } else { "" };
            format!("there are {}{dots}", shown.join(", "))
        }
    }
}

/// What a plain word means: a host role, a zone, or a selector of the protocol.
fn resolve_name(name: &str, offset: u32, vocabulary: &Vocabulary<'_>) -> Result<Selector, Wrong> {
    let is_role = vocabulary.host_roles.iter().any(|role| role == name);
    let is_zone = vocabulary.zones.binary_search_by(|zone| zone.as_str().cmp(name)).is_ok();
    if (is_role || is_zone) && offset > 0 {
        let message = format!("`{name}+{offset}` means nothing: `{name}` is a set of hosts");
        return Err((message, None));
    }
    let known = vocabulary.selectors.contains(&name) || !vocabulary.is_complete;
    match (is_role, is_zone) {
        (true, _) => Ok(Selector::Role(name.to_owned())),
        (false, true) => Ok(Selector::Zone(name.to_owned())),
        (false, false) if known => Ok(Selector::Protocol { name: name.to_owned(), offset }),
        (false, false) => {
            let sets = vocabulary.host_roles.iter().chain(&vocabulary.zones).map(String::as_str);
            let own = vocabulary.selectors.iter().copied();
            let valid: Vec<&str> =
                own.chain(sets).chain(Selector::words().map(|word| -> &str { word })).collect();
            let help = match suggest(name, valid) {
                Some(help) if help.starts_with("expected one of ") => {
                    format!("{help}, or a host such as `n1`")
                }
                Some(help) => help,
                None => "write a host such as `n1`".to_owned(),
            };
            Err((format!("unknown selector `{name}`"), Some(help)))
        }
    }
}

/// Why a selector cannot stand where it does.
fn misplaced(place: Use, selector: &Selector) -> Option<String> {
    let is_member = matches!(selector, Selector::Host(_) | Selector::Hosts(..) | Selector::Role(_));
    let is_fixed = match selector {
        Selector::Host(_)
        | Selector::Hosts(..)
        | Selector::Role(_)
        | Selector::All
        | Selector::Zone(_) => true,
        Selector::Client(_) | Selector::Clients => place == Use::Links,
        Selector::Random
        | Selector::Several(_)
        | Selector::Majority
        | Selector::Minority
        | Selector::Rest
        | Selector::Bound { .. }
        | Selector::Named { .. }
        | Selector::Protocol { .. } => false,
    };
    match place {
        Use::Hosts | Use::Links if !is_fixed => {
            Some(format!("`{selector}` is not known before the run: name hosts, roles or zones"))
        }
        Use::ZoneMembers if !is_member => {
            Some(format!("`{selector}` cannot be in a zone: name hosts or host roles"))
        }
        Use::Fault | Use::Group if matches!(selector, Selector::Bound { .. }) => {
            Some(format!("`{selector}` is bound nowhere: only a script binds names"))
        }
        Use::Fault | Use::Script if matches!(selector, Selector::Rest) => {
            Some("`rest` means something only in a group of a partition".to_owned())
        }
        Use::Hosts
        | Use::Links
        | Use::ZoneMembers
        | Use::Fault
        | Use::Group
        | Use::Script
        | Use::ScriptGroup => None,
    }
}
