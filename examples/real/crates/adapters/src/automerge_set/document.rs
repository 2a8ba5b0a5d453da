//! A set of numbers in a document of automerge. Each number lives in a text, a list or a map.

use automerge::marks::{ExpandMark, Mark};
use automerge::transaction::Transactable;
use automerge::{
    ActorId, AutoCommit, AutomergeError, ObjId, ObjType, PatchAction, Prop, ROOT, ReadDoc,
    ScalarValue, Value, hydrate,
};
use seedbed::Rng;
use seedbed_sim::codec::digest_of;

pub struct AutomergeDocument {
    pub doc: AutoCommit,
    text: ObjId,
    list: ObjId,
    map: ObjId,
    /// A short list and a small map, whose entries all hosts overwrite, increment and delete.
    slots: ObjId,
    registers: ObjId,
}

impl AutomergeDocument {
    /// All hosts start with the same first change.
    pub fn new() -> Result<AutomergeDocument, AutomergeError> {
        let mut doc = AutoCommit::new().with_actor(ActorId::from([128]));
        let text = doc.put_object(ROOT, "text", ObjType::Text)?;
        let list = doc.put_object(ROOT, "list", ObjType::List)?;
        let map = doc.put_object(ROOT, "map", ObjType::Map)?;
        let slots = doc.put_object(ROOT, "slots", ObjType::List)?;
        let registers = doc.put_object(ROOT, "registers", ObjType::Map)?;
        doc.commit();
        Ok(AutomergeDocument { doc, text, list, map, slots, registers })
    }

    pub fn add(&mut self, value: u64, rng: &mut Rng) -> Result<(), AutomergeError> {
        match rng.below(3) {
            0 => {
                let text = self.doc.text(&self.text)?;
                let words: Vec<&str> = text.split_inclusive(' ').collect();
                let at = words[..rng.below(words.len() as u64 + 1) as usize].concat().len();
                self.doc.splice_text(&self.text, at, 0, &format!("{value} "))
            }
            1 => {
                let at = rng.below(self.doc.length(&self.list) as u64 + 1) as usize;
                self.doc.insert(&self.list, at, value)
            }
            _ => self.doc.put(&self.map, value.to_string(), true),
        }
    }

    /// Edits a mark or a register. The set ignores them, but the invariants compare them.
    pub fn edit_extras(
        &mut self,
        value: u64,
        counters: bool,
        rng: &mut Rng,
    ) -> Result<(), AutomergeError> {
        let length = self.doc.length(&self.text) as u64;
        let slots = self.doc.length(&self.slots) as u64;
        let (object, key): (_, Prop) = match rng.below(5) {
            0 if length > 0 => {
                let start = rng.below(length);
                let end = start + 1 + rng.below(length - start);
                let expand = [ExpandMark::None, ExpandMark::Both][rng.below(2) as usize];
                let mark = Mark::new("bold".into(), value, start as usize, end as usize);
                return self.doc.mark(&self.text, mark, expand);
            }
            1 | 2 if slots < 2 => {
                return self.doc.insert(&self.slots, rng.below(slots + 1) as usize, value);
            }
            1 | 2 => (&self.slots, (rng.below(slots) as usize).into()),
            _ => (&self.registers, ["a", "b"][rng.below(2) as usize].into()),
        };
        let current = self.doc.get(object, key.clone())?;
        let is_counter = matches!(&current, Some((Value::Scalar(old), _)) if old.is_counter());
        match rng.below(6) {
            0..3 if is_counter => self.doc.increment(object, key, 1),
            0 | 1 if counters => self.doc.put(object, key, ScalarValue::counter(value as i64)),
            0..4 => self.doc.put(object, key, value),
            4 => self.doc.put_object(object, key, ObjType::Map).map(drop),
            _ => self.doc.delete(object, key),
        }
    }

