//! Checks that the generated reference pages are up to date and complete.

use seedbed_scenarios::Registry;
use seedbed_scenarios::format::{Area, FaultSpec, Step};
use seedbed_scenarios::load::reference::faults;

use crate::format::assert_golden;
use crate::format::faults_page::faults_page;
use crate::format::steps_page::{STEP_EXAMPLES, steps_page};

#[test]
fn the_faults_page_is_current() {
    assert_golden("../docs/reference/faults.md", &faults_page());
}

#[test]
fn the_scripts_page_is_current() {
    assert_golden("../docs/reference/scripts.md", &steps_page());
}

#[test]
fn every_script_verb_has_an_example() {
    let verbs: Vec<&str> = STEP_EXAMPLES.iter().map(|(verb, _)| *verb).collect();
    assert_eq!(verbs, Step::NAMES);
    for (verb, example) in STEP_EXAMPLES {
        let json = example.parse().expect("an example is JSON");
        let step: Step = seedbed_interface::decode(&json).expect("an example is a step");
        assert_eq!(step.key(), *verb);
    }
}

#[test]
fn every_fault_kind_is_documented() {
    let entries = faults();
    let names: Vec<&str> = entries.iter().map(|entry| entry.name.as_str()).collect();
    assert_eq!(names, FaultSpec::NAMES);
    for entry in &entries {
        assert!(Area::ALL.iter().any(|area| area.name() == entry.area));
        for text in [&entry.about, entry.models, entry.example, entry.evidence] {
            assert!(!text.trim().is_empty(), "{} has incomplete documentation", entry.name);
        }
        for field in &entry.fields {
            assert!(!field.about.is_empty(), "{}.{} is undocumented", entry.name, field.name);
        }
    }
}

/// A line break or an unescaped `|` in a cell would break its table.
#[test]
fn the_faults_page_has_valid_tables_and_links() {
    let page = faults_page();
    let mut columns = None;
    for line in page.lines() {
        if !line.starts_with('|') {
            columns = None;
            continue;
        }
        let count = line.replace("\\|", "").matches('|').count();
        assert_eq!(*columns.get_or_insert(count), count, "a broken table: {line}");
    }
    let headings: Vec<String> = page
        .lines()
        .filter_map(|line| {
            line.trim_start_matches('#').strip_prefix(' ').filter(|_| line.starts_with('#'))
        })
        .map(|heading| heading.to_lowercase().replace(' ', "-").replace(',', ""))
        .collect();
    for (position, heading) in headings.iter().enumerate() {
        assert!(!headings[..position].contains(heading), "duplicate heading `{heading}`");
    }
    for link in page.split("](#").skip(1) {
        let anchor = link.split(')').next().unwrap_or_default().to_owned();
        assert!(headings.contains(&anchor), "no heading for #{anchor}");
    }
}

/// Splits a Markdown table into the cells of each body row.
fn rows(table: &str) -> Vec<Vec<String>> {
    let cells = |row: &str| -> Vec<String> {
        let row = row.trim_matches('|').replace("\\|", "\u{1}");
        row.split('|').map(|cell| cell.trim().replace('\u{1}', "|")).collect()
    };
    table.lines().filter(|line| line.starts_with('|')).skip(2).map(cells).collect()
}

fn reference(file: &str) -> String {
    let path = format!("{}/../docs/reference/{file}", env!("CARGO_MANIFEST_DIR"));
    std::fs::read_to_string(path).expect("the page exists")
}

/// The content of the first code span in a cell.
fn code(cell: &str) -> &str {
    cell.split('`').nth(1).unwrap_or_default()
}

/// `cargo xtask planted-bugs` takes minutes to generate the page. This test checks only that it has
/// a result for each planted bug, and a reason for each miss.
#[test]
fn the_page_of_planted_bugs_lists_them_all() {
    let page = reference("planted-bugs.md");
    let again = "run `cargo xtask planted-bugs --missed`";
    let rows = rows(&page);
    let listed: Vec<&str> =
        rows.iter().filter_map(|row| Some(code(&row[0]).split_once('/')?.1)).collect();
    let registry: Registry = seedbed_course::all_protocols().into_iter().collect();
    for (protocol, _) in registry.protocols() {
        for bug in registry.bugs(protocol) {
            assert!(listed.contains(&bug.name), "{protocol}/{} is missing: {again}", bug.name);
        }
    }
    assert!(!page.contains("not measured yet"), "{again}");
    assert!(!page.contains("The cause is open"), "give the reason in xtask/missed-bugs.json");
}
