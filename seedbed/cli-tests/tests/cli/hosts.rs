//! The hosts that `validate` lists, and its warnings about zones.

use serde_json::{Value, json};

use crate::TestDir;

#[test]
fn hosts_are_listed_with_role_and_zone() {
    let lab = TestDir::new();
    let zones = json!({ "east": ["door", "n2"], "west": "n3..n4" });
    let fields = json!({ "nodes": { "guest": 3, "door": 1 }, "zones": zones });
    lab.scenario("a.json", "door", fields);
    let said = lab.run("validate a.json");
    let table = "a
  hosts   role   zone
  n1      door   east
  n2      guest  east
  n3..n4  guest  west
1 scenario file valid
";
    assert_eq!((said.stdout.as_str(), said.stderr.as_str()), (table, ""));
    let listed: Value = lab.expect(0, "validate a.json --format json").parse().unwrap();
    let last = json!({ "select": "n3..n4", "role": "guest", "zone": "west", "spare": false });
    assert_eq!(listed["hosts"][0]["groups"][2], last);
}

#[test]
fn a_host_without_a_zone_gets_a_warning() {
    let lab = TestDir::new();
    lab.scenario("a.json", "tiny", json!({ "spare": 1, "zones": { "east": ["n1", "n3"] } }));
    lab.expect_words(0, "validate a.json", "zones: no zone contains `n2`, `n4`\n");
    lab.scenario("a.json", "tiny", json!({}));
    assert_eq!(lab.run("validate a.json").stderr, "");
}