    pub fn remove(&mut self, value: u64) -> Result<bool, AutomergeError> {
        let word = format!("{value} ");
        let mut offset = 0;
        for other in self.doc.text(&self.text)?.split_inclusive(' ') {
            if other == word {
                self.doc.splice_text(&self.text, offset, word.len() as isize, "")?;
                return Ok(true);
            }
            offset += other.len();
        }
        let at = self.doc.values(&self.list).position(|(item, _)| item.as_u64() == Some(value));
        if let Some(at) = at {
            self.doc.delete(&self.list, at)?;
            return Ok(true);
        }
        let is_key = self.doc.get(&self.map, value.to_string())?.is_some();
        self.doc.delete(&self.map, value.to_string())?;
        Ok(is_key)
    }

    pub fn values(&self) -> Vec<u64> {
        let text = self.doc.text(&self.text).unwrap();
        let words = text.split_terminator(' ').map(|word| word.parse().expect("a number"));
        let keys = self.doc.keys(&self.map).map(|key| key.parse().expect("a number"));
        let items = self.doc.values(&self.list).map(|(item, _)| item.as_u64().expect("a number"));
        let mut values: Vec<u64> = words.chain(keys).chain(items).collect();
        values.sort_unstable();
        values
    }

    /// Applies the patches since the last call to `view`, which must then equal the document.
    pub fn update_view(&mut self, view: &mut hydrate::Value) -> Result<(), String> {
        let mut patches = self.doc.diff_incremental();
        // `apply_patches` does not implement marks.
        patches.retain(|patch| !matches!(patch.action, PatchAction::Mark { .. }));
        view.apply_patches(self.doc.text_encoding(), patches).map_err(|error| error.to_string())?;
        let mut actual = self.doc.hydrate(ROOT, None).unwrap();
        for key in ["text", "list", "map", "slots", "registers"] {
            let show_key =
                |root: &mut hydrate::Value| show(root.as_map().unwrap().get(key).unwrap());
            let (patched, actual) = (show_key(view), show_key(&mut actual));
            if patched != actual {
                return Err(format!(
                    "the view of `{key}` is wrong\npatched:  {patched}\ndocument: {actual}"
                ));
            }
        }
        Ok(())
    }

    /// Describes a difference between the length of `slots` and the number of its values.
    pub fn length_error(&self) -> Option<String> {
        let length = self.doc.length(&self.slots);
        let values: Vec<_> =
            self.doc.values(&self.slots).map(|(value, _)| value.to_string()).collect();
        let values_differ = values.len() != length;
        values_differ.then(|| {
            format!("a list has a wrong length\nlength: {length}\nvalues: {}", values.join(", "))
        })
    }

    pub fn heads(&mut self) -> u64 {
        digest_of(&self.doc.get_heads().iter().map(|hash| hash.0).collect::<Vec<_>>())
    }

    /// All visible content, with the marks and the conflicts in `slots`.
    pub fn content(&self) -> String {
        let mut content = show(&self.doc.hydrate(ROOT, None).unwrap());
        content += &format!(" {:?}", self.doc.marks(&self.text).unwrap());
        for index in 0..self.doc.length(&self.slots) {
            let all = self.doc.get_all(&self.slots, index).unwrap();
            content.extend(all.iter().map(|(value, id)| format!(" {index}:{value}@{id}")));
        }
        content
    }
}

/// Prints a value with sorted keys, and without the flags of conflicts.
fn show(value: &hydrate::Value) -> String {
    match value {
        hydrate::Value::Scalar(scalar) => scalar.to_string(),
        hydrate::Value::Text(text) => String::from(text),
        hydrate::Value::List(list) => {
            let items: Vec<_> = list.iter().map(|item| show(&item.value)).collect();
            format!("[{}]", items.join(", "))
        }
        hydrate::Value::Map(map) => {
            let mut items: Vec<_> =
                map.iter().map(|(key, item)| format!("{key}: {}", show(&item.value))).collect();
            items.sort();
            format!("{{{}}}", items.join(", "))
        }
    }
}
