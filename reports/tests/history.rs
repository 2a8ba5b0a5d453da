//! The timeline page of a history that is not linearizable.

use seedbed_checkers::linearizable::check_linearizable;
use seedbed_checkers::models::{Kv, KvOp, KvRet, Register, RegisterOp, RegisterRet};
use seedbed_checkers::timeline::Timeline;
use seedbed_checkers::{Budget, History, Process};
use seedbed_reports::history_page;

type Registers = History<RegisterOp<u64>, RegisterRet<u64>>;

/// A history with one stale read and some irrelevant operations.
fn stale_read() -> Registers {
    let mut history = Registers::new();
    let (c1, c2, c3) = (Process::client(1), Process::client(2), Process::client(3));
    let first = history.invoke(c1, 10, RegisterOp::Write(1));
    let unseen = history.invoke(c3, 12, RegisterOp::Write(7));
    history.ok(first, 20, RegisterRet::Done);
    let second = history.invoke(c1, 30, RegisterOp::Write(2));
    history.ok(second, 40, RegisterRet::Done);
    let right = history.invoke(c1, 42, RegisterOp::Read);
    history.ok(right, 45, RegisterRet::Value(2));
    let stale = history.invoke(c2, 50, RegisterOp::Read);
    history.ok(stale, 60, RegisterRet::Value(1));
    history.info(unseen, 70);
    history
}

fn timeline_of(history: &Registers) -> Timeline {
    let report = check_linearizable(&Register::new(0), history, Budget::default());
    report.violation.expect("a violation").timeline(history)
}

#[test]
fn html_is_self_contained() {
    let page = history_page(&timeline_of(&stale_read()));
    assert!(page.starts_with("<!DOCTYPE html>") && page.ends_with("</html>"));
    for forbidden in ["<script", "<link", "src=", "href=", "@import", "url("] {
        assert!(!page.contains(forbidden), "{forbidden} in the page");
    }
    // The only URL is the SVG namespace, which browsers do not fetch.
    assert_eq!(page.matches("://").count(), page.matches("http://www.w3.org/2000/svg").count());
    // The blocked operation is marked by a label as well as by colour.
    assert!(page.contains(">blocked: read: 1</text>") && page.contains("stroke-dasharray"));
    assert_eq!(page.matches("<rect ").count(), 3);
    assert_eq!(page.matches("<circle ").count(), 2);
}

#[test]
fn html_escapes_values() {
    let mut history: History<KvOp<String, String>, KvRet<String>> = History::new();
    let evil = "</title><script>alert('1')</script>&\"";
    let put = history.invoke(Process::client(1), 1, KvOp::Put("k".to_owned(), evil.to_owned()));
    history.ok(put, 2, KvRet::Done);
    let get = history.invoke(Process::client(1), 3, KvOp::Get("k".to_owned()));
    history.ok(get, 4, KvRet::Value(format!("{evil}?")));
    let report = check_linearizable(&Kv::new(String::new()), &history, Budget::default());
    let page = history_page(&report.violation.expect("a violation").timeline(&history));
    assert!(!page.contains("<script"));
    assert!(page.contains("&lt;script&gt;alert('1')&lt;/script&gt;&amp;"));
    assert_eq!(page.matches("</title>").count(), 1 + page.matches("<g><title>").count());
}
