//! automerge 0.12.0. The first test compares a document with its copies. The others compare a
//! document with a view that its patches maintain.

use automerge::transaction::Transactable;
use automerge::{
    ActorId, AutoCommit, ObjId, ObjType, Patch, PatchAction, ROOT, ReadDoc, ScalarValue, hydrate,
};

/// Returns a document whose first write wins against those of all lower actors.
fn document(actor: u8) -> AutoCommit {
    AutoCommit::new().with_actor(ActorId::from([actor]))
}

fn fork(doc: &mut AutoCommit) -> AutoCommit {
    doc.fork().with_actor(ActorId::from([3]))
}

/// Returns a document and its list, which has the counter 0 as its only item.
fn document_with_list() -> (AutoCommit, ObjId) {
    let mut doc = document(0);
    let list = doc.put_object(ROOT, "list", ObjType::List).unwrap();
    doc.insert(&list, 0, ScalarValue::counter(0)).unwrap();
    (doc, list)
}

fn items(doc: &AutoCommit, list: &ObjId) -> Vec<i64> {
    doc.values(list).map(|(value, _)| value.as_i64().unwrap()).collect()
}

/// Three actors overwrite one item concurrently, and a fourth increments it. Returns the list
/// of that actor, of a peer that has merged its changes, and of its reloaded document.
fn lists_after_an_increment(middle: ScalarValue) -> [Vec<i64>; 3] {
    let (mut doc, list) = document_with_list();
    let mut peer = doc.fork();
    let values = [ScalarValue::counter(10), middle, ScalarValue::counter(30)];
    for (actor, value) in (1..).zip(values) {
        let mut writer = peer.fork().with_actor(ActorId::from([actor]));
        writer.put(&list, 0, value).unwrap();
        doc.merge(&mut writer).unwrap();
    }
    doc.increment(&list, 0, 1).unwrap();
    peer.merge(&mut doc).unwrap();
    assert_eq!(peer.get_heads(), doc.get_heads());
    let reloaded = AutoCommit::load(&doc.save()).unwrap();
    [doc, peer, reloaded].map(|copy| items(&copy, &list))
}

#[test]
fn an_increment_duplicates_an_item() {
    assert_eq!(lists_after_an_increment(ScalarValue::counter(20)), [[31], [31], [31]]);
    assert_eq!(lists_after_an_increment(20.into()), [vec![11, 31], vec![31], vec![31]]);
}

#[derive(Debug, PartialEq)]
struct Values {
    /// `None` if `apply_patches` rejects the patches.
    patched: Option<i64>,
    document: i64,
}

fn read(root: &mut hydrate::Value) -> i64 {
    root.as_map().unwrap().get("key").unwrap().as_i64()
}

/// Returns the value of `key` after `edit`, according to `diff_incremental` and to the document.
fn values_after(doc: &mut AutoCommit, edit: impl FnOnce(&mut AutoCommit)) -> Values {
    let view = doc.hydrate(ROOT, None).unwrap();
    let encoding = doc.text_encoding();
    let read_patched = |patches: Vec<Patch>| {
        let mut view = view.clone();
        view.apply_patches(encoding, patches).ok()?;
        Some(read(&mut view))
    };
    let before = doc.get_heads();
    doc.update_diff_cursor();
    edit(doc);
    let patched = read_patched(doc.diff_incremental());
    let document = read(&mut doc.hydrate(ROOT, None).unwrap());

    // A reloaded copy has no patch log, so its `diff` scans the history. It agrees with the
    // document, which clears both the document and `apply_patches`.
    let mut copy = AutoCommit::load(&doc.save()).unwrap();
    assert_eq!(read_patched(copy.diff(&before, &doc.get_heads())), Some(document));
    Values { patched, document }
}

fn increment(has_conflict: bool) -> Values {
    let (mut loser, mut winner) = (document(1), document(2));
    loser.put(ROOT, "key", ScalarValue::counter(10)).unwrap();
    winner.put(ROOT, "key", ScalarValue::counter(20)).unwrap();
    if has_conflict {
        winner.merge(&mut loser).unwrap();
    }
    values_after(&mut winner, |doc| doc.increment(ROOT, "key", 1).unwrap())
}

#[test]
fn an_increment_is_patched_with_the_losing_counter() {
    assert_eq!(increment(false), Values { patched: Some(21), document: 21 });
    assert_eq!(increment(true), Values { patched: Some(11), document: 21 });
}

