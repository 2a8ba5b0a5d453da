//! Draws a replica: the ring as in Figure 2 of the paper, its rows and its hints.

use seedbed_common::{Picture, Tile};

use super::{RingStore, Storage, digest};

impl<S: RingStore> Storage<S> {
    /// Equal rows get equal colours, so that a stale replica stands out.
    pub(crate) fn draw(&self, picture: &mut Picture, tile_of: fn(&S::Row) -> Tile) {
        let rows = self.rows.entries();
        self.ring.draw(picture, &mut rows.keys().map(|key| key.as_str()));
        picture.table_of("keys", rows.iter(), |row| tile_of(row).color(digest(row)));
        let hints = self.hints.entries().iter();
        let hints = hints.map(|(hint, row)| (format!("{} for {}", hint.key, hint.home), row));
        picture.table_of("hints", hints, |row| tile_of(row).pending());
    }
}
