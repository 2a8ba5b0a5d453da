//! yrs 0.28.2, with updates that the tests pass by hand.

use std::panic::catch_unwind;
use std::sync::mpsc::channel;

use yrs::updates::decoder::Decode;
use yrs::{
    Array, ArrayPrelim, Doc, GetString, Options, ReadTxn, StateVector, Text, Transact, Update,
};

fn apply(doc: &Doc, update: &[u8]) {
    doc.transact_mut().apply_update(Update::decode_v1(update).unwrap()).unwrap();
}

/// Appends to a text, and returns the update.
fn push(doc: &Doc, name: &str, chunk: &str) -> Vec<u8> {
    let text = doc.get_or_insert_text(name);
    let mut txn = doc.transact_mut();
    text.push(&mut txn, chunk);
    txn.encode_update_v1()
}

fn read(doc: &Doc, name: &str) -> String {
    doc.get_or_insert_text(name).get_string(&doc.transact())
}

fn save(doc: &Doc) -> Vec<u8> {
    doc.transact().encode_state_as_update_v1(&StateVector::default())
}

fn load(client: u64, updates: &[Vec<u8>]) -> Doc {
    let doc = Doc::with_client_id(client);
    for update in updates {
        apply(&doc, update);
    }
    doc
}

/// Two clients write "abc" in turn, and the first one then writes "d" into another text. A third
/// client receives all four edits in the given batches. Returns its view of the first text.
fn title_after(batches: &[&[usize]]) -> String {
    let (first, second) = (Doc::with_client_id(1), Doc::with_client_id(2));
    let a = push(&first, "title", "a");
    apply(&second, &a);
    let b = push(&second, "title", "b");
    apply(&first, &b);
    let edits = [a, b, push(&first, "title", "c"), push(&first, "body", "d")];
    let third = Doc::with_client_id(3);
    for batch in batches {
        apply(&third, &yrs::merge_updates_v1(batch.iter().map(|&edit| &edits[edit])).unwrap());
    }
    read(&third, "title")
}

#[test]
fn a_pending_update_is_not_retried_when_a_gap_is_filled() {
    assert_eq!(title_after(&[&[1], &[0, 2], &[3]]), "abc");
    assert_eq!(title_after(&[&[3], &[1], &[0, 2]]), "a");
}

/// Returns the insertion of an item into a nested array, and the difference for a peer that lacks
/// the item, after the deletion of the array.
fn insertion_and_difference(skip_gc: bool) -> [Vec<u8>; 2] {
    let doc = Doc::with_options(Options { skip_gc, ..Options::default() });
    let rows = doc.get_or_insert_array("rows");
    let row = rows.push_back(&mut doc.transact_mut(), ArrayPrelim::default());
    let peer = doc.transact().state_vector();
    row.push_back(&mut doc.transact_mut(), "item");
    let insertion = doc.transact().encode_diff_v1(&peer);
    rows.remove(&mut doc.transact_mut(), 0);
    [insertion, doc.transact().encode_diff_v1(&peer)]
}

/// Merges `count` copies of those two updates. The sort of the standard library notices a wrong
/// comparison only in some orders, so this tries several.
fn some_merge_panics(count: usize, skip_gc: bool) -> bool {
    let updates = insertion_and_difference(skip_gc);
    (0..256).any(|order| {
        let copies = (0..count).map(|index| &updates[(order >> (index % 8)) & 1]);
        catch_unwind(|| yrs::merge_updates_v1(copies).unwrap()).is_err()
    })
}

#[test]
fn merging_an_item_with_its_collected_copy_panics() {
    assert!(!some_merge_panics(21, true));
    assert!(!some_merge_panics(20, false));
    assert!(some_merge_panics(21, false));
}

/// Client 1 writes "a" into the title, and client 2 appends "b". Client 2 then writes "c" into
/// the body. Only "b" depends on another update.
fn three_updates() -> [Vec<u8>; 3] {
    let a = push(&Doc::with_client_id(1), "title", "a");
    let second = Doc::with_client_id(2);
    apply(&second, &a);
    [a, push(&second, "title", "b"), push(&second, "body", "c")]
}

/// Client 3 receives some updates, appends "d" to the body, and saves its state. Returns the
/// state and the update.
fn edit_and_save(received: &[Vec<u8>]) -> (Vec<u8>, Vec<u8>) {
    let doc = load(3, received);
    let update = push(&doc, "body", "d");
    assert_eq!(read(&doc, "body"), "cd");
    (save(&doc), update)
}

#[test]
fn a_saved_state_hides_edits_behind_a_pending_update() {
    let updates = three_updates();
    let (complete, _) = edit_and_save(&updates);
    assert_eq!(read(&load(4, &[complete]), "body"), "cd");
    let (without_a, _) = edit_and_save(&updates[1..]);
    assert_eq!(read(&load(4, &[without_a]), "body"), "");
}

/// Client 3 restarts with the given id, and writes "e". It then exchanges its full state with a
/// peer that has all other updates. Returns both bodies.
fn bodies_after_a_restart(client: u64) -> (String, String) {
    let updates = three_updates();
    let (state, d) = edit_and_save(&updates[1..]);
    let peer = load(5, &updates);
    apply(&peer, &d);
    let restarted = load(client, &[state]);
    push(&restarted, "body", "e");
    apply(&peer, &save(&restarted));
    apply(&restarted, &save(&peer));
    (read(&restarted, "body"), read(&peer, "body"))
}

#[test]
fn a_restart_with_the_same_client_id_diverges() {
    assert_eq!(bodies_after_a_restart(4), ("cde".into(), "cde".into()));
    assert_eq!(bodies_after_a_restart(3), ("ce".into(), "cd".into()));
}

/// Returns the body of a document that is restored from the update events of client 3.
fn body_from_events(received: &[Vec<u8>]) -> String {
    let doc = Doc::with_client_id(3);
    let (sender, events) = channel();
    doc.observe_update_v1("log", move |_, event| sender.send(event.update.clone()).unwrap())
        .unwrap();
    for update in received {
        apply(&doc, update);
    }
    push(&doc, "body", "d");
    assert_eq!(read(&doc, "body"), "cd");
    read(&load(4, &events.try_iter().collect::<Vec<_>>()), "body")
}

#[test]
fn update_events_omit_an_insertion_after_a_gap() {
    let updates = three_updates();
    assert_eq!(body_from_events(&updates), "cd");
    assert_eq!(body_from_events(&[updates[0].clone(), updates[2].clone()]), "");
}