/// The winning value 20 is deleted, and the concurrent value 10 arrives.
fn delete_winner(is_one_batch: bool) -> Values {
    let (mut loser, mut winner) = (document(1), document(2));
    loser.put(ROOT, "key", 10).unwrap();
    winner.put(ROOT, "key", 20).unwrap();
    let mut deleter = fork(&mut winner);
    deleter.delete(ROOT, "key").unwrap();
    values_after(&mut winner, |doc| {
        if !is_one_batch {
            doc.merge(&mut deleter).unwrap();
        }
        deleter.merge(&mut loser).unwrap();
        doc.merge(&mut deleter).unwrap();
    })
}

#[test]
fn a_deletion_and_a_losing_write_in_one_batch_leave_the_deleted_value() {
    assert_eq!(delete_winner(false), Values { patched: Some(10), document: 10 });
    assert_eq!(delete_winner(true), Values { patched: Some(20), document: 10 });
}

/// A remote deletion of the winning value exposes a counter that started at 10.
fn expose_counter(is_incremented: bool) -> Values {
    let (mut loser, mut winner) = (document(1), document(2));
    loser.put(ROOT, "key", ScalarValue::counter(10)).unwrap();
    if is_incremented {
        loser.increment(ROOT, "key", 1).unwrap();
    }
    winner.put(ROOT, "key", 20).unwrap();
    let mut deleter = fork(&mut winner);
    deleter.delete(ROOT, "key").unwrap();
    winner.merge(&mut loser).unwrap();
    values_after(&mut winner, |doc| drop(doc.merge(&mut deleter).unwrap()))
}

#[test]
fn an_exposed_counter_is_patched_without_its_increments() {
    assert_eq!(expose_counter(false), Values { patched: Some(10), document: 10 });
    assert_eq!(expose_counter(true), Values { patched: Some(10), document: 11 });
}

/// The counter 10 has lost against the plain value 20. An increment removes the plain value.
fn increment_loser(is_remote: bool) -> Values {
    let (mut loser, mut winner) = (document(1), document(2));
    loser.put(ROOT, "key", ScalarValue::counter(10)).unwrap();
    winner.put(ROOT, "key", 20).unwrap();
    winner.merge(&mut loser).unwrap();
    values_after(&mut winner, |doc| {
        if is_remote {
            let mut remote = fork(doc);
            remote.increment(ROOT, "key", 1).unwrap();
            doc.merge(&mut remote).unwrap();
        } else {
            doc.increment(ROOT, "key", 1).unwrap();
        }
    })
}

#[test]
fn a_remote_increment_of_a_losing_counter_is_patched_onto_the_winner() {
    assert_eq!(increment_loser(false), Values { patched: Some(11), document: 11 });
    assert_eq!(increment_loser(true), Values { patched: None, document: 11 });
}

/// The winning counter 20 is incremented, and the concurrent value 10 arrives.
fn increment_winner(is_one_batch: bool) -> Values {
    let (mut loser, mut winner) = (document(1), document(2));
    loser.put(ROOT, "key", 10).unwrap();
    winner.put(ROOT, "key", ScalarValue::counter(20)).unwrap();
    let mut remote = fork(&mut winner);
    remote.increment(ROOT, "key", 1).unwrap();
    values_after(&mut winner, |doc| {
        if !is_one_batch {
            doc.merge(&mut remote).unwrap();
        }
        remote.merge(&mut loser).unwrap();
        doc.merge(&mut remote).unwrap();
    })
}

#[test]
fn an_increment_and_a_losing_write_in_one_batch_lose_the_increment() {
    assert_eq!(increment_winner(false), Values { patched: Some(21), document: 21 });
    assert_eq!(increment_winner(true), Values { patched: Some(20), document: 21 });
}

/// A peer edits the last item of a list, and appends another. Returns the index of the insertion
/// according to the patches.
fn patched_index(is_increment: bool) -> usize {
    let (mut doc, list) = document_with_list();
    let mut remote = fork(&mut doc);
    if is_increment {
        remote.increment(&list, 0, 1).unwrap();
    } else {
        remote.put(&list, 0, 1).unwrap();
    }
    remote.insert(&list, 1, 99).unwrap();
    doc.update_diff_cursor();
    doc.merge(&mut remote).unwrap();
    assert_eq!(items(&doc, &list), [1, 99]);
    match doc.diff_incremental().pop().unwrap().action {
        PatchAction::Insert { index, .. } => index,
        other => panic!("expected an insertion, but got {other:?}"),
    }
}

#[test]
fn an_append_after_an_increment_is_patched_at_the_wrong_index() {
    assert_eq!(patched_index(false), 1);
    assert_eq!(patched_index(true), 0);
}
