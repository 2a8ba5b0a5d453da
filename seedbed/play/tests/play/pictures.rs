//! The pictures of `Protocol::view`, as a trace records them.

use std::collections::BTreeMap;
use std::ops::Range;

use seedbed_common::{Picture, Protocol, ProtocolInfo, ShapeKind, Tile, TileState};
use seedbed_play::{Launch, PlayRequest, Playground, Source};
use seedbed_scenarios::Registry;
use seedbed_scenarios::load::{RegistryRunner, Runner};
use seedbed_scenarios::run::{RunOptions, ShapeChange, TraceLevel, Verdict};
use seedbed_sim::{Context, Message, Never, Node, NodeId};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{MS, Page, RUNNER, election_at, led_raft, on_host};

pub(crate) const LOG: &str = "log: term and command";

/// The tiles of one shape after the changes.
pub(crate) fn tiles(changes: &[ShapeChange], host: &str, name: &str) -> BTreeMap<String, Tile> {
    let mut tiles = BTreeMap::new();
    for change in changes {
        if change.host.to_string() == host && change.shape.name == name {
            tiles.retain(|key, _| !change.is_gone && !change.removed.contains(key));
            tiles.extend(change.shape.tiles.clone());
        }
    }
    tiles
}

pub(crate) fn until(page: &Page, ms: u64) -> &[ShapeChange] {
    let trace = page.trace();
    let last = trace.lines.iter().rfind(|line| line.time_ns <= ms * MS).unwrap().event;
    &trace.pictures[..trace.pictures.partition_point(|change| change.event <= last)]
}

#[test]
fn a_deposed_leader_shows_its_entry_as_pending_and_then_loses_it() {
    let page = led_raft().click(300 * MS, json!({ "partition": { "isolate": "n1" } }));
    let page = page.request(310 * MS, "n1", "77");
    let log = tiles(until(&page, 320), "n1", LOG);
    assert_eq!(log["1"], Tile::new(1).color(1).note("no-op").done());
    assert_eq!(log["2"], Tile::new(1).color(1).note(77).pending());
    assert_eq!(until(&page, 320).last().unwrap().shape.marks, [("commit index".to_owned(), 2)]);
    assert_eq!(tiles(until(&page, 320), "n2", LOG).len(), 1);

    let healed = tiles(&page.trace().pictures, "n1", LOG);
    assert_eq!((&*healed["2"].note, healed["2"].state), ("no-op", Some(TileState::Done)));
    assert_eq!(healed, tiles(&page.trace().pictures, "n2", LOG));
}

#[test]
fn a_long_log_costs_two_tiles_for_each_entry_and_changes_no_digest() {
    let page = Page::of_protocol("raft").set("workloads", json!([{ "log": { "rate": "50/s" } }]));
    let all = &page.trace().pictures;
    let log = tiles(all, "n1", LOG);
    let length: usize = log.keys().map(|index| index.parse().unwrap()).max().unwrap();
    assert!(length > 50 && log.len() == ShapeKind::Row.tiles_max(), "{length} {}", log.len());
    let of_logs = all.iter().filter(|change| change.shape.name == LOG);
    assert!(of_logs.map(|change| change.shape.tiles.len()).sum::<usize>() <= 5 * 2 * length);
    assert_eq!(page.plain_run().digest, page.record().digest);

    let within = |states: Range<u64>| {
        let options = RunOptions { trace: TraceLevel::Full, states, ..RunOptions::default() };
        RUNNER.run(&page.0.unit, 0, &options).recording.unwrap().pictures
    };
    assert_eq!(within(0..0), []);
    // A window starts with the whole picture of every host, even of those without a step.
    let mut window = within(900..901);
    // Samples of the rest of the run follow.
    assert!(window.last().unwrap().event > 900);
    window.retain(|change| change.event <= 900);
    let past = &all[..all.partition_point(|change| change.event <= 900)];
    for host in ["n1", "n2", "n3", "n4", "n5"] {
        assert!(!tiles(&window, host, LOG).is_empty());
        assert_eq!(tiles(&window, host, LOG), tiles(past, host, LOG));
    }
}

