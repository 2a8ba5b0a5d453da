//! The logs on the page of an application's failure.

use std::fs;

use crate::browser::chromium::Browser;
use crate::browser::failure::assert_shows;
use crate::browser::{scratch, seedbed};

fn filter(browser: &mut Browser, name: &str, value: &str) {
    let field = format!("$('#log-{name}')");
    browser
        .eval(&format!("({field}.value = '{value}', {field}.dispatchEvent(new Event('input')))"));
    browser.settle();
}

#[test]
#[ignore = "needs chromium and python3"]
fn the_logs_are_filtered_by_host_and_text() {
    let folder = scratch("logs");
    fs::write(folder.join("ledger.py"), include_str!("../programs/ledger.py")).unwrap();
    fs::write(folder.join("ledger.json"), include_str!("../programs/ledger.json")).unwrap();
    seedbed(&folder, &["run", "ledger.json", "--allow-run", "/usr/bin/python3"]);
    let browser = &mut Browser::start(&folder);
    browser.open(&folder.join("failures/ledger-0.html"), "");
    browser.wait_for("$('#logs')");
    assert_shows(browser, ".steps", "no reply: driver closes its connection");
    assert_shows(browser, "#logs", "POST /bill-4");
    assert!(!browser.text("#logs").contains("bill-9"));
    assert_shows(browser, "#timeline", "no reply");
    browser.assert_no_overlaps(&[400, 1280]);

    filter(browser, "host", "bank");
    assert_eq!(browser.texts("[data-kind=output] span"), ["<b>open</b> for business"]);
    filter(browser, "traffic", "all");
    filter(browser, "search", "post /bill-9");
    assert_eq!(browser.texts("[data-kind=traffic] span").len(), 1);
    assert_shows(browser, "#logs", "-> bank:80: POST /bill-9");
    assert_shows(browser, "#logs", "pause bank for 700ms");
}
