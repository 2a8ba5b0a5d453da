//! Rejects a test that uses a `static` to pass data between hosts.
//!
//! Each host has its own copy, so `assert_eq!(ERRORS.load(..), 0)` in the body could never fail.
//! This check sees the tokens of the test's own function. The runtime finds counters elsewhere.

use std::collections::BTreeMap;

use proc_macro2::{Delimiter, Ident, TokenStream, TokenTree};
use syn::{Error, Result};

/// The methods of atomics, locks and `Notify` that show communication. `fetch_add` is missing,
/// because it may only generate ids.
const SHARING_METHODS: [&str; 7] =
    ["load", "store", "swap", "lock", "notified", "notify_one", "notify_waiters"];
/// The methods of `Sim` whose first argument names the host that runs the second.
const STARTING_METHODS: [&str; 3] = ["host", "client", "try_client"];

/// The host that runs a piece of code.
#[derive(Clone, PartialEq)]
enum Executor {
    Body,
    Named(String),
    Unknown,
}

pub(crate) fn check(body: TokenStream) -> Result<()> {
    visit(body, &Executor::Body, &mut BTreeMap::new())
}

/// `users` has the first named host that uses each static.
fn visit(code: TokenStream, host: &Executor, users: &mut BTreeMap<Ident, String>) -> Result<()> {
    let tokens: Vec<TokenTree> = code.into_iter().collect();
    // Any host may run a function, a closure or an `async` block that the body only defines.
    let mut is_in_definition = false;
    for (index, token) in tokens.iter().enumerate() {
        let TokenTree::Group(group) = token else {
            match token.to_string().as_str() {
                "async" | "fn" | "macro_rules" | "|" => is_in_definition = *host == Executor::Body,
                ";" => is_in_definition = false,
                _ => {}
            }
            continue;
        };
        let mut host = if is_in_definition { Executor::Unknown } else { host.clone() };
        if let [.., receiver, TokenTree::Punct(dot), TokenTree::Ident(method)] = &tokens[..index]
            && dot.as_char() == '.'
        {
            let method = method.to_string();
            if STARTING_METHODS.contains(&&*method) {
                host = match group.stream().into_iter().next() {
                    Some(TokenTree::Literal(name)) => Executor::Named(name.to_string()),
                    _ => Executor::Unknown,
                };
            } else if let TokenTree::Ident(name) = receiver
                && SHARING_METHODS.contains(&&*method)
                && !name.to_string().contains(char::is_lowercase)
            {
                check_use(name, &host, users)?;
            }
        }
        visit(group.stream(), &host, users)?;
        is_in_definition &= group.delimiter() != Delimiter::Brace;
    }
    Ok(())
}

fn check_use(name: &Ident, host: &Executor, users: &mut BTreeMap<Ident, String>) -> Result<()> {
    let is_shared = match host {
        Executor::Body => true,
        Executor::Named(host) => users.entry(name.clone()).or_insert_with(|| host.clone()) != host,
        Executor::Unknown => false,
    };
    if !is_shared {
        return Ok(());
    }
    let message = format!(
        "each host has its own copy of the static `{name}`, and so has the body of the test\n\
         help: share an `Arc`, or use a server's copy inside `sim.client(\"its name\", ..)`\n\
         help: if you mean the local copy, write `({name})`"
    );
    Err(Error::new(name.span(), message))
}

#[cfg(test)]
mod tests {
    fn is_accepted(body: &str) -> bool {
        let test = format!("async fn test(sim: Sim) {{ {body} }}");
        crate::simulation_test::expand(Default::default(), test.parse().unwrap()).is_ok()
    }

    #[test]
    fn a_shared_static_is_rejected() {
        for body in [
            "assert_eq!(store::ERRORS.load(SeqCst), 0);",
            "async fn serve() {} FAILS.store(true, SeqCst);",
            "let f = || 1; while LOG.lock().is_empty() {}",
            r#"sim.host("a", || async { N.store(1) }); sim.client("b", async { N.load() });"#,
        ] {
            assert!(!is_accepted(body), "{body}");
        }
    }

    #[test]
    fn a_static_of_one_host_is_accepted() {
        for body in [
            "(N).load(SeqCst); count.load(SeqCst); NEXT_ID.fetch_add(1, SeqCst);",
            "fn get() -> u8 { N.load() } let a = async move { N.load() }; let b = || N.load();",
            r#"sim.host("a", || async { N.store(1) }); sim.client("a", async { N.load() });"#,
            "for name in names { sim.client(name, async { N.load() }); }",
        ] {
            assert!(is_accepted(body), "{body}");
        }
    }
}
