//! Real parsers read the JUnit file and the job summary, and find each message as it was.

use pulldown_cmark::{Event, Options, Parser, Tag};
use serde_json::json;

use crate::{TestDir, said};

/// It has all that means something in Markdown, in a table or in HTML.
const AWKWARD: &str = r"<nil> 2*3*4 _a_ ~~b~~ [c](d) &amp; e|f \* $g$ </table> #1";

/// A sweep whose only finding quotes `text`.
fn failing_with(text: &str) -> TestDir {
    let lab = TestDir::new();
    let violation = json!({ "property": "no-99", "within_seeds": 1, "message_contains": text });
    lab.scenario("a.json", "tiny", json!({ "expect": { "violation": violation } }));
    lab
}

/// The text in each cell of each table, with the heads.
fn tables_of(markdown: &str) -> Vec<Vec<String>> {
    let options = Options::ENABLE_TABLES | Options::ENABLE_STRIKETHROUGH | Options::ENABLE_MATH;
    let mut tables: Vec<Vec<String>> = Vec::new();
    let mut is_in_table = false;
    for event in Parser::new_ext(markdown, options) {
        match event {
            Event::Start(Tag::Table(_)) => {
                tables.push(Vec::new());
                is_in_table = true;
            }
            Event::Start(Tag::Paragraph) => is_in_table = false,
            Event::Start(Tag::TableCell) => tables.last_mut().unwrap().push(String::new()),
            Event::Text(text) if is_in_table => {
                *tables.last_mut().unwrap().last_mut().unwrap() += &text;
            }
            _ => {}
        }
    }
    tables
}

#[test]
fn each_sweep_adds_a_table_of_its_own_in_which_a_message_stays_text() {
    let lab = failing_with(AWKWARD);
    lab.scenario("b.json", "tiny", json!({}));
    lab.write("summary.md", "An earlier command has left no line break");
    for line in ["sweep a.json", "sweep b.json"] {
        let mut command = lab.command(line);
        command.env("GITHUB_ACTIONS", "true").env("GITHUB_STEP_SUMMARY", "summary.md");
        said(command.output().unwrap());
    }
    let tables = tables_of(&lab.read("summary.md"));
    let [first, second] = &tables[..] else { panic!("{tables:?}") };
    assert_eq!(first.len(), 6, "{first:?}");
    assert!(first[5].contains(AWKWARD), "{first:?}");
    assert_eq!(second[..], ["scenario", "seeds", "", "b", "20", "20 of 20 seeds passed"]);
}

#[test]
fn junit_is_well_formed_for_any_message() {
    let forbidden = ['\u{fffe}', '\u{ffff}', '\u{7f}', '\u{85}'].into_iter().chain('\u{1}'..' ');
    let lab = failing_with(&format!("{AWKWARD} ]]> \"{}", String::from_iter(forbidden)));
    lab.expect(100, "sweep a.json --junit junit.xml");
    let text = lab.read("junit.xml");
    let document = roxmltree::Document::parse(&text).unwrap();
    let failure = document.descendants().find(|node| node.has_tag_name("failure")).unwrap();
    assert!(failure.attribute("message").unwrap().contains(AWKWARD), "{text}");
    assert!(failure.text().unwrap().contains(r"\uffff"), "{text}");
}
