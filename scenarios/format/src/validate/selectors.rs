//! Finds and validates all selectors.

use std::collections::BTreeMap;

use seedbed_interface::decode;
use seedbed_interface::schema::{Descent, walk};

use crate::decode::Problem;
use crate::document::Document;
use crate::names::{nearest, suggest};
use crate::path::{Path, Segment};
use crate::schema::SCENARIO;
use crate::selector::{Selector, Targets};

use super::cursor::Cursor;
use super::vocabulary::Vocabulary;

/// The lists of selectors in a scenario, by path. A single selector is a list of one.
pub(super) type SelectorLists = BTreeMap<Path, Targets>;

/// The context of a selector, which determines the allowed forms.
#[derive(Clone, Copy, PartialEq, Eq)]
enum SelectorContext {
    /// In `hosts`: names, roles, zones and `all`.
    Hosts,
    /// In a zone: names, host roles and clients.
    ZoneMembers,
    /// In `network.links`: like `Hosts`, plus clients.
    Links,
    /// In a fault: also selectors that are resolved at run time.
    Fault,
    /// In a partition group: like `Fault`, plus `rest`.
    Group,
    /// In a script: like `Fault`, plus variables.
    Script,
    /// In a partition group in a script.
    ScriptGroup,
}

impl SelectorContext {
    fn of(path: &Path) -> SelectorContext {
        let is_key =
            |segment: &Segment, key: &str| matches!(segment, Segment::Key(name) if name == key);
        let is_group = path.0.windows(2).any(|pair| {
            is_key(&pair[0], "partition")
                && (is_key(&pair[1], "groups") || is_key(&pair[1], "one_way"))
        });
        let top = path.0.first().map_or("", |top| match top {
            Segment::Key(key) => key,
            Segment::Index(_) => "",
        });
        match (top, is_group) {
            ("zones", _) => SelectorContext::ZoneMembers,
            ("hosts", _) => SelectorContext::Hosts,
            ("network", _) => SelectorContext::Links,
            ("script", false) => SelectorContext::Script,
            ("script", true) => SelectorContext::ScriptGroup,
            (_, false) => SelectorContext::Fault,
            (_, true) => SelectorContext::Group,
        }
    }
}

/// Finds the selectors of a scenario. The schema says which fields hold them, so a new field is
/// validated without further code.
pub(super) fn find_all(document: &Document) -> SelectorLists {
    let mut lists = SelectorLists::new();
    walk(document.value(), &SCENARIO, &mut |part| {
        if !matches!(part.type_name(), Some("Targets" | "Selector")) {
            return Descent::Enter;
        }
        // An optional field may be `null`.
        if let Ok(targets) = decode(part.value) {
            lists.insert(part.path.clone(), targets);
        }
        Descent::Skip
    });
    lists
}

/// Checks that every selector names something that exists, and is allowed in its place.
pub(super) fn check(root: &Cursor<'_>) {
    for (selectors, list) in root.selectors() {
        let context = SelectorContext::of(&list.path);
        for (selector, at) in list.each(selectors) {
            let selector = &*at.scenario.with_host_id(selector);
            if let Err((message, help)) = check_exists(selector, context, at.vocabulary) {
                at.note(Problem::value(&at.path, message).help(help));
            } else if let Some(message) = misplaced(context, selector, at.vocabulary) {
                at.error(message);
            }
        }
    }
}

/// An error message and its help.
type SelectorError = (String, Option<String>);

fn check_exists(
    selector: &Selector,
    context: SelectorContext,
    vocabulary: &Vocabulary<'_>,
) -> Result<(), SelectorError> {
    let hosts = &vocabulary.hosts;
    // An empty host list is reported elsewhere.
    let is_missing = |number: u32| !hosts.is_empty() && !vocabulary.has_host(number);
    match selector {
        Selector::Host(number) if is_missing(*number) => {
            Err((format!("unknown host `n{number}`"), Some(describe_hosts(hosts))))
        }
        Selector::Hosts(first, last) if is_missing(*first) || is_missing(*last) => {
            let message = format!("the range `n{first}..n{last}` includes unknown hosts");
            Err((message, Some(describe_hosts(hosts))))
        }
        // A known name has already become an id.
        Selector::HostName(name) => {
            let help = suggest(name, vocabulary.host_names.iter().map(String::as_str));
            let help = help.unwrap_or_else(|| "name the hosts in `names`".to_owned());
            Err((format!("unknown host `{name}`"), Some(help)))
        }
        Selector::Client(number) => match vocabulary.clients {
            Some(count) if u64::from(*number) > count => {
                let help = match count {
                    0 => "there are no clients".to_owned(),
                    count => format!("the clients are `c1` to `c{count}`"),
                };
                Err((format!("unknown client `c{number}`"), Some(help)))
            }
            Some(_) | None => Ok(()),
        },
        Selector::Named { name, offset } => check_name(name, *offset, context, vocabulary),
        Selector::Several(among, _) => check_exists(among, context, vocabulary),
        _ => Ok(()),
    }
}

