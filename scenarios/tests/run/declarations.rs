//! Mistakes in `Protocol::generated_fields`.

use std::cell::RefCell;
use std::path::Path;

use seedbed_common::generate::{Declaration, Json, between, json, maybe, one_of, some_of};
use seedbed_common::{Properties, Protocol, ProtocolInfo, entry};
use seedbed_extent::extent;
use seedbed_scenarios::Registry;
use seedbed_scenarios::format::{Errors, LoadedScenario, load_text};
use seedbed_services::kv::{Kv, generated_load};
use seedbed_sim::{Context, Milestone, Never, Node, NodeId};
use serde::Serialize;

use crate::run::templates::runner;
use crate::run::tick::{Params, TickMessage};

thread_local! {
    static DECLARATION: RefCell<Declaration> = RefCell::default();
}

/// A protocol that returns [`DECLARATION`], and never runs.
#[derive(Serialize)]
struct Stub;

impl Node for Stub {
    type Service = Kv;
    type Message = TickMessage;
    type Timer = Never;
    type Params = Params;

    fn boot(_: &mut Context<'_, Self>, _: &Params) -> Self {
        Stub
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, _: TickMessage) {}
}

impl Protocol for Stub {
    const INFO: ProtocolInfo = ProtocolInfo {
        roles: &[("server", "stores values"), ("witness", "only votes")],
        ..ProtocolInfo::new("stub", "")
    };

    fn properties(_: &Self::Params) -> Properties<Self> {
        Properties {
            milestones: vec![Milestone::reported("all-settled", "no work is left")],
            ..Properties::default()
        }
    }

    fn generated_fields(_: &Params) -> Declaration {
        DECLARATION.with_borrow(Clone::clone)
    }
}

fn template(protocol: &str) -> String {
    json!({ "format_version": 2, "name": "test", "protocol": protocol, "generate": true })
        .to_string()
}

fn load(declaration: Declaration) -> Result<LoadedScenario, Errors> {
    DECLARATION.set(declaration);
    let catalog = Registry::new().with(entry::<Stub>()).catalog();
    load_text(Path::new("test.json"), &template("stub"), &[], &catalog)
}

/// Requires an error at `path`, whose message or help contains `hint`.
#[track_caller]
fn assert_rejected(declaration: Declaration, path: &str, hint: &str) {
    let report = load(declaration).expect_err("a mistake").reports().remove(0);
    let text = format!("{} {}", report.message, report.help.unwrap_or_default());
    let start = format!("protocol `stub` declares an invalid `{path}` at {}:", file!());
    assert!(text.starts_with(&start) && text.contains(hint), "{text}");
}

/// A choice that takes `rare` for one seed in 200.
fn rarely(rare: Json, usual: Json) -> Json {
    one_of(std::iter::repeat_n(usual, 199).chain([rare]))
}

#[test]
fn all_built_in_declarations_are_valid() {
    let runner = runner();
    for protocol in crate::sample_of_protocols(5) {
        let loaded = load_text(Path::new("test.json"), &template(protocol), &[], &runner.catalog);
        let loaded = loaded.unwrap_or_else(|errors| panic!("{errors}"));
        let template = loaded.scenario.template.expect("a template");
        // A declaration depends on the options, which differ by seed.
        for seed in 0..extent(1, 100) {
            template.generate(seed).unwrap_or_else(|errors| panic!("{errors}"));
        }
    }
}

#[test]
fn empty_roles_null_options_and_milestones_are_valid() {
    let declaration = Declaration::new()
        .nodes(json!({ "server": 3, "witness": 0 }))
        .workloads(json!([{ "kv": { "keys": null } }, maybe(json!({ "cart": {} }))]))
        .checks(["promised", "all-settled"]);
    load(declaration).expect("a valid declaration");
}

#[test]
fn a_misspelt_option_names_the_line_of_its_own_call() {
    let (wrong, line) = (Declaration::new().params(json!({ "seasond": 1 })), line!());
    let declaration = wrong.params(json!({ "mute": true }));
    assert_rejected(declaration.clone(), "params.seasond", "mean `seasoned`");
    assert_rejected(declaration, "params.seasond", &format!(".rs:{line}:"));
}

#[test]
fn misspelt_workloads_are_rejected() {
    for (workload, path, hint) in [
        (json!({ "cartt": {} }), "cartt", "mean `cart`"),
        (json!({ "kv": { "kyes": 1 } }), "kv.kyes", "mean `keys`"),
        (json!({ "kv": { "keys": null, "stiky": null } }), "kv.stiky", "mean `sticky`"),
        (json!({ "kv": { "popular": one_of(["hot", "zipff"]) } }), "kv.popular", "mean `zipf`"),
        (generated_load(&["get", "delet"]), "kv.mix.delet", "mean `delete`"),
    ] {
        let declaration = Declaration::new().workloads([rarely(workload, Json::Null)]);
        assert_rejected(declaration, &format!("workloads[0].{path}"), hint);
    }
}

#[test]
fn misspelt_checks_are_rejected() {
    let with = |checks: Json| Declaration::new().checks(checks);
    assert_rejected(with(some_of(["promised", "linearisable"])), "checks[1]", "`linearizable`?");
    assert_rejected(with(json!(["all-setled"])), "checks[0]", "mean `all-settled`");
    assert_rejected(with(json!("promised")), "checks", "expected a list");
}

#[test]
fn misspelt_settings_of_the_cluster_are_rejected() {
    let nodes = json!({ "server": 3, "witnes": 0 });
    assert_rejected(Declaration::new().nodes(nodes), "nodes.witnes", "mean `witness`");
    let network = rarely(json!({ "los": "1%" }), json!({}));
    assert_rejected(Declaration::new().network(network), "network.los", "mean `loss`");
    let hosts = json!([{ "select": "all", "clok": {} }]);
    assert_rejected(Declaration::new().hosts(hosts), "hosts[0].clok", "mean `clock`");
    let zones = json!({ "east": ["servr"] });
    assert_rejected(Declaration::new().zones(zones), "zones.east[0]", "mean `server`");
    let inputs = json!([{ "random_txt": {} }]);
    assert_rejected(Declaration::new().inputs(inputs), "inputs[0].random_txt", "`random_text`?");
}

#[test]
fn malformed_choices_are_rejected() {
    let with = |count: Json| Declaration::new().spare(count);
    assert_rejected(with(json!({ "$oneof": [0, 1] })), "spare.$oneof", "mean `$one_of`");
    assert_rejected(with(between(2, 1)), "spare.$between", "lower end");
    assert_rejected(with(one_of([0; 0])), "spare.$one_of", "at least one value");
}

#[test]
fn a_rare_alternative_is_checked() {
    let mut alternatives = vec![Declaration::new(); 999];
    alternatives.push(Declaration::new().checks(["promissed"]));
    assert_rejected(Declaration::one_of(alternatives), "checks[0]", "mean `promised`");
}
