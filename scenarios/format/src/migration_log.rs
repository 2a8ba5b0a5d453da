//! What a migration has done to one file, so that messages can point at the text as it is written.

use crate::path::Path;

/// The changes to one file.
#[derive(Clone, Debug, Default)]
pub(crate) struct MigrationLog {
    /// Each value that has moved, with its former and its new place, in the order of the moves.
    moves: Vec<(Path, Path)>,
    /// Each place in the file whose meaning could not be kept, with what it means now.
    pub(crate) notes: Vec<(Path, String)>,
    /// Whether the file spells anything as the current format does not.
    pub(crate) has_old_spelling: bool,
    /// Whether the file keeps the defaults of version 1.
    pub(crate) has_old_defaults: bool,
}

impl MigrationLog {
    pub(crate) fn record_move(&mut self, from: Path, to: Path) {
        self.has_old_spelling = true;
        self.record_later_move(from, to);
    }

    /// Like `record_move`, for a name that is no sign of the earlier spelling.
    pub(crate) fn record_later_move(&mut self, from: Path, to: Path) {
        self.moves.push((from, to));
    }

    pub(crate) fn record_note(&mut self, place: &Path, note: String) {
        self.has_old_spelling = true;
        self.notes.push((self.written_place(place), note));
    }

    /// The place in the file's text of the value that is now at `place`.
    pub(crate) fn written_place(&self, place: &Path) -> Path {
        let mut place = place.clone();
        for (from, to) in self.moves.iter().rev() {
            if let Some(inside) = place.0.strip_prefix(&to.0[..]) {
                place = from.join(&Path(inside.to_vec()));
            }
        }
        place
    }
}