pub(super) fn describe_hosts(numbers: &[u32]) -> String {
    let contiguous = numbers.windows(2).all(|pair| pair[0] + 1 == pair[1]);
    match numbers {
        [one] => format!("the only host is `n{one}`"),
        [first, .., last] if contiguous => format!("the hosts are `n{first}` to `n{last}`"),
        many => {
            let shown: Vec<String> = many.iter().take(10).map(|n| format!("`n{n}`")).collect();
            let dots = if many.len() > 10 { " ..." } else { "" };
            format!("the hosts are {}{dots}", shown.join(", "))
        }
    }
}

/// Checks that a word is a host role, a zone, or a selector of the protocol.
fn check_name(
    name: &str,
    offset: u32,
    context: SelectorContext,
    vocabulary: &Vocabulary<'_>,
) -> Result<(), SelectorError> {
    let is_set = vocabulary.has_host_role(name) || vocabulary.has_zone(name);
    if is_set && offset > 0 {
        let message = format!(
            "invalid selector `{name}+{offset}`: `{name}` is a set of hosts and takes no offset"
        );
        return Err((message, None));
    }
    if is_set || vocabulary.selectors.contains(&name) || !vocabulary.is_complete {
        return Ok(());
    }
    let Vocabulary { host_names, host_roles, zones, .. } = vocabulary;
    if host_names.iter().any(|host| host == name) {
        let message = format!("`{name}` is one host, so it takes no offset and no count");
        return Err((message, Some(format!("write `{name}`"))));
    }
    let sets = host_names.iter().chain(host_roles).chain(zones).map(String::as_str);
    let own = vocabulary.selectors.iter().copied();
    let mut valid: Vec<&str> =
        own.chain(sets).chain(Selector::words().map(|word| -> &str { word })).collect();
    valid.retain(|word| {
        host_names.iter().any(|host| host == word)
            || Selector::parse(word)
                .is_ok_and(|word| misplaced(context, &word, vocabulary).is_none())
    });
    // The singular would be valid too, but it chooses only one host.
    if let Some(one) = name.strip_suffix('s')
        && vocabulary.selectors.contains(&one)
        && valid.contains(&one)
    {
        let help = format!("write `{one}:100%` for all of them, or `{one}:2` for two");
        return Err((format!("unknown selector `{name}`"), Some(help)));
    }
    let is_typo = nearest(name, valid.iter().copied()).is_some();
    let help = match suggest(name, valid) {
        Some(help) if !is_typo => format!("{help}, or a host such as `n1`"),
        Some(help) => help,
        None => "write a host such as `n1`".to_owned(),
    };
    Err((format!("unknown selector `{name}`"), Some(help)))
}

/// The error for a selector that is not allowed in its context.
fn misplaced(
    place: SelectorContext,
    selector: &Selector,
    vocabulary: &Vocabulary<'_>,
) -> Option<String> {
    let is_member = match selector {
        Selector::Host(_) | Selector::Hosts(..) | Selector::Client(_) | Selector::Clients => true,
        Selector::Named { name, .. } => vocabulary.has_host_role(name),
        _ => false,
    };
    let is_fixed = match selector {
        Selector::Host(_) | Selector::Hosts(..) | Selector::HostName(_) | Selector::All => true,
        Selector::Named { name, .. } => vocabulary.has_host_role(name) || vocabulary.has_zone(name),
        Selector::Client(_) | Selector::Clients => place == SelectorContext::Links,
        Selector::Random
        | Selector::Several(..)
        | Selector::Majority
        | Selector::Minority
        | Selector::Rest
        | Selector::Bound { .. } => false,
    };
    match place {
        SelectorContext::Hosts | SelectorContext::Links if !is_fixed => {
            Some(format!("`{selector}` is not known before the run: name hosts, roles or zones"))
        }
        SelectorContext::ZoneMembers if !is_member => {
            Some(format!("`{selector}` cannot be in a zone: name hosts, host roles or clients"))
        }
        SelectorContext::Fault | SelectorContext::Group
            if matches!(selector.without_count(), Selector::Bound { .. }) =>
        {
            Some(format!("the variable `{selector}` can be used only in a script"))
        }
        SelectorContext::Fault | SelectorContext::Script if matches!(selector, Selector::Rest) => {
            Some("`rest` can be used only in a partition group".to_owned())
        }
        SelectorContext::Hosts
        | SelectorContext::Links
        | SelectorContext::ZoneMembers
        | SelectorContext::Fault
        | SelectorContext::Group
        | SelectorContext::Script
        | SelectorContext::ScriptGroup => None,
    }
}
