//! Prints the record.

use anyhow::Result;
use xshell::Shell;

use super::parts;
use super::record::{Entry, RECORD, Record, commits_since};
use super::unit::Unit;
use crate::tools;

/// One line for each unit.
pub fn print_units(units: &[&Unit], record: &Record) -> Result<()> {
    let shell = crate::shell()?;
    println!("{:<36} {:>7} {:>7}  last run", "unit", "in pass", "minutes");
    for Unit { name, minutes, turn, .. } in units {
        let last = record.units.get(name).map_or("never".to_owned(), |entry| {
            format!("{}, {}", describe_result(entry), describe_age(&shell, &[entry]))
        });
        let passes = format!("{} of {}", turn.number, turn.period);
        println!("{name:<36} {passes:>7} {minutes:>7.1}  {last}");
    }
    let missing =
        tools::missing(&Vec::from_iter(units.iter().flat_map(|unit| unit.tools.clone())))?;
    if !missing.is_empty() {
        println!("some units need `.ci/install {}`", missing.join(" "));
    }
    Ok(())
}

pub fn describe_result(entry: &Entry) -> String {
    let result = if entry.has_failed() { "FAILED" } else { "passed" };
    let edits = if entry.has_edits { " with uncommitted edits" } else { "" };
    format!("{result}{edits} in {:.1} min", entry.minutes)
}

/// One line for each part, with the age of its oldest unit.
pub fn print_ages(shell: &Shell) -> Result<()> {
    let record = Record::read()?;
    println!("\n{RECORD} has these results of `cargo xtask audit`:");
    for part in parts::units()?.chunk_by(|one, next| one.part() == next.part()) {
        let entries = Vec::from_iter(part.iter().filter_map(|unit| record.units.get(&unit.name)));
        let failed = entries.iter().filter(|entry| entry.has_failed()).count();
        let mut line = format!("{} of {} units passed", entries.len() - failed, part.len());
        if failed > 0 {
            line += &format!(", {failed} FAILED");
        }
        if entries.len() < part.len() {
            line += &format!(", {} never ran", part.len() - entries.len());
        }
        if !entries.is_empty() {
            line += &format!("; the oldest run was {}", describe_age(shell, &entries));
        }
        println!("  {:<10} {line}", part[0].part());
    }
    for (name, entry) in &record.before_release {
        let (result, age) = (describe_result(entry), describe_age(shell, &[entry]));
        println!("  before-release {name}: {result}, {age}");
    }
    Ok(())
}

fn describe_age(shell: &Shell, entries: &[&Entry]) -> String {
    let ages: Option<Vec<u64>> =
        entries.iter().map(|entry| commits_since(shell, &entry.commit)).collect();
    match ages.and_then(|ages| ages.into_iter().max()) {
        None => "on a commit that this clone lacks".to_owned(),
        Some(1) => "1 commit ago".to_owned(),
        Some(age) => format!("{age} commits ago"),
    }
}