#[test]
fn a_service_draws_the_items_of_the_current_incarnation() {
    let page = Page::of_protocol("plumtree").request(1000 * MS, "n1", "77");
    let page = page.click(2000 * MS, on_host("crash", "n2"));
    let page = page.click(2100 * MS, on_host("restart", "n2"));
    let has_value = |ms| tiles(until(&page, ms), "n2", "values").contains_key("77");
    assert_eq!([1000, 1999, 2100].map(has_value), [false, true, false]);
}

#[test]
fn a_store_draws_its_keys_and_decodes_its_log() {
    let page = Page::of_protocol("kv").set("workloads", json!([]));
    let page = page.click(20 * MS, election_at("n1")).request(300 * MS, "n1", "put x a");
    let shape = |name| tiles(until(&page, 500), "n2", name);
    assert_eq!(shape(LOG)["2"].note, r#"put x "a""#);
    assert_eq!(shape("keys: value and version")["x"].text, "a");
}

#[test]
fn each_family_draws_its_state() {
    for (protocol, shape, text) in [
        ("mapreduce", "map tasks", "running"),
        ("gossip", "rumors", "hot"),
        ("swim", "members: status and incarnation", "alive"),
        ("paxos", "accepted ballot", "1.n"),
        ("multi-paxos", "slots", "chosen"),
        ("two-phase-commit", "transactions at the coordinator", "voting"),
        ("dynamo", "ring", "n5"),
        ("kafka", "role and leader epoch", "leader"),
    ] {
        // With this seed, the clients start well before the heal.
        let page = Page::of_protocol(protocol).edit(json!({ "seed": "9" })).unwrap();
        let shapes = || page.trace().pictures.iter().map(|change| &change.shape);
        let mut tiles = shapes().filter(|own| own.name == shape).flat_map(|own| &own.tiles);
        assert!(tiles.any(|(_, tile)| tile.text.starts_with(text)), "{protocol}");
        assert!(shapes().all(|own| own.name != "view"), "the view of {protocol} panics");
    }
}

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
enum Silence {
    Unused,
}

/// Draws endless shapes, and then panics.
#[derive(Serialize)]
struct Excessive;

impl Node for Excessive {
    type Service = ();
    type Message = Silence;
    type Timer = Never;
    type Params = ();

    fn boot(_: &mut Context<'_, Self>, _: &()) -> Self {
        Excessive
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, _: Silence) {}
}

impl Protocol for Excessive {
    const INFO: ProtocolInfo = ProtocolInfo::new("excessive", "");

    fn view(&self, picture: &mut Picture) {
        picture.row("row", 0..u64::MAX, |index| Some(Tile::new(index)));
        picture.table("table", (0_u64..).map(|key| (key, Tile::new("é".repeat(1000)))));
        for key in 0..100 {
            picture.shape("updated", ShapeKind::Table).set(key, Tile::new(key));
        }
        panic!("a mistake");
    }
}

#[test]
fn a_faulty_view_is_cut_and_changes_no_verdict() {
    let runner = RegistryRunner::new(Registry::new().with(seedbed_common::entry::<Excessive>()));
    let file: Value = json!({
        "format_version": 2, "name": "test", "protocol": "excessive", "nodes": 1,
        "end": { "heal_at": "1s", "settle": "5s" },
    });
    let request = PlayRequest { open: Source::File(file.to_string()), edit: None };
    let page = Page(Playground::new(runner, Launch::default()).play(&request).unwrap());
    assert_ne!(page.record().verdict, Verdict::Fail);
    let shape = |name| tiles(&page.trace().pictures, "n1", name);
    assert_eq!(["row", "table", "updated"].map(|name| shape(name).len()), [24, 64, 64]);
    assert!(shape("updated").contains_key("99"));
    assert_eq!(shape("table")["0"].text, "é".repeat(48) + "…");
    assert_eq!(shape("view")[""].note, "a mistake");
}
