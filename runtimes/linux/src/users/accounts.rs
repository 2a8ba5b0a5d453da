//! Finds the user of a container in its `/etc/passwd` and `/etc/group`, as Docker does.

use std::collections::BTreeSet;

use seedbed_sim::disk::FileOwner;

use super::ROOT;

/// The identity with which a container starts.
#[derive(Debug, PartialEq, Eq)]
pub struct Account {
    /// The user and the primary group.
    pub owner: FileOwner,
    /// All groups, including the primary one.
    pub groups: BTreeSet<u32>,
    /// The default of `HOME`.
    pub home: String,
}

/// A line of either file.
struct AccountLine<'a> {
    name: &'a str,
    id: u32,
    /// The fields after the id. Invariant: there is at least one.
    rest: Vec<&'a str>,
}

fn lines_of(text: &str) -> impl Iterator<Item = AccountLine<'_>> {
    text.lines().filter_map(|line| match &Vec::from_iter(line.trim().split(':'))[..] {
        [name, _, id, rest @ ..] if !rest.is_empty() => {
            Some(AccountLine { name, id: id.parse().ok()?, rest: rest.to_vec() })
        }
        _ => None,
    })
}

/// A number needs no line.
fn find_id(wanted: &str, text: &str, file: &str) -> Result<u32, String> {
    let by_name = || lines_of(text).find(|line| line.name == wanted).map(|line| line.id);
    wanted.parse().ok().or_else(by_name).ok_or_else(|| {
        format!("its {file} lacks `{wanted}`; set `user` to a name in that file, or to a number")
    })
}

impl Account {
    /// Resolves `USER` or `USER:GROUP`. `users` and `groups` are the texts of the two files.
    pub fn find(wanted: &str, users: &str, groups: &str) -> Result<Account, String> {
        let (name, group_name) = wanted.split_once(':').unwrap_or((wanted, ""));
        let user = if name.is_empty() { ROOT } else { find_id(name, users, "/etc/passwd")? };
        let line = lines_of(users).find(|line| line.name == name);
        let line = line.or_else(|| lines_of(users).find(|line| line.id == user));

        let (mut group, mut all_groups) = (ROOT, BTreeSet::new());
        if !group_name.is_empty() {
            group = find_id(group_name, groups, "/etc/group")?;
        } else if let Some(line) = &line {
            group = line.rest[0].parse().unwrap_or(ROOT);
            for other in lines_of(groups) {
                if other.rest[0].split(',').any(|member| member == line.name) {
                    all_groups.insert(other.id);
                }
            }
        }
        all_groups.insert(group);
        let home = match line.as_ref().map(|line| &line.rest[..]) {
            Some([_group, _comment, home, ..]) => home,
            _ => "/",
        };
        Ok(Account { owner: FileOwner { user, group }, groups: all_groups, home: home.to_owned() })
    }
}
