//! The failure of programs that make their own load, as the terminal shows it.

use serde_json::{Value, json};

use crate::programs::{PYTHON, assert_says, ready_folder};

#[test]
#[ignore = "needs python3"]
fn a_double_payment_is_explained_and_shrunk_by_name() {
    let folder = ready_folder();
    folder.write("ledger.py", include_str!("ledger.py"));
    folder.write("ledger.json", include_str!("ledger.json"));
    let run = |command: &str| folder.run(&format!("{command} --allow-run {PYTHON}"));
    let parts = [
        "1.000s pause bank for 700ms: all its processes freeze",
        "The key events follow 'bill-4', which is in 2 requests.",
        "driver -> bank: POST /bill-4; no reply: driver closes its connection to bank:80 after",
        "bank still answers after",
        "sent 2 times",
        "bank | <b>open</b> for business",
        "driver | timeout; n1 stays as it is",
        "seedbed shrink",
    ];
    assert_says(&run("run ledger.json -v"), 100, &parts);
    assert_says(&run("sweep ledger.json -v --seeds 1 --out swept"), 100, &parts);

    let traffic = run("export failures/ledger-0.json --to traffic");
    assert_says(&traffic, 0, &["FAULT * pause bank", "driver * :", "-> bank:80: POST /bill-11"]);

    let shrunk = run("shrink failures/ledger-0.json --jobs 1 --format json");
    let shrunk: Value = serde_json::from_str(&shrunk.stdout).unwrap();
    let pause = json!({ "pause": { "at": "1s", "select": "bank", "for": "700ms" } });
    assert_eq!(shrunk["scenario"]["faults"], json!([pause]));
    assert!(shrunk["runs"].as_u64().unwrap() <= 6, "{shrunk}");
}
